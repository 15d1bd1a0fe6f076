// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// wires validates the wire schemas of all formats and sorts them as Graph.Wire expects.
func (b *builder) wires() {
	for _, kind := range ast.WireKinds {
		b.each(kind, b.wire)
	}
	slices.SortFunc(b.g.Wires, func(x, y *Wire) int {
		return cmp.Or(cmp.Compare(x.Ref.Name, y.Ref.Name), cmp.Compare(x.Ref.Kind, y.Ref.Kind))
	})
}

// wire validates a wire schema. Its field names are case-sensitive, like the keys of a payload.
func (b *builder) wire(r *report, e *entry) {
	def := e.def.(*ast.CreateWire)
	if len(def.Fields) == 0 {
		r.check(fault.ModelEmpty, r.name(), "a wire schema needs at least one field")
	}
	plan := &Wire{Ref: e.ref, Fingerprint: b.prints.of(e), Strict: def.Mode == ast.WireStrict, def: def}
	seen := make(map[string]bool, len(def.Fields))
	for _, f := range def.Fields {
		if seen[f.Name] {
			r.check(fault.ModelDuplicate, f.NameSpan, "field "+f.Name+" is declared twice")
		}
		seen[f.Name] = true
		if !slices.Contains(ast.WireTypes[def.Kind], f.Type) {
			r.check(fault.ModelCodec, f.TypeSpan, string(f.Type)+" is not a "+strings.Fields(def.Kind.String())[1]+" wire type")
		}
		plan.fields = append(plan.fields, binding.Field{
			Name: f.Name, Type: string(f.Type), Optional: f.Optional, Path: jsonPath(r, f.Path),
		})
	}
	if check := wireFormats[def.Kind].wire; check != nil && !r.failed {
		check(r, plan)
	}
	if !r.failed {
		b.g.Wires = append(b.g.Wires, plan)
	}
}

// pathConflicts reports fields of a wire schema whose paths cannot be used together.
func (w *Wire) pathConflicts(r *report, mismatches []binding.Mismatch) {
	if len(mismatches) == 0 {
		return
	}
	spans := make(map[string]fault.Span, len(w.def.Fields))
	for _, f := range w.def.Fields {
		spans[f.Name] = f.NameSpan
	}
	for _, m := range mismatches {
		r.at(fault.StageCheck, fault.ModelCodec, spans[m.Field], "field "+m.Field+" "+m.Text, "change the PATH of one of them")
	}
}

// codec validates a named codec.
func (b *builder) codec(r *report, e *entry) {
	def := e.def.(*ast.CreateCodec)
	var plan *Codec
	switch body := def.Body.(type) {
	case *ast.WireCodec:
		plan = b.wireCodec(r, body)
	case *ast.TextCodec:
		plan = b.inlineCodec(r, ast.Coding{Node: ast.Node{Span: body.Schema.Span}, Format: ast.InlineText, Schema: body.Schema})
	case *ast.ParquetCodec:
		plan = b.parquetCodec(r, body)
	case *ast.JaqCodec:
		plan = b.jaqCodec(r, body)
	case *ast.ProtobufCodec:
		plan = b.protobufCodec(r, body)
	}
	if plan != nil {
		checkArrayBytes(r, plan.Schema, r.name())
	}
	if plan != nil && !r.failed {
		plan.Ref, plan.Fingerprint, plan.Format = e.ref, b.prints.of(e), def.Body.Format()
		plan.Content = b.prints.content(e)
		b.g.Codecs = append(b.g.Codecs, plan)
	}
}

// wireCodec is a CREATE CODEC FROM WIRE with its references resolved.
type wireCodec struct {
	def    *ast.WireCodec
	wire   *Wire
	schema *types.Schema
	times  []binding.Time // parallel to def.Encode
}

func (b *builder) wireCodec(r *report, def *ast.WireCodec) *Codec {
	c := &wireCodec{def, b.g.Wire(def.WireKind, def.Wire.Name), b.externalSchema(def.Schema.Name), timeEncodings(r, def.Encode)}
	if def.Each != nil && def.WireKind != ident.KindWireJSON && def.WireKind != ident.KindWireCBOR {
		r.at(fault.StageCheck, fault.ModelCodec, def.Each.Span, "EACH needs a WIRE JSON SCHEMA or a WIRE CBOR SCHEMA",
			"remove EACH")
	}
	if c.wire == nil || c.schema == nil || r.failed {
		return nil
	}
	plan, mismatches := wireFormats[def.WireKind].bind(r, c)
	for _, m := range mismatches {
		r.check(fault.ModelCodec, encodingSpan(def.Encode, m.Field, def.Wire.Span), "field "+m.Field+" "+m.Text,
			c.wire.Ref, b.c.ref(ident.KindSchema, c.schema.Name()))
	}
	if r.failed {
		return nil
	}
	plan.Schema = c.schema
	return plan
}

var epochUnits = map[ast.EpochUnit]binding.Unit{
	ast.EpochSeconds: binding.Seconds, ast.EpochMilliseconds: binding.Milliseconds,
	ast.EpochMicroseconds: binding.Microseconds, ast.EpochNanoseconds: binding.Nanoseconds,
}

func timeEncodings(r *report, list []ast.FieldEncoding) []binding.Time {
	// In a binding.Time, empty means omitted.
	value := func(clause string, t *ast.Text) string {
		if t == nil {
			return ""
		}
		if t.Value == "" {
			r.at(fault.StageCheck, fault.ModelCodec, t.Span, clause+" must not be empty",
				"for example FORMAT '%d.%m.%Y' TIME ZONE 'Europe/Berlin'")
		}
		return t.Value
	}
	times := make([]binding.Time, len(list))
	for i, e := range list {
		times[i] = binding.Time{
			Field: e.Field.Name, Epoch: epochUnits[e.Epoch], Format: value("FORMAT", e.Format), Zone: value("TIME ZONE", e.Zone),
		}
	}
	return times
}

// jsonPath parses the text of PATH or EACH. It returns nil if there is none or it is invalid.
func jsonPath(r *report, text *ast.Text) *jsonpath.Path {
	if text == nil {
		return nil
	}
	path, err := jsonpath.Parse(text.Value)
	if err != nil {
		r.at(fault.StageCheck, fault.ModelCodec, text.Span, err.Error(),
			`for example 'buyer.name', '["@timestamp"]' or '$.points[0]'`)
		return nil
	}
	return &path
}

// encodingSpan returns the span of a field's ENCODE entry, or otherwise if it has none.
func encodingSpan(list []ast.FieldEncoding, field string, otherwise fault.Span) fault.Span {
	for _, e := range slices.Backward(list) {
		if string(e.Field.Name) == field {
			return e.Span
		}
	}
	return otherwise
}
