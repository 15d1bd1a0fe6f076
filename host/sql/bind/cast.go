// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

var logicalTypes = map[string]plan.Logical{
	"JSON": plan.JSON, "UUID": plan.UUID, "TIMESTAMPTZ": plan.Instant,
	"TIMESTAMP": plan.LocalTime, "TIMESTAMP_S": plan.LocalTime, "TIMESTAMP_MS": plan.LocalTime,
}

// castTarget returns the type of a cast, with the logical types of its parts.
func castTarget(e *ast.SQLExpr) plan.Type {
	names := e.TypeNames
	var refine func(t types.Type) plan.Type
	refine = func(t types.Type) (refined plan.Type) {
		switch {
		case t.Scalar == types.Map:
			names = names[1:]
			refined = refine(t.Item())
		case t.IsList():
			refined = refine(t.Item())
		case t.Scalar == types.Struct:
			members := make([]plan.Type, len(t.Members))
			for i, member := range t.Members {
				members[i] = refine(member.Type)
			}
			refined = plan.StructOf(make([]string, len(members)), members)
		default:
			refined.Logical = logicalTypes[names[0]]
			names = names[1:]
		}
		refined.Type = t
		return refined
	}
	return refine(e.Type)
}

func (c *clause) cast(e *ast.SQLExpr) *plan.Expr {
	if e.Spelling.Enum != "" {
		c.Fail(fault.SQLUnsupported, "an enum is not supported in DuckDB's dialect", "use VARCHAR")
	}
	if e.Text == sqlapi.AssignmentCast && sqlapi.IsBareNumeric(e.Type, e.TypeNames) {
		return c.CastBareNumeric(c.expression(e.Args[0]), castTarget(e))
	}
	convert := c.Cast
	if e.Text == "try_cast" {
		convert = c.TryCast
	} else if isBareNumericParameter(e) && e == c.storedOperand {
		convert = c.CastKeepingNonzero
	}
	if e.Text == sqlapi.AssignmentCast && keepsMoreDigits(e.Type.LeafType()) {
		c.storedOperand = e.Args[0]
	}
	x := c.expression(e.Args[0])
	if converted := c.aliasCast(e, x); converted != nil {
		return converted
	}
	if e.Text != "try_cast" {
		x = c.InferExactly(x, castTarget(e))
	} else {
		x = c.InferExactly(x, plan.TypeOf(types.String))
	}
	if e.Text == sqlapi.AssignmentCast {
		x = c.PostgresLiteral(x, e.Type)
	}
	if date := scalar.RecastDate(x); date != nil && e.Type.Equal(x.Type.Type) {
		return date
	}
	c.checkPrecision(e.TypeNames, e.Span)
	value := convert(x, castTarget(e))
	if e.Type.Scalar == types.Datetime && strings.HasPrefix(e.TypeNames[0], "TIMESTAMP_") {
		return c.Function(strings.ToLower(e.TypeNames[0]), value) // it rounds to that precision
	}
	if e.Text == sqlapi.AssignmentCast { // a stored char(n) keeps its padding
		return value
	}
	return c.withoutOrigin(value)
}

// placeholderCast binds a cast to a type that has no values. In a query of the catalog, only the rows in which
// the operand is not null fail.
func (c *clause) placeholderCast(e *ast.SQLExpr) *plan.Expr {
	name, null := e.Spelling.Placeholder, plan.Null(plan.Type{Type: e.Type})
	switch {
	case e.Args[0].Kind == ast.SQLNull:
		return null
	case !c.ReadsOnlyCatalog():
		c.Fail(fault.SQLUnsupported, "the type "+name+" is not supported", "use TEXT, or for a time TIME or TIMESTAMPTZ")
	}
	isPresent := plan.IsNotNull(c.PostgresUnify(c.expression(e.Args[0]))[0])
	failure := c.CatalogFunction(sqlapi.RejectValue, plan.OnlyIf(isPresent, plan.String(name)))
	return c.PostgresCast(failure, null.Type, 0, false)
}

// isBareNumericParameter reports whether a cast is $1::NUMERIC, perhaps with other casts in between. Drivers
// write that to state a type, and do not expect its fixed scale.
func isBareNumericParameter(cast *ast.SQLExpr) bool {
	operand := cast.Args[0]
	for operand.Kind == ast.SQLCast {
		operand = operand.Args[0]
	}
	return operand.Kind == ast.SQLParameter && sqlapi.IsBareNumeric(cast.Type, cast.TypeNames)
}

// keepsMoreDigits reports whether a column of type t can hold more decimal places than a bare NUMERIC.
func keepsMoreDigits(t types.Type) bool {
	const bareScale = 3
	return t.Scalar.Float() || t.Scalar == types.Decimal && t.Scale > bareScale
}

// checkPrecision rejects a type of more than 38 digits. PostgreSQL's dialect rejects only such values.
func (b *Binder) checkPrecision(typeNames []string, span fault.Span) {
	if !b.Dialect.Postgres && slices.Contains(typeNames, ast.WideNumeric) {
		b.FailAt(span, fault.SyntaxNumber, "the precision of a DECIMAL must be from 1 to 38",
			"DECIMAL(12, 2) has 12 digits, of which 2 follow the point")
	}
}
