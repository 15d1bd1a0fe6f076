// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// WireMode describes what happens to a payload field that the wire schema does not name.
type WireMode uint8

// The modes: STRICT rejects the payload, LOOSE drops the field.
const (
	WireStrict WireMode = iota
	WireLoose
)

// String is the keyword.
func (m WireMode) String() string {
	if m == WireLoose {
		return "LOOSE"
	}
	return "STRICT"
}

// WireType is a type word of a wire schema, upper-case.
type WireType string

// The wire types. Each format has a subset.
const (
	WireInteger WireType = "INTEGER"
	WireNumber  WireType = "NUMBER"
	WireBoolean WireType = "BOOLEAN"
	WireString  WireType = "STRING"
	// WireJSON is any value, held as its text.
	WireJSON   WireType = "JSON"
	WireBytes  WireType = "BYTES"
	WireArray  WireType = "ARRAY"
	WireInt    WireType = "INT"
	WireLong   WireType = "LONG"
	WireFloat  WireType = "FLOAT"
	WireDouble WireType = "DOUBLE"
	WireRecord WireType = "RECORD"
	WireMap    WireType = "MAP"
)

// WireKinds lists the kinds of wire schemas.
var WireKinds = []ident.Kind{ident.KindWireJSON, ident.KindWireCSV, ident.KindWireAvro, ident.KindWireCBOR}

// WireTypes lists the wire types of each kind of wire schema.
var WireTypes = map[ident.Kind][]WireType{
	ident.KindWireJSON: {WireInteger, WireNumber, WireBoolean, WireString, WireJSON, WireBytes, WireArray},
	ident.KindWireCBOR: {WireInteger, WireNumber, WireBoolean, WireString, WireJSON, WireBytes, WireArray},
	ident.KindWireCSV:  {WireInteger, WireNumber, WireBoolean, WireString, WireBytes},
	ident.KindWireAvro: {
		WireInt, WireLong, WireFloat, WireDouble, WireBoolean, WireString, WireBytes, WireArray, WireRecord, WireMap,
	},
}

// CreateWire is `CREATE WIRE format SCHEMA name MODE mode [options] (fields)`. Kind is the format.
type CreateWire struct {
	Create
	Kind   ident.Kind
	Mode   WireMode
	CSV    CSVOptions
	Fields []WireField
}

// CSVOptions are the options of a WIRE CSV SCHEMA. An omitted option is zero.
type CSVOptions struct {
	Header         bool
	Delimiter      *Text
	SkipRows       *Uint
	Decimal        *Text
	Encoding       *Text
	EscapeFormulas bool
	Nulls          []Text `shape:"omitzero"`
	Trim           bool   `shape:"omitzero"`

	IgnoreEmptyRows    bool `shape:"omitzero"`
	TrailingDelimiters bool `shape:"omitzero"`
}

// WireField declares one payload field. Name keeps its spelling, because it is matched with payload keys exactly.
type WireField struct {
	Node
	Name     string
	NameSpan fault.Span
	Type     WireType
	TypeSpan fault.Span
	// Path is where the value stands; nil if Name is its key.
	Path *Text
	// Column is the name in a CSV header; nil if that is Name.
	Column   *Text
	Optional bool
}

// DefKind is the kind of the wire format, for example KindWireJSON.
func (c *CreateWire) DefKind() ident.Kind { return c.Kind }

// References is empty: a wire schema depends on nothing.
func (*CreateWire) References() []Reference { return nil }
