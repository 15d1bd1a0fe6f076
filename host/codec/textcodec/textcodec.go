// SPDX-License-Identifier: Apache-2.0

// Package textcodec implements the TEXT format, in which a payload is the value of one STRING field.
package textcodec

import (
	"fmt"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Plan is the TEXT format for one schema. It is immutable.
type Plan struct{ field types.Field }

// Bind returns the plan for a schema, which must have exactly one field, a STRING.
func Bind(schema *types.Schema) (*Plan, []binding.Mismatch) {
	const rule = "TEXT needs a schema with exactly one field, a STRING"
	switch f := schema.Field(schema.Len() - 1); {
	case schema.Len() > 1:
		return nil, []binding.Mismatch{{Field: string(f.Name), Text: "is not the only field; " + rule}}
	case f.Type.Scalar != types.String:
		return nil, []binding.Mismatch{{Field: string(f.Name), Text: "is " + f.Type.String() + "; " + rule}}
	default:
		return &Plan{f}, nil
	}
}

// Format describes the plan's payloads to connectors.
func (*Plan) Format() codec.Format { return codec.Format{Name: "text", Framing: framing.Text} }

// NewDecoder returns a decoder that rejects invalid UTF-8 and changes nothing else.
func (p *Plan) NewDecoder() codec.Decoder { return &decoder{Plan: p, texts: column.New(p.field.Type)} }

// NewEncoder returns an encoder that rejects null.
func (p *Plan) NewEncoder() codec.Encoder { return encoder{p, column.NewPayloads()} }

type decoder struct {
	*Plan
	texts   *column.Builder
	options codec.Options
}

// Configure serves codec.Configure.
func (d *decoder) Configure(o codec.Options) { d.options = o }

// Decode implements codec.Decoder.
func (d *decoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (out codec.Decoded, err error) {
	out.Rows = selected(rows, payloads.Len(), func(row int32) bool {
		text := payloads.Value(int(row))
		if utf8.Valid(text) {
			d.texts.AppendBytes(text)
			return true
		}
		at := firstInvalid(text)
		why := codec.Reject{Row: row, Offset: at, Reason: codec.Text, Text: fmt.Sprintf(
			"field %q is not valid UTF-8, at byte %d; convert the input, for example with iconv", d.field.Name, at)}
		if d.options.NullsInvalid(0) {
			d.texts.AppendNull()
			out.Nulled = d.options.AppendNulled(out.Nulled, 0, why)
			return true
		}
		out.Rejects = append(out.Rejects, why)
		return false
	})
	texts, err := d.texts.Finish(mem)
	if err != nil {
		return codec.Decoded{}, fault.New(fault.CodecSize, "textcodec.Decode", ident.Ref{}, err.Error(), nil)
	}
	out.Columns = []arrow.Array{texts}
	return out, nil
}

func firstInvalid(text []byte) (at int) {
	for {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size <= 1 {
			return at
		}
		at += size
	}
}

type encoder struct {
	*Plan
	payloads column.Payloads
}

// Encode implements codec.Encoder.
func (e encoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (out codec.Encoded, err error) {
	var texts *array.String
	if record.NumCols() == 1 {
		texts, _ = record.Column(0).(*array.String)
	}
	if texts == nil {
		return out, fault.New(fault.CodecMisuse, "textcodec.Encode", ident.Ref{}, "the record is not one STRING column", nil)
	}
	out.Rows = selected(rows, texts.Len(), func(row int32) bool {
		problem := "is null, which TEXT cannot express"
		if texts.IsValid(int(row)) {
			if text := texts.Value(int(row)); len(text) <= types.MaxPayload {
				e.payloads.Commit(append(e.payloads.Buffer(), text...))
				return true
			}
			problem = "is " + types.BeyondMaxPayload
		}
		out.Rejects = append(out.Rejects,
			codec.Reject{Row: row, Reason: codec.Unwritable, Text: fmt.Sprintf("field %q %s", e.field.Name, problem)})
		return false
	})
	if out.Payloads, err = e.payloads.Finish(mem); err != nil {
		return codec.Encoded{}, fault.New(fault.CodecSize, "textcodec.Encode", ident.Ref{}, err.Error(), nil)
	}
	return out, nil
}

// selected calls accept for each of rows, or for 0 to count-1 if rows is nil, and returns those
// that it accepted.
func selected(rows []int32, count int, accept func(row int32) bool) []int32 {
	if rows != nil {
		count = len(rows)
	}
	accepted := make([]int32, 0, count)
	for row := range int32(count) {
		if rows != nil {
			row = rows[row]
		}
		if accept(row) {
			accepted = append(accepted, row)
		}
	}
	return accepted
}
