// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
)

// CompileCapture returns the ingestor that the tables of one replication slot share, and its schema. Both
// are named after the first table. The tables must be valid, and have their ast.Compiled.
//
// The schema has the columns of all tables. A change sets only those of its own, and takes that one's route.
func CompileCapture(tables []*ast.CreateTable, env Environment) (definitions []ast.Definition, errs fault.Diagnostics) {
	defer recoverFailure(&errs)
	c := newCompiler(tables[0].Name, env)
	defer c.enterReference()()
	decoded := append(changeFields(), typedField(bundled.ChangeTable, integerType, false))
	var captured []bundled.CapturedTable
	var routes []string
	for i, t := range tables {
		var prefix ident.Name
		if len(tables) > 1 {
			prefix = ident.Name(fmt.Sprintf("t%d_%.40s_", i+1, fieldName(string(t.DefName()))))
		}
		bound := c.bindKeyedTable(t, prefix)
		for _, f := range bound.decoded {
			decoded = append(decoded, field{name: f.name, value: f.value})
		}
		captured = append(captured, capturedTable(t, bound))
		isOwn := fmt.Sprintf("%s = %d", inputField(bundled.ChangeTable), i+1)
		set := c.changeAssignments(t, bound, isOwn+" AND "+writesRow,
			bundled.ChangeOp, bundled.ChangeNumber, bundled.ChangeOmitted)
		routes = append(routes, fmt.Sprintf("TO `%s` %s WHERE %s OR %s = 0",
			t.DefName()+ast.ChangesSuffix, setClause(set, ""), isOwn, inputField(bundled.ChangeTable)))
	}
	c.schema(c.name+"__source", decoded, false)
	def := c.emit("CREATE INGESTOR `%s` FROM STDIN DECODE JSON SCHEMA `%[1]s__source` TIMESTAMP NOW %s",
		c.name, strings.Join(routes, " "))
	text, _ := json.Marshal(captured) // none of its types can fail
	source := withOption(tables[0].Source, bundled.TablesOption, string(text))
	source.Options.Entries = slices.DeleteFunc(source.Options.Entries, func(e ast.MapEntry) bool {
		return e.Key.Value == bundled.TableOption || e.Key.Value == bundled.SnapshotOption
	})
	def.(*ast.CreateIngestor).Source = source
	return c.plan.Definitions, nil
}

func capturedTable(t *ast.CreateTable, bound *keyedTable) bundled.CapturedTable {
	options := t.Source.Options.Texts()
	captured := bundled.CapturedTable{
		ID: fmt.Sprint(t.StoredAs(), "#", t.Compiled.Serial), Source: options[bundled.TableOption],
		Snapshot: options[bundled.SnapshotOption] == "true",
	}
	for i, col := range t.Columns {
		if col.Computed != nil {
			captured.WholeRows = true
			continue
		}
		captured.Columns = append(captured.Columns, bundled.CapturedColumn{
			Name: col.Name.Text, Field: string(bound.stored[i].name), Member: string(bound.decoded[len(captured.Columns)].name),
			Form: valueForm(col.Type), List: col.Type.IsList(), Scale: scaleOf(col.Type),
			Key: slices.Contains(bound.key, i), Required: !bound.stored[i].value.optional,
			DateKey: col.Date && slices.Contains(bound.key, i),
		})
	}
	return captured
}

func scaleOf(t types.Type) *int {
	for t.IsList() {
		t = t.Item()
	}
	if t.Scalar != types.Decimal {
		return nil
	}
	return new(int(t.Scale))
}

func valueForm(t types.Type) bundled.ValueForm {
	for t.IsList() {
		t = t.Item()
	}
	if t.Scalar.Numeric() || t.Scalar == types.Decimal {
		return bundled.FormNumber
	}
	return cmp.Or(scalarForms[t.Scalar], bundled.FormNested)
}

var scalarForms = map[types.Scalar]bundled.ValueForm{
	types.String: bundled.FormText, types.Bool: bundled.FormBool,
	types.Bytes: bundled.FormBytes, types.Datetime: bundled.FormTime,
}
