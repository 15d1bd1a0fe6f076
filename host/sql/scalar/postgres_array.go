// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// Arrays have one dimension, which starts at 1 except in the catalog; see plan.Bounds.
func init() {
	registerPostgres([]pgFunction{
		{"cardinality(array) int4", sameAs("len")},
		{"array_length array_upper(array, int4) int4", pgArrayLength},
		{"array_lower(array, int4) int4", pgArrayLower},
		{"array_ndims(array) int4", withDefault(1, 1, pgArrayLower)},
		{"array_dims(array) text", withDefault(1, 1, pgArrayDimensions)},
		{"generate_subscripts(array, int4) int4[]", pgSubscripts},
		{"trim_array(array, int4)", computedOnce(pgTrimArray)},
		{"array_positions(array, any) int4[]", withElement(groupable(computedOnce(pgArrayPositions)))},
		{"array_cat(any, any)", onArrays(computedOnce(pgArrayConcat))},
		{"array_append(array, any)", withElement(sameAs("list_concat"))},
		{"array_prepend(any, array)", swapped(withElement(swapped(sameAs("list_concat"))))},
		{"array_position(array, any) int4", withElement(groupable(pgArrayPosition))},
		{"array_remove(array, any)", withElement(groupable(computedOnce(pgArrayRemove)))},
		{"array_to_string(array, text) text", pgArrayToString},
		{"array_to_string(array, text, text) text", computedOnce(pgArrayToString)},
		{"string_to_array string_to_table(text, text) text[]", computedOnce(pgStringToArray)},
		{"string_to_array string_to_table(text, text, text) text[]", computedOnce(pgStringToNullable)},
		{"array_replace(array, any, any)", computedOnce(pgArrayReplace)},
		{"@>(any, any) bool", onArrays(groupable(computedOnce(pgArrayContains)))},
		{"<@(any, any) bool", swapped(onArrays(groupable(computedOnce(pgArrayContains))))},
		{"&&(any, any) bool", onArrays(groupable(sameAs("list_has_any")))},
		{"generate_series(T, T) T[] for int4 int8", sameAs("generate_series")},
		{"generate_series(T, T, T) T[] for int4 int8", computedOnce(pgSeries)},
		{"generate_series(T, T, interval) T[] for timestamp timestamptz", pgTimeSeries},
	})
}

// pgSetFunctions return a row for each element of the list that PostgresFunction builds for them.
var pgSetFunctions = strings.Fields("generate_series regexp_split_to_table string_to_table json_each jsonb_each " +
	"json_each_text jsonb_each_text json_array_elements jsonb_array_elements json_array_elements_text " +
	"jsonb_array_elements_text json_object_keys jsonb_object_keys regexp_matches generate_subscripts jsonb_path_query")

// ReturnsSet reports whether a function of PostgreSQL's dialect returns rows. PostgresFunction then
// builds a list of them.
func ReturnsSet(name string) bool { return slices.Contains(pgSetFunctions, name) }

// pgArray is ARRAY[..]. An empty one has text, and converts to any other array.
func (b *Builder) pgArray(elements []*plan.Expr) *plan.Expr {
	if len(elements) == 0 {
		return b.SafeCall("sql_pg_array_input", plan.String("{}"))
	}
	elements = b.PostgresUnify(elements...)
	b.requireArrayElement(elements[0])
	return b.keepingElements("sql_list", elements...)
}

func (b *Builder) requireArrayElement(x *plan.Expr) {
	if x.Type.IsNested() && !(x.Is(types.Struct) && b.ReadsOnlyCatalog()) {
		b.RejectInPostgres("an array of arrays or records", "use jsonb")
	}
	if isChar(x) {
		b.RejectInPostgres("an array of char(n)", "cast it to text")
	}
}

// onArrays converts the arguments to one type of array.
func onArrays(build buildFunc) buildFunc {
	return unified(func(b *Builder, args []*plan.Expr) *plan.Expr {
		if t := pgTypeOf(args[0].Type); !t.isArray() {
			b.Fail(fault.SQLType, "expected an array, found "+string(t), castHint)
		}
		for i, x := range args {
			args[i] = withBounds(x, plan.FromOne)
		}
		return build(b, args)
	})
}

// withElement is onArrays after the second argument has been put into an array.
func withElement(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		if pgTypeOf(args[1].Type) == pgUnknown {
			args[1] = b.pgCoerce(args[1], pgTypeOf(args[0].Type).element())
		}
		return onArrays(build)(b, []*plan.Expr{args[0], b.pgArray(args[1:])})
	}
}

// pgSubscript is x[i], or a member of a struct.
func (b *Builder) pgSubscript(x, i *plan.Expr) *plan.Expr {
	switch {
	case x.Is(types.Struct), x.Is(types.Map):
		return b.index(x, i)
	case pgTypeOf(x.Type) == "jsonb":
		return b.PostgresFunction("jsonb_extract_path", x, b.pgText(i))
	case pgTypeOf(x.Type) == "name": // its characters count from 0
		position := b.PostgresFunction("+", b.pgCoerce(i, "int4"), b.PostgresNumber("1"))
		return b.pgCoerce(b.PostgresFunction("substr", x, position, b.PostgresNumber("1")), "char")
	case !isList(x):
		b.RejectInPostgres("a subscript of "+string(pgTypeOf(x.Type)), "")
	}
	return b.index(withBounds(x, plan.FromOne), b.pgAtLeast(b.pgPosition(x, i), 0))
}

// PostgresSlice is x[from:to]. A bound is nil if it is omitted.
func (b *Builder) PostgresSlice(x, from, to *plan.Expr) *plan.Expr {
	if !pgTypeOf(x.Type).isArray() {
		b.RejectInPostgres("a slice of "+string(pgTypeOf(x.Type)), "")
	}
	from, to = cmp.Or(b.pgPosition(x, from), plan.Integer(1)), cmp.Or(b.pgPosition(x, to), plan.Integer(math.MaxInt32))
	return b.Function("list_slice", withBounds(x, plan.FromOne), b.pgAtLeast(from, 1), b.pgAtLeast(to, 0))
}

// pgAtLeast limits a position, because a negative one would count from the end.
func (b *Builder) pgAtLeast(position *plan.Expr, least int64) *plan.Expr {
	return b.Fold(b.unlessNull(b.pgCoerce(position, "int4"), func(position *plan.Expr) *plan.Expr {
		return b.Function("greatest", position, plan.Integer(least))
	}))
}

// pgAny is `x op ANY (array)`, which is null for a null array.
func (b *Builder) pgAny(op string, x, array *plan.Expr) *plan.Expr {
	if pgTypeOf(array.Type) == pgUnknown && !x.Type.IsNested() {
		array = b.pgCoerce(array, b.pgCommonType([]*plan.Expr{x})+"[]")
	}
	if !pgTypeOf(array.Type).isArray() {
		b.Fail(fault.SQLType, "ANY and ALL need an array or a subquery", castHint)
	}
	array = withBounds(array, plan.FromOne)
	compared := b.PostgresCompared(x, plan.Null(array.Type.Element()))[0]
	if pgTypeOf(compared.Type) != pgTypeOf(array.Type).element() {
		array = b.transform(array, func(element *plan.Expr) *plan.Expr { return b.PostgresCompared(x, element)[1] })
	}
	return b.withOperand(array, func(array *plan.Expr) *plan.Expr {
		found := b.Operator("any "+op, compared, array)
		if !array.Type.Optional {
			return found
		}
		return plan.OnlyIf(plan.IsNotNull(array), found)
	})
}

// pgArrayLength is null for an empty array, which has no dimension.
func pgArrayLength(b *Builder, args []*plan.Expr) *plan.Expr {
	length := b.Function("nullif", b.Function("len", args[0]), plan.Integer(0))
	return plan.OnlyIf(b.Operator("=", args[1], plan.Integer(1)), length)
}

func pgArrayLower(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Function("sign", pgArrayLength(b, args))
}

func pgArrayDimensions(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Operator("||", plan.String("[1:"), b.plainText(pgArrayLength(b, args)), plan.String("]"))
}

func pgSubscripts(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Function("generate_series", plan.Integer(1), pgArrayLength(b, args))
}

func pgTrimArray(b *Builder, args []*plan.Expr) *plan.Expr {
	kept := b.Operator("-", b.Function("len", args[0]), args[1])
	invalid := b.Operator("<", b.Function("least", kept, args[1]), plan.Integer(0))
	return b.pgFailIf(invalid, "the array cannot lose that many elements", b.PostgresSlice(args[0], plan.Integer(1), kept))
}

func pgArrayPositions(b *Builder, args []*plan.Expr) *plan.Expr {
	positions := b.Function("generate_series", plan.Integer(1), b.Function("len", args[0]))
	return b.Function("list_where", positions, b.transform(args[0], func(element *plan.Expr) *plan.Expr {
		return b.Operator("is not distinct from", element, b.index(args[1], plan.Integer(1)))
	}))
}

// PostgresMatchArray is `x op ANY (patterns)` or the same with ALL, for an operator such as LIKE.
func (b *Builder) PostgresMatchArray(op string, all bool, x, patterns *plan.Expr) *plan.Expr {
	negateForAll := func(condition *plan.Expr) *plan.Expr {
		if all {
			return plan.Not(condition)
		}
		return condition
	}
	return b.withOperand(x, func(x *plan.Expr) *plan.Expr {
		return b.unlessNull(b.pgCoerce(patterns, "text[]"), func(patterns *plan.Expr) *plan.Expr {
			decides := func(pattern *plan.Expr) *plan.Expr { return negateForAll(b.PostgresOperator(op, x, pattern)) }
			return negateForAll(b.SafeCall("sql_list_any", b.transform(patterns, decides)))
		})
	})
}

func pgArrayConcat(b *Builder, args []*plan.Expr) *plan.Expr {
	return plan.OnlyIf(plan.IsNotNull(plan.Coalesce(args...)), b.Function("list_concat", args...))
}

func pgArrayPosition(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Function("list_position", args[0], b.index(args[1], plan.Integer(1)))
}

func pgArrayRemove(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.Function("list_where", args[0], b.transform(args[0], func(element *plan.Expr) *plan.Expr {
		return b.Operator("is distinct from", element, b.index(args[1], plan.Integer(1)))
	}))
}

func pgArrayToString(b *Builder, args []*plan.Expr) *plan.Expr {
	texts := b.transform(args[0], func(element *plan.Expr) *plan.Expr {
		if len(args) == 2 {
			return b.pgOutput(element)
		}
		return plan.Coalesce(b.pgOutput(element), args[2])
	})
	return b.SafeCall("join", texts, args[1])
}

func pgStringToArray(b *Builder, args []*plan.Expr) *plan.Expr {
	byCharacter := plan.And(plan.IsNull(args[1]), b.Operator("!=", args[0], plan.String("")))
	operands := []*plan.Expr{args[0], plan.Coalesce(args[1], plan.String(""))}
	return plan.Case(byCharacter, pgKernel("regexp_split", "", "")(b, args[:1]), pgKernel("split")(b, operands))
}

func pgStringToNullable(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.transform(pgStringToArray(b, args[:2]), func(part *plan.Expr) *plan.Expr {
		return b.Function("nullif", part, args[2])
	})
}

func pgArrayReplace(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.transform(args[0], func(element *plan.Expr) *plan.Expr {
		values := b.PostgresUnify(element, args[1], args[2])
		return plan.Case(b.PostgresOperator("is not distinct from", values[0], values[1]), values[2], values[0])
	})
}

func pgSeries(b *Builder, args []*plan.Expr) *plan.Expr {
	return b.pgFailIf(b.Operator("=", args[2], plan.Integer(0)), "the step cannot be 0", b.Function("generate_series", args...))
}

// pgArrayContains is false if the second array has a null, which equals no element.
func pgArrayContains(b *Builder, args []*plan.Expr) *plan.Expr {
	hasNull := b.SafeCall("sql_list_any", b.transform(args[1], plan.IsNull))
	return b.Operator(">", b.Function("list_has_all", args...), hasNull) // unlike AND NOT, it keeps a null
}
