// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// timeOf reports whether a value bounds the event time, and how.
func (s *stream) timeOf(e *plan.Expr) (t plan.EventTime, ok bool) {
	// A union with dates widens an event time. The nanoseconds that it drops move no row to another window.
	if e.Op == plan.OpCast && e.Is(types.WideDatetime) {
		e = e.Args[0]
	}
	base, ns := scalar.SplitShift(e)
	t, ok = s.times[base.Column]
	t.Offset -= ns
	if ns != 0 && t.Local.Zone != "" { // the exact end can no longer be computed
		t.Local, t.Window = ast.LocalWindow{}, -t.Window
	}
	return t, ok && !s.weighted && max(t.Offset, -t.Offset) <= int64(plan.MaxDuration)
}

// hasEventTime reports whether some column bounds the event time.
func (s *stream) hasEventTime() bool { return !s.weighted && len(s.times) > 0 }

// timeOperand returns the time e plus ns nanoseconds, as a DATETIME that is not optional.
func (g *generator) timeOperand(e *plan.Expr, ns int64) *plan.Expr {
	base, before := e.Unshift()
	if !base.Is(types.Datetime) {
		base = g.scalar.Cast(base, plan.TypeOf(types.Datetime))
	}
	return plan.NotNull(plan.Shift(base, before+ns))
}

// latestTime returns the latest event time of a row with the value e, plus ns, in the form of timeOperand.
func (g *generator) latestTime(e *plan.Expr, t plan.EventTime, ns int64) *plan.Expr {
	local := t.Local
	if local.Zone == "" {
		return g.timeOperand(e, t.Offset+ns)
	}
	end := g.localBound(e, local.Step, plan.Integer(local.Size), local.Zone)
	return g.timeOperand(end, t.Offset-local.Size-maxClockChange+ns)
}

// windowOf returns a plan.EventTime.Window that no window without this bound has.
func windowOf(bound *plan.Column) int { return bound.ID + 1 }

// A closing is the CLOSE AT clause of an operator. It is zero if the operator closes no window.
type closing struct {
	at       ast.Expr
	lateness *ast.Duration
	window   int
}

// closeByWindow looks for a window bound among the keys. If there is one, it adds the end of that window
// to the record and to the keys.
func (g *generator) closeByWindow(r *record, keys []*plan.Expr) ([]*plan.Expr, closing) {
	for _, key := range keys {
		if t, ok := r.from.timeOf(key); ok && t.Window != 0 {
			end := g.latestTime(key, t, 1)
			return append(slices.Clone(keys), end), closing{r.operand(end), duration(r.from.lateness), t.Window}
		}
	}
	return keys, closing{}
}

// keepWindowTimes describes the results of an operator that closes a window, which may be 0. Their event
// time is the window's end, so its bounds are the only columns that still bound it.
func (s *stream) keepWindowTimes(window int) {
	maps.DeleteFunc(s.times, func(_ *plan.Column, t plan.EventTime) bool { return window == 0 || t.Window != window })
	s.lateness = 0
}
