// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/materialized"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// tables has the readers of an execution's materialized relays. Operators may be built in any order,
// so whichever needs a table first creates it.
type tables struct {
	mu      sync.Mutex
	byRelay map[ident.Task]*materialized.Table
}

func (t *tables) of(relay ident.Task) *materialized.Table {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byRelay == nil {
		t.byRelay = make(map[ident.Task]*materialized.Table)
	}
	if t.byRelay[relay] == nil {
		t.byRelay[relay] = new(materialized.Table)
	}
	return t.byRelay[relay]
}

// binders has the binders of an operator. Each stands before one input, and attaches the entries of the
// materialized relays that the operator reads to its rows.
type binders []*materialized.Binder

// absences returns the counters of the dependencies, and whether waiting rows block an input.
func (all binders) absences() (sum []describe.DependencyObservation, blocked bool) {
	for _, b := range all {
		counts, full := b.Counts()
		one := make([]describe.DependencyObservation, len(counts))
		for d, c := range counts {
			one[d] = describe.DependencyObservation(c)
		}
		sum, blocked = describe.AddDependencies(sum, one), blocked || full
	}
	return sum, blocked
}

// dependencies returns the materialized relays that an operator reads.
func (c *component) dependencies() (deps []materialized.Dependency) {
	for _, d := range c.plan.Dependencies {
		deps = append(deps, materialized.Dependency{Dependency: d, Reader: c.x.tables.of(dependencyOf(c.task, d))})
	}
	return deps
}

// newInput returns an input of an operator that is not attached yet. It has a binder if the operator
// has dependencies.
func (c *component) newInput(index int) *input {
	x, node, from, deps := c.x, c.node(), c.plan.Inputs[index].Relay, c.dependencies()
	in := &input{consumer: node.Input(index)}
	if len(deps) == 0 {
		return in
	}
	config := materialized.BinderConfig{
		Operator: c.ref, Input: from.Schema.Arrow(), Dependencies: deps, Next: in.consumer,
		Now: x.clock.Now, Alloc: x.alloc, Log: x.engine.config.Log,
		Post: func(f func()) { node.PostHome(func(*lanes.Lane) { f() }) },
	}
	if from.Branch != nil {
		config.TTL = from.Branch.TTL
		if from.Branch.MaxInstances > 0 {
			config.Evicted = in.evicted
		}
	}
	binder := materialized.NewBinder(config)
	in.consumer.Connect(binder)
	in.consumer, c.binders = binder, append(c.binders, binder)
	c.tasks.spawn(func(ctx context.Context) {
		osclock.Every(ctx, upkeepInterval, func() { binder.Touch(osclock.Mono().NS()) })
	})
	return in
}

// abandonWaiting fails the rows in REQUIRED WAIT downstream of sources that must stop. It reports
// whether there were any.
func (t *topology) abandonWaiting(sources ...*model.Node) (found bool) {
	for _, c := range t.running(t.whole.Downstream(sources)) {
		found = found || c.activity().Has(runtime.Waiting)
		for _, b := range c.binders {
			b.Abandon("a source upstream is being changed")
		}
	}
	return found
}

// starved returns a diagnosis if rows wait for entries that the finite sources will never provide, and
// "" otherwise. That is the case when nothing moves, and each source is at its end or is blocked.
// It is meaningful only if it persists.
func (t *topology) starved() string {
	for _, c := range t.components {
		counts, blocked := c.binders.absences()
		at := slices.IndexFunc(counts, func(d describe.DependencyObservation) bool { return d.Waiting > 0 })
		if at < 0 {
			continue
		}
		relay := c.plan.Dependencies[at].Relay.Ref
		rows, whose := "rows", "their"
		if counts[at].Waiting == 1 {
			rows, whose = "row", "its"
		}
		text := fmt.Sprintf("%s has %d %s in REQUIRED WAIT, because RELAY %s has no entry for %s branch",
			keyOf(c.ref).In(""), counts[at].Waiting, rows, relay.Name, whose)
		feeders, stalled := t.upstream(t.byRef.At(relay)), t.upstream([]*component{c})
		coming := slices.ContainsFunc(feeders, func(f *component) bool {
			shared := slices.Contains(stalled, f)
			if blocked && shared {
				return false // by backpressure
			}
			if o := f.observe().Source; o != nil {
				switch {
				case o.Status == runtime.SourceFinished:
				case o.Status == runtime.SourceBlocked:
					text += "; " + keyOf(f.ref).In("").String() + " is blocked by a row that keeps failing"
				case shared && f.op.Awaits(runtime.Acknowledgements):
					text += "; " + keyOf(f.ref).In("").String() + " reads no more until they are acknowledged"
				default:
					return true
				}
			}
			return f.activity().Has(runtime.Moving | runtime.Timed)
		})
		if !coming && (blocked || !t.activity().Has(runtime.Moving)) {
			return text + "; give the relay a row for each key, or use REQUIRED SKIP or DEFAULT"
		}
	}
	return ""
}
