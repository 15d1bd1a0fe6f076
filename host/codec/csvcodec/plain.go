// SPDX-License-Identifier: Apache-2.0

package csvcodec

import (
	"bytes"
	"math/bits"
)

// plainColumns returns the columns up to the last that is read, if plainRow can decode the given payloads.
// That needs ASCII without quotes and line breaks, in which every delimiter ends a field.
func (d *decoder) plainColumns(payloads []byte) []*field {
	l := d.layout
	if !d.ascii || !d.oneLine || l.message || l.failure.Text != "" || d.plan.cleans() ||
		bytes.IndexByte(payloads, '"') >= 0 {
		return nil
	}
	read := l.columns
	for len(read) > 1 && read[len(read)-1].op == opIgnore {
		read = read[:len(read)-1]
	}
	return read
}

// plainRow is a faster form of row for valid rows that have all columns. If it returns false, the caller
// must drop the values that it has appended, and call row.
func (d *decoder) plainRow(row []byte, read []*field) bool {
	l := d.layout
	if len(row)+8 > cap(row) || l.Repeats(row) {
		return false
	}
	at, delimiter := 0, l.Delimiter
	for _, f := range read {
		if at > len(row) {
			return false
		}
		word := load(row, at)
		size := min(bits.TrailingZeros64(equal(word, delimiter))>>3, len(row)-at)
		if size == 8 {
			size = fieldEnd(row, at+8, delimiter) - at
		}
		if f.op == opInteger && uint(size-1) < 8 {
			if v, ok := leadingDigits(word, size); ok {
				if !d.columns[f.column].AppendInt(int64(v)) {
					return false
				}
				at += size + 1
				continue
			}
		}
		if f.op != opIgnore && !d.value(f, row[at:at+size], false) {
			return false
		}
		at += size + 1
	}
	d.appendNulls(l.absent)
	// Each remaining column follows a delimiter.
	skipped := len(l.columns) - len(read)
	return skipped == 0 && at > len(row) || bytes.Count(row[at-1:], []byte{delimiter}) == skipped
}
