// SPDX-License-Identifier: Apache-2.0

package brokers

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

const (
	window   = 50
	backlog  = 1500 // rows for one fault
	windowed = "MODE ACK PARALLEL MAX 50"
)

// load copies numbered rows and audits the output. A second emitter writes them to a file, which shows
// progress cheaply and slows the flow enough for a fault to hit it.
type load struct {
	*queuePair
	written int
	seen    map[int]bool
}

func (w *queuePair) newLoad() *load {
	w.domain(w.name, "$CONFIG")
	w.copyRows(windowed, "")
	w.do("CREATE EMITTER progress FROM numbers TO FILE '$IN' ENCODE JSON")
	return &load{queuePair: w, seen: map[int]bool{}}
}

func (l *load) write() {
	l.produce(rows(l.written, l.written+backlog-1))
	l.written += backlog
}

// startFlow starts the stopped domain with a backlog, and returns once rows are flowing.
func (l *load) startFlow() {
	l.t.Helper()
	l.write()
	before := len(l.Node.Read(l.t, l.in))
	l.do("START")
	nodes.Within(l.t, patience, "rows flow", func() bool { return len(l.Node.Read(l.t, l.in)) > before })
}

func (l *load) awaitLast() {
	l.t.Helper()
	nodes.Poll(l.t, "the last row has passed", func() bool { return strings.Contains(l.Node.Read(l.t, l.in), rows(l.written-1, l.written-1)) })
}

// audit waits until the output has every row from first on, and returns how many rows were repeated.
func (l *load) audit(first int) int {
	l.t.Helper()
	repeated := map[int]bool{}
	if l.Node != nil {
		l.awaitLast() // saves polls of the broker
	}
	defer func() {
		if l.t.Failed() {
			l.t.Logf("the output has %d of %d rows", len(l.seen), l.written)
		}
	}()
	l.takeUntil("every row is in the output", func() bool {
		for _, line := range l.taken {
			n, err := strconv.Atoi(strings.Trim(line, `{"n:}`))
			if nodes.NoError(l.t, err); l.seen[n] {
				repeated[n] = true
			}
			l.seen[n] = true
		}
		for l.taken = nil; first < l.written && l.seen[first]; {
			first++
		}
		return first == l.written
	})
	return len(repeated)
}

// req: P-007 P-010 D-032
func TestStopsAndKills(t *testing.T) {
	t.Parallel()
	each(t, kinds, func(w *queuePair) {
		l := w.newLoad()
		l.startFlow()
		w.do("STOP;\nSTART")
		if repeated := l.audit(0); repeated > 0 && !strings.Contains(w.Node.Log(), "may be redelivered") {
			w.t.Errorf("STOP repeated %d rows", repeated)
		}
		w.do("STOP")
		for round := range soak.Count(1, 20) {
			l.startFlow()
			nodes.NoError(w.t, syscall.Kill(w.connector(), syscall.SIGKILL))
			l.awaitLast()
			w.do("STOP")
			l.startFlow()
			w.Restart()
			w.Use(w.name)
			// JetStream redelivers only after its acknowledgement wait, when the output may have every row
			// already. The repeats must not count against the next round, so wait for them and drain.
			if l.awaitLast(); w.kind == mqttKind { // it reports no lag
				l.audit(0)
			} else {
				w.AwaitMatch("INGESTOR feed", `"lag": ?0\b`)
			}
			w.do("STOP")
			// Mosquitto can exceed Receive Maximum, and discards unread acknowledgements when a connection is reset.
			if repeated := l.audit(0); repeated > 2*window && w.kind != mqttKind {
				w.t.Fatalf("round %d: two kills repeated %d rows, MAX is %d", round, repeated, window)
			}
		}
	})
}

// The brokers are shared, so this test is not parallel with others.
func TestServerKills(t *testing.T) {
	each(t, kinds, func(w *queuePair) {
		l := w.newLoad()
		for round := range soak.Count(1, 5) {
			l.startFlow()
			w.broker.Kill(w.t)
			down := regexp.QuoteMeta(w.broker.Addr) + ": .*connection refused"
			w.AwaitMatch("INGESTOR feed", down)
			w.domain(fmt.Sprint("late", round), "'addr' = '"+w.url()+"'")
			w.copyRows("", "")
			w.do("START")
			w.AwaitMatch("INGESTOR feed", down)
			w.AwaitMatch("EMITTER drain", down)
			w.do("STOP")
			w.Use(w.name)

			w.broker.Start(w.t)
			first := 0
			if w.kind == mqttKind { // a kill makes Mosquitto itself lose messages and sessions
				first = l.written
				w.shell(w.out, w.create, "")
				w.awaitReady()
			}
			l.write()
			l.audit(first)
			w.awaitReady()
			w.do("STOP")
		}
	})
}

// The owner is frozen while its connectors keep running. They must give up their messages when the lease
// ends, since RabbitMQ would otherwise keep them for the old connection.
func TestFailover(t *testing.T) {
	t.Parallel()
	var loads []*load
	for _, k := range kinds {
		loads = append(loads, &load{queuePair: newQueuePair(t, k), seen: map[int]bool{}})
	}
	c := nodes.StartCluster(t, 3, nodes.Options{})
	s := c.Nodes[0].Dial()
	s.CreateDomain("d")
	s.Do("CREATE SCHEMA numbered (n I64)")
	for _, l := range loads {
		l.Session = s
		text := l.expand(`CREATE CLIENT b TYPE $TYPE CONFIG {$CONFIG};
CREATE RELAY r_$IN SCHEMA numbered UNBRANCHED;
CREATE INGESTOR feed_$IN FROM $SOURCE ` + windowed + ` DECODE JSON TO r_$IN;
CREATE EMITTER drain_$IN FROM r_$IN TO $SINK ENCODE JSON;`)
		s.Do(strings.ReplaceAll(text, " b ", " b_"+l.in+" "))
		l.write()
	}
	s.Do("START")
	for _, n := range c.Nodes {
		n.AwaitReplicas()
	}
	var status struct {
		Scheduled []struct{ Owner string } `json:"scheduled_nodes"`
	}
	nodes.NoError(loads[0].t, json.Unmarshal([]byte(s.Do("SHOW CLUSTER STATUS").Data), &status))
	old := c.Node(status.Scheduled[0].Owner)
	old.Signal(syscall.SIGSTOP)
	defer old.Signal(syscall.SIGCONT)
	for _, l := range loads {
		l.write()
	}
	for _, l := range loads {
		t.Log(l.name, "repeated", l.audit(0), "rows")
	}
}

// A backlog of 1.2 GB fits into the window, but not into the connector's memory limit. The sink is missing
// at first, so that nothing is acknowledged.
func TestLargeMessagesInRabbitMQ(t *testing.T) {
	soak.Only(t, "moves 1.2 GB")
	const count, size, limitMiB = 6000, 200_000, 900
	w := newQueuePair(t, rabbitKind)
	feeder := rabbitClient(w, w.out, w.in)
	for n := 1; n <= count; n++ {
		feeder.send([][]byte{fmt.Appendf(nil, `{"n":%d,"text":"%s"}`, n, strings.Repeat("x", size))})
	}
	feeder.close()
	w.shell(w.out, "$CLIENT delete $Q", "")
	w.domain("d", "$CONFIG")
	w.copyRows("", "")
	w.do("START")
	last := 0.0
	nodes.Poll(w.t, "the connector's memory stops growing", func() bool {
		time.Sleep(2 * time.Second)
		before := last
		last = peakMiB(w.connector())
		return last > 256 && last < before+1
	})
	w.shell(w.out, w.create, "")
	w.takeUntil("all rows arrive", func() bool { return len(w.taken) >= count })
	if strings.Join(w.taken, "\n")+"\n" != rows(1, count) {
		t.Error("rows were lost, repeated or reordered")
	}
	peak := peakMiB(w.connector())
	if t.Logf("the connector took %.0f MiB", peak); peak > limitMiB {
		t.Fail()
	}
}
