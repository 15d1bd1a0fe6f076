// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/codec/protocodec"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// CompileProtobuf supplies the Descriptors of PROTOBUF codecs that have none. If compile returns
// neither descriptors nor an error, or without this option, their fields are not validated.
func CompileProtobuf(compile func(*ast.ProtobufCodec) ([]byte, error)) Option {
	return func(c *candidate) { c.compileProtobuf = compile }
}

func (b *builder) protobufCodec(r *report, def *ast.ProtobufCodec) *Codec {
	schema, times := b.externalSchema(def.Schema.Name), timeEncodings(r, def.Encode)
	checkProtobufConfig(r, def)
	if schema == nil {
		return nil
	}
	paths := protobufPaths(r, def, schema)
	if !r.failed && def.Descriptors == "" && b.c.compileProtobuf != nil {
		def = b.compile(r, def)
	}
	switch {
	case r.failed:
		return nil
	case def.Jaq != nil:
		return jaqProtobuf(r, def, schema)
	case def.Descriptors == "":
		// An offline check continues with the users of the codec. Its graph never runs.
		return &Codec{
			Schema: schema, Payloads: codec.Format{Name: "protobuf", Framing: framing.Delimited, Message: def.Message.Value},
			NewDecoder: func() codec.Decoder { return nil }, NewEncoder: func() codec.Encoder { return nil },
		}
	}
	message, err := protocodec.FindMessage([]byte(def.Descriptors), def.Message.Value)
	if err != nil {
		r.check(fault.ModelCodec, def.Message.Span, "the descriptors of the message cannot be used: "+err.Error())
		return nil
	}
	plan, mismatches := protocodec.Bind(message, schema, paths, times)
	for _, m := range mismatches {
		span := def.Schema.Span
		if i := slices.IndexFunc(def.Paths, func(p ast.FieldPath) bool { return string(p.Field.Name) == m.Field }); i >= 0 {
			span = def.Paths[i].Path.Span
		}
		r.at(fault.StageCheck, fault.ModelCodec, encodingSpan(def.Encode, m.Field, span), "field "+m.Field+" "+m.Text,
			"each field of the schema needs a field of the message with a matching type",
			b.c.ref(ident.KindSchema, schema.Name()))
	}
	if plan == nil {
		return nil
	}
	made := &Codec{Schema: schema, Payloads: plan.Format(), NewDecoder: plan.NewDecoder, DecodeOnly: plan.DecodeOnly()}
	if made.DecodeOnly == "" {
		made.NewEncoder = plan.NewEncoder
		made.NullsAsZero = plan.NullsAsZero()
	}
	return made
}

// warnOfNullsAsZero names the fields whose nulls an emitter would turn into zeros. span is its ENCODE clause.
func (n *node) warnOfNullsAsZero(c *Codec, span fault.Span) {
	var names []string
	for _, i := range c.NullsAsZero {
		names = append(names, string(c.Schema.Field(i).Name))
	}
	if len(names) > 0 {
		n.r.warn(fault.At(fault.StageCheck, fault.ModelCodec, span,
			object(c.Ref)+" writes a null as zero in the fields "+strings.Join(names, ", "),
			"declare them optional in the .proto file, or remove OPTIONAL from the schema if they are never null"))
	}
}

// compile replaces the definition under r with a copy that has its descriptors, and returns its body.
func (b *builder) compile(r *report, def *ast.ProtobufCodec) *ast.ProtobufCodec {
	descriptors, err := b.c.compileProtobuf(def)
	if err != nil {
		version := "LATEST"
		if !def.Version.Latest {
			version = fmt.Sprint(def.Version.Number)
		}
		r.at(fault.StageCheck, cmp.Or(fault.CodeOf(err), fault.ModelCodec), def.Message.Span,
			fmt.Sprintf("RESOURCE %s VERSION %s: %v", def.Resource.Name, version, err),
			"MESSAGE takes the full name, such as 'shop.Order'; to change a .proto file, upload a new version")
		return def
	}
	body, whole := *def, *r.e.def.(*ast.CreateCodec)
	body.Descriptors, whole.Body = string(descriptors), &body
	r.e.def, b.c.now = &whole, b.c.now.With(&whole)
	return &body
}

func checkProtobufConfig(r *report, def *ast.ProtobufCodec) {
	const hint = "the keys are 'file' or 'files', and 'include' or 'includes'; each takes paths separated by commas"
	seen := map[string]bool{}
	for _, e := range def.Config.Entries {
		switch key := e.Key.Value; {
		case !slices.Contains([]string{"file", "files", "include", "includes"}, key):
			r.at(fault.StageCheck, fault.ModelCodec, e.Key.Span, fmt.Sprintf("a PROTOBUF codec has no CONFIG key %q", key), hint)
		case seen[key]:
			r.at(fault.StageCheck, fault.ModelDuplicate, e.Key.Span, fmt.Sprintf("the key %q is given twice", key), hint)
		case e.Value.Kind != ast.LiteralString:
			r.at(fault.StageCheck, fault.ModelCodec, e.Value.Span, fmt.Sprintf("the value of %q must be a string", key), hint)
		}
		seen[e.Key.Value] = true
	}
}

func protobufPaths(r *report, def *ast.ProtobufCodec, schema *types.Schema) map[ident.Name]jsonpath.Path {
	paths := map[ident.Name]jsonpath.Path{}
	for _, p := range def.Paths {
		name := p.Field.Name
		if _, ok := schema.Index(name); !ok {
			r.check(fault.ModelCodec, p.Field.Span,
				fmt.Sprintf("field %s is named in PATHS but is not a field of SCHEMA %s", name, schema.Name()),
				r.c.ref(ident.KindSchema, schema.Name()))
		}
		if _, twice := paths[name]; twice {
			r.check(fault.ModelDuplicate, p.Field.Span, fmt.Sprintf("field %s is named twice in PATHS", name))
		}
		if path := jsonPath(r, &p.Path); path != nil {
			paths[name] = *path
		}
	}
	return paths
}
