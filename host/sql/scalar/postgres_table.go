// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// PostgreSQL's dialect has a table of its own for functions and operators. Whatever it lacks is
// rejected, because correcting a result later would change stored programs.
//
// The binder calls the methods named Postgres.. for what the user has written. All other methods of
// Builder keep DuckDB's meaning, and the rows of the table are built from those.

// A pgFunction is a row of that table.
type pgFunction struct {
	// signature has the form `name alias(type, type) result`. If it ends in `for a b`, the row
	// repeats with those types in the place of T. A parameter "any" or "array" is not converted, and
	// "..." stands for any further arguments. Without a result, build decides its type. A parameter
	// such as int4=1 is optional, and has that default.
	signature string
	// build is nil for an overload that is rejected. Without its row, a call would get another one.
	build buildFunc
}

type pgOverload struct {
	parameters []pgType
	// defaults has the texts for the last parameters.
	defaults []string
	variadic bool
	result   pgType
	build    buildFunc
}

var pgOverloads = map[string][]*pgOverload{}

func registerPostgres(rows []pgFunction) {
	for _, row := range rows {
		template, instances, _ := strings.Cut(row.signature, " for ")
		for instance := range strings.SplitSeq(instances, " ") {
			names, rest, _ := strings.Cut(strings.ReplaceAll(template, "T", instance), "(")
			list, result, _ := strings.Cut(rest, ")")
			o := &pgOverload{result: pgType(strings.TrimSpace(result)), build: row.build}
			list, o.variadic = strings.CutSuffix(list, "...")
			for parameter := range strings.FieldsSeq(strings.ReplaceAll(list, ",", "")) {
				name, value, optional := strings.Cut(parameter, "=")
				o.parameters = append(o.parameters, pgType(name))
				if optional {
					o.defaults = append(o.defaults, value)
				}
			}
			for name := range strings.FieldsSeq(names) {
				pgOverloads[name] = append(pgOverloads[name], o)
			}
		}
	}
}

// PostgresNames returns the sorted names of the functions, operators and aggregates of PostgreSQL's dialect.
func PostgresNames() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(pgOverloads)), maps.Keys(pgAggregates))
	slices.Sort(names)
	return names
}

// sameAs builds a function that has the result of one of DuckDB's dialect.
func sameAs(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.Function(name, args...) }
}

// pgKernel builds a call of a function of package pgfunc. The constants follow the arguments.
func pgKernel(name string, constants ...string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		var converted []*plan.Expr
		for _, x := range args {
			if x.Type.Scalar.Integer() {
				converted = append(converted, b.widen(x))
			} else {
				converted = append(converted, b.pgText(x))
			}
		}
		for _, text := range constants {
			converted = append(converted, plan.String(text))
		}
		return b.Fold(b.Call("sql_pg_"+name, converted...))
	}
}

// withText supplies a further argument.
func withText(text string, build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return build(b, append(args, plan.String(text))) }
}

// swapped exchanges two arguments.
func swapped(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return build(b, []*plan.Expr{args[1], args[0]}) }
}

// computedOnce lets build use each argument several times.
func computedOnce(build buildFunc) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr {
		var bindFrom func(i int) *plan.Expr
		bindFrom = func(i int) *plan.Expr {
			if i == len(args) {
				return build(b, args)
			}
			return b.withOperand(args[i], func(x *plan.Expr) *plan.Expr {
				args[i] = x
				return bindFrom(i + 1)
			})
		}
		return bindFrom(0)
	}
}

// readsPadding lists the functions whose first argument keeps the trailing spaces of a char(n).
var readsPadding = []string{"~~", "~~*", "like", "ilike", "~", "~*", "octet_length"}

// PostgresFunction applies a scalar function or an operator of the table, or a function of the user.
func (b *Builder) PostgresFunction(name string, args ...*plan.Expr) *plan.Expr {
	if pgOverloads[name] == nil {
		if def := b.findUserFunction(name); def != nil {
			return b.userFunction(def, args)
		}
		b.rejectPostgresName(name)
	}
	given := make([]pgType, len(args))
	for i, x := range args {
		given[i] = pgTypeOf(x.Type)
	}
	if len(args) > 0 && args[0].Type.Bounds != plan.FromOne && slices.Contains(subscriptFunctions, name) {
		return b.pgFromZero(name, args)
	}
	o := choosePostgresOverload(name, given)
	if o == nil && slices.Contains(given, "oid") { // unlike in PostgreSQL, it is also a number
		given[slices.Index(given, "oid")] = "int8"
		o = choosePostgresOverload(name, given)
	}
	if o == nil || o.build == nil {
		b.rejectPostgresCall(name, args)
	}

	// Convert the arguments to the declared types, and afterwards the result.
	args = slices.Clone(args)
	for i, parameter := range o.parameters {
		if i == len(args) {
			args = append(args, b.String(o.defaults[len(o.defaults)-len(o.parameters)+i]))
		}
		if i == 0 && isChar(args[i]) && slices.Contains(readsPadding, name) {
			args[i] = b.pgOutput(args[i])
		}
		if parameter != "any" && parameter != "array" {
			args[i] = b.pgCoerce(args[i], parameter)
		}
	}
	result := o.build(b, slices.Clone(args))
	switch to := asWideAs(o.result.representation(), result); {
	case o.result == "":
	case o.result == "numeric":
		result = paddedLike(b.pgCast(result, to), args...)
	case result.Type.Equal(to.Type):
		result = withLogical(result, to.Logical)
	default:
		result = b.Cast(result, to)
	}
	return b.Fold(result)
}

// sequenceFunctions are evaluated by the session, and so cannot be part of an expression.
var sequenceFunctions = []string{"nextval", "currval", "setval", "lastval"}

func (b *Builder) rejectPostgresName(name string) {
	if slices.Contains(sequenceFunctions, name) {
		b.FailName(fault.UnknownFunction, "`"+name+"` must be the only column of a query, with PostgreSQL's arguments",
			"call it in a statement of its own, such as SELECT nextval('s')")
	}
	hint := "the manual's page on that dialect lists its functions"
	if slices.Contains(FunctionNames(), name) {
		hint = "write duckdb." + name + "(..) for the function of DuckDB's dialect, whose result can differ"
	}
	b.FailName(fault.UnknownFunction, "there is no function or operator `"+name+"` in PostgreSQL's dialect", hint)
}

func (b *Builder) rejectPostgresCall(name string, args []*plan.Expr) {
	var given []string
	for _, x := range args {
		given = append(given, string(pgTypeOf(x.Type)))
	}
	b.FailName(fault.UnknownFunction, "`"+name+"` is not supported for ("+strings.Join(given, ", ")+")", castHint)
}

// choosePostgresOverload follows PostgreSQL's rules. It returns nil if no overload matches, or several do.
func choosePostgresOverload(name string, given []pgType) *pgOverload {
	candidates := slices.DeleteFunc(slices.Clone(pgOverloads[name]), func(o *pgOverload) bool { return !o.accepts(given) })

	// An operator first assumes that an unknown operand has the type of the other.
	unknown := slices.Index(given, pgUnknown)
	if isOperator := !unicode.IsLetter(rune(name[0])); isOperator && len(given) == 2 && unknown >= 0 {
		for _, o := range candidates {
			if known := given[1-unknown]; o.parameters[0] == known && o.parameters[1] == known {
				return o
			}
		}
	}

	// Exact matches count most, and then conversions to preferred types.
	candidates = bestOverloads(candidates, len(given), func(i int, p pgType) bool { return p == given[i] })
	candidates = bestOverloads(candidates, len(given), func(i int, p pgType) bool {
		return p == given[i] || p == given[i].preferred()
	})

	// An unknown argument is text if possible. Otherwise all candidates must agree on its category.
	candidates = bestOverloads(candidates, len(given), func(i int, p pgType) bool { return given[i] == pgUnknown && p == "text" })
	candidates = bestOverloads(candidates, len(given), func(i int, p pgType) bool {
		disagrees := func(o *pgOverload) bool { return o.parameters[i].preferred() != p }
		return given[i] == pgUnknown && !slices.ContainsFunc(candidates, disagrees)
	})
	if len(candidates) != 1 {
		return nil
	}
	return candidates[0]
}

func (o *pgOverload) accepts(given []pgType) bool {
	if len(given) < len(o.parameters)-len(o.defaults) || len(given) > len(o.parameters) && !o.variadic {
		return false
	}
	for i, p := range o.parameters[:min(len(given), len(o.parameters))] {
		if p == "array" && !given[i].isArray() || p != "array" && p != "any" && !given[i].coercesTo(p) {
			return false
		}
	}
	return true
}

// bestOverloads returns the candidates with the most given arguments that satisfy a test.
func bestOverloads(candidates []*pgOverload, given int, test func(index int, parameter pgType) bool) (best []*pgOverload) {
	most := 0
	for _, o := range candidates {
		count := 0
		for i, p := range o.parameters {
			if i < given && test(i, p) {
				count++
			}
		}
		if count > most {
			best, most = nil, count
		}
		if count == most {
			best = append(best, o)
		}
	}
	return best
}
