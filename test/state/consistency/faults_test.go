// SPDX-License-Identifier: Apache-2.0

package consistency

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// change executes a script. It is refused while subtasks move back after a fault.
func (b *bank) change(script string) {
	nodes.Poll(b.t, script, func() bool {
		done := nodes.Nervix(b.t, b.Leader(), b.Root, "--domain", "d", "-c", script)
		if done.Code != 0 {
			b.t.Log(done.Stderr)
		}
		return done.Code == 0
	})
}

// killNode kills a node that runs a connector. In a cluster, it returns only after the failover.
func (b *bank) killNode() {
	busy := slices.DeleteFunc(b.Others(nil), func(n *nodes.Node) bool { return len(n.Children()) == 0 })
	if len(busy) == 0 {
		busy = b.Nodes
	}
	victim := busy[b.random.IntN(len(busy))]
	victim.Kill()
	if len(b.Nodes) > 1 {
		b.awaitProgress()
	}
	b.Restart(victim)
}

func (b *bank) killConnectors() {
	for _, n := range b.Nodes {
		nodes.SignalAll(n.Children(), syscall.SIGKILL)
	}
}

func (b *bank) rescale() {
	b.parallelism = (b.parallelism+1)%3 + 1
	script := "BEGIN; ALTER VIEW credits SET PARALLELISM %[1]d; ALTER VIEW statement SET PARALLELISM %[1]d;"
	if b.source.parallel {
		script += "ALTER TABLE transfers SET PARALLELISM %[1]d;"
	}
	b.change(fmt.Sprintf(script+"COMMIT;", b.parallelism))
}

func (b *bank) stopAndStart() {
	b.change("STOP")
	b.change("START")
}

// addAudit creates auditView, or creates it again.
func (b *bank) addAudit() {
	if b.audited {
		b.change("BEGIN; DROP EMITTER audit_out; DROP VIEW audit; COMMIT;")
	}
	b.audited = true
	before := len(b.sink("audit"))
	b.change(auditView)
	nodes.Poll(b.t, "changes of audit", func() bool { return len(b.sink("audit")) > before+2 })
}

var faults = []func(*bank){
	(*bank).addAudit, (*bank).killConnectors, (*bank).rescale, (*bank).killNode, (*bank).stopAndStart,
}

// TestBank injects each fault in turn. In the long form, random ones follow.
func TestBank(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		source sourceKind
		nodes  int
		long   bool
	}{
		{"file", files(1), 1, false}, {"file", files(1), 3, true},
		{"glob", files(offices), 1, true}, {"glob", files(offices), 3, true},
		{"kafka", kafka, 1, true}, {"kafka", kafka, 3, false},
		{"postgres", postgres, 1, true}, {"postgres", postgres, 3, false},
	} {
		t.Run(fmt.Sprint(c.name, c.nodes), func(t *testing.T) {
			if c.long {
				soak.Only(t, "starts another cluster")
			}
			t.Parallel()
			b := startBank(t, c.nodes, c.source)
			stopWriting := b.run()
			for i := range soak.Count(len(faults), 25) {
				b.awaitProgress()
				if c.nodes > 1 {
					b.AwaitReplicas()
				}
				if i >= len(faults) {
					i = b.random.IntN(len(faults))
				}
				t.Log("fault", i)
				faults[i](b)
			}
			b.awaitProgress()
			stopWriting()
			b.awaitProgress()
			b.checkSinks(nil)
			b.Leader().DialDomain("d").AwaitDescribed("VIEW statement", "consistency: transactional")
		})
	}
}

// These sources cannot be replayed, and a fault may make that of a broker count rows twice.
func TestBankWithoutReplay(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name        string
		source      sourceKind
		fault       func(*bank)
		consistency string
	}{
		{"group", consumerGroup, (*bank).killNode, "transactional"},
		{"redis", redis, (*bank).awaitProgress, "eventual (its counting is not exact"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := startBank(t, 1, c.source)
			stopWriting := b.run()
			for range soak.Count(1, 10) {
				b.awaitProgress()
				c.fault(b)
				b.awaitProgress()
			}
			stopWriting()
			b.checkSinks(nil)
			b.Leader().DialDomain("d").AwaitDescribed("VIEW statement", "consistency: "+c.consistency)
		})
	}
}

// The node is killed while it works, so its views are inconsistent when the new release starts.
func TestViewsOfRelease04BecomeConsistent(t *testing.T) {
	t.Parallel()
	for name, kind := range map[string]sourceKind{"file": files(1), "postgres": postgres} {
		t.Run(name, func(t *testing.T) {
			b := startBank(t, 1, kind, nodes.Release04(t))
			nodes.Poll(t, "changes", func() bool {
				nodes.NoError(t, b.source.write(b.ledger.transaction()))
				return len(b.sink("statement")) > 10*accounts
			})
			old := b.Nodes[0]
			old.Kill()
			old.Command = nil
			b.Restart(old)

			// The sinks first get the changes that the old release has stored, and their corrections.
			stopWriting := b.run()
			b.awaitProgress()
			stopWriting()
			b.awaitProgress()
			b.stopAndStart()
			skipped := map[string]int{}
			for _, sink := range []string{"statement", "total", "unpaid"} {
				skipped[sink] = len(b.sink(sink))
			}
			for range 5 {
				nodes.NoError(t, b.source.write(b.ledger.transaction()))
				b.awaitProgress()
			}
			b.checkSinks(skipped)
			text := b.Leader().DialDomain("d").AwaitDescribed("VIEW statement", "consistency: transactional")
			nodes.Contains(t, text, "generation: 1")
		})
	}
}
