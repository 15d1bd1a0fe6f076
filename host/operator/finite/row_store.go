// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
)

const (
	// maxColumnBytes keeps the offsets of a stored column, and the indexes of its rows, within 32 bits.
	maxColumnBytes = 1<<31 - 2
	// arrayOverhead is the approximate memory of an array, apart from its values.
	arrayOverhead = 256
)

// A rowStore collects batches, and then joins them into one array for each column.
type rowStore struct {
	schema  *arrow.Schema
	columns []storedColumn
	rows    int
	bytes   int64
}

type storedColumn struct {
	parts []arrow.ArrayData
	bytes int64
}

func newRowStore(schema *arrow.Schema) rowStore {
	return rowStore{schema: schema, columns: make([]storedColumn, schema.NumFields())}
}

// add keeps the columns of some rows. It fails with ErrTooLarge.
func (s *rowStore) add(columns []arrow.Array, rows int) error {
	for i, column := range columns {
		size := int64(batch.ValueBytes(column.Data(), 0, rows) + rows/8 + arrayOverhead)
		s.columns[i].parts = append(s.columns[i].parts, column.Data())
		s.columns[i].bytes += size
		s.bytes += size
	}
	s.rows += rows
	if s.rows > maxColumnBytes || s.largestColumn() > maxColumnBytes {
		return ErrTooLarge
	}
	return nil
}

// largestColumn returns the bytes that drain needs in addition to those of the store.
func (s *rowStore) largestColumn() (bytes int64) {
	for _, column := range s.columns {
		bytes = max(bytes, column.bytes)
	}
	return bytes
}

// drain returns all rows, followed by a number of rows that are null. It empties the store.
func (s *rowStore) drain(nullRows int) []arrow.Array {
	columns := make([]arrow.Array, len(s.columns))
	var spans []batch.Span
	for i := range columns {
		parts := s.columns[i].parts
		s.columns[i] = storedColumn{}
		if len(parts) == 1 && nullRows == 0 {
			columns[i] = array.MakeFromData(parts[0])
			continue
		}
		spans = slices.Grow(spans[:0], len(parts)+1)
		for at, part := range parts {
			spans = batch.AppendSpan(spans, at, 0, part.Len())
		}
		spans = batch.AppendSpan(spans, batch.NullColumn, 0, nullRows)
		columns[i] = batch.Splice(s.schema.Field(i).Type, parts, spans, memory.DefaultAllocator)
	}
	s.rows, s.bytes = 0, 0
	return columns
}
