// SPDX-License-Identifier: Apache-2.0

package desired

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// alterWritable returns the ALTER TABLE that turns a writable table into the definition of the file, or
// refuses the plan. Other objects are dropped and created again, but that would delete its rows.
// The result has no operations if only the spelling differs.
func (p *planning) alterWritable(old, want *ast.CreateTable) *ast.Alter {
	alter := &ast.Alter{Node: want.Node, Kind: ident.KindTable, Name: want.Name}
	columns := want.DeclaredColumns()
	kept := min(len(columns), len(old.DeclaredColumns()))
	possible := true
	for _, column := range columns[kept:] {
		added := ast.AddedColumn{Column: column, Text: ast.SQLText{Value: want.Text.At(column.Span), Span: column.Span}}
		alter.Ops = append(alter.Ops, ast.AlterOp{Verb: ast.AddColumn, Value: added})
		possible = possible && !column.NotNull && column.Default == nil
	}
	if old.Parallelism.Count() != want.Parallelism.Count() {
		alter.Ops = append(alter.Ops, ast.AlterOp{Verb: ast.SetParallelism, Value: want.Parallelism})
	}
	if !old.Retention.Equal(want.Retention) {
		retention := cmp.Or(want.Retention, new(ast.Retention))
		alter.Ops = append(alter.Ops, ast.AlterOp{Node: retention.Node, Verb: ast.SetRetention, Value: *retention})
	}
	if old.Retention != nil && want.Retention == nil { // the model takes an ALTER as deliberate, and does not warn
		p.Warnings = append(p.Warnings, model.RetentionEnded(ident.KindTable, want.DefName(), want.Name.Span))
	}

	// Without those changes, the two must be the same.
	reduced := *want
	reduced.Columns = slices.Concat(columns[:kept], want.Columns[len(columns):])
	reduced.Parallelism = old.Parallelism
	for i, column := range old.Columns[:kept] {
		inKey := slices.ContainsFunc(old.Key, func(name ast.SQLName) bool { return name.Text == column.Name.Text })
		if inKey { // the key implies NOT NULL
			reduced.Columns[i].NotNull = column.NotNull
		}
	}
	if !possible || p.changesPostgresTypes(old, want) || !astutil.Equivalent(old, &reduced) {
		p.refuse(fault.SQLHistoryLost, want.Name.Span,
			"TABLE "+string(want.DefName())+" has the only copy of its rows, and can only gain nullable columns at its end",
			"copy the rows to a new table with INSERT ... SELECT, or DROP the table first to delete them")
	}
	if len(alter.Ops) == 0 {
		return alter
	}
	if p.alterations == nil {
		p.alterations = map[key]*ast.Alter{}
	}
	p.alterations[keyOf(want)] = alter
	return alter
}

// changesPostgresTypes reports whether the columns of a table change in a way that only PostgreSQL's
// dialect heeds, and that astutil.Equivalent therefore ignores.
func (p *planning) changesPostgresTypes(old, want ast.Definition) bool {
	before, isTable := old.(*ast.CreateTable)
	if !isTable || p.dialect() != ast.Postgres {
		return false
	}
	return slices.ContainsFunc(want.(*ast.CreateTable).Columns, func(a ast.TableColumn) bool {
		return slices.ContainsFunc(before.Columns, func(b ast.TableColumn) bool {
			return a.Name.Text == b.Name.Text && (a.Spelling != b.Spelling || !slices.Equal(a.TypeNames, b.TypeNames))
		})
	})
}
