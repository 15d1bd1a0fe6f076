// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"cmp"
	"slices"
	"sort"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// applyAnswers applies the answers to one attempt.
func (e *Emitter) applyAnswers(l *lanes.Lane, answers []connector.SinkAnswer) {
	var counted []connector.SinkAnswer // toward Observation.Rejecting
	retry := e.pending.inFlight()
	var nulled []connector.SinkAnswer
	var firstCause string
	for _, a := range answers {
		if a.Nulled != "" {
			firstCause = cmp.Or(firstCause, a.Nulled)
			nulled = append(nulled, a)
		}
		if a.Doubt != "" {
			e.markDelivered(l, []connector.SinkAnswer{a}, loss.MissedChange, a.Doubt)
		}
		deferred := a.Rejected == descriptor.Deferred
		if deferred && !e.pending.keepsFailures() {
			a.Rejected = ""
		} else if deferred && e.once != nil {
			e.once.sinkDeferred = true
		}
		if a.Rejected == "" || !deferred && (retry == nil || !retry.has(a.FirstID)) {
			counted = append(counted, a)
		}
		if a.Rejected == "" {
			e.noteWritten()
		}
		e.apply(l, a)
	}
	e.markDelivered(l, nulled, loss.NulledValue, firstCause)
	e.stats.answered(counted)
}

// rejected notes the rows [from, to) of a payload that the sink rejected; they share one error reference.
// Each reason gets its line in the log. Error records are made once per attempt, because that takes a
// walk over the lineage of the bundle.
func (e *Emitter) rejected(l *lanes.Lane, from, to uint64, reason string) {
	failure := runtime.Failure{
		Code: runtime.CodeExternal, Operation: runtime.OpPublish, Index: construct.NoIndex, Reason: reason,
		Class: runtime.RejectedBySink,
	}
	batches := e.held.batches
	batches = batches[sort.Search(len(batches), func(i int) bool { return batches[i].firstID > from })-1:]
	if to-from > 1 && e.errors != nil {
		failure.Reference = e.Benches.At(l).Reference(batches[0].now)
	}
	for ; from < to; batches = batches[1:] {
		c := batches[0]
		for end := min(to, c.firstID+uint64(c.rows)); from < end; from++ {
			failure.Row = uint32(from - c.firstID)
			c.refused = append(c.refused, failure)
			if e.once != nil {
				e.once.reject(c, failure.Row)
			}
		}
		if e.errors == nil && c.retry == nil && c.layout == nil {
			e.reportRefused(l, c)
		}
	}
}

// reportRefused applies the policy to the payloads that were noted.
func (e *Emitter) reportRefused(l *lanes.Lane, p *collected) {
	answers := p.refused // the lineage counts payloads, error records read source rows
	if p.refused = nil; answers == nil {
		return
	}
	slices.SortFunc(answers, func(a, b runtime.Failure) int { return cmp.Compare(a.Row, b.Row) })
	failures := slices.Clone(answers)
	for i := range failures {
		failures[i].Row = p.sourceRow(failures[i].Row)
	}
	if p.retry != nil {
		p.retry.fail(failures)
		return
	}
	if p.layout != nil {
		e.pending.add(l, failedChanges{
			record: p.source, layout: p.layout, groups: p.groups, failures: failures,
			tracked: answers, lineage: p.lineage, lineageRows: p.rows,
		})
		return
	}
	src := runtime.Source{Groups: p.groups, Now: p.now, Low: p.low, High: p.high}
	if p.source != nil {
		src.Input = p.source.Columns()
	}
	e.report(l, e.config.Benches.At(l), failures, src, runtime.LineageAnswers{Lineage: p.lineage, Failures: answers})
}

// report applies the policy. Error records stay in the branch of their rows, so each partition of keys has an outlet of its own.
func (e *Emitter) report(l *lanes.Lane, w *runtime.Workbench, failures []runtime.Failure, src runtime.Source, answers runtime.Answers) {
	if len(failures) == 0 {
		return
	}
	if e.plan.Changes != nil && len(src.Input) > 0 {
		src.Input = slices.Clone(src.Input)
		src.Input[0] = runtime.PlainUpdates(src.Input[0], w.Alloc())
		defer src.Input[0].Release()
	}
	f := *e.faults
	if e.errors != nil {
		f.Outlet = e.errorOutlet(l, e.Node().Partition(src.Groups))
	}
	f.Report(l, w, failures, src, answers)
}

func (e *Emitter) errorOutlet(l *lanes.Lane, partition int) *runtime.Outlet {
	if e.outlets[partition] == nil {
		e.outlets[partition] = runtime.NewOutlet(e.errors, l, outletHolder{e}, e.Node().Alive(l))
	}
	return e.outlets[partition]
}

// newFaults makes the policy of this emitter; error records leave on the emitter's own FLUSH.
func (e *Emitter) newFaults() *runtime.Faults {
	if e.config.Error != nil {
		e.outlets = make([]*runtime.Outlet, runtime.Partitions(e.config.Lanes))
		e.errors = e.NewRoute(e.plan.Policy.Relay, e.config.Error, e.plan.Flush)
	}
	return &runtime.Faults{
		Node: e.plan.Ref, Policy: &e.plan.Policy, Log: e.config.Log, Input: e.plan.InputSchema, Output: e.plan.Output(),
		Count: e.Reject, Warnings: e.Warnings(), Losses: e.config.Losses,
	}
}
