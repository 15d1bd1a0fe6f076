// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"context"
	"encoding/binary"
	"math/bits"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/apache/arrow-go/v18/parquet/schema"

	"github.com/nervix-go/nervix/connectors/lake/convert"
)

// chunkEncoder writes the column chunks of columns that are not nested.
//
// It builds the pages of dictionaries and of numbers without nulls itself, because the library's column
// writers hash slowly, pack bits one value at a time and copy each page twice. Compression, page headers,
// statistics and all other columns are left to the library.
type chunkEncoder struct {
	// These belong to the current chunk.
	meta  *metadata.ColumnChunkMetaDataBuilder
	pages file.PageWriter

	// These keep their memory for the next chunk.
	dictionary dictionary
	levels     []int16
	page       []byte
	compressed bytes.Buffer
}

var chunkEncoders = sync.Pool{New: func() any { return new(chunkEncoder) }}

// encode writes a chunk with the given number of rows, and closes pages. The arrays in parts must have an
// offset of 0.
func (e *chunkEncoder) encode(
	meta *metadata.ColumnChunkMetaDataBuilder, pages file.PageWriter, parts []arrow.Array, rows int,
) error {
	e.meta, e.pages = meta, pages
	defer func() { e.meta, e.pages = nil, nil }() // a pooled encoder must not keep the file alive
	if e.dictionary.build(parts, rows) {
		return e.encodeDictionary(parts, rows)
	}
	hasNulls := slices.ContainsFunc(parts, func(a arrow.Array) bool { return a.NullN() > 0 })
	if !hasNulls && isPlainNumber(parts[0].DataType(), meta.Descr().PhysicalType()) {
		return e.encodeNumbers(parts)
	}
	return e.encodeWithLibrary(parts)
}

func (e *chunkEncoder) optional() bool { return e.meta.Descr().MaxDefinitionLevel() > 0 }

func (e *chunkEncoder) encodeWithLibrary(parts []arrow.Array) error {
	column := file.NewColumnChunkWriter(e.meta, e.pages, writerProperties)
	ctx := pqarrow.NewArrowWriteContext(context.Background(), nil)
	convert.PrepareEmptyStrings(parts...)
	for _, part := range parts {
		var levels []int16
		if e.optional() {
			levels = slices.Grow(e.levels[:0], part.Len())[:part.Len()]
			e.levels = levels
		}
		nulls := nullsOf(part)
		for row := range levels {
			levels[row] = 1
			if nulls.has(row) {
				levels[row] = 0
			}
		}
		if err := pqarrow.WriteArrowToColumn(ctx, column, part, levels, nil, e.optional()); err != nil {
			return err
		}
	}
	return column.Close()
}

// encodeNumbers writes values that Arrow already holds in plain encoding.
func (e *chunkEncoder) encodeNumbers(parts []arrow.Array) error {
	statistics := metadata.NewStatistics(e.meta.Descr(), memory.DefaultAllocator)
	width := e.meta.Descr().PhysicalType().ByteSize()
	for _, part := range parts {
		for values := range slices.Chunk(part.Data().Buffers()[1].Bytes()[:part.Len()*width], pageBytes) {
			updateStatistics(statistics, values)
			page, rows := values, len(values)/width
			if e.optional() {
				e.page = append(appendLevels(e.page[:0], nil, rows), values...)
				page = e.page
			}
			if err := e.writePage(page, rows, parquet.Encodings.Plain); err != nil {
				return err
			}
		}
	}
	return e.finish(statistics, false)
}

// encodeDictionary writes e.dictionary, and a page of indexes for each part.
func (e *chunkEncoder) encodeDictionary(parts []arrow.Array, rows int) error {
	d := &e.dictionary
	entries := file.NewDictionaryPage(memory.NewBufferBytes(d.plain), int32(d.entries), parquet.Encodings.Plain)
	if _, err := e.pages.WriteDictionaryPage(entries); err != nil {
		return err
	}
	indexes, width := d.indexes, max(bits.Len(uint(d.entries-1)), 1)
	for _, part := range parts {
		e.page = e.page[:0]
		if e.optional() {
			e.page = appendLevels(e.page, nullsOf(part), part.Len())
		}
		present := part.Len() - part.NullN()
		e.page = appendIndexes(e.page, indexes[:present], width)
		indexes = indexes[present:]
		if err := e.writePage(e.page, part.Len(), parquet.Encodings.RLEDict); err != nil {
			return err
		}
	}
	statistics := metadata.NewStatistics(e.meta.Descr(), memory.DefaultAllocator)
	updateStatistics(statistics, d.plain)
	statistics.IncNulls(int64(rows - len(d.indexes)))
	return e.finish(statistics, true)
}

func (e *chunkEncoder) writePage(content []byte, rows int, encoding parquet.Encoding) error {
	compressed := memory.NewBufferBytes(e.pages.Compress(&e.compressed, content))
	levels := parquet.Encodings.RLE
	page := file.NewDataPageV1(compressed, int32(rows), encoding, levels, levels, int32(len(content)))
	defer page.Release()
	_, err := e.pages.WriteDataPage(page)
	return err
}

func (e *chunkEncoder) finish(statistics metadata.TypedStatistics, hasDictionary bool) error {
	encoded, err := statistics.Encode()
	if err != nil {
		return err
	}
	column := e.meta.Descr()
	encoded.ApplyStatSizeLimits(int(writerProperties.MaxStatsSizeFor(column.Path())))
	encoded.Signed = column.SortOrder() == schema.SortSIGNED
	e.meta.SetStats(encoded)
	return e.pages.Close(hasDictionary, false)
}

// updateStatistics adds values in plain encoding.
func updateStatistics(statistics metadata.TypedStatistics, plain []byte) {
	switch s := statistics.(type) {
	case *metadata.Int32Statistics:
		s.Update(arrow.GetData[int32](plain), 0)
	case *metadata.Int64Statistics:
		s.Update(arrow.GetData[int64](plain), 0)
	case *metadata.Float32Statistics:
		s.Update(arrow.GetData[float32](plain), 0)
	case *metadata.Float64Statistics:
		s.Update(arrow.GetData[float64](plain), 0)
	case *metadata.ByteArrayStatistics:
		var values []parquet.ByteArray
		for len(plain) > 0 {
			end := 4 + binary.LittleEndian.Uint32(plain)
			values, plain = append(values, plain[4:end]), plain[end:]
		}
		s.Update(values, 0)
	}
}

// Levels and indexes are stored as runs. The header of a run is its length shifted left by one bit. That
// bit is set for bit-packed values, whose length counts groups of 8, and clear for one repeated value.

// appendLevels appends the size and the run of the definition levels of an optional column. Their
// bit-packed form is Arrow's validity bitmap.
func appendLevels(page []byte, nulls nullSet, rows int) []byte {
	start := len(page)
	page = append(page, 0, 0, 0, 0)
	if nulls == nil {
		page = binary.AppendUvarint(page, uint64(rows)<<1)
		page = append(page, 1)
	} else {
		groups := (rows + 7) / 8
		page = binary.AppendUvarint(page, uint64(groups)<<1|1)
		page = append(page, nulls[:groups]...)
		page[len(page)-1] &= 0xff >> (8*groups - rows) // the padding may be uninitialized
	}
	binary.LittleEndian.PutUint32(page[start:], uint32(len(page)-start-4))
	return page
}

// appendIndexes appends the width in bits, and the indexes as one bit-packed run.
func appendIndexes(page []byte, indexes []uint16, width int) []byte {
	page = append(page, byte(width))
	if len(indexes) == 0 {
		return page
	}
	groups := (len(indexes) + 7) / 8
	page = binary.AppendUvarint(page, uint64(groups)<<1|1)
	end := len(page) + groups*width
	var pending uint64
	var pendingBits int
	for _, index := range indexes {
		pending |= uint64(index) << (pendingBits & 63)
		pendingBits += width
		if pendingBits >= 32 {
			page = binary.LittleEndian.AppendUint32(page, uint32(pending))
			pending >>= 32
			pendingBits -= 32
		}
	}
	page = binary.LittleEndian.AppendUint32(page, uint32(pending))
	// The last group is filled with zeros. It has at most 16 bytes.
	return append(page, make([]byte, 16)...)[:end]
}

// nullSet is the validity bitmap of an array with an offset of 0. It is nil if there are no nulls.
type nullSet []byte

func nullsOf(a arrow.Array) nullSet {
	if a.NullN() == 0 {
		return nil
	}
	return a.NullBitmapBytes()
}

func (s nullSet) has(row int) bool { return s != nil && bitutil.BitIsNotSet(s, row) }
