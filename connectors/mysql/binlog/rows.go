// SPDX-License-Identifier: Apache-2.0

package binlog

import "github.com/nervix-go/nervix/connectors/database/capture"

// Rows is the changed rows of one event.
type Rows struct {
	// Partial means that JSON values may be differences, so that the rows cannot be decoded.
	Partial bool
	// before and after have a bit for each column of the images, and are nil if there is no such image.
	before, after []byte
	columns       uint64
	data          reader
}

// HasRows reports whether the event has changed rows.
func (e Event) HasRows() bool {
	return e.Type-rowsV1 < 3 || e.Type-rowsV2 < 3 || e.Type-compressedRows < 3 || e.Type == partialUpdateEvent
}

// Rows decodes the header of an event that HasRows.
func (e Event) Rows() (Rows, error) {
	const inserts, deletes = 0, 2
	operation := min(e.Type-rowsV1, e.Type-rowsV2, e.Type-compressedRows)
	_, rest := e.TableID()
	r := reader{rest: rest}
	if rowsV2 <= e.Type && e.Type < compressedRows {
		r.take(r.little(2) - 2)
	}
	rows := Rows{Partial: e.Type == partialUpdateEvent, columns: r.packed()}
	if operation != inserts {
		rows.before = r.take((rows.columns + 7) / 8)
	}
	if operation != deletes {
		rows.after = r.take((rows.columns + 7) / 8)
	}
	if e.Type >= compressedRows && r.err == nil {
		r.rest, r.err = inflate(r.rest)
	}
	rows.data = r
	return rows, r.err
}

// Len returns the number of bytes that have yet to be decoded. Each row has at least one.
func (r *Rows) Len() int { return len(r.data.rest) }

// Inserts reports whether the changes have no old row.
func (r *Rows) Inserts() bool { return r.before == nil }

// Change is the images of a row. Before is empty for an insert, and After for a delete. A column that
// an image leaves out is capture.Unchanged. Text is in the character set of its column.
type Change struct {
	Before, After []capture.Field

	text []byte
}

// Next decodes a change into c, which is valid until the next call. Of the old row, it decodes only the
// values for which oldValues is true.
func (r *Rows) Next(columns []Column, oldValues []bool, c *Change) error {
	size := r.Len()
	if r.columns != uint64(len(columns)) || r.Partial {
		return ErrMalformed
	}
	c.text = c.text[:0]
	c.Before = r.image(c, c.Before[:0], columns, r.before, oldValues)
	c.After = r.image(c, c.After[:0], columns, r.after, nil)
	if r.Len() == size {
		return ErrMalformed
	}
	return r.data.err
}

func (r *Rows) image(c *Change, row []capture.Field, columns []Column, present []byte, wanted []bool) []capture.Field {
	if present == nil {
		return row
	}
	var count uint64
	for i := range columns {
		count += uint64(present[i/8] >> (i % 8) & 1)
	}
	nulls := r.data.take((count + 7) / 8)
	for i, n := 0, 0; i < len(columns) && r.data.err == nil; i++ {
		if present[i/8]>>(i%8)&1 == 0 {
			row = append(row, capture.Field{Kind: capture.Unchanged})
			continue
		}
		f := capture.Field{Kind: capture.Null}
		if nulls[n/8]>>(n%8)&1 == 0 {
			value := reader{rest: columns[i].cut(&r.data)}
			start := len(c.text)
			if wanted == nil || wanted[i] {
				c.text = columns[i].appendText(c.text, &value)
			}
			if value.err != nil {
				r.data.fail()
			}
			f = capture.Field{Kind: capture.Text, Text: c.text[start:]}
		}
		row = append(row, f)
		n++
	}
	return row
}
