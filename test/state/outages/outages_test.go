// SPDX-License-Identifier: Apache-2.0

package outages

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestMain(m *testing.M) { nodes.Main(m) }

const (
	// lifetime is every TTL and MAX TIME. The steps before an outage must take less.
	lifetime = 8 * time.Second
	outage   = lifetime + time.Second
)

const declarations = `CREATE DOMAIN d; USE d;
CREATE SCHEMA event (k STRING, at DATETIME, v I64);
CREATE SCHEMA event_key (k STRING);
CREATE SCHEMA total (k STRING, n I64, cut BOOL);
CREATE BRANCH by_key SCHEMA event_key TTL 8s;
CREATE RELAY events SCHEMA event BRANCHED BY by_key;
CREATE INGESTOR reader FROM FILE 'events.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO events;
`

// everyKind has each kind of keyed state. Each writes a file of its own.
var everyKind = declarations + `
CREATE RELAY replies SCHEMA event BRANCHED BY by_key;
CREATE INGESTOR reply_reader FROM FILE 'replies.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO replies;
CREATE RELAY prices SCHEMA event BRANCHED BY by_key WITH MATERIALIZED STATE LAST BY TIMESTAMP;
CREATE INGESTOR price_reader FROM FILE 'prices.ndjson' FOLLOW DECODE JSON TIMESTAMP AT at TO prices;
` + outputs("total", "aligned", "arrivals") + outputs("event", "firsts", "sorted", "pairs", "unpaired", "priced") + `
CREATE WINDOW PROCESSOR by_time FROM events WIDTH 3s DURATION STEP 3s DURATION ALIGNED ALLOWED LATENESS 2s
  TO aligned SET k = branch.k, n = COUNT(*), cut = window_partial();
CREATE WINDOW PROCESSOR by_arrival FROM events WIDTH 8s DURATION STEP 8s DURATION
  TO arrivals SET k = branch.k, n = COUNT(*), cut = window_partial();
CREATE DEDUPLICATOR once FROM events DEDUPLICATE ON v MAX TIME 8s TO firsts;
CREATE REORDERER sorter FROM events BY at MAX TIME 8s TO sorted;
CREATE CORRELATOR matcher LEFT FROM events RIGHT FROM replies CORRELATE WHERE left.v = right.v
  MATCH EARLIEST MAX TIME 8s ON CORRELATION TIMEOUT SEND TO unpaired, DROP
  TO pairs SET k = left.k, at = right.at, v = left.v;
CREATE JUNCTION pricer FROM events USING MATERIALIZED STATE prices REQUIRED SKIP
  TO priced INHERIT k, at SET v = relay_state.prices.v;
START;`

// outputs returns relays that are written to files of the same names.
func outputs(schema string, names ...string) (program string) {
	for _, name := range names {
		program += fmt.Sprintf("CREATE RELAY %[1]s SCHEMA %[2]s BRANCHED BY by_key;\n"+
			"CREATE EMITTER %[1]s_writer FROM %[1]s TO FILE '%[1]s.ndjson' ENCODE JSON;\n", name, schema)
	}
	return program
}

func row(key string, second, v int) string {
	at := time.Date(2026, 3, 2, 10, 0, second, 0, time.UTC)
	return fmt.Sprintf(`{"k":%q,"at":%q,"v":%d}`, key, at.Format(time.RFC3339), v)
}

// expiringDomain runs a program whose state has a lifetime, on a server or on one node of a cluster.
type expiringDomain struct {
	*nodes.Workspace
	t *testing.T
}

func newExpiringDomain(t *testing.T) expiringDomain { return expiringDomain{nodes.NewWorkspace(t), t} }

// expect waits for as many rows as want has, and compares some of their fields with it.
func (p expiringDomain) expect(name, want string, fields ...string) {
	p.t.Helper()
	var got string
	nodes.Eventually(p.t, name+" has "+want, func() bool {
		// A sink may repeat its last write after a crash.
		var distinct []nodes.Row
		for _, r := range p.Rows(name + ".ndjson") {
			if !slices.ContainsFunc(distinct, func(d nodes.Row) bool { return fmt.Sprint(d) == fmt.Sprint(r) }) {
				distinct = append(distinct, r)
			}
		}
		var rows []string
		for _, r := range distinct {
			var values []string
			for _, field := range fields {
				values = append(values, fmt.Sprint(r[field]))
			}
			rows = append(rows, strings.Join(values, ","))
		}
		got = strings.Join(rows, " ")
		return len(rows) >= len(strings.Fields(want))
	})
	if got != want {
		p.t.Errorf("%s has %q, want %q", name, got, want)
	}
}

// begin starts everyKind, and returns when all its operators have stored some state.
func (p expiringDomain) begin() {
	p.start(everyKind)
	p.fill()
}

func (p expiringDomain) start(program string) {
	p.Write("events.ndjson", "")
	p.Write("replies.ndjson", "")
	p.Write("prices.ndjson", "")
	p.Apply(program)
}

func (p expiringDomain) fill() {
	p.Append("prices.ndjson", row("a", 0, 50))
	p.AwaitResponse("d", "SHOW RELAY prices MATERIALIZED STATE", "50")
	p.Append("events.ndjson", row("a", 13, 1), row("a", 14, 2))
	p.AwaitResponse("d", "DESCRIBE INGESTOR reader", "line=2")
}

// wait writes rows that need the state, and lets more than its lifetime pass.
func (p expiringDomain) wait() {
	p.Append("events.ndjson", row("a", 12, 1), row("a", 30, 3))
	p.Append("replies.ndjson", row("a", 14, 2))
	time.Sleep(outage)
}

// checkKept expects the results that need the state from before the outage.
func (p expiringDomain) checkKept() {
	p.expect("priced", "50 50 50 50", "v")
	p.expect("pairs", "2", "v")
	p.expect("firsts", "1 2 3", "v")
}

// check expects the results of a run without an outage, including those that need state to expire.
func (p expiringDomain) check() {
	p.checkKept()
	p.expect("aligned", "3,false 1,true", "n", "cut")
	p.expect("arrivals", "3 1", "n")
	p.expect("sorted", "1 1 2 3", "v")
	p.expect("unpaired", "1 1 3", "v")
	p.AwaitResponse("d", "DESCRIBE DEDUPLICATOR once", "keys=0")
	s := p.Node.DialDomain("d")
	nodes.Eventually(p.t, "the price expires", func() bool {
		return !strings.Contains(s.Do("SHOW RELAY prices MATERIALIZED STATE").Text, "payload=")
	})
}

// concurrently runs subtests that mostly sleep, so the limit of t.Parallel does not suit them.
func concurrently(t *testing.T, tests map[string]func(expiringDomain)) {
	var all sync.WaitGroup
	for name, test := range tests {
		all.Go(func() { t.Run(name, func(t *testing.T) { test(newExpiringDomain(t)) }) })
	}
	all.Wait()
}

func TestOutageChangesNoResult(t *testing.T) {
	t.Parallel()
	concurrently(t, map[string]func(expiringDomain){
		"crash": func(p expiringDomain) {
			p.Serve()
			p.begin()
			p.Node.Kill()
			p.wait()
			p.Serve()
			p.check()
		},
		"suspended process": func(p expiringDomain) {
			p.Serve()
			p.begin()
			p.Node.Signal(syscall.SIGSTOP)
			p.wait()
			p.Node.Signal(syscall.SIGCONT)
			p.check()
		},
		"stopped domain": func(p expiringDomain) {
			p.Serve()
			p.begin()
			p.Exec("d", "STOP")
			p.wait()
			p.Exec("d", "START KEEP STATE")
			p.check()
		},
		"old backup": func(p expiringDomain) {
			p.Serve()
			p.begin()
			p.Nervix("backup", "cluster", "--output", "backup.tar").Must(p.t)
			p.Node.Kill()
			p.wait()
			p.Node = nodes.Start(p.t, nodes.Options{Data: p.Path("restored"), Root: p.Dir})
			p.Nervix("restore", "cluster", "--resume", "--input", "backup.tar").Must(p.t)
			p.check()
		},
		"failover":           failover,
		"pause between runs": pauseBetweenRuns,
		"blocked sink":       blockedSink,
	})
}

// owner returns the node that runs the domain, and the one that has its replica.
func (p expiringDomain) owner(c *nodes.Cluster) (owner, replica *nodes.Node) {
	s := p.Node.Dial()
	defer s.Close()
	var status struct {
		Shards []struct {
			Owner    string
			Replicas []string
		}
	}
	nodes.Eventually(p.t, "the domain has an owner and a replica", func() bool {
		out, err := s.Try("SHOW CLUSTER STATUS")
		if err != nil || json.Unmarshal([]byte(out.Data), &status) != nil {
			return false
		}
		return status.Shards[0].Owner != "" && len(status.Shards[0].Replicas) > 0
	})
	return c.Node(status.Shards[0].Owner), c.Node(status.Shards[0].Replicas[0])
}

// failover takes two of three nodes down, so that the domain cannot run. Its owner does not return.
func failover(p expiringDomain) {
	c := nodes.StartCluster(p.t, 3, nodes.Options{Root: p.Dir})
	p.Node = c.Nodes[0]
	p.start(everyKind)
	c.AwaitReplicas()
	owner, replica := p.owner(c)
	p.fill()
	replica.Kill()
	owner.Kill()
	p.wait()
	p.Node = c.Restart(replica)
	p.check()
}

// blockedSink stalls the input relay of a window. The source is not held up, because the reorderer in
// between stores the rows.
func blockedSink(p expiringDomain) {
	unblocked, unblock := context.WithCancel(p.t.Context())
	defer unblock()
	sink := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-unblocked.Done() }))
	p.t.Cleanup(sink.Close)
	p.Write("events.ndjson", "")
	p.Serve()
	p.Apply(declarations + outputs("total", "totals") + `
		CREATE RELAY sorted SCHEMA event BRANCHED BY by_key CAPACITY 1;
		CREATE REORDERER sorter FROM events BY at MAX TIME 1ms TO sorted;
		CREATE CLIENT api TYPE HTTP CONFIG {'endpoint' = '` + sink.URL + `'};
		CREATE EMITTER sender FROM sorted TO HTTP api PATH '/' ENCODE JSON;
		CREATE WINDOW PROCESSOR counter FROM sorted WIDTH 3s DURATION STEP 3s DURATION ALIGNED ALLOWED LATENESS 0s
		  TO totals SET k = branch.k, n = COUNT(*), cut = window_partial();
		START;`)
	s := p.Node.DialDomain("d")
	rows := 0
	nodes.Eventually(p.t, "the window gets no more rows", func() bool {
		rows++
		p.Append("events.ndjson", row("a", 12, rows))
		return strings.Contains(s.Do("DESCRIBE WINDOW PROCESSOR counter").Text, "expiry paused: a source is behind")
	})
	p.Append("events.ndjson", row("a", 30, 0))
	time.Sleep(outage)
	unblock()
	p.expect("totals", fmt.Sprintf("%d,false", rows), "n", "cut")
}

// A periodic run finds its state as the last one left it.
func pauseBetweenRuns(p expiringDomain) {
	program := strings.ReplaceAll(everyKind, " FOLLOW", "")
	p.Write("events.ndjson", "")
	p.Write("replies.ndjson", "")
	p.Append("prices.ndjson", row("a", 0, 50))
	p.Run(program, "--data", "data").Must(p.t)
	p.Append("events.ndjson", row("a", 13, 1), row("a", 14, 2))
	p.Run(program, "--data", "data").Must(p.t)
	p.wait()
	p.Run(program, "--data", "data", "--final").Must(p.t)
	p.checkKept()
	p.expect("aligned", "3,false 1,false", "n", "cut")
	p.expect("sorted", "1 1 2 3", "v")
}

// State that the previous release has written does not age during the upgrade.
func TestOutageBeforeRollingUpgrade(t *testing.T) {
	t.Parallel()
	p := newExpiringDomain(t)
	previous := nodes.Options{Data: p.Path("data"), Root: p.Dir}
	nodes.Previous(t)(1, &previous)
	p.Node = nodes.Start(t, previous)
	p.begin()
	p.Node.Stop()
	p.wait()
	p.Serve()
	p.check()
}

// The previous release can take over state that an upgraded node has stored with its expiry clock.
func TestStateReturnsDuringRollingUpgrade(t *testing.T) {
	t.Parallel()
	p := newExpiringDomain(t)
	c := nodes.StartCluster(t, 3, nodes.Options{Root: p.Dir}, nodes.Previous(t))
	p.Node = c.Nodes[0]
	p.start(strings.ReplaceAll(everyKind, " 8s", " 1h"))
	p.fill()
	restart := func(n *nodes.Node) {
		c.AwaitReplicas()
		n.Stop()
		p.Node = c.Restart(n)
	}
	c.Nodes[0].AwaitReplicas()
	_, replica := p.owner(c)
	replica.Command = nil
	restart(replica)
	for _, upgraded := range []bool{true, false} {
		nodes.Eventually(t, "the domain moves to the other release", func() bool {
			owner, _ := p.owner(c)
			if (owner.Command == nil) == upgraded {
				return true
			}
			restart(owner)
			return false
		})
		p.AwaitResponse("d", "DESCRIBE REORDERER sorter", "rows=2")
	}
	p.Append("events.ndjson", row("a", 12, 1), row("a", 30, 3))
	p.Append("replies.ndjson", row("a", 14, 2))
	p.checkKept()
	p.expect("aligned", "3,false", "n", "cut")
}
