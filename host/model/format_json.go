// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/binding"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var jsonFormat = format{
	wire: func(r *report, w *Wire) { w.pathConflicts(r, jsoncodec.CheckPaths(jsonFields(w))) },
	bind: bindJSON,
	inline: func(schema *types.Schema, dates bool) (*Codec, []binding.Mismatch) {
		plan, mismatches := jsoncodec.BindSchema(schema)
		if plan == nil {
			return nil, mismatches
		}
		plan.Dates = dates
		made, _ := jsonCodec(plan, nil)
		for _, f := range schema.Fields() {
			made.Paths = append(made.Paths, "/"+pointerEscaper.Replace(f.External()))
		}
		slices.Sort(made.Paths)
		return made, nil
	},
}

func jsonFields(w *Wire) []jsoncodec.WireField {
	fields := make([]jsoncodec.WireField, len(w.fields))
	for i, f := range w.fields {
		kind, _ := jsoncodec.ParseWireType(f.Type) // the parser accepts no other types
		fields[i] = jsoncodec.WireField{Name: f.Name, Type: kind, Optional: f.Optional, Path: f.Path}
	}
	return fields
}

func bindJSON(r *report, c *wireCodec) (*Codec, []binding.Mismatch) {
	made, mismatches := jsonCodec(jsonPlan(r, c))
	if made != nil && c.def.Each == nil {
		made.Paths = jsonPointers(c.wire.fields)
	}
	return made, mismatches
}

var pointerEscaper = strings.NewReplacer("~", "~0", "/", "~1")

// jsonPointers returns the sorted pointers of fields. A path into an array yields that of the array.
func jsonPointers(fields []binding.Field) (pointers []string) {
	for _, f := range fields {
		steps := []jsonpath.Step{{Key: f.Name}}
		if f.Path != nil {
			steps = f.Path.Steps
		}
		pointer := ""
		for _, step := range steps {
			if step.Indexed {
				break
			}
			pointer += "/" + pointerEscaper.Replace(step.Key)
		}
		pointers = append(pointers, pointer)
	}
	slices.Sort(pointers)
	return slices.Compact(pointers)
}

func jsonPlan(r *report, c *wireCodec) (*jsoncodec.Plan, []binding.Mismatch) {
	mode := jsoncodec.Loose
	if c.wire.Strict {
		mode = jsoncodec.Strict
	}
	encodes := make([]jsoncodec.Encoding, len(c.times))
	for i, t := range c.times {
		encodes[i] = jsoncodec.Encoding{Field: t.Field, Epoch: jsoncodec.Unit(t.Epoch), Format: t.Format, Zone: t.Zone}
	}
	plan, mismatches := jsoncodec.Bind(mode, jsonFields(c.wire), c.schema, encodes, jsonPath(r, c.def.Each))
	return plan, mismatches
}

func jsonCodec(plan *jsoncodec.Plan, mismatches []binding.Mismatch) (*Codec, []binding.Mismatch) {
	if plan == nil {
		return nil, mismatches
	}
	c := &Codec{Payloads: codec.Format{Name: "json", Framing: plan.Framing()}, NewDecoder: plan.NewDecoder}
	if plan.Encodes() {
		c.NewEncoder = plan.NewEncoder
	} else {
		c.DecodeOnly = "a codec with EACH, or with [n] in a PATH, only decodes; give the emitter a codec without them"
	}
	return c, nil
}

// decodeRawFields makes the codec of DECODE JSON set some STRING fields to the text of any JSON value.
func decodeRawFields(c *Codec, raw []ident.Name) {
	c.NewDecoderFor = func(schema *types.Schema) codec.Decoder {
		plan, _ := jsoncodec.BindSchema(schema, raw...) // the schema has been bound before
		plan.Dates = true
		return plan.NewDecoder()
	}
	c.NewDecoder = func() codec.Decoder { return c.NewDecoderFor(c.Schema) }
}
