// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"slices"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsonpath"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// BindSchema returns the plan for a schema that has no wire schema, as in DECODE JSON. Each field
// is a top-level key, matched ignoring ASCII case and written in lower case. Unknown keys are
// ignored, and DATETIME is RFC 3339. An external name is matched and written exactly. The STRING fields
// in raw have the wire type JSON.
func BindSchema(schema *types.Schema, raw ...ident.Name) (*Plan, []Mismatch) {
	var wire []WireField
	var times []Encoding
	for _, f := range schema.Fields() {
		key := &jsonpath.Path{Steps: []jsonpath.Step{{Key: f.External()}}}
		field := WireField{Name: string(f.Name), Type: wireFor(f.Type.Scalar), Optional: f.Optional, Path: key}
		if slices.Contains(raw, f.Name) {
			field.Type = JSON
		}
		wire = append(wire, field)
		if f.Type.Scalar == types.Datetime {
			times = append(times, Encoding{Field: f.Name})
		}
	}
	p, bad := Bind(Loose, wire, schema, times, nil)
	if p != nil {
		p.ignoreCase, p.arrays = true, true
	}
	return p, bad
}

// fieldIgnoringCase returns the field for a key that has no exact match, or noField. Such a key
// never replaces a value that the payload has already given, so the exact spelling wins.
func (d *decoder) fieldIgnoringCase(key []byte) int {
	if len(key) > d.plan.longestName {
		return noField
	}
	d.lowered = append(d.lowered[:0], key...)
	changed := false
	for i, c := range key {
		if 'A' <= c && c <= 'Z' {
			d.lowered[i], changed = c+'a'-'A', true
		}
	}
	if !changed {
		return noField
	}
	f, known := d.plan.byName[string(d.lowered)]
	if !known || d.plan.schema.Field(d.plan.fields[f].column).ExternalName != "" {
		return noField
	}
	if d.seen[f] == d.attempt {
		// A skeleton of this payload would skip the key even where it is the only spelling.
		d.repeated = d.attempt
		return noField
	}
	return f
}

// failArray rejects the top-level array at i with the reason why framing would not split it.
func (d *decoder) failArray(i int) bool {
	end := d.skipValue(i, 0)
	if end < 0 {
		return false
	}
	if end = d.skipSpace(end); end < d.end {
		return d.fail(codec.Syntax, end, "unexpected data after the array")
	}
	return d.failFound(codec.Syntax, i, noField, "expected a JSON object")
}
