// SPDX-License-Identifier: Apache-2.0

package protocodec

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/column"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A STRUCT is bound like a whole row, by a Plan whose columns are its members. A map is a repeated
// message of a key and a value.

const nullElement = "has a null element, which Protobuf cannot represent"

// readsAsStruct reports whether d holds messages and t the same arrangement of STRUCTs or entries.
func readsAsStruct(d protoreflect.FieldDescriptor, t types.Type) bool {
	switch {
	case d.Kind() != protoreflect.MessageKind:
		return false
	case d.IsMap():
		return t.Scalar == types.Map
	case d.IsList():
		return t.IsList() && t.Item().Scalar == types.Struct
	}
	return t.Scalar == types.Struct
}

// bindStruct binds the members of f, and returns why one of them does not fit, or "".
func (f *field) bindStruct(path string) (problem string) {
	t := f.inner.LeafType()
	if f.descriptor.IsMap() {
		if f.descriptor.MapKey().Kind() != protoreflect.StringKind {
			return "is a map whose keys are not strings, which cannot be bound"
		}
		t = t.Entry()
	}
	p := &Plan{root: newMessage(f.descriptor.Message())}
	for i, m := range t.Members {
		pair := binding.Pair{
			Wire: binding.Field{Name: path + "." + m.Name}, Column: i,
			Field: types.Field{Name: ident.Name(m.Name), Type: m.Type, Optional: true},
		}
		if problem := p.bind(pair, []jsonpath.Step{{Key: m.Name}}); problem != "" {
			// The advice about PATHS and ENCODE does not apply to members.
			problem, _, _ = strings.Cut(problem, "; PATHS")
			if strings.Contains(problem, "ENCODE ") {
				problem = "is a DATETIME, and inside a STRUCT or MAP that needs a google.protobuf.Timestamp"
			}
			return "has the member " + m.Name + ", which " + problem
		}
	}
	p.complete(p.root)
	for _, part := range p.root.fields {
		if f.descriptor.IsMap() && part.descriptor.Message() == nil {
			part.presence = false // an omitted key or scalar value is zero, even in proto2
		}
	}
	f.op, f.wire, f.members = opStruct, protowire.BytesType, p
	return ""
}

// structDecoder reads the messages of one field into structs.
type structDecoder struct {
	members *decoder
	structs *column.Builder
	// pending is the content of a field that is not repeated, until the enclosing message ends.
	pending []byte
}

func (d *decoder) newStructDecoder(f *field) *structDecoder {
	structs := d.columns[f.column]
	if f.repeated {
		structs = structs.Elem()
	}
	return &structDecoder{members: f.members.newDecoder(structs.Members(), d.expanded), structs: structs}
}

// merge adds an occurrence of a single message. Protobuf defines their merge as their concatenation.
func (s *structDecoder) merge(content []byte, again bool) {
	if again {
		s.pending = append(s.pending, content...)
	} else {
		s.pending = slices.Clip(content)
	}
}

func (d *decoder) appendStruct(f *field, s *structDecoder, content []byte) bool {
	s.pending = nil
	if !d.expanded.Add(s.structs.ZeroSize()) { // even an empty message fills all members
		return d.fail(f, codec.Size, "expands to more than 64 MiB")
	}
	m := s.members
	m.payload++
	m.row = s.structs.Len()
	if !m.parse(m.plan.root, content, 0) || !m.finish(m.plan.root, true) {
		d.bad = codec.Reject{Reason: m.bad.Reason, Text: m.bad.Text}
		return d.invalid.Tolerate(f.column, d.bad)
	}
	s.structs.EndStruct()
	return true
}

// structs appends the messages of a field with opStruct.
func (e *encoder) structs(dst []byte, f *field) (_ []byte, bad *codec.Reject) {
	from, first, end := &e.columns[f.column], e.row, e.row+1
	if f.repeated {
		first, end = from.List(e.row)
		from = from.Elem
	}
	if e.members[f.index] == nil {
		e.members[f.index] = f.members.newEncoder()
	}
	m := e.members[f.index]
	m.columns = from.Members
	defer func() { m.columns = nil }()
	for m.row = first; m.row < end; m.row++ {
		if from.IsNull(m.row) || f.inner.Scalar == types.Map && from.Members[1].IsNull(m.row) {
			return nil, unwritable(f, nullElement)
		}
		m.payload++
		dst = openLength(protowire.AppendTag(dst, f.number, f.wire))
		start := len(dst)
		if dst, bad = m.message(dst, m.plan.root); bad != nil {
			return nil, bad
		}
		dst = closeLength(dst, start)
	}
	return dst, nil
}
