// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"encoding/binary"
	"math"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// appendShape appends the encoding of a type: its number, its parameters, and the types inside it.
func appendShape(dst []byte, t types.Type) []byte {
	dst = append(dst, byte(t.Scalar))
	switch t.Scalar {
	case types.Decimal:
		return append(dst, t.Precision, t.Scale)
	case types.Array:
		return appendShape(binary.AppendUvarint(dst, uint64(t.Dims[0])), t.Item())
	case types.Vec, types.List, types.Map:
		return appendShape(dst, t.Item())
	case types.Struct:
		dst = binary.AppendUvarint(dst, uint64(len(t.Members)))
		for _, m := range t.Members {
			dst = binary.AppendUvarint(dst, uint64(len(m.Name)))
			dst = appendShape(append(dst, m.Name...), m.Type)
		}
		return dst
	default: // a scalar without parameters
		return dst
	}
}

// shapeReader decodes what appendShape wrote. Once invalid is set, its results must not be used.
type shapeReader struct {
	rest    []byte
	invalid bool
}

// number reads a uvarint within inclusive bounds, or returns 0.
func (r *shapeReader) number(least, most int) int {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v < uint64(least) || v > uint64(most) {
		r.invalid = true
		return 0
	}
	r.rest = r.rest[n:]
	return int(v)
}

func (r *shapeReader) read(depth int) types.Type {
	t := types.Of(types.Scalar(r.number(1, math.MaxInt8)))
	if r.invalid || depth > types.MaxDepth {
		r.invalid = true
		return t
	}
	switch t.Scalar {
	case types.Decimal:
		precision := r.number(1, decimal.MaxPrecision)
		return types.DecimalOf(precision, r.number(0, precision))
	case types.Array:
		length := r.number(1, math.MaxInt32)
		return types.ArrayOf(r.read(depth+1), uint32(length))
	case types.Vec, types.List, types.Map:
		t.Elem = new(r.read(depth + 1))
	case types.Struct:
		for n := r.number(1, types.MaxMembers); n > 0 && !r.invalid; n-- {
			length := r.number(1, ident.MaxNameBytes)
			name := string(r.rest[:min(length, len(r.rest))]) // if it is cut short, its type is missing
			r.rest = r.rest[len(name):]
			t.Members = append(t.Members, types.Member{Name: name, Type: r.read(depth + 1)})
			r.invalid = r.invalid || !types.ValidMemberName(name)
		}
	default: // a scalar without parameters, or an unknown type
		r.invalid = !t.IsScalar()
	}
	return t
}
