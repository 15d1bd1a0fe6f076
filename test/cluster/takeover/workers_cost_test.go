// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// largeFailureTimeout lets 33 nodes share two cores without unplanned failovers.
const largeFailureTimeout = 3 * time.Second

// TestCostOfWorkers logs the idle CPU, memory and failover time of three voters, and then of the same
// cluster with 30 workers. The figures need an idle machine.
func TestCostOfWorkers(t *testing.T) {
	soak.Only(t, "starts 33 nodes")
	withNetwork(t, func(net network) {
		c := startVoters(t, net, largeFailureTimeout)
		for _, workers := range []int{0, 30} {
			c.addWorkers(workers)
			c.logIdleCost()
			c.logFailovers(max(3, workers))
		}
	})
}

func (c *cluster) logIdleCost() {
	const period = 8 * time.Second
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

// logFailovers measures the time from killing an owner that does not lead until all subtasks have written
// a window of newer lines.
func (c *cluster) logFailovers(parallelism int) {
	f := c.spreadInput(fmt.Sprint("over", parallelism))
	c.do("CREATE DOMAIN " + f.domain)
	f.do(windowsOverWorkers(f.domain, parallelism) + "START")
	for range 3 {
		c.heals()
		c.do("REBALANCE")
		c.heals()
		f.awaitInput()
		f.closesWindows()
		leader := c.Leader().Name
		owners := slices.DeleteFunc(f.owners("INGESTOR feed"), func(n string) bool { return n == leader })
		victim := c.Node(owners[0])
		began := time.Now()
		victim.Kill()
		f.awaitInput()
		f.closesWindows()
		c.t.Logf("%d members: failover in %.0f ms", len(c.Nodes), msSince(began))
		c.restart(victim)
	}
	f.burst.Store(0)
	f.do("STOP")
}
