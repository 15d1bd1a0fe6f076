// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

func init() {
	register("Lists", []function{
		{"list_contains|array_contains|list_has|array_has|contains(list LIST, x ANY)", listContains,
			"Whether an element equals x. Also written `x IN list`.", "list_contains([4, 5], 5)"},
		{"list_position|list_indexof|array_position|array_indexof(list LIST, x ANY)", listPosition,
			"The position of the first x, or null. It also finds a null.", "list_position([4, 5], 5) = 2"},
		{"list_has_any|array_has_any(a LIST, b LIST)", listTest("sql_list_has_any"),
			"`a && b`: whether the lists share an element other than null.", "list_has_any([4, 5], [5, 6])"},
		{"list_has_all|array_has_all(a LIST, b LIST)", listTest("sql_list_has_all"),
			"`a @> b` or `b <@ a`: whether a has each element of b other than null.", "list_has_all([4, 5], [5])"},
		{"list_intersect|array_intersect(a LIST, b LIST)", listSet("sql_list_intersect"),
			"The distinct elements of both lists, without null.", "list_intersect([4, 5], [5, 6]) = [5]"},
		{"list_distinct|array_distinct(list LIST)", listSet("sql_list_distinct"),
			"The distinct elements without null, in no specified order.", "list_distinct([4, NULL, 4]) = [4]"},
		{"list_unique|array_unique(list LIST)", listUnique,
			"The number of distinct elements other than null.", "list_unique([4, 5, 4]) = 2"},
		{"list_sort|array_sort(list LIST, [order VARCHAR], [nulls VARCHAR])", listSort,
			"The sorted list. The defaults are `'ASC'` and `'NULLS LAST'`.",
			"list_sort([4, NULL, 5], 'DESC', 'NULLS FIRST') = [NULL, 5, 4]"},
		{"list_reverse_sort|array_reverse_sort(list LIST, [nulls VARCHAR])", listReverseSort,
			"The list in descending order.", "list_reverse_sort([4, 5]) = [5, 4]"},
		{"list_grade_up|array_grade_up|grade_up(list LIST, [order VARCHAR], [nulls VARCHAR])", listGradeUp,
			"The positions of the elements, in the order of list_sort.", "list_grade_up([6, 4, 5]) = [2, 3, 1]"},
	})
	register("Vectors", []function{
		{"list_distance|array_distance(a LIST, b LIST)", vectorKernel("sql_list_distance"),
			"`a <-> b`: the Euclidean distance.", "list_distance([0, 0], [3, 4]) = 5"},
		{"list_inner_product|list_dot_product|array_inner_product|array_dot_product(a LIST, b LIST)",
			vectorKernel("sql_list_inner_product"), "The dot product.", "list_inner_product([1, 2], [3, 4]) = 11"},
		{"list_negative_inner_product|list_negative_dot_product|array_negative_inner_product|" +
			"array_negative_dot_product(a LIST, b LIST)", negativeInnerProduct,
			"The negated dot product.", "list_negative_inner_product([1, 2], [3, 4]) = -11"},
		{"list_cosine_similarity|array_cosine_similarity(a LIST, b LIST)", vectorKernel("sql_list_cosine_similarity"),
			"The cosine of the angle between the vectors.", "list_cosine_similarity([1, 0], [0, 1]) = 0"},
		{"list_cosine_distance|array_cosine_distance(a LIST, b LIST)", cosineDistance,
			"`a <=> b`: 1 minus the cosine.", "list_cosine_distance([1, 0], [0, 1]) = 1"},
		{"array_cross_product(a LIST, b LIST)", vectorKernel("sql_array_cross_product"),
			"The cross product in three dimensions.", "array_cross_product([1, 0, 0], [0, 1, 0]) = [0, 0, 1]"},
	})
}

func listContains(b *Builder, args []*plan.Expr) *plan.Expr {
	args = b.unifyLists(args[:1], args[1])
	// NSPL's kernel is faster, and differs only for null and NaN.
	if x := args[1]; !x.Type.Optional && isPrimitive(x.Type) && (!x.Type.Scalar.Float() || isFiniteLiteral(x)) {
		return b.SafeCall("contains", args...)
	}
	return b.SafeCall("sql_list_contains", args...)
}

func listPosition(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.SafeCall("sql_list_position", b.unifyLists(args[:1], args[1])...)
}

func listTest(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.SafeCall(name, b.unifyLists(args)...) }
}

func listSet(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.keepingElements(name, b.unifyLists(args)...) }
}

func listUnique(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.SafeCall("count", b.Function("list_distinct", args...))
}

// sortArguments returns a list, its order and the place of its nulls.
func (b *Builder) sortArguments(written []*plan.Expr) []*plan.Expr {
	args := []*plan.Expr{b.asList(written[0]), plan.String("ASC"), plan.String("NULLS LAST")}
	copy(args[1:], written[1:])
	return args
}

func listSort(b *Builder, args []*plan.Expr) *plan.Expr {
	return mayFail(b.keepingElements("sql_list_sort", b.sortArguments(args)...), len(args) > 1)
}

func listReverseSort(b *Builder, args []*plan.Expr) *plan.Expr {
	return listSort(b, slices.Insert(args, 1, plan.String("DESC")))
}

func listGradeUp(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Call("sql_list_grade_up", b.sortArguments(args)...)
}

// vectorKernel computes with DOUBLE, unless the common type of the elements is REAL.
func vectorKernel(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		element := types.F64
		if b.unifyLists(args)[0].Type.Leaf() == types.F32 {
			element = types.F32
		}
		return b.Call(name, b.coerceElements(args[0], element), b.coerceElements(args[1], element))
	}
}

func negativeInnerProduct(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Operator("negate", b.Function("list_inner_product", args...))
}

func cosineDistance(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Operator("-", plan.Integer(1), b.Function("list_cosine_similarity", args...))
}
