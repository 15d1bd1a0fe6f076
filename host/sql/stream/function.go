// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// function generates an invoker with a branch, and so a guest, for each key.
func (g *generator) function(n *plan.Function) *stream {
	name := n.Definition.DefName()
	s := g.lower(n.Input, plan.Reads(plan.Exprs(n)...))
	if s.weighted && !n.Changes {
		g.Fail(fault.SQLUpdating, "the function "+string(name)+" needs append-only rows, but its input can retract rows",
			"write "+string(name)+"(CHANGES(name)) for the inserts and deletes of a table or view")
	}
	if len(n.Partition) > 0 {
		g.keepsForeverWithHint(s, "the state of a guest for each "+sqlList(n.Partition),
			"the state of idle keys spills to disk; to keep it small, let the guest save nothing for a key that has ended, "+
				"or request a reset if it has used timeouts or held rows")
	}

	// Unlike other private relays, those of a guest have fields with the names of the columns.
	r := g.newRecord(s, plan.ColumnSet{})
	for i, f := range n.Arguments {
		if i == 0 && s.weighted {
			retracts := plan.Compare(plan.OpLt, readField(ast.WeightField, plan.TypeOf(types.I64)), plan.Integer(0))
			f.Value = plan.Case(retracts, plan.String("delete"), f.Value)
		}
		r.add(f)
	}
	in := g.send(r, g.guestBranch(s, n.Partition))
	out := in.successor(g.privateName())
	out.weighted = false
	out.unbounded = out.unbounded || s.weighted
	g.schema(out.relay, n.Results, false)
	g.relay(out.relay, out.relay, out.branch)

	// A result that has the name of an event time is one too. The watermark waits for held rows.
	call := &ast.FunctionCall{Function: name}
	clear(out.times)
	for i, result := range n.Results {
		out.values[n.Columns[i]] = readField(result.Name, result.Type)
		at := slices.IndexFunc(n.Arguments, func(f plan.Field) bool { return f.Name == result.Name })
		if at < 0 || !result.Type.Equal(n.Arguments[at].Type.Type) {
			continue
		}
		t, ok := s.timeOf(n.Arguments[at].Value)
		if !ok || s.weighted {
			continue
		}
		t.Exact = t.Exact && t.Offset == 0 && result.Type.Scalar == types.Datetime && call.EventTime == ""
		if t.Exact {
			call.EventTime = result.Name
		}
		out.times[n.Columns[i]] = t
	}

	def := &ast.CreateInvoker{CreateWASM: *n.Definition.Processor()}
	def.GuestPolicies = ast.GuestPolicies{}
	def.Inputs, def.Generated = inputs(in), &ast.Generated{Call: call}
	def.Routes = []ast.Route{{To: ast.Ident{Name: out.relay}, OnError: ast.MessagePolicy{Omitted: true}}}
	g.processor(g.privateName(), ident.KindInvoker, def)
	return out
}

// guestBranch returns a partitioning of s with one branch for each value of the keys.
func (g *generator) guestBranch(s *stream, keys []*plan.Expr) (p partitioning) {
	var fields []plan.Field
	for _, key := range keys {
		name := plan.FieldName(key.ColumnName())
		for slices.ContainsFunc(fields, func(f plan.Field) bool { return f.Name == name }) {
			name += "_"
		}
		value := g.unsignedZero(key)
		if !isBranchKey(value) {
			value = g.scalar.SafeCall("hex_encode", g.scalar.SafeCall("sql_sort_key", value))
		}
		fields = append(fields, plan.Field{Name: name, Type: value.Type})
		p.shuffle = append(p.shuffle, assign(name, g.translate(g.resolve(s, value), readInput)))
	}
	if len(fields) > 0 {
		p.branch = g.branch(fields)
	}
	return p
}
