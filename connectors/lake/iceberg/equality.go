// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// An equality delete names keys instead of rows, and applies to all data files of earlier commits. Writing
// one reads no data file, so their format does not matter. It also stays valid when another engine rewrites
// those files meanwhile, whereas a position delete makes that engine abandon its compaction. But some
// readers reject such a table, so its owner has to ask for them.

// deletesProperty is the table property that selects the kind of delete files: position or equality.
const deletesProperty = "nervix.deletes"

// equalityAdvice is the remedy for a data file whose keys the sink cannot read.
const equalityAdvice = "set the table property " + deletesProperty + " to equality if all readers support such " +
	"deletes, or rewrite the file as Parquet with another engine"

func usesEqualityDeletes(t *table.Table) (bool, error) {
	switch t.Properties()[deletesProperty] {
	case "", "position":
		return false, nil
	case "equality":
		return true, nil
	}
	return false, fmt.Errorf("its property %s must be position or equality", deletesProperty)
}

// writeEqualityDeletes writes the keys of u as a delete file, unless no data file of s.contents can have
// one of them. It returns errConflict if it had to change t first.
func (s *sink) writeEqualityDeletes(
	ctx context.Context, t *table.Table, key []iceberg.NestedField, u *upsert,
) ([]iceberg.DataFile, error) {
	for _, field := range key {
		_, isNested := field.Type.(iceberg.NestedType)
		if isNested || field.Type.Equals(iceberg.PrimitiveTypes.Float32) || field.Type.Equals(iceberg.PrimitiveTypes.Float64) {
			return nil, fmt.Errorf("equality deletes cannot have the key column %q of type %s; remove the table property %s",
				field.Name, field.Type, deletesProperty)
		}
	}
	needed := false
	for _, f := range s.contents.data {
		needed = needed || u.mayReplaceRowsOf(f, key)
	}
	if !needed {
		return nil, nil
	}

	// Only the delete files of an unpartitioned spec apply to all partitions.
	spec, found := unpartitionedSpec(t.Metadata())
	if !found {
		return nil, s.addUnpartitionedSpec(ctx, t)
	}
	locations, err := s.dataLocations(t)
	if err != nil {
		return nil, err
	}
	content, err := encodeKeys(key, u.changed)
	if err != nil {
		return nil, err
	}
	name := locations.NewDataLocation(uuid.NewString() + "-deletes.parquet")
	b, err := iceberg.NewDataFileBuilder(spec, iceberg.EntryContentEqDeletes, name, iceberg.ParquetFile,
		nil, nil, nil, u.changed.NumRows(), int64(len(content)))
	if err != nil {
		return nil, err
	}
	b.EqualityFieldIDs(tabulate(len(key), func(i int) int { return key[i].ID }))
	return []iceberg.DataFile{b.Build()}, s.storage.put(ctx, name, content)
}

func unpartitionedSpec(m table.Metadata) (_ iceberg.PartitionSpec, found bool) {
	for _, spec := range m.PartitionSpecs() {
		if spec.NumFields() == 0 {
			return spec, true
		}
	}
	return iceberg.PartitionSpec{}, false
}

// addUnpartitionedSpec adds a spec without making it the default. On success it returns errConflict,
// so that the caller loads the table again.
func (s *sink) addUnpartitionedSpec(ctx context.Context, t *table.Table) error {
	ctx, cancel := osclock.WithTimeout(ctx, s.timeout)
	defer cancel()
	id := 0
	for _, spec := range t.Metadata().PartitionSpecs() {
		id = max(id, spec.ID()+1)
	}
	spec := iceberg.NewPartitionSpecID(id)
	m, _, err := s.catalog.CommitTable(ctx, t.Identifier(),
		[]table.Requirement{table.AssertTableUUID(t.Metadata().TableUUID())},
		[]table.Update{table.NewAddPartitionSpecUpdate(&spec, false)})
	if err != nil {
		return fmt.Errorf("adding the unpartitioned spec for equality deletes: %w", err)
	}
	if _, found := unpartitionedSpec(m); !found {
		return errors.New("the catalog does not keep the unpartitioned spec that equality deletes need; " +
			"remove the table property " + deletesProperty)
	}
	return errConflict
}

// encodeKeys returns a Parquet file of keys, with the field ids of their columns.
func encodeKeys(key []iceberg.NestedField, keys arrow.RecordBatch) ([]byte, error) {
	schema, err := rowSchema(key)
	if err != nil {
		return nil, err
	}
	for i, column := range keys.Columns() {
		if !arrow.TypeEqual(column.DataType(), schema.Field(i).Type) {
			return nil, fmt.Errorf("the key column %q has changed its type", key[i].Name)
		}
	}
	var out bytes.Buffer
	properties := parquet.NewWriterProperties(
		parquet.WithCompression(compress.Codecs.Snappy), parquet.WithStoreDecimalAsInteger(true))
	w, err := pqarrow.NewFileWriter(schema, &out, properties, pqarrow.DefaultWriterProps())
	if err != nil {
		return nil, err
	}
	err = errors.Join(w.Write(array.NewRecordBatch(schema, keys.Columns(), keys.NumRows())), w.Close())
	return out.Bytes(), err
}

// equalityDeletesOf returns the equality delete files that the commit with a sequence number has added.
func (c *contents) equalityDeletesOf(sequence int64) (added []iceberg.DataFile) {
	for _, entries := range c.entries {
		for _, entry := range entries {
			if entry.SequenceNum() == sequence && entry.DataFile().ContentType() == iceberg.EntryContentEqDeletes {
				added = append(added, entry.DataFile())
			}
		}
	}
	return added
}
