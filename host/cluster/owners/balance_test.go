// SPDX-License-Identifier: Apache-2.0

package owners_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/owners"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/require"
)

// outage takes a node's lease away for long enough to fail its shards over.
func (c *cluster) outage(n ident.Node) {
	c.cutOff[n].Store(true)
	time.Sleep(5 * time.Second)
	c.cutOff[n].Store(false)
}

// after checks how many shards each node owns after a delay.
func (c *cluster) after(delay time.Duration, want ...int) {
	c.t.Helper()
	time.Sleep(delay)
	got := make([]int, 3)
	for sh := range c.log.State().Shards() {
		got[sh.Owner()-1]++
	}
	if !slices.Equal(got, want) {
		c.t.Fatalf("nodes own %v shards, want %v", got, want)
	}
}

func (c *cluster) rebalance() owners.Report {
	outcomes, err := c.controllers[3].Rebalance(c.t.Context())
	require.NoError(c.t, err)
	return owners.RebalanceReport(outcomes)
}

func TestFailbackWaitsUntilThePreferredOwnerIsStable(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.run("a", "b")
		c.outage(1)
		c.after(55*time.Second, 0, 1, 1)
		c.outage(1)
		c.after(59*time.Second, 0, 1, 1)
		c.leader.Store(2)
		c.after(3*time.Second, 2, 0, 0)
	})
}

func TestFailbackCanBeTurnedOffAndBacksOff(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.run("a")
		c.do(&registry.SetFailback{Delay: registry.FailbackOff})
		c.outage(1)
		c.after(70*time.Second, 0, 1, 0)
		c.fails("prove a n1", "no restore")
		c.do(&registry.SetFailback{Delay: 5 * time.Second})
		c.after(15*time.Second, 0, 1, 0) // attempts at 0 s and 10 s
		c.hooks.Clear()
		c.after(14*time.Second, 0, 1, 0)
		c.after(4*time.Second, 1, 0, 0)
	})
}

func TestNothingReturnsToADrainedNode(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.run("a")
		c.outage(1)
		time.Sleep(2 * time.Second)
		c.run("b", "c", "d", "e", "f")
		c.drain(1)
		c.do(&registry.Cordon{Node: 1})
		c.after(70*time.Second, 0, 3, 3)
	})
}

func TestRebalance(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run("a", "b", "c", "d", "e", "f")
		c.fails("lacks a n2", "file x")
		c.fails("lacks a n3", "file x")
		c.fails("relocate b n1", "stuck")
		if r := c.rebalance(); len(r.Moves) != 4 || len(r.Failures) != 1 || r.Failures[0].Domain != "b" || r.Err == nil {
			t.Fatal(r.Text)
		}
		c.after(70*time.Second, 2, 2, 2)
		if r := c.rebalance(); len(r.Moves) != 0 || r.Err != nil {
			t.Fatal(r.Text)
		}
	})
}

func TestRebalanceRespectsCapacity(t *testing.T) {
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.run("big1", "big2", "big3", "big4", "big5", "big6")
		c.rebalance()
		c.after(0, 4, 1, 1)
	})
}
