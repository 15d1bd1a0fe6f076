// SPDX-License-Identifier: Apache-2.0

package rowcodec

import "slices"

// AppendRows is Append for each of some rows. It decodes numbers without nulls a column at a time.
// After an error the decoder may have some of the rows.
func (d *Decoder) AppendRows(rows [][]byte) error {
	if slices.ContainsFunc(rows, func(row []byte) bool { return !d.isFixed(row) }) {
		for _, row := range rows {
			if _, err := d.Append(row); err != nil {
				return err
			}
		}
		return nil
	}
	offset := (len(d.columns) + 7) / 8
	for i := range d.columns {
		c := &d.columns[i]
		values := c.extend(len(rows))
		if c.width == 8 {
			for n, row := range rows {
				*(*[8]byte)(values[8*n:]) = [8]byte(row[offset:])
			}
		} else {
			for n, row := range rows {
				copy(values[c.width*n:][:c.width], row[offset:])
			}
		}
		offset += c.width
	}
	d.rows += len(rows)
	d.bytes += len(rows) * d.fixedBytes
	return nil
}

// isFixed reports whether a row has only numbers, none of which is null.
func (d *Decoder) isFixed(row []byte) bool {
	if d.fixedBytes == 0 || len(row) != d.fixedBytes {
		return false
	}
	return !slices.ContainsFunc(row[:(len(d.columns)+7)/8], func(nulls byte) bool { return nulls != 0 })
}

// appendFixedCopies is AppendCopies for a row that isFixed.
func (d *Decoder) appendFixedCopies(row []byte, n int) {
	rest := row[(len(d.columns)+7)/8:]
	for i := range d.columns {
		c := &d.columns[i]
		values := c.extend(n)
		for filled := copy(values, rest[:c.width]); filled < len(values); {
			filled += copy(values[filled:], values[:filled])
		}
		rest = rest[c.width:]
	}
	d.rows += n
	d.bytes += n * len(row)
}
