// SPDX-License-Identifier: Apache-2.0

// Package arrowipc reads and writes the Arrow IPC messages of the plugin protocol without an Arrow library.
// It writes flat schemas, and finds the buffers of a record batch without interpreting them.
package arrowipc

import (
	"errors"

	flatbuffers "github.com/google/flatbuffers/go"
)

// Type is the Arrow type of a column.
type Type int

// The types that a Field can have. Timestamp is in nanoseconds and UTC.
const (
	Binary Type = iota
	String
	Int32
	Int64
	Uint64
	Timestamp
)

// Field describes a column.
type Field struct {
	Name     string
	Type     Type
	Nullable bool
}

// SchemaMessage returns the encapsulated message of a schema. The numbers of slots are those of Schema.fbs.
func SchemaMessage(fields []Field) []byte {
	b := flatbuffers.NewBuilder(1024)
	offsets := make([]flatbuffers.UOffsetT, len(fields))
	for i, f := range fields {
		name := b.CreateString(f.Name)
		children := b.CreateVectorOfTables(nil)
		kind, detail := writeType(b, f.Type)
		b.StartObject(7)
		b.PrependUOffsetTSlot(0, name, 0)
		b.PrependUOffsetTSlot(3, detail, 0)
		b.PrependUOffsetTSlot(5, children, 0)
		b.PrependByteSlot(2, kind, 0)
		b.PrependBoolSlot(1, f.Nullable, false)
		offsets[i] = b.EndObject()
	}
	list := b.CreateVectorOfTables(offsets)
	b.StartObject(4)
	b.PrependUOffsetTSlot(1, list, 0)
	finishMessage(b, headerSchema, b.EndObject(), 0)
	return appendEnvelope(nil, b.FinishedBytes())
}

// writeType returns the tag and the table of a member of the union Type.
func writeType(b *flatbuffers.Builder, t Type) (byte, flatbuffers.UOffsetT) {
	switch t {
	case Binary:
		b.StartObject(0)
		return typeBinary, b.EndObject()
	case String:
		b.StartObject(0)
		return typeUtf8, b.EndObject()
	case Timestamp:
		const nanoseconds = 3
		zone := b.CreateString("+00:00")
		b.StartObject(2)
		b.PrependUOffsetTSlot(1, zone, 0)
		b.PrependInt16Slot(0, nanoseconds, 0)
		return typeTimestamp, b.EndObject()
	}
	bits := int32(64)
	if t == Int32 {
		bits = 32
	}
	b.StartObject(2)
	b.PrependInt32Slot(0, bits, 0)
	b.PrependBoolSlot(1, t != Uint64, false)
	return typeInt, b.EndObject()
}

// FieldNames returns the names of the columns in the encapsulated message of a schema.
func FieldNames(b []byte) ([]string, error) {
	m, err := only(b, headerSchema)
	if err != nil {
		return nil, err
	}
	first, n := m.meta.vector(m.header, 1, 4)
	names := make([]string, n)
	for i := range names {
		field := m.meta.table(m.meta.follow(first + 4*i))
		names[i] = string(m.meta.bytes(field, 0))
	}
	if m.meta.bad {
		return nil, invalid("the schema is damaged")
	}
	return names, nil
}

// only returns the message that fills b, which must be of the given kind.
func only(b []byte, kind uint8) (message, error) {
	m, rest, end, err := split(b)
	if err == nil && (end || len(rest) > 0 || m.kind != kind) {
		err = invalid("the buffer does not hold exactly one message of the expected kind")
	}
	return m, err
}

func invalid(detail string) error { return errors.New("invalid Arrow message: " + detail) }

func refused(detail string) error { return errors.New("unsupported Arrow message: " + detail) }
