// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// format connects a format of the language to its package under host/codec. Each is defined in a
// file format_NAME.go. The functions that return a Codec set Payloads, NewDecoder and NewEncoder;
// the Codec is ignored if they report an error or return a mismatch.
type format struct {
	// wire validates what is particular to the format in a wire schema. It may be nil.
	wire func(r *report, w *Wire)
	// bind makes the codec of CREATE CODEC FROM WIRE.
	bind func(r *report, c *wireCodec) (*Codec, []binding.Mismatch)
	// inline makes the codec for a schema that has no wire schema. dates is ast.Coding.Dates.
	inline func(schema *types.Schema, dates bool) (*Codec, []binding.Mismatch)
}

var (
	wireFormats = map[ident.Kind]*format{
		ident.KindWireJSON: &jsonFormat, ident.KindWireCSV: &csvFormat, ident.KindWireAvro: &avroFormat,
		ident.KindWireCBOR: &cborFormat,
	}
	inlineFormats = map[ast.InlineFormat]*format{
		ast.InlineJSON: &jsonFormat, ast.InlineCSV: &csvFormat, ast.InlineText: &textFormat,
		ast.InlineParquet: &parquetFormat, ast.InlineDebezium: &debeziumFormat,
	}
)

// codec returns the named codec or inline format of a DECODE or ENCODE clause. It returns nil if the
// clause, or an object that it depends on, is invalid.
func (n *node) codec(c ast.Coding) *Codec {
	if c.Format == "" {
		return n.b.g.Codec(c.Codec.Name)
	}
	if usesRegistry(c.Format) {
		return n.registryCodec(c)
	}
	if c.Format == ast.InlineDebezium && !n.emits() {
		n.r.at(fault.StageCheck, fault.SQLUnsupported, c.Span, "DECODE DEBEZIUM needs a table with a PRIMARY KEY",
			"declare the key of the source table, or decode the change events as JSON")
		return nil
	}
	c.Dates = c.Dates || !n.emits()
	if !c.Dates && n.assignsDate(n.b.g.Schema(c.Schema.Name)) {
		return n.b.bindInline(n.r, c, n.b.externalSchema(c.Schema.Name))
	}
	return n.b.inlineCodec(n.r, c)
}

// assignsDate reports whether the node is an emitter whose SET writes a DATE field of schema, which may be nil.
// To the emitter that field is a DATETIME, so the value need not be midnight.
func (n *node) assignsDate(schema *types.Schema) bool {
	def, ok := n.e.def.(*ast.CreateEmitter)
	if !ok || schema == nil {
		return false
	}
	for _, assignment := range def.Construct.Set {
		if at, ok := schema.Index(assignment.Field.Name); ok && schema.Field(at).Type.Has(types.Date) {
			return true
		}
	}
	return false
}

// externalSchema returns a schema as named codecs and clients see it; see types.Type.WithDatetimes. Routes
// convert between the two. It returns nil if the schema is invalid.
func (b *builder) externalSchema(name ident.Name) *types.Schema {
	schema := b.g.Schema(name)
	if schema == nil {
		return nil
	}
	return schema.WithDatetimes()
}

// inlineCodec binds a format directly to a schema. It reports errors at the clause and then returns nil.
func (b *builder) inlineCodec(r *report, c ast.Coding) *Codec {
	schema := b.g.Schema(c.Schema.Name)
	switch {
	case schema == nil, c.Format != ast.InlineParquet: // text formats write the times of any year themselves
	case c.Dates:
		schema = schema.Narrowed()
	default:
		schema = schema.WithDatetimes()
	}
	return b.bindInline(r, c, schema)
}

// bindInline is inlineCodec for a given form of the clause's schema, which is nil if that is invalid.
func (b *builder) bindInline(r *report, c ast.Coding, schema *types.Schema) *Codec {
	name, schemaName, span := c.Format, c.Schema.Name, c.Span
	if schema == nil {
		return nil
	}
	checkArrayBytes(r, schema, span)
	plan, mismatches := inlineFormats[name].inline(schema, c.Dates)
	for _, m := range mismatches {
		r.check(fault.ModelCodec, span, "field "+m.Field+" "+m.Text, b.c.ref(ident.KindSchema, schemaName))
	}
	if len(mismatches) > 0 {
		return nil
	}
	plan.Schema, plan.Format = schema, string(name)
	if name == ast.InlineJSON || name == ast.InlineCSV {
		plan.NewDecoderFor = func(relaxed *types.Schema) codec.Decoder {
			rebound, _ := inlineFormats[name].inline(relaxed, c.Dates) // optional fields bind like required ones
			return rebound.NewDecoder()
		}
	}
	return plan
}

// ambiguousSchema reports an inline format that has no default schema because the ingestor's target
// relays disagree.
func (n *node) ambiguousSchema(def *ast.CreateIngestor) {
	var first *Relay
	for _, route := range def.Routes {
		relay := n.b.g.Relay(route.To.Name)
		if first == nil {
			first = relay
		} else if relay != nil && relay.Schema != first.Schema {
			message := fmt.Sprintf("DECODE %s needs a schema, because %s has SCHEMA %s and %s has SCHEMA %s",
				def.Decode.Format, object(first.Ref), first.Schema.Name(), object(relay.Ref), relay.Schema.Name())
			hint := fmt.Sprintf("name the schema of the input: DECODE %s SCHEMA name", def.Decode.Format)
			n.r.at(fault.StageCheck, fault.ModelSchema, def.Decode.Span, message, hint, first.Ref, relay.Ref)
			return
		}
	}
}
