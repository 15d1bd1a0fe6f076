// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A list or row of a source's values is compared by the list or row of their keys.

// holdsText reports whether e is a text, or a list of texts of any depth.
func holdsText(e *plan.Expr) bool { return e.Type.Leaf() == types.String }

func isKernel(e *plan.Expr, names ...string) bool {
	return e.Op == plan.OpCall && len(e.Args) > 0 && slices.Contains(names, e.Text)
}

func isWrittenList(e *plan.Expr) bool { return isKernel(e, "vec", "sql_list") }

func collectsList(call *plan.Call) bool {
	return call.Function == "list" || call.Function == "array_agg"
}

// isWrittenConstant reports whether e is a literal, an argument of the statement, or a list of such.
func isWrittenConstant(e *plan.Expr) bool {
	if e.Type.IsList() && len(e.Args) > 0 && e.Op != plan.OpEnum {
		return !slices.ContainsFunc(e.Args, func(arg *plan.Expr) bool {
			return !isWrittenConstant(arg) && (arg.Op != plan.OpLambda || !arg.ReadsNoColumn())
		})
	}
	return e.Op == plan.OpLiteral || e.Op == plan.OpNull || e.Op == plan.OpArgument
}

// writtenElements returns values with the elements of each written list in its place.
func writtenElements(values []*plan.Expr) (elements []*plan.Expr) {
	for _, value := range values {
		if isWrittenList(value) {
			elements = append(elements, writtenElements(value.Args)...)
		} else {
			elements = append(elements, value)
		}
	}
	return elements
}

// selectsElements reports whether e returns one or more unchanged elements of its first argument.
func selectsElements(e *plan.Expr) bool {
	if isKernel(e, "sql_list_aggregate") {
		return slices.Contains(selectingCalls, e.Args[1].Text)
	}
	return isKernel(e, "nth", "sql_list_extract", "sql_list_slice", "sql_list_filter", "sql_list_select", "sql_list_where",
		"sql_list_sort", "sql_list_distinct", "sql_list_intersect", "sql_list_repeat", "sql_flatten", "not_null")
}

func isExactNumber(e *plan.Expr) bool { return e.Type.Scalar.Integer() || e.Is(types.Decimal) }

// isNumberText reports whether e is an integer or decimal as text, which is valid as a source's number.
func isNumberText(e *plan.Expr) bool {
	return e.Op == plan.OpCast && e.Is(types.String) && isExactNumber(e.Args[0])
}

// originOfElements returns the origin of a list that joins some values or lists, or of a choice among
// them. It is opaque if they have no common one.
func (c sourceComparer) originOfElements(values []*plan.Expr) *descriptor.SourceColumn {
	// Tracing each value only once keeps the cost of nested lists linear.
	traced := sourceComparer{Binder: c.Binder, origins: map[*plan.Column]*descriptor.SourceColumn{}}
	count := len(values)
	values = slices.DeleteFunc(slices.Clone(values), isNumberText)
	hasNumbers := len(values) < count
	for i, value := range values {
		if !isWrittenConstant(value) {
			column := &plan.Column{Type: value.Type}
			traced.origins[column] = c.ownOrigin(value)
			values[i] = plan.Read(column)
		}
	}
	origin := traced.originOfChoice(values)
	if origin != nil && (!hasNumbers || isText(origin) || origin.Comparison == descriptor.CompareNumber) {
		return origin
	}
	return traced.opaqueOrigin(values)
}

// withParameter returns a comparer for the body of a lambda, whose parameter gets input or its elements.
func (c sourceComparer) withParameter(parameter, input *plan.Expr) sourceComparer {
	parameters := map[int64]*descriptor.SourceColumn{}
	maps.Copy(parameters, c.parameters)
	parameters[parameter.Int] = c.ownOrigin(input)
	c.parameters = parameters
	return c
}

// mapElements applies change to a value or, if that is a list, to each of its innermost elements.
// It returns value itself if nothing changes.
func (b *Binder) mapElements(value *plan.Expr, change func(*plan.Expr) *plan.Expr) *plan.Expr {
	if !value.Type.IsList() {
		return change(value)
	}
	changed := false
	changeElement := func(x *plan.Expr) *plan.Expr {
		result := b.mapElements(x, change)
		changed = changed || !result.Equal(x)
		return result
	}
	var mapped *plan.Expr
	if isWrittenList(value) { // change must see its literals
		mapped = b.Operator("list", slices.Clone(value.MapArgs(changeElement).Args)...)
	} else {
		mapped = b.withLambda("list_transform", value, changeElement)
	}
	if !changed {
		return value
	}
	return mapped
}

// rewriteArgs rewrites the arguments of e, including the body of a lambda over its first one.
func (c sourceComparer) rewriteArgs(e *plan.Expr) *plan.Expr {
	return e.MapArgs(func(arg *plan.Expr) *plan.Expr {
		switch {
		case arg.Op != plan.OpLambda:
		case isKernel(e, "sql_list_reduce"): // the first parameter is the accumulator
			return c.withParameter(arg.Args[1], e.Args[0]).rewriteExpr(arg)
		case isKernel(e, "sql_list_transform", "sql_list_filter", "sql_let"):
			return c.withParameter(arg.Args[0], e.Args[0]).rewriteExpr(arg)
		}
		return c.rewriteExpr(arg)
	})
}

// quantileCalls are the aggregates that sort their argument, and take no separate key.
var quantileCalls = []string{"median", "quantile", "quantile_disc"}

// listSearches has the SQL function for each kernel that tests the elements of a list for equality.
var listSearches = map[string]string{
	"contains": "list_contains", "sql_list_contains": "list_contains", "sql_list_position": "list_position",
	"sql_list_has_any": "list_has_any", "sql_list_has_all": "list_has_all",
}

// rewriteListCall rewrites a function that compares the elements of a list. It returns any other e as it is.
func (c sourceComparer) rewriteListCall(e *plan.Expr) *plan.Expr {
	switch {
	case isKernel(e, scalar.MemberKernel):
		keys := c.keys(false, e.Args...)
		if !slices.Equal(keys, e.Args) {
			return c.Operator("any =", keys...).WrittenAs(e)
		}
	case e.Op != plan.OpCall, len(e.Args) == 0, !e.Args[0].Type.IsList():
	case listSearches[e.Text] != "":
		keys := c.keys(false, e.Args...)
		if !slices.Equal(keys, e.Args) {
			return withNullabilityOf(e, c.Function(listSearches[e.Text], keys...))
		}
	case isKernel(e, "sql_list_sort", "sql_list_grade_up"):
		return c.rewriteListOrder(e, e.Args[1:]...)
	case isKernel(e, "sql_list_aggregate") && len(e.Args) == 2 && e.Args[1].Text == "min":
		return c.rewriteListOrder(e)
	case isKernel(e, "sql_list_aggregate") && len(e.Args) == 2 && e.Args[1].Text == "max":
		return c.rewriteListOrder(e, plan.String("DESC"))
	case isKernel(e, "sql_list_aggregate") && slices.Contains(quantileCalls, e.Args[1].Text):
		c.checkUnfollowed(e.Args, true)
	case isKernel(e, "sql_list_distinct", "sql_list_intersect"):
		c.checkUnfollowed(e.Args, false)
	}
	return e
}

// rewriteListOrder computes a sort, minimum or maximum from the positions of the sorted keys. order has
// the further arguments of list_sort.
func (c sourceComparer) rewriteListOrder(e *plan.Expr, order ...*plan.Expr) *plan.Expr {
	list := e.Args[0]
	keys := c.keys(true, list)
	if keys[0] == list {
		return e
	}
	result := c.Function("list_grade_up", append(keys, order...)...)
	switch e.Text {
	case "sql_list_sort":
		result = c.Function("list_select", list, result)
	case "sql_list_aggregate":
		result = c.Operator("index", list, c.Operator("index", result, plan.Integer(1)))
	}
	c.checkKeySize(result)
	return withNullabilityOf(e, result)
}

// withNullabilityOf returns a replacement for e that is optional only if e is.
func withNullabilityOf(e, replacement *plan.Expr) *plan.Expr {
	if replacement.Type.Optional && !e.Type.Optional {
		replacement = plan.NotNull(replacement)
	}
	return replacement.WrittenAs(e)
}

// sortedLikeSource returns the result of an aggregate. array_agg(DISTINCT x ORDER BY x) can only be
// ordered by the text of x, so its result is sorted again.
func (b *Binder) sortedLikeSource(call *plan.Call) *plan.Expr {
	result, origin := plan.Read(call.Result), b.sourceColumns[call.Result]
	if origin == nil || isText(origin) || !collectsList(call) || !call.Distinct || len(call.Order) == 0 {
		return result
	}
	direction, nulls := "ASC", "NULLS LAST"
	if call.Order[0].Descending {
		direction = "DESC"
	}
	if call.Order[0].NullsFirst {
		nulls = "NULLS FIRST"
	}
	return b.Function("list_sort", result, plan.String(direction), plan.String(nulls))
}

// areWrittenRows reports whether all values are written like (a, b), with the same names.
func areWrittenRows(values []*plan.Expr) bool {
	sameName := func(a, b types.Member) bool { return a.Name == b.Name }
	return !slices.ContainsFunc(values, func(x *plan.Expr) bool {
		return !isKernel(x, "sql_struct") || !slices.EqualFunc(x.Type.Members, values[0].Type.Members, sameName)
	})
}

// mapMembers applies change to the members at each position of rows for which areWrittenRows holds.
// It returns rows itself if nothing changes.
func (b *Binder) mapMembers(rows []*plan.Expr, change func([]*plan.Expr) []*plan.Expr) []*plan.Expr {
	members, changed := make([][]*plan.Expr, len(rows)), false
	for at := 1; at < len(rows[0].Args); at++ { // the first argument has only the type
		var values []*plan.Expr
		for _, row := range rows {
			values = append(values, row.Args[at])
		}
		for i, key := range change(values) {
			members[i] = append(members[i], key)
			changed = changed || !key.Equal(values[i])
		}
	}
	if !changed {
		return rows
	}
	var keys []*plan.Expr
	for _, row := range members {
		keys = append(keys, b.Function("row", row...))
	}
	return b.Unify(keys...)
}
