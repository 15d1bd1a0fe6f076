// SPDX-License-Identifier: Apache-2.0

package seeds

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

var addresses = []string{"a:1", "b:1", "c:1"}

func allEmpty() (replies []Reply) {
	for _, a := range addresses {
		replies = append(replies, Reply{Address: a, Status: Status{Process: a, Link: a, Seeds: addresses}})
	}
	return replies
}

func TestStep(t *testing.T) {
	for name, c := range map[string]struct {
		self   int
		worker bool
		last   func(*Reply) // changes the reply of the last seed
		want   Action
		reason string
	}{
		"first seed":  {want: Found},
		"second seed": {self: 1, reason: "a:1 will found"},
		"worker":      {worker: true, reason: "--role worker"},
		"silent seed": {last: func(r *Reply) { r.Err = errors.New("timeout") }, reason: "c:1: timeout"},
		"member":      {last: func(r *Reply) { r.Member = true }, want: Join},
		"no quorum":   {last: func(r *Reply) { r.Member, r.Unavailable = true, "no quorum" }, reason: "no quorum"},
		"alias":       {last: func(r *Reply) { r.Link = "a:1" }, reason: "--link-advertise"},
		"other order": {last: func(r *Reply) { r.Seeds = []string{"c:1", "b:1", "a:1"} }, reason: "the same list"},
		"joining":     {last: func(r *Reply) { r.Survivors = []string{"d:1"} }, reason: "has seen a cluster"},
		"survivor":    {last: func(r *Reply) { r.DialedBy = "d:1" }, reason: "a running cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			replies := allEmpty()
			if c.last != nil {
				c.last(&replies[2])
			}
			d := Discovery{Self: replies[c.self].Status, Worker: c.worker}
			if d.Step(time.Hour, replies).Action == Found {
				t.Error("founded a cluster after one poll")
			}
			got := d.Step(time.Hour+QuietPeriod, replies)
			if got.Action != c.want || !strings.Contains(got.Reason, c.reason) {
				t.Errorf("got %+v, want action %d with %q", got, c.want, c.reason)
			}
		})
	}
}

func TestAnObstacleRestartsTheQuietPeriod(t *testing.T) {
	d := Discovery{Self: allEmpty()[0].Status, Quiet: 2 * QuietPeriod}
	for round, want := range []Action{Wait, Wait, Wait, Wait, Found} {
		replies := allEmpty()
		if round == 1 {
			replies[2].DialedBy = "d:1"
		}
		if got := d.Step(time.Duration(round)*QuietPeriod, replies); got.Action != want {
			t.Errorf("round %d: got %+v", round, got)
		}
	}
}

func TestASilentSurvivorPreventsFounding(t *testing.T) {
	for _, unavailable := range []string{"", "no quorum"} {
		d := Discovery{Self: Status{Process: "p", Link: "a:1", Seeds: []string{"a:1"}}}
		survivor := Reply{Address: "192.0.2.4:1", Status: Status{Link: "D:1", Member: true, Unavailable: unavailable}}
		d.Step(0, []Reply{{Address: "a:1", Status: d.Self}, survivor})
		if got := d.Self.Targets(); !slices.Equal(got, []string{"a:1", "d:1"}) {
			t.Errorf("polls %v", got)
		}
		for round, c := range []struct {
			survivor []Reply
			want     Action
		}{
			{[]Reply{{Err: errors.New("timeout")}}, Wait},
			{[]Reply{{Err: errors.New("timeout")}}, Wait},
			{[]Reply{{Status: Status{Link: "d:1", DialedBy: "e:1"}}}, Wait},
			{[]Reply{{Status: Status{Link: "d:1"}}}, Wait}, // it is forgotten here
			{nil, Wait},
			{nil, Found},
		} {
			replies := append([]Reply{{Address: "a:1", Status: d.Self}}, c.survivor...)
			if len(d.Self.Targets()) != len(replies) {
				t.Fatalf("round %d: polls %v", round, d.Self.Targets())
			}
			if got := d.Step(time.Duration(round)*QuietPeriod, replies); got.Action != c.want {
				t.Fatalf("round %d: got %+v", round, got)
			}
		}
	}
}

func TestSeedsInDifferentClusters(t *testing.T) {
	member := func(address, cluster string) Reply {
		return Reply{Address: address, Status: Status{Link: address, Member: true, Cluster: cluster}}
	}
	empty := allEmpty()[2]
	d := Discovery{Self: empty.Status}
	if got := d.Step(0, []Reply{member("a:1", "x"), member("b:1", "y"), empty}); got.Action != Wait {
		t.Errorf("an empty node decides %+v", got)
	}
	for name, c := range map[string]struct {
		absent []Reply // of three seeds
		want   *Conflict
	}{
		"empty and silent": {absent: []Reply{empty, {Err: errors.New("timeout")}}},
		"one stray seed":   {[]Reply{member("b:1", "y")}, &Conflict{Foreign: []string{"b:1"}}},
		"alias":            {[]Reply{member("a:1", "x"), member("b:1", "y")}, &Conflict{Foreign: []string{"b:1"}}},
		"no majority":      {[]Reply{member("b:1", "y"), empty}, &Conflict{Foreign: []string{"b:1"}, Minority: true}},
	} {
		if got := FindConflict("x", 3, c.absent); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %#v", name, got)
		}
	}
}

// Between any two replies, a seed may lose its disk or join through the other one. No cluster may be
// founded while either is a member, and one must be founded once both stay empty.
func TestNeverFoundsASecondCluster(t *testing.T) {
	for seed := range uint64(3000) {
		random := rand.New(rand.NewPCG(seed, 0))
		nodes := allEmpty()
		nodes[2].Member = true
		clusterExists := func() bool { return nodes[1].Member || nodes[2].Member }
		d := Discovery{Self: nodes[0].Status}
		for round := time.Duration(0); ; round++ {
			replies := slices.Clone(nodes)
			for _, polled := range random.Perm(len(nodes)) {
				for range random.IntN(5) {
					node := &nodes[1+random.IntN(2)]
					if node.Member {
						node.Member = false
						node.Process = fmt.Sprint(random.Uint64())
					} else {
						node.Member = clusterExists()
					}
				}
				replies[polled] = nodes[polled]
			}
			if d.Step(round*QuietPeriod, replies).Action == Found {
				break
			}
			if round > 100 {
				t.Fatalf("seed %d: no cluster was founded", seed)
			}
		}
		if clusterExists() {
			t.Fatalf("seed %d: founded a cluster beside %+v", seed, nodes)
		}
	}
}

func TestReplaces(t *testing.T) {
	const dropped, down = 3, 4
	copyOn := func(owner, replica ident.Node, complete bool) registry.Ownership {
		return registry.Ownership{Node: owner, Replicas: []registry.Replica{{Node: replica, Complete: complete}}}
	}
	replaced := func(owner ident.Node) registry.Ownership { // n1 was the replica before
		o := copyOn(owner, dropped, false)
		o.Keepers = registry.Keepers{Nodes: []ident.Node{1, owner}, Copies: 2}
		return o
	}
	for name, c := range map[string]struct {
		shard registry.Ownership
		waits bool
	}{
		"no state":           {shard: copyOn(down, dropped, true)},
		"former replica":     {shard: replaced(2)},
		"last partial copy":  {shard: replaced(down), waits: true},
		"complete replica":   {shard: copyOn(1, 2, true)},
		"running owner":      {shard: copyOn(2, 1, true)},
		"incomplete replica": {shard: copyOn(1, 2, false), waits: true},
		"dropped replica":    {shard: copyOn(1, dropped, true), waits: true},
		"owner is down too":  {shard: copyOn(down, 1, true), waits: true},
		"only source":        {shard: registry.Ownership{Node: 2, Recovering: true, Sources: []ident.Node{1}}, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := &registry.State{
				Nodes:    map[ident.Node]registry.Node{1: {Link: "a:1"}, 2: {Link: "b:1"}, down: {Link: "d:1"}},
				LastNode: down,
				Domains:  map[ident.Domain]*registry.Domain{"d": {Generation: 1, Ownership: c.shard}},
			}
			up := func(n ident.Node) bool { return n != down }
			if former, err := Replaces(s, "A:1", up); (err != nil) != c.waits || (former == 1) == c.waits {
				t.Errorf("at the address of n1: %s, %v", former, err)
			}
			if former, err := Replaces(s, "new:1", up); former != 0 || err != nil {
				t.Errorf("at a new address: %s, %v", former, err)
			}
			s.Domains["d"].Generation = 0
			if former, err := Replaces(s, "a:1", up); former != 1 || err != nil {
				t.Errorf("with a domain that has never run: %s, %v", former, err)
			}
		})
	}
}

func TestMissingVoters(t *testing.T) {
	s := &registry.State{Nodes: map[ident.Node]registry.Node{1: {Link: "a:1"}, 2: {Link: "b:1", Role: registry.Learner}}}
	for seeds, want := range []int{0, 0, 0, 2, 2, 4, 4, 4} {
		if got := MissingVoters(s, make([]string, seeds), 5); got != want {
			t.Errorf("%d seeds: got %d, want %d", seeds, got, want)
		}
	}
	s.LastNode = 3
	if got := MissingVoters(s, addresses, 5); got != 0 {
		t.Errorf("after a node was dropped: got %d", got)
	}
	s.Nodes[3] = registry.Node{Link: "c:1", Role: registry.Learner, Worker: true}
	if got := MissingVoters(s, addresses, 5); got != 0 {
		t.Errorf("with a worker among the seeds: got %d", got)
	}
}
