// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// maxPartitionBytes leaves room for the name of an object in S3's keys of 1,024 bytes.
const maxPartitionBytes = 940

// Partitioning is the PARTITION BY clause of a sink.
type Partitioning struct {
	// Columns are indexes in the emitter's Output, outermost directory first.
	Columns []int
	// Dates lists those of the columns that are a DATE in SQL.
	Dates []int
	// MaxBytes bounds the path of a partition's directory, after escaping.
	MaxBytes int
}

// sinkPartitioning checks PARTITION BY, and adds the column of directories to the sink's VALUES.
func (n *node) sinkPartitioning(def *ast.CreateEmitter, plan *Emitter) {
	clause := def.Sink.Options.Find(descriptor.PartitionBy)
	if clause == nil {
		return
	}
	reject := func(message, hint string) { n.r.at(fault.StageCheck, fault.ModelOption, clause.Span, message, hint) }
	names := def.Sink.PartitionFields()
	if len(names) == 0 {
		reject("'"+descriptor.PartitionBy+"' must be a JSON array of field names", `write it like '["day"]'`)
		return
	}
	output := plan.Output()
	partitioning := &Partitioning{MaxBytes: maxPartitionBytes - len(plan.Sink.Options["prefix"])}
	for _, name := range names {
		column, found := output.Index(ident.Name(name))
		if !found {
			reject("the encoded rows have no field "+name, "PARTITION BY names fields of the emitter's output; "+
				"to compute one, write ENCODE .. SCHEMA with_that_field INHERIT ALL SET "+name+" = ..")
			return
		}
		switch f := output.Field(column); {
		case slices.Contains(partitioning.Columns, column):
			reject("PARTITION BY names the field "+name+" twice", "remove one")
		case f.Sensitive:
			reject("the field "+name+" is SENSITIVE, and its values would be in the names of directories",
				"partition by another field")
		case !namesDirectory(f.Type.Scalar):
			reject("the field "+name+" is "+f.Type.String()+", which cannot name a directory",
				"partition by a STRING, integer, BOOL or DATETIME field")
		case strings.HasPrefix(name, "_"):
			n.r.warn(fault.At(fault.StageCheck, fault.ModelOption, clause.Span,
				"pyarrow ignores directories whose names begin with _, as those of the field "+name+" do",
				"partition by a copy of the field with another name"))
		}
		partitioning.Columns = append(partitioning.Columns, column)
		if n.isSQLDate(def.Inputs.From[0].Relay.Name, output.Field(column)) {
			partitioning.Dates = append(partitioning.Dates, column)
		}
	}
	if n.r.failed {
		return
	}
	if plan.Codec.Columnar || def.Sink.Encode.Format != "" {
		if len(names) == output.Len() {
			reject("PARTITION BY names every field, so the files would have none", "leave at least one field out")
			return
		}
		n.omitPartitionFields(def, plan, partitioning.Columns)
	}
	if plan.Codec.Columnar && def.Sink.Options.Find(descriptor.CommitEach) == nil {
		plan.Sink.Commit.Each = partitionedCommit
		plan.Sink.Commit.Implied = true
	}
	plan.Partitioning = partitioning
	plan.Linger = partitionedLinger
	plan.Sink.Options[descriptor.Subtask] = ast.SubtaskMark
	plan.Sink.Values = append(plan.Sink.Values, types.Field{Name: descriptor.PartitionColumn, Type: types.Of(types.String)})
}

// isSQLDate reports whether a relay belongs to a table or view in which a field is a DATE.
func (n *node) isSQLDate(relay ident.Name, f types.Field) bool {
	if at, ok := n.input.Index(f.Name); ok && n.input.Field(at).Type.Scalar == types.Date {
		return true
	}
	c := n.b.c
	owner := ast.OwnerOf(c.now.Find(c.ref(ident.KindRelay, relay)))
	switch def := c.now.Find(owner.In(c.domain)).(type) {
	case *ast.CreateTable:
		return slices.ContainsFunc(def.Columns, func(col ast.TableColumn) bool {
			return col.Date && col.Name.Text == f.External()
		})
	case *ast.CreateView:
		return def.Compiled != nil && slices.Contains(def.Compiled.Dates, f.Name)
	}
	return false
}

// partitionedText returns the codec of ENCODE TEXT for a schema that has one field besides those of
// PARTITION BY. In any other case it returns nil.
func (n *node) partitionedText(def *ast.CreateEmitter) *Codec {
	names := def.Sink.PartitionFields()
	if def.Sink.Encode.Format != ast.InlineText || len(names) == 0 {
		return nil
	}
	schema := n.b.g.Schema(def.Sink.Encode.Schema.Name)
	if schema == nil {
		return nil
	}
	kept := slices.DeleteFunc(slices.Clone(schema.Fields()), func(f types.Field) bool {
		return slices.Contains(names, string(f.Name))
	})
	if len(kept) != 1 {
		return nil
	}
	text, _ := inlineFormats[ast.InlineText].inline(types.NewSchema(schema.Name(), kept), false)
	if text != nil { // omitPartitionFields makes its encoder select that field
		text.Schema, text.Format = schema, string(ast.InlineText)
	}
	return text
}

func namesDirectory(s types.Scalar) bool {
	return s == types.String || s == types.Bool || s.Timestamp() || s == types.Date || s.Integer()
}

// omitPartitionFields keeps the partition fields out of the files, as readers of such directories
// expect: pyarrow rejects a field that has two types. A codec with a wire schema writes all its fields.
func (n *node) omitPartitionFields(def *ast.CreateEmitter, plan *Emitter, omitted []int) {
	var kept []int
	var fields []types.Field
	for column, f := range plan.Output().Fields() {
		if !slices.Contains(omitted, column) {
			kept, fields = append(kept, column), append(fields, f)
		}
	}
	if plan.Codec.Columnar {
		if len(plan.Values) != plan.Output().Len() { // an error was reported
			return
		}
		for to, from := range kept {
			plan.Values[to], plan.Sink.Values[to] = plan.Values[from], plan.Sink.Values[from]
		}
		plan.Values, plan.Sink.Values = plan.Values[:len(kept)], plan.Sink.Values[:len(kept)]
		return
	}
	schema := types.NewSchema(plan.Output().Name(), fields)
	narrow, _ := inlineFormats[def.Sink.Encode.Format].inline(schema, def.Sink.Encode.Dates) // all its fields are bound already
	if narrow == nil {
		return
	}
	own := *plan.Codec
	own.Payloads = narrow.Payloads
	own.NewEncoder = func() codec.Encoder { return projectingEncoder{narrow.NewEncoder(), schema.Arrow(), kept} }
	plan.Codec, plan.Sink.Format = &own, narrow.Payloads
}

// projectingEncoder encodes some columns of each record.
type projectingEncoder struct {
	encoder codec.Encoder
	schema  *arrow.Schema
	columns []int
}

// Encode implements codec.Encoder.
func (e projectingEncoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (codec.Encoded, error) {
	columns := make([]arrow.Array, len(e.columns))
	for i, column := range e.columns {
		columns[i] = record.Column(column)
	}
	projected := array.NewRecordBatch(e.schema, columns, record.NumRows())
	defer projected.Release()
	return e.encoder.Encode(mem, projected, rows)
}

// AllowNonFinite serves codec.AllowNonFinite.
func (e projectingEncoder) AllowNonFinite() { codec.AllowNonFinite(e.encoder) }
