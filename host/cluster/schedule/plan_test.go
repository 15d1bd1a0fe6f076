// SPDX-License-Identifier: Apache-2.0

package schedule_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/require"
)

// world is a state that takes commands in their stored form, with the conditions of its nodes.
type world struct {
	t     *testing.T
	state *registry.State
	usage schedule.Usage
	full  []ident.Node
	down  map[ident.Node]schedule.Status
}

func newWorld(t *testing.T, voters int) *world {
	w := &world{t: t, state: registry.NewState(), down: map[ident.Node]schedule.Status{}}
	w.must(&registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()})
	for n := range ident.Node(voters) {
		w.must(&registry.NodeStarted{Node: registry.Node{ID: n + 1, Incarnation: 1, Logical: "n"}})
	}
	w.must(&registry.RaiseVersion{Version: registry.CurrentVersion})
	return w
}

func (w *world) do(b registry.Body) registry.Verdict {
	next, res, err := stored.Apply(w.state, w.state.Revision+1, stored.EncodeCommand(&registry.Command{Body: b}))
	require.NoError(w.t, err)
	w.state = next
	return res.Verdict
}

func (w *world) must(b registry.Body) {
	w.t.Helper()
	if v := w.do(b); v != registry.Applied {
		w.t.Fatalf("%T%+v is %v", b, b, v)
	}
}

func (w *world) condition(n ident.Node) schedule.Condition {
	c := schedule.Condition{Status: schedule.Up}
	if s, down := w.down[n]; down {
		c.Status = s
	}
	if slices.Contains(w.full, n) {
		c.Disk, c.Evacuate = schedule.DiskFull, true
	}
	return c
}

func (w *world) plan() *schedule.Plan { return schedule.New(w.state, w.condition, w.usage) }

func shard(s *registry.State, name ident.Domain) registry.Shard {
	sh, _ := s.Shard(ident.ShardID{Domain: name})
	return sh
}

var equipped = schedule.Missing{1: nil, 2: nil, 3: nil, 4: nil, 5: nil}

func (w *world) review(name ident.Domain, lacks schedule.Missing) {
	w.t.Helper()
	if r := w.plan().Review(shard(w.state, name), lacks); r != nil {
		w.must(r)
	}
}

func (w *world) run(name ident.Domain, puts ...registry.Put) {
	w.must(&registry.CreateDomain{Name: name, Text: "D", Grammar: 1, Pace: registry.Unpaced, Placement: 1, Owner: w.plan().FirstOwner()})
	w.must(&registry.MutateModels{Domain: name, Base: w.state.Domains[name].Model, Puts: puts})
	w.review(name, nil)
	w.must(&registry.Start{Domain: name, Base: w.state.Domains[name].Model})
}

// facts are what an owner reports when it has recovered and filled its replicas.
func facts(d *registry.Domain) (list []registry.Body) {
	o := d.Ownership
	if o.Recovering {
		list = append(list, &registry.EndRecovery{Domain: d.Name, OwnerEpoch: o.OwnerEpoch})
	}
	for _, r := range o.Replicas {
		if !r.Complete {
			list = append(list, &registry.CompleteReplica{Domain: d.Name, OwnerEpoch: o.OwnerEpoch, Node: r.Node, Since: r.Since})
		}
	}
	return list
}

func (w *world) fill() {
	for _, b := range facts(w.state.Domains["d"]) {
		w.must(b)
	}
}

// becomes reviews domain d and compares owner, replicas and the reason to wait.
func (w *world) becomes(lacks schedule.Missing, want string) {
	w.t.Helper()
	w.review("d", lacks)
	o := w.state.Domains["d"].Ownership
	if got := strings.TrimSpace(fmt.Sprintln(o.Node, o.ReplicaNodes(), o.Waiting)); got != want {
		w.t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func TestDomainsAndCopiesSpread(t *testing.T) {
	// req: H-007 half: the count never falls; a quorum always has enough live voters
	for voters, replicas := range map[int]int{1: 0, 3: 1, 5: 2} {
		w := newWorld(t, voters)
		owned, copies := map[ident.Node]int{}, map[[2]ident.Node]int{}
		for i := range 6 * voters {
			name := ident.Name(fmt.Sprint("d", i))
			w.run(name)
			o := w.state.Domains[name].Ownership
			owned[o.Node]++
			if len(o.Replicas) != replicas {
				t.Fatalf("%d voters: %+v", voters, o)
			}
			for _, r := range o.Replicas {
				copies[[2]ident.Node{o.Node, r.Node}]++
			}
		}
		for n := range w.state.Nodes {
			if owned[n] != 6 || n != 1 && copies[[2]ident.Node{1, n}] != 3 {
				t.Errorf("%d voters: owners %v, copies %v", voters, owned, copies)
			}
		}
	}
}

func TestADomainWaitsForANodeThatHasItsFiles(t *testing.T) {
	w := newWorld(t, 3)
	w.run("d")
	w.down[1] = schedule.Unknown
	w.becomes(equipped, "n1 [n2]")
	w.down[1] = schedule.Lost
	w.becomes(schedule.Missing{2: {"a", "b", "c", "d"}, 3: {"connector file"}}, "n1 [n2] its owner n1 is lost; n2 lacks a, b, c and 1 more; n3 lacks connector file")
	delete(w.down, 1)
	w.becomes(nil, "n1 [n2]")
	w.down[1] = schedule.Lost
	w.becomes(schedule.Missing{2: {"a"}, 3: nil}, "n3 [n2]")
}

func TestTheOnlyCompleteCopyIsWaitedFor(t *testing.T) {
	w := newWorld(t, 3)
	w.run("d")
	w.down[1] = schedule.Lost
	w.becomes(equipped, "n2 [n3]")
	w.must(facts(w.state.Domains["d"])[0])
	w.down = map[ident.Node]schedule.Status{2: schedule.Lost}
	w.becomes(equipped, "n2 [n3] its owner n2 is lost; all of its state is only on n2; after 30s the partial copies are merged")
	w.down[2] = schedule.Gone
	w.becomes(equipped, "n3 [n1] all of its state is only on n2; if the partial copies are not enough, start n2 or discard its state with DROP NODE n2")
	w.fill()
	w.becomes(equipped, "n3 [n1]")
}

func TestACopyLeavesOnlyWhenTheNextIsComplete(t *testing.T) {
	w := newWorld(t, 3)
	w.run("d")
	w.must(&registry.Cordon{Node: 2, Cordoned: true})
	w.becomes(nil, "n1 [n2 n3]")
	w.becomes(nil, "n1 [n2 n3]")
	w.fill()
	w.becomes(nil, "n1 [n3]")
	w.down[3] = schedule.Lost
	w.becomes(nil, "n1 [n2]")
}

func TestACopyLeavesAFullDisk(t *testing.T) {
	w := newWorld(t, 3)
	w.run("d")
	w.full = []ident.Node{2, 3}
	w.becomes(nil, "n1 [n2]")
	w.full = []ident.Node{2}
	w.becomes(nil, "n1 [n2 n3]")
	w.fill()
	w.becomes(nil, "n1 [n3]")
	w.full = nil
	w.becomes(nil, "n1 [n3]")
}

func TestReviewsOfRandomClusters(t *testing.T) {
	// req: H-002 half: no node joins, and no definition changes
	// req: H-001 half: a copy goes to a cordoned voter when no other is left
	for seed := range uint64(200) {
		r, voters := rand.New(rand.NewPCG(seed, 0)), 3+2*int(seed%2)
		w := newWorld(t, voters)
		w.run("d")
		for range 40 {
			n := ident.Node(1 + r.IntN(voters))
			switch r.IntN(6) {
			case 0:
				w.down[n] = schedule.Status(r.IntN(4))
			case 1:
				w.must(&registry.Cordon{Node: n, Cordoned: r.IntN(3) == 0})
			case 2:
				w.must(&registry.Terminate{Node: n, Incarnation: w.state.Nodes[n].Incarnation})
			case 3:
				w.fill()
			default:
				delete(w.down, n)
				w.must(&registry.NodeStarted{Node: registry.Node{ID: n, Incarnation: w.state.Nodes[n].Incarnation + 1, Logical: "n"}})
			}
			before := w.state.Domains["d"].Ownership
			w.review("d", equipped)
			if wrong := w.check(before); wrong != "" {
				t.Fatalf("seed %d: %s\n%+v\n%+v\n%v", seed, wrong, before, w.state.Domains["d"].Ownership, w.down)
			}
		}
	}
}

func (w *world) check(before registry.Ownership) string {
	d, p := shard(w.state, "d"), w.plan()
	o := d.Ownership
	unfit := func(n ident.Node) bool { return !p.Available(n) }
	spare := slices.ContainsFunc(p.Candidates(d), func(n ident.Node) bool { return o.Replica(n).Node == 0 })
	promotable := func(r registry.Replica) bool { return r.Complete && p.Available(r.Node) }
	switch moved := o.Node != before.Node; {
	case moved && (!p.Lost(before.Node) || unfit(o.Node)):
		return "a wrong change of the owner"
	case p.Lost(before.Node) && slices.ContainsFunc(before.Replicas, promotable) && !before.Replica(o.Node).Complete:
		return "a complete replica was passed over"
	case len(o.Replicas) < w.state.ReplicasWanted():
		return "too few replicas"
	case spare && slices.ContainsFunc(o.ReplicaNodes(), func(n ident.Node) bool { return before.Replica(n).Node == 0 && unfit(n) }):
		return "a copy went to a node that takes none"
	case !moved && len(before.Replicas) == w.state.ReplicasWanted() && !slices.ContainsFunc(before.ReplicaNodes(), unfit) && !slices.Equal(o.Replicas, before.Replicas):
		return "good replicas were exchanged"
	case p.Review(d, equipped) != nil:
		return "a second review changes more"
	}
	return ""
}
