// SPDX-License-Identifier: Apache-2.0

package casetest

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/expr/scan"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// plainLayout marks a payload that is not in the format of its table, but a JSON object with the fields
// that the table's codec yields. No header or schema is like it, because it is not UTF-8.
const plainLayout = "\xffplain row"

// acceptPlainRows extends the ingestor of a table to read payloads with plainLayout.
func acceptPlainRows(g *model.Graph, plan *model.Ingestor) {
	original, extended := plan.Codec, *plan.Codec
	_, hasOp := original.Schema.Index(descriptor.ChangeOp)
	addsOp := !hasOp && ast.AsKeyedTable(g.Catalog().Find(ast.OwnerOf(plan.Definition).In(g.Domain))) != nil
	if addsOp {
		// The source has no deletes, so the route sets a constant operation. Let it read a new field.
		fields := slices.Clone(original.Schema.Fields())
		for i := range fields {
			fields[i].Optional = true // a delete has only the key
		}
		op := types.Field{Name: descriptor.ChangeOp, Type: types.Of(types.I64)}
		extended.Schema = types.NewSchema(original.Schema.Name(), append(fields, op))
		route := &plan.Routes[0]
		target, _ := route.Relay.Schema.Index(descriptor.ChangeOp)
		route.Construct = route.Construct.WithCopy(target, len(fields))
	}
	plain := jsonCodec(extended.Schema)
	extended.NewDecoder = func() codec.Decoder {
		return &tableDecoder{original: original.NewDecoder(), plain: plain.NewDecoder(), addsOp: addsOp}
	}
	plan.Codec = &extended
}

// tableDecoder selects one of two decoders by the layout.
type tableDecoder struct {
	original, plain codec.Decoder
	// addsOp means that original lacks the last field, descriptor.ChangeOp.
	addsOp  bool
	isPlain bool
}

// Configure serves codec.Configure.
func (d *tableDecoder) Configure(o codec.Options) {
	codec.Configure(d.original, o)
	o.LenientTime, o.NonFinite = scan.LenientDatetime, true
	codec.Configure(d.plain, o)
}

// Framing returns that of the original decoder.
func (d *tableDecoder) Framing() framing.Kind {
	if framed, ok := d.original.(interface{ Framing() framing.Kind }); ok {
		return framed.Framing()
	}
	return framing.Lines
}

// MissingFields returns the fields that the original decoder cannot find in its layout.
func (d *tableDecoder) MissingFields() []string {
	if original, ok := d.original.(interface{ MissingFields() []string }); ok && !d.isPlain {
		return original.MissingFields()
	}
	return nil
}

// SetLayout implements codec.LayoutDecoder.
func (d *tableDecoder) SetLayout(layout []byte) {
	d.isPlain = string(layout) == plainLayout
	if original, ok := d.original.(codec.LayoutDecoder); ok && !d.isPlain {
		original.SetLayout(layout)
	}
}

// Decode implements codec.Decoder.
func (d *tableDecoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if d.isPlain {
		return d.plain.Decode(mem, payloads, rows)
	}
	out, err := d.original.Decode(mem, payloads, rows)
	if err == nil && d.addsOp {
		ops := array.NewInt64Builder(mem)
		defer ops.Release()
		ops.AppendValues(slices.Repeat([]int64{descriptor.OpUpsert}, out.Len()), nil)
		out.Columns = append(out.Columns, ops.NewArray())
	}
	return out, err
}
