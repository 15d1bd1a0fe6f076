// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/registry"
)

// broken is a consumer with a defect: it lets its rows succeed, and panics.
type broken struct{}

func (broken) Offer(b *batch.Batch, _ uint64) bool {
	b.Lineage.Settle()
	panic(errors.New("cannot parse secret-payload"))
}

func TestAPanicEndsItsDomainOnly(t *testing.T) {
	task := lanes.Func(func(*lanes.Lane) { panic("an invariant") })
	for name, strike := range map[string]func(x *execution){
		"in a task": func(x *execution) { x.exec.At(1).Call(task) },
		"in a timer": func(x *execution) {
			x.exec.At(0).Call(func(l *lanes.Lane) { l.Arm(&lanes.Timer{}, time.Millisecond, task) })
		},
		"in a section whose lane went on": func(x *execution) {
			x.exec.At(2).Call(func(l *lanes.Lane) {
				defer l.Enter(nil).Leave()
				time.Sleep(10 * time.Millisecond)
				task(l)
			})
		},
		"under an ingestor's flush": func(x *execution) { x.current().relays.At(port{relay: "ins"}).Attach(broken{}, true) },
		"under a junction's flush":  func(x *execution) { x.current().relays.At(port{relay: "outs"}).Attach(broken{}, true) },
	} {
		t.Run(name, func(t *testing.T) { bubble(t, func(n *node) { survive(n, strike) }) })
	}
}

func survive(n *node, strike func(*execution)) {
	src, other := n.source("probes", item("a", 1)), n.source("others")
	n.define(short)
	n.must(n.startDomain(false))
	pass(time.Second)
	n.must(n.apply(&registry.CreateDomain{Name: "other", Text: "CREATE UNPACED DOMAIN other;", Grammar: 1, Pace: registry.Unpaced, Placement: registry.PlacementNeutral}))
	n.must(n.apply(puts(n.t, n.state.Domains["other"], replace(n.t, short, "probes", "others"), false, self)))
	n.must(n.apply(&registry.Start{Domain: "other", Base: n.state.Domains["other"].Model}))
	pass(time.Second)

	strike(n.e.execution(nodetest.Domain))
	pass(time.Second)
	src.Add(item("a", 2))
	halt := <-n.e.Halts()
	other.Add(item("b", 7))
	pass(time.Second)
	if halt.Domain != nodetest.Domain || src.Opened() != 0 || n.sink.Opened() != 1 || slices.Max(src.Acks()) != 1 || len(other.Acks()) != 1 {
		n.t.Fatalf("halt %v, open: %d sources, %d sinks; acknowledged %v, in the other domain %v", halt, src.Opened(), n.sink.Opened(), src.Acks(), other.Acks())
	}
	told := n.show("DESCRIBE INGESTOR probes", "stopped by a panic") + n.logs.String()
	if n.logs.Count("a bug in Nervix", "panics_test.go") != 1 || strings.Contains(told, "secret-payload") {
		n.t.Errorf("told: %s", told)
	}

	n.must(n.apply(&registry.Stop{Domain: halt.Domain, Generation: halt.Generation}))
	n.show("DESCRIBE INGESTOR probes", "stopped by a panic")
	n.must(n.startDomain(false))
	pass(time.Second)
	if slices.Max(src.Acks()) != 2 || !slices.Contains(n.emitted(), item("a", 2)) || len(n.e.Failures()) != 0 {
		n.t.Errorf("after START: acknowledged %v, emitted %v, failures %v", src.Acks(), n.emitted(), n.e.Failures())
	}
}

func TestAPanicWhileOpeningFailsTheStart(t *testing.T) {
	bubble(t, func(n *node) {
		n.define(short) // the fleet has no source for it, and calls a nil one
		if err := n.startDomain(false); !fault.Has(err, fault.DomainPanicked) {
			n.t.Errorf("START: %v", err)
		}
		n.e.Drain(context.Background())
		pass(time.Second)
		if n.sink.Opened() != 0 {
			n.t.Error("the sink stays open")
		}
	})
}

func TestNoPositionMovesAfterAPanic(t *testing.T) {
	bubble(t, func(n *node) {
		n.source("probes")
		n.define(short)
		n.must(n.startDomain(false))
		x := n.e.execution(nodetest.Domain)
		x.guarded(func() { panic("an invariant") })
		plan := x.current().graph.Ingestor("probes")
		stored, _ := n.e.positions.Open(x.built, plan, ident.Subtask{}, x.save, x.failed)
		stored.Save([]byte("file"), nodetest.Position(1), func(error) { n.t.Error("the position was stored") })
		pass(time.Second)
	})
}

func TestAPanicUnderALookEndsTheDomainOnly(t *testing.T) {
	for name, look := range map[string]func(n *node){
		"Flush":    func(n *node) { n.e.Flush() },
		"Progress": func(n *node) { n.e.Progress() },
		"Report":   func(n *node) { n.e.Report() },
		"Readings": func(n *node) { n.e.Readings() },
		"DESCRIBE": func(n *node) {
			if _, err := n.ask("DESCRIBE INGESTOR probes"); !fault.Has(err, fault.DomainPanicked) {
				n.t.Errorf("DESCRIBE: %v", err)
			}
		},
	} {
		bubble(t, func(n *node) {
			n.source("probes")
			n.define(short)
			n.must(n.startDomain(false))
			pass(time.Millisecond)
			x := n.e.execution(nodetest.Domain)
			intact := x.current()
			damaged, probes := *intact, *intact.withRole(source)[0]
			probes.instance = x.newInstance(probes.plan, probes.task, x.built)
			probes.op = (*ingestor.Ingestor)(nil)
			damaged.components = append([]*component{&probes}, intact.components...)
			damaged.byRef = hashtrie.Of(map[ident.Ref][]*component{probes.ref: {&probes}})
			x.topology.Store(&damaged)
			look(n)
			if !fault.Has(n.e.Failure(nodetest.Domain), fault.DomainPanicked) {
				n.t.Errorf("%s did not fail the domain", name)
			}
		})
	}
}
