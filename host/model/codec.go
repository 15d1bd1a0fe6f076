// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Wire is a wire schema. Operators use it only through a Codec.
type Wire struct {
	Ref         ident.Ref
	Fingerprint Fingerprint
	// Strict rejects payload fields that the schema does not name.
	Strict bool

	def    *ast.CreateWire
	fields []binding.Field // parallel to def.Fields
}

// Codec is the plan of a codec. A decoder or encoder belongs to one lane; the plan is shared.
type Codec struct {
	// Ref and Fingerprint are zero for an inline format.
	Ref         ident.Ref
	Fingerprint Fingerprint
	// Content is like Fingerprint, but stays the same when the codec or its schemas are renamed.
	Content Fingerprint
	// Schema is the internal schema, of decoded rows and of rows to encode.
	Schema *types.Schema
	// Format is the wire format for reports, for example `WIRE JSON`.
	Format string
	// Payloads describes the format to connectors.
	Payloads codec.Format
	// Paths has the sorted JSON pointers of the values that the codec reads, or nil if they are unknown.
	Paths []string
	// Columnar means that the connector reads and writes the format. A payload of the source is a batch
	// of rows, and the sink receives the fields as VALUES, so NewEncoder returns nil.
	Columnar bool
	// NewDecoder makes a decoder; nil when the codec cannot decode.
	NewDecoder func() codec.Decoder
	// NewDecoderFor makes a decoder for a copy of Schema in which more fields are optional. It is nil
	// unless the format is inline JSON or CSV.
	NewDecoderFor func(relaxed *types.Schema) codec.Decoder
	// Plain is set if this codec only adds Debezium's flattened deletes to another one. NewDecoderFor
	// then takes a copy of that one's Schema.
	Plain *Codec
	// Snapshots means that it also decodes the bounds of a snapshot, and deletes that have only a key.
	Snapshots bool
	// Volatile means that a payload can be decoded to other rows when it is redelivered.
	Volatile bool
	// NewEncoder makes an encoder; nil when the codec cannot encode.
	NewEncoder func() codec.Encoder
	// NewPacker makes the encoder of an emitter with BATCH. It is nil if the format has no container, or if
	// that is a plain JSON array.
	NewPacker func() codec.Packer
	// BatchMessage is the full name of the Protobuf message that a packer writes.
	BatchMessage string
	// DecodeOnly explains why NewEncoder is nil, and what to do about it.
	DecodeOnly string
	// NullsAsZero has the indexes of the optional fields whose null is written like zero.
	NullsAsZero []int
}

// Name returns the codec's name, or for an inline format its clause, such as `JSON SCHEMA purchase`.
func (c *Codec) Name() string {
	if c.Ref.Name == "" {
		return c.Format + " SCHEMA " + string(c.Schema.Name())
	}
	return string(c.Ref.Name)
}

// RowSchema returns the schema of Plain, if that is set, and otherwise Schema.
func (c *Codec) RowSchema() *types.Schema {
	if c.Plain != nil {
		return c.Plain.Schema
	}
	return c.Schema
}
