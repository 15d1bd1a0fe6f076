// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/codec/avrocodec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/codec/protocodec"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// usesRegistry reports whether an inline format takes its schema from the source.
func usesRegistry(format ast.InlineFormat) bool {
	return format == ast.InlineAvro || format == ast.InlineProtobuf
}

// inferFromLayout sets the columns of a source from its Avro or Protobuf schema.
func inferFromLayout(source *descriptor.SourceTable, format ast.InlineFormat) (err error) {
	var fields []types.Member
	if format == ast.InlineAvro {
		fields, err = avrocodec.InferFields(source.Layout)
		source.Layout = nil // the reader's schema follows from the columns
	} else {
		fields, err = protocodec.InferFields(source.Layout, source.Message)
	}
	source.Columns = make([]descriptor.SourceColumn, len(fields))
	for i, f := range fields {
		source.Columns[i].Name = f.Name
		if f.Type.Scalar != types.Invalid {
			source.Columns[i].Type = infer.TypeName(f.Type)
		}
	}
	return err
}

// registryCodec is codec for DECODE AVRO and DECODE PROTOBUF.
func (n *node) registryCodec(c ast.Coding) *Codec {
	generated, schema := n.e.def.Head().Generated, n.b.g.Schema(c.Schema.Name)
	if generated == nil || !ast.IsPrivate(n.b.c.now.Find(n.b.c.ref(ident.KindSchema, c.Schema.Name))) {
		n.r.at(fault.StageCheck, fault.ModelCodec, c.Span, string(c.Format)+" needs a codec outside a table",
			"create a codec, and name it after USING")
		return nil
	}
	if schema == nil {
		return nil
	}
	var plan *Codec
	var mismatches []binding.Mismatch
	if c.Format == ast.InlineAvro {
		plan, mismatches = bindInferredAvro(schema)
	} else {
		plan, mismatches = bindInferredProtobuf(schema, generated)
	}
	for _, m := range mismatches {
		n.r.check(fault.ModelCodec, c.Span, "column "+m.Field+" "+m.Text)
	}
	if plan != nil {
		plan.Schema, plan.Format = schema, string(c.Format)
	}
	return plan
}

func bindInferredAvro(schema *types.Schema) (*Codec, []binding.Mismatch) {
	plan, mismatches := avrocodec.BindColumns(schema)
	if plan == nil {
		return nil, mismatches
	}
	return &Codec{Payloads: plan.Format(), NewDecoder: plan.NewDecoder}, nil
}

func bindInferredProtobuf(schema *types.Schema, ingestor *ast.Generated) (*Codec, []binding.Mismatch) {
	message, err := protocodec.FindMessage(ingestor.Layout, ingestor.Message)
	if err != nil {
		return nil, []binding.Mismatch{{Field: schema.Field(0).External(), Text: "cannot be read: " + err.Error()}}
	}
	paths := map[ident.Name]jsonpath.Path{}
	for _, f := range schema.Fields() {
		paths[f.Name] = jsonpath.Path{Steps: []jsonpath.Step{{Key: f.External()}}}
	}
	plan, mismatches := protocodec.Bind(message, schema, paths, nil)
	if plan == nil {
		return nil, mismatches
	}
	return &Codec{Payloads: plan.Format(), NewDecoder: plan.NewDecoder}, nil
}
