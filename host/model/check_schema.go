// SPDX-License-Identifier: Apache-2.0

package model

import (
	"math"
	"strconv"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// schema checks an internal schema.
func (b *builder) schema(r *report, e *entry) {
	def := e.def.(*ast.CreateSchema)
	if len(def.Fields) == 0 {
		r.check(fault.ModelEmpty, r.name(), "a schema needs at least one field")
	}
	fields := make([]types.Field, 0, len(def.Fields))
	seen := make(map[ident.Name]bool, len(def.Fields))
	for _, f := range def.Fields {
		if seen[f.Name.Name] {
			r.check(fault.ModelDuplicate, f.Name.Span, "field "+string(f.Name.Name)+" is declared twice")
		}
		seen[f.Name.Name] = true
		checkBounds(r, f.Type, f)
		fields = append(fields, types.Field{Name: f.Name.Name, Type: f.Type, Optional: f.Optional, Sensitive: f.Sensitive})
	}
	if !r.failed {
		b.g.Schemas = append(b.g.Schemas, types.NewSchema(e.ref.Name, fields))
	}
}

func checkBounds(r *report, t types.Type, f ast.FieldDecl) {
	if t.Scalar == types.Array && len(t.Dims) == 0 {
		r.check(fault.ModelBound, f.TypeSpan, "the ARRAY of field "+string(f.Name.Name)+" needs at least one axis")
	}
	for _, d := range t.Dims {
		if d == 0 || d > math.MaxInt32 {
			r.check(fault.ModelBound, f.TypeSpan, "an array axis of field "+string(f.Name.Name)+" is "+strconv.FormatUint(uint64(d), 10))
		}
	}
	if t.Elem != nil {
		checkBounds(r, *t.Elem, f)
	}
}

// wire checks a WIRE JSON SCHEMA. Names differ by spelling: payload keys are matched exactly.
func (b *builder) wire(r *report, e *entry) {
	def := e.def.(*ast.CreateWire)
	if len(def.Fields) == 0 {
		r.check(fault.ModelEmpty, r.name(), "a wire schema needs at least one field")
	}
	plan := &Wire{Ref: e.ref, Fingerprint: b.prints.of(e), Strict: def.Mode == ast.WireStrict}
	seen := make(map[string]fault.Span, len(def.Fields))
	for _, f := range def.Fields {
		if _, twice := seen[f.Name]; twice {
			r.check(fault.ModelDuplicate, f.NameSpan, "field "+f.Name+" is declared twice")
		}
		seen[f.Name] = f.NameSpan
		kind, ok := jsoncodec.ParseWireType(string(f.Type))
		if !ok {
			r.check(fault.ModelCodec, f.TypeSpan, string(f.Type)+" is not a JSON wire type")
		}
		plan.fields = append(plan.fields, jsoncodec.WireField{Name: f.Name, Type: kind, Optional: f.Optional, Path: jsonPath(r, f.Path)})
	}
	if !r.failed {
		for _, m := range jsoncodec.CheckPaths(plan.fields) {
			r.at(fault.StageCheck, fault.ModelCodec, seen[m.Field], "field "+m.Field+" "+m.Text, "change the PATH of one of them")
		}
	}
	if !r.failed {
		b.g.Wires = append(b.g.Wires, plan)
	}
}

// codec binds a wire schema to a schema, field by field.
func (b *builder) codec(r *report, e *entry) {
	body, ok := e.def.(*ast.CreateCodec).Body.(*ast.WireCodec)
	if !ok || body.WireKind != ident.KindWireJSON {
		r.check(fault.ModelUnsupported, r.name(), "this form of codec is not supported by this version")
		return
	}
	wire, schema := b.g.Wire(body.WireKind, body.Wire.Name), b.g.Schema(body.Schema.Name)
	if wire == nil || schema == nil {
		return
	}
	mode := jsoncodec.Loose
	if wire.Strict {
		mode = jsoncodec.Strict
	}
	encodes := make([]jsoncodec.Encoding, len(body.Encode))
	for i, enc := range body.Encode {
		encodes[i] = jsoncodec.Encoding{Field: enc.Field.Name, Epoch: epochUnits[enc.Epoch]}
	}
	plan, mismatches := jsoncodec.Bind(mode, wire.fields, schema, encodes, jsonPath(r, body.Each))
	for _, m := range mismatches {
		r.check(fault.ModelCodec, codecSpan(body, m), "field "+m.Field+" "+m.Text, wire.Ref, b.c.ref(ident.KindSchema, schema.Name()))
	}
	if r.failed {
		return
	}
	r.newFeature(plan.NewFeature())
	var newEncoder func() codec.Encoder
	if plan.Encodes() {
		newEncoder = plan.NewEncoder
	}
	b.g.Codecs = append(b.g.Codecs, &Codec{
		Ref: e.ref, Fingerprint: b.prints.of(e), Schema: schema, Format: "WIRE JSON",
		NewDecoder: plan.NewDecoder,
		NewEncoder: newEncoder,
	})
}

var epochUnits = map[ast.EpochUnit]jsoncodec.Unit{
	ast.EpochSeconds: jsoncodec.Seconds, ast.EpochMilliseconds: jsoncodec.Milliseconds,
	ast.EpochMicroseconds: jsoncodec.Microseconds, ast.EpochNanoseconds: jsoncodec.Nanoseconds,
}

// jsonPath reads the text of PATH or EACH; nil if there is none or it is rejected.
func jsonPath(r *report, text *ast.Text) *jsonpath.Path {
	if text == nil {
		return nil
	}
	path, err := jsonpath.Parse(text.Value)
	if err != nil {
		r.at(fault.StageCheck, fault.ModelCodec, text.Span, err.Error(), `for example 'buyer.name', '["@timestamp"]' or '$.points[0]'`)
		return nil
	}
	return &path
}

// codecSpan is the ENCODE entry of the field if there is one, else the wire schema's name.
func codecSpan(body *ast.WireCodec, m jsoncodec.Mismatch) fault.Span {
	span := body.Wire.Span
	for _, enc := range body.Encode {
		if string(enc.Field.Name) == m.Field {
			span = enc.Span
		}
	}
	return span
}
