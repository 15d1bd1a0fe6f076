// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/nervix-go/nervix/connectors/lake/convert"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/plugins/wire"
)

const (
	// groupRows is the greatest length of a row group.
	groupRows = 128 << 10
	// groupBytes is the size of the Arrow columns at which a flatWriter ends a row group early.
	groupBytes = 32 << 20
	// pageBytes is the usual size of a page before compression.
	pageBytes = 128 << 10
	// maxParts bounds the arrays that hold one column of a row group, because each has an overhead.
	maxParts = 128
)

var writerProperties = parquet.NewWriterProperties(
	parquet.WithCompression(compress.Codecs.Snappy),
	parquet.WithMaxRowGroupLength(groupRows),
	parquet.WithDataPageSize(pageBytes),
	// Building the library's dictionaries costs more than all other work of a pipeline.
	parquet.WithDictionaryDefault(false),
)

// fileWriter encodes one file. After an error, the file is incomplete and only Close may be called.
type fileWriter interface {
	// WriteBuffered appends rows. It keeps no reference to them.
	WriteBuffered(arrow.RecordBatch) error
	// Close completes the file. The output must not be accessed before it returns.
	Close() error
}

// newFileWriter begins a file in output, which must be empty.
func newFileWriter(schema *arrow.Schema, output *bytes.Buffer) (fileWriter, error) {
	// Only the library's Arrow writer computes the levels of nested columns.
	if slices.ContainsFunc(schema.Fields(), func(f arrow.Field) bool { return arrow.IsNested(f.Type.ID()) }) {
		w, err := pqarrow.NewFileWriter(schema, output, writerProperties, pqarrow.DefaultWriterProps())
		if err != nil {
			return nil, err
		}
		return nestedWriter{w}, nil
	}
	stored, err := pqarrow.ToParquet(schema, writerProperties, pqarrow.DefaultWriterProps())
	if err != nil {
		return nil, err
	}
	output.WriteString(magic)
	return &flatWriter{
		columns: make([][]arrow.Array, schema.NumFields()),
		output:  fileBuffer{output},
		footer:  metadata.NewFileMetadataBuilder(stored, writerProperties, nil),
	}, nil
}

// nestedWriter is the fileWriter for schemas with nested columns.
type nestedWriter struct{ *pqarrow.FileWriter }

// WriteBuffered implements fileWriter.
func (w nestedWriter) WriteBuffered(record arrow.RecordBatch) error {
	convert.PrepareEmptyStrings(record.Columns()...)
	return w.FileWriter.WriteBuffered(record)
}

// fileBuffer is a file in memory.
type fileBuffer struct{ *bytes.Buffer }

// Tell returns the offset of the next write.
func (b fileBuffer) Tell() int64 { return int64(b.Len()) }

// flatWriter is the fileWriter for schemas without nested columns. It collects a whole row group, so
// that it can choose the encoding of each column, and encodes it while it collects the next one.
type flatWriter struct {
	// The row group that is being collected. Each column is a list of arrays.
	columns     [][]arrow.Array
	rows, bytes int64

	// The fields below belong to the goroutine of encoding while that runs.
	encoding sync.WaitGroup
	output   fileBuffer
	footer   *metadata.FileMetaDataBuilder
	groups   int16
	err      error
}

// WriteBuffered implements fileWriter. It may return the error of an earlier row group.
func (w *flatWriter) WriteBuffered(record arrow.RecordBatch) error {
	for from := int64(0); from < record.NumRows(); {
		to := min(record.NumRows(), from+groupRows-w.rows)
		if err := w.collect(record, from, to); err != nil {
			return err
		}
		from = to
		if w.rows < groupRows && w.bytes < groupBytes {
			continue
		}
		if err := w.endGroup(); err != nil {
			return err
		}
	}
	return nil
}

// collect copies the rows [from, to) of record to the current row group.
func (w *flatWriter) collect(record arrow.RecordBatch, from, to int64) error {
	part := record.NewSlice(from, to)
	defer part.Release()
	for i, column := range part.Columns() {
		var earlier []arrow.Array
		if len(w.columns[i]) == maxParts {
			earlier, w.columns[i] = w.columns[i], nil
		}
		own, err := array.Concatenate(append(earlier, column), wire.Allocator)
		releaseAll(earlier)
		if err != nil {
			return err
		}
		w.columns[i] = append(w.columns[i], own)
	}
	w.rows += part.NumRows()
	w.bytes += batch.Piece{Record: part}.Bytes()
	return nil
}

// endGroup waits for the previous row group, and starts to encode the current one.
func (w *flatWriter) endGroup() error {
	w.encoding.Wait()
	if w.err != nil || w.rows == 0 {
		return w.err
	}
	columns, rows := w.columns, int(w.rows)
	w.columns = make([][]arrow.Array, len(columns))
	w.rows, w.bytes = 0, 0
	w.encoding.Go(func() { w.err = w.writeGroup(columns, rows) })
	return nil
}

// Close implements fileWriter.
func (w *flatWriter) Close() error {
	if err := w.endGroup(); err != nil {
		return err
	}
	w.encoding.Wait()
	if w.err != nil {
		return w.err
	}
	footer, err := w.footer.Finish()
	if err != nil {
		return err
	}
	size, err := footer.WriteTo(w.output, nil)
	if err != nil {
		return err
	}
	w.output.Write(binary.LittleEndian.AppendUint32(nil, uint32(size)))
	w.output.WriteString(magic)
	return nil
}

// writeGroup encodes a row group and releases its arrays.
func (w *flatWriter) writeGroup(columns [][]arrow.Array, rows int) error {
	defer releaseAll(slices.Concat(columns...))
	encoder := chunkEncoders.Get().(*chunkEncoder)
	defer chunkEncoders.Put(encoder)
	group := w.footer.AppendRowGroup()
	for i, parts := range columns {
		chunk := group.NextColumnChunk()
		pages, err := file.NewPageWriter(w.output, compress.Codecs.Snappy, compress.DefaultCompressionLevel,
			chunk, w.groups, int16(i), memory.DefaultAllocator, false, nil, nil)
		if err != nil {
			return err
		}
		if err := encoder.encode(chunk, pages, parts, rows); err != nil {
			return err
		}
	}
	group.SetNumRows(rows)
	w.groups++
	return group.Finish(0, w.groups-1) // it adds up the size itself
}

func releaseAll(arrays []arrow.Array) {
	for _, a := range arrays {
		a.Release()
	}
}
