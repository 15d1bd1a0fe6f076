// SPDX-License-Identifier: Apache-2.0

package types

import (
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// Type is a complete NSPL type. Compare types with Equal.
type Type struct {
	Scalar Scalar
	// Precision and Scale are the parameters of a DECIMAL: its digits, and those of them that
	// follow the point. They are zero for other types.
	Precision, Scale uint8 `shape:"omitzero"`
	// Elem is the element of a list, or the value of a MAP.
	Elem *Type
	// Dims are the axes of an ARRAY, from the outside in.
	Dims []uint32
	// Members are those of a STRUCT.
	Members []Member `shape:"omitzero"`
}

// Of is the type of a scalar.
func Of(s Scalar) Type { return Type{Scalar: s} }

// DecimalOf returns DECIMAL(precision, scale). The precision must be from 1 to 38, and the scale from 0
// to the precision.
func DecimalOf(precision, scale int) Type {
	return Type{Scalar: Decimal, Precision: uint8(precision), Scale: uint8(scale)}
}

// Digits returns Precision and Scale as ints.
func (t Type) Digits() (precision, scale int) { return int(t.Precision), int(t.Scale) }

// IsScalar reports whether t is a valid type without elements or members.
func (t Type) IsScalar() bool { return t.Scalar.is(scalar) }

// Equal is exact equality; nothing converts implicitly.
func (t Type) Equal(o Type) bool {
	if t.Scalar != o.Scalar || t.Precision != o.Precision || t.Scale != o.Scale || !slices.Equal(t.Dims, o.Dims) {
		return false
	}
	if !slices.EqualFunc(t.Members, o.Members, func(a, b Member) bool { return a.Name == b.Name && a.Type.Equal(b.Type) }) {
		return false
	}
	if t.Elem == nil || o.Elem == nil {
		return t.Elem == o.Elem
	}
	return t.Elem.Equal(*o.Elem)
}

// String is the NSPL spelling, for example `ARRAY<F32, 2, 3>`. Stored fingerprints are hashes of it, so
// it differs for types that are not Equal, and must not change.
func (t Type) String() string {
	name := t.Scalar.String()
	switch {
	case t.Scalar == Map:
		return "MAP(STRING, " + t.Elem.String() + ")"
	case t.Elem != nil:
		name += "<" + t.Elem.String()
		for _, d := range t.Dims {
			name += ", " + strconv.FormatUint(uint64(d), 10)
		}
		return name + ">"
	case t.Precision != 0:
		return name + "(" + strconv.Itoa(int(t.Precision)) + ", " + strconv.Itoa(int(t.Scale)) + ")"
	case t.Members != nil:
		var members []string
		for _, m := range t.Members {
			members = append(members, m.String())
		}
		return name + "(" + strings.Join(members, ", ") + ")"
	}
	return name
}

// Arrow is the Arrow type of a column of this type.
func (t Type) Arrow() arrow.DataType {
	switch t.Scalar {
	case Array:
		inner := t.Elem.Arrow()
		for i := len(t.Dims) - 1; i >= 0; i-- {
			inner = arrow.FixedSizeListOfField(int32(t.Dims[i]), arrow.Field{Name: "item", Type: inner})
		}
		return inner
	case Vec:
		return arrow.ListOfField(arrow.Field{Name: "item", Type: t.Elem.Arrow()})
	case List:
		return arrow.ListOf(t.Elem.Arrow())
	case Map:
		return arrow.MapOfFields(arrow.Field{Type: String.Arrow()}, arrow.Field{Type: t.Elem.Arrow(), Nullable: true})
	case Struct:
		fields := make([]arrow.Field, len(t.Members))
		for i, m := range t.Members {
			fields[i] = arrow.Field{Name: m.Name, Type: m.Type.Arrow(), Nullable: true}
		}
		return arrow.StructOf(fields...)
	case Decimal:
		return &arrow.Decimal128Type{Precision: int32(t.Precision), Scale: int32(t.Scale)}
	default: // a scalar has its Arrow type in the table
		return t.Scalar.Arrow()
	}
}
