// SPDX-License-Identifier: Apache-2.0

package owners_test

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/schedule"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

func TestEachDomainOfALostNodeFailsOverIndependently(t *testing.T) {
	// req: G-047 half: a preflight check hangs here; the controller calls nothing else
	inCluster(t, func(_ *testing.T, c *cluster) {
		c.run("a", "b", "c")
		c.takes("lacks a n2", time.Hour)
		c.fails("lacks c n2", "file x")
		c.fails("lacks c n3", "root y")
		c.cut(1)
		time.Sleep(850 * time.Millisecond)
		c.want("b", "n1 [n3] forced=false")
		time.Sleep(250 * time.Millisecond)
		c.want("b", "n3 [n2] forced=true")
		c.want("c", "n1 [n2] forced=false its owner n1 is lost; n2 lacks file x; n3 lacks root y")
		c.hooks.Delete("lacks c n3")
		time.Sleep(time.Second)
		c.want("c", "n3 [n2] forced=true")
		time.Sleep(peer.DefaultTimeout)
		c.want("a", "n3 [n2] forced=true")
	})
}

func TestADomainStartsWhereItsFileIs(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.fails("lacks a n1", "file x")
		c.fails("lacks a n2", "file x")
		c.run("a")
		c.do(&registry.Stop{Domain: "a"})
		c.fails("lacks a n3", "file x")
		for _, want := range []ident.Node{3, 1} {
			c.controllers[3].Place(t.Context(), "a")
			if o := c.log.State().Domains["a"].Ownership; o.Node != want || o.Forced {
				t.Fatalf("%+v, want %v", o, want)
			}
			c.hooks.Delete("lacks a n1")
		}
	})
}

func TestARunningShardMovesToItsConnector(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run("a", "b")
		c.hooks.Store("connectors", true)
		c.fails("lacks b n1", "file x") // no reason to move
		for _, node := range []string{"n1", "n2", "n3"} {
			c.fails("lacks a "+node, "connector demo")
		}
		for _, name := range []ident.Domain{"a", "b"} {
			put := registry.Put{Key: relayKey("new"), Text: "R", Grammar: 1}
			c.do(&registry.MutateModels{Domain: name, Base: c.log.State().Domains[name].Model, Live: true, Puts: []registry.Put{put}})
		}
		before := c.log.State().Domains["a"].Ownership.OwnerEpoch
		time.Sleep(10 * time.Second)
		if o := c.log.State().Domains["a"].Ownership; o.OwnerEpoch != before {
			t.Fatalf("it has moved although no node has the connector: %+v", o)
		}

		c.hooks.Delete("lacks a n3")
		time.Sleep(10 * time.Second)
		if o := c.log.State().Domains["a"].Ownership; o.Node != 3 || o.Forced || o.Preferred == 1 {
			t.Errorf("a: %+v", o)
		}
		if o := c.log.State().Domains["b"].Ownership; o.Node != 1 {
			t.Errorf("b: %+v", o)
		}
	})
}

func TestDrainGoesOnAfterAFailureAndARepetitionDoesTheRest(t *testing.T) {
	// req: H-023
	// req: H-016, H-017 half: whole domains have no gate
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run("a", "b", "c")
		c.fails("prove a n2", "no restore")
		c.takes("relocate c n1", time.Hour)
		r := c.drain(1)
		const want = `{"node":"n1","moves":[{"domain":"b","kind":"relay","name":"r","from":"n1","to":"n3"}],"failures":[` +
			`{"domain":"a","kind":"relay","name":"r","code":"cluster.move","message":"node n2 cannot take over the domain: no restore"},` +
			`{"domain":"c","kind":"relay","name":"r","code":"cluster.move","message":"the move timed out"}]}`
		if got, _ := json.Marshal(r); string(got) != want || r.Err == nil {
			t.Fatalf("%s, %v", got, r.Err)
		}
		for len(c.trace) > 0 {
			if <-c.trace == "relocate a n1" {
				t.Error("a domain was stopped for a successor that had failed")
			}
		}
		c.want("c", "n1 [n2] forced=false")
		c.hooks.Clear()
		if r = c.drain(1); r.Err != nil || len(r.Moves) != 2 {
			t.Fatal(r.Text)
		}
		c.want("a", "n2 [n3] forced=false")
		c.drain(2)
		if r = c.drain(3); fault.CodeOf(r.Err) != fault.ClusterNoPlace || !strings.Contains(r.Text, "n1 is cordoned; n2 is cordoned") {
			t.Error(r.Text)
		}
	})
}

func TestALossDuringAMove(t *testing.T) {
	// req: H-030 half: what becomes of rows is the engine's part
	for lost, want := range map[ident.Node]string{1: "n2 [n3] forced=true", 2: "n3 [n1] forced=false"} {
		for _, during := range []string{"prove a n2", "relocate a n1"} {
			inCluster(t, func(t *testing.T, c *cluster) {
				c.run("a")
				c.takes(during, 5*time.Second)
				time.AfterFunc(time.Second, func() { c.cut(lost) })
				if r := c.drain(1); r.Err != nil {
					t.Error(r.Text)
				}
				c.want("a", want)
			})
		}
	}
}

func TestAMoveOutlivesItsRequesterAndTheLeader(t *testing.T) {
	// req: D-022, D-023 half: the log carries the move, not a request to the leader
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run("a")
		c.takes("relocate a n1", 2*time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.controllers[3].Drain(ctx, 1); err == nil {
			t.Fatal("the drain was not given up")
		}
		c.leader.Store(2)
		time.Sleep(3 * time.Second) // the new leader repeats the steps
		c.want("a", "n2 [n3] forced=false")
	})
}

func TestADomainTakenByForceIsPassedOnOnlyAfterTheFence(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run("a")
		c.cut(1)
		c.drain(1)
		taken := time.Now()
		c.drain(2)
		if time.Since(taken) < schedule.TimingOf(c.log.State()).Fence-100*time.Millisecond {
			t.Errorf("after %v", time.Since(taken))
		}
		c.want("a", "n3 [n2] forced=false")
	})
}

func TestHandOverLeavesNothingOnTheNode(t *testing.T) {
	// req: D-010, D-021 half: the drain in place is the engine's
	inCluster(t, func(t *testing.T, c *cluster) {
		c.leader.Store(1)
		c.run("a")
		err := c.controllers[1].HandOver(t.Context())
		c.want("a", "n2 [n3] forced=false")
		c.controllers[1].Leave(t.Context())
		if n := c.log.State().Nodes[1]; err != nil || n.Cordoned || !n.Terminating || c.leader.Load() == 1 {
			t.Errorf("%v, %+v, leader %d", err, n, c.leader.Load())
		}
		c.do(&registry.Cordon{Node: 3, Cordoned: true})
		if err := c.controllers[2].HandOver(t.Context()); err != nil {
			t.Errorf("with nobody to take its domain: %v", err)
		}
		c.want("a", "n2 [n3] forced=false")
		c.cut(2)
		if err := c.controllers[2].HandOver(t.Context()); fault.CodeOf(err) != fault.ControlUnavailable {
			t.Errorf("without a quorum: %v", err)
		}
	})
}

func TestNodesThatStopTogetherWaitForTheLastDrain(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run("a", "b")
		var all sync.WaitGroup
		began := time.Now()
		for i, s := range c.controllers[1:] {
			all.Go(func() {
				err := s.HandOver(t.Context())
				time.Sleep(time.Duration(i+1) * time.Second)
				s.Leave(t.Context())
				if err != nil || time.Since(began).Truncate(time.Second) != 3*time.Second {
					t.Errorf("n%d left after %v: %v", i+1, time.Since(began), err)
				}
			})
		}
		all.Wait()
	})
}

func TestAReplicaThatOnlyItsOwnerCannotReachIsReplaced(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.run("a")
		c.apart.Store(true)
		time.Sleep(2 * time.Second)
		c.want("a", "n1 [n3] forced=false")
		settled := c.log.State()
		time.Sleep(5 * time.Second)
		if c.log.State() != settled {
			t.Error("owner and leader undo each other's choice")
		}
	})
}
