// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// MaxCumulateSteps is the greatest size / step of a CUMULATE whose steps are aggregated first.
const MaxCumulateSteps = 100_000

// cumulate copies each row to the windows that end after it, up to the one of full size. There may be at most
// limit windows with one start.
func (g *generator) cumulate(w *plan.TimeWindow, needed plan.ColumnSet, limit int64) *stream {
	if w.Size/w.Step > limit {
		hint := "use a longer step"
		if limit < MaxCumulateSteps {
			hint += ", or group by window_end directly, with COUNT, SUM, AVG, MIN and MAX"
		}
		g.FailAt(w.Span, fault.SQLLimit, fmt.Sprintf("each row would be copied to more than %d windows", limit), hint)
	}
	start, stop := g.fullWindow(w)
	steps := g.fixedSteps
	if w.LocalSteps {
		steps = g.localSteps
	}
	s, end := steps(w, stop, needed)
	g.define(s, w.Start, start)
	g.define(s, w.End, end)
	t, hasTime := s.timeOf(w.Time)
	s.openWindows = !hasTime
	if hasTime {
		// Several windows share their start, so only the end identifies one.
		s.times[w.End] = plan.EventTime{Offset: t.Offset - 1, Window: windowOf(w.End)}
	}
	return s
}

// fullWindow returns the bounds of the longest window of a row.
func (g *generator) fullWindow(w *plan.TimeWindow) (start, end *plan.Expr) {
	if w.Zone != "" {
		return g.localBound(w.Time, w.Size, plan.Integer(0), w.Zone), g.localBound(w.Time, w.Size, plan.Integer(w.Size), w.Zone)
	}
	start = g.windowStart(w, w.Size)
	return start, plan.Shift(start, w.Size)
}

// addLastEnd adds ast.LastEndField to the input of an aggregation, if that computes the steps of a CUMULATE.
func (g *generator) addLastEnd(r *record, a *aggregation) {
	if a.steps == nil {
		return
	}
	if t, ok := r.from.timeOf(a.steps.Time); ok {
		end := g.timeOperand(a.steps.LastEnd, t.Offset)
		r.add(plan.Field{Name: ast.LastEndField, Type: g.resolve(r.from, end).Type, Value: end})
	}
}

// fixedSteps copies each row to its own step and the later ones before stop. It also returns their end.
func (g *generator) fixedSteps(w *plan.TimeWindow, stop *plan.Expr, needed plan.ColumnSet) (*stream, *plan.Expr) {
	nanosecond := plan.String("nanosecond")
	first := g.scalar.Call("to_unix", nanosecond, g.windowStart(w, w.Step))
	s, start := g.copyToSteps(w, first, g.scalar.Call("to_unix", nanosecond, stop), needed)
	return s, plan.Shift(g.scalar.Call("from_unix", nanosecond, start), w.Step)
}

// copyToSteps repeats each input row of w for the numbers from first to before stop, which are a step apart.
func (g *generator) copyToSteps(w *plan.TimeWindow, first, stop *plan.Expr, needed plan.ColumnSet) (*stream, *plan.Expr) {
	steps := &plan.Series{
		Place: w.Place, Input: w.Input, Item: g.NewColumn("step", plan.TypeOf(types.I64)),
		Start: first, Stop: stop, Step: plan.Integer(w.Step),
	}
	steps.Item.Type.Sensitive = w.Time.Type.Sensitive
	return g.lower(steps, needed.WithReads(w.Time).With(steps.Item)), plan.Read(steps.Item)
}

// aggregatesSteps reports whether cumulateSteps can compute an aggregation. Its keys and conditions must each
// read either the bounds or the input, and its calls only the input.
func (g *generator) aggregatesSteps(w *groupedWindow, a *aggregation) bool {
	input, bounds := g.Columns(w.Input), plan.SetOf(w.Start, w.End)
	ofBounds := func(e *plan.Expr) bool { return bounds.Covers(e) && !e.IsVolatile() }
	for _, c := range a.calls {
		if !scalar.Merges(c) || !all(c.Exprs(), input.Covers) {
			return false
		}
	}
	return !w.LocalSteps && all(w.conditions, ofBounds) &&
		all(valuesOf(a.keys), func(e *plan.Expr) bool { return ofBounds(e) || input.Covers(e) })
}

// cumulateSteps aggregates each step as a tumbling window, and copies those partial results instead of the rows.
func (g *generator) cumulateSteps(w *groupedWindow, a *aggregation) *stream {
	g.describe("aggregates each step first")
	stages := g.scalar.SplitCalls(a.calls)
	tumble := &plan.TimeWindow{
		Place: w.Place, Input: w.Input, Kind: plan.Tumble, Time: w.Time, Step: w.Step, Size: w.Step,
		Offset: w.Offset % w.Step, Start: g.NewColumn("step_start", w.Time.Type),
	}
	_, tumble.LastEnd = g.fullWindow(w.TimeWindow)
	step := g.Define("step_start", plan.Read(tumble.Start))
	first := &plan.Aggregate{Place: w.Place, Input: tumble, Keys: []plan.Definition{step}, Calls: stages.Partials}
	second := &aggregation{keys: slices.Clone(a.keys), calls: stages.Totals}
	for i, key := range a.keys {
		if g.Columns(w.Input).Covers(key.Value) {
			partial := g.Define(key.Column.Name, key.Value)
			first.Keys = append(first.Keys, partial)
			second.keys[i].Value = plan.Read(partial.Column).WrittenAs(key.Value)
		}
	}

	// A partial result has the last instant of its step as its event time.
	windows := *w.TimeWindow
	windows.Input = first
	windows.Time = plan.Shift(plan.Read(step.Column), w.Step-1)
	s := g.cumulate(&windows, second.reads(), MaxCumulateSteps)
	for _, condition := range w.conditions {
		g.where(s, condition)
	}
	return g.mergeStage(s, second, stages)
}
