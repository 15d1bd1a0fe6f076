// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// parquetFormat leaves the files to a connector of its own, which exchanges columns with the node.
var parquetFormat = format{
	inline: func(schema *types.Schema, _ bool) (*Codec, []binding.Mismatch) {
		layout, err := arrowcodec.Layout{Schema: schema.Arrow(), Columns: withExternalNames(schema, nil)}.Marshal()
		if err != nil {
			return nil, []binding.Mismatch{{Field: string(schema.Field(0).Name), Text: "cannot be bound: " + err.Error()}}
		}
		return &Codec{
			Columnar: true, Payloads: codec.Format{Name: "parquet", Layout: layout},
			NewDecoder: func() codec.Decoder { return arrowcodec.NewBatchDecoder(schema.Arrow()) },
			NewEncoder: func() codec.Encoder { return nil },
		}, nil
	},
}

// parquetCodec validates CREATE CODEC FROM PARQUET. Its PATHS and ENCODE reach the connector in the layout.
func (b *builder) parquetCodec(r *report, def *ast.ParquetCodec) *Codec {
	// A field is a date in the files if a user's schema says so, but not for the DATE of a table or view.
	coding := ast.Coding{Node: ast.Node{Span: def.Schema.Span}, Format: ast.InlineParquet, Schema: def.Schema}
	coding.Dates = !retired.OriginalOf(b.c.now, b.c.now.Find(b.c.ref(ident.KindSchema, def.Schema.Name))).FromSQL
	plan := b.inlineCodec(r, coding)
	if plan == nil {
		return nil
	}
	columns := map[string]arrowcodec.Column{}
	// known reports a field that the schema lacks or that the clause has named before.
	known := func(clause string, field ast.Ident, repeated bool) bool {
		_, ok := plan.Schema.Index(field.Name)
		if !ok {
			r.check(fault.ModelCodec, field.Span,
				fmt.Sprintf("field %s is named in %s but is not a field of SCHEMA %s", field.Name, clause, def.Schema.Name))
		} else if repeated {
			r.check(fault.ModelDuplicate, field.Span, fmt.Sprintf("field %s is named twice in %s", field.Name, clause))
		}
		return ok && !repeated
	}
	for _, p := range def.Paths {
		name := string(p.Field.Name)
		if known("PATHS", p.Field, columns[name].Name != "") && p.Path.Value == "" {
			r.check(fault.ModelCodec, p.Path.Span, "the name of a column must not be empty")
		}
		columns[name] = arrowcodec.Column{Name: p.Path.Value}
	}
	for _, e := range def.Encode {
		column := columns[string(e.Field.Name)]
		if !known("ENCODE", e.Field, column.Unit != 0) {
			continue
		}
		if i, _ := plan.Schema.Index(e.Field.Name); !holdsTimes(plan.Schema.Arrow().Field(i).Type) {
			r.check(fault.ModelCodec, e.Span, "field "+string(e.Field.Name)+" is named in ENCODE but is not a DATETIME")
		} else if e.Epoch == "" {
			r.at(fault.StageCheck, fault.ModelCodec, e.Span, "Parquet does not store times as text",
				"write AS EPOCH MICROSECONDS, or use a STRING field")
		}
		column.Unit = int64(epochUnits[e.Epoch])
		columns[string(e.Field.Name)] = column
	}
	columns = withExternalNames(plan.Schema, columns)
	fieldOf := map[string]string{}
	for _, f := range plan.Schema.Arrow().Fields() {
		column := cmp.Or(columns[f.Name].Name, f.Name)
		if other := fieldOf[column]; other != "" {
			r.check(fault.ModelDuplicate, def.Span,
				fmt.Sprintf("fields %s and %s both have the column %q", other, f.Name, column))
		}
		fieldOf[column] = f.Name
	}
	// inlineCodec has marshaled the same schema.
	plan.Payloads.Layout, _ = arrowcodec.Layout{Schema: plan.Schema.Arrow(), Columns: columns}.Marshal()
	return plan
}

// withExternalNames returns a copy of columns in which fields without a path have their external name.
func withExternalNames(schema *types.Schema, columns map[string]arrowcodec.Column) map[string]arrowcodec.Column {
	named := maps.Collect(maps.All(columns))
	for _, f := range schema.Fields() {
		if column := named[string(f.Name)]; column.Name == "" && f.ExternalName != "" {
			column.Name = f.ExternalName
			named[string(f.Name)] = column
		}
	}
	return named
}

// holdsTimes reports whether t is or contains a DATETIME.
func holdsTimes(t arrow.DataType) bool {
	if nested, ok := t.(arrow.NestedType); ok {
		return slices.ContainsFunc(nested.Fields(), func(f arrow.Field) bool { return holdsTimes(f.Type) })
	}
	return t.ID() == arrow.TIMESTAMP
}

// parquetTerms returns the descriptor that takes the place of the client's if the codec is FROM PARQUET.
// It reports an error and returns nil if the client cannot have that format.
func (n *node) parquetTerms(client *ast.CreateClient) *descriptor.Descriptor {
	d := client.ParquetTerms()
	if d == nil {
		n.r.at(fault.StageCheck, fault.ModelCodec, catalog.CodingOf(n.e.def).Span,
			"PARQUET is a format of whole files, so it needs a FILE or S3 source or sink",
			"use JSON, CSV, AVRO or PROTOBUF here; another connector must declare the trait Parquet")
	}
	return d
}

// columnValues sends the fields of the constructed record to the sink as VALUES.
func (n *node) columnValues(plan *Emitter) {
	scope := construct.NewTransformScope(n.records(), plan.Codec.Schema).Finished()
	for i, f := range plan.Codec.Schema.Fields() {
		var value ast.Expr = &ast.Path{Scope: ast.ScopeOutput, Field: ast.Ident{Name: f.Name}}
		if f.Type.Scalar == types.Interval { // Parquet's own intervals have no sign, and only milliseconds
			f.Type = types.Of(types.String)
			value = ast.NewCast(value, f.Type)
		} else if f.Type.Has(types.Interval) {
			n.r.at(fault.StageCheck, fault.ModelCodec, plan.Definition.Sink.Encode.Span,
				"field "+string(f.Name)+" is "+f.Type.String()+", which PARQUET cannot carry", "cast its intervals to text")
		}
		checked, faults := expr.Check(value, scope, expr.Options{Want: f.Type})
		if n.r.all(faults); checked == nil {
			return
		}
		plan.Values = append(plan.Values, Computed{Program: expr.Compile(checked), Operation: opValues, Index: i})
		plan.Sink.Values = append(plan.Sink.Values, f)
	}
}
