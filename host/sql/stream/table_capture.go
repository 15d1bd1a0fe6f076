// SPDX-License-Identifier: Apache-2.0

package stream

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Capture generates the ingestor that the tables of one replication slot share, and its schema. Both are
// named after the first table. The definition of each table must have its ast.Compiled.
//
// The schema has the columns of a single table. With several, it has only the fields of a change, and each route
// reads the columns that the option descriptor.TablesOption lists for its table; see model.TableCodec.
func Capture(ctx *plan.Context, env sqlapi.Environment, tables []*plan.Table) []ast.Definition {
	g := newGenerator(ctx, env, tables[0].Definition.DefName())
	decoded := append(slices.Clone(changeFields), plan.Field{Name: descriptor.ChangeTable, Type: plan.TypeOf(types.I64)})
	var captured []descriptor.CapturedTable
	var routes []ast.Route
	for i, t := range tables {
		name := t.Definition.DefName()
		for _, f := range t.Decoded {
			if len(tables) == 1 {
				decoded = append(decoded, plan.Field{Name: f.Name, Type: f.Type.OrNull()})
			}
		}
		captured = append(captured, capturedTable(t))

		// The tables are numbered from 1, and a change with the number 0 is for all of them.
		isOwn := g.compareInput(descriptor.ChangeTable, ast.OpEq, i+1)
		set := g.changeAssignments(t, and(isOwn, g.writesRow()))
		for _, f := range changeFields {
			set = append(set, copyInput(f.Name))
		}
		to := route(name+ast.ChangesSuffix, set)
		to.Construct.Where = &ast.Binary{Op: ast.OpOr, X: isOwn, Y: g.compareInput(descriptor.ChangeTable, ast.OpEq, 0)}
		routes = append(routes, to)
	}

	text, _ := json.Marshal(captured) // none of its types can fail
	source := withOption(tables[0].Definition.Source, descriptor.TablesOption, string(text))
	source.Options.Entries = slices.DeleteFunc(source.Options.Entries, func(e ast.MapEntry) bool {
		return e.Key.Value == descriptor.TableOption || e.Key.Value == descriptor.SnapshotOption
	})
	decode := ast.Coding{Format: ast.InlineJSON, Schema: ast.Ident{Name: g.name + sourceSuffix}}
	g.schema(decode.Schema.Name, decoded, false)
	g.ingestor(g.name, source, decode, routes...).Timestamp = &ast.Timestamp{}
	return g.result.Definitions
}

// capturedTable describes a table to the connector.
func capturedTable(t *plan.Table) descriptor.CapturedTable {
	def := t.Definition
	options := def.Source.Options.Texts()
	captured := descriptor.CapturedTable{
		ID: fmt.Sprint(def.StoredAs(), "#", def.Compiled.Serial), Source: options[descriptor.TableOption],
		Snapshot: options[descriptor.SnapshotOption] == "true", Mirrored: def.MemberOf != "", Keyless: def.MirrorsKeyless(),
	}
	for i, column := range def.Columns {
		if column.Computed != nil {
			captured.WholeRows = true
			continue
		}
		isKey := slices.Contains(t.Key, i)
		mirrored := def.MirroredColumn(i)
		if !captured.Mirrored {
			mirrored.SourceType = sampledType(def, column)
		}
		decoded, sent := t.Decoded[len(captured.Columns)], column.Type
		if column.SourceTyped {
			sent = decoded.Type.Type
		}
		isWide := t.Fields[i].Type.Scalar == types.WideDatetime
		captured.Columns = append(captured.Columns, descriptor.CapturedColumn{
			Name: cmp.Or(mirrored.CopyOf, column.Name.Text), Field: string(t.Fields[i].Name),
			Member: string(decoded.Name), Form: valueForm(sent), List: sent.IsList(), Scale: scaleOf(sent),
			Key: isKey, Required: !t.Fields[i].Type.Optional, DateKey: isKey && column.Date,
			AllYears: isWide || t.Fields[i].Type.Scalar == types.Date, Infinities: isWide, SourceType: mirrored.SourceType,
		})
	}
	return captured
}

// sampledType returns the source type that a sample has given a column of LIKE SOURCE, or "" for any
// other column. The connector needs it to encode the values as a sink of its own kind will decode them.
func sampledType(def *ast.CreateTable, column ast.TableColumn) string {
	if def.Like == nil || def.Inferred == nil || !def.Inferred.Sampled {
		return ""
	}
	for _, inferred := range def.Inferred.Columns {
		if inferred.Name != column.Name.Text {
			continue
		}
		typ, errs := parse.SQLType(inferred.Type)
		if len(errs) == 0 && typ.Equal(column.Type) {
			return inferred.SourceType
		}
	}
	return ""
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

func valueForm(t types.Type) descriptor.ValueForm {
	for t.IsList() {
		t = t.Item()
	}
	if t.Scalar.Numeric() || t.Scalar == types.Decimal {
		return descriptor.FormNumber
	}
	return cmp.Or(scalarForms[t.Scalar], descriptor.FormNested)
}

var scalarForms = map[types.Scalar]descriptor.ValueForm{
	types.String: descriptor.FormText, types.Bool: descriptor.FormBool,
	types.Bytes: descriptor.FormBytes, types.Datetime: descriptor.FormTime, types.Date: descriptor.FormTime,
	types.Time: descriptor.FormText, types.Interval: descriptor.FormText, types.WideDatetime: descriptor.FormTime,
}
