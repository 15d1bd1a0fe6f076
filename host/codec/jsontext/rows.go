// SPDX-License-Identifier: Apache-2.0

package jsontext

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec"
)

// CallBytes is how much JSON text a decoder collects before it leaves the other payloads to the next call.
const CallBytes = 4 << 20

// AllRows returns the rows 0 to n-1.
func AllRows(n int) []int32 {
	rows := make([]int32, n)
	for i := range rows {
		rows[i] = int32(i)
	}
	return rows
}

// Restore makes the result of decoding converted texts refer to the original payloads. sources has the
// payload of each text. rows are the payloads that were to be decoded, of which the first read were either
// converted or are in rejects. Offsets within the texts mean nothing to users and are removed.
func Restore(d *codec.Decoded, sources, rows []int32, read int, rejects []codec.Reject) {
	if d.Left > 0 {
		read = slices.Index(rows, sources[len(sources)-d.Left])
	}
	for len(rejects) > 0 && slices.Contains(rows[read:], rejects[len(rejects)-1].Row) {
		rejects = rejects[:len(rejects)-1]
	}
	for i, text := range d.Rows {
		d.Rows[i] = sources[text]
	}
	for i := range d.Rejects {
		r := &d.Rejects[i]
		r.Row, r.Offset, r.Text, r.Private = sources[r.Row], 0, WithoutOffset(r.Text), WithoutOffset(r.Private)
	}
	for i, r := range d.Nulled {
		d.Nulled[i].Row = sources[r.Row]
	}
	d.Left, d.Rejects = len(rows)-read, append(d.Rejects, rejects...)
	slices.SortStableFunc(d.Rejects, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
}

// WithoutOffset removes the byte offset and the name of the format from a message of jsoncodec.
func WithoutOffset(text string) string {
	if i := strings.LastIndex(text, ", at byte "); i >= 0 {
		text = text[:i]
	}
	return strings.Replace(text, "expected a JSON object", "expected an object", 1)
}
