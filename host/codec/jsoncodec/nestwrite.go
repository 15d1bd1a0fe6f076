// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import "github.com/nervix-go/nervix/host/codec/jsonpath"

// appendBridge writes what leads from the value at one path to that at the next, for example `},"buyer":{"name":`.
func appendBridge(b []byte, from, to []jsonpath.Step) []byte {
	for len(from) > 1 && len(to) > 1 && from[0] == to[0] {
		from, to = from[1:], to[1:]
	}
	for range len(from) - 1 {
		b = append(b, '}')
	}
	lead := byte(',')
	for _, step := range to {
		b, lead = append(appendQuoted(append(b, lead), step.Key), ':'), '{'
	}
	return b
}

// bridge leads at w to a field from the one that was written last, or noField, when those between are null. It returns the place of the value.
func (e *encoder) bridge(w, last, next int) int {
	var from []jsonpath.Step
	if last != noField {
		from = e.plan.fields[last].path.Steps
	}
	return len(appendBridge(e.out[:w], from, e.plan.fields[next].path.Steps))
}

// unnest ends a row of a plan with a tree behind the field that was written last, or noField.
func (e *encoder) unnest(last int) {
	if e.plan.tree.root.field != noField { // the one field is the payload
		if last == noField {
			e.w += copy(e.out[e.w:], "null")
		}
		return
	}
	if last != noField {
		for range e.plan.fields[last].depth - 1 {
			e.out[e.w] = '}'
			e.w++
		}
	}
	e.brace()
}

// json writes the text of a JSON field as a value. It validates the text, so that it cannot change
// the shape of the row. Line breaks occur only between tokens and are dropped with their indentation.
func (e *encoder) json(text []byte, index int) bool {
	if !e.fits(len(text), index) {
		return false
	}
	if e.checker == nil {
		e.checker = &decoder{}
	}
	if !e.checker.isValue(text, e.plan.fields[index].depth) {
		return e.fail(index, "is JSON on the wire, but its text is not one JSON value of at most 128 levels; STRING writes any text")
	}
	e.grow(len(text) + e.rowMost)
	out := e.out[:e.w]
	lineStart := false
	for _, c := range text {
		if lineStart = c == '\n' || c == '\r' || lineStart && c <= ' '; !lineStart {
			out = append(out, c)
		}
	}
	e.w = len(out)
	return true
}

// isValue says whether a text is one value that may stand within depth objects.
func (d *decoder) isValue(text []byte, depth int) bool {
	d.buf, d.end = text, len(text)
	defer d.drop()
	i := d.skipSpace(0)
	if i == d.end {
		return false
	}
	i = d.skipValue(i, depth)
	return i >= 0 && d.skipSpace(i) == d.end
}
