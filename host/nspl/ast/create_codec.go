// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// CreateCodec is `CREATE CODEC name body`.
type CreateCodec struct {
	Create
	Body CodecBody
}

// CodecBody is one of the codec forms; WireCodec so far.
type CodecBody interface {
	codecBody()
	references() []Reference
}

// WireCodec is `FROM WIRE format SCHEMA wire TO SCHEMA schema [EACH path] [ENCODE ..]`.
type WireCodec struct {
	Node
	// WireKind tells the wire format, for example KindWireJSON.
	WireKind ident.Kind
	Wire     Ident
	Schema   Ident
	// Each is the path of the list whose elements are the rows; nil if a payload is one row.
	Each   *Text
	Encode []FieldEncoding
}

// FieldEncoding is `field AS RFC3339` or `field AS EPOCH unit`.
type FieldEncoding struct {
	Node
	Field Ident
	// Epoch is empty for RFC3339.
	Epoch EpochUnit
}

// EpochUnit is the keyword for what a number counts from 1970-01-01 UTC.
type EpochUnit string

// The units of EPOCH.
const (
	EpochSeconds      EpochUnit = "SECONDS"
	EpochMilliseconds EpochUnit = "MILLISECONDS"
	EpochMicroseconds EpochUnit = "MICROSECONDS"
	EpochNanoseconds  EpochUnit = "NANOSECONDS"
)

func (*WireCodec) codecBody() {}

func (w *WireCodec) references() []Reference {
	return []Reference{refer(w.WireKind, w.Wire), refer(ident.KindSchema, w.Schema)}
}

// DefKind is KindCodec.
func (*CreateCodec) DefKind() ident.Kind { return ident.KindCodec }

// References names the wire schema and the schema.
func (c *CreateCodec) References() []Reference { return c.Body.references() }
