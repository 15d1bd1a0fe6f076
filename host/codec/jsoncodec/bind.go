// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"math"

	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/codec/timeformat"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// operation is what is done with one field; it joins wire type and internal type.
type operation uint8

const (
	opInt8 operation = iota
	opInt16
	opInt32
	opInt64
	opF32
	opF64
	opBool
	opString
	opDatetime
	opDecimal
	// Forms only: their columns are those of opString and opDatetime.
	opJSON
	opEpoch
	opTimeFormat
	// Forms whose columns are those of opString until the end of a call; see list.go.
	opBytes
	opTemporal
	opList
	opComposite
)

// field is a compiled binding. Fields stand in wire order, those of one object together.
type field struct {
	op       operation // of its column
	form     operation // of its text in a payload
	optional bool
	signed   bool
	column   int    // index in the schema
	maxPlus  uint64 // greatest magnitude of a value >= 0
	maxMinus uint64 // greatest magnitude of a value < 0
	key      keyWords
	prefix   prefixWords
	name     string
	want     string // the wire type for messages
	path     jsonpath.Path
	depth    int                // objects and arrays around the value
	unit     Unit               // of opEpoch
	format   *timeformat.Format // of opTimeFormat
	whole    bool               // INTEGER on the wire
	quoted   bool               // an EPOCH or DECIMAL that is a STRING on the wire
	// precision and scale are those of a DECIMAL.
	precision, scale int
	// leaf describes the scalars of a BYTES or list field, and is nil for any other.
	leaf *field
	// lengths has the length of each level of a list, outermost first; 0 for a VEC.
	lengths []int
	// composite describes the values of opComposite.
	composite *part
}

// Plan is a checked binding of a wire schema and an internal schema. It is immutable and shared by decoders and encoders.
type Plan struct {
	// Dates writes a DATE without a time of day. It must be set before the plan is shared.
	Dates bool

	schema *types.Schema
	fields []field
	byName map[string]int
	strict bool
	// ignoreCase makes keys match regardless of ASCII case. Only flat, loose plans set it.
	ignoreCase bool
	// arrays makes the framing turn a top-level array into one payload per element.
	arrays bool
	// longestName bounds what an escaped key can be.
	longestName int
	// tree is nil if all fields are members of the payload's own object.
	tree *tree
	// envelope and element divide the fields of a plan with EACH; else both are nil.
	envelope, element *Plan
	// parents hold the fields that are read from the elements at a [*] of EACH.
	parents []*Plan
	// selector is the EACH clause, for messages.
	selector string
}

// Schema is the internal schema.
func (p *Plan) Schema() *types.Schema { return p.schema }

// Encodes says whether NewEncoder may be called: a plan with EACH or [n] only decodes.
func (p *Plan) Encodes() bool { return p.element == nil && (p.tree == nil || !p.tree.indexed) }

// Encoding is an entry of ENCODE: how an internal DATETIME field stands on the wire. Without Epoch and
// Format it is RFC 3339.
type Encoding struct {
	Field ident.Name
	Epoch Unit
	// Format is the pattern of AS FORMAT. Zone is its TIME ZONE, or empty.
	Format, Zone string
}

// Mismatch is one reason why a codec cannot be created.
type Mismatch = binding.Mismatch

// Bind joins a wire schema to an internal one by the rules of [binding.Match]. each is the path of
// EACH, or nil. It returns either the plan or all mismatches.
func Bind(mode Mode, wire []WireField, schema *types.Schema, encodes []Encoding, each *jsonpath.Path) (*Plan, []Mismatch) {
	p := &Plan{schema: schema, strict: mode == Strict}
	fields := make([]binding.Field, len(wire))
	for i, w := range wire {
		fields[i] = binding.Field{Name: w.Name, Optional: w.Optional}
	}
	times := make([]binding.Time, len(encodes))
	for i, e := range encodes {
		times[i] = binding.Time{Field: e.Field, Epoch: binding.Unit(e.Epoch), Format: e.Format, Zone: e.Zone}
	}
	_, bad := binding.Match(fields, schema, times, func(pair binding.Pair) string {
		f, text := bindField(wire[pair.Position], pair.Field, pair.Time)
		f.column = pair.Column
		p.fields = append(p.fields, f)
		return text
	})
	if len(bad) == 0 {
		bad = p.arrange(each)
	}
	if len(bad) > 0 {
		return nil, bad
	}
	return p, nil
}

// bindField joins one pair; text says why that is not possible.
func bindField(w WireField, s types.Field, time *binding.Time) (f field, text string) {
	if text = typeMismatch(w.Type, s, time); text != "" {
		return f, text
	}
	f = field{name: w.Name, want: w.Type.String(), optional: w.Optional, path: w.path(), whole: w.Type == Integer}
	if s.Type.IsComposite() {
		f.op, f.form, f.composite = opString, opComposite, newPart(s.Type, f.name)
		return f, ""
	}
	f.bindType(s.Type.Leaf())
	switch f.form = f.op; {
	case f.op == opDecimal:
		f.precision, f.scale = s.Type.LeafType().Digits()
		f.quoted = w.Type == String
	case w.Type == JSON:
		f.form = opJSON
	case time != nil && time.Epoch != 0:
		f.form, f.unit, f.want = opEpoch, Unit(time.Epoch), w.Type.String()
		f.quoted = w.Type == String
	case time != nil && time.Format != "":
		var err error
		if f.format, err = timeformat.Compile(*time); err != nil {
			return f, "has an invalid ENCODE: " + err.Error()
		}
		f.form, f.want = opTimeFormat, String.String()
	case s.Type.Leaf() == types.Bytes:
		f.form = opBytes
	case s.Type.Leaf().Temporal():
		f.form = opTemporal
	}
	if s.Type.IsList() || f.form == opBytes || f.form == opTemporal {
		f.bindLeaf(s.Type)
	}
	return f, ""
}

// bindLeaf turns a field that is bound to the scalars of t into one that is bound to t.
func (f *field) bindLeaf(t types.Type) {
	if f.form == opEpoch {
		f.want = Number.String()
	} else if f.form != opDatetime {
		f.want = wireFor(t.Leaf()).String()
	}
	f.leaf, f.op = new(*f), opString
	for ; t.IsList(); t = t.Item() {
		f.form, f.lengths = opList, append(f.lengths, 0)
		if t.Scalar == types.Array {
			f.lengths[len(f.lengths)-1] = int(t.Dims[0])
		}
	}
}

// typeMismatch says why a wire type cannot carry a field; it is empty if it can.
func typeMismatch(w WireType, s types.Field, time *binding.Time) string {
	want := wireFor(s.Type.Scalar)
	datetime, numeric, epoch := s.Type.Scalar == types.Datetime, w == Integer || w == Number, time != nil && time.Epoch != 0
	sides := "is " + w.String() + " on the wire and " + s.Type.String() + " inside"
	switch {
	case s.Type.IsComposite() && time != nil && (epoch || time.Format != ""):
		return "is " + s.Type.String() + ", in which times are always RFC 3339; remove its ENCODE"
	case s.Type.IsComposite() && w == JSON && time == nil:
		return ""
	case epoch && datetime && (numeric || w == String), w == Array && w == want && s.Type.Leaf() == types.Datetime:
		return ""
	case epoch:
		return sides + "; ENCODE AS EPOCH needs INTEGER, NUMBER or STRING on the wire and a DATETIME field"
	case time != nil && !datetime && time.Format != "":
		return "ENCODE AS FORMAT needs an internal DATETIME, not " + s.Type.String()
	case time != nil && !datetime:
		return "ENCODE AS RFC3339 needs an internal DATETIME, not " + s.Type.String()
	case datetime && numeric:
		return sides + ": write ENCODE " + string(s.Name) + " AS EPOCH SECONDS, or MILLISECONDS, MICROSECONDS, NANOSECONDS"
	case w == String && s.Type.Scalar == types.Decimal:
		return ""
	case w == String && s.Type.Scalar.Numeric():
		return sides + "; " + s.Type.String() + " needs " + want.String() +
			" (for a number in quotes, decode a STRING and convert it with CAST in SET)"
	case w != want && (w != JSON || s.Type.Scalar != types.String):
		return sides + "; " + s.Type.String() + " needs " + want.String()
	case datetime && time == nil:
		return sides + ": add ENCODE " + string(s.Name) + " AS RFC3339"
	}
	return ""
}

// wireFor gives the JSON type that a column of this type binds to.
func wireFor(s types.Scalar) WireType {
	switch {
	case s.Integer():
		return Integer
	case s.Float(), s == types.Decimal:
		return Number
	case s == types.Bool:
		return Boolean
	case s == types.Bytes:
		return Bytes
	case s == types.Struct, s == types.Map:
		return JSON
	case s == types.Array, s == types.Vec, s == types.List:
		return Array
	default:
		return String
	}
}

func (f *field) bindType(s types.Scalar) {
	switch s {
	case types.F32:
		f.op = opF32
	case types.F64:
		f.op = opF64
	case types.Decimal:
		f.op = opDecimal
	case types.Bool:
		f.op = opBool
	case types.String, types.Bytes, types.Date, types.Time, types.Interval, types.WideDatetime:
		f.op = opString
	case types.Datetime:
		f.op, f.want = opDatetime, "a STRING with an RFC 3339 time"
	default:
		bits := s.Bits()
		f.op = map[int]operation{8: opInt8, 16: opInt16, 32: opInt32, 64: opInt64}[bits]
		f.signed = s.Signed()
		f.maxPlus = math.MaxUint64 >> (64 - bits)
		if f.signed {
			f.maxPlus >>= 1
			f.maxMinus = f.maxPlus + 1
		}
	}
}
