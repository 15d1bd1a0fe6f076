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

// scanFile calls visit with all rows of a data file in order, deleted or not, and the position of the first
// row of each record. Records have the given columns of t, in their current types.
func (s *sink) scanFile(
	ctx context.Context, t *table.Table, file iceberg.DataFile, columns []iceberg.NestedField,
	visit func(record arrow.RecordBatch, first int64) error,
) error {
	if len(columns) == 0 {
		return visit(array.NewRecordBatch(arrow.NewSchema(nil, nil), nil, file.Count()), 0)
	}
	names := tabulate(len(columns), func(i int) string { return columns[i].Name })
	t = table.New(t.Identifier(), t.Metadata(), t.MetadataLocation(), func(ctx context.Context) (iceio.IO, error) {
		return sizedFile{files{ctx, s.storage}, file.FileSizeBytes()}, nil
	}, s.catalog)
	scan := t.Scan(table.WithSelectedFields(names...), table.WithMaxConcurrency(1),
		table.WithArrowBatchSize(int(min(max(file.Count(), 1), scanRows))))
	schema, records, err := scan.ReadTasks(ctx, []table.FileScanTask{{File: file, Length: file.FileSizeBytes()}})
	if err != nil {
		return fmt.Errorf("data file %s: %w", file.FilePath(), err)
	}
	order := make([]int, len(names))
	for i, name := range names {
		found := schema.FieldIndices(name)
		if len(found) != 1 {
			return fmt.Errorf("data file %s: cannot select the column %q", file.FilePath(), name)
		}
		order[i] = found[0]
	}
	var rows int64
	for record, err := range records {
		if err == nil && record.NumRows() > 0 {
			err = visit(project(record, order), rows)
		}
		if err != nil {
			return fmt.Errorf("data file %s: %w", file.FilePath(), err)
		}
		rows += record.NumRows()
	}
	if rows != file.Count() { // a scan that was cancelled must not pass for a complete one
		return errors.Join(fmt.Errorf("data file %s: read %d of %d rows", file.FilePath(), rows, file.Count()), ctx.Err())
	}
	return nil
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
