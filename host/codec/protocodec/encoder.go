// SPDX-License-Identifier: Apache-2.0

package protocodec

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/kernel/types"
)

type encoder struct {
	plan     *Plan
	payloads column.Payloads
	columns  []column.Reader
	row      int
	// payload numbers the payloads. written has, by the index of a oneof, the last one that set it.
	payload uint64
	written []uint64
	// members has the encoder of each opStruct, by its index, once it has been used.
	members []*encoder
}

// NewEncoder returns an encoder that writes one message per row, with fields in the order of their numbers.
func (p *Plan) NewEncoder() codec.Encoder { return p.newEncoder() }

func (p *Plan) newEncoder() *encoder {
	return &encoder{
		plan: p, payloads: column.NewPayloads(),
		written: make([]uint64, p.fields), members: make([]*encoder, p.fields),
	}
}

// Encode implements [codec.Encoder].
func (e *encoder) Encode(mem memory.Allocator, record arrow.RecordBatch, rows []int32) (codec.Encoded, error) {
	defer func() { e.columns = nil }()
	return e.payloads.Encode(mem, e.plan.schema, record, rows,
		func(dst []byte, columns []column.Reader, row int) ([]byte, *codec.Reject) {
			e.columns, e.row, e.payload = columns, row, e.payload+1
			return e.message(dst, e.plan.root)
		})
}

func unwritable(f *field, text string) *codec.Reject {
	return &codec.Reject{Reason: codec.Unwritable, Text: f.name + " " + text}
}

// hasValue reports whether any column at or below f is not null.
func (e *encoder) hasValue(f *field) bool {
	if f.message != nil {
		return slices.ContainsFunc(f.message.fields, e.hasValue)
	}
	return f.column >= 0 && !e.columns[f.column].IsNull(e.row)
}

func (e *encoder) message(dst []byte, m *message) (_ []byte, bad *codec.Reject) {
	for _, f := range m.fields {
		if !e.hasValue(f) {
			if f.required {
				return nil, unwritable(f, "is null, but "+string(f.descriptor.FullName())+" is required")
			}
			continue
		}
		if f.oneof != nil {
			if e.written[f.oneof.index] == e.payload {
				return nil, unwritable(f, "is set together with another member of the oneof "+f.oneof.name)
			}
			e.written[f.oneof.index] = e.payload
		}
		switch {
		case f.message != nil:
			dst = openLength(protowire.AppendTag(dst, f.number, f.wire))
			start := len(dst)
			if dst, bad = e.message(dst, f.message); bad == nil {
				dst = closeLength(dst, start)
			}
		case f.op == opStruct:
			dst, bad = e.structs(dst, f)
		case f.repeated:
			dst, bad = appendList(dst, f, &e.columns[f.column], e.row)
		default:
			start := len(dst)
			dst = protowire.AppendTag(dst, f.number, f.wire)
			value := len(dst)
			// A field without presence is omitted if it is zero or empty. Only then are all its bytes 0.
			if dst, bad = appendValue(dst, f, &e.columns[f.column], e.row); bad == nil && !f.presence && allZero(dst[value:]) {
				dst = dst[:start]
			}
		}
		if bad != nil {
			return nil, bad
		}
	}
	return dst, nil
}

func allZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }

// openLength reserves one byte for the length of what follows.
func openLength(dst []byte) []byte { return append(dst, 0) }

// closeLength fills in the length of dst[start:], moving the content if the length needs more room.
func closeLength(dst []byte, start int) []byte {
	size := len(dst) - start
	if more := protowire.SizeVarint(uint64(size)) - 1; more > 0 {
		dst = append(dst, make([]byte, more)...)
		copy(dst[start+more:], dst[start:])
	}
	binary.PutUvarint(dst[start-1:], uint64(size))
	return dst
}

func appendList(dst []byte, f *field, from *column.Reader, row int) (_ []byte, bad *codec.Reject) {
	first, end := from.List(row)
	packed := f.packed && end > first
	if packed {
		dst = openLength(protowire.AppendTag(dst, f.number, protowire.BytesType))
	}
	start := len(dst)
	for i := first; i < end; i++ {
		if f.inner.Scalar == types.List && from.Elem.IsNull(i) {
			return nil, unwritable(f, nullElement)
		}
		if !packed {
			dst = protowire.AppendTag(dst, f.number, f.wire)
		}
		if dst, bad = appendValue(dst, f, from.Elem, i); bad != nil {
			return nil, bad
		}
	}
	if packed {
		dst = closeLength(dst, start)
	}
	return dst, nil
}

func appendValue(dst []byte, f *field, from *column.Reader, i int) ([]byte, *codec.Reject) {
	var v uint64
	switch f.op {
	case opString, opBytes:
		return protowire.AppendBytes(dst, from.Bytes(i)), nil
	case opDecimalText:
		return closeLength(from.Decimal(i).Append(openLength(dst), int(f.inner.LeafType().Scale)), len(dst)+1), nil
	case opTimeText:
		ns, _ := from.Int(i)
		return closeLength(f.format.Append(openLength(dst), ns), len(dst)+1), nil
	case opTimestamp:
		ns, _ := from.Int(i)
		return closeLength(appendTimestamp(openLength(dst), ns), len(dst)+1), nil
	case opBool:
		v = protowire.EncodeBool(from.Bool(i))
	case opFloat:
		v = uint64(math.Float32bits(float32(from.Float(i))))
	case opDouble:
		v = math.Float64bits(from.Float(i))
	case opEnumName:
		n, known := f.enum.numbers[string(from.Bytes(i))]
		if !known {
			number, err := strconv.ParseInt(string(from.Bytes(i)), 10, 32)
			if n = int32(number); err != nil {
				return nil, unwritable(f, "is not a value of "+typeName(f.descriptor))
			}
		}
		v = uint64(n)
	default:
		var fits bool
		if v, fits = integerBits(f, from, i); !fits {
			return nil, unwritable(f, "is out of range for "+typeName(f.descriptor))
		}
	}
	switch f.wire {
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(dst, uint32(v)), nil
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(dst, v), nil
	}
	return binary.AppendUvarint(dst, v), nil
}

// integerBits returns an integer as it is written, and reports whether the field's type holds it.
func integerBits(f *field, from *column.Reader, i int) (_ uint64, fits bool) {
	n, signed := from.Int(i) // not signed: a U64 above MaxInt64
	if f.unit != 0 {
		n = f.unit.Ticks(n)
	}
	switch f.op {
	case opInt32:
		return uint64(n), signed && n == int64(int32(n))
	case opUint32:
		return uint64(n), uint64(n) <= math.MaxUint32
	case opUint64:
		return uint64(n), n >= 0 || !signed
	case opSint32:
		return protowire.EncodeZigZag(n), signed && n == int64(int32(n))
	case opSint64:
		return protowire.EncodeZigZag(n), signed
	}
	return uint64(n), signed
}

func appendTimestamp(dst []byte, ns int64) []byte {
	seconds := binding.Seconds.Ticks(ns)
	for i, v := range [...]int64{seconds, ns - seconds*1e9} {
		if v != 0 {
			dst = binary.AppendUvarint(protowire.AppendTag(dst, protowire.Number(i+1), protowire.VarintType), uint64(v))
		}
	}
	return dst
}
