// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// namedQueries is the list of the queries of WITH that are visible, innermost first.
type namedQueries struct {
	ast.NamedQuery
	outer *namedQueries
}

// query binds a query. Each use of a named query is bound again, so relations form a tree.
func (c *compiler) query(q *ast.Query, with *namedQueries) *scope {
	defer c.at(q.Span)()
	for i, named := range q.With {
		if slices.ContainsFunc(q.With[:i], func(o ast.NamedQuery) bool { return o.Name.Text == named.Name.Text }) {
			c.failAt(named.Name.Span, fault.SQLName, "WITH defines `"+named.Name.Text+"` twice", "rename one")
		}
		with = &namedQueries{named, with}
	}
	var s *scope
	if len(q.Selects) == 1 {
		s = c.selectFrom(q.Selects[0], c.from(q.Selects[0].From, with), q.OrderBy)
	} else {
		s = c.unionAll(q.Selects, with)
		s.order = (&binder{compiler: c, from: s, selected: s.bindings, clause: "ORDER BY"}).orderBy(q.OrderBy)
	}
	c.limit(s, q)
	return s
}

// limit applies the LIMIT of q to its rows, if it has one.
func (c *compiler) limit(s *scope, q *ast.Query) {
	if q.Limit == nil {
		return
	}
	defer c.at(q.Span)()
	c.materialize(s, isVolatile)
	s.relation = c.topRows(s.relation, nil, s.order, int64(min(q.Limit.Value, math.MaxInt64)))
}

// topRows keeps the first rows of each partition. It copies the keys, because the caller's scope may later
// replace them with columns that are computed after the ranking.
func (c *compiler) topRows(input *relation, partition []*value, order []sortKey, limit int64) *relation {
	r := &ranking{input: input, partition: slices.Clone(partition), order: slices.Clone(order), ranks: true}
	number := c.newColumn("row_number", valueType{typ: integerType, sensitive: r.isSensitive()})
	r.calls = []*call{{function: "row_number", result: number}}
	ranked := c.newRelation(r, []*column{number}, input)
	c.filter(ranked, c.compare("<=", c.read(number), c.integer(limit)))
	return ranked
}

func (c *compiler) unionAll(selects []*ast.Select, with *namedQueries) *scope {
	u := &union{}
	var first *scope
	for _, sel := range selects {
		s := c.selectFrom(sel, c.from(sel.From, with), nil)
		c.materialize(s, needsOwnStep)
		first = cmp.Or(first, s)
		if len(s.bindings) != len(first.bindings) {
			c.failAt(sel.Span, fault.SQLType, fmt.Sprintf("this SELECT has %d columns, and the first one of the UNION has %d",
				len(s.bindings), len(first.bindings)), "select the same number, with NULL for those that are missing")
		}
		u.inputs = append(u.inputs, s.relation)
		u.values = append(u.values, s.values())
	}
	for i := range first.bindings {
		b := &first.bindings[i]
		var choices []*value
		for _, values := range u.values {
			choices = append(choices, values[i])
		}
		restore := c.at(b.span)
		choices = c.unify(choices...)
		restore()
		col := c.newColumn(b.name, oneOf(choices[0], choices...).valueType)
		for n, v := range choices {
			u.values[n][i] = v
			col.optional = col.optional || v.optional
			col.sensitive = col.sensitive || v.sensitive
		}
		u.columns = append(u.columns, col)
		b.value = c.read(col)
	}
	return &scope{relation: c.newRelation(u, u.columns), bindings: first.bindings}
}

// selectFrom binds a SELECT over its FROM clause.
//
// All clauses are first bound over the columns of FROM, with a new column for each aggregate and each call
// with OVER. Only then is it known whether the query groups, and what it must compute.
func (c *compiler) selectFrom(sel *ast.Select, from *scope, orderBy []ast.SortKey) *scope {
	defer c.at(sel.Span)()
	var windows []*ranking
	g := &grouping{}
	b := &binder{compiler: c, from: from, clause: "SELECT", grouping: g, windows: &windows}
	b.selectList(sel.Items)
	if sel.Where != nil {
		c.filter(from.relation, b.in("WHERE").condition(sel.Where))
	}
	b.groupBy(sel)
	var having, qualify *value
	if sel.Having != nil {
		inHaving := b.in("HAVING")
		inHaving.grouping = g
		having = inHaving.condition(sel.Having)
	}
	b.clause = "ORDER BY"
	if sel.Qualify != nil {
		qualify = b.condition(sel.Qualify)
	}
	s := &scope{relation: from.relation, bindings: b.selected, key: from.key, order: b.orderBy(orderBy)}
	var distinctOn []*value
	for _, e := range sel.DistinctOn {
		distinctOn = append(distinctOn, b.sortValue(e))
	}

	grouped := g.isGrouped() || having != nil
	if len(orderBy) == 0 && !grouped && !sel.Distinct {
		s.order = slices.Clone(from.order)
	}
	// Rows reach an operator in no fixed order, so that of a subquery must become explicit.
	for _, w := range windows {
		if len(w.order) == 0 && !grouped && !w.ranksPeers() {
			w.order = slices.Clone(from.order)
		}
	}
	if grouped {
		if g.unnest != nil {
			c.failAt(g.unnest.Span, fault.SQLUnsupported, "UNNEST in SELECT is not supported with aggregates", unnestHint)
		}
		regroup := c.group(s, &g.aggregation, "is neither grouped nor aggregated", "")
		for _, w := range windows {
			w.replaceValues(regroup)
		}
		c.filter(s.relation, regroup(having))
		qualify = regroup(qualify)
		for i, v := range distinctOn {
			distinctOn[i] = regroup(v)
		}
	}
	c.addWindows(s, windows)
	c.filter(s.relation, qualify)
	if distinctOn != nil {
		s.relation, s.key = c.topRows(s.relation, distinctOn, s.order, 1), distinctOn
	}
	if sel.Distinct {
		distinct := &aggregation{}
		for _, v := range s.values() {
			c.addKey(distinct, v)
		}
		c.group(s, distinct, "is used in ORDER BY, but SELECT DISTINCT omits it", "select it too")
	}
	return s
}

func (b *binder) selectList(items []ast.SelectItem) {
	for _, item := range items {
		if item.Expr == nil {
			b.selectStar(item)
			continue
		}
		v := b.bind(item.Expr)
		name := item.Alias.Text
		if name == "" && item.Expr.Kind == ast.SQLColumn {
			name = b.spelling(lastName(item.Expr).Text, v)
		}
		b.addSelected(cmp.Or(name, "col"+strconv.Itoa(len(b.selected)+1)), v, item.Span)
	}
	if len(b.selected) == 0 {
		b.fail(fault.SQLName, "EXCLUDE leaves no column", "select at least one")
	}
}

// spelling returns the name of a column in the case that FROM has for it.
func (b *binder) spelling(name string, v *value) string {
	for _, input := range b.from.bindings {
		if sameValue(input.value, v) && strings.EqualFold(input.name, name) {
			return input.name
		}
	}
	return name
}

func (b *binder) addSelected(name string, v *value, span fault.Span) {
	b.spend()
	if len(b.selected) == MaxColumns {
		b.failAt(span, fault.SQLLimit, fmt.Sprintf("a query has at most %d columns", MaxColumns), "select fewer")
	}
	b.selected = append(b.selected, binding{name: name, value: v, span: span})
}

// starColumns returns the columns of FROM, those of one table, or the members of a struct column.
func (b *binder) starColumns(qualifier ast.SQLName) []binding {
	table := qualifier.Text
	columns := slices.DeleteFunc(slices.Clone(b.from.bindings), func(input binding) bool {
		return input.notInStar || table == "" && input.qualifiedOnly || table != "" && !strings.EqualFold(input.table, table)
	})
	if table == "" || len(columns) > 0 {
		return columns
	}
	parent := b.unqualified(qualifier)
	if parent == nil || !parent.is(types.Struct) {
		b.requireTable(b.from.bindings, qualifier)
		return nil
	}
	for _, m := range parent.typ.Members {
		columns = append(columns, binding{table: table, name: m.Name, value: b.index(parent, b.string(m.Name))})
	}
	return columns
}

func (b *binder) selectStar(item ast.SelectItem) {
	table, columns := item.Table.Text, b.starColumns(item.Table)
	for _, name := range item.Exclude {
		before := len(columns)
		columns = slices.DeleteFunc(columns, func(input binding) bool { return strings.EqualFold(input.name, name.Text) })
		if len(columns) == before {
			b.mustLookUp(columns, table, name)
		}
	}
	for _, replacement := range item.Replace {
		columns[b.mustLookUp(columns, table, replacement.Alias)].value = b.bind(replacement.Expr)
	}
	for _, input := range columns {
		name := b.located(&ast.SQLExpr{Node: item.Node, Kind: ast.SQLColumn, Names: []ast.SQLName{{Text: input.name}}})
		b.addSelected(input.name, input.value.with(func(v *value) { v.reference = name }), item.Span)
	}
}

// ordinal returns the selected column that a number stands for, or nil if e is not a number.
func (b *binder) ordinal(e *ast.SQLExpr) *value {
	if e.Kind != ast.SQLNumber {
		return nil
	}
	n, _ := strconv.Atoi(e.Text)
	if n < 1 || n > len(b.selected) {
		b.failAt(e.Span, fault.SQLName, "there is no column "+e.Text, fmt.Sprintf("they count from 1 to %d", len(b.selected)))
	}
	return b.selected[n-1].value
}

func (b *binder) groupBy(sel *ast.Select) {
	input := b.from.relation.columns
	for _, e := range sel.GroupBy {
		v := b.ordinal(e)
		if v == nil {
			v = b.in("GROUP BY").bind(e)
		} else if !input.covers(v) {
			b.failAt(e.Span, fault.SQLGrouping, "column "+e.Text+" is an aggregate and cannot be grouped by",
				"remove it here")
		}
		b.addKey(&b.grouping.aggregation, v)
	}
	for _, item := range b.selected {
		if sel.GroupByAll && input.covers(item.value) && !item.value.readsNoColumn() {
			b.addKey(&b.grouping.aggregation, item.value)
		}
	}
	b.grouping.keysBound = true
}

func (c *compiler) addKey(a *aggregation, v *value) {
	if a.keyOf(v) == nil {
		a.keys = append(a.keys, computed{c.columnFor(v), v})
	}
}

func (b *binder) orderBy(keys []ast.SortKey) (order []sortKey) {
	for _, key := range keys {
		if key.Expr == nil {
			for _, item := range b.selected {
				order = append(order, sortKey{item.value, key.Descending, key.NullsFirst})
			}
			continue
		}
		order = append(order, sortKey{b.sortValue(key.Expr), key.Descending, key.NullsFirst})
	}
	return order
}

// sortValue binds a key of ORDER BY or DISTINCT ON, where a number or a bare name means a selected column.
func (b *binder) sortValue(e *ast.SQLExpr) *value {
	v := b.ordinal(e)
	if e.Kind == ast.SQLColumn && len(e.Names) == 1 {
		if i := b.lookUp(b.selected, "", e.Names[0]); i >= 0 {
			v = b.selected[i].value
		}
	}
	if v == nil {
		v = b.bind(e)
	}
	return b.intervalCount(v)
}

// group aggregates the rows of s, and expresses its values by the keys. It returns the function that does
// so for other values, which may be nil. problem and hint describe a column that is not part of a key.
func (c *compiler) group(s *scope, a *aggregation, problem, hint string) (regroup func(*value) *value) {
	a.input = s.relation
	columns := resultsOf(a.calls)
	s.key = []*value{}
	for _, key := range a.keys {
		columns = append(columns, key.column)
		s.key = append(s.key, c.read(key.column))
	}
	s.relation = c.newRelation(a, columns)

	regroup = func(whole *value) *value {
		if whole == nil {
			return nil
		}
		result := c.rewrite(whole, func(v *value) *value {
			key := a.keyOf(v)
			// A literal inside an expression stays one, because some functions require that.
			if key == nil || v.isLiteral() && v != whole {
				return nil
			}
			return c.read(key).with(func(read *value) { read.reference = v.reference })
		})
		if v := firstReader(result, a.input); v != nil {
			c.failIn(v, fault.SQLGrouping, "the column `"+v.sql()+"` "+problem, hint)
		}
		return result
	}
	s.replaceValues(regroup)
	return regroup
}

// firstReader returns the first name in v that reads a column of a relation, or nil.
func firstReader(v *value, r *relation) *value {
	if r.columns[v.column] {
		return v
	}
	for _, arg := range v.args {
		reader := firstReader(arg, r)
		if reader != nil && v.reference != nil {
			return v.with(func(v *value) { v.source = nil })
		} else if reader != nil {
			return reader
		}
	}
	return nil
}

func (s *scope) replaceValues(replace func(*value) *value) {
	for i := range s.bindings {
		s.bindings[i].value = replace(s.bindings[i].value)
	}
	for i := range s.order {
		s.order[i].value = replace(s.order[i].value)
	}
}

// addWindows computes the calls with OVER. A rank comes last, because it drops rows that frames must see.
func (c *compiler) addWindows(s *scope, windows []*ranking) {
	input := s.relation
	var ranked bool
	for _, ranks := range []bool{false, true} {
		for _, r := range windows {
			if r.ranks != ranks || len(r.calls) == 0 {
				continue
			}
			restore := c.at(r.calls[len(r.calls)-1].source.Span)
			if ranks && (ranked || len(r.calls) > 1) {
				c.fail(fault.SQLUnsupported, "several ranks in one SELECT are not supported",
					"compute each in its own subquery")
			}
			for _, v := range r.values() {
				c.requireAvailable(input, v)
			}
			ranked = ranks
			r.input = s.relation
			s.relation = c.newRelation(r, resultsOf(r.calls), r.input)
			restore()
		}
	}
}

// needsOwnStep reports whether a column of a subquery must be computed once instead of at each use.
func needsOwnStep(v *value) bool { return v.volatile || v.size > maxInlinedBytes }

// materialize replaces some values of s with new columns, and returns those.
func (c *compiler) materialize(s *scope, which func(*value) bool) (columns []*column) {
	p := &projection{input: s.relation}
	s.replaceValues(func(v *value) *value {
		if !which(v) {
			return v
		}
		if v.volatile {
			c.volatileColumns++
		}
		col := c.columnFor(c.intervalCount(v))
		columns = append(columns, col)
		p.columns = append(p.columns, computed{col, c.intervalCount(v)})
		return asInterval(c.read(col), v.unit)
	})
	if len(columns) > 0 {
		s.relation = c.newRelation(p, columns, p.input)
	}
	return columns
}
