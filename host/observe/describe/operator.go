// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"cmp"
	"strings"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Operator describes an operator of any kind, with its state, dependencies and warnings.
func Operator(plan *model.Node, at Placement, seen Observation) Inspection {
	lines := definition(plan, at, seen)
	lines = lines.WithDependencies(plan, seen.Dependencies)
	lines = lines.WithState(seen)
	return lines.WithWarnings(seen.Warned, seen.LastWarning)
}

// definition returns the lines that depend on the kind of an operator. A kind needs a case only if it
// shows more than the clauses of its row in ast.Kinds.
func definition(plan *model.Node, at Placement, seen Observation) Inspection {
	switch plan.Definition.(type) {
	case *ast.CreateIngestor:
		o := orZero(seen.Ingestor)
		o.Sent = seen.Traffic.Sent
		return Ingestor(model.PlanOf[model.Ingestor](plan), at, o)
	case *ast.CreateEmitter:
		o := orZero(seen.Emitter)
		o.Received = seen.Traffic.Received
		o.drift = orZero(seen.SinkDrift)
		o.delivery = orZero(seen.Delivery)
		return Emitter(model.PlanOf[model.Emitter](plan), at, o)
	case *ast.CreateWASM:
		o := orZero(seen.WASM)
		o.Received = seen.Traffic.Received
		o.Sent = seen.Traffic.Sent
		return WASM(model.PlanOf[model.WASM](plan), at, o)
	case *ast.CreateInferencer:
		return Inferencer(model.PlanOf[model.Inferencer](plan), at, seen.Traffic)
	case *ast.CreateGenerator:
		return Generator(model.PlanOf[model.Generator](plan), at, seen.Traffic, seen.Generator)
	case *ast.CreateWindow:
		return Window(model.PlanOf[model.Window](plan), at, seen.Traffic)
	case *ast.CreateCorrelator:
		return Correlator(model.PlanOf[model.Correlator](plan), at, seen.Traffic)
	case *ast.CreateJoiner:
		return Joiner(model.PlanOf[model.Joiner](plan), at, seen.Traffic)
	case *ast.CreateDeduplicator:
		var duplicates any
		if seen.State != nil {
			duplicates = seen.State.Duplicates
		}
		lines := fromRow(plan, at, seen.Traffic)
		return lines.beforeMetrics(pair{"structure", "recent_key_set"}, pair{"duplicates", duplicates})
	}
	return fromRow(plan, at, seen.Traffic)
}

// fromRow describes a processor with a line for each clause of its own, named by the clause's words.
func fromRow(plan *model.Node, at Placement, seen Traffic) Inspection {
	kind := ast.KindOf(plan.Ref.Kind)
	var lines []pair
	for _, c := range kind.OwnClauses() {
		line := pair{words: strings.ToLower(cmp.Or(c.Words, c.Field))}
		switch v := c.In(plan.Definition).(type) {
		case *[]ast.Expr:
			line.value = expressions(*v)
		case *ast.Uint:
			line.value = v.Value
		default:
			line.value = optional(print.Clause(kind, c, plan.Definition))
		}
		lines = append(lines, line)
	}
	return Processor(plan, at, seen).beforeMetrics(lines...)
}

func orZero[T any](p *T) T { return *cmp.Or(p, new(T)) }
