// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

// restartNode stops the node, calls meanwhile, and starts the node again.
func (w *queuePair) restartNode(meanwhile func()) {
	w.Node.Stop()
	meanwhile()
	w.Restart()
}

func TestMQTTSessionLost(t *testing.T) {
	t.Parallel()
	for name, operator := range map[string]string{
		"stateless": "",
		"stateful": `CREATE RELAY firsts SCHEMA numbered UNBRANCHED;
			CREATE EMITTER keep FROM firsts TO FILE 'out' ENCODE JSON;
			CREATE DEDUPLICATOR once FROM numbers DEDUPLICATE ON n MAX TIME 1h TO firsts;` + "\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newQueuePair(t, mqttKind)
			endSession := func() { w.shell(w.in, "$PUB -i $Q -t unused -n", "") } // by a clean login under its name
			endSession()
			w.domain("d", "$CONFIG")
			w.copyRows("", "")
			w.do(operator + "START")
			w.awaitReady()
			w.produce(rows(1, 2))
			w.expect(rows(1, 2))
			w.AwaitMatch("INGESTOR feed", `"lag": ?0\b`)
			if log := w.Node.Log(); strings.Contains(log, "lost the session") {
				t.Errorf("the first start reports a gap:\n%s", log)
			}
			w.restartNode(endSession)
			w.AwaitMatch("INGESTOR feed", "the broker has lost the session")
			endSession()
			w.AwaitMatch("INGESTOR feed", `"gaps": ?2\b`)
		})
	}
}

// redeclare replaces the input by an empty queue of a type, and returns a channel to the broker.
func (w *queuePair) redeclare(arguments amqp.Table) *amqp.Channel {
	conn := nodes.Must(amqp.Dial(w.url()))
	w.t.Cleanup(func() { conn.Close() })
	channel := nodes.Must(conn.Channel())
	nodes.Must(channel.QueueDelete(w.in, false, false, false))
	nodes.Must(channel.QueueDeclare(w.in, true, false, false, false, arguments))
	nodes.NoError(w.t, channel.Confirm(false))
	return channel
}

// publish sends each line, and waits for its confirmation.
func (w *queuePair) publish(channel *amqp.Channel, lines string) {
	for line := range strings.Lines(lines) {
		message := amqp.Publishing{Body: []byte(line), DeliveryMode: amqp.Persistent}
		nodes.Must(channel.PublishWithDeferredConfirm("", w.in, true, false, message)).Wait()
	}
}

func (w *queuePair) awaitFile(want string) {
	w.t.Helper()
	nodes.Poll(w.t, "the file is complete", func() bool { return len(w.Node.Read(w.t, "out")) >= len(want) })
	if got := w.Node.Read(w.t, "out"); got != want {
		w.t.Fatalf("the file has\n%swant\n%s", got, want)
	}
}

const copyToFile = `CREATE INGESTOR feed FROM $SOURCE DECODE JSON TO numbers;
CREATE EMITTER drain FROM numbers TO FILE 'out' ENCODE JSON;
START`

func TestRabbitMQStreamResumes(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, rabbitKind)
	stream := amqp.Table{"x-queue-type": "stream"}
	channel := w.redeclare(stream)
	w.domain("d", "$CONFIG")
	w.do(copyToFile)
	w.awaitReady()

	w.restartNode(func() { w.publish(channel, rows(1, 3)) }) // before there is a position
	w.awaitFile(rows(1, 3))
	w.restartNode(func() { w.publish(channel, rows(4, 6)) })
	w.publish(channel, rows(7, 9))
	w.awaitFile(rows(1, 9))
	w.AwaitMatch("INGESTOR feed", `"lag": ?0\b`)
	if log := w.Node.Log(); strings.Contains(log, "gap") {
		t.Errorf("a gap is reported:\n%s", log)
	}

	w.restartNode(func() { w.publish(w.redeclare(stream), rows(10, 11)) })
	w.awaitFile(rows(1, 11))
}

// Before its first message, the ingestor resumes at the offset at which it began.
func TestRabbitMQStreamWithoutPosition(t *testing.T) {
	t.Parallel()
	for _, recreated := range []bool{false, true} {
		t.Run(fmt.Sprint("recreated=", recreated), func(t *testing.T) {
			t.Parallel()
			w := newQueuePair(t, rabbitKind)
			stream := amqp.Table{"x-queue-type": "stream"}
			channel := w.redeclare(stream)
			w.domain("d", "$CONFIG")
			for line := range strings.Lines(rows(101, 400)) { // unconfirmed, so that they share chunks
				nodes.NoError(w.t, channel.Publish("", w.in, true, false, amqp.Publishing{Body: []byte(line)}))
			}
			w.publish(channel, rows(401, 401))
			w.do(copyToFile)
			w.awaitReady()
			w.restartNode(func() {
				if recreated {
					channel = w.redeclare(stream)
				}
				w.publish(channel, rows(1, 3))
			})
			w.awaitFile(rows(1, 3))
			if recreated {
				w.AwaitMatch("INGESTOR feed", "was created again")
			} else {
				w.expectNoGap()
			}
		})
	}
}

// Restarts count against the delivery limit of only one message while the sink is missing.
func TestRabbitMQDeliveryLimit(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, rabbitKind)
	channel := w.redeclare(amqp.Table{"x-queue-type": "quorum", "x-delivery-limit": 2})
	w.publish(channel, rows(1, 20))
	nodes.Must(channel.QueueDelete(w.out, false, false, false))
	queue := func() amqp.Queue {
		return nodes.Must(channel.QueueDeclarePassive(w.in, true, false, false, false, nil))
	}
	w.domain("d", "$CONFIG")
	w.copyRows("", "")
	w.do("START")
	nodes.Poll(w.t, "all messages are prefetched", func() bool { return queue().Messages == 0 })
	for restart := 1; restart <= 3; restart++ {
		w.Node.Kill()
		nodes.Poll(w.t, "the messages have returned", func() bool { q := queue(); return q.Consumers == 0 && q.Messages >= 19 })
		w.Restart()
		w.AwaitMatch("INGESTOR feed", "delivery limit")
	}
	// Whether the one message reaches the limit depends on where the broker requeues it.
	w.shell(w.out, w.create, "")
	w.takeUntil("the other messages arrive", func() bool { return len(w.taken) >= 19 })
}

func (w *queuePair) jetStream() jetstream.JetStream {
	conn := nodes.Must(nats.Connect(w.url()))
	w.t.Cleanup(conn.Close)
	return nodes.Must(jetstream.New(conn))
}

func TestNATSMessagesRemovedUnread(t *testing.T) {
	t.Parallel()
	for _, filtered := range []bool{false, true} {
		t.Run(fmt.Sprint("filtered=", filtered), func(t *testing.T) {
			t.Parallel()
			w := newQueuePair(t, natsKind)
			js := w.jetStream()
			stream := nodes.Must(js.UpdateStream(t.Context(), jetstream.StreamConfig{
				Name: w.in, Subjects: []string{w.in, w.in + ".other"}, MaxMsgs: 3,
			}))
			if filtered {
				nodes.Must(stream.CreateConsumer(t.Context(), jetstream.ConsumerConfig{Durable: "g", FilterSubject: w.in}))
			}
			w.domain("d", "$CONFIG")
			w.do(copyToFile)
			w.produce(rows(1, 2))
			w.awaitFile(rows(1, 2))
			w.do("STOP")
			// While a pull is outstanding, the server moves the consumer past the removed messages.
			nodes.Poll(w.t, "the last pull has ended", func() bool {
				return nodes.Must(stream.Consumer(t.Context(), "g")).CachedInfo().NumWaiting == 0
			})
			w.produce(rows(3, 9))
			w.do("START")
			w.awaitFile(rows(1, 2) + rows(7, 9))
			w.AwaitMatch("INGESTOR feed", "removed messages")
		})
	}
}

// The server disconnects a client for which too many bytes are waiting, so each pull has a limit.
func TestNATSPullsLimitTheirBytes(t *testing.T) {
	t.Parallel()
	w := newQueuePair(t, natsKind)
	conn := w.jetStream().Conn()
	pulls := nodes.Must(conn.SubscribeSync("$JS.API.CONSUMER.MSG.NEXT." + w.in + ".g"))
	nodes.NoError(w.t, conn.Flush())
	var backlog strings.Builder
	for n := 1; n <= 50; n++ { // more than one pull may yield
		fmt.Fprintf(&backlog, "{\"n\":%d%s}\n", n, strings.Repeat(" ", 400_000))
	}
	w.produce(backlog.String())
	w.domain("d", "$CONFIG")
	w.do(copyToFile)
	w.awaitFile(rows(1, 50))
	if pull := nodes.Must(pulls.NextMsg(patience)); !strings.Contains(string(pull.Data), `"max_bytes":16777216`) {
		t.Errorf("the request is %s", pull.Data)
	}
}

// State does not age while a broker has a backlog, and ages again afterwards.
func TestBacklogPausesExpiry(t *testing.T) {
	t.Parallel()
	each(t, kinds, func(w *queuePair) {
		unblocked, unblock := context.WithCancel(t.Context())
		defer unblock()
		sink := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-unblocked.Done() }))
		w.t.Cleanup(sink.Close)
		w.domain("d", "$CONFIG")
		w.do(`CREATE SCHEMA event (n I64, at DATETIME);
			CREATE RELAY events SCHEMA event UNBRANCHED;
			CREATE RELAY firsts SCHEMA event UNBRANCHED;
			CREATE EMITTER keep FROM firsts TO FILE 'out' ENCODE JSON;
			CREATE INGESTOR feed FROM $SOURCE MODE ACK PARALLEL MAX 5 DECODE JSON TIMESTAMP AT at TO events;
			CREATE DEDUPLICATOR once FROM events DEDUPLICATE ON n MAX TIME 5s TO firsts;
			CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '` + sink.URL + `'};
			CREATE EMITTER sender FROM events TO HTTP api PATH '/' ENCODE JSON;
			START`)
		w.awaitReady()
		w.produce(strings.ReplaceAll(rows(1, 30), "}", `,"at":"2026-03-02T10:00:00Z"}`))
		awaitState := func(text string) {
			nodes.Poll(w.t, "the state shows "+text, func() bool { return strings.Contains(w.Do("DESCRIBE DEDUPLICATOR once").Text, text) })
		}
		awaitState("a source is behind")
		unblock()
		w.AwaitMatch("INGESTOR feed", `"lag": ?0\b`)
		awaitState("keys=0")
	})
}
