// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// View generates the definitions of a view from its rewritten query. q.Key must be its PRIMARY KEY if it
// has one. The caller sets the Reads and the Limit of the result.
func View(ctx *plan.Context, env sqlapi.Environment, v *ast.CreateView, q *plan.Query) *sqlapi.Plan {
	g := newGenerator(ctx, env, v.DefName())
	g.parallelism = v.Parallelism
	fields := g.outputFields(q)
	if len(v.Key) == 0 {
		g.distinctResult = selectedGroups(q)
	}
	s := g.lowerQuery(q)
	g.result.Updating = s.weighted || s.distinct
	g.result.Layout = layoutOf(s, fields)
	g.result.Layout.Constant = slices.ContainsFunc(plan.Nodes(q.Root), func(n plan.Node) bool {
		_, ok := n.(*plan.Values)
		return ok
	})
	for _, f := range fields {
		if plan.ProcessingTimeOrigin(q.Root, f.Value) != nil {
			g.result.Layout.ProcessingTimes = append(g.result.Layout.ProcessingTimes, f.Name)
		}
	}
	if env.Dialect.Postgres && (g.result.Updating || v.Materialized) {
		g.checkIntervalKeys(q)
	}
	g.result.Explain = func() string { return g.explain(q) }
	switch {
	case q.Final && g.result.Updating:
		g.rejectRetractions(q.Root)
	case len(v.Key) > 0 && !g.result.Updating:
		g.FailAt(v.Key[0].Span, fault.SQLUnsupported, "PRIMARY KEY is not supported on an append-only view",
			"remove it; for the latest row of each key, add QUALIFY ROW_NUMBER() OVER (PARTITION BY key ORDER BY ts DESC) = 1")
	case g.result.Updating || v.Materialized:
		if !g.result.Updating && v.Retention == nil {
			g.keepsForeverWithHint(s, "every row, because it is MATERIALIZED",
				"remove MATERIALIZED, or keep recent rows with RETENTION INTERVAL '1' DAY ON ts before AS")
		}
		g.resultTable(s, fields, q)
	default:
		g.schema(g.name, fields, false)
		g.sendTo(g.name, g.name, s, fields, partitioning{})
	}
	return &g.result
}

// checkIntervalKeys rejects a stored view whose rows would be identified by intervals. Keys do not tell
// 1 month from 30 days, so one row could show the value of another, even of a deleted one.
func (g *generator) checkIntervalKeys(q *plan.Query) {
	computed := map[*plan.Column]*plan.Expr{}
	for _, n := range plan.Nodes(q.Root) {
		if project, ok := n.(*plan.Project); ok {
			for _, d := range project.Columns {
				computed[d.Column] = d.Value
			}
		}
	}
	for i, output := range q.Outputs {
		value := plan.Read(output.Column)
		for value.Op == plan.OpColumn && computed[value.Column] != nil {
			value = computed[value.Column]
		}
		// Equal differences of timestamps are always spelled alike.
		isDifference := len(value.Args) == 2 && value.Args[0].Type.Scalar.Timestamp() &&
			value.Args[1].Type.Scalar.Timestamp() && !strings.HasSuffix(value.Text, "age")
		inKey := q.Key == nil || !g.result.Updating || slices.Contains(q.Key, i)
		if inKey && value.Type.Has(types.Interval) && !isDifference && !value.ReadsNoColumn() {
			g.FailAt(output.Span, fault.SQLUnsupported,
				"a view whose rows are identified by an interval is not supported in PostgreSQL's dialect",
				"select a primary key too, or convert the interval to text or with extract(epoch FROM ..)")
		}
	}
}

// lowerQuery returns a stream with the outputs of a query, which the caller must read once each.
func (g *generator) lowerQuery(q *plan.Query) *stream {
	var outputs []*plan.Column
	for _, output := range q.Outputs {
		outputs = append(outputs, output.Column)
	}
	needed := plan.SetOf(outputs...)
	if len(g.List(needed)) == len(outputs) {
		g.lastProject, _ = q.Root.(*plan.Project)
	}
	g.findShared(q.Root)
	return g.lower(q.Root, needed)
}

// outputFields returns the fields for the outputs of a query, and sets the columns and order of the result.
func (g *generator) outputFields(q *plan.Query) []plan.Field {
	fields := g.PublicFields(q.Outputs)
	for i, f := range fields {
		column := sqlapi.Column{Name: f.SQLName(), Field: f.Name, Hidden: q.Outputs[i].Hidden}
		g.result.Columns = append(g.result.Columns, column)
		if f.Type.Scalar == types.Date {
			g.result.Dates = append(g.result.Dates, f.Name)
		}
	}
	for _, key := range q.Order {
		at := slices.IndexFunc(q.Outputs, func(output plan.Output) bool { return output.Column == key.Value.Column })
		g.result.Order = append(g.result.Order, sqlapi.SortField{
			Field: fields[at].Name, Descending: key.Descending, NullsFirst: key.NullsFirst,
		})
	}
	return fields
}

// selectedGroups returns the Aggregate whose distinct keys are exactly the rows of a query, or nil.
func selectedGroups(q *plan.Query) *plan.Aggregate {
	selected := map[*plan.Column]bool{}
	for _, output := range q.Outputs {
		selected[output.Column] = true
	}
	root := q.Root
	if project, ok := root.(*plan.Project); ok {
		root = project.Input
		for _, d := range project.Columns {
			selected[d.Value.Column] = selected[d.Value.Column] || selected[d.Column]
		}
	}
	a, ok := root.(*plan.Aggregate)
	if !ok || len(a.Calls) > 0 || len(a.Keys) != len(q.Outputs) || len(a.Keys) != len(q.Key) {
		return nil
	}
	if slices.ContainsFunc(a.Keys, func(key plan.Definition) bool { return !selected[key.Column] || key.Value.IsVolatile() }) {
		return nil
	}
	return a
}

// layoutOf describes the relay to which s writes some fields. It numbers the windows from 1.
func layoutOf(s *stream, fields []plan.Field) *ast.Layout {
	layout := plan.NewLayout(fields)
	windows := map[int]int{}
	for _, f := range fields {
		t, ok := s.timeOf(f.Value)
		if !ok || s.distinct {
			continue
		}
		if t.Window != 0 {
			windows[t.Window] = cmp.Or(windows[t.Window], len(windows)+1)
			t.Window = windows[t.Window]
		}
		layout.Times[f.Name] = ast.EventTime(t)
		layout.Lateness = s.lateness
	}
	return layout
}

// resultTable generates the operator that stores the rows of the view and writes its relay.
func (g *generator) resultTable(s *stream, fields []plan.Field, q *plan.Query) {
	r := g.newRecord(s, plan.ColumnSet{})
	for i, f := range fields {
		if f.Name == ast.OpField || f.Name == ast.CopyField || f.Name == ast.WeightField {
			g.FailAt(q.Outputs[i].Span, fault.SQLName, "the name `"+string(f.Name)+"` is reserved in this view",
				"rename the column with AS")
		}
		r.add(f)
	}

	def := &ast.CreateResultTable{}
	if !g.result.Updating || q.Key == nil {
		def.SignedZeros = slices.ContainsFunc(fields, func(f plan.Field) bool { return f.Type.Has(types.F32, types.F64) })
	}
	var p partitioning
	switch {
	case !g.result.Updating:
		p = g.spread(r)
	case q.Key == nil:
		// Equal rows are numbered, and all fields form the key.
		p = g.partitionBy(r, r.values())
		def.NumberCopies = true
		fields = append(slices.Clip(fields), plan.Field{Name: ast.CopyField, Type: plan.TypeOf(types.I64)})
		for _, f := range fields {
			g.result.Key = append(g.result.Key, f.Name)
		}
	default:
		var key []*plan.Expr
		for _, i := range q.Key {
			key = append(key, fields[i].Value)
			def.Key = append(def.Key, path(ast.ScopeBare, fields[i].Name))
			g.result.Key = append(g.result.Key, fields[i].Name)
		}
		p = g.partitionBy(r, key)
	}
	if g.result.Updating {
		fields = slices.Concat([]plan.Field{opField}, fields)
		g.keeps("its current rows")
		g.result.Hashed = p.hashedFields(fields, g.result.Key)
	}
	def.Inputs = inputs(g.send(r, p))
	def.Routes = []ast.Route{g.copyRoute(g.name, p.branch, fields)}
	g.processor(g.privateName(), ident.KindResultTable, def)
}

// opField is the first field of an updating table or view.
var opField = plan.Field{Name: ast.OpField, Type: plan.TypeOf(types.String)}

// ComputedView generates the definitions of a view that is computed when it is read: a schema with its columns, and
// a relay that no operator writes or reads.
func ComputedView(ctx *plan.Context, env sqlapi.Environment, v *ast.CreateView, q *plan.Query) *sqlapi.Plan {
	g := newGenerator(ctx, env, v.DefName())
	fields := g.outputFields(q)
	g.schema(g.name, fields, false)
	g.relay(g.name, g.name, "")
	g.result.Layout = plan.NewLayout(fields)
	g.result.Computed = true
	return &g.result
}
