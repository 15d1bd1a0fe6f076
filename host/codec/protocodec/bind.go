// SPDX-License-Identifier: Apache-2.0

// Package protocodec converts between Protobuf messages and Arrow columns.
//
// A payload is one message, without a length or a registry prefix. The package works from compiled
// descriptors and reads the wire format directly; it builds no message objects.
package protocodec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/codec/timeformat"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Message is a message type with the descriptors that define it.
type Message struct {
	descriptor protoreflect.MessageDescriptor
	set        []byte
}

// FindMessage returns the message with a full name from a serialized FileDescriptorSet. It keeps set.
func FindMessage(set []byte, name string) (Message, error) {
	var parsed descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(set, &parsed); err != nil {
		return Message{}, err
	}
	files, err := protodesc.NewFiles(&parsed)
	if err != nil {
		return Message{}, err
	}
	found, _ := files.FindDescriptorByName(protoreflect.FullName(strings.TrimPrefix(name, ".")))
	if m, ok := found.(protoreflect.MessageDescriptor); ok {
		return Message{m, set}, nil
	}
	return Message{}, fmt.Errorf("there is no message %s", name)
}

// Plan is a validated binding of a message type to a schema. It is immutable.
type Plan struct {
	schema *types.Schema
	source Message
	root   *message
	fields int // how many there are at all levels
	// decodeOnly is the result of DecodeOnly.
	decodeOnly string
}

// message has the fields of a message type that the decoder acts on. A type that is reached by two
// paths has two of these.
type message struct {
	descriptor protoreflect.MessageDescriptor
	fields     []*field // ascending by number
	dense      []*field // indexed by number, for the numbers below maxDense
	byNumber   map[protowire.Number]*field
}

const maxDense = 256

// field is a field that is bound to a column, contains such fields, or shares a oneof with either.
type field struct {
	op    opcode
	wire  protowire.Type // of one value
	plain bool           // a bound scalar that is neither repeated nor in a oneof
	index int            // in the state of a decoder
	// column is -1 unless the field is bound.
	column int

	descriptor protoreflect.FieldDescriptor
	name       string // for messages; of the first column that it leads to
	inner      types.Type
	optional   bool // of the column
	// These are cached from descriptor.
	number                               protowire.Number
	repeated, packed, presence, required bool

	message *message // of opMessage
	members *Plan    // of opStruct
	oneof   *oneof
	unit    binding.Unit       // of a DATETIME that is an integer on the wire
	format  *timeformat.Format // of opTimeText
	enum    *enum              // of opEnumName
}

// oneof is the state shared by the members of a oneof.
type oneof struct {
	index int // in the state of a decoder
	name  string
}

// Bind binds a message to a schema. Each field of the schema is read from its entry of paths, or else
// from the message's field of the same name. It returns either the plan or all mismatches.
func Bind(m Message, schema *types.Schema, paths map[ident.Name]jsonpath.Path, times []binding.Time) (*Plan, []binding.Mismatch) {
	p := &Plan{schema: schema, source: m, root: newMessage(m.descriptor)}
	// The schema stands in for a wire schema, so that Match only validates and assigns ENCODE.
	wire := make([]binding.Field, schema.Len())
	for i, f := range schema.Fields() {
		wire[i] = binding.Field{Name: string(f.Name), Optional: f.Optional}
	}
	_, bad := binding.Match(wire, schema, times, func(pair binding.Pair) string {
		path, ok := paths[pair.Field.Name]
		if !ok {
			path.Steps = []jsonpath.Step{{Key: pair.Wire.Name}}
		}
		return p.bind(pair, path.Steps)
	})
	if len(bad) > 0 {
		return nil, bad
	}
	p.complete(p.root)
	return p, nil
}

func newMessage(d protoreflect.MessageDescriptor) *message {
	return &message{descriptor: d, byNumber: map[protowire.Number]*field{}}
}

// bind follows the path of a column, and returns why it cannot be bound, or "".
func (p *Plan) bind(pair binding.Pair, steps []jsonpath.Step) (problem string) {
	if len(steps) == 0 || slices.ContainsFunc(steps, func(s jsonpath.Step) bool { return s.Indexed }) {
		return "has an invalid path; a Protobuf path names fields of nested messages, such as 'buyer.name'"
	}
	for m := p.root; ; {
		d, problem := findField(m.descriptor, steps[0].Key)
		if problem != "" {
			return problem
		}
		if steps = steps[1:]; len(steps) == 0 && isWrapper(d) && pair.Field.Type.Scalar != types.Struct {
			steps = []jsonpath.Step{{Key: "value"}}
		}
		f := m.byNumber[d.Number()]
		switch {
		case f != nil && (f.message == nil || len(steps) == 0):
			return "reads " + string(d.FullName()) + ", and so does " + f.name
		case f == nil:
			f = p.add(m, d)
			f.name = "field " + pair.Wire.Name
		}
		if len(steps) == 0 {
			return f.bind(pair)
		}
		if d.Kind() != protoreflect.MessageKind || f.repeated {
			return "has a path through " + string(d.FullName()) + ", which is " + typeName(d) + " and not a single message"
		}
		if f.message == nil {
			f.op, f.wire, f.message = opMessage, protowire.BytesType, newMessage(d.Message())
		}
		m = f.message
	}
}

func (p *Plan) add(m *message, d protoreflect.FieldDescriptor) *field {
	f := &field{
		op: opUnbound, index: p.fields, column: -1, descriptor: d, number: d.Number(), packed: d.IsPacked(),
		repeated: d.Cardinality() == protoreflect.Repeated, required: d.Cardinality() == protoreflect.Required,
		presence: d.HasPresence(),
	}
	p.fields++
	m.fields, m.byNumber[f.number] = append(m.fields, f), f
	return f
}

// findField finds a field by its exact name or, because the names of a schema are lower-case, by the
// only name that differs just in case.
func findField(m protoreflect.MessageDescriptor, name string) (found protoreflect.FieldDescriptor, problem string) {
	fields := m.Fields()
	if found = fields.ByName(protoreflect.Name(name)); found != nil {
		return found, ""
	}
	var names []string
	for i := range fields.Len() {
		d := fields.Get(i)
		if names = append(names, string(d.Name())); !strings.EqualFold(names[i], name) {
			continue
		}
		if found != nil {
			return nil, fmt.Sprintf("matches both %s and %s of message %s; choose one with PATHS", found.Name(),
				d.Name(), m.FullName())
		}
		found = d
	}
	if found != nil {
		return found, ""
	}
	const listed = 20
	if len(names) > listed {
		names = append(names[:listed], "and more")
	}
	return nil, fmt.Sprintf("is not found: message %s has no field %s (it has %s); PATHS binds other and nested fields",
		m.FullName(), name, cmp.Or(strings.Join(names, ", "), "none"))
}

// complete adds the unbound members of oneofs, builds the lookup tables and sets p.decodeOnly.
func (p *Plan) complete(m *message) {
	for i := range m.descriptor.Oneofs().Len() {
		if o := m.descriptor.Oneofs().Get(i); o.Fields().Len() > 1 {
			p.addOneof(m, o)
		}
	}
	slices.SortFunc(m.fields, func(a, b *field) int { return cmp.Compare(a.number, b.number) })
	for _, f := range m.fields {
		if f.number < maxDense {
			m.dense = append(m.dense, make([]*field, int(f.number)+1-len(m.dense))...)
			m.dense[f.number] = f
		}
		f.plain = f.column >= 0 && f.op != opTimestamp && f.op != opStruct && !f.repeated && f.oneof == nil
		if f.message != nil {
			p.complete(f.message)
		} else if f.members != nil {
			p.decodeOnly = cmp.Or(p.decodeOnly, f.members.decodeOnly)
		}
	}
	required := m.descriptor.RequiredNumbers()
	for i := range required.Len() {
		if n := required.Get(i); m.byNumber[n] == nil {
			p.decodeOnly = "the required field " + string(m.descriptor.Fields().ByNumber(n).FullName()) +
				" is not bound; add it to the schema"
		}
	}
}

// addOneof adds all members of a oneof if one is bound, because any member replaces the others.
func (p *Plan) addOneof(m *message, d protoreflect.OneofDescriptor) {
	members, used := d.Fields(), false
	for i := range members.Len() {
		used = used || m.byNumber[members.Get(i).Number()] != nil
	}
	if !used {
		return
	}
	o := &oneof{index: p.fields, name: string(d.FullName())}
	p.fields++
	for i := range members.Len() {
		f := m.byNumber[members.Get(i).Number()]
		if f == nil {
			f = p.add(m, members.Get(i))
			f.wire = wireType(f.descriptor)
		}
		f.oneof = o
	}
}

// Format describes the payloads to connectors. Its layout is the FileDescriptorSet.
func (p *Plan) Format() codec.Format {
	return codec.Format{
		Name: "protobuf", Framing: framing.Delimited, Layout: p.source.set, Message: string(p.source.descriptor.FullName()),
	}
}

// NullsAsZero returns the optional numbers, enums and booleans whose null a reader cannot tell from zero, by their
// index in the schema. Their fields have no presence, and are not the only bound field of a nested message.
func (p *Plan) NullsAsZero() []int { return p.root.appendNullsAsZero(nil, false) }

func (m *message) appendNullsAsZero(columns []int, nested bool) []int {
	for _, f := range m.fields {
		kind := f.descriptor.Kind()
		switch {
		case f.message != nil:
			columns = f.message.appendNullsAsZero(columns, true)
		case f.column < 0, !f.optional, f.presence, f.repeated, nested && len(m.fields) == 1:
		case kind != protoreflect.StringKind && kind != protoreflect.BytesKind:
			columns = append(columns, f.column)
		}
	}
	return columns
}

// DecodeOnly returns why NewEncoder must not be called, or "" if it may.
func (p *Plan) DecodeOnly() string { return p.decodeOnly }
