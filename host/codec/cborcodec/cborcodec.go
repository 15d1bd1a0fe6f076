// SPDX-License-Identifier: Apache-2.0

// Package cborcodec is the WIRE CBOR codec. It converts between CBOR and JSON text without building
// values, and leaves binding to jsoncodec, so both formats have the same types, paths and errors.
package cborcodec

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsontext"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Format describes CBOR payloads to connectors.
func Format() codec.Format { return codec.Format{Name: "cbor", Framing: framing.CBOR} }

// Plan is a JSON plan that reads and writes CBOR. It is immutable.
type Plan struct {
	json        *jsoncodec.Plan
	numberTypes numberTypes
	unfolds     bool
	// decimals is set if the schema has a DECIMAL.
	decimals bool
}

// Bind returns the plan for a JSON plan and the wire fields that it was made from. unfolds means that it
// has EACH.
func Bind(json *jsoncodec.Plan, wire []binding.Field, unfolds bool) *Plan {
	p := &Plan{json: json, unfolds: unfolds}
	_, _ = binding.Match(wire, json.Schema(), nil, func(pair binding.Pair) string {
		if !pair.Field.Type.Contains(hasFraction) {
			return ""
		}
		node := &p.numberTypes
		if pair.Wire.Path == nil {
			node = node.add(pair.Wire.Name)
		} else {
			for _, step := range pair.Wire.Path.Steps {
				node = node.add(step.Key)
			}
		}
		node.describe(pair.Field.Type)
		p.decimals = p.decimals || pair.Field.Type.Contains(isDecimal)
		return ""
	})
	return p
}

func isDecimal(t types.Type) bool { return t.Scalar == types.Decimal }

func hasFraction(t types.Type) bool { return t.Scalar.Float() || isDecimal(t) }

// describe makes f the tree for values of type t.
func (f *numberTypes) describe(t types.Type) {
	t = t.LeafType()
	for _, m := range t.Members {
		if m.Type.Contains(hasFraction) {
			f.add(m.Name).describe(m.Type)
		}
	}
	if t.Scalar == types.Map {
		f.values = new(numberTypes)
		f.values.describe(*t.Elem)
	} else if hasFraction(t) {
		f.leaf = t
	}
}

func (f *numberTypes) add(key string) *numberTypes {
	if f.members == nil {
		f.members = make(map[string]*numberTypes)
	}
	if f.members[key] == nil {
		f.members[key] = new(numberTypes)
	}
	return f.members[key]
}

// NewDecoder returns a decoder for one lane.
func (p *Plan) NewDecoder() codec.Decoder {
	return &decoder{
		unfolds: p.unfolds, json: p.json.NewDecoder(), reader: Reader{decimals: p.decimals}, texts: column.NewPayloads(),
	}
}

type decoder struct {
	unfolds bool
	json    codec.Decoder
	reader  Reader
	texts   column.Payloads
	sources []int32 // the payload of each text
}

// Configure serves codec.Configure.
func (d *decoder) Configure(o codec.Options) {
	if o.NullInvalid != nil {
		// Only the JSON decoder knows which field a value belongs to. It must not replace a NaN that fits.
		d.reader.keepsInvalidText = true
		o.NonFinite = true
	}
	codec.Configure(d.json, o)
}

// Decode implements codec.Decoder.
func (d *decoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	if rows == nil {
		rows = jsontext.AllRows(payloads.Len())
	}
	var rejects []codec.Reject
	d.sources, d.reader.elements = d.sources[:0], 0
	read := 0
	// Payloads that the JSON decoder leaves would be converted again, so stop where it probably will.
	for ; read < len(rows) && len(d.texts.Buffer()) < jsontext.CallBytes &&
		(!d.unfolds || d.reader.elements < codec.GroupRows); read++ {
		if failure := d.convert(payloads.Value(int(rows[read]))); failure != nil {
			failure.Row = rows[read]
			rejects = append(rejects, *failure)
		} else {
			d.sources = append(d.sources, rows[read])
		}
	}
	texts, err := d.texts.Finish(mem)
	if err != nil {
		return codec.Decoded{}, fault.New(fault.CodecSize, "cborcodec.Decode", ident.Ref{}, err.Error(), nil)
	}
	defer texts.Release()
	out, err := d.json.Decode(mem, texts, nil)
	if err != nil {
		return out, err
	}
	jsontext.Restore(&out, d.sources, rows, read, rejects)
	return out, nil
}

func (d *decoder) convert(payload []byte) *codec.Reject {
	if len(payload) == 0 {
		return &codec.Reject{Reason: codec.Empty, Text: "the payload is empty"}
	}
	text, end, failure := d.reader.AppendJSON(d.texts.Buffer(), payload, 0)
	switch {
	case failure == nil && end == len(payload):
		d.texts.Commit(text)
		return nil
	case payload[0] == '{':
		return &codec.Reject{Reason: codec.Syntax, Text: "the payload is not CBOR; it looks like JSON"}
	case failure == nil:
		return &codec.Reject{Reason: codec.Trailing, Text: fmt.Sprintf("unexpected data after the CBOR item, at byte %d", end)}
	}
	return failure
}

// NewEncoder returns an encoder for one lane. The JSON plan must be one that encodes.
func (p *Plan) NewEncoder() codec.Encoder { return p.NewPacker() }

// NewPacker is NewEncoder for an emitter with BATCH. Its container is an array.
func (p *Plan) NewPacker() codec.Packer {
	return &encoder{numberTypes: &p.numberTypes, json: p.json.NewEncoder(), payloads: column.NewPayloads()}
}

type encoder struct {
	numberTypes *numberTypes
	json        codec.Encoder
	payloads    column.Payloads
}

// Encode implements codec.Encoder.
func (e *encoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (codec.Encoded, error) {
	out, err := e.json.Encode(mem, record, rows)
	if err != nil {
		return out, err
	}
	texts := out.Payloads
	defer texts.Release()
	for i := range texts.Len() {
		payload, _ := appendValue(e.payloads.Buffer(), texts.Value(i), e.numberTypes)
		e.payloads.Commit(payload)
	}
	if out.Payloads, err = e.payloads.Finish(mem); err != nil {
		return codec.Encoded{}, fault.New(fault.CodecSize, "cborcodec.Encode", ident.Ref{}, err.Error(), nil)
	}
	return out, nil
}

// AllowNonFinite serves codec.AllowNonFinite.
func (e *encoder) AllowNonFinite() { codec.AllowNonFinite(e.json) }

// Pack implements codec.Packer.
func (*encoder) Pack(dst []byte, members [][]byte) ([]byte, bool) {
	dst = appendHead(dst, framing.CBORArray, uint64(len(members)))
	for _, m := range members {
		dst = append(dst, m...)
	}
	return dst, true
}
