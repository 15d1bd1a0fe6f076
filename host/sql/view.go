// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// CompileView compiles a view. The plan is nil if there are errors.
func CompileView(v *ast.CreateView, env Environment) (plan *Plan, warnings, errs fault.Diagnostics) {
	defer recoverFailure(&errs)
	c := newCompiler(v.Name, env)
	c.parallelism = v.Parallelism
	query := *v.Query
	query.Limit = nil
	result := c.query(&query, nil)
	if env.Sorted && len(result.order) == 0 {
		c.plan.Limit = v.Query.Limit
	} else {
		c.limit(result, v.Query)
	}
	choosesRows := v.Query.Limit != nil || len(query.Selects) == 1 && query.Selects[0].DistinctOn != nil
	if len(query.OrderBy) > 0 && !choosesRows {
		c.checkUnlimitedOrder(result.order[0].value)
	}
	fields := c.outputFields(result, env.Sorted)
	if a, ok := result.relation.operation.(*aggregation); ok && len(v.Key) == 0 {
		a.isResult = selectsOnlyKeys(result, a)
	}
	s := c.lower(result.relation, columnsOf(result.values()...))
	c.plan.Updating = s.weighted || s.distinct
	if len(v.Key) > 0 && !s.weighted {
		c.failAt(v.Key[0].Span, fault.SQLUnsupported, "PRIMARY KEY is not supported on an append-only view",
			"remove it; for the latest row of each key, add QUALIFY ROW_NUMBER() OVER (PARTITION BY key ORDER BY ts DESC) = 1")
	}
	if c.plan.Updating || v.Materialized {
		c.resultTable(s, fields, c.viewKey(v, result))
	} else {
		c.schema(c.name, fields, false)
		c.sendTo(c.name, c.name, s, fields, partitioning{})
	}
	return &c.plan, c.warnings, nil
}

// selectsOnlyKeys reports whether the rows of a query are exactly the distinct keys of its aggregation.
func selectsOnlyKeys(result *scope, a *aggregation) bool {
	return len(a.calls) == 0 && len(result.relation.conditions) == 0 && len(result.bindings) == len(a.keys) &&
		len(result.key) == len(a.keys) && !slices.ContainsFunc(valuesOf(a.keys), isVolatile) &&
		all(result.key, func(v *value) bool { return result.indexOf(v) >= 0 })
}

func (c *compiler) checkUnlimitedOrder(key *value) {
	defer c.at(c.spanOf(key))()
	const hint = "add LIMIT n for the first rows, or sort when you read the result"
	if c.endless {
		c.fail(fault.SQLUnsupported, "ORDER BY without LIMIT is not supported over a source that does not end", hint)
	}
	if !c.env.Sorted {
		c.warn(fault.SQLUnsupported, "ORDER BY without LIMIT has no effect on a stream of rows", hint)
	}
}

// outputFields sets the columns of the plan. If sorted is set, it also sets their order, for which it may
// add hidden columns to the result.
func (c *compiler) outputFields(result *scope, sorted bool) []field {
	visible := len(result.bindings)
	if !sorted {
		result.order = nil
	}
	for i, key := range result.order {
		if result.indexOf(key.value) < 0 {
			result.bindings = append(result.bindings, binding{name: "_sort" + strconv.Itoa(i+1), value: key.value, span: c.span})
		}
	}
	fields := c.publicFields(result.bindings)
	for i, f := range fields {
		c.plan.Columns = append(c.plan.Columns, Column{Name: f.sqlName(), Field: f.name, Hidden: i >= visible})
		if f.value.date {
			c.plan.Dates = append(c.plan.Dates, f.name)
		}
	}
	for _, key := range result.order {
		c.plan.Order = append(c.plan.Order, SortField{
			Field: fields[result.indexOf(key.value)].name, Descending: key.descending, NullsFirst: key.nullsFirst,
		})
	}
	return fields
}

// indexOf returns the first column of s that equals v, or -1.
func (s *scope) indexOf(v *value) int {
	return slices.IndexFunc(s.bindings, func(b binding) bool { return sameValue(b.value, v) })
}

// viewKey returns the columns that identify a row of a view, or nil if rows can repeat.
func (c *compiler) viewKey(v *ast.CreateView, result *scope) []int {
	key := []int{}
	for _, name := range v.Key {
		i := c.mustLookUp(result.bindings, "", name)
		if slices.Contains(key, i) {
			c.failAt(name.Span, fault.SQLName, "PRIMARY KEY names `"+name.Text+"` twice", "remove one")
		}
		key = append(key, i)
	}
	if len(key) > 0 {
		return key
	}
	for _, part := range result.key {
		key = append(key, result.indexOf(part))
	}
	if result.key == nil || slices.Contains(key, -1) {
		return nil
	}
	return key
}

// resultTable generates the operator that stores the rows of the view and writes its relay.
func (c *compiler) resultTable(s *stream, fields []field, key []int) {
	r := &record{fields: fields, names: map[int]ident.Name{}}
	for _, f := range fields {
		if f.name == ast.OpField || f.name == ast.CopyField || f.name == ast.WeightField {
			c.failIn(f.value, fault.SQLName, "the name `"+string(f.name)+"` is reserved in this view",
				"rename the column with AS")
		}
		r.names[f.value.id] = f.name
	}
	output := fields
	var clause string
	var p partitioning
	switch {
	case !c.plan.Updating:
		p = c.spread(s, r)
		c.warnOfGrowthWithHint(s, "every row, because it is MATERIALIZED",
			"remove MATERIALIZED, or keep recent rows with WHERE ts > now() - INTERVAL '1' DAY")
	case key == nil:
		p = c.partitionBy(s, r, r.values())
		clause = " NUMBER COPIES"
		output = append(slices.Clone(fields), field{name: ast.CopyField, value: c.integer(1)})
		for _, f := range output {
			c.plan.Key = append(c.plan.Key, f.name)
		}
	default:
		var values []*value
		var names []string
		for _, i := range key {
			values = append(values, fields[i].value)
			names = append(names, "`"+string(fields[i].name)+"`")
			c.plan.Key = append(c.plan.Key, fields[i].name)
		}
		p = c.partitionBy(s, r, values)
		clause = listClause("KEY", names)
	}
	if c.plan.Updating {
		output = append([]field{{name: ast.OpField, value: c.string("")}}, output...)
	}
	in := c.send(s, r, p)
	c.schema(c.name, output, false)
	c.relay(c.name, c.name, p.branch)
	var set []string
	for _, f := range output {
		set = append(set, assignment(f.name, inputField(f.name)))
	}
	c.emit("CREATE RESULT TABLE `%s` %s%s TO `%s` %s", c.privateName(), fromClause(in), clause, c.name, setClause(set, ""))
}

// viewShape is what a reader needs to know about a view.
type viewShape struct {
	fields []field
	// output is the stream over which the values of the fields are defined.
	output *stream
	reads  []ident.Ref
}

// shapeOf compiles a view, and discards its definitions.
func (c *compiler) shapeOf(v *ast.CreateView) *viewShape {
	shape, seen := c.views[v.DefName()]
	if seen && shape == nil {
		c.fail(fault.SQLUnsupported, "the view `"+string(v.DefName())+"` reads itself, and RECURSIVE queries are not supported",
			"give the view another name than what it reads")
	}
	if seen {
		return shape
	}
	c.views[v.DefName()] = nil
	inner := newCompiler(ast.Ident{Name: v.DefName(), Span: c.span}, Environment{Catalog: c.env.Catalog, Extend: c.env.Extend})
	inner.views = c.views
	inner.insideReference = true
	result := inner.query(v.Query, nil)
	shape = &viewShape{fields: inner.publicFields(result.bindings), reads: inner.plan.Reads}
	shape.output = inner.lower(result.relation, columnsOf(result.values()...))
	c.views[v.DefName()] = shape
	return shape
}

// readView reads the relay of an append-only view. It copies the plan of a view whose earlier rows are
// needed, and of an updating view, whose relay could retract rows that this reader never got.
func (c *compiler) readView(v *ast.CreateView) *scope {
	defer c.enterReference()()
	shape := c.shapeOf(v)
	c.dependOn(ident.Ref{Kind: ident.KindView, Name: v.DefName()})
	c.dependOn(shape.reads...)
	replayed := func(ref ident.Ref) bool { return ref.Kind == ident.KindTable && c.needsReplay(ref.Name) }
	if shape.output.weighted || slices.ContainsFunc(shape.reads, replayed) {
		before := c.volatileColumns
		s := c.subquery(v.Query, nil)
		if c.volatileColumns > before {
			c.warnOfRecomputing(v.DefName())
		}
		if len(v.Key) > 0 {
			c.keepGreatest(s, c.viewKey(v, s))
		}
		return s
	}
	source := c.newScan(v.DefName())
	source.lateness = shape.output.lateness
	s := c.readRelay(source, shape.fields)
	for i, f := range shape.fields {
		if t, ok := shape.output.timeOf(f.value); ok {
			source.times[s.bindings[i].value.column] = t
		}
	}
	return s
}

// warnOfRecomputing warns that a private copy of a table or view has its own volatile values.
func (c *compiler) warnOfRecomputing(original ident.Name) {
	c.warn(fault.SQLHistory, "`"+string(c.name)+"` computes the rows of `"+string(original)+"` again, so their values "+
		"from now(), uuid() or a hash map can differ; old rows get the current time", "take such values from the source")
}

// keepGreatest keeps one row for each key, as a result table does.
func (c *compiler) keepGreatest(s *scope, key []int) {
	var order []sortKey
	s.key = nil
	for i, v := range s.values() {
		if slices.Contains(key, i) {
			s.key = append(s.key, v)
		} else {
			order = append(order, sortKey{value: v, descending: true})
		}
	}
	s.relation = c.topRows(s.relation, s.key, order, 1)
}
