// SPDX-License-Identifier: Apache-2.0

package model

import (
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/cborcodec"
	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/host/codec/jaqcodec"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

var cborFormat = format{
	wire: func(r *report, w *Wire) { jsonFormat.wire(r, w) },
	bind: func(r *report, c *wireCodec) (*Codec, []binding.Mismatch) {
		json, mismatches := jsonPlan(r, c)
		made, _ := jsonCodec(json, nil)
		if made == nil {
			return nil, mismatches
		}
		plan := cborcodec.Bind(json, c.wire.fields, c.def.Each != nil)
		if made.Payloads, made.NewDecoder = cborcodec.Format(), plan.NewDecoder; made.NewEncoder != nil {
			made.NewEncoder, made.NewPacker = plan.NewEncoder, plan.NewPacker
		}
		return made, nil
	},
}

func (b *builder) jaqCodec(r *report, def *ast.JaqCodec) *Codec {
	plan := jaqPlan(r, &def.Jaq, b.externalSchema(def.Schema.Name), def.Schema.Span)
	if plan == nil {
		return nil
	}
	payloads := codec.Format{Name: "json", Framing: framing.JSON}
	if plan.Format = (jaqcodec.JSON{}); def.CBOR {
		plan.Format, payloads = jaqcodec.CBOR{}, cborcodec.Format()
	}
	if def.CBOR || plan.Batch != nil { // the emitter makes plain JSON arrays itself
		plan.Container = plan.Format
	}
	return withPrograms(plan, payloads)
}

// jaqPlan compiles the programs of a codec. It returns nil if one, or the schema, is invalid.
func jaqPlan(r *report, def *ast.Jaq, schema *types.Schema, schemaSpan fault.Span) *jaqcodec.Plan {
	compile := func(clause string, text *ast.Text) *jaqcodec.Program {
		if text == nil {
			return nil
		}
		var program *jaqcodec.Program
		var err error
		if r.e.origin != stored {
			err = jaqcodec.CheckComplexity(text.Value)
		}
		if err == nil {
			program, err = jaqcodec.Compile(clause, text.Value)
		}
		if err != nil {
			r.at(fault.StageCheck, fault.ModelCodec, text.Span, "the program of "+clause+" is invalid: "+err.Error(),
				"it is a jq program without modules or inputs, for example '.items[] | {id, name: .title}'")
		}
		return program
	}
	plan := &jaqcodec.Plan{
		Ingestion: compile("ON INGESTION", def.Ingestion), Emitting: compile("ON EMITTING", def.Emitting),
		Batch: compile("ON EMITTING BATCH", def.Batch),
	}
	if schema == nil {
		return nil
	}
	var mismatches []binding.Mismatch
	plan.Rows, mismatches = jsoncodec.BindSchema(schema)
	for _, m := range mismatches {
		r.check(fault.ModelCodec, schemaSpan, "field "+m.Field+" "+m.Text)
	}
	if r.failed {
		return nil
	}
	return plan
}

// withPrograms returns the codec of a plan, with the directions that it has programs for.
func withPrograms(plan *jaqcodec.Plan, payloads codec.Format) *Codec {
	c := &Codec{Schema: plan.Rows.Schema(), Payloads: payloads}
	if plan.Ingestion != nil {
		c.NewDecoder, c.Volatile = plan.NewDecoder, plan.Ingestion.Volatile()
	}
	if plan.Emitting == nil {
		c.DecodeOnly = "it has no ON EMITTING"
	} else if c.NewEncoder = plan.NewEncoder; plan.Container != nil {
		c.NewPacker = plan.NewPacker
	}
	return c
}

// jaqProtobuf returns the codec for a PROTOBUF definition with programs. Without descriptors, as in an
// offline check, it can be validated but not run.
func jaqProtobuf(r *report, def *ast.ProtobufCodec, schema *types.Schema) *Codec {
	plan := jaqPlan(r, def.Jaq, schema, def.Schema.Span)
	if plan == nil {
		return nil
	}
	payloads := codec.Format{Name: "protobuf", Framing: framing.Delimited, Message: def.Message.Value}
	if def.BatchMessage != nil {
		plan.Container = jaqcodec.Protobuf{}
	} else if plan.Batch != nil {
		r.at(fault.StageCheck, fault.ModelCodec, def.Jaq.Batch.Span, "ON EMITTING BATCH needs a BATCH MESSAGE",
			"name the message of a batch after MESSAGE: BATCH MESSAGE 'shop.Orders'")
	}
	if def.Descriptors == "" {
		c := withPrograms(plan, payloads)
		if c.NewDecoder != nil {
			c.NewDecoder = func() codec.Decoder { return nil }
		}
		return c
	}
	message, err := jaqcodec.FindMessage([]byte(def.Descriptors), def.Message.Value)
	if err != nil {
		r.check(fault.ModelCodec, def.Message.Span, "the descriptors of the message cannot be used: "+err.Error())
		return nil
	}
	plan.Format, payloads.Layout, payloads.Message = message, []byte(def.Descriptors), string(message.Message.FullName())
	if def.BatchMessage == nil {
		return withPrograms(plan, payloads)
	}
	batch, err := jaqcodec.FindMessage(payloads.Layout, def.BatchMessage.Value)
	if err != nil {
		r.at(fault.StageCheck, fault.ModelCodec, def.BatchMessage.Span, err.Error(),
			"BATCH MESSAGE must be defined in the file of MESSAGE, or in one that it imports")
		return nil
	}
	if plan.Container, plan.ContainerKey = batch, batch.ListOf(message); plan.Batch == nil && plan.ContainerKey == "" {
		r.at(fault.StageCheck, fault.ModelCodec, def.BatchMessage.Span,
			"BATCH MESSAGE must have exactly one field, of type repeated "+payloads.Message,
			"for any other message, add an ON EMITTING BATCH program")
	}
	c := withPrograms(plan, payloads)
	c.BatchMessage = string(batch.Message.FullName())
	return c
}
