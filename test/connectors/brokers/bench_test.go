// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/gomodule/redigo/redis"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

type event struct {
	ID      int64   `json:"id"`
	User    string  `json:"user_name"`
	Amount  float64 `json:"amount"`
	Keep    bool    `json:"keep"`
	Comment string  `json:"comment"`
}

const (
	eventBytes = 137
	loopBatch  = 2000 // divides every number of rows
)

func encodeEvent(n int) []byte {
	value := fmt.Appendf(nil, `{"id":%d,"user_name":"user-%d","amount":%d.25,"keep":%v,"comment":"`, n, n%1000, n%500, n%2 == 0)
	return append(value, strings.Repeat("lorem ipsum ", 10)[:eventBytes-len(value)-2]+`"}`...)
}

// transform is the pipeline: it returns nil for half of the rows, and applies upper to the others.
func transform(payload []byte) []byte {
	var e event
	if json.Unmarshal(payload, &e) != nil || !e.Keep {
		return nil
	}
	e.User = strings.ToUpper(e.User)
	payload, _ = json.Marshal(e)
	return payload
}

// client is the usual at-least-once use of a library, in batches.
type client struct {
	// receive passes loopBatch messages to handle, and returns a function that acknowledges them.
	receive func(handle func([]byte)) (acknowledge func())
	// send returns when the broker has confirmed all payloads.
	send  func(payloads [][]byte)
	close func()
}

func natsClient(w *queuePair, in, out string) client {
	conn := nodes.Must(nats.Connect(w.url()))
	js := nodes.Must(jetstream.New(conn))
	consumer := nodes.Must(js.CreateOrUpdateConsumer(w.t.Context(), in, jetstream.ConsumerConfig{Durable: "g", MaxAckPending: -1}))
	return client{func(handle func([]byte)) func() {
		var held []jetstream.Msg
		for m := range nodes.Must(consumer.Fetch(loopBatch)).Messages() {
			handle(m.Data())
			held = append(held, m)
		}
		return func() {
			for _, m := range held {
				nodes.NoError(w.t, m.Ack())
			}
		}
	}, func(payloads [][]byte) {
		for _, p := range payloads {
			nodes.Must(js.PublishAsync(out, p))
		}
		<-js.PublishAsyncComplete()
	}, conn.Close}
}

// mqttClient subscribes only if receive is used, since it takes over the session.
func mqttClient(w *queuePair, in, out string) client {
	received := make(chan *paho.Publish, 10_000)
	connect := func(id string) *paho.Client {
		c := paho.NewClient(paho.ClientConfig{
			Conn: packets.NewThreadSafeConn(nodes.Must(net.Dial("tcp", w.broker.Addr))), PacketTimeout: time.Minute,
			EnableManualAcknowledgment: true,
			OnPublishReceived: []func(paho.PublishReceived) (bool, error){
				func(p paho.PublishReceived) (bool, error) { received <- p.Packet; return true, nil },
			},
		})
		nodes.Must(c.Connect(w.t.Context(), &paho.Connect{ClientID: id, Properties: &paho.ConnectProperties{ReceiveMaximum: new(uint16(10_000))}}))
		return c
	}
	publisher, subscriber := connect("to-"+out), sync.OnceValue(func() *paho.Client { return connect(in) })
	return client{func(handle func([]byte)) func() {
		subscriber()
		var held []*paho.Publish
		for range loopBatch {
			held = append(held, <-received)
			handle(held[len(held)-1].Payload)
		}
		return func() {
			for _, m := range held {
				nodes.NoError(w.t, subscriber().Ack(m))
			}
		}
	}, func(payloads [][]byte) {
		for i, p := range payloads { // confirmations come in order, so waiting for the last is enough
			options := paho.PublishOptions{Method: paho.PublishMethod_AsyncSend}
			if i == len(payloads)-1 {
				options.Method = paho.PublishMethod_Blocking
			}
			nodes.Must(publisher.PublishWithOptions(w.t.Context(), &paho.Publish{Topic: out, QoS: 1, Payload: p}, options))
		}
	}, func() { _ = publisher.Disconnect(&paho.Disconnect{}) }}
}

func redisClient(w *queuePair, in, out string) client {
	c := nodes.Must(redis.Dial("tcp", w.broker.Addr, redis.DialReadTimeout(time.Minute)))
	group := "loop" + out
	nodes.Must(c.Do("XGROUP", "CREATE", in, group, "0"))
	return client{func(handle func([]byte)) func() {
		ack := []any{in, group}
		streams := nodes.Must(c.Do("XREADGROUP", "GROUP", group, "c", "COUNT", loopBatch, "BLOCK", 0, "STREAMS", in, ">"))
		nameAndEntries := streams.([]any)[0].([]any)
		for _, entry := range nameAndEntries[1].([]any) {
			idAndFields := entry.([]any)
			handle(idAndFields[1].([]any)[1].([]byte))
			ack = append(ack, idAndFields[0])
		}
		return func() { nodes.Must(c.Do("XACK", ack...)) }
	}, func(payloads [][]byte) {
		for _, p := range payloads {
			nodes.NoError(w.t, c.Send("XADD", out, "*", "payload", p))
		}
		nodes.NoError(w.t, c.Flush())
		for range payloads {
			nodes.Must(c.Receive())
		}
	}, func() { c.Close() }}
}

func rabbitClient(w *queuePair, in, out string) client {
	conn := nodes.Must(amqp.Dial(w.url()))
	channel := nodes.Must(conn.Channel())
	nodes.NoError(w.t, cmp.Or(channel.Qos(10_000, 0, false), channel.Confirm(false)))
	deliveries := sync.OnceValue(func() <-chan amqp.Delivery {
		return nodes.Must(channel.Consume(in, "", false, false, false, false, nil))
	})
	return client{func(handle func([]byte)) func() {
		var last amqp.Delivery
		for range loopBatch {
			last = <-deliveries()
			handle(last.Body)
		}
		return func() { nodes.NoError(w.t, last.Ack(true)) }
	}, func(payloads [][]byte) {
		var confirms []*amqp.DeferredConfirmation
		for _, p := range payloads {
			m := amqp.Publishing{Body: p, DeliveryMode: amqp.Persistent}
			confirms = append(confirms, nodes.Must(channel.PublishWithDeferredConfirm("", out, true, false, m)))
		}
		for _, confirm := range confirms {
			confirm.Wait()
		}
	}, func() { conn.Close() }}
}

// cpuSeconds returns the CPU time of the threads of a process. Go programs rarely end a thread.
func cpuSeconds(pid int) (seconds float64) {
	for _, path := range nodes.Must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))) {
		text, _ := os.ReadFile(path)
		nanoseconds, _, _ := strings.Cut(string(text), " ")
		n, _ := strconv.ParseFloat(nanoseconds, 64)
		seconds += n / 1e9
	}
	return seconds
}

func peakMiB(pid int) float64 {
	_, rest, _ := strings.Cut(string(nodes.Must(os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)))), "VmHWM:")
	return nodes.Must(strconv.ParseFloat(strings.Fields(rest)[0], 64)) / 1024
}

// copyWithNervix returns the CPU seconds, from START on, and the peak memory of a node and its connector.
func (w *queuePair) copyWithNervix(awaitOutput func()) (cpu, peak [2]float64) {
	w.domain("d", "$CONFIG")
	defer w.Node.Stop()
	w.do(`CREATE SCHEMA event (id I64, user_name STRING, amount F64, keep BOOL, comment STRING);
CREATE RELAY kept SCHEMA event UNBRANCHED;
CREATE INGESTOR feed FROM $SOURCE DECODE JSON
  FILTER WHERE input.keep TO kept INHERIT ALL SET user_name = upper(input.user_name);
CREATE EMITTER drain FROM kept TO $SINK ENCODE JSON;`)
	cpu[0] = -cpuSeconds(w.Node.PID())
	w.do("START")
	awaitOutput()
	for i, pid := range []int{w.Node.PID(), w.connector()} {
		cpu[i], peak[i] = cpu[i]+cpuSeconds(pid), peakMiB(pid)
	}
	return cpu, peak
}

// BenchmarkBrokerToBroker reads a backlog of JSON rows, keeps half, applies upper and writes them to the
// same broker. It runs Nervix with its defaults, checks the output, and then runs a loop with the same
// library and encoding/json. The broker's CPU time is not counted. The run with ten times the backlog
// has no baseline. Its x-memory is the peak memory of node and connector relative to the first run.
func BenchmarkBrokerToBroker(b *testing.B) {
	for _, c := range []struct {
		*kind
		connect func(w *queuePair, in, out string) client
		rows    int
	}{
		{natsKind, natsClient, 200_000}, {mqttKind, mqttClient, 60_000},
		{redisKind, redisClient, 400_000}, {rabbitKind, rabbitClient, 120_000},
	} {
		filled := func(b *testing.B, count int) *queuePair {
			w := newQueuePair(b, c.kind)
			feeder := c.connect(w, w.out, w.in)
			defer feeder.close()
			for n := 0; n < count; {
				var batch [][]byte
				for ; len(batch) < loopBatch; n++ {
					batch = append(batch, encodeEvent(n))
				}
				feeder.send(batch)
			}
			return w
		}
		var firstPeak float64
		for _, scale := range []int{1, 10} {
			b.Run(fmt.Sprintf("%s/x%d", c.name, scale), func(b *testing.B) {
				for count := c.rows * scale; b.Loop(); {
					w := filled(b, count)
					reader := c.connect(w, w.out, "none")
					cpu, peak := w.copyWithNervix(func() { checkOutput(b, reader, count) })
					results := map[string]float64{
						"ns/op": 0, "rows/cpu-s": float64(count) / (cpu[0] + cpu[1]),
						"node-cpu-s": cpu[0], "connector-cpu-s": cpu[1], "node-MiB": peak[0], "connector-MiB": peak[1],
					}
					if scale > 1 && firstPeak > 0 {
						results["x-memory"] = (peak[0] + peak[1]) / firstPeak
					} else if scale == 1 {
						firstPeak, w = peak[0]+peak[1], filled(b, count)
						loop := copyWithLoop(c.connect(w, w.in, w.out), count)
						results["loop-rows/cpu-s"], results["x-loop"] = float64(count)/loop, loop/(cpu[0]+cpu[1])
					}
					for unit, value := range results {
						b.ReportMetric(value, unit)
					}
				}
			})
		}
	}
}

// copyWithLoop returns the CPU seconds of a hand-written pipeline.
func copyWithLoop(c client, count int) float64 {
	defer c.close()
	runtime.GC()
	began := cpuSeconds(os.Getpid())
	for read := 0; read < count; {
		var kept [][]byte
		acknowledge := c.receive(func(payload []byte) {
			if read, payload = read+1, transform(payload); payload != nil {
				kept = append(kept, payload)
			}
		})
		c.send(kept)
		acknowledge()
	}
	return cpuSeconds(os.Getpid()) - began
}

// checkOutput reads and checks the results for count input rows.
func checkOutput(b *testing.B, c client, count int) {
	defer c.close()
	for n := 0; n < count; {
		acknowledge := c.receive(func(payload []byte) {
			if want := transform(encodeEvent(n)); string(payload) != string(want) {
				b.Fatalf("got %s, want %s", payload, want)
			}
			n += 2
		})
		acknowledge()
	}
}
