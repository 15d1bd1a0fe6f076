// SPDX-License-Identifier: Apache-2.0

package ddl

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// checkGenerated rejects a change of column i that a generated column does not allow.
func (r *Rewrite) checkGenerated(i int, c ast.TableChange) error {
	if r.table.Columns[i].GeneratedText != "" && (c.Action == ast.SetColumnDefault || c.Using != "") {
		return errorAt(c.Name.Span, fault.SyntaxUnexpected, "a generated column takes no DEFAULT or USING", "")
	}
	if c.Action != ast.DropColumn && c.Action != ast.SetColumnType {
		return nil
	}
	for _, column := range r.table.Columns {
		if r.mentions(columnsIn(column.GeneratedText), i) {
			return errorAt(c.Name.Span, fault.ObjectReferenced, "the generated column `"+column.Name.Text+"` reads this column",
				"drop that first")
		}
	}
	return nil
}

// columnsIn returns the columns in the SQL of a constraint or generated column, with their positions in that.
// text may be empty.
func columnsIn(text string) (names []ast.SQLName) {
	if text == "" {
		return nil
	}
	const head = "CREATE TABLE t (CHECK ("
	stmt, _ := parse.Statement(head + text + "))") // the text was parsed in such a place before
	var schemas []*ast.SQLExpr
	ast.InspectSQL(stmt.(*ast.CreateTable).Checks[0].Condition, func(node any) bool {
		e, ok := node.(*ast.SQLExpr)
		switch {
		case !ok:
		case e.CallQualifier() != "":
			schemas = append(schemas, e.Args[0])
		case e.Kind == ast.SQLColumn && !slices.Contains(schemas, e):
			name := e.Names[0]
			name.Span.Offset -= len(head)
			names = append(names, name)
		}
		return true
	})
	return names
}
