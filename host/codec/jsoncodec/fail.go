// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"cmp"
	"strconv"
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/codec"
)

// What stands in place of the index of a field.
const (
	noField  = -1 // a failure, value or node without one
	eachList = -2 // the node of EACH
	noValue  = -3 // a step of a skeleton that is only a gap
	inParent = -4 // a node that the envelope skips, because the plan of a parent reads it
)

// maxNameShown bounds how much of a foreign field name a message repeats.
const maxNameShown = 64

// failure is why a payload is refused; the text is only put together once it is needed.
type failure struct {
	reason codec.Reason
	at     int // in the payload column
	field  int
	text   string
	found  bool   // say what stands at the place
	name   string // a field name that the plan does not know
	path   string // of the part of a composite field that failed
}

// fail notes a failure without a field. It returns false so that it can end a function.
func (d *decoder) fail(reason codec.Reason, at int, text string) bool {
	d.bad = failure{reason: reason, at: at, field: noField, text: text}
	return false
}

func (d *decoder) failFound(reason codec.Reason, at, field int, text string) bool {
	d.bad = failure{reason: reason, at: at, field: field, text: text, found: true}
	return false
}

func (d *decoder) failEnd(at int) bool {
	return d.fail(codec.Truncated, min(at, d.end), "the JSON value is incomplete")
}

// The following return -1 so that they can stand for a place.

func (d *decoder) failEndAt(at int) int {
	d.failEnd(at)
	return -1
}

func (d *decoder) failText(at int, text string) int {
	d.fail(codec.Text, at, text)
	return -1
}

func (d *decoder) failNamed(reason codec.Reason, at, field int, text string) int {
	d.bad = failure{reason: reason, at: at, field: field, text: text}
	return -1
}

func (d *decoder) failType(at, field int) int {
	if c := d.buf[at]; kindOf(c) == "" {
		d.failFound(codec.Syntax, at, field, "expected a value")
		return -1
	}
	f := &d.plan.fields[field]
	if f.op == opDatetime && d.options.LenientTime != nil && kindOf(d.buf[at]) == kindOf('0') {
		// Only SQL tables have LenientTime, so the advice is SQL.
		return d.failNamed(codec.Type, at, field, "is a number; for a Unix time, declare it BIGINT, and compute "+
			"the TIMESTAMP column with AS epoch_ms(..) for milliseconds or AS to_timestamp(..) for seconds")
	}
	d.failFound(codec.Type, at, field, "must be "+f.want)
	return -1
}

func (d *decoder) failDepth(at int) int {
	return d.failNamed(codec.Depth, at, noField, "nested deeper than 128")
}

// failContainer is for a value that paths cannot go on in.
func (d *decoder) failContainer(n *node, opener byte, at int) int {
	reason := codec.Type
	if kindOf(d.buf[at]) == "" {
		reason = codec.Syntax
	}
	d.failFound(reason, at, noField, n.name()+" must be "+kindOf(opener))
	return -1
}

// failWord is for a bare word that is none of true, false, null.
func (d *decoder) failWord(at int) int {
	for _, w := range []string{"true", "false", "null"} {
		if n := d.end - at; n < len(w) && string(d.buf[at:d.end]) == w[:n] {
			return d.failEndAt(d.end)
		}
	}
	d.fail(codec.Syntax, at, "an unknown word; a value is a string, a number, true, false, null, an object or an array")
	return -1
}

func (d *decoder) failUnknown(at int, name []byte) int {
	shown := name
	if len(shown) > maxNameShown {
		shown = shown[:maxNameShown]
		for len(shown) > 0 && !utf8.Valid(shown) {
			shown = shown[:len(shown)-1]
		}
	}
	d.bad = failure{reason: codec.UnknownField, at: at, field: noField, name: string(shown), text: "is not in the wire schema (MODE STRICT)"}
	return -1
}

// describeFailure returns the message for d.bad, without its position.
func (d *decoder) describeFailure() string {
	b := d.bad
	text := ""
	if b.field != noField {
		text = "field " + strconv.Quote(cmp.Or(b.path, d.plan.fields[b.field].name)) + " "
	}
	text += b.text + d.nonFiniteHint()
	if b.found && b.at < d.end {
		if kind := kindOf(d.buf[b.at]); kind != "" {
			text += ", found " + kind
		}
	}
	return text
}

// reject puts the message together. It holds names and places, never a value. within names the element, if it is one.
func (d *decoder) reject(row int32, begin int, within string) codec.Reject {
	b, text := d.bad, d.describeFailure()
	offset := b.at - begin
	if offset == 0 && b.found && d.buf[begin] == '[' && !d.plan.arrays {
		text += " (to read an array of rows, use a codec with EACH '$'; nervix init generates one)"
	}
	text += ", at byte " + strconv.Itoa(offset)
	r := codec.Reject{Row: row, Offset: offset, Reason: b.reason, Text: within + text}
	if b.reason == codec.UnknownField {
		r.Text, r.Private = within+"a field "+text, within+"field "+strconv.Quote(b.name)+" "+text
	}
	return r
}

// nonFiniteHint explains a syntax error at NaN or Infinity, which Python's json module writes.
func (d *decoder) nonFiniteHint() string {
	if d.bad.reason == codec.Syntax && (d.word(d.bad.at, "NaN") || d.word(d.bad.at, "Infinity")) {
		return " (NaN and Infinity are not JSON; write null instead)"
	}
	return ""
}

// kindOf names the value that begins with c; empty if none does.
func kindOf(c byte) string {
	switch {
	case c == '"':
		return "a string"
	case c == '{':
		return "an object"
	case c == '[':
		return "an array"
	case c == 't' || c == 'f':
		return "a boolean"
	case c == 'n':
		return "null"
	case c == '-' || c >= '0' && c <= '9':
		return "a number"
	default:
		return ""
	}
}
