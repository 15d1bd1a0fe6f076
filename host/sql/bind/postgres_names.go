// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

// defaultName returns the name of a selected column without an alias. position counts from 1.
func (b *Binder) defaultName(e *ast.SQLExpr, position int) string {
	if !b.postgres() && !b.Dialect.Postgres {
		return "col" + strconv.Itoa(position)
	}
	for b.Dialect.Postgres && e.IsCall("list_slice") {
		e = e.Args[0]
	}
	name, _ := postgresName(e)
	if b.Dialect.Postgres && e.Kind == ast.SQLCall && e.Callee.Text == "" {
		name = cmp.Or(reducedNames[name], name)
	} else if b.Dialect.Postgres && name == "json" && e.Spelling.Name == "JSONB" {
		name = "jsonb"
	}
	if b.Dialect.Postgres && name == "text" && e.Kind == ast.SQLCast && e.Spelling.HasLength {
		name = "varchar"
	}
	return cmp.Or(name, "?column?")
}

// reducedNames has the names of columns for the forms that the parser reduces to another call.
var reducedNames = map[string]string{"strpos": "position", "now": "current_timestamp", "pow": "?column?"}

// valuesName returns the name of the column of VALUES with an index.
func (b *Binder) valuesName(index int) string {
	if b.Dialect.Postgres || b.postgres() && !b.env.AdHoc.ForWrite {
		return "column" + strconv.Itoa(index+1)
	}
	return "col" + strconv.Itoa(index)
}

// postgresName returns the name that PostgreSQL derives from an expression, or "". A strong name is kept by a
// cast or CASE around it. e may be nil.
func postgresName(e *ast.SQLExpr) (name string, strong bool) {
	inherit := func(inner *ast.SQLExpr, otherwise string) (string, bool) {
		if name, strong := postgresName(inner); strong {
			return name, true
		}
		return otherwise, false
	}
	switch {
	case e == nil:
	case e.Kind == ast.SQLColumn:
		return lastName(e).Text, true
	case e.Kind == ast.SQLCall:
		name = postgresCallName(e)
		return name, name != ""
	case e.Kind == ast.SQLCast:
		return inherit(e.Args[0], postgresTypeName(e))
	case e.Kind == ast.SQLInterval:
		return "interval", false
	case e.Kind == ast.SQLSubquery && e.Text != "scalar":
		return e.Text, true
	case e.Kind == ast.SQLSubquery && len(e.Query.Selects[0].Items) > 0:
		item := e.Query.Selects[0].Items[0]
		name, _ = postgresName(item.Expr)
		return cmp.Or(item.Alias.Text, name), true
	case e.Kind != ast.SQLOperator:
	case e.Text == "case", e.Text == "simple case":
		return inherit(e.Args[len(e.Args)-1], "case")
	case e.Text == "list":
		return "array", true
	case e.Text == "index" && e.Args[1].Kind == ast.SQLString && e.Args[1].Span.End() == e.Span.End():
		return e.Args[1].Text, true // (x).name
	case e.Text == "index":
		return postgresName(e.Args[0])
	}
	return "", false
}

func postgresCallName(e *ast.SQLExpr) string {
	name := strings.TrimPrefix(strings.ToLower(cmp.Or(e.Callee.Text, e.Text)), ast.UDFPrefix)
	switch {
	case name == "trim":
		return "btrim"
	case e.Callee.Text == "" && name == "date_part":
		return "extract"
	case e.Callee.Text == "" && strings.HasPrefix(name, "json_extract"): // the operators -> and ->>
		return ""
	}
	return name
}

var postgresTypeNames = map[types.Scalar]string{
	types.Bool: "bool", types.I16: "int2", types.I32: "int4", types.I64: "int8", types.F32: "float4",
	types.F64: "float8", types.Decimal: "numeric", types.String: "text", types.Bytes: "bytea",
	types.Datetime: "timestamp", types.Date: "date", types.Time: "time", types.Interval: "interval",
	types.WideDatetime: "timestamp",
}

// postgresTypeName returns the name of the type of a cast, or of its elements.
func postgresTypeName(e *ast.SQLExpr) string {
	if e.Spelling.Placeholder != "" {
		return strings.ToLower(e.Spelling.Placeholder)
	}
	if e.Spelling.Enum != "" {
		return ast.LastPart(string(e.Spelling.Enum))
	}
	switch name := cmp.Or(e.TypeNames...); name {
	case "JSON", "UUID", "TIMESTAMPTZ":
		return strings.ToLower(name)
	case "INTEGER":
		return "int4"
	}
	if _, inCatalog := scalar.CatalogType(e.Spelling); inCatalog {
		return strings.ToLower(strings.Trim(e.Spelling.Name, `"`))
	}
	if e.Spelling.Name == "CHAR" {
		return "bpchar"
	}
	return postgresTypeNames[e.Type.Leaf()]
}
