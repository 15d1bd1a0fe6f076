// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	parquetfile "github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/nervix-go/nervix/connectors/s3/bucket"
)

const (
	scanRows = 1 << 14
	// A data file of at most wholeFileBytes is downloaded at once, and a larger one column by column.
	wholeFileBytes = 1 << 20
)

// rowVisitor receives consecutive rows of a data file, and the position of the first.
type rowVisitor func(record arrow.RecordBatch, first int64) error

// rowSchema returns the schema of records with the given columns. It has their field ids, as the
// schema of a new data file does.
func rowSchema(columns []iceberg.NestedField) (*arrow.Schema, error) {
	return table.SchemaToArrowSchema(iceberg.NewSchema(0, columns...), nil, true, false)
}

// scanFile calls visit with all rows of a data file in order, deleted or not. Records have the given
// columns of t, in their current types.
func (s *sink) scanFile(
	ctx context.Context, t *table.Table, file iceberg.DataFile, columns []iceberg.NestedField, visit rowVisitor,
) error {
	if len(columns) == 0 {
		return visit(array.NewRecordBatch(arrow.NewSchema(nil, nil), nil, file.Count()), 0)
	}
	return s.scan(projection{ctx: ctx}, t, file, columns, visit)
}

// scanWholeFile is scanFile for all columns. It fails if the file has a column that it cannot identify.
func (s *sink) scanWholeFile(ctx context.Context, t *table.Table, file iceberg.DataFile, visit rowVisitor) error {
	return s.scan(projection{ctx: ctx, strict: true}, t, file, t.Schema().Fields(), visit)
}

func (s *sink) scan(
	p projection, t *table.Table, file iceberg.DataFile, columns []iceberg.NestedField, visit rowVisitor,
) (err error) {
	defer func() {
		if cause := recover(); cause != nil { // the Parquet library panics on some damaged files
			err = fmt.Errorf("it cannot be decoded: %v", cause)
		}
		if err != nil {
			err = fmt.Errorf("data file %s: %w", file.FilePath(), err)
		}
	}()
	if format := file.FileFormat(); format != iceberg.ParquetFile {
		return fmt.Errorf("it has the format %s, but the sink reads only Parquet", format)
	}
	p.partition, err = identityValues(t.Metadata(), file)
	if err != nil {
		return err
	}
	source, err := sizedFile{files{p.ctx, s.storage}, file.FileSizeBytes()}.Open(file.FilePath())
	if err != nil {
		return err
	}
	reader, err := parquetfile.NewParquetReader(source)
	if err != nil {
		return err
	}
	defer reader.Close()
	if reader.NumRows() != file.Count() {
		return fmt.Errorf("it has %d rows, but its manifest says %d", reader.NumRows(), file.Count())
	}
	return p.scanParquet(reader, t.Metadata().NameMapping(), columns, visit)
}

// scanParquet calls visit with the given columns of all rows of a file.
func (p projection) scanParquet(
	reader *parquetfile.Reader, mapping iceberg.NameMapping, columns []iceberg.NestedField, visit rowVisitor,
) error {
	schema, err := rowSchema(columns)
	if err != nil {
		return err
	}
	// An embedded Arrow schema would select other layouts, such as dictionaries and large lists.
	reader.MetaData().FileMetaData.KeyValueMetadata = nil
	total := reader.NumRows()
	properties := pqarrow.ArrowReadProperties{BatchSize: min(max(total, 1), scanRows)}
	arrowReader, err := pqarrow.NewFileReader(reader, properties, memory.DefaultAllocator)
	if err != nil {
		return err
	}

	// Each wanted column that the file has gets a reader.
	fields, root := arrowReader.Manifest.Fields, iceberg.MappedField{Fields: mapping}
	stored := tabulate(len(fields), func(i int) storedField {
		return storedField{*fields[i].Field, root.GetField(fields[i].Field.Name)}
	})
	indexes, err := p.match(stored, columns)
	if err != nil {
		return err
	}
	readers := make([]*pqarrow.ColumnReader, len(columns))
	for i, at := range indexes {
		if at < 0 || total == 0 {
			continue
		}
		readers[i], err = arrowReader.GetColumn(p.ctx, at)
		if err != nil {
			return err
		}
	}

	for first := int64(0); first < total; first += scanRows {
		if err := p.ctx.Err(); err != nil {
			return err
		}
		rows := min(total-first, scanRows)
		arrays := make([]arrow.Array, len(columns))
		for i, at := range indexes {
			var values arrow.ArrayData
			if at < 0 {
				values, err = p.missing(columns[i], schema.Field(i).Type, int(rows))
			} else {
				values, err = p.read(readers[i], rows, stored[at], columns[i].Type, schema.Field(i).Type)
			}
			if err != nil {
				return err
			}
			arrays[i] = array.MakeFromData(values)
		}
		if err := visit(array.NewRecordBatch(schema, arrays, rows), first); err != nil {
			return err
		}
	}
	return nil
}

// read returns the next rows of a stored column, converted as by column.
func (p projection) read(
	reader *pqarrow.ColumnReader, rows int64, stored storedField, want iceberg.Type, to arrow.DataType,
) (arrow.ArrayData, error) {
	chunked, err := reader.NextBatch(rows)
	if err != nil {
		return nil, err
	}
	if int64(chunked.Len()) != rows {
		return nil, fmt.Errorf("its column %q ends early", stored.Name)
	}
	values := chunked.Chunk(0)
	if len(chunked.Chunks()) > 1 {
		values, err = array.Concatenate(chunked.Chunks(), memory.DefaultAllocator)
	}
	if err != nil {
		return nil, err
	}
	return p.column(values.Data(), stored, want, to)
}

func project(record arrow.RecordBatch, columns []int) arrow.RecordBatch {
	fields := tabulate(len(columns), func(i int) arrow.Field { return record.Schema().Field(columns[i]) })
	arrays := tabulate(len(columns), func(i int) arrow.Array { return record.Column(columns[i]) })
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), arrays, record.NumRows())
}

// sizedFile opens the one file whose size it has.
type sizedFile struct {
	files
	size int64
}

// Open implements iceio.IO.
func (f sizedFile) Open(name string) (iceio.File, error) {
	if f.size <= wholeFileBytes {
		return f.files.Open(name)
	}
	b, key, err := f.resolve(name)
	return rangedFile{io.NewSectionReader(objectRanges{f.ctx, b, bucket.Object{Key: key, Size: f.size}}, 0, f.size)}, err
}

type objectRanges struct {
	ctx    context.Context
	bucket *bucket.Bucket
	object bucket.Object
}

// ReadAt implements io.ReaderAt with one request.
func (r objectRanges) ReadAt(p []byte, offset int64) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	body, err := r.bucket.Read(r.ctx, r.object, offset, offset+int64(len(p)))
	if err != nil {
		return 0, err
	}
	defer body.Close()
	return io.ReadFull(body, p)
}

// rangedFile implements iceio.File.
type rangedFile struct{ *io.SectionReader }

// Stat implements fs.File.
func (rangedFile) Stat() (fs.FileInfo, error) { return nil, errors.ErrUnsupported }

// Close implements fs.File.
func (rangedFile) Close() error { return nil }
