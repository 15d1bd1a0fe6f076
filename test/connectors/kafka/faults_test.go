// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// load writes consecutive numbers to the input, number n to partition n % partitions, and audits the output.
type load struct {
	*topicPair
	partitions int
	written    int
	audited    int   // records of the output
	next       []int // for each partition, the lowest number that the output lacks
}

func (w *topicPair) newLoad(partitions int) *load {
	l := &load{topicPair: w, partitions: partitions}
	for p := range partitions {
		l.next = append(l.next, p)
	}
	return l
}

// during writes about 10,000 rows a second from some time before fault until it returns.
func (l *load) during(fault func()) {
	l.t.Helper()
	ctx, stop := context.WithCancel(l.t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	before := l.count(l.out)
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			var records []*kgo.Record
			for range 100 {
				value := fmt.Appendf(nil, `{"n":%d}`, l.written)
				records = append(records, &kgo.Record{Topic: l.in, Partition: int32(l.written % l.partitions), Value: value})
				l.written++
			}
			if err := l.client.ProduceSync(l.t.Context(), records...).FirstErr(); err != nil {
				l.t.Error(err)
				return
			}
		}
	})
	nodes.Poll(l.t, "rows flow", func() bool { return l.count(l.out) > before })
	time.Sleep(rand.N(100 * time.Millisecond)) // varies the moment of the fault
	fault()
}

// audit waits until every written number is in the output, checks that none has overtaken an earlier
// one of its partition, and returns how many numbers were repeated since the last audit.
func (l *load) audit() int {
	l.t.Helper()
	repeated := map[int]bool{}
	nodes.Poll(l.t, "every row is in the output", func() bool {
		missing := 0
		for _, next := range l.next {
			missing += (l.written - next + l.partitions - 1) / l.partitions
		}
		if missing == 0 || l.count(l.out) < l.audited+missing {
			return missing == 0
		}
		for _, line := range l.consume(l.out, l.audited, "%s") {
			n, err := strconv.Atoi(strings.Trim(line, `{"n:}`))
			nodes.NoError(l.t, err)
			l.audited++
			switch next := &l.next[n%l.partitions]; {
			case n > *next:
				l.t.Fatalf("row %d arrived before row %d of its partition", n, *next)
			case n < *next:
				repeated[n] = true
			default:
				*next += l.partitions
			}
		}
		return false
	})
	return len(repeated)
}

const (
	window = 500
	// A successor that had to wait for its predecessor's session to end would fail the test.
	longSession = "'session.timeout.ms' = 600000"
)

func windowed(offsets string) string { return fmt.Sprint(offsets, " MODE ACK PARALLEL MAX ", window) }

// survive injects a fault under load, and expects no loss and at most MAX repeated rows each time.
func (l *load) survive(times int, fault func()) {
	l.t.Helper()
	for round := range times {
		l.during(fault)
		l.during(func() {}) // the rows after the fault push all repeats into this audit
		if repeated := l.audit(); repeated > window {
			l.t.Fatalf("fault %d repeated %d rows, MAX is %d", round, repeated, window)
		}
	}
}

// req: P-007 P-010
func TestConnectorKills(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 4)
		w.define(copyProgram{offsets: windowed(offsets), config: longSession})
		w.newLoad(4).survive(soak.Count(2, 200), func() {
			var pids []int
			nodes.Poll(w.t, "the connector runs", func() bool { pids = w.Node.Drivers(); return len(pids) == 1 })
			nodes.NoError(w.t, syscall.Kill(pids[0], syscall.SIGKILL))
		})
	})
}

func TestNodeKills(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 4)
		w.define(copyProgram{offsets: windowed(offsets), config: longSession})
		w.newLoad(4).survive(soak.Count(2, 200), w.Restart)
	})
}

// req: D-032
func TestStopUnderLoadRepeatsNothing(t *testing.T) {
	offsetModes(t, func(t *testing.T, offsets string) {
		w := start(t, 4)
		w.define(copyProgram{offsets: offsets})
		l := w.newLoad(4)
		for range soak.Count(2, 50) {
			l.during(func() { w.do("STOP;\nSTART") })
		}
		if repeated := l.audit(); repeated > 0 && !strings.Contains(w.Node.Log(), "will be read again") {
			t.Errorf("%d rows were repeated", repeated)
		}
	})
}

// The broker is shared, so this test is not parallel. One node has a group and the other OFFSET BY DOMAIN.
func TestBrokerKills(t *testing.T) {
	group, domain, late := start(t, 4), start(t, 4), start(t, 1)
	group.define(copyProgram{offsets: windowed("$GROUP"), config: longSession})
	domain.define(copyProgram{offsets: windowed("DOMAIN")})
	late.produce(rows(1, 3))
	late.define(copyProgram{noStart: true})
	down := regexp.QuoteMeta(group.broker.RestrictedAddr) + ": .*connection refused"

	first, second := group.newLoad(4), domain.newLoad(4)
	for round := range soak.Count(1, 20) {
		first.during(func() {
			second.during(func() {
				group.broker.Kill(t)
				if round == 0 {
					late.do("START")
					for _, w := range []*topicPair{late, group, domain} {
						w.AwaitMatch("INGESTOR feed", down)
					}
					late.AwaitMatch("EMITTER drain", down)
				}
				group.broker.Start(t)
			})
		})
		for _, l := range []*load{first, second} {
			if repeated := l.audit(); repeated > window {
				t.Fatalf("kill %d repeated %d rows, MAX is %d", round, repeated, window)
			}
		}
		late.awaitCommitted() // or the next kill may redeliver its rows
	}
	late.expect(rows(1, 3))
	group.awaitCommitted()
	for _, w := range []*topicPair{late, group, domain} {
		nodes.Poll(w.t, "the error is cleared", func() bool { return w.ingestor().Transient == "" })
	}
}

// Three consumers share 12 partitions. One of them joins and leaves, and each change is a rebalance.
func TestRebalancesLeaveNoGap(t *testing.T) {
	t.Parallel()
	w := start(t, 12)
	w.define(copyProgram{domain: "steady", offsets: windowed("$GROUP INSTANCES 2")})
	w.define(copyProgram{domain: "visitor", offsets: windowed("$GROUP"), noStart: true})
	w.awaitMembers(2)
	l := w.newLoad(12)
	repeated := 0
	for round := range soak.Count(4, 100) {
		l.during(func() {
			w.do([]string{"START", "STOP"}[round%2])
			w.awaitMembers(3 - round%2)
		})
		repeated += l.audit()
	}
	w.awaitCommitted()
	if repeated > 0 && !strings.Contains(w.Node.Log(), "will be read again") {
		t.Errorf("%d rows were repeated although every revoked partition was committed in time", repeated)
	}
	t.Logf("%d rows, %d repeated", l.written, repeated)
}

func owner(w *topicPair, c *nodes.Cluster) *nodes.Node { return c.Owner(w.Session, "feed") }

// The owner is killed, and the next one is frozen while its connector keeps running.
//
// req: R-070 R-071
func TestFailover(t *testing.T) {
	for name, offsets := range map[string]string{"group": "$GROUP", "domain": "DOMAIN"} {
		t.Run(name, func(t *testing.T) {
			w := newTopicPair(t)
			w.create(w.in, 4)
			w.create(w.out, 1)
			c := nodes.StartCluster(t, 3, nodes.Options{})
			w.Session = c.Nodes[0].Dial()
			w.define(copyProgram{offsets: windowed(offsets), config: longSession})
			l := w.newLoad(4)
			assignment := ""
			nodes.Poll(w.t, "the partitions are assigned", func() bool {
				assignment = w.ingestor().Assignment
				return offsets != "DOMAIN" || strings.HasPrefix(assignment, "committed at revision")
			})
			for round := range soak.Count(2, 20) {
				for _, n := range c.Nodes {
					n.AwaitReplicas()
				}
				old := owner(w, c)
				w.Session = c.Others(old)[0].DialDomain("d")
				signal := []syscall.Signal{syscall.SIGKILL, syscall.SIGSTOP}[round%2]
				l.during(func() { old.Signal(signal) })
				repeated := l.audit()
				if signal == syscall.SIGSTOP {
					old.Signal(syscall.SIGCONT)
				} else {
					old.Exit()
					c.Restart(old)
				}
				l.during(func() {})
				// On an overloaded machine a lease can also expire by itself.
				failovers := 0
				for _, n := range c.Nodes {
					failovers += strings.Count(n.Log(), "lease expired")
				}
				if repeated += l.audit(); repeated > window*(1+failovers) {
					t.Fatalf("failover %d repeated %d rows, MAX is %d", round, repeated, window)
				}
			}
			if offsets == "DOMAIN" {
				leader := c.Leader()
				w.Session = c.Others(leader)[0].DialDomain("d")
				leader.Kill()
				nodes.Poll(w.t, "the assignment is the same under a new leader", func() bool {
					i, _ := w.TryIngestor("feed", 10*time.Second)
					return strings.Contains(i.Text, strconv.Quote(assignment))
				})
			}
		})
	}
}
