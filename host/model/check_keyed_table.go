// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/changecodec"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql"
)

// TableChanges is the part of a ResultTable that concerns APPLY CHANGES. Its input has the columns, and
// then the operation, number, omitted fields and record key of package bundled. Its first route takes the
// changes of each key, and its second weighted rows for views.
type TableChanges struct {
	// Views has the distinct ast.Compiled.Serial of the views that read the table.
	Views []int
}

func (n *node) keyedTable(def *ast.CreateResultTable, plan *ResultTable) {
	if !ast.IsGenerated(def) || len(def.Routes) != 2 {
		n.r.at(fault.StageCheck, fault.SQLOwned, n.r.name(), "APPLY CHANGES is reserved for tables with a key",
			"write CREATE TABLE with a PRIMARY KEY")
		return
	}
	public := n.b.g.Relay(def.Routes[0].To.Name)
	if public == nil {
		return
	}
	fields := public.Schema.Fields()
	values := types.NewSchema(n.input.Name(), slices.Clone(fields[1:]))
	plan.Rows, plan.Changes = RowSchema{Values: values, Weight: NoField}, new(TableChanges)
	plan.Key = n.operands(values, def.Key, "KEY")
	readers := types.Field{Name: ast.ReadersField, Type: types.Of(types.I64)}
	if !n.resultRoutes(&plan.Relational, append(slices.Clone(fields), readers, weightField())) {
		return
	}
	n.setState(&plan.Node, stateLayout{meaning: "changes", rows: []*types.Schema{values}}) // a new key resets the table
	if !n.add(plan) {
		return
	}
	definitions := n.b.c.now
	serials := map[int]bool{}
	for reader := range definitions.Downstream(plan.Routes[1].Relay.Ref) {
		serials[compiledOf(definitions.Find(definitions.Declared(reader))).Serial] = true
	}
	plan.Changes.Views = slices.Sorted(maps.Keys(serials))
	plan.Backfills = backfillsOf(definitions, public.Ref)
	plan.Fingerprint = plan.Fingerprint.with(plan.Backfills).with(plan.Changes.Views)
}

// keyedOwner returns the table with a key that def, which may be nil, is a part of, or nil.
func keyedOwner(definitions catalog.Catalog, def ast.Definition) *ast.CreateTable {
	return ast.AsKeyedTable(definitions.Find(ast.OwnerOf(def).In(definitions.Domain)))
}

// ingestorCodec is like codec, but extends that of a table with a key to decode changes.
func (n *node) ingestorCodec(def *ast.CreateIngestor) *Codec {
	table := keyedOwner(n.b.c.now, def)
	if table == nil || !sql.DecodesChanges(table) {
		return n.codec(def.Decode)
	}
	coding, debezium := def.Decode, def.Decode.Format == ast.InlineDebezium
	if debezium {
		coding.Format = ast.InlineJSON
	}
	rows := n.codec(coding)
	if rows == nil || rows.NewDecoder == nil {
		return rows
	}
	schema := changecodec.Schema(rows.Schema)
	changes := &Codec{
		Ref: rows.Ref, Fingerprint: rows.Fingerprint, Content: rows.Content, Schema: schema, Format: rows.Format,
		Payloads: rows.Payloads, Volatile: rows.Volatile,
		NewDecoder: func() codec.Decoder { return changecodec.NewUpserts(rows.NewDecoder(), schema) },
	}
	if debezium {
		columns := debeziumColumns(table, rows.Schema)
		changes.Format = string(ast.InlineDebezium)
		changes.NewDecoder = func() codec.Decoder { return changecodec.NewDebezium(rows.NewDecoderFor(schema), columns) }
	}
	return changes
}

func debeziumColumns(table *ast.CreateTable, decoded *types.Schema) (columns []changecodec.Column) {
	for _, f := range decoded.Fields() {
		matches := func(name ast.SQLName) bool { return strings.EqualFold(name.Text, f.External()) }
		column := changecodec.Column{Field: f, Key: slices.ContainsFunc(table.Key, matches)}
		for _, declared := range table.Columns {
			if matches(declared.Name) {
				column.Date = declared.Date
			}
			eachStruct(reflect.ValueOf(declared.Computed), func(node any) {
				x, ok := node.(*ast.SQLExpr)
				column.Operand = column.Operand || ok && slices.ContainsFunc(x.Names, matches)
			})
		}
		columns = append(columns, column)
	}
	return columns
}
