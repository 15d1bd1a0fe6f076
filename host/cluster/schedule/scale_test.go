// SPDX-License-Identifier: Apache-2.0

package schedule_test

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/usage"
)

// largeCluster returns running domains of ten shards each, with all replicas complete. Five nodes are
// voters, and any others are workers.
func largeCluster(nodes, shards int) *registry.State {
	s := registry.NewState()
	s.Cluster, s.Revision, s.Version = "c", 1, registry.CurrentVersion
	for n := range ident.Node(nodes) {
		s.Nodes[n+1] = registry.Node{ID: n + 1, Incarnation: 1, Logical: "n"}
		if n >= 5 {
			s.Nodes[n+1] = registry.Node{ID: n + 1, Incarnation: 1, Logical: "n", Role: registry.Learner, Worker: true}
		}
	}
	for i := range shards {
		name := ident.Domain(fmt.Sprint("d", i/10))
		if s.Domains[name] == nil {
			s.Domains[name] = &registry.Domain{
				Name: name, Text: "D", Grammar: 1, Pace: registry.Unpaced, Placement: 1, Status: registry.Running, Generation: 1,
			}
		}
		d, key := s.Domains[name], registry.Key{Kind: ident.KindRelay, Name: ident.Name(fmt.Sprint("r", i%10))}
		o := &registry.Ownership{Node: ident.Node(1 + i%nodes), OwnerEpoch: 1}
		for n := range nodes {
			// The two replicas of each further shard of a node are two nodes further away.
			distance := (n - i%nodes + nodes) % nodes
			if distance > 0 && (distance-1)/2 == i/nodes%((nodes-1)/2) {
				o.Replicas = append(o.Replicas, registry.Replica{Node: ident.Node(n + 1), Since: 1, Complete: true})
			}
		}
		d.Define(&registry.Definition{Key: key, Text: "R", Grammar: 1})
		d.SetShard(ident.Shard(i%10), o)
		d.Layout = d.Layout.With(key, []ident.Shard{ident.Shard(i % 10)})
	}
	return s
}

// planFailover returns the commands that repair the loss of node 1. It uses one plan, as the leader does.
func planFailover(s *registry.State) (commands []*registry.Reassign) {
	condition := func(n ident.Node) schedule.Condition {
		if n == 1 {
			return schedule.Condition{Status: schedule.Lost}
		}
		return schedule.Condition{Status: schedule.Up}
	}
	plan := schedule.New(s, condition, schedule.Usage{})
	for sh := range s.Shards() {
		var missing schedule.Missing
		if plan.NeedsFailover(sh) {
			target := plan.Candidates(sh)[0]
			plan.Reserve(sh, target)
			missing = schedule.Missing{target: nil}
		}
		if r := plan.Review(sh, missing); r != nil {
			commands = append(commands, r)
		}
	}
	return commands
}

func applyAll(tb testing.TB, s *registry.State, commands []*registry.Reassign) *registry.State {
	for _, r := range commands {
		next, res, err := registry.Apply(s, s.Revision+1, &registry.Command{Body: r})
		if err != nil || res.Verdict != registry.Applied {
			tb.Fatal(res, err)
		}
		s = next
	}
	return s
}

func TestAFailoverSpreadsOverALargeCluster(t *testing.T) {
	s := largeCluster(25, 250)
	s = applyAll(t, s, planFailover(s))
	owned := map[ident.Node]int{}
	for sh := range s.Shards() {
		if owned[sh.Owner()]++; sh.Owner() == 1 || owned[sh.Owner()] > 11 {
			t.Fatalf("%s owns %d shards", sh.Owner(), owned[sh.Owner()])
		}
	}
}

// BenchmarkScale measures the leader's decisions, without the log and the network.
func BenchmarkScale(b *testing.B) {
	up := func(ident.Node) schedule.Condition { return schedule.Condition{Status: schedule.Up} }
	for _, size := range [][2]int{{5, 1000}, {5, 10_000}, {33, 1000}, {33, 10_000}, {64, 10_000}} {
		s, name := largeCluster(size[0], size[1]), fmt.Sprintf("nodes=%d/shards=%d/", size[0], size[1])
		measure(b, name+"review", func(b *testing.B) {
			for b.Loop() {
				plan := schedule.New(s, up, schedule.Usage{})
				for sh := range s.Shards() {
					if r := plan.Review(sh, nil); r != nil {
						b.Fatalf("a healthy shard is repaired: %+v", r)
					}
				}
			}
		})
		measure(b, name+"failover", func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(len(planFailover(s))), "entries")
			}
		})
		measure(b, name+"apply", func(b *testing.B) {
			commands := planFailover(s)
			for b.Loop() {
				applyAll(b, s, commands)
			}
		})
		measure(b, name+"rebalance", func(b *testing.B) {
			joined := *s
			joined.Nodes = largeCluster(size[0]+1, 0).Nodes
			for b.Loop() {
				if _, ok := schedule.New(&joined, up, schedule.Usage{}).Rebalance(nil); !ok {
					b.Fatal("nothing moves to an empty node")
				}
			}
		})
		measure(b, name+"snapshot", func(b *testing.B) {
			for b.Loop() {
				b.ReportMetric(float64(len(stored.EncodeSnapshot(s)))/1e6, "MB")
			}
		})
	}
}

// measure is b.Run with the CPU time of the process as another metric.
func measure(b *testing.B, name string, f func(*testing.B)) {
	b.Run(name, func(b *testing.B) {
		before := usage.CPUTime()
		f(b)
		b.ReportMetric(float64(usage.CPUTime()-before)/1e6/float64(b.N), "cpu-ms/op")
	})
}
