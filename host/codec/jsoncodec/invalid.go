// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/codec"
)

// This file implements codec.Options.NullInvalid. A sweep leaves a payload with an invalid value to
// decoder.general, so only that path replaces values.

// nullInvalid makes a field null after its value at i has failed, and returns the end of the value. It
// returns -1, and keeps d.bad, if the payload must be rejected.
func (d *decoder) nullInvalid(index, i int) int {
	f, bad := &d.plan.fields[index], d.bad
	tolerable := bad.reason.ConcernsValue() || bad.reason == codec.Syntax
	// A payload that is traced will be read again.
	if !tolerable || !d.options.NullsInvalid(f.column) || d.tracing {
		return -1
	}
	next := d.skipValue(i, f.depth)
	d.bad = bad
	if next < 0 {
		return -1
	}
	d.bad.field = index
	if bad.reason == codec.Text {
		d.bad.text = "has " + bad.text
	} else if bad.reason == codec.Syntax { // skipValue accepts no other syntax error
		d.bad = failure{reason: codec.Range, field: index, text: "has NaN or an infinity, which is not JSON"}
	}
	why := codec.Reject{Row: int32(d.row), Reason: d.bad.reason, Text: d.describeFailure()}
	d.nulled = d.options.AppendNulled(d.nulled, f.column, why)
	d.cols[index].setNull(f.op, d.row)
	return next
}

// skipInvalid returns the end of the scalar at i, which has failed, or -1. Under NullInvalid it accepts
// what is not JSON but has a clear end: a string of invalid text, and the NaN and infinities of Python.
func (d *decoder) skipInvalid(i int) int {
	if d.options.NullInvalid == nil || d.keepsText {
		return -1
	}
	for _, word := range []string{"NaN", "Infinity", "-Infinity"} {
		if d.word(i, word) {
			return i + len(word)
		}
	}
	for i++; i < d.end && d.bad.reason == codec.Text; i++ {
		switch d.buf[i] {
		case '"':
			return i + 1
		case '\\':
			i++
		}
	}
	return -1
}

// forgetNulled removes the values of the current row from d.nulled.
func (d *decoder) forgetNulled() {
	for len(d.nulled) > 0 && int(d.nulled[len(d.nulled)-1].Row) == d.row {
		d.nulled = d.nulled[:len(d.nulled)-1]
	}
}

// appendNulled appends d.nulled, with each row replaced by the index of its payload.
func (d *decoder) appendNulled(dst []codec.Reject, payloadOf func(row int32) int32) []codec.Reject {
	for _, r := range d.nulled {
		r.Row = payloadOf(r.Row)
		dst = append(dst, r)
	}
	return dst
}

// Configure serves codec.Configure.
func (u *unfolder) Configure(o codec.Options) {
	for _, d := range u.decoders {
		d.Configure(o)
	}
}

// nulled returns Decoded.Nulled for the given payloads. A value that several rows repeat is listed once.
func (u *unfolder) nulled(rows []int32) []codec.Reject {
	// An envelope without elements gives no row, or is left for the next call.
	nulled := slices.DeleteFunc(u.envelope.nulled, func(r codec.Reject) bool {
		_, hasElements := slices.BinarySearch(u.owners, r.Row)
		return !hasElements
	})
	nulled = u.element.appendNulled(nulled, func(row int32) int32 { return u.owners[row] })
	for _, p := range u.list.parents {
		nulled = p.decoder.appendNulled(nulled, func(row int32) int32 { return u.owners[p.groups[row].first] })
	}
	slices.SortStableFunc(nulled, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	for i := range nulled {
		nulled[i].Row = rows[nulled[i].Row]
	}
	return nulled
}
