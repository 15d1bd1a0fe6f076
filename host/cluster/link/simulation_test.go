// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/internal/soak"
)

// Three nodes call each other through random faults. No request runs twice or under another name, one that failed as unreachable never
// runs, no answer is wrong, and after the last fault all reach all. NERVIX_SEED repeats the faults of one run.
//
// req: N-040 half: unreachable and broken only, without their causes
// req: T-002 half: faults come at random times, not at named points of the protocol
func TestRandomFaults(t *testing.T) {
	for seed := range soak.Seeds(1, 100) {
		t.Run(fmt.Sprint("NERVIX_SEED=", seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runStorm(t, seed) }) })
	}
}

type storm struct {
	*linktest.Cluster
	t      *testing.T
	random *rand.Rand
	nodes  map[ident.Node]*link.Endpoint
	calls  sync.WaitGroup
	spent  sync.Map // the requests that ran, or are promised never to
}

type numbered struct {
	Number int
	From   ident.Node
	Text   string
}

func once(class peer.Class) peer.Request[numbered, numbered] {
	return peer.Request[numbered, numbered]{Operation: peer.Operation{Name: "once." + class.String(), Class: class, Slots: 2}}
}

func runStorm(t *testing.T, seed uint64) {
	s := &storm{Cluster: linktest.NewCluster(t, seed, 3), t: t, random: rand.New(rand.NewPCG(seed, 0)), nodes: map[ident.Node]*link.Endpoint{}}
	for node := range ident.Node(3) {
		s.start(node + 1)
	}
	for step := range 300 {
		if step%10 == 0 {
			s.disturb()
		}
		s.call(step)
		time.Sleep(time.Duration(s.random.IntN(200)) * time.Millisecond)
	}
	s.Heal()
	time.Sleep(20 * time.Second)
	s.calls.Wait()
	for from, e := range s.nodes {
		for _, l := range e.Links() {
			reaches(t, e, l.Node)
			if l.State != link.Connected || e.Connections(l.Node) != 3 {
				t.Errorf("%s has %+v with %d connections", from, l, e.Connections(l.Node))
			}
		}
	}
}

func (s *storm) spend(q numbered) {
	if _, again := s.spent.LoadOrStore(q.Number, true); again {
		s.t.Errorf("request %d ran twice, or ran although it failed as unreachable", q.Number)
	}
}

func (s *storm) start(node ident.Node) {
	s.nodes[node] = echoing(s.Start(node, clockOff(time.Duration(s.random.IntN(7200))*time.Second)))
	for _, class := range allClasses {
		once(class).Serve(s.nodes[node], func(_ context.Context, from peer.Caller, q numbered) (numbered, error) {
			s.spend(q)
			return numbered{q.Number, from.Node, q.Text}, nil
		})
	}
}

func (s *storm) pair() (from, to ident.Node) {
	order := s.random.Perm(3)
	return ident.Node(order[0] + 1), ident.Node(order[1] + 1)
}

func (s *storm) disturb() {
	from, to := s.pair()
	path := []linktest.Path{{Loss: 1}, {Hold: true}, {Loss: 0.2, Jitter: 20 * time.Millisecond}, {Delay: 150 * time.Millisecond}}[s.random.IntN(4)]
	switch s.random.IntN(5) {
	case 0:
		s.t.Logf("%s starts again", from)
		s.Kill(from)
		s.start(from)
	case 1:
		s.t.Log("healed")
		s.Heal()
	case 2:
		s.t.Logf("around %s: %+v", from, path)
		s.ShapeAround(at(from), path)
	default:
		s.t.Logf("%s to %s: %+v", from, to, path)
		s.Shape(at(from), at(to), path)
	}
}

func (s *storm) call(number int) {
	from, to := s.pair()
	e, r, q := s.nodes[from], once(allClasses[s.random.IntN(3)]), numbered{number, from, strings.Repeat(strconv.Itoa(number), s.random.IntN(2000))}
	s.calls.Go(func() {
		switch got, err := r.Call(s.t.Context(), e, to, q); {
		case fault.CodeOf(err) == fault.LinkUnreachable:
			s.spend(q)
		case fault.CodeOf(err) != fault.LinkBroken && got != q:
			s.t.Errorf("request %d of %s came back as %d of %s: %v", number, from, got.Number, got.From, err)
		}
	})
}
