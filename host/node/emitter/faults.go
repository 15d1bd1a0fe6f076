// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/node/runtime"
)

// RejectedBySink is the key in Observation.Rejected of rows that the sink rejected. They also count
// as emitted.
const RejectedBySink = "rejected by the sink"

// rejected notes a payload that the sink refused. Each reason gets its line in the log; error records are made for a whole attempt, because
// that costs a walk over the lineage of the bundle.
func (e *Emitter) rejected(l *lanes.Lane, p *payloads, row int, reason string) {
	p.refused = append(p.refused, runtime.Failure{
		Row: uint32(row), Code: runtime.CodeExternal, Operation: runtime.OpPublish, Index: construct.NoIndex, Reason: reason, Class: RejectedBySink,
	})
	if e.errors == nil {
		e.reportRefused(l, p)
	}
}

// reportRefused applies the policy to the payloads that were noted.
func (e *Emitter) reportRefused(l *lanes.Lane, p *payloads) {
	answers := p.refused // the lineage counts payloads, error records read source rows
	if p.refused = nil; answers == nil {
		return
	}
	slices.SortFunc(answers, func(a, b runtime.Failure) int { return cmp.Compare(a.Row, b.Row) })
	failures := slices.Clone(answers)
	if p.origin != nil {
		for i := range failures {
			failures[i].Row = p.origin[failures[i].Row]
		}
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
	f := *e.faults
	if e.errors != nil {
		f.Outlet = e.errorOutlet(l, runtime.Partition(e.config.Lanes, src.Groups))
	}
	f.Report(l, w, failures, src, answers)
}

func (e *Emitter) errorOutlet(l *lanes.Lane, partition int) *runtime.Outlet {
	if e.outlets[partition] == nil {
		e.outlets[partition] = runtime.NewOutlet(e.errors, l, e.branch, e.Node().Alive(l))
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
		Node: e.plan.Ref, Policy: &e.plan.Policy, Log: e.config.Log, Input: e.plan.InputSchema, Output: e.plan.Codec.Schema,
		Count: e.Reject, Warnings: e.Warnings(),
	}
}
