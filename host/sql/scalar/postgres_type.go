// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/pgfunc"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A pgType is the name of a type in pg_type, or that name followed by [] for an array.
type pgType string

const (
	// pgUnknown is the type of NULL, a string literal or a parameter, until its context decides.
	pgUnknown pgType = "unknown"
	// pgRecord stands for structs, maps and nested lists, which few operations take.
	pgRecord pgType = "record"
)

// The decimal places of numerics for which PostgreSQL has no fixed number.
const (
	bareScale = 16
	// deviationScale holds PostgreSQL's digits of a standard deviation from 0.01 to 1e18.
	deviationScale = 20
	// floatScale holds the 15 digits of a float8 from 1e-8 to 1e16.
	floatScale = 22
	// parameterScale is a first choice. A statement is compiled again for an argument that needs more.
	parameterScale = 6
)

const microsecondDigits = 6

func paddedNumeric(scale int) plan.Type {
	return plan.Type{Type: decimalType(decimal.MaxPrecision, scale), Logical: plan.PaddedNumeric}
}

// pgTypes has the representation of each scalar type.
var pgTypes = map[pgType]plan.Type{
	"bool": {Type: boolType}, "int2": plan.TypeOf(types.I16), "int4": plan.TypeOf(types.I32), "int8": {Type: integerType},
	"numeric": paddedNumeric(bareScale), "float4": plan.TypeOf(types.F32), "float8": {Type: doubleType},
	"text": {Type: stringType}, "bytea": {Type: blobType}, "uuid": {Type: stringType, Logical: plan.UUID},
	"json": jsonType, "jsonb": {Type: stringType, Logical: plan.JSONB}, "bpchar": {Type: stringType, Logical: plan.Char},
	"date": plan.TypeOf(types.Date), "time": plan.TypeOf(types.Time), "interval": {Type: intervalType},
	"timestamp": {Type: datetimeType, Logical: plan.LocalTime}, "timestamptz": {Type: datetimeType, Logical: plan.Instant},
}

var pgScalars = map[types.Scalar]pgType{
	types.Bool: "bool", types.I8: "int2", types.U8: "int2", types.I16: "int2", types.U16: "int4", types.I32: "int4",
	types.U32: "int8", types.I64: "int8", types.U64: "numeric", types.Decimal: "numeric", types.F32: "float4",
	types.F64: "float8", types.String: "text", types.Bytes: "bytea", types.Date: "date", types.Time: "time",
	types.Interval: "interval", types.Datetime: "timestamptz", types.WideDatetime: "timestamptz",
}

// Each of these types converts implicitly to the later ones in its list. The last is preferred.
var (
	pgNumbers = []pgType{"int2", "int4", "int8", "numeric", "float4", "float8"}
	pgMoments = []pgType{"date", "timestamp", "timestamptz"}
)

func pgTypeOf(t plan.Type) pgType {
	switch {
	case t.IsList() && t.Item().IsScalar():
		return pgTypeOf(t.Element()) + "[]"
	case t.IsNested():
		return pgRecord
	case t.Logical == plan.Untyped:
		return pgUnknown
	}
	return cmp.Or(pgType(t.Refinement()), pgScalars[t.Scalar])
}

// element returns the type of the elements of an array, and any other type unchanged.
func (t pgType) element() pgType { return pgType(strings.TrimSuffix(string(t), "[]")) }

func (t pgType) isArray() bool  { return t != t.element() }
func (t pgType) isNumber() bool { return slices.Contains(pgNumbers, t) }
func (t pgType) isFloat() bool  { return t == "float4" || t == "float8" }
func (t pgType) isMoment() bool { return slices.Contains(pgMoments, t) }
func (t pgType) isJSON() bool   { return t == "json" || t == "jsonb" }

func (t pgType) representation() plan.Type {
	if t.isArray() {
		return plan.ListOf(pgTypes[t.element()])
	}
	return pgTypes[t]
}

// preferred returns the preferred type in the category of t, which identifies that category.
func (t pgType) preferred() pgType {
	switch {
	case t.isNumber():
		return "float8"
	case t.isMoment(), t == "time":
		return "timestamptz"
	case t == "bpchar", t.isName():
		return "text"
	}
	return t
}

// coercesTo reports whether PostgreSQL converts t implicitly.
func (t pgType) coercesTo(to pgType) bool {
	if t.isArray() && to.isArray() {
		return t.element().coercesTo(to.element())
	}
	if to.isOID() && (t.isOID() || t.isInteger()) || t.isName() && to == "text" {
		return true
	}
	for _, order := range [][]pgType{pgNumbers, pgMoments} {
		if i := slices.Index(order, t); i >= 0 {
			return slices.Contains(order[i:], to)
		}
	}
	return t == to || t == pgUnknown || t == "bpchar" && to == "text"
}

// ConvertsImplicitly reports whether PostgreSQL passes a value of one type for a parameter of another.
func ConvertsImplicitly(from, to plan.Type) bool {
	given, wanted := pgTypeOf(from), pgTypeOf(to)
	areTexts := given.preferred() == "text" && wanted.preferred() == "text"
	return given.coercesTo(wanted) || areTexts || given == "time" && wanted == "interval"
}

// assignsTo reports whether a value of type t can be written to a column without a cast.
func (t pgType) assignsTo(to pgType) bool {
	if t.isArray() && to.isArray() {
		return t.element().assignsTo(to.element())
	}
	if t.isOID() && to.isNumber() {
		return true
	}
	return t.coercesTo(to) || to.preferred() == "text" || t.preferred() == to.preferred() || t.isJSON() && to.isJSON()
}

func isChar(x *plan.Expr) bool { return x.Type.Logical == plan.Char }

func isPadded(x *plan.Expr) bool { return x.Type.Logical == plan.PaddedNumeric }

// paddedLike marks a numeric result as padded if one of the values that it is computed from is.
func paddedLike(result *plan.Expr, sources ...*plan.Expr) *plan.Expr {
	if result.Type.Leaf() == types.Decimal && slices.ContainsFunc(sources, isPadded) {
		return withLogical(result, plan.PaddedNumeric)
	}
	return result
}

// RejectInPostgres fails for something that is not known to give PostgreSQL's result.
func (b *Builder) RejectInPostgres(what, hint string) {
	b.Fail(fault.SQLUnsupported, what+" is not supported in PostgreSQL's dialect",
		cmp.Or(hint, "the manual's page on that dialect lists what is"))
}

// PostgresType returns the type that a cast or a column names in PostgreSQL's dialect. t is its
// meaning in DuckDB's, and names is as in ast.SQLExpr.TypeNames.
func (b *Builder) PostgresType(t plan.Type, names []string, spelling ast.TypeSpelling) plan.Type {
	catalogType, inCatalog := CatalogType(spelling)
	switch {
	case pgTypeOf(t) == pgRecord, len(names) == 0:
	case inCatalog && t.IsList() == catalogType.IsList():
		return catalogType
	case t.IsList() && spelling.Name != "CHAR":
		return plan.ListOf(b.PostgresType(t.Element(), names, spelling))
	case spelling.Name == "JSONB":
		return pgTypes["jsonb"]
	case spelling.Name == "CHAR" && t.IsScalar() && (spelling.Length > 0 || !spelling.HasLength):
		return pgTypes["bpchar"]
	case spelling.Name != "":
		b.RejectInPostgres("the type "+spelling.Name, "use text, varchar(n), bigint or a plain interval")
	case spelling.HasLength && (t.Scalar.Timestamp() || t.Scalar == types.Time): // PostgresPrecision rounds
	case spelling.HasLength && t.Scalar != types.String && spelling.Length < microsecondDigits,
		spelling.HasLength && spelling.Length == 0, strings.HasPrefix(names[0], "TIMESTAMP_"):
		b.RejectInPostgres("this length or precision", "remove it; times have microseconds")
	case names[0] == "INTEGER":
		return pgTypes["int4"]
	case names[0] == "NUMERIC":
		return pgTypes["numeric"]
	}
	return t
}

// PostgresNumber returns a numeric literal, which is an int4, an int8 or a numeric.
func (b *Builder) PostgresNumber(spelling string) *plan.Expr {
	n, err := strconv.ParseInt(spelling, 10, 64)
	switch {
	case err != nil:
		return b.pgNumericLiteral(spelling)
	case n == int64(int32(n)):
		return &plan.Expr{Op: plan.OpLiteral, Type: pgTypes["int4"], Int: n}
	}
	return plan.Integer(n)
}

func (b *Builder) pgNumericLiteral(text string) *plan.Expr {
	number, err := pgfunc.Normalize(text, "numeric", "")
	b.checkLiteral(err)
	whole, fraction, _ := strings.Cut(strings.TrimLeft(number, "-0"), ".")
	if len(whole)+len(fraction) > decimal.MaxPrecision {
		b.RejectInPostgres("a numeric of more than 38 digits", "for a float, write '1e100'::float8")
	}
	t := plan.Type{Type: decimalType(len(whole)+len(fraction), len(fraction))}
	return &plan.Expr{Op: plan.OpLiteral, Type: t, Text: number}
}

// checkLiteral reports an error of package pgfunc, which may be nil.
func (b *Builder) checkLiteral(err error) {
	failure, failed := errors.AsType[pgfunc.Error](err)
	switch {
	case !failed:
	case failure.Overflow:
		b.Fail(b.valueCode(fault.ValueRange), "the value is out of range", "use a wider type")
	default:
		b.Fail(b.valueCode(fault.ValueSyntax), failure.Text, "check the spelling of the value")
	}
}

// pgCommonType returns the type to which all values convert. It is text if none has a type.
func (b *Builder) pgCommonType(values []*plan.Expr) pgType {
	common := pgUnknown
	for _, x := range values {
		switch t := pgTypeOf(x.Type); {
		case t.coercesTo(common):
		case common.coercesTo(t):
			common = t
		case t.isName() && common.isName():
			common = "text"
		default:
			b.Fail(fault.SQLType, fmt.Sprintf("%s and %s have no common type", common, t), castHint)
		}
	}
	if common == pgUnknown {
		return "text"
	}
	return common
}

// PostgresUnify converts values to one type, as CASE, UNION and VALUES do.
func (b *Builder) PostgresUnify(values ...*plan.Expr) []*plan.Expr {
	common := b.pgCommonType(values)
	if common == pgRecord {
		return b.Unify(values...)
	}
	values = slices.Clone(values)
	b.withVectorLiterals(values)
	bounds := commonBounds(values)
	if len(values) > 1 && slices.ContainsFunc(values, isChar) { // equal results could differ in their spaces
		b.RejectInPostgres("combining a char(n) with other values", "cast it to text")
	}
	converted := make([]*plan.Expr, len(values))
	for i, x := range values {
		converted[i] = b.pgCoerce(x, common)
		if len(values) > 1 {
			converted[i] = b.withWholeDigits(converted[i])
		}
		converted[i] = withBounds(converted[i], bounds)
	}
	if slices.ContainsFunc(converted, isWide) {
		for i, x := range converted {
			converted[i] = b.withWidth(x, x.Type.Widened())
		}
	}
	if common.element() != "numeric" {
		return converted
	}

	// Numerics get the greatest scale, whereas in PostgreSQL each keeps its own.
	var wide plan.Type
	for _, x := range converted {
		leaf := x.Type.LeafType()
		switch {
		case x.Op == plan.OpNull:
		case wide.Scalar == types.Invalid:
			wide = plan.Type{Type: leaf, Logical: x.Type.Logical}
		case leaf.Scale != wide.Scale || isPadded(x):
			wide = plan.Type{Type: commonNumber(wide.Type, leaf), Logical: plan.PaddedNumeric}
		default:
			wide.Type = commonNumber(wide.Type, leaf)
		}
	}
	if wide.Scalar == types.Invalid {
		wide = pgTypes["numeric"]
	}
	if common.isArray() {
		wide = plan.ListOf(wide)
	}
	return b.castAll(converted, wide)
}

// RequireGroupable rejects, in PostgreSQL's dialect, values that can be equal although their stored
// forms differ. The jsonb documents 1.0 and 1 are an example.
func (b *Builder) RequireGroupable(values ...*plan.Expr) {
	for _, x := range values {
		if b.Dialect.Postgres && pgTypeOf(x.Type).element().isJSON() {
			b.RejectInPostgres("grouping or matching by "+string(pgTypeOf(x.Type)), "cast it to text, or use ->>")
		}
	}
}

// PostgresSortKey returns the value by which x is compared and sorted.
func (b *Builder) PostgresSortKey(x *plan.Expr) *plan.Expr {
	if pgTypeOf(x.Type) == "jsonb" {
		return b.Fold(b.SafeCall("sql_pg_jsonb_key", x))
	}
	if isChar(x) {
		return b.pgText(x)
	}
	b.RequireGroupable(x)
	return x
}
