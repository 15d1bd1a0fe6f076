// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/changecodec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// rowCodec is like codec, but also decodes the JSON columns of a table.
func (n *node) rowCodec(def *ast.CreateIngestor, coding ast.Coding) *Codec {
	rows := n.codec(coding)
	if rows != nil && def.Generated != nil && len(def.Generated.JSONFields) > 0 {
		decodeRawFields(rows, def.Generated.JSONFields)
	}
	return rows
}

// ingestorCodec is like rowCodec, but extends that of a table with a key to decode changes.
func (n *node) ingestorCodec(def *ast.CreateIngestor) *Codec {
	table := keyedOwner(n.b.c.now, def)
	if table == nil || table.Captured() {
		return n.rowCodec(def, def.Decode)
	}
	coding, debezium := def.Decode, def.Decode.Format == ast.InlineDebezium
	if debezium {
		coding.Format = ast.InlineJSON
	}
	rows := n.rowCodec(def, coding)
	if rows == nil || rows.NewDecoder == nil {
		return rows
	}
	flattened := deletesFlattened(table, rows)
	keyDeletes := n.takesKeyDeletes(table, rows)
	if !sqlapi.DecodesChanges(table) && !flattened && !keyDeletes {
		return rows
	}
	schema := changecodec.Schema(rows.Schema)
	changes := &Codec{
		Ref: rows.Ref, Fingerprint: rows.Fingerprint, Content: rows.Content, Schema: schema, Format: rows.Format,
		Payloads: rows.Payloads, Volatile: rows.Volatile,
	}
	columns := debeziumColumns(table, rows.Schema)
	if debezium {
		changes.Format = string(ast.InlineDebezium)
		changes.NewDecoder = func() codec.Decoder { return changecodec.NewDebezium(rows.NewDecoderFor(schema), columns) }
		if table.Decode.Debezium.Avro {
			changes.Payloads = codec.Format{Name: "avro", Framing: framing.Avro}
		}
		if sqlapi.ReadsKeyedRecords(table) {
			changes.Payloads.Message = descriptor.DebeziumMessage
		}
		return changes
	}

	isJSON := flattened && rows.NewDecoderFor != nil
	changes.Snapshots = keyDeletes || isJSON && table.Source.Form == ""
	relaxed := types.NewSchema(schema.Name(), schema.Fields()[:rows.Schema.Len()])
	extend := func(d codec.Decoder) codec.Decoder {
		o := changecodec.UpsertOptions{
			Tombstones: sqlapi.ReadsKeyedRecords(table), Flattened: flattened, Format: rows.Payloads, Columns: columns,
			Snapshots: changes.Snapshots,
		}
		if isJSON {
			o.Relaxed = rows.NewDecoderFor(relaxed)
		} else if keyDeletes {
			keys, _ := inlineFormats[ast.InlineJSON].inline(relaxed, true) // takesKeyDeletes has bound the fields
			o.Keys = keys.NewDecoder()
		}
		return changecodec.NewUpserts(d, schema, o)
	}
	changes.NewDecoder = func() codec.Decoder { return extend(rows.NewDecoder()) }
	if !sqlapi.ReadsKeyedRecords(table) {
		changes.Plain = rows
		changes.Paths = rows.Paths
		if rows.NewDecoderFor != nil {
			changes.NewDecoderFor = func(relaxed *types.Schema) codec.Decoder { return extend(rows.NewDecoderFor(relaxed)) }
		}
	}
	return changes
}

// takesKeyDeletes reports whether a table follows descriptor.Traits.KeyDeletes. One that reads a marker of
// deletes itself does not.
func (n *node) takesKeyDeletes(table *ast.CreateTable, rows *Codec) bool {
	if !n.b.c.now.Client(table).Traits().KeyDeletes || sqlapi.DecodesChanges(table) || readsMarker(table, rows) {
		return false
	}
	_, mismatches := inlineFormats[ast.InlineJSON].inline(rows.Schema, true)
	return len(mismatches) == 0 && !rows.Columnar
}

// deletesFlattened reports whether a table applies the deletes among Debezium's flattened events, although
// its format is plain JSON or Avro. One that reads their marker keeps such rows, to filter them itself.
func deletesFlattened(table *ast.CreateTable, rows *Codec) bool {
	return slices.Contains([]string{"JSON", "WIRE JSON", "WIRE AVRO"}, rows.Format) && !readsMarker(table, rows)
}

// readsMarker reports whether a table uses a field that marks a delete, or that describes a change.
func readsMarker(table *ast.CreateTable, rows *Codec) bool {
	return slices.ContainsFunc(rows.Schema.Fields(), func(f types.Field) bool {
		declared, operand := columnUse(table, f)
		isMarker := slices.Contains(changecodec.DeleteMarkers, f.External())
		return isMarker && (declared != nil || operand) || f.Name == descriptor.ChangeOp || f.Name == descriptor.ChangeOmitted
	})
}

// columnUse returns the column for a decoded field, or nil, and whether a column is computed from it.
func columnUse(table *ast.CreateTable, f types.Field) (declared *ast.TableColumn, operand bool) {
	matches := func(name ast.SQLName) bool { return strings.EqualFold(name.Text, f.External()) }
	for i, column := range table.Columns {
		if matches(column.Name) {
			declared = &table.Columns[i]
		}
		astutil.EachStruct(column.Computed, func(node any) {
			x, ok := node.(*ast.SQLExpr)
			operand = operand || ok && slices.ContainsFunc(x.Names, matches)
		})
	}
	return declared, operand
}

func debeziumColumns(table *ast.CreateTable, decoded *types.Schema) (columns []changecodec.Column) {
	for _, f := range decoded.Fields() {
		matches := func(name ast.SQLName) bool { return strings.EqualFold(name.Text, f.External()) }
		declared, operand := columnUse(table, f)
		columns = append(columns, changecodec.Column{
			Field: f, Key: slices.ContainsFunc(table.Key, matches), Date: declared != nil && declared.Date,
			Operand: operand, Decimals: changecodec.DecimalMode(table.Decode.Debezium.Decimals),
		})
	}
	return columns
}

// ingestorRoutes is like routes, but lets the ingestor of a table with a key pass on all that its codec and
// source know of a change. The compiler does not write those assignments, so that stored plans get them too.
func (n *node) ingestorRoutes(def *ast.CreateIngestor, plan *Ingestor) (complete bool) {
	table := keyedOwner(n.b.c.now, def)
	if table != nil && len(def.Routes) > 1 && n.input != nil {
		return n.tableRoutes(def, plan)
	}
	if table == nil || table.Captured() || plan.Codec == nil || len(def.Routes) != 1 {
		return n.routes(&plan.Node, def.Filter, def.Routes)
	}
	route := def.Routes[0]
	if plan.Codec.Plain != nil {
		route.Construct = withAssignment(route.Construct, descriptor.ChangeOp, "input."+descriptor.ChangeOp)
		route.Construct = withAssignment(route.Construct, descriptor.ChangeOmitted, "input."+descriptor.ChangeOmitted)
	}
	if sqlapi.ReadsKeyedRecords(table) {
		route.Construct = withAssignment(route.Construct, descriptor.ChangeNumber, fmt.Sprintf(
			"to_unix('millisecond', metadata.timestamp) * %d + CAST(metadata.partition AS I64) + 1",
			1<<changecodec.PartitionBits))
	}
	return n.routes(&plan.Node, def.Filter, []ast.Route{route})
}

// withAssignment returns a copy of c that sets a field to an expression, which must be well-formed.
func withAssignment(c ast.Construct, field ident.Name, expression string) ast.Construct {
	value, _ := parse.Expr(expression)
	c.Set = slices.DeleteFunc(slices.Clone(c.Set), func(a ast.Assignment) bool { return a.Field.Name == field })
	c.Set = append(c.Set, ast.Assignment{Field: ast.Ident{Name: field}, Value: value})
	return c
}
