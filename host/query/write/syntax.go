// SPDX-License-Identifier: Apache-2.0

package write

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// inputName is the relation from which a query reads the rows that this package gives it. No table can
// have that name.
const inputName ident.Name = "written rows"

// inputs returns exec.Options.Inputs for the fields of inputName, which may be nil.
func inputs(fields []types.Field) map[ident.Name][]types.Field {
	if fields == nil {
		return nil
	}
	return map[ident.Name][]types.Field{inputName: fields}
}

// qualifier returns the name by which the statement refers to its target.
func (p *planner) qualifier() ast.SQLName {
	target := p.write.Table
	return ast.SQLName{Text: cmp.Or(target.Alias.Text, string(target.Name)), Span: target.Span}
}

// inputItem returns inputName under the name of the target.
func (p *planner) inputItem() *ast.FromItem {
	return &ast.FromItem{Node: p.write.Table.Node, Name: ast.SQLName{Text: string(inputName)}, Alias: p.qualifier()}
}

// selectQuery returns a SELECT with the WITH clause of the statement. from and where may be nil.
func (p *planner) selectQuery(items []ast.SelectItem, from *ast.FromItem, where *ast.SQLExpr) *ast.Query {
	w := &p.write
	return &ast.Query{
		Node: w.Node, Text: w.Text, With: w.With,
		Selects: []*ast.Select{{Node: w.Node, Items: items, From: from, Where: where}},
	}
}

// positionalName returns a name that the expressions of a statement do not use.
func positionalName(i int) ast.SQLName { return ast.SQLName{Text: "_written_" + strconv.Itoa(i+1)} }

func selectItems(values []*ast.SQLExpr) []ast.SelectItem {
	items := make([]ast.SelectItem, len(values))
	for i, value := range values {
		items[i] = ast.SelectItem{Node: value.Node, Expr: value, Alias: positionalName(i)}
	}
	return items
}

// storedValues returns expressions that read some columns of the target.
func (p *planner) storedValues(columns []int) (values []*ast.SQLExpr) {
	table := p.qualifier()
	if p.dialect.Postgres && !strings.Contains(table.Text, ".") { // FROM can have that name in another schema
		table.Text = ast.PublicSchema + "." + table.Text
	}
	for _, column := range columns {
		names := []ast.SQLName{table, {Text: p.target.fields[column].External()}}
		values = append(values, &ast.SQLExpr{Node: p.write.Table.Node, Kind: ast.SQLColumn, Names: names})
	}
	return values
}

// assignment casts a value to the type of a column of the target.
func (p *planner) assignment(value *ast.SQLExpr, column int) *ast.SQLExpr {
	if p.repeatsBareNumeric(value, column) {
		value = value.Args[0]
	}
	cast := p.target.definition.Columns[column].Cast(exec.AssignmentCast, value)
	cast.Node = value.Node
	cast.Type = p.target.fields[column].Type
	if p.dialect.Postgres && sqlapi.IsBareNumericKey(p.target.definition, p.target.definition.Columns[column]) {
		cast.Text = sqlapi.KeyAssignmentCast
	}
	return cast
}

func (p *planner) isBareNumeric(column int) bool {
	return sqlapi.IsBareNumeric(p.target.fields[column].Type, p.target.definition.Columns[column].TypeNames)
}

// repeatsBareNumeric reports whether a value for a bare NUMERIC column is a cast to that type, as drivers
// write in $1::NUMERIC. The assignment replaces such a cast, which would round before the check.
func (p *planner) repeatsBareNumeric(value *ast.SQLExpr, column int) bool {
	return !p.dialect.Postgres && value.Kind == ast.SQLCast && value.Text == "cast" &&
		sqlapi.IsBareNumeric(value.Type, value.TypeNames) && p.isBareNumeric(column)
}

// refines is refinesType in the dialect of the statement.
func (p *planner) refines(cast *ast.SQLExpr) bool {
	return refinesType(cast.TypeNames) || p.dialect.Postgres && cast.Spelling != ast.TypeSpelling{}
}

// refinedOID returns query.Column.OID for a column of the target.
func (p *planner) refinedOID(column int) uint32 {
	if !p.dialect.Postgres {
		return 0
	}
	f := p.target.fields[column]
	return pgtypes.RefinedOID(f.Type, sqlapi.RefinementIn(p.target.definition.Compiled.Layout, f.Name))
}

// inputLayouts maps the fields of inputName to the logical types of the target. In the unparsed rows
// of COPY, only timestamps have theirs.
func (p *planner) inputLayouts(unparsed bool) map[ident.Name]*ast.Layout {
	logical, enums := map[string]string{}, map[ident.Name]ident.Name{}
	for i, f := range p.target.fields {
		if enum := p.target.definition.Columns[i].Spelling.Enum; enum != "" && !unparsed {
			enums[f.Name], enums[excludedField(i)] = enum, enum
		}
		if !unparsed || f.Type.Leaf().Timestamp() {
			name := p.target.definition.Compiled.Layout.Logical[string(f.Name)]
			logical[string(f.Name)] = name
			logical[string(excludedField(i))] = name
		}
	}
	return map[ident.Name]*ast.Layout{inputName: {Logical: logical, Enums: enums}}
}

// refinesType reports whether a cast checks or changes a value that already has its types.Type.
func refinesType(typeNames []string) bool {
	return slices.ContainsFunc(typeNames, func(name string) bool {
		return name == "JSON" || name == "UUID" || strings.HasPrefix(name, "TIMESTAMP_")
	})
}

// expandsToColumns reports whether a selected expression may stand for several columns.
func expandsToColumns(e *ast.SQLExpr) bool {
	return e != nil && (e.Kind == ast.SQLStar || e.Kind == ast.SQLColumns || e.IsCall("unnest") ||
		slices.ContainsFunc(e.Args, expandsToColumns))
}

// excludedField names the proposed value of a column in the input of Statement.upsert.
func excludedField(column int) ident.Name {
	return ident.Name(sqlapi.ExcludedPrefix + strconv.Itoa(column+1))
}

// renameExcluded replaces each `excluded.column` in a clause with its excludedField.
func (p *planner) renameExcluded(c *ast.OnConflict) {
	ast.InspectSQL(c, func(node any) bool {
		if q, ok := node.(*ast.Query); ok && p.dialect.Postgres {
			return !slices.ContainsFunc(q.Selects, func(sel *ast.Select) bool { return hasOperand(sel.From, "excluded") })
		}
		e, ok := node.(*ast.SQLExpr)
		if ok && e.Kind == ast.SQLColumn && len(e.Names) > 1 && p.meansExcluded(e.Names[0].Text) {
			column := p.resolveColumns(e.Names[1:2])[0]
			e.Names[0].Text = p.qualifier().Text
			e.Names[1].Text = string(excludedField(column))
		}
		return true
	})
}

// hasOperand reports whether an operand of FROM has a name in this spelling. from may be nil.
func hasOperand(from *ast.FromItem, name string) bool {
	if from != nil && from.Join != nil && from.Alias.Text != name {
		return hasOperand(from.Join.Left, name) || hasOperand(from.Join.Right, name)
	}
	return from != nil && cmp.Or(from.Alias.Text, ast.LastPart(from.Name.Text)) == name
}

// meansExcluded reports whether a qualifier in ON CONFLICT stands for the proposed row.
func (p *planner) meansExcluded(name string) bool {
	isTarget := p.dialect.Postgres && name == p.qualifier().Text
	return name == "excluded" || strings.EqualFold(name, "excluded") && !isTarget
}

// cloneTree returns a deep copy of a part of a statement.
func cloneTree[T any](tree *T) *T {
	detach(reflect.ValueOf(&tree).Elem())
	return tree
}

// detach replaces all that v points to with copies.
func detach(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet() || v.IsZero():
	case kind == reflect.Pointer:
		target := reflect.New(v.Type().Elem())
		target.Elem().Set(v.Elem())
		v.Set(target)
		detach(target.Elem())
	case kind == reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			detach(v.Index(i))
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			detach(v.Field(i))
		}
	}
}
