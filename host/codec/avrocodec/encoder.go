// SPDX-License-Identifier: Apache-2.0

package avrocodec

import (
	"encoding/binary"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/avrocodec/avroschema"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

type encoder struct {
	plan *Plan
	// fields are in the order of the writer's schema. Nested records add no bytes of their own.
	fields   []*field
	payloads column.Payloads
	scratch  []byte
}

// NewEncoder returns an encoder that writes one datum per row, in the schema of [Plan.Format].
func (p *Plan) NewEncoder() codec.Encoder {
	return &encoder{plan: p, fields: p.root.fields(nil), payloads: column.NewPayloads()}
}

// Encode implements [codec.Encoder].
func (e *encoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (codec.Encoded, error) {
	return e.payloads.Encode(mem, e.plan.schema, record, rows, e.encode)
}

func (e *encoder) encode(dst []byte, columns []column.Reader, row int) (_ []byte, bad *codec.Reject) {
	for _, f := range e.fields {
		from := &columns[f.column]
		switch null := from.IsNull(row); {
		case null && f.optional:
			dst = append(dst, 0)
			continue
		case null:
			return nil, reject(codec.Missing, "required "+f.name+" is null")
		case f.optional:
			dst = binary.AppendVarint(dst, 1)
		}
		if dst, bad = e.value(dst, &f.value, from, row); bad != nil {
			return nil, bad
		}
	}
	return dst, nil
}

func (e *encoder) value(dst []byte, v *value, from *column.Reader, i int) (_ []byte, bad *codec.Reject) {
	switch v.wire {
	case avroschema.Int, avroschema.Long:
		n, ok := from.Int(i)
		if v.unit != 0 {
			n = v.unit.Ticks(n)
		}
		if !ok || v.wire == avroschema.Int && int64(int32(n)) != n {
			return nil, reject(codec.Unwritable, v.name+" is out of range for an Avro "+v.wire.String())
		}
		return binary.AppendVarint(dst, n), nil
	case avroschema.Float:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(from.Float(i)))), nil
	case avroschema.Double:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(from.Float(i))), nil
	case avroschema.Boolean:
		if from.Bool(i) {
			return append(dst, 1), nil
		}
		return append(dst, 0), nil
	case avroschema.Record:
		for m := 0; m < len(v.members) && bad == nil; m++ {
			dst, bad = e.part(dst, &v.members[m], &from.Members[m], i)
		}
		return dst, bad
	case avroschema.Array, avroschema.Map:
		first, end := from.List(i)
		if end > first {
			dst = binary.AppendVarint(dst, int64(end-first))
		}
		for k := first; k < end && bad == nil; k++ {
			values := from.Elem
			if v.wire == avroschema.Map {
				key := values.Members[0].Bytes(k)
				dst = append(binary.AppendVarint(dst, int64(len(key))), key...)
				values = &values.Members[1]
			}
			dst, bad = e.part(dst, v.elem, values, k)
		}
		return append(dst, 0), bad
	}
	var content []byte
	if v.inner.Scalar == types.Decimal {
		e.scratch = v.appendDecimal(e.scratch[:0], from.Decimal(i))
		content = e.scratch
	} else if v.format == nil {
		content = from.Bytes(i)
	} else {
		ns, _ := from.Int(i)
		e.scratch = v.format.Append(e.scratch[:0], ns)
		content = e.scratch
	}
	return append(binary.AppendVarint(dst, int64(len(content))), content...), nil
}

// part is value for a member or element, which may be a union with null.
func (e *encoder) part(dst []byte, v *value, from *column.Reader, i int) ([]byte, *codec.Reject) {
	if v.nullable {
		if from.IsNull(i) {
			return append(dst, 0), nil
		}
		dst = binary.AppendVarint(dst, 1)
	}
	return e.value(dst, v, from, i)
}

func (v *value) appendDecimal(dst []byte, unscaled decimal.Value) []byte {
	if v.wire == avroschema.String {
		return unscaled.Append(dst, int(v.inner.Scale))
	}
	return unscaled.AppendBigEndian(dst, unscaled.ByteLen())
}
