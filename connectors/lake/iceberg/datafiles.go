// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"
	iceio "github.com/apache/iceberg-go/io"
	"github.com/apache/iceberg-go/table"

	"github.com/nervix-go/nervix/connectors/lake/convert"
)

// writeRecords writes the staged records as data files of t.
func (s *sink) writeRecords(ctx context.Context, t *table.Table) (written []iceberg.DataFile, err error) {
	locations, err := table.LoadLocationProvider(t.Location(), t.Properties())
	if err != nil {
		return nil, err
	}
	dataDirectory := strings.TrimSuffix(locations.NewDataLocation("a/b"), "a/b")
	t = table.New(t.Identifier(), t.Metadata(), t.MetadataLocation(), func(ctx context.Context) (iceio.IO, error) {
		return dataFiles{files{ctx, s.storage}, dataDirectory}, nil
	}, s.catalog)

	// One worker keeps the order of the rows within each partition.
	option, batchRows := table.WithMaxWriteWorkers(1), int64(recordRows)
	if s.hasNullTextPartition() {
		// The usual writer tells partitions apart by their paths, which are equal for null and the text
		// "null". The clustered one compares values, but needs all rows of a partition together.
		option, batchRows = table.WithClusteredWrite(), 1<<62
	}
	schema := s.binding.schema
	if s.binding.padded {
		empty, err := pad(ctx, t, s.records[0].NewSlice(0, 0))
		if err != nil {
			return nil, err
		}
		schema = empty.Schema()
	}
	records := func(yield func(arrow.RecordBatch, error) bool) {
		for rest := s.records; len(rest) > 0; {
			n, rows := 0, int64(0)
			for ; n < len(rest) && rows < batchRows; n++ {
				rows += rest[n].NumRows()
			}
			record, err := rest[0], error(nil)
			record.Retain() // the library releases what it is given
			if n > 1 {
				record, err = concatenate(rest[:n])
			}
			if err == nil && s.binding.padded {
				record, err = pad(ctx, t, record)
			}
			if err == nil {
				convert.PrepareEmptyStrings(record.Columns()...)
			}
			rest = rest[n:]
			if !yield(record, err) {
				return
			}
		}
	}
	for file, err := range table.WriteRecords(convert.WithPreparedTake(ctx), t, schema, records, option) {
		if err == nil {
			file, err = relocate(file, t.Spec(), storableName(file.FilePath(), dataDirectory))
		}
		if err != nil {
			return nil, err
		}
		written = append(written, file)
	}
	return written, nil
}

// hasNullTextPartition reports whether a staged row is null in a text column that partitions the table.
func (s *sink) hasNullTextPartition() bool {
	spec := s.table.Spec()
	for i, f := range s.binding.schema.Fields() {
		column, _ := s.table.Schema().FindFieldByName(f.Name)
		if arrow.IsBaseBinary(f.Type.ID()) && len(spec.FieldsBySourceID(column.ID)) > 0 &&
			slices.ContainsFunc(s.records, func(r arrow.RecordBatch) bool { return r.Column(i).NullN() > 0 }) {
			return true
		}
	}
	return false
}

// pad adds the columns of t that a record lacks, with their defaults or nulls. The library does that
// itself, but too late for partition columns and for the required parts of maps, lists and structs.
func pad(ctx context.Context, t *table.Table, record arrow.RecordBatch) (arrow.RecordBatch, error) {
	given, err := table.ArrowSchemaToIceberg(record.Schema(), false, t.Schema().NameMapping())
	if err != nil {
		return nil, err
	}
	return table.ToRequestedSchema(ctx, t.Schema(), given, record, table.SchemaOptions{
		IncludeFieldIDs: true, UseWriteDefault: true, TableProperties: t.Properties(),
	})
}

// dataFiles creates data files under their storable names.
type dataFiles struct {
	files
	directory string
}

// Create implements iceio.WriteFileIO.
func (f dataFiles) Create(name string) (iceio.FileWriter, error) {
	return f.files.Create(storableName(name, f.directory))
}

// storableName drops the partition directories from the name of a data file if an object store might
// reject them. Readers take partition values from the manifests, and the base name is unique.
func storableName(name, dataDirectory string) string {
	const maxKey, maxDirectory = 1024, 255
	unusable := func(directory string) bool {
		return len(directory) > maxDirectory || strings.Contains(directory, "..") || strings.HasSuffix(directory, "=")
	}
	if len(name) > maxKey || slices.ContainsFunc(strings.Split(strings.TrimPrefix(name, dataDirectory), "/"), unusable) {
		return dataDirectory + path.Base(name)
	}
	return name
}

// relocate returns the description of a data file under another name.
func relocate(f iceberg.DataFile, spec iceberg.PartitionSpec, name string) (iceberg.DataFile, error) {
	if name == f.FilePath() {
		return f, nil
	}
	b, err := iceberg.NewDataFileBuilder(spec, f.ContentType(), name, f.FileFormat(), f.Partition(), nil, nil,
		f.Count(), f.FileSizeBytes())
	if err != nil {
		return nil, err
	}
	return b.ColumnSizes(f.ColumnSizes()).ValueCounts(f.ValueCounts()).NullValueCounts(f.NullValueCounts()).
		NaNValueCounts(f.NaNValueCounts()).LowerBoundValues(f.LowerBoundValues()).UpperBoundValues(f.UpperBoundValues()).
		SplitOffsets(f.SplitOffsets()).Build(), nil
}
