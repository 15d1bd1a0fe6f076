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
)

// typeOf binds typeof(x). One of our types can stand for several of DuckDB, as BIGINT does for INTEGER and
// HUGEINT. The call is therefore rejected unless the type, or the way in which x is written, tells which.
func (c *clause) typeOf(call *ast.SQLExpr) *plan.Expr {
	if len(call.Args) != 1 {
		c.Fail(fault.SQLType, "typeof takes one argument", "write typeof(x)")
	}
	x := call.Args[0]
	value := c.expression(x)
	for x.Kind == ast.SQLOperator && x.Text == "negate" {
		x = x.Args[0]
	}
	t := value.Type
	isFlat := t.LeafType().IsScalar()
	written, isStored := x.TypeNames, false
	if x.Kind == ast.SQLColumn {
		written, isStored = c.typeNames[value.Column]
	}
	var name string // of the innermost elements, if it is not ours
	switch {
	case x.IsCall("array_value"), x.Type.Has(types.Array):
		c.Fail(fault.SQLUnsupported, "typeof of an array is not supported", "arrays are computed as lists; use len(x)")
	case x.Kind == ast.SQLNull:
		name = `"NULL"`
	case x.Kind == ast.SQLNumber && value.IsInteger() && value.Int == int64(int32(value.Int)):
		name = "INTEGER"
	case x.Kind == ast.SQLNumber && value.Is(types.Decimal) && !strings.Contains(x.Text, "."):
		name = "HUGEINT"
	case t.Logical == plan.Instant && isFlat:
		name = "TIMESTAMP WITH TIME ZONE"
	case len(written) > 0 && isFlat:
		if last := written[len(written)-1]; differsInDuckDB(last) {
			name = last
		}
	case (isStored || len(written) > 0) && !slices.ContainsFunc(written, differsInDuckDB):
	case x.IsCall("count", "count_star", "len", "length", "row_number", "rank", "dense_rank"):
	case x.Kind != ast.SQLNumber && (len(written) > 0 || t.Contains(standsForSeveral)):
		c.Fail(fault.SQLUnsupported, "typeof of this "+scalar.TypeName(t)+" is not supported",
			"DESCRIBE VIEW name shows the types of columns")
	}
	if name == "" {
		return plan.String(strings.ReplaceAll(scalar.TypeName(t), "REAL", "FLOAT"))
	}
	return plan.String(name + strings.Repeat("[]", t.Depth()))
}

// differsInDuckDB reports whether DuckDB prints an element of ast.SQLExpr.TypeNames instead of our name.
func differsInDuckDB(typeName string) bool { return typeName != "" && typeName != "NUMERIC" }

func standsForSeveral(t types.Type) bool {
	return t.Scalar.Integer() || t.Scalar == types.Decimal || t.Scalar.Timestamp() || t.IsTuple()
}
