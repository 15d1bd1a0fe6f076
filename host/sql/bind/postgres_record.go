// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// recordColumns binds one of parse.RecordFunctions in FROM. It has a row for a JSON object, or for
// each object of an array.
func (c *clause) recordColumns(e *ast.SQLExpr) (columns []binding) {
	if len(e.Args) < 2 || isColumnDefinition(e.Args[0]) || !isColumnDefinition(e.Args[1]) {
		c.Fail(fault.SQLType, e.Text+" takes one document, and needs the types of its columns",
			"write "+e.Text+"(document) AS r(id int, name text)")
	}
	typeName, function, _ := strings.Cut(e.Text, "_")
	document := c.expression(e.Args[0])
	var objects *plan.Expr
	if function == "to_recordset" {
		objects = c.PostgresFunction(typeName+"_array_elements", document)
	} else {
		objects = c.PostgresSingleDocument(typeName, document)
	}
	object := c.zipWith(0, objects)
	for _, definition := range e.Args[1:] {
		columns = c.appendColumn(columns, binding{name: definition.Args[0].Text, value: c.recordField(object, definition)})
	}
	return columns
}

func isColumnDefinition(e *ast.SQLExpr) bool {
	return e.Kind == ast.SQLCast && e.Args[0].Kind == ast.SQLString && e.Args[0].Implied
}

// recordField reads a member of an object as the type of its column. Unlike a cast, it cuts no text.
func (c *clause) recordField(object *plan.Expr, definition *ast.SQLExpr) *plan.Expr {
	defer c.At(definition.Span)()
	spelling := definition.Spelling
	if spelling.Enum != "" || spelling.Placeholder != "" {
		c.RejectInPostgres("this type in a column definition", "write text, and cast the column")
	}
	to := c.PostgresType(castTarget(definition), definition.TypeNames, spelling)
	text := c.PostgresRecordField(object, definition.Args[0].Text, to)
	value := c.PostgresCast(text, to, 0, false)
	if spelling.Length > 0 && to.Leaf() == types.String {
		value = c.PostgresCast(value, to, spelling.Length, true)
	}
	return c.PostgresPrecision(value, spelling)
}
