// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/host/codec/arrowcodec"
)

// indexReader reads a dictionary-encoded chunk without expanding it. Its entries are converted, validated and
// filtered once, instead of once for each row.
//
// It reports no errors. At anything unusual, such as a plain page, an invalid entry or a damaged file, it
// gives up, and the library reads the chunk instead.
type indexReader struct {
	pages    file.PageReader // nil unless a chunk is being read
	column   *schema.Column
	nullable bool

	// entries has the converted values. withNull, once needed, has a null after them.
	entries, withNull arrow.Array
	longest           int // entry, in bytes of text

	left            int // rows of the current page
	levels, indexes runDecoder

	result, levelBuffer []int32
}

// usesDictionary reports whether the footer suggests that all pages of a column's current chunk have indexes.
func (r *fileReader) usesDictionary(c *column) bool {
	meta := r.file.MetaData().RowGroups[r.group].Columns[c.field.ColIndex].MetaData
	for _, pages := range meta.EncodingStats {
		if pages.PageType != file.PageTypeDictionaryPage && pages.Count > 0 && !hasIndexes(pages.Encoding) {
			return false
		}
	}
	return slices.ContainsFunc(meta.Encodings, hasIndexes)
}

func hasIndexes[E ~int64](e E) bool {
	return parquet.Encoding(e) == parquet.Encodings.RLEDict || parquet.Encoding(e) == parquet.Encodings.PlainDict
}

func (r *indexReader) close() {
	if r.pages != nil {
		_ = r.pages.Close() // frees its buffers
	}
	*r = indexReader{result: r.result, levelBuffer: r.levelBuffer}
}

func (r *indexReader) readDictionary(c *column) bool {
	if !r.pages.Next() {
		return false
	}
	page, ok := r.pages.Page().(*file.DictionaryPage)
	if !ok || page.NumValues() == 0 {
		return false
	}
	stored := decodePlain(page.Data(), int(page.NumValues()), r.column, c.field.Field.Type)
	if stored == nil {
		return false
	}
	r.entries = c.convert(stored, func(int, string) { ok = false })
	r.longest = arrowcodec.LongestValue(r.entries)
	return ok
}

// nextPage starts the next page, which has its levels and then the width and the runs of its indexes.
func (r *indexReader) nextPage() bool {
	if !r.pages.Next() || !hasIndexes(r.pages.Page().Encoding()) {
		return false
	}
	data, defined := r.pages.Page().Data(), r.column.MaxDefinitionLevel()
	var start, end int // of the definition levels
	switch page := r.pages.Page().(type) {
	case *file.DataPageV1:
		if defined > 0 && page.DefinitionLevelEncoding() != parquet.Encodings.RLE {
			return false
		}
		if defined > 0 {
			start, end = 4, 4+int(uint32(paddedWord(data)))
		}
	case *file.DataPageV2:
		start = int(page.RepetitionLevelByteLen())
		end = start + int(page.DefinitionLevelByteLen())
	default:
		return false
	}
	if end >= len(data) {
		return false
	}
	r.left = int(r.pages.Page().NumValues())
	r.levels = runDecoder{rest: data[start:end], width: uint(bits.Len16(uint16(defined)))}
	r.indexes = runDecoder{rest: data[end+1:], width: uint(data[end])}
	return true
}

// read returns the next n rows, which are valid until the next call.
func (r *indexReader) read(c *column, n int) (v arrowcodec.Vector, ok bool) {
	if r.entries == nil && !r.readDictionary(c) || r.longest*n > maxExpandedBytes {
		return v, false
	}
	r.result = slices.Grow(r.result[:0], n)[:n]
	nulls := 0
	for rest := r.result; len(rest) > 0; {
		if r.left == 0 && !r.nextPage() {
			return v, false
		}
		rows := min(len(rest), r.left)
		present, ok := r.readInPage(rest[:rows])
		if !ok {
			return v, false
		}
		nulls += rows - present
		rest, r.left = rest[rows:], r.left-rows
	}
	if nulls == 0 {
		return arrowcodec.Vector{Values: r.entries, Indexes: r.result}, true
	}
	var err error
	if r.withNull == nil {
		null := convert.Nulls(r.entries.DataType(), 1)
		r.withNull, err = array.Concatenate([]arrow.Array{r.entries, null}, memory.DefaultAllocator)
	}
	return arrowcodec.Vector{Values: r.withNull, Indexes: r.result}, r.nullable && err == nil
}

// readInPage fills out, and returns the number of values that are not null.
func (r *indexReader) readInPage(out []int32) (present int, ok bool) {
	defined, entries := int32(r.column.MaxDefinitionLevel()), r.entries.Len()
	if defined == 0 || r.levels.skipRepeated(defined, len(out)) {
		return len(out), r.indexes.read(out, entries)
	}
	r.levelBuffer = slices.Grow(r.levelBuffer[:0], len(out))[:len(out)]
	if !r.levels.read(r.levelBuffer, int(defined)+1) {
		return 0, false
	}
	for _, level := range r.levelBuffer {
		if level == defined {
			present++
		}
	}
	ok = r.indexes.read(out[:present], entries)
	// The indexes are dense. They move to their rows from the back, until no null precedes them.
	for row, dense := len(out)-1, present; row >= dense; row-- {
		if r.levelBuffer[row] == defined {
			dense--
			out[row] = out[dense]
		} else {
			out[row] = int32(entries)
		}
	}
	return present, ok
}

// decodePlain returns a copy of n values in plain encoding, or nil if there are fewer. The column must have
// a scalarReader.
func decodePlain(data []byte, n int, column *schema.Column, t arrow.DataType) arrow.Array {
	physical := column.PhysicalType()
	if physical == parquet.Types.ByteArray {
		offsets, text := []int32{0}, make([]byte, 0, len(data))
		for range n {
			end := 4 + int(uint32(paddedWord(data)))
			if end > len(data) {
				return nil
			}
			text, data = append(text, data[4:end]...), data[end:]
			offsets = append(offsets, int32(len(text)))
		}
		return newArray(t, n, 0, nil, arrow.GetBytes(offsets), text)
	}
	width := storedWidth(column)
	if len(data) < n*width {
		return nil
	}
	aligned := arrow.GetBytes(make([]uint64, (n*width+7)/8))[:n*width]
	copy(aligned, data)
	if t.ID() == arrow.DECIMAL128 {
		values := make([]decimal128.Num, n)
		widenDecimals(values, aligned, column)
		aligned = arrow.GetBytes(values)
	}
	return newArray(t, n, 0, nil, aligned)
}

// storedWidth returns the size of a value in plain encoding, for a column without strings.
func storedWidth(column *schema.Column) int {
	if column.PhysicalType() == parquet.Types.FixedLenByteArray {
		return column.TypeLength()
	}
	return column.PhysicalType().ByteSize()
}
