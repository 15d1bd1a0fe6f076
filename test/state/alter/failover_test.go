// SPDX-License-Identifier: Apache-2.0

package alter

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestFailoverDuringChanges kills the leader and the owner while pausing changes run back to back. The
// long form also drains the owner. A failover may repeat rows, but must lose none and leave nothing
// paused.
func TestFailoverDuringChanges(t *testing.T) {
	if testing.Short() {
		t.Skip("kills nodes")
	}
	faults := []string{"kill leader", "kill owner", "drain owner"}
	rounds := soak.Count(2, 12)
	p := startLiveDomain(t, 3, 200)
	for round := range rounds {
		fault, victim := faults[round%len(faults)], p.cluster.Leader()
		if fault != "kill leader" {
			var reader struct{ Owner string }
			p.Describe("INGESTOR reader", &reader)
			victim = p.cluster.Node(reader.Owner)
		}
		entry := p.cluster.Others(victim)[0]
		p.Session = entry.DialDomain("d")

		disconnect := p.keepChanging(entry)
		nodes.NoError(t, osclock.Wait(t.Context(), rand.N(100*time.Millisecond)))
		t.Logf("at row %d: %s %s", p.issued.Load(), fault, victim.Name)
		if fault == "drain owner" {
			p.Do("DRAIN NODE "+victim.Name+";", "UNCORDON NODE "+victim.Name)
		} else {
			victim.Kill()
		}
		disconnect()

		// Rows must flow again without the help of another change.
		p.awaitAcknowledged(p.issued.Load() + 50)
		nodes.Eventually(t, "the domain accepts changes", func() bool {
			out, err := p.Try(fmt.Sprint("ALTER INGESTOR reader SET FILTER WHERE id >= -", round))
			return err == nil && out.Disposition == client.Completed
		})
		if round == rounds-1 {
			break
		}
		if !victim.Running() {
			p.cluster.Restart(victim).AwaitVote()
		}
		entry.AwaitReplicas()
	}
	p.stopLoad()
	p.awaitAcknowledged(p.issued.Load())
	p.Do("STOP")
	for _, name := range []string{"all.ndjson", "keyed.ndjson"} {
		seen := make(map[int]bool)
		for _, r := range p.rows(name) {
			seen[r.ID] = true
		}
		if total := int(p.issued.Load()); len(seen) != total {
			t.Errorf("%s has %d of %d rows", name, len(seen), total)
		}
	}
}

// keepChanging sends pausing changes through node, and returns once a few have completed.
// disconnect closes the session without waiting for the change in progress.
func (p *liveDomain) keepChanging(node *nodes.Node) (disconnect func()) {
	session := node.Dial()
	ctx, cancel := context.WithCancel(p.t.Context())
	var completed atomic.Int64
	var sender sync.WaitGroup
	sender.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			i := rand.N(len(changes))
			if changes[i].level == dynamic {
				continue
			}
			// A request is rejected if it does not fit the current definition or meets the fault.
			out, err := session.Execute(ctx, client.Command{Domain: "d", Text: request(i, n, n)})
			if err == nil && out.Disposition == client.Completed {
				completed.Add(1)
			}
		}
	})
	p.t.Cleanup(sender.Wait)
	nodes.Eventually(p.t, "changes complete", func() bool { return completed.Load() >= 5 })
	return func() {
		cancel()
		sender.Wait()
		_ = session.Close()
	}
}

func (p *liveDomain) awaitAcknowledged(rows int64) {
	nodes.Eventually(p.t, fmt.Sprint(rows, " rows are acknowledged"), func() bool {
		reader, err := p.TryIngestor("reader", 2*time.Second)
		return err == nil && reader.Position.Line >= rows
	})
}
