// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"sync/atomic"
	"weak"

	"github.com/nervix-go/nervix/host/engine/outline"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/expander"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// The growth of an expression is estimated from above. Below minWidening it is ignored, because the errors would
// multiply along a chain of views. maxWidening keeps a worst case from making every join upstream lag.
const (
	minWidening = 16
	maxWidening = 128
)

// readerGrowth returns stateful.Config.ReaderGrowth, which only the operators of a region need. It follows the
// views that are added later. The estimate is made on demand, so a change of definitions does not pay for it.
func (s site) readerGrowth() func() int64 {
	if s.region == nil {
		return nil
	}
	type estimate struct {
		whole  weak.Pointer[outline.Outline] // an idle operator must not keep an old graph alive
		growth int64
	}
	var last atomic.Pointer[estimate]
	x, ref := s.x, s.ref
	return func() int64 {
		whole := x.current().whole
		if e := last.Load(); e != nil && e.whole.Value() == whole {
			return e.growth
		}
		if whole == nil || whole.ByRef[ref] == nil { // the operator is being added or removed
			return 1
		}
		growth := int64(growthBehind(whole, whole.ByRef[ref], make(map[*model.Node]float64)))
		last.Store(&estimate{weak.Make(whole), growth})
		return growth
	}
}

// growthBehind estimates by how much the views behind an operator multiply the size of its rows. known
// caches its results.
func growthBehind(whole *outline.Outline, plan *model.Node, known map[*model.Node]float64) float64 {
	if growth, ok := known[plan]; ok {
		return growth
	}
	growth := 1.0
	for _, relay := range whole.Outputs[plan] {
		for _, reader := range whole.Readers[relay] {
			if passesRowsOn(reader) {
				growth = max(growth, widening(reader)*growthBehind(whole, reader, known))
			}
		}
	}
	known[plan] = min(growth, maxWidening)
	return known[plan]
}

// passesRowsOn reports whether an operator is a part of a view that makes results from each row as it arrives.
// An aggregator merges its rows, and the buffer before a slow function queues them.
func passesRowsOn(plan *model.Node) bool {
	switch kind := plan.Ref.Kind; {
	case !ast.IsGenerated(plan.Definition), kind == ident.KindAggregator, kind == ident.KindEmitter:
		return false
	case kind == ident.KindExpander:
		return !expander.Spec(model.PlanOf[model.Expander](plan)).Buffers
	}
	return true
}

// widening estimates by how much an operator multiplies the size of a row.
func widening(plan *model.Node) float64 {
	if growth := runtime.Growth(plan); growth >= minWidening {
		return growth
	}
	return 1
}
