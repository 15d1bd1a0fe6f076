// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/codec/arrowcodec"
	"github.com/nervix-go/nervix/host/kernel/bounds"
)

const (
	// maxAlternatives is the most parts of a disjunction that are tested for each row.
	maxAlternatives = 8
	// severalFields is rowFilter.field for a condition on more than one field.
	severalFields = -1
)

// rowFilter applies a condition to the rows of blocks. It may keep rows that do not satisfy it.
type rowFilter struct {
	condition bounds.Condition
	parts     []*rowFilter
	field     int

	// passes has 1 for each entry of dictionary that satisfies the condition.
	dictionary arrow.Array
	passes     []uint8

	// Scratch space of a disjunction.
	candidates []uint32
	found      []uint8
}

func newRowFilter(c bounds.Condition) *rowFilter {
	f := &rowFilter{condition: c, field: severalFields}
	if c.Range != nil {
		f.field = c.Range.Field
	}
	for i, condition := range slices.Concat(c.All, c.Any) {
		part := newRowFilter(condition)
		f.parts = append(f.parts, part)
		if i == 0 {
			f.field = part.field
		} else if f.field != part.field {
			f.field = severalFields
		}
	}
	return f
}

// allRows returns the numbers from 0 to n-1, in the memory of buffer if they fit.
func allRows(buffer []uint32, n int) []uint32 {
	buffer = slices.Grow(buffer[:0], n)[:n]
	for i := range buffer {
		buffer[i] = uint32(i)
	}
	return buffer
}

// apply removes rows from an ascending list, and returns the shortened list. A disjunction with more than
// the given number of alternatives keeps all rows.
func (f *rowFilter) apply(columns []arrowcodec.Vector, rows []uint32, alternatives int) []uint32 {
	switch {
	case len(rows) == 0, f.field != severalFields && columns[f.field].Values == nil:
		return rows
	case f.field != severalFields && columns[f.field].Indexes != nil:
		return f.applyToIndexes(columns[f.field], rows)
	case f.condition.Range != nil:
		return f.condition.Range.Select(columns[f.field].Values, rows)
	case len(f.condition.Any) > alternatives:
		return rows
	case len(f.condition.Any) > 1:
		return f.applyAny(columns, rows, alternatives)
	}
	for _, part := range f.parts {
		rows = part.apply(columns, rows, alternatives)
	}
	return rows
}

// applyToIndexes tests each entry of a dictionary once, and then looks up the results.
func (f *rowFilter) applyToIndexes(column arrowcodec.Vector, rows []uint32) []uint32 {
	if f.dictionary != column.Values {
		entries := make([]arrowcodec.Vector, f.field+1)
		entries[f.field].Values = column.Values
		f.dictionary, f.passes = column.Values, make([]uint8, column.Values.Len())
		for _, entry := range f.apply(entries, allRows(nil, len(f.passes)), math.MaxInt) {
			f.passes[entry] = 1
		}
	}
	passes, indexes, kept := f.passes, column.Indexes, 0
	for _, row := range rows {
		rows[kept] = row
		kept += int(passes[indexes[row]])
	}
	return rows[:kept]
}

func (f *rowFilter) applyAny(columns []arrowcodec.Vector, rows []uint32, alternatives int) []uint32 {
	f.found = append(f.found[:0], make([]uint8, rows[len(rows)-1]+1)...)
	found, kept := f.found, 0
	for _, part := range f.parts {
		f.candidates = append(f.candidates[:0], rows...)
		for _, row := range part.apply(columns, f.candidates, alternatives) {
			found[row] = 1
		}
	}
	for _, row := range rows {
		rows[kept] = row
		kept += int(found[row])
	}
	return rows[:kept]
}
