// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"

	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// codec returns the named codec or inline format of a DECODE or ENCODE clause. It returns nil if the
// clause, or an object that it depends on, is invalid.
func (n *node) codec(c ast.Coding) *Codec {
	if c.Format == "" {
		return n.b.g.Codec(c.Codec.Name)
	}
	schema := n.b.g.Schema(c.Schema.Name)
	if schema == nil {
		return nil
	}
	plan, mismatches := jsoncodec.BindSchema(schema)
	for _, m := range mismatches {
		n.r.check(fault.ModelCodec, c.Span, "field "+m.Field+" "+m.Text, n.b.c.ref(ident.KindSchema, schema.Name()))
	}
	if len(mismatches) > 0 {
		return nil
	}
	return &Codec{Schema: schema, Format: string(c.Format), NewDecoder: plan.NewDecoder, NewEncoder: plan.NewEncoder}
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
