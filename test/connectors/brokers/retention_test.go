// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func (w *queuePair) expectNoGap() {
	w.t.Helper()
	w.AwaitMatch("INGESTOR feed", `"lag": ?0\b`) // a gap would have been sent before it
	if log := w.Node.Log(); strings.Contains(log, "there is a gap") {
		w.t.Fatalf("a gap is reported:\n%s", log)
	}
}

// padded makes the rows large enough for a few to fill a segment of a shortStream.
func padded(rows string) string { return strings.ReplaceAll(rows, "}", strings.Repeat(" ", 300)+"}") }

var shortStream = amqp.Table{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 1000, "x-max-length-bytes": 3000}

// overflow publishes rows to a shortStream, and waits until its retention has removed many of them.
func (w *queuePair) overflow(channel *amqp.Channel) {
	w.publish(channel, padded(rows(101, 160)))
	conn := nodes.Must(amqp.Dial(w.url()))
	defer conn.Close()
	nodes.Poll(w.t, "the stream is trimmed", func() bool {
		probe := nodes.Must(conn.Channel())
		defer probe.Close()
		nodes.NoError(w.t, probe.Qos(1, 0, false))
		first := <-nodes.Must(probe.Consume(w.in, "", false, false, false, false, amqp.Table{"x-stream-offset": "first"}))
		offset, _ := first.Headers["x-stream-offset"].(int64)
		return offset > 40
	})
}

func TestRabbitMQStreamRetention(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(w *queuePair, channel *amqp.Channel){
		"before the first message": func(w *queuePair, channel *amqp.Channel) {
			w.do("STOP")
			w.overflow(channel)
			w.do("START")
		},
		"stopped": func(w *queuePair, channel *amqp.Channel) {
			w.publish(channel, rows(1, 2))
			w.expect(rows(1, 2))
			w.do("STOP")
			w.overflow(channel)
			w.do("START")
		},
		"connected": func(w *queuePair, channel *amqp.Channel) {
			nodes.Must(channel.QueueDelete(w.out, false, false, false)) // stalls the pipeline
			w.publish(channel, rows(1, 2))
			w.AwaitMatch("EMITTER drain", "ERROR|does not exist|no queue")
			w.overflow(channel)
			w.shell(w.out, w.create, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newQueuePair(t, rabbitKind)
			channel := w.redeclare(shortStream)
			w.domain("d", "$CONFIG")
			w.copyRows("MODE ACK PARALLEL MAX 2", "")
			w.do("START")
			w.awaitReady()
			lose(w, channel)
			w.AwaitMatch("INGESTOR feed", "removed messages between offsets")
		})
	}
}

// One instance reads a stream and stores its offset. The offsets that the broker takes for itself at the
// start of each segment are no gap.
func TestRabbitMQStreamWithInstances(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, rabbitKind)
	stream := amqp.Table{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 1000}
	channel := w.redeclare(stream)
	w.domain("d", "$CONFIG")
	w.do(strings.Replace(copyToFile, "$SOURCE", "$SOURCE INSTANCES 3", 1))
	w.awaitReady()
	w.publish(channel, padded(rows(1, 10)))
	w.awaitFile(rows(1, 10))
	w.restartNode(func() { w.publish(channel, padded(rows(11, 20))) })
	w.awaitFile(rows(1, 20))
	w.expectNoGap()

	// The new stream has the stored offset too.
	w.restartNode(func() { w.publish(w.redeclare(stream), padded(rows(21, 50))) })
	w.awaitFile(rows(1, 50))
	w.AwaitMatch("INGESTOR feed", "was created again")
}

// limitStream lets the input keep 3 messages of its own subject and of others below it.
func (w *queuePair) limitStream(js jetstream.JetStream) jetstream.Stream {
	return nodes.Must(js.UpdateStream(w.t.Context(), jetstream.StreamConfig{
		Name: w.in, Subjects: []string{w.in, w.in + ".other"}, MaxMsgs: 3,
	}))
}

// holdTwo starts a pipeline that takes two messages and never acknowledges them.
func (w *queuePair) holdTwo(consumer jetstream.Consumer) {
	w.domain("d", "$CONFIG")
	w.do(`CREATE INGESTOR feed FROM $SOURCE MODE ACK PARALLEL MAX 2 DECODE JSON TO numbers;
		CREATE EMITTER drain FROM numbers TO NATS b SUBJECT 'nowhere' ENCODE JSON;
		START`)
	w.produce(rows(1, 2))
	nodes.Poll(w.t, "two messages are held", func() bool { return nodes.Must(consumer.Info(w.t.Context())).NumAckPending == 2 })
}

func TestNATSFilteredConsumerFallsBehind(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, natsKind)
	stream := w.limitStream(w.jetStream())
	w.holdTwo(nodes.Must(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "g", FilterSubject: w.in})))
	w.produce(rows(3, 200))
	w.AwaitMatch("INGESTOR feed", "removed messages")
}

// The window is full and the node is killed, so no pull moves the consumer past the other subject.
func TestNATSRemovalOfOtherSubjectsIsNoGap(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, natsKind)
	js := w.jetStream()
	config := jetstream.ConsumerConfig{Durable: "g", FilterSubject: w.in, AckWait: time.Hour}
	w.holdTwo(nodes.Must(w.limitStream(js).CreateConsumer(t.Context(), config)))
	for range 20 {
		nodes.Must(js.Publish(t.Context(), w.in+".other", nil))
	}
	awaitPolls := func() {
		polls := nodes.Must(js.Conn().SubscribeSync("$JS.API.STREAM.INFO." + w.in))
		for range 4 {
			nodes.Must(polls.NextMsg(patience))
		}
	}
	awaitPolls()
	w.Restart()
	awaitPolls()
	if log := w.Node.Log(); strings.Contains(log, "there is a gap") {
		t.Fatalf("a gap is reported:\n%s", log)
	}

	w.restartNode(func() { w.produce(rows(3, 9)) })
	w.AwaitMatch("INGESTOR feed", "removed messages")
}

func TestNATSFilteredMirrorHasNoGaps(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, natsKind)
	js := w.jetStream()
	nodes.Must(js.UpdateStream(t.Context(), jetstream.StreamConfig{Name: w.in, Subjects: []string{w.in, w.in + ".other"}}))
	mirror := &jetstream.StreamSource{Name: w.in, FilterSubject: w.in}
	nodes.Must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: w.in + "-mirror", Mirror: mirror}))
	w.domain("d", "$CONFIG")
	w.do(strings.Replace(copyToFile, "$SOURCE", "NATS b STREAM '$IN-mirror' CONSUMER 'g'", 1))
	w.produce(rows(1, 1))
	w.awaitFile(rows(1, 1))
	nodes.Must(js.Publish(t.Context(), w.in+".other", nil))
	w.produce(rows(2, 2))
	w.awaitFile(rows(1, 2))
	w.expectNoGap()
}

func TestNATSDeliveryLimit(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, natsKind)
	config := jetstream.ConsumerConfig{Durable: "g", MaxDeliver: 1, AckWait: time.Hour}
	consumer := nodes.Must(w.jetStream().CreateConsumer(t.Context(), w.in, config))
	w.produce(rows(1, 1))
	message := nodes.Must(consumer.Next())
	w.domain("d", "$CONFIG")
	w.do(copyToFile)
	w.produce(rows(2, 2))
	w.awaitFile(rows(2, 2)) // so the ingestor has subscribed to the server's notices
	nodes.NoError(w.t, message.Nak())
	w.AwaitMatch("INGESTOR feed", "max_deliver")
}

func TestMQTTRunWithoutData(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, mqttKind)
	program := w.expand(`CREATE DOMAIN d; USE d;
		CREATE CLIENT b TYPE MQTT CONFIG {$CONFIG};
		CREATE CLIENT unnamed TYPE MQTT CONFIG {'addr' = '` + w.url() + `'};
		CREATE SCHEMA numbered (n I64);
		CREATE RELAY numbers SCHEMA numbered UNBRANCHED;
		CREATE INGESTOR other FROM MQTT unnamed TOPIC '$IN' DECODE JSON TO numbers;` + copyToFile + ";")
	nodes.WriteFile(t, filepath.Join(w.dir, "p.nspl"), []byte(program))
	log := nodes.Must(os.Create(filepath.Join(w.dir, "log")))
	defer log.Close()
	run := exec.Command(nodes.Built().Daemon, "run", "p.nspl")
	run.Dir, run.Stderr = w.dir, log
	nodes.NoError(w.t, run.Start())
	defer func() {
		_ = run.Process.Signal(os.Interrupt)
		_ = run.Wait()
	}()
	nodes.Poll(w.t, "both ingestors have a warning", func() bool {
		text := string(nodes.ReadFile(t, log.Name()))
		return strings.Contains(text, "starts a new MQTT session") && strings.Contains(text, "cannot tell whether")
	})
}

func TestProgressDeleted(t *testing.T) {
	t.Parallel()
	each(t, []*kind{natsKind, redisKind}, func(w *queuePair) {
		w.domain("d", "$CONFIG")
		w.do(copyToFile)
		w.produce(rows(1, 2))
		w.awaitFile(rows(1, 2))
		w.restartNode(func() {})
		w.expectNoGap()
		w.restartNode(func() {
			if w.kind == redisKind {
				w.shell(w.in, "$REDIS DEL $Q", "")
				return
			}
			nodes.NoError(w.t, w.jetStream().DeleteStream(t.Context(), w.in))
			w.shell(w.in, w.create, "")
		})
		w.AwaitMatch("INGESTOR feed", "was deleted")
	})
}

func TestRabbitMQStreamLeftBehind(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, rabbitKind)
	stream := amqp.Table{"x-queue-type": "stream"}
	nodes.Must(w.redeclare(stream).QueueDeclare(w.in+"-next", true, false, false, false, stream))
	w.domain("d", "$CONFIG")
	w.do(copyToFile)
	w.awaitReady()
	w.do("STOP")
	w.do("ALTER INGESTOR feed SET FROM RABBITMQ b QUEUE '$IN-next'")
	w.do("START")
	w.AwaitMatch("INGESTOR feed", "no longer reads stream")

	w.restartNode(func() {})
	w.AwaitMatch("INGESTOR feed", `"lag": ?0\b`)
	if text := w.Do("DESCRIBE INGESTOR feed").Text; strings.Contains(text, "no longer reads") {
		t.Errorf("the gap is reported again:\n%s", text)
	}
}
