// SPDX-License-Identifier: Apache-2.0

package ticks

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/clock/timekeeper"
	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/require"
)

type node struct {
	*timekeeper.Keeper
	Link
}

func start(t *testing.T, c *linktest.Cluster, id ident.Node) node {
	n := node{timekeeper.New(timekeeper.Config{}), Link{c.Start(id)}}
	p := timekeeper.Produce(timekeeper.ProductionConfig{Self: clock.Authority{Node: id, Incarnation: 1}, Keeper: n.Keeper, Link: n.Link, Log: slog.Default()})
	t.Cleanup(p.Close)
	s := &registry.State{Nodes: map[ident.Node]registry.Node{1: {}, 2: {}, 3: {}}}
	t.Cleanup(Start(Config{Self: id, Network: n.Network, Keeper: n.Keeper, Production: p, State: func() *registry.State { return s }}).Close)
	return n
}

func (n node) tick() clock.Progress {
	w, _ := n.Watch("plant")
	p, _ := w.Tick()
	return p
}

// plant begins now, with n1 as its authority.
func plant(period time.Duration) []clock.Lifecycle {
	return []clock.Lifecycle{{
		Domain: "plant", Created: 4, Generation: 7, Running: true, Paced: true, Pace: clock.Pace{Period: uint64(period)},
		Mapping: clock.Mapping{WallStartedAt: osclock.UTC(), LogicalStart: vtime.LogicalFromNS(1<<60 + 1), Rate: 1},
		Fence:   clock.Fence{Revision: 3, Authority: clock.Authority{Node: 1, Incarnation: 1}},
	}}
}

// The clock ticks once, so a report that came before the node could judge it would be lost for good.
//
// req: C-056, C-057, C-062
// req: C-060 half: the revision, not that reports to a silent node end
func TestALateOrRestartedNodeGetsTheNewestTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, clocks := linktest.NewCluster(t, 1, 2), plant(time.Hour)
		first := start(t, c, 1)
		first.Install(clocks, 10)
		for range 2 {
			late := start(t, c, 2)
			late.Install(nil, 9)
			time.Sleep(1100 * time.Millisecond)
			late.Install(clocks, 10)
			time.Sleep(2 * minGap)
			if late.tick() != first.tick() || late.tick().Tick.ID != 1 {
				t.Errorf("%+v, want %+v", late.tick(), first.tick())
			}
			c.Kill(2)
		}
	})
}

// req: C-052, C-062, C-065
// req: C-048 half: old reports are ignored; the order is proved in host/clock/timekeeper/authority
func TestTicksFollowTheFenceThroughAPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, clocks := linktest.NewCluster(t, 1, 3), plant(time.Second)
		nodes := []node{start(t, c, 1), start(t, c, 2), start(t, c, 3)}
		after := func(d time.Duration, n node, id uint64, by ident.Node) {
			t.Helper()
			time.Sleep(d)
			if n.tick().Tick.ID != id || n.tick().Fence.Authority.Node != by {
				t.Fatalf("%+v, want tick %d by %s", n.tick(), id, by)
			}
		}
		for _, n := range nodes {
			n.Install(clocks, 10)
		}
		after(2100*time.Millisecond, nodes[2], 3, 1)
		c.ShapeAround(linktest.Address(1), linktest.Path{Hold: true})
		borrowed := nodes[2].tick()
		borrowed.Tick.ID++
		require.NoError(t, nodes[1].Deliver(t.Context(), 3, borrowed))
		after(5*time.Second, nodes[2], 3, 1)

		moved := []clock.Lifecycle{clocks[0]}
		moved[0].Fence = clock.Fence{Revision: 4, Authority: clock.Authority{Node: 2, Incarnation: 1}}
		nodes[1].InstallFences(moved, 11)
		nodes[2].InstallFences(moved, 11)
		after(100*time.Millisecond, nodes[2], 8, 2)
		c.Heal()
		after(3*time.Second, nodes[2], 11, 2)
		nodes[0].InstallFences(moved, 11)
		after(time.Second, nodes[0], 12, 2)
	})
}
