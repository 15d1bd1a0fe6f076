// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"flag"
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// The defaults let 33 nodes share two cores, if nothing else competes for them.
var (
	manyWorkers     = flag.Int("workers", 30, "the number of workers in TestManyWorkers")
	manyParallelism = flag.Int("subtasks", 8, "the parallelism of its windows and view")
	manyTimeout     = flag.Duration("failure-timeout", 8*time.Second, "its failure timeout")
)

// TestManyWorkers kills an owner, and then an owner and the leader, and checks that all results stay exact.
// It logs the idle cost of each member, and the time from each kill until newer lines are in all results.
func TestManyWorkers(t *testing.T) {
	soak.Only(t, "starts 33 nodes")
	withNetwork(t, func(net network) {
		began := time.Now()
		c := startVoters(t, net, *manyTimeout)
		c.addWorkers(*manyWorkers)
		t.Logf("the cluster formed in %v", time.Since(began))
		c.logIdleCost()
		f := c.startWindowsAndView(*manyParallelism)
		f.staysExact()
		for _, withLeader := range []bool{false, true} {
			c.heals()
			leader := c.Leader()
			owners := slices.DeleteFunc(f.owners("WINDOW PROCESSOR sums"), func(n string) bool { return n == leader.Name })
			var victims []*nodes.Node
			if withLeader {
				victims = append(victims, leader)
			}
			if !withLeader || *manyWorkers > 0 { // without workers, that would be two voters
				victims = append(victims, c.Node(owners[0]))
			}
			began = time.Now()
			for _, n := range victims {
				n.Kill()
			}
			f.staysExact()
			t.Logf("failover in %v (leader killed: %t), %d lines", time.Since(began), withLeader, f.written.Load())
			c.restart(victims...)
		}
		f.staysExact()
	})
}

func (c *cluster) logIdleCost() {
	const period = 5 * time.Second
	before := map[string]time.Duration{}
	for _, n := range c.Nodes {
		before[n.Name] = nodes.CPUTime(c.t, n.PID())
	}
	time.Sleep(period)
	used := map[string]time.Duration{}
	for _, n := range c.Nodes {
		used[n.Name] = nodes.CPUTime(c.t, n.PID()) - before[n.Name]
	}
	for _, n := range c.Nodes {
		c.t.Logf("%d members: %s, %s: %.1f%% of a core, %.0f MiB", len(c.Nodes), n.Name, n.Role(),
			100*used[n.Name].Seconds()/period.Seconds(), nodes.PeakMemory(c.t, n.PID()))
	}
}
