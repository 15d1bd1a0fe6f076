// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// PostgresCast applies a written cast, or the conversion of a value that is assigned to a column.
// to is a result of PostgresType, and length that of a varchar or char, or 0.
func (b *Builder) PostgresCast(x *plan.Expr, to plan.Type, length int, assigned bool) *plan.Expr {
	target := pgTypeOf(to)
	switch {
	case assigned && target == pgRecord:
		return b.Cast(b.InferExactly(x, to), to)
	case assigned && to.Logical == plan.PaddedNumeric:
		return b.AssignBareNumeric(x, to, RoundNoise)
	case assigned:
		b.checkAssignable(x, to)
	}
	if b.MayOverflow(x) && x.Type.Identical(to) && !isPadded(x) { // later operations must keep the written type
		return b.beforeRounding(x, int(to.Scale))
	}
	if to.Bounds == plan.Vector || x.Type.Bounds != plan.FromOne && to.IsList() && !assigned {
		return b.pgCastVector(b.pgInfer(x, to), to)
	}
	x = b.pgFitCatalogType(b.pgCast(x, to), pgTypeOf(x.Type), assigned)
	if assigned || to.Has(types.WideDatetime) {
		x = b.withWidth(x, to.Type)
	}
	switch {
	case length > 0 && target == "bpchar":
		fitted := b.PostgresCast(x, pgTypes["text"], length, assigned)
		return withLogical(b.Function("rpad", fitted, plan.Integer(int64(length)), plan.String(" ")), plan.Char)
	case length == 0 || target.element() != "text":
		return x
	}
	return b.pgEach(x, func(x *plan.Expr) *plan.Expr {
		if assigned {
			return b.Fold(b.Call("sql_pg_varchar", x, plan.Integer(int64(length))))
		}
		return b.Function("left", x, plan.Integer(int64(length)))
	})
}

func (b *Builder) checkAssignable(x *plan.Expr, to plan.Type) {
	from, target := pgTypeOf(x.Type), pgTypeOf(to)
	if !from.assignsTo(target) {
		b.Fail(fault.SQLType, fmt.Sprintf("a column of type %s cannot take a value of type %s", target, from), castHint)
	}
}

// PostgresPrecision rounds a result of PostgresCast if its type was written like timestamp(3).
func (b *Builder) PostgresPrecision(x *plan.Expr, spelling ast.TypeSpelling) *plan.Expr {
	if !spelling.HasLength || spelling.Length >= microsecondDigits || !x.Type.Narrowed().Has(types.Datetime, types.Time) ||
		pgTypeOf(x.Type) == pgRecord {
		return x
	}
	return b.pgEach(x, func(x *plan.Expr) *plan.Expr { return b.pgRoundTime(x, spelling.Length) })
}

// pgEach applies a conversion to a scalar, or to each element of an array.
func (b *Builder) pgEach(x *plan.Expr, convert func(*plan.Expr) *plan.Expr) *plan.Expr {
	if isList(x) {
		return b.transform(x, convert)
	}
	return convert(x)
}

// pgCoerce is pgCast for a type without digits or a length.
func (b *Builder) pgCoerce(x *plan.Expr, to pgType) *plan.Expr {
	return b.pgCast(x, to.representation())
}

// pgCast converts x. If to is a padded numeric, the result has a scale that loses no digits of x.
// A timestamp gets the width that its value needs, whichever to has.
func (b *Builder) pgCast(x *plan.Expr, to plan.Type) *plan.Expr {
	x = b.pgInfer(x, to)
	to = asWideAs(to, x)
	from, target := pgTypeOf(x.Type), pgTypeOf(to)
	bare := to.Logical == plan.PaddedNumeric
	switch {
	case isNull(x) && bare && !to.IsList(): // it must not raise the scale of another operand
		return plan.Null(plan.Type{Type: decimalType(1, 0)})
	case isNull(x):
		return plan.Null(to)
	case x.Type.Identical(to), bare && from == target && x.Type.Leaf() == types.Decimal:
		return x
	case from == pgRecord && target.isJSON():
		return b.pgCast(b.pgToJSON(x), to)
	case x.Is(types.Struct) && target == "text" && b.ReadsOnlyCatalog():
		return b.pgRowText(x)
	case from == pgRecord, target == pgRecord: // rejected below
	case from == pgUnknown && b.Dialect.LiteralZone != "":
		defer func(outer string) { b.Dialect.Zone = outer }(b.Dialect.Zone)
		b.Dialect.Zone = b.Dialect.LiteralZone
		return b.pgInput(x, to)
	case from == "text", from == pgUnknown:
		return b.pgInput(x, to)
	case target == "text":
		return b.pgText(x)
	case target == "bpchar":
		return withLogical(b.pgText(x), plan.Char)
	case from == "bpchar":
		return b.pgInput(x, to)
	case from.isArray() && target.isArray():
		return b.transform(x, func(element *plan.Expr) *plan.Expr { return b.pgCast(element, to.Element()) })
	case x.Type.Logical.IsCatalog(), to.Logical.IsCatalog():
		return b.pgCastCatalog(x, to)
	case from.isNumber() && target.isNumber():
		return b.pgCastNumber(x, to)
	case from == target, from == "jsonb" && target == "json":
		return withLogical(x, to.Logical)
	case from == "json" && target == "jsonb", from == "jsonb" && target.isFloat():
		return b.pgInput(x, to)
	case from == "jsonb" && target.isNumber():
		return b.pgCast(b.pgInput(x, pgTypes["numeric"]), to)
	case from == "jsonb" && target == "bool":
		return b.let(x, func(x *plan.Expr) *plan.Expr {
			isOther := b.Operator("!=", b.Call("sql_pg_json_typeof", x), plan.String("boolean"))
			return b.pgFailIf(isOther, "the jsonb value is not a boolean", b.pgInput(x, to))
		})
	case from == "time" && target == "interval":
		return b.pgInput(b.pgText(x), to)
	case from == "bool" && target == "int4", from == "int4" && target == "bool":
		return b.Cast(x, to)
	case from.isMoment() && target == "timestamptz": // moments convert by way of the session's local time
		return b.pgInstant(b.pgLocal(x))
	case from.isMoment() && target == "timestamp":
		return b.pgLocal(x)
	case isTimestamp(x) && target == "time":
		return b.nullIfInfinite(x, func(x *plan.Expr) *plan.Expr { return b.Cast(b.pgLocal(x), to) })
	case from.isMoment() && target == "date":
		return b.Cast(b.pgLocal(x), to)
	}
	b.RejectInPostgres(fmt.Sprintf("a cast from %s to %s", from, target), "")
	return nil
}

// pgInfer sets the type of x if it is a parameter without one. It returns other values unchanged.
func (b *Builder) pgInfer(x *plan.Expr, to plan.Type) *plan.Expr {
	if !isUntypedParameter(x) {
		return x
	}
	if to.Logical.IsAlias() { // clients send the name
		to = pgType(strings.Replace(string(pgTypeOf(to)), string(to.Refinement()), "text", 1)).representation()
	}
	if b.Dialect.WideTimestamps() {
		to = widened(to)
	}
	if p := &b.env.AdHoc.Parameters[x.Int]; p.Type.Scalar == types.Invalid {
		p.Type = withParameterScale(to.Type)
		p.Refinement = to.Refinement()
		p.MayBeBytes = false
	}
	return b.PostgresParameter(int(x.Int) + 1)
}

func withParameterScale(t types.Type) types.Type {
	switch {
	case t.IsList():
		return types.ListOf(withParameterScale(t.Item()))
	case t.Scalar == types.Decimal:
		return paddedNumeric(parameterScale).Type
	}
	return t
}

// PostgresParameter is Parameter, with the logical type that the client has declared or that was inferred.
func (b *Builder) PostgresParameter(number int) *plan.Expr {
	x := b.Parameter(number)
	p := b.env.AdHoc.Parameters[number-1]
	refined := pgTypes[pgType(p.Refinement)]
	switch {
	case b.fallback(x).Leaf() == types.Decimal:
		return b.pgInfer(x, plan.Type{Type: p.Fallback})
	case x.Type.Leaf() == types.Decimal:
		return withLogical(x, plan.PaddedNumeric)
	case refined.Scalar != x.Type.Narrowed().Leaf():
		return x
	case refined.Scalar == types.String: // the argument need not be valid or canonical
		return b.pgEach(x, func(x *plan.Expr) *plan.Expr { return b.pgInput(x, refined) })
	}
	return withLogical(x, refined.Logical)
}

func (b *Builder) pgCastNumber(x *plan.Expr, to plan.Type) *plan.Expr {
	from, bare := pgTypeOf(x.Type), to.Logical == plan.PaddedNumeric
	switch {
	case from.isFloat() && to.Scalar == types.Decimal:
		digits := b.pgFormat(x, string(from)+" numeric")
		if bare && digits.Op != plan.OpLiteral {
			return b.Cast(digits, paddedNumeric(floatScale))
		}
		return b.pgInput(digits, to)
	case bare:
		return b.Cast(x, plan.Type{Type: exactDecimal(x)})
	case from == "float8" && to.Scalar == types.F32:
		return b.Cast(b.Call("sql_pg_real", x, floatLiteral(0, types.F64)), to)
	case from == "numeric" && to.Scalar.Float(): // dividing by a power of ten would round twice
		return b.Cast(b.fullText(x), to)
	}
	return b.Cast(b.beforeRounding(x, int(to.Scale)), to)
}

// pgInput reads text by the input syntax of a type. An invalid literal fails the statement.
func (b *Builder) pgInput(text *plan.Expr, to plan.Type) *plan.Expr {
	text = withLogical(text, plan.Plain)
	target, bare := pgTypeOf(to), to.Logical == plan.PaddedNumeric
	var normal *plan.Expr
	switch {
	case target == "text":
		return text
	case target == "bpchar":
		return withLogical(text, plan.Char)
	case target.isArray():
		return b.pgArrayInput(text, to.Element())
	case to.Logical.IsCatalog():
		return b.pgCatalogInput(text, to)
	case text.Op != plan.OpLiteral:
		normal = b.Call("sql_pg_input", text, plan.String(string(target)), plan.String(b.Dialect.Zone))
	case bare:
		return b.pgNumericLiteral(text.Text)
	default:
		spelling, err := pgfunc.Normalize(text.Text, string(target), b.Dialect.Zone)
		b.checkLiteral(err)
		normal = plan.String(spelling)
	}

	// The normalized text means the same in DuckDB's dialect.
	switch {
	case to.Scalar == types.String:
		return withLogical(normal, to.Logical)
	case target == "bytea":
		return b.Fold(b.SafeCall("hex_decode", normal))
	case bare:
		return b.pgBareNumeric(normal, RoundNoise)
	case b.Dialect.WideTimestamps() && (normal.Op != plan.OpLiteral || isOutOfRange(normal, types.Datetime)):
		to = widened(to)
	}
	return b.Cast(normal, to)
}

func (b *Builder) pgArrayInput(text *plan.Expr, element plan.Type) *plan.Expr {
	texts := b.Call("sql_pg_array_input", text)
	if text.Op != plan.OpLiteral || element.Logical != plan.PaddedNumeric {
		return b.transform(texts, func(x *plan.Expr) *plan.Expr { return b.pgInput(x, element) })
	}

	// The digits of a literal determine the scale of its numerics.
	numbers, err := pgfunc.ParseArray(text.Text)
	b.checkLiteral(err)
	scales := map[uint8]bool{}
	exact := plan.Type{Type: decimalType(decimal.MaxPrecision, 0)}
	for _, number := range numbers {
		if number != nil {
			scale := b.pgNumericLiteral(*number).Type.Scale
			scales[scale] = true
			exact.Scale = max(exact.Scale, scale)
		}
	}
	array := b.pgArrayInput(text, exact)
	if len(scales) > 1 {
		return withLogical(array, plan.PaddedNumeric)
	}
	return array
}

// plainText returns the text that DuckDB's dialect gives a scalar.
func (b *Builder) plainText(x *plan.Expr) *plan.Expr {
	if precision, scale := x.Type.Digits(); x.Is(types.Decimal) && precision == scale {
		// That dialect omits the zero before the point if the type has no whole digit.
		return b.Function("regexp_replace", b.Cast(x, pgTypes["text"]), plan.String(`^(-?)\.`), plan.String(`\10.`))
	}
	return b.Cast(x, pgTypes["text"])
}

// pgFormat prints a scalar in a format of the kernel sql_pg_output.
func (b *Builder) pgFormat(x *plan.Expr, format string) *plan.Expr {
	return b.Fold(b.Call("sql_pg_output", b.plainText(x), plan.String(format), plan.String(b.Dialect.Zone)))
}

// pgText is a cast to text.
func (b *Builder) pgText(x *plan.Expr) *plan.Expr {
	switch t := pgTypeOf(x.Type); {
	case t == pgUnknown, t == pgRecord:
		return b.pgCoerce(x, "text")
	case isChar(x):
		return b.Function("rtrim", b.pgOutput(x), plan.String(" "))
	case isPadded(x):
		b.RejectInPostgres("the text of a numeric without fixed decimal places", "cast it to numeric(p,s) first")
	case b.MayOverflow(x):
		return b.fullText(x)
	case x.Type.Bounds == plan.Vector:
		return b.pgVectorText(x)
	case x.Type.Logical.IsAlias() && !t.isArray():
		return b.catalogCall(string(t)+"out", x)
	case t.isArray():
		return b.pgJoin("{", ",", "}", x, func(element *plan.Expr) *plan.Expr {
			return plan.Coalesce(b.SafeCall("sql_pg_array_element", b.pgOutput(element)), plan.String("NULL"))
		})
	case t == "interval" && b.Dialect.ISOIntervals:
		return b.pgFormat(x, "iso interval")
	case t.isFloat(), t == "timestamptz", t == "interval", x.Is(types.WideDatetime):
		return b.pgFormat(x, string(t))
	case t == "bytea":
		return b.Operator("||", plan.String(`\x`), b.SafeCall("hex_encode", x))
	}
	return b.plainText(x)
}

// pgOutput returns the text that a client sees. It differs from pgText for booleans and char(n).
func (b *Builder) pgOutput(x *plan.Expr) *plan.Expr {
	if isChar(x) {
		return withLogical(x, plan.Plain)
	}
	if x.Is(types.Bool) {
		return b.Function("left", b.plainText(x), plan.Integer(1))
	}
	return b.pgText(x)
}

// pgJoin prints the elements of a list between brackets.
func (b *Builder) pgJoin(opening, separator, closing string, list *plan.Expr, text func(*plan.Expr) *plan.Expr) *plan.Expr {
	joined := b.SafeCall("join", b.transform(list, text), plan.String(separator))
	return b.Operator("||", plan.String(opening), joined, plan.String(closing))
}

// pgLocal returns a date, timestamp or timestamptz as a timestamp in the session's zone.
func (b *Builder) pgLocal(x *plan.Expr) *plan.Expr {
	switch {
	case pgTypeOf(x.Type) == "timestamptz" && b.Dialect.Zone != "":
		return b.Fold(b.toLocal(withLogical(x, plan.Instant), plan.String(b.Dialect.Zone)))
	case b.needsWidth(x):
		return b.Cast(x, widened(pgTypes["timestamp"]))
	}
	return b.Cast(x, pgTypes["timestamp"])
}

// pgInstant returns the timestamptz for a timestamp in the session's zone.
func (b *Builder) pgInstant(local *plan.Expr) *plan.Expr {
	if b.Dialect.Zone == "" {
		return withLogical(local, plan.Instant)
	}
	return b.Fold(b.fromLocal(local, plan.String(b.Dialect.Zone)))
}

// pgFailIf returns result, and fails the rows that satisfy a condition.
func (b *Builder) pgFailIf(condition *plan.Expr, message string, result *plan.Expr) *plan.Expr {
	if b.Fold(condition).IsBool(false) {
		return result
	}
	failure := raise(b, []*plan.Expr{plan.String(message)})
	return plan.Case(condition, b.Cast(failure, result.Type), result)
}
