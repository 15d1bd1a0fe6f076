// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A generator builds the definitions of one table or view.
type generator struct {
	*plan.Context
	scalar *scalar.Builder
	env    sqlapi.Environment
	// name, nameSpan and parallelism are those of the table or view.
	name        ident.Name
	nameSpan    fault.Span
	parallelism ast.Parallelism
	result      sqlapi.Plan

	// adHoc is nil for a table or view. Otherwise stages has the writer of each relay.
	adHoc  *sqlapi.AdHocPlan
	stages map[ident.Name]*sqlapi.Stage

	// notes describes the nodes for EXPLAIN. note belongs to the node in work.
	notes map[plan.Node]*note
	note  *note
	// shared has the inputs of Share nodes, and replays the private relay of each table that is read again.
	shared  map[plan.Node]*sharedInput
	replays map[ident.Name]ident.Name
	// sources has those that are scanned, by relay. mayReadWrites is set if one is a writable table or an
	// updating view.
	sources       map[ident.Name]*plan.Source
	mayReadWrites bool
	// distinctResult is the root of the plan if the view selects just its keys. The result table can then
	// remove the duplicates without an aggregator.
	distinctResult *plan.Aggregate
	// lastProject is the root of the plan if the view reads each of its columns once.
	lastProject *plan.Project

	// objects and fieldCounts number the generated names. planBytes estimates the generated text.
	objects     int
	fieldCounts map[string]int
	planBytes   int
}

func newGenerator(ctx *plan.Context, env sqlapi.Environment, name ident.Name) *generator {
	return &generator{
		Context: ctx, scalar: scalar.New(ctx, env), env: env, name: name, nameSpan: ctx.Span(),
		result:      sqlapi.Plan{Expressions: map[ident.Name]map[ident.Name]string{}},
		notes:       map[plan.Node]*note{},
		note:        &note{},
		shared:      map[plan.Node]*sharedInput{},
		replays:     map[ident.Name]ident.Name{},
		sources:     map[ident.Name]*plan.Source{},
		fieldCounts: map[string]int{},
	}
}

// lower generates a node and its inputs. The caller owns the stream, which has at least those needed
// columns that belong to the node.
func (g *generator) lower(n plan.Node, needed plan.ColumnSet) *stream {
	defer g.At(n.Where())()
	outer := g.note
	g.note = &note{}
	g.notes[n] = g.note
	s := g.lowerNode(n, needed.Intersect(g.Columns(n)))
	g.note.updating = s.weighted || s.distinct
	g.note = outer
	if g.adHoc != nil {
		clear(s.times) // see assumeEventTime
	}
	return s
}

func (g *generator) lowerNode(n plan.Node, needed plan.ColumnSet) *stream {
	switch n := n.(type) {
	case *plan.Scan:
		return g.scan(n, needed)
	case *plan.Filter:
		return g.filter(n, needed)
	case *plan.Project:
		return g.project(n, needed)
	case *plan.Share:
		return g.share(n)
	case *plan.Union:
		return g.union(n, needed)
	case *plan.Join:
		return g.join(n, needed)
	case *plan.Values:
		return g.oneRow()
	case *plan.Series:
		return g.series(n, needed)
	case *plan.Assert:
		return g.assert(n, needed)
	case *plan.Unnest:
		return g.unnest(n, needed)
	case *plan.Aggregate:
		return g.aggregate(n, needed)
	case *plan.TimeWindow:
		return g.timeWindow(n, needed)
	case *plan.TopN:
		return g.topN(n, needed)
	case *plan.Over:
		return g.over(n, needed)
	case *plan.Function:
		return g.function(n)
	case *plan.Match:
		return g.match(n, needed)
	}
	g.Fail(fault.SQLUnsupported, fmt.Sprintf("no operator computes a %T", n), plan.SplitHint)
	return nil
}
