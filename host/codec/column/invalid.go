// SPDX-License-Identifier: Apache-2.0

package column

import (
	"slices"

	"github.com/nervix-go/nervix/host/codec"
)

// InvalidValues implements codec.Options.NullInvalid for a decoder that appends to a Set. It collects
// the invalid values of the current row, which ends with either Commit or Discard. Until then, their
// columns may hold anything after the complete rows.
type InvalidValues struct {
	Options codec.Options
	values  []invalidValue
}

type invalidValue struct {
	field int
	why   codec.Reject
}

// Tolerate records that the value of a field will be null. It returns false if the row must be
// rejected instead.
func (v *InvalidValues) Tolerate(field int, why codec.Reject) bool {
	if !v.Options.NullsInvalid(field) || !why.Reason.ConcernsValue() {
		return false
	}
	if !v.has(field) {
		v.values = append(v.values, invalidValue{field, why})
	}
	return true
}

func (v *InvalidValues) has(field int) bool {
	return slices.ContainsFunc(v.values, func(value invalidValue) bool { return value.field == field })
}

// Any reports whether the current row has an invalid value.
func (v *InvalidValues) Any() bool { return len(v.values) > 0 }

// Discard ends a row that is rejected.
func (v *InvalidValues) Discard() { v.values = v.values[:0] }

// Commit replaces the invalid values with null, and lists them in out.Nulled under the index of their
// payload. done is the number of rows in s before the current one.
func (v *InvalidValues) Commit(s Set, done int, payload int32, out *codec.Decoded) {
	for _, value := range v.values {
		s[value.field].Truncate(done)
		s[value.field].AppendNull()
		value.why.Row = payload
		out.Nulled = v.Options.AppendNulled(out.Nulled, value.field, value.why)
	}
	v.Discard()
}

// checkText returns a reject if the current row has a string that is not UTF-8 and cannot become null.
func (v *InvalidValues) checkText(s Set, done int) *codec.Reject {
	for field, b := range s {
		if v.has(field) || b.validText(done) {
			continue
		}
		why := codec.Reject{Reason: codec.Text, Text: "field " + string(b.name) + " is not valid UTF-8"}
		if !v.Tolerate(field, why) {
			return &why
		}
	}
	return nil
}
