// SPDX-License-Identifier: Apache-2.0

package protocodec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/varint"
	"github.com/nervix-go/nervix/host/kernel/decimal"
)

// decoder appends each value to its column as soon as it is read. A value that a later one replaces
// is truncated away. When the payload ends, finish gives a value to the columns that have none.
type decoder struct {
	plan    *Plan
	columns column.Set
	states  []state // by the index of a field or oneof
	// payload numbers the payloads. A state is current if it has this number, so none needs resetting.
	payload  uint64
	row      int               // the number of complete rows in the columns
	expanded *column.Expansion // shared with the decoders of members
	bad      codec.Reject
	invalid  column.InvalidValues // tolerates nothing in the decoders of members
	scratch  []byte
}

type state struct {
	payload uint64
	column  *column.Builder
	// time accumulates a Timestamp, whose occurrences merge.
	time timestamp
	// member is the field of a oneof that is set.
	member *field
	// nested is set for opStruct.
	nested *structDecoder
}

type timestamp struct{ seconds, nanos int64 }

// NewDecoder returns a decoder.
func (p *Plan) NewDecoder() codec.Decoder {
	return p.newDecoder(column.NewSet(p.schema), new(column.Expansion))
}

func (p *Plan) newDecoder(columns column.Set, expanded *column.Expansion) *decoder {
	d := &decoder{plan: p, columns: columns, expanded: expanded, states: make([]state, p.fields)}
	d.attach(p.root)
	return d
}

func (d *decoder) attach(m *message) {
	for _, f := range m.fields {
		if f.message != nil {
			d.attach(f.message)
		} else if f.column >= 0 {
			d.states[f.index].column = d.columns[f.column]
		}
		if f.op == opStruct {
			d.states[f.index].nested = d.newStructDecoder(f)
		}
	}
}

// Configure serves codec.Configure.
func (d *decoder) Configure(o codec.Options) { d.invalid.Options = o }

// Decode implements [codec.Decoder].
func (d *decoder) Decode(mem memory.Allocator, payloads *array.Binary, rows []int32) (codec.Decoded, error) {
	return d.columns.Decode(mem, payloads, rows, &d.invalid, d.decode)
}

func (d *decoder) decode(payload []byte, done int) *codec.Reject {
	if !d.expanded.Begin(done) {
		return column.Enough
	}
	d.payload, d.row = d.payload+1, done
	if d.parse(d.plan.root, payload, 0) && d.finish(d.plan.root, true) {
		return nil
	}
	if len(payload) > 5 && payload[0] == 0 {
		d.bad.Text += " (the payload may have a schema registry prefix; set schema.registry.url in the client)"
	}
	return &d.bad
}

// parse reads the fields of m from data[i:]. It reports whether they are valid.
func (d *decoder) parse(m *message, data []byte, i int) bool {
	for i < len(data) {
		start, tag := i, uint64(data[i])
		if i++; tag >= 0x80 {
			if tag, i = varint.Read(data, start); i < 0 {
				return d.malformed(start, i)
			}
		}
		// v is the value, or for the wire type of bytes their length. Then the content ends at i.
		var v uint64
		number, wire := tag>>3, protowire.Type(tag&7)
		if wire&^protowire.BytesType != protowire.VarintType {
			v, i = readOther(data, i, number, wire)
		} else if i < len(data) && data[i] < 0x80 {
			v, i = uint64(data[i]), i+1
		} else {
			v, i = varint.Read(data, i)
		}
		if i < 0 {
			return d.malformed(start, i)
		}
		content := i
		if wire == protowire.BytesType {
			if v > uint64(len(data)-i) {
				return d.malformed(start, varint.Truncated)
			}
			i += int(v)
		}

		var f *field
		if number < uint64(len(m.dense)) {
			f = m.dense[number]
		} else if number >= maxDense && number <= uint64(protowire.MaxValidNumber) {
			f = m.byNumber[protowire.Number(number)]
		}
		if f == nil {
			if number-1 >= uint64(protowire.MaxValidNumber) {
				return d.malformed(start, badNumber)
			}
			continue
		}
		s := &d.states[f.index]
		if !f.plain || wire != f.wire || s.payload == d.payload {
			if !d.general(f, wire, v, data[:i], content) {
				d.bad.Offset = max(d.bad.Offset, start)
				return false
			}
			continue
		}
		s.payload = d.payload
		ok := true
		switch {
		case f.op == opString:
			s.column.AppendPadded(data[content:i])
		case f.op == opInt64 && f.unit == 0:
			ok = s.column.AppendInt(int64(v)) || d.outOfRange(f)
		case f.op == opDouble:
			s.column.AppendFloat(math.Float64frombits(v))
		case f.op == opBool:
			s.column.AppendBool(v != 0)
		default:
			ok = d.scalar(f, s.column, v, data[content:i])
		}
		if !ok {
			d.bad.Offset = start
			return false
		}
	}
	return true
}

// The negative offsets besides those of package varint.
const (
	badNumber = -3
	badWire   = -4
)

// readOther reads a value that does not begin with a varint. A group is skipped.
func readOther(data []byte, i int, number uint64, wire protowire.Type) (v uint64, next int) {
	switch rest := data[i:]; wire {
	case protowire.Fixed64Type:
		if len(rest) >= 8 {
			return binary.LittleEndian.Uint64(rest), i + 8
		}
	case protowire.Fixed32Type:
		if len(rest) >= 4 {
			return uint64(binary.LittleEndian.Uint32(rest)), i + 4
		}
	case protowire.StartGroupType:
		if n := protowire.ConsumeFieldValue(protowire.Number(number), wire, rest); n >= 0 {
			return 0, i + n
		}
		fallthrough
	default:
		return 0, badWire
	}
	return 0, varint.Truncated
}

// general handles any value of a field. If it has content, that is data[content:].
func (d *decoder) general(f *field, wire protowire.Type, v uint64, data []byte, content int) bool {
	if f.op == opUnbound && wire != f.wire {
		return true // an unknown field, which replaces nothing
	}
	if f.oneof != nil {
		o := &d.states[f.oneof.index]
		if o.payload == d.payload && o.member != f {
			d.clear(o.member)
		}
		o.payload, o.member = d.payload, f
	}
	s := &d.states[f.index]
	again := s.payload == d.payload
	s.payload = d.payload
	packed := f.repeated && wire == protowire.BytesType && f.wire != wire
	switch {
	case f.op == opUnbound:
		return true
	case wire != f.wire && !packed:
		// Protobuf would treat it as an unknown field, and the column would silently be zero.
		return d.fail(f, codec.Type,
			fmt.Sprintf("has wire type %d, but %s is %s; was the payload written with another message type?",
				wire, f.descriptor.FullName(), typeName(f.descriptor)))
	case f.op == opMessage:
		return d.parse(f.message, data, content)
	case f.op == opStruct && f.repeated:
		return d.appendStruct(f, s.nested, data[content:])
	case f.op == opStruct:
		s.nested.merge(data[content:], again)
		return true
	case packed:
		return d.packed(f, s, data[content:])
	case f.repeated:
		return d.element(f, s, v, data[content:])
	case f.op == opTimestamp:
		if !again {
			s.time = timestamp{}
		}
		return d.mergeTime(f, &s.time, data[content:])
	}
	s.column.Truncate(d.row)
	return d.scalar(f, s.column, v, data[content:])
}

// clear discards what the current payload has set at and below f.
func (d *decoder) clear(f *field) {
	s := &d.states[f.index]
	if s.payload != d.payload {
		return
	}
	if s.payload = 0; s.column != nil {
		s.column.Truncate(d.row)
	}
	if f.message != nil {
		for _, child := range f.message.fields {
			d.clear(child)
		}
	}
}

func (d *decoder) packed(f *field, s *state, content []byte) bool {
	for i := 0; i < len(content); {
		var v uint64
		if f.wire == protowire.VarintType {
			v, i = varint.Read(content, i)
		} else {
			v, i = readOther(content, i, 0, f.wire)
		}
		if i < 0 {
			return d.malformed(0, i)
		}
		if !d.element(f, s, v, nil) {
			return false
		}
	}
	return true
}

func (d *decoder) element(f *field, s *state, v uint64, content []byte) bool {
	if f.op == opTimestamp {
		var t timestamp
		return d.mergeTime(f, &t, content) && d.appendTime(f, s.column.Elem(), t)
	}
	return d.scalar(f, s.column.Elem(), v, content)
}

// scalar appends v, or content if the wire type has any.
func (d *decoder) scalar(f *field, to *column.Builder, v uint64, content []byte) bool {
	n, fits := int64(v), true
	switch f.op {
	case opInt32, opEnumName:
		// A negative int32 is sign-extended to 64 bits, but some writers send only 32.
		n, fits = int64(int32(v)), v <= math.MaxUint32 || n == int64(int32(v))
		if f.op == opEnumName && fits {
			return d.appendEnum(f, to, int32(n))
		}
	case opUint32:
		fits = v <= math.MaxUint32
	case opUint64:
		if f.unit == 0 {
			return to.AppendUint(v) || d.outOfRange(f)
		}
		fits = n >= 0
	case opSint32, opSint64:
		n, fits = varint.Signed(v), f.op == opSint64 || v <= math.MaxUint32
	case opBool:
		to.AppendBool(v != 0)
		return true
	case opFloat:
		to.AppendFloat(float64(math.Float32frombits(uint32(v))))
		return true
	case opDouble:
		to.AppendFloat(math.Float64frombits(v))
		return true
	case opString, opBytes:
		to.AppendPadded(content)
		return true
	case opDecimalText:
		err := to.ParseDecimal(content)
		if errors.Is(err, decimal.ErrSyntax) {
			return d.fail(f, codec.Type, "is a string that is not a decimal number")
		}
		return err == nil || d.outOfRange(f)
	case opTimeText:
		ns, reason, problem := f.format.Parse(content)
		to.AppendInt(ns)
		return problem == "" || d.fail(f, reason, problem)
	}
	if !fits {
		return d.fail(f, codec.Range, "is out of range for "+typeName(f.descriptor))
	}
	if f.unit != 0 {
		if n, fits = f.unit.Nanos(n); !fits {
			return d.fail(f, codec.Range, binding.OutOfRange)
		}
	}
	return to.AppendInt(n) || d.outOfRange(f)
}

// appendEnum appends the name of a value, or the number of one that a newer writer has added.
func (d *decoder) appendEnum(f *field, to *column.Builder, n int32) bool {
	name := f.enum.name(n)
	if name == nil {
		d.scratch = strconv.AppendInt(d.scratch[:0], int64(n), 10)
		name = d.scratch
	}
	to.AppendPadded(name)
	return d.expanded.Add(len(name)) || d.fail(f, codec.Size, "expands to more than 64 MiB of text")
}

// mergeTime reads a google.protobuf.Timestamp into t.
func (d *decoder) mergeTime(f *field, t *timestamp, content []byte) bool {
	const secondsTag, nanosTag = 1 << 3, 2 << 3
	for i := 0; i < len(content); {
		var v uint64
		switch content[i] {
		case secondsTag:
			v, i = varint.Read(content, i+1)
			t.seconds = int64(v)
		case nanosTag:
			v, i = varint.Read(content, i+1)
			t.nanos = int64(v)
		default:
			i = -1
		}
		if i < 0 {
			return d.fail(f, codec.Syntax, "is not a valid google.protobuf.Timestamp")
		}
	}
	return true
}

func (d *decoder) appendTime(f *field, to *column.Builder, t timestamp) bool {
	if uint64(t.nanos) >= 1e9 {
		return d.fail(f, codec.Range, "is a google.protobuf.Timestamp with nanos outside 0 .. 999999999")
	}
	// Give both parts the same sign. The sum then overflows exactly if its sign differs.
	if t.seconds < 0 {
		t.seconds, t.nanos = t.seconds+1, t.nanos-1e9
	}
	ns, ok := binding.Seconds.Nanos(t.seconds)
	if ns += t.nanos; !ok || ns < 0 != (t.nanos < 0) {
		return d.fail(f, codec.Range, binding.OutOfRange)
	}
	return to.AppendInt(ns)
}

// finish completes the columns below m, which the payload has if present.
func (d *decoder) finish(m *message, present bool) bool {
	for _, f := range m.fields {
		s := &d.states[f.index]
		set := s.payload == d.payload
		if set && f.plain {
			continue
		}
		ok := true
		switch {
		case f.op == opMessage:
			ok = d.finish(f.message, set)
		case f.op == opUnbound:
		case !present || !set && f.presence:
			s.column.AppendNull()
			ok = f.optional || d.fail(f, codec.Missing, "is required, but the message does not set it; declare it OPTIONAL")
		case f.repeated && !set && f.optional && f.inner.Dims != nil:
			s.column.AppendNull() // how the encoder writes a null ARRAY
		case f.repeated:
			ok = s.column.EndList() || d.fail(f, codec.Range, "does not have the length of "+f.inner.String())
		case !set && f.op == opEnumName:
			ok = d.appendEnum(f, s.column, 0)
		case !set && (f.op == opTimeText || f.op == opDecimalText) && f.optional:
			s.column.AppendNull()
		case !set && f.op == opTimeText:
			ok = d.fail(f, codec.Missing, "is required, but the message has no time in it; declare it OPTIONAL")
		case !set && f.op == opDecimalText:
			ok = d.fail(f, codec.Missing, "is required, but the message has no number in it; declare it OPTIONAL")
		case !set:
			s.column.AppendZero()
		case f.op == opTimestamp:
			ok = d.appendTime(f, s.column, s.time)
		case f.op == opStruct:
			ok = d.appendStruct(f, s.nested, s.nested.pending)
		}
		if !ok {
			return false
		}
	}
	return true
}

// fail records why a value is invalid. It returns false if that rejects the payload, and true if the
// value will be null.
func (d *decoder) fail(f *field, reason codec.Reason, text string) bool {
	d.bad = codec.Reject{Reason: reason, Text: f.name + " " + text}
	return f.op != opMessage && d.invalid.Tolerate(f.column, d.bad)
}

func (d *decoder) outOfRange(f *field) bool {
	return d.fail(f, codec.Range, "is out of range for "+f.inner.String())
}

func (d *decoder) malformed(at, code int) bool {
	reason, text := codec.Syntax, "a wire type or group is invalid"
	switch code {
	case varint.Truncated:
		reason, text = codec.Truncated, "the data ends inside a field"
	case varint.Overlong:
		text = "an integer has more than 64 bits"
	case badNumber:
		text = "a field number is invalid"
	}
	d.bad = codec.Reject{Reason: reason, Offset: at, Text: "invalid Protobuf: " + text}
	return false
}
