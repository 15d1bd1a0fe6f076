// SPDX-License-Identifier: Apache-2.0

package protocodec

import (
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/timeformat"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// opcode selects how a value is converted. The wire type determines how it is delimited.
type opcode uint8

// The opcodes up to opSint64 are those of integers.
const (
	opInt32 opcode = iota // also sfixed32, and an enum as its number
	opInt64               // also sfixed64
	opUint32
	opUint64
	opSint32
	opSint64

	opBool
	opFloat
	opDouble
	opString
	opBytes
	opEnumName
	opDecimalText
	opTimeText
	opTimestamp
	opMessage
	opStruct  // a message that is read as a STRUCT, or an entry of a map
	opUnbound // a member of a oneof that only replaces the others
)

// scalars maps each scalar kind to its representation and the type that holds all its values.
var scalars = map[protoreflect.Kind]struct {
	op      opcode
	wire    protowire.Type
	natural types.Scalar
}{
	protoreflect.Int32Kind:    {opInt32, protowire.VarintType, types.I32},
	protoreflect.Int64Kind:    {opInt64, protowire.VarintType, types.I64},
	protoreflect.Uint32Kind:   {opUint32, protowire.VarintType, types.U32},
	protoreflect.Uint64Kind:   {opUint64, protowire.VarintType, types.U64},
	protoreflect.Sint32Kind:   {opSint32, protowire.VarintType, types.I32},
	protoreflect.Sint64Kind:   {opSint64, protowire.VarintType, types.I64},
	protoreflect.Sfixed32Kind: {opInt32, protowire.Fixed32Type, types.I32},
	protoreflect.Sfixed64Kind: {opInt64, protowire.Fixed64Type, types.I64},
	protoreflect.Fixed32Kind:  {opUint32, protowire.Fixed32Type, types.U32},
	protoreflect.Fixed64Kind:  {opUint64, protowire.Fixed64Type, types.U64},
	protoreflect.BoolKind:     {opBool, protowire.VarintType, types.Bool},
	protoreflect.FloatKind:    {opFloat, protowire.Fixed32Type, types.F32},
	protoreflect.DoubleKind:   {opDouble, protowire.Fixed64Type, types.F64},
	protoreflect.StringKind:   {opString, protowire.BytesType, types.String},
	protoreflect.BytesKind:    {opBytes, protowire.BytesType, types.Bytes},
	protoreflect.EnumKind:     {opEnumName, protowire.VarintType, types.String},
}

// wireType returns the wire type of one value of a field.
func wireType(d protoreflect.FieldDescriptor) protowire.Type {
	switch d.Kind() {
	case protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return scalars[d.Kind()].wire
}

// isWrapper reports whether d is a single google.protobuf.Int32Value or the like.
func isWrapper(d protoreflect.FieldDescriptor) bool {
	if d.Kind() != protoreflect.MessageKind || d.IsList() {
		return false
	}
	switch strings.TrimPrefix(string(d.Message().FullName()), "google.protobuf.") {
	case "DoubleValue", "FloatValue", "Int64Value", "UInt64Value", "Int32Value", "UInt32Value", "BoolValue",
		"StringValue", "BytesValue":
		return d.Message().ParentFile().Package() == "google.protobuf"
	}
	return false
}

// typeName describes the type of a field as a .proto file does.
func typeName(d protoreflect.FieldDescriptor) string {
	name := d.Kind().String()
	switch {
	case d.IsMap():
		return "a map"
	case d.Message() != nil:
		name += " " + string(d.Message().FullName())
	case d.Enum() != nil:
		name += " " + string(d.Enum().FullName())
	}
	if d.IsList() {
		return "repeated " + name
	}
	return name
}

// bind binds f to a column, and returns why their types do not agree, or "".
func (f *field) bind(pair binding.Pair) (problem string) {
	d, t := f.descriptor, pair.Field.Type
	f.column, f.inner, f.optional = pair.Column, t, pair.Field.Optional
	pair.Wire.Type = typeName(d)
	s, scalar := scalars[d.Kind()]
	if d.Kind() == protoreflect.MessageKind && d.Message().FullName() == "google.protobuf.Timestamp" {
		s.op, s.wire, s.natural, scalar = opTimestamp, protowire.BytesType, types.Datetime, true
	}
	f.op, f.wire = s.op, s.wire
	switch {
	case pair.Time == nil && readsAsStruct(d, t):
		return f.bindStruct(pair.Wire.Name)
	case !scalar && d.Kind() == protoreflect.MessageKind && !f.repeated:
		return pair.Sides() + "; bind a field inside it, as in PATHS " + pair.Wire.Name + " = '" + string(d.Name()) +
			".name', or declare it a STRUCT"
	case !scalar:
		return pair.Sides() + "; a map needs a MAP, repeated messages need a list of STRUCT, and groups cannot be bound"
	case pair.Time != nil && t.Scalar != types.Datetime:
		return "is named in ENCODE, which needs an internal DATETIME, not " + t.String()
	case t.Scalar == types.Datetime && !f.repeated:
		return f.bindTime(pair)
	}
	want := types.Of(s.natural)
	if f.repeated {
		want = types.VecOf(want)
	}
	if f.repeated && t.IsList() {
		t, _ = column.Element(t)
	} else if f.repeated {
		t = types.Type{}
	}
	switch {
	case f.op == opEnumName && t.Scalar.Integer():
		f.op = opInt32
	case f.op == opEnumName && t.Scalar == types.String:
		f.enum = newEnum(d.Enum())
	case f.op == opString && t.Scalar == types.Decimal:
		f.op = opDecimalText
	case t.Scalar == s.natural, f.op <= opSint64 && t.Scalar.Integer(), f.op == opFloat && t.Scalar == types.F64:
	default:
		return pair.Sides() + "; declare it " + want.String()
	}
	return ""
}

func (f *field) bindTime(pair binding.Pair) (problem string) {
	encode := "ENCODE " + string(pair.Field.Name) + " AS "
	switch t := pair.Time; {
	case f.op == opTimestamp && t != nil:
		return "is a google.protobuf.Timestamp, which takes no ENCODE"
	case f.op == opTimestamp:
	case f.op <= opSint64 && (t == nil || t.Epoch == 0):
		return pair.Sides() + ": write " + encode + "EPOCH SECONDS, or MILLISECONDS, MICROSECONDS, NANOSECONDS"
	case f.op <= opSint64:
		f.unit = t.Epoch
	case f.op == opString && t == nil:
		return pair.Sides() + ": add " + encode + "RFC3339"
	case f.op == opString:
		var err error
		if f.format, err = timeformat.Compile(*t); err != nil {
			return "has an invalid ENCODE: " + err.Error()
		}
		f.op = opTimeText
	default:
		return pair.Sides() + "; DATETIME needs a google.protobuf.Timestamp, an integer or a string"
	}
	return ""
}

// enum maps between the numbers and names of an enum. Of several names for a number, the first is used.
type enum struct {
	dense   [][]byte // indexed by number, for the numbers below maxDense
	names   map[int32][]byte
	numbers map[string]int32
}

func newEnum(d protoreflect.EnumDescriptor) *enum {
	e := &enum{names: map[int32][]byte{}, numbers: map[string]int32{}}
	for i := range d.Values().Len() {
		v := d.Values().Get(i)
		n := int32(v.Number())
		if e.numbers[string(v.Name())] = n; e.names[n] != nil {
			continue
		}
		e.names[n] = append(make([]byte, 0, column.Padding), v.Name()...)
		if 0 <= n && n < maxDense {
			e.dense = append(e.dense, make([][]byte, max(0, int(n)+1-len(e.dense)))...)
			e.dense[n] = e.names[n]
		}
	}
	return e
}

// name returns nil for an unknown number.
func (e *enum) name(n int32) []byte {
	if uint32(n) < uint32(len(e.dense)) {
		return e.dense[n]
	}
	return e.names[n]
}
