// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A variadicForm builds a call whose last argument is `VARIADIC array`.
type variadicForm struct {
	// fixed is the number of arguments before the array.
	fixed int
	build buildFunc
}

var variadicForms = map[string]variadicForm{
	"concat":                  {0, withText("", postgresCall("array_to_string"))},
	"concat_ws":               {1, swapped(postgresCall("array_to_string"))},
	"format":                  {1, pgFormatArray},
	"json_build_array":        {0, pgArrayAsJSON},
	"jsonb_build_array":       {0, asJSONB(pgArrayAsJSON)},
	"json_build_object":       {0, pgPairsAsJSON},
	"jsonb_build_object":      {0, asJSONB(pgPairsAsJSON)},
	"json_extract_path":       {1, postgresCall("#>")},
	"jsonb_extract_path":      {1, postgresCall("#>")},
	"json_extract_path_text":  {1, postgresCall("#>>")},
	"jsonb_extract_path_text": {1, postgresCall("#>>")},
}

// postgresCall builds a function that has the result of another of PostgreSQL's dialect.
func postgresCall(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.PostgresFunction(name, args...) }
}

// PostgresVariadic is PostgresFunction for a call whose last argument follows the word VARIADIC.
func (b *Builder) PostgresVariadic(name string, args ...*plan.Expr) *plan.Expr {
	form, known := variadicForms[name]
	if !known || len(args) != form.fixed+1 {
		b.RejectInPostgres("VARIADIC in this call of "+name, "pass the values as separate arguments")
	}
	signature := pgOverloads[name][0]
	if form.fixed > 0 {
		if !pgTypeOf(args[0].Type).coercesTo(signature.parameters[0]) {
			b.rejectPostgresCall(name, args)
		}
		args[0] = b.pgCoerce(args[0], signature.parameters[0])
	}
	if pgTypeOf(args[form.fixed].Type) == pgUnknown {
		args[form.fixed] = b.pgCoerce(args[form.fixed], "text[]")
	}
	if t := pgTypeOf(args[form.fixed].Type); !t.isArray() {
		b.Fail(fault.SQLType, "VARIADIC needs an array, not "+string(t), castHint)
	}
	args[form.fixed] = withBounds(args[form.fixed], plan.FromOne)
	return b.Fold(form.build(b, args))
}

// pgFormatArray takes a null array for an empty one.
func pgFormatArray(b *Builder, args []*plan.Expr) *plan.Expr {
	return pgKernel("format")(b, []*plan.Expr{args[0], plan.Coalesce(b.pgText(args[1]), plan.String("{}"))})
}

func pgArrayAsJSON(b *Builder, args []*plan.Expr) *plan.Expr {
	return withLogical(b.pgJoin("[", ", ", "]", args[0], b.pgJSONValue), plan.JSON)
}

func pgPairsAsJSON(b *Builder, args []*plan.Expr) *plan.Expr {
	if t := pgTypeOf(args[0].Type).element(); t.isJSON() {
		b.RejectInPostgres("a JSON key of type "+string(t), "cast it to text")
	}
	return withLogical(pgKernel("json_pairs")(b, []*plan.Expr{pgArrayAsJSON(b, args)}), plan.JSON)
}
