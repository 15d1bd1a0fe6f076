// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
)

// loseSink disconnects the sink and sends it a row.
func (n *node) loseSink(src *nodetest.Source) {
	pass(time.Second)
	n.sink.Lose("connection refused")
	src.Add(item("a", 1))
	pass(time.Second)
}

func (n *node) wantSinkFailing(err error) {
	n.t.Helper()
	if fault.CauseOf(err) != operator.SinkFailing {
		n.t.Fatalf("got %v, want %q", err, operator.SinkFailing)
	}
}

func TestDeferrablePauseDoesNotWaitForAFailingSink(t *testing.T) {
	bubble(t, func(n *node) {
		n.loseSink(n.run(short))
		change, _ := n.plan(model.LevelEntityPause, replace(t, short, "out.ndjson", "other.ndjson"))
		change.Deferrable = true
		ctx, cancel := context.WithTimeout(context.Background(), sinkGrace/2)
		defer cancel()
		_, err := n.e.Quiesce(ctx, change)
		n.wantSinkFailing(err)
	})
}

func TestPlacementGivesUpOnAFailingSink(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		c.wantSinkFailing(c.drainFor(c.placementDuringOutage()))
		c.cancelMove()
	})
}

func TestPlacementWaitsForASinkThatReconnects(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		move := c.placementDuringOutage()
		reconnect := time.AfterFunc(sinkGrace/2, c.sink.Open)
		defer reconnect.Stop()
		c.must(c.drainFor(move))
		c.cancelMove()
	})
}

// placementDuringOutage starts a domain whose sink fails, and returns a move that must drain it.
func (c *trio) placementDuringOutage() *registry.Relocation {
	src := c.source("probes")
	c.spread(short, nil)
	c.loseSink(src)
	move := c.relocation(places{"watch": {2}})
	move.Reason = registry.PlacementReason
	return move
}

// A table that stays must not leave the scope of the pause with its failing emitter.
func TestFailingEmitterIsAbandonedOnlyWithItsView(t *testing.T) {
	bubble(t, func(n *node) {
		src := n.source("probes")
		n.define(short[:strings.Index(short, "CREATE EMITTER")])
		n.must(n.apply(n.plannedMutation("CREATE VIEW totals AS SELECT bed, COUNT(*) AS n FROM outs GROUP BY bed")))
		n.must(n.apply(n.plannedMutation("CREATE EMITTER sink FROM totals TO FILE files PATH 'out' ENCODE JSON")))
		n.must(n.startDomain(false))
		n.loseSink(src)

		for statement, want := range map[string]bool{"DROP EMITTER sink": false, "DROP VIEW totals CASCADE": true} {
			m := n.plannedMutation(statement)
			x := n.e.execution(nodetest.Domain)
			d := x.current().domain
			graph, err := n.e.planGraph(d, operator.Change{Domain: d.Name, Objects: m.Drops, Puts: m.Puts})
			n.must(err)
			change := x.diff(d, graph)
			got := slices.ContainsFunc(change.components(action.stops), change.abandons)
			if got != want {
				t.Errorf("%s abandons the emitter: %v, want %v", statement, got, want)
			}
		}
	})
}
