// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"cmp"
	"iter"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query/pgcatalog/syntax"
)

// A fromClause is a flattened tree of joins. The conditions of inner joins and those of WHERE are
// equivalent, so they are in one list.
type fromClause struct {
	names
	inputs     []input
	conditions []condition
}

// An input is a table that a join scans or probes.
type input struct {
	cursor *cursor
	// rows may depend on the cursors in reads.
	rows  func() []row
	reads []*cursor
	// outer marks the right side of a left join, whose conditions are on.
	outer bool
	on    []condition
}

// A condition is a conjunct of WHERE or ON.
type condition struct {
	test  func() value
	reads []*cursor
	// sides has the operands if it is an equality that a hash table can decide.
	sides []*expr
}

func (b *binder) bindConditions(e *syntax.Expr, s *scope) (conditions []condition) {
	switch {
	case e == nil:
		return nil
	case e.Kind == syntax.And:
		for _, arg := range e.Args {
			conditions = append(conditions, b.bindConditions(arg, s)...)
		}
		return conditions
	case e.Kind == syntax.Operator && e.Name == "=":
		return []condition{b.equality(e.Span, b.bindTracked(e.Args[0], s), b.bindTracked(e.Args[1], s))}
	}
	reads := b.trackReads()
	test := b.bindAs(boolType, e, s)
	return []condition{{test: test.eval, reads: reads()}}
}

func (b *binder) equality(span fault.Span, left, right *expr) condition {
	sides := []*expr{left, right}
	test := b.bindOperator(&syntax.Expr{Name: "=", Span: span}, sides)
	if left.typ.class == recordClass {
		sides = nil
	}
	return condition{test: test.eval, reads: slices.Concat(left.reads, right.reads), sides: sides}
}

func crossJoin(left, right fromClause, span fault.Span) fromClause {
	for _, t := range right.tables {
		if _, found := left.qualified(t.name); found && t.name != "" {
			failAt(span, fault.QueryRelation, "table name %q is specified more than once", t.name)
		}
	}
	if len(left.inputs)+len(right.inputs) > maxJoined {
		failAt(span, fault.QueryLimit, "a catalog query joins more than %d tables", maxJoined)
	}
	checkWidth(len(left.columns)+len(right.columns), span)
	return fromClause{
		names:      names{slices.Concat(left.tables, right.tables), slices.Concat(left.columns, right.columns)},
		inputs:     slices.Concat(left.inputs, right.inputs),
		conditions: slices.Concat(left.conditions, right.conditions),
	}
}

// bindTable binds an item of FROM. lateral extends the scope outer with the items that precede it.
func (b *binder) bindTable(t *syntax.Table, outer, lateral *scope) fromClause {
	var f fromClause
	name := t.Name
	switch {
	case t.Join != nil:
		f = b.bindJoin(t, outer, lateral)
		if t.Alias == "" {
			return f
		}
	case t.Query != nil && t.Lateral:
		f = b.scanPlan(b.bindQuery(t.Query, lateral, nil))
	case t.Query != nil:
		f = b.scanPlan(b.bindQuery(t.Query, outer, nil))
	case t.Call != nil:
		f, name = b.scanPlan(b.bindTableFunction(t, lateral)), t.Call.Name
	default:
		f = b.bindRelation(t, outer)
	}
	checkAliases(len(t.Columns), len(f.columns), t.Span)
	for i, alias := range t.Columns {
		f.columns[i].name = alias
	}
	table := namedTable{cmp.Or(t.Alias, name), slices.Clip(f.columns)}
	if relation := findSystemRelation(t.Schema, t.Name); relation != nil {
		c := f.inputs[0].cursor
		oid := &expr{typ: oidType, reads: []*cursor{c}, hidden: true}
		oid.eval = func() value { return valueIf(c.row != nil, relation.oid) }
		table.columns = append(table.columns, namedColumn{"tableoid", oid})
	}
	f.tables = []namedTable{table}
	return f
}

func checkAliases(aliases, columns int, span fault.Span) {
	if aliases > columns {
		failAt(span, fault.QueryColumn, "the table has %d columns, but %d are named", columns, aliases)
	}
}

func (b *binder) scan(fields []field, rows func() []row, reads []*cursor) fromClause {
	b.countSteps(len(fields))
	c := b.newCursor()
	f := fromClause{inputs: []input{{cursor: c, rows: rows, reads: reads}}}
	for i, field := range fields {
		f.columns = append(f.columns, namedColumn{field.name, c.column(i, field.typ.known())})
	}
	return f
}

func (b *binder) scanPlan(p plan) fromClause { return b.scan(p.fields, b.cachedRows(p), p.reads) }

func (b *binder) cachedRows(p plan) func() []row {
	return cached(b.x, p.reads, func() []row { return b.x.collect(p.rows) })
}

func (b *binder) bindRelation(t *syntax.Table, s *scope) fromClause {
	for ; s != nil && t.Schema == ""; s = s.parent {
		if common := s.commonTables[t.Name]; common != nil && common.rows != nil {
			b.noteReads(common.reads...)
			return b.scan(common.fields, common.rows, common.reads)
		}
	}
	relation := findSystemRelation(t.Schema, t.Name)
	if relation == nil {
		failAt(t.Span, fault.QueryRelation, "relation %q does not exist", t.Name)
	}
	return b.scan(relation.fields, func() []row { return b.x.catalog().rowsOf(relation) }, nil)
}

func (b *binder) bindTableFunction(t *syntax.Table, s *scope) plan {
	reads := b.trackReads()
	var result *expr
	returnsSet := isSetFunction(t.Call.Name)
	switch {
	case t.Call.Name == "unnest" && len(t.Call.Args) > 1:
		result = b.bindZip(t.Call, s)
	case returnsSet:
		result = b.bindFunction(t.Call, s)
	default:
		result = b.bind(t.Call, s)
	}
	p := plan{fields: slices.Clone(result.typ.fields), reads: reads()}
	if result.typ.class != recordClass {
		p.fields = []field{{cmp.Or(t.Alias, t.Call.Name), result.typ}}
	}
	width := len(p.fields)
	if t.Ordinality {
		p.fields = append(p.fields, field{"ordinality", int8Type})
	}
	p.rows = func(yield func(row) bool) {
		items := []value{result.eval()}
		if returnsSet {
			items = itemsOf(items[0])
		}
		for i, item := range items {
			r := make(row, width+1)
			r[0], r[width] = item, int64(i+1)
			if result.typ.class == recordClass {
				copy(r, itemsOf(item))
			}
			if !yield(r) {
				return
			}
		}
	}
	return p
}

// bindZip binds unnest(a, b) as the rows of SELECT unnest(a), unnest(b).
func (b *binder) bindZip(e *syntax.Expr, s *scope) *expr {
	targets := mapSlice(e.Args, func(array *syntax.Expr) syntax.Target {
		return syntax.Target{Expr: &syntax.Expr{Kind: syntax.Call, Span: e.Span, Name: e.Name, Args: []*syntax.Expr{array}}}
	})
	subquery := &syntax.Expr{Span: e.Span, Query: &syntax.Query{Select: &syntax.Select{Targets: targets}}}
	record, records := b.bindQueryItems(subquery, s)
	return &expr{typ: record, eval: records}
}

func (b *binder) bindJoin(t *syntax.Table, outer, lateral *scope) fromClause {
	kind := t.Join.Kind
	// A side that can be padded with nulls must be a single input.
	side := func(table *syntax.Table, lateral *scope, nullable bool) fromClause {
		reads := b.trackReads()
		f := b.bindTable(table, outer, lateral)
		if nullable && len(f.inputs) > 1 {
			return b.materialize(f.names, b.planJoins(f), reads())
		}
		return f
	}
	reads := b.trackReads()
	left := side(t.Join.Left, lateral, kind == "right" || kind == "full")
	if kind == "inner" || kind == "left" {
		lateral = &scope{parent: lateral, names: left.names}
	}
	right := side(t.Join.Right, lateral, kind == "left" || kind == "full")
	f := crossJoin(left, right, t.Span)
	on := b.bindConditions(t.Join.On, &scope{parent: outer, names: f.names})
	if t.Join.Using != nil {
		on, f.columns = b.bindUsing(t, left.columns, right.columns)
	}

	leftJoin := func(preserved, nullable fromClause) fromClause {
		padded := nullable.inputs[0]
		padded.outer, padded.on = true, on
		return fromClause{f.names, append(slices.Clip(preserved.inputs), padded), preserved.conditions}
	}
	switch kind {
	case "left":
		return leftJoin(left, right)
	case "right":
		return leftJoin(right, left)
	case "full":
		// The rows of the left join, and then those of the right side without a match.
		leftCursor := left.inputs[0].cursor
		unmatched := leftJoin(right, left)
		isPadded := func() value { return leftCursor.row == nil }
		unmatched.conditions = []condition{{test: isPadded, reads: []*cursor{leftCursor}}}
		first, second := b.planJoins(leftJoin(left, right)), b.planJoins(unmatched)
		return b.materialize(f.names, func(next func() bool) bool { return first(next) && second(next) }, reads())
	}
	f.conditions = append(f.conditions, on...)
	return f
}

// bindUsing returns the conditions of USING, and the columns of the join, of which the merged ones come first.
func (b *binder) bindUsing(t *syntax.Table, left, right []namedColumn) (on []condition, columns []namedColumn) {
	checkWidth(len(t.Join.Using), t.Span)
	for _, name := range t.Join.Using {
		l, r := findColumn(left, name, t.Span), findColumn(right, name, t.Span)
		if l == nil || r == nil {
			failAt(t.Span, fault.QueryColumn, "column %q of USING does not exist in both tables", name)
		}
		on = append(on, b.equality(t.Span, l, r))
		merged := l
		switch t.Join.Kind {
		case "right":
			merged = r
		case "full":
			merged = b.coalesce(t.Span, []*expr{l, r})
		}
		columns = append(columns, namedColumn{name, merged})
	}
	isMerged := func(c namedColumn) bool { return slices.Contains(t.Join.Using, c.name) }
	return on, append(columns, slices.DeleteFunc(slices.Concat(left, right), isMerged)...)
}

// materialize stores the result of a join as one input with the same names.
func (b *binder) materialize(joined names, source loop, reads []*cursor) fromClause {
	c := b.newCursor()
	var originals []*expr
	stored := map[*expr]*expr{}
	store := func(column namedColumn) namedColumn {
		b.countSteps(1)
		if stored[column.expr] == nil {
			stored[column.expr] = c.column(len(originals), column.typ)
			stored[column.expr].hidden = column.hidden
			originals = append(originals, column.expr)
		}
		return namedColumn{column.name, stored[column.expr]}
	}
	var f fromClause
	f.columns = mapSlice(joined.columns, store)
	for _, t := range joined.tables {
		f.tables = append(f.tables, namedTable{t.name, mapSlice(t.columns, store)})
	}
	rows := b.cachedRows(plan{rows: project(source, originals), reads: reads})
	f.inputs = []input{{cursor: c, rows: rows, reads: reads}}
	return f
}

func project(source loop, outputs []*expr) iter.Seq[row] {
	return func(yield func(row) bool) {
		source(func() bool { return yield(evalAll(outputs)) })
	}
}
