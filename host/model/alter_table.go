// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// alterColumns applies ADD COLUMN, ALTER COLUMNS or REFRESH, and reports whether the operation is one of them.
func (c *candidate) alterColumns(a *alteration) bool {
	table, ok := a.def.(*ast.CreateTable)
	switch {
	case ok && a.op.Verb == ast.AddColumn:
		a.addColumn(table, a.op.Value.(ast.AddedColumn))
		c.recordAddedColumn(a)
	case ok && a.op.Verb == ast.AlterColumns:
		c.redefineColumns(a, table, a.op.Value.(ast.Redefinition))
	case ok && a.op.Verb == ast.RefreshColumns:
		c.refreshColumns(a, table)
	default:
		return false
	}
	c.views.NoteStatement(c.now.Ref(table), true)
	return true
}

func (a *alteration) addColumn(table *ast.CreateTable, added ast.AddedColumn) {
	name := added.Column.Name.Text
	switch {
	case astutil.FindName(table.Columns, name, func(c ast.TableColumn) string { return c.Name.Text }) >= 0:
		a.fail(fault.SQLName, "already has the column `"+name+"`",
			"to change a column, DROP and CREATE the table in one transaction, or use nervix apply")
	case added.Column.NotNull:
		a.fail(fault.SQLUnsupported, "cannot get a NOT NULL column, because earlier records may lack it", "remove NOT NULL")
	case added.Column.Computed != nil && len(table.Key) > 0:
		a.fail(fault.SQLUnsupported, "cannot get a computed column, because its stored rows lack it", "compute it in a view")
	default:
		table.Text.Value = withColumnText(table.Text.Value, added.Text.Value)
		a.redeclare(table, table.Inferred)
	}
}

// withColumnText appends a declaration to a list of columns in parentheses. It keeps comments and line breaks.
func withColumnText(list, column string) string {
	body := strings.TrimSuffix(list, ")")
	content := strings.TrimRight(body, " \t\r\n")
	lastLine := content[strings.LastIndexByte(content, '\n')+1:]
	if strings.Contains(lastLine, "--") || strings.Contains(lastLine, "//") { // a comment may hide the rest of the line
		content = body
	}
	return strings.TrimSuffix(content, ",") + ", " + column + body[len(content):] + ")"
}

// redeclare derives the columns of a table again from its text and its source, which may be nil.
func (a *alteration) redeclare(table *ast.CreateTable, source *descriptor.SourceTable) {
	tree, errs := parse.Statement(print.Statement(table))
	if len(errs) == 0 {
		declared := astutil.CloneWithoutSpans(tree.(ast.Definition)).(*ast.CreateTable)
		table.Columns, table.Key, table.Text = declared.Columns, declared.Key, declared.Text
		table.ForeignKeys, table.KeyName = declared.ForeignKeys, declared.KeyName
		table.Checks, table.Uniques = declared.Checks, declared.Uniques
		if source != nil {
			table, errs = infer.WithInferred(table, source)
		}
	}
	if len(errs) > 0 {
		a.fail(errs[0].Code, "cannot be altered: "+errs[0].Message, errs[0].Hint)
		return
	}
	a.def = table
}

// refreshColumns appends the columns that the source has gained. The others keep their order and types.
func (c *candidate) refreshColumns(a *alteration, table *ast.CreateTable) {
	if table.Like == nil {
		a.fail(fault.SQLSource, "declares its columns, so there are none to refresh",
			"use ADD COLUMN, or declare the table with LIKE SOURCE")
		return
	}
	if newest, ok := a.op.Value.(ast.ModuleRef); ok && table.Decode.Protobuf != nil {
		table.Decode.Protobuf.Version.Number = newest.Version.Number
	}
	if table.Inferred == nil || !c.now.HasDependencies(table) { // inferColumns will ask the source
		return
	}
	newest, errs := c.describeTable(table)
	if errs != nil {
		a.fail(errs[0].Code, "cannot be refreshed: "+errs[0].Message, "fix the cause, or use ADD COLUMN")
	}
	if newest == nil {
		return
	}
	merged := *newest
	merged.Columns, merged.Key = slices.Clone(table.Inferred.Columns), table.Inferred.Key
	for _, column := range newest.Columns {
		if infer.FindColumn(table.Inferred.Columns, column.Name) < 0 {
			merged.Columns = append(merged.Columns, column)
		}
	}
	a.redeclare(table, &merged)
}

// widensSchema reports whether a changed definition is a schema of a table that only gains columns, and concerns
// only the operators downstream of that table. A table with a key can share its ingestor with others.
func (c *candidate) widensSchema(def ast.Definition) bool {
	ref, owner := c.now.Ref(def), ast.OwnerOf(def).In(c.domain)
	table, ok := c.now.Find(owner).(*ast.CreateTable)
	return ok && len(table.Key) == 0 && ref.Kind == ident.KindSchema && !c.rewritten(ref) &&
		c.sqlDomain().OnlyGainsColumns(owner) && !c.isSharedSchema(ref)
}
