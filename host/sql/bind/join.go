// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// join binds a join. Its right side can read the columns of the left, with or without LATERAL.
func (b *Binder) join(written *ast.Join, around enclosing) *scope {
	if b.Dialect.PostgresNames() && written.Type.KeepsRight() {
		written = cmp.Or(commaOutermost(written), written)
	}
	b.countJoin()
	left := b.from(written.Left, around)
	defer b.At(written.Right.Span)()
	j := &joining{Join: *written, clause: b.newClause("ON", &scope{}, around.withoutLateral()), left: left}
	if hashMap := b.findHashMap(written.Right.Name.Text, around); hashMap != nil && written.Right.Point == nil {
		j.rejectWithin("with a hash map")
		return j.lookUpHashMap(hashMap)
	}

	// A constant column must belong to its side, so that it can be a key.
	b.materialize(left, (*plan.Expr).ReadsNoColumn)
	besideLeft := enclosing{with: around.with, outer: b.newClause("FROM", left, around), outerIsLeft: true}
	j.right = b.operand(written.Right, besideLeft)
	b.materialize(j.right, (*plan.Expr).ReadsNoColumn)
	outer := plan.OuterColumns(j.right.node).WithReads(j.right.values()...)
	lateral := !outer.Intersect(b.Columns(left.node)).Empty()
	j.bindConditions()
	if lateral || j.Right.Call != nil {
		j.rejectWithin("with LATERAL or a table function")
	}

	var s *scope
	switch {
	case lateral && (j.Type.KeepsRight() || j.AsOf || j.Right.SystemTime != nil):
		b.Fail(fault.SQLUnsupported, "the right side of a RIGHT, FULL or ASOF join cannot read the columns of the left",
			"move the condition to ON, or use a LEFT JOIN")
	case j.Right.Call != nil && (lateral || j.Right.Call.IsCall("unnest")):
		s = j.expandRows()
	}
	if s == nil {
		s = &scope{node: j.joinRows(lateral)}
	}
	if j.Type.FiltersLeft() {
		left.node = s.node
		return left
	}
	s.bindings = j.mergedBindings()
	s.beforeComma = left.beforeComma
	if j.Comma && b.Dialect.PostgresNames() {
		s.beforeComma = len(left.bindings)
	}
	return s
}

// commaOutermost turns `(a, UNNEST(..)) RIGHT JOIN b` into `a, (UNNEST(..) RIGHT JOIN b)`, as PostgreSQL reads it.
// It returns nil if the left side has no such comma. Inner and left joins have the same rows in both forms, and
// need less state in the first.
func commaOutermost(join *ast.Join) *ast.Join {
	if join == nil || join.Comma {
		return join
	}
	comma := commaOutermost(join.Left.Join)
	if comma == nil {
		return nil
	}
	inner := *join
	inner.Left = comma.Right
	return &ast.Join{Left: comma.Left, Right: &ast.FromItem{Node: join.Right.Node, Join: &inner}, Comma: true}
}

// joining is a join that is being bound.
type joining struct {
	ast.Join
	*clause
	left, right *scope
	// on has the conjuncts of ON, or the comparisons that USING stands for.
	on []*plan.Expr
}

func (j *joining) bindConditions() {
	left, right := j.left.bindings, j.right.bindings
	j.from.bindings = slices.Concat(left[j.left.beforeComma:], right)
	if j.left.beforeComma > 0 {
		j.outer = j.newClause("FROM", &scope{bindings: left[:j.left.beforeComma]}, j.enclosing)
		j.outer.needsLateral = true
	}
	j.on = slices.DeleteFunc(j.conditions(j.On), func(condition *plan.Expr) bool { return condition.IsBool(true) })
	if j.Natural {
		j.Using = j.commonNames()
	}
	for i, name := range j.Using {
		op := "="
		if j.AsOf && i == len(j.Using)-1 {
			op = ">="
		}
		x := left[j.leftIndex(left, name)]
		y := right[j.mustLookUp(right, "", name)]
		integers := x.value.Type.Scalar.Integer() && y.value.Type.Scalar.Integer()
		xType, yType := x.value.Type, y.value.Type
		xType.Type, yType.Type = xType.Narrowed(), yType.Narrowed()
		if j.Dialect.Postgres && !xType.Identical(yType) && !integers {
			j.RejectInPostgres("USING with columns of different types", "write JOIN .. ON")
		}
		j.on = append(j.on, j.writtenOperator(op, x.value, y.value))
	}
}

// leftIndex returns the column of the left side that a name of USING stands for.
func (j *joining) leftIndex(left []binding, name ast.SQLName) int {
	if i := j.lookUp(left[j.left.beforeComma:], "", name); i >= 0 {
		return j.left.beforeComma + i
	}
	return j.mustLookUp(left, "", name)
}

// commonNames returns the columns that a NATURAL JOIN compares. PostgreSQL's dialect takes others only if there
// are none that PostgreSQL would compare.
func (j *joining) commonNames() (names []ast.SQLName) {
	right := j.right.starColumns("")
	var exact []ast.SQLName
	for i, column := range j.left.bindings {
		name := ast.SQLName{Text: column.name}
		if column.qualifiedOnly || column.notInStar || len(j.matchingColumns(right, "", column.name)) == 0 {
			continue
		}
		names = append(names, name)
		isSame := func(other binding) bool { return other.name == column.name }
		if i >= j.left.beforeComma && slices.ContainsFunc(right, isSame) {
			exact = append(exact, name)
		}
	}
	if j.Dialect.PostgresNames() && exact != nil {
		return exact
	}
	if names == nil && !j.Dialect.PostgresNames() {
		j.Fail(fault.SQLName, "the sides of the NATURAL JOIN have no column in common", "write JOIN .. ON, or CROSS JOIN")
	}
	return names
}

// mergedBindings returns the names of both sides. A column of USING appears once. PostgreSQL's dialect puts
// these columns first, and DuckDB's in the places of the left ones.
func (j *joining) mergedBindings() []binding {
	left, right := slices.Clone(j.left.bindings), slices.Clone(j.right.bindings)
	next := j.left.beforeComma
	for _, name := range j.Using {
		at, other := j.leftIndex(left, name), j.lookUp(right, "", name)
		if other < 0 { // USING repeats the name
			continue
		}
		x, y := &left[at], &right[other]
		merged := binding{name: x.name, value: j.mergedValue(x.value, y.value), merged: true}
		x.qualifiedOnly = true
		y.qualifiedOnly = true
		if j.Dialect.PostgresNames() {
			at = next
			next++
		}
		left = slices.Insert(left, at, merged)
	}
	return slices.Concat(left, right)
}

// mergedValue returns the value of a column of USING, given those of the left and the right side.
// In PostgreSQL's dialect it has the wider of their types.
func (j *joining) mergedValue(x, y *plan.Expr) *plan.Expr {
	if j.Dialect.PostgresNames() && x.Type.Leaf() != y.Type.Leaf() {
		wide := j.PostgresUnify(x, y)
		if j.Type == ast.InnerJoin && !j.AsOf && wide[1].Type.Leaf() == y.Type.Leaf() {
			return y // it is equal, and needs no cast
		}
		x, y = wide[0], wide[1]
	}
	switch j.Type {
	case ast.RightJoin:
		return y
	case ast.FullJoin:
		return j.Function("coalesce", x, y)
	}
	return x
}

// joinRows returns the node that pairs the rows of both sides.
func (j *joining) joinRows(lateral bool) plan.Node {
	left, right := j.left, j.right
	current := j.bindSystemTime()
	if current {
		j.rejectWithin("with FOR SYSTEM_TIME AS OF now()")
	}
	within := j.bindWithin()
	if j.Type.KeepsRight() {
		j.padWithNulls(left)
	}
	if j.Type.KeepsLeft() {
		j.padWithNulls(right)
	}

	// After an inner join, conditions with subqueries are a filter. Other joins must know the result of a
	// subquery to decide what matches, so the side that it reads computes it.
	filters := j.Type == ast.InnerJoin && !j.AsOf
	if !filters {
		j.attachToSides()
	}
	on, rest := j.splitConditions(j.Columns(left.node).Union(j.Columns(right.node)), j.on)
	if node := j.closestMatch(on, rest); node != nil {
		j.rejectWithin("in an ASOF join with further conditions on both sides")
		return node
	}
	kind := j.Type
	if !filters && rest != nil {
		// A subquery reads both sides. For each row of the preserved side, it filters the other.
		if kind == ast.FullJoin || j.AsOf || current {
			j.FailAt(rest[0].Span, fault.SQLUnsupported, "a subquery that reads both sides is not supported in this join",
				"use an inner or LEFT JOIN, or move the condition to WHERE")
		}
		j.rejectWithin("with a subquery that reads both sides")
		if kind == ast.RightJoin {
			left, right, kind = right, left, ast.LeftJoin
		}
		matches := j.filter(right.node, j.on...)
		return &plan.Apply{Place: j.step(), Kind: plan.ApplyLateral, Input: left.node, Subquery: matches, Type: kind}
	}
	place := j.step()
	var node plan.Node = &plan.Join{
		Place: place, Left: left.node, Right: right.node, Type: kind, On: on, AsOf: j.AsOf, Current: current,
		Within: within,
	}
	if lateral {
		node = &plan.Apply{Place: place, Kind: plan.ApplyLateral, Input: left.node, Subquery: right.node, Type: kind, On: on}
	}
	return j.filter(node, rest...)
}

// attachToSides attaches each subquery of the conditions that reads at most one side to that side.
func (j *joining) attachToSides() {
	var unattached plan.ColumnSet
	for _, step := range j.requiredSteps(plan.ColumnSet{}, j.on...) {
		avoids := func(s *scope) bool { return step.reads.Intersect(j.Columns(s.node).Union(unattached)).Empty() }
		side := j.right
		if !avoids(j.left) {
			side = j.left
		}
		if side == j.left && !avoids(j.right) {
			unattached = unattached.Union(j.Columns(step.node))
			continue
		}
		side.node = replacePlaceholder(step.node, side.node)
		for _, column := range j.List(j.Columns(step.node)) {
			delete(j.deferred, column)
		}
	}
}

// padWithNulls computes the values of s before an outer join, so that even a constant is null without a match.
func (b *Binder) padWithNulls(s *scope) {
	own := b.Columns(s.node)
	s.order = nil
	s.sequence = nil
	s.elementOrder = nil
	b.makeOptional(s, func(value *plan.Expr) bool { return !own.Has(value.Column) || !value.Column.Type.Optional })
}

// expandRows applies a table function directly to the left rows, which needs no state. It returns nil if the
// type of the join does not allow that.
func (j *joining) expandRows() *scope {
	unnest, isUnnest := j.right.node.(*plan.Unnest)
	switch {
	case j.AsOf || j.Right.SystemTime != nil:
		return nil
	case j.Type == ast.LeftJoin && isUnnest && len(j.on) == 0:
		j.keepEmptyLists(unnest)
	case j.Type != ast.InnerJoin:
		return nil
	}
	s := &scope{node: j.filter(replacePlaceholder(j.right.node, j.left.node), j.on...)}
	s.elementOrder = slices.Concat(j.left.elementOrder, j.right.sequence)
	if j.left.sequence != nil {
		s.sequence = slices.Concat(j.left.rowOrder(), j.right.sequence)
	}
	return s
}

// keepEmptyLists changes the right side to expand a list of one null in place of an empty or null list.
func (j *joining) keepEmptyLists(original *plan.Unnest) {
	unnest := plan.Copy(original)
	hasElements := j.Operator(">", j.Function("len", original.List), plan.Integer(0))
	unnest.List = j.Operator("case", hasElements, original.List, j.Operator("list", plan.Null(original.Item.Type)))
	unnest.Item = j.NewColumn("item", unnest.List.Type.Element(), unnest.List)
	padded := map[*plan.Column]*plan.Expr{
		original.Item:    plan.Read(unnest.Item),
		original.Ordinal: plan.OnlyIf(hasElements, plan.Read(unnest.Ordinal)),
	}
	j.right.node = unnest
	j.right.replaceValues(func(value *plan.Expr) *plan.Expr { return value.Substitute(padded) })
}
