// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// send applies the conditions of a record's stream, and writes the record to a new relay.
func (g *generator) send(r *record, p partitioning) *stream {
	relay := g.privateName()
	g.schema(relay, r.fields, r.from.weighted)
	out := g.sendTo(relay, relay, r.from, r.fields, p)
	reads := make([]*plan.Expr, len(r.fields))
	for i, f := range r.fields {
		reads[i] = readField(f.Name, f.Type)
	}
	for column, i := range r.columns {
		out.values[column] = reads[i]
	}
	return out
}

// sendTo is send with a given name for the relay, and an existing schema. Its result has no columns.
func (g *generator) sendTo(relay, schema ident.Name, s *stream, fields []plan.Field, p partitioning) *stream {
	g.relay(relay, schema, p.branch)
	if g.adHoc != nil {
		g.projectStage(relay, s, fields)
		return s.successor(relay)
	}
	s = g.bufferSlowCalls(s, fields)
	name := g.privateName()
	var set []ast.Assignment
	for _, f := range fields {
		value := g.resolve(s, f.Value)
		set = append(set, assign(f.Name, g.translate(value, readInput)))
		g.recordSQL(name, f.Name, sqlOf(value))
	}
	def := &ast.CreateProcessor{Inputs: inputs(s), Routes: []ast.Route{route(relay, g.completeSet(set, s.weighted))}}
	if len(s.conditions) > 0 {
		def.Filter = g.translate(plan.FilterAnd(s.conditions...), readInput)
		g.recordSQL(name, "", sqlConjunction(s.conditions))
	}

	// A junction leaves each row in its branch, and so in its subtask.
	kind := ident.KindReingestor
	switch {
	case p.shuffle != nil:
		def.Routes[0].Branch = ast.RouteBranch{BranchDecl: branchedBy(p.branch), Set: p.shuffle}
	case p.branch != "":
		kind = ident.KindJunction
	default:
		def.Routes[0].Branch.Omitted = true
	}
	g.processor(name, kind, def)
	out := s.successor(relay)
	out.partitioning = p
	out.shuffle = nil
	return out
}

// A step is a stateful operator.
type step struct {
	// definition has its inputs and its own clauses. generate adds the rest.
	kind       ident.Kind
	definition ast.Definition
	// results has the expression of each column in its route.
	results map[*plan.Column]ast.Expr
	// calls and conditions are what it computes, for the messages about rows that fail.
	calls      []*plan.Call
	conditions []*plan.Expr
	// weighted means that it emits retractions.
	weighted bool
}

// generate adds an operator, and a relay for the needed columns of its results. These have the partitioning
// and event times of in, unless the caller changes them.
func (g *generator) generate(in *stream, op step, needed plan.ColumnSet) *stream {
	name := g.privateName()
	out := in.successor(g.privateName())
	out.weighted = op.weighted && g.adHoc == nil
	callSQL := map[*plan.Column]string{}
	var texts []string
	for _, c := range op.calls {
		if c.SQL != "" {
			callSQL[c.Result] = c.SQL
			texts = append(texts, c.SQL)
		}
	}
	g.recordSQL(name, "", cmp.Or(sqlConjunction(op.conditions), strings.Join(slices.Compact(texts), ", ")))

	var fields []plan.Field
	var set []ast.Assignment
	for _, column := range g.List(needed) {
		f := plan.Field{Name: g.privateField(column.Name), Type: column.Type}
		fields = append(fields, f)
		set = append(set, assign(f.Name, op.results[column]))
		out.values[column] = readField(f.Name, f.Type)
		g.recordSQL(name, f.Name, callSQL[column])
	}
	g.schema(out.relay, fields, out.weighted)
	g.relay(out.relay, out.relay, out.branch)
	results := route(out.relay, g.completeSet(set, out.weighted))
	results.Flush.Omitted = ast.KindOf(op.kind).Routes.Flushes()
	ast.ProcessorOf(op.definition).Routes = []ast.Route{results}
	g.processor(name, op.kind, op.definition)
	if g.adHoc != nil {
		g.operatorStage(out.relay, op, fields)
	}
	return out
}

// computed returns the result of the call at index i of an operator's COMPUTE clause.
func computed(i int) ast.Expr { return path(ast.ScopeInput, ident.Name("_"+strconv.Itoa(i+1))) }

// neededCalls returns the calls whose results are needed.
func neededCalls(all []*plan.Call, needed plan.ColumnSet) (calls []*plan.Call) {
	for _, c := range all {
		if needed.Has(c.Result) {
			calls = append(calls, c)
		}
	}
	return calls
}

// recordSQL records the SQL of an operator's output field, unless it is empty.
func (g *generator) recordSQL(operator, field ident.Name, text string) {
	if text == "" {
		return
	}
	if g.result.Expressions[operator] == nil {
		g.result.Expressions[operator] = map[ident.Name]string{}
	}
	g.result.Expressions[operator][field] = text
}
