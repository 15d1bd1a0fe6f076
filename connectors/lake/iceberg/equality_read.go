// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
)

// deletedKeys has the equality deletes with the same columns and partition.
type deletedKeys struct {
	columns []iceberg.NestedField
	// global means that they apply to all partitions, and not only to partition.
	global    bool
	partition string
	// sequences has the sequence number of the latest delete of each key.
	sequences map[string]int64
}

// readEqualityDeletes reads all equality deletes of s.contents into memory.
func (s *sink) readEqualityDeletes(ctx context.Context) ([]*deletedKeys, error) {
	groups := map[string]*deletedKeys{}
	entries, _ := s.contents.newestEntries()
	for path, entry := range entries {
		file := entry.DataFile()
		if s.contents.data[path] != nil || s.contents.deletes[path] != nil {
			continue
		}
		name := fmt.Sprint(file.EqualityFieldIDs(), partitionOf(file))
		if groups[name] == nil {
			groups[name] = s.newDeletedKeys(file)
		}
		group := groups[name]
		if group == nil {
			return nil, fmt.Errorf("its delete file %s cannot be applied; compact the table with another engine", path)
		}
		err := s.scanKeys(ctx, file, group.columns, func(key []byte, _ int64) {
			group.sequences[string(key)] = max(group.sequences[string(key)], entry.SequenceNum())
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.Collect(maps.Values(groups)), nil
}

// newDeletedKeys returns an empty group for a file, or nil unless that deletes by top-level columns.
func (s *sink) newDeletedKeys(file iceberg.DataFile) *deletedKeys {
	ids := file.EqualityFieldIDs()
	columns := slices.DeleteFunc(slices.Clone(s.table.Schema().Fields()), func(f iceberg.NestedField) bool {
		return !slices.Contains(ids, f.ID)
	})
	if len(ids) == 0 || len(columns) < len(ids) {
		return nil
	}
	return &deletedKeys{columns, len(file.Partition()) == 0, partitionOf(file), map[string]int64{}}
}

// markDeleted adds to f.deleted the rows whose keys a later commit has deleted.
func (s *sink) markDeleted(ctx context.Context, f *dataFile, groups []*deletedKeys) error {
	for _, group := range groups {
		if !group.global && group.partition != f.partition {
			continue
		}
		if f.deleted == nil {
			f.deleted = newBitmap(f.Count())
		}
		err := s.scanKeys(ctx, f.DataFile, group.columns, func(key []byte, position int64) {
			if group.sequences[string(key)] > f.sequence {
				f.deleted.set(position)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// scanKeys calls visit with an encoding of some columns of each row, which is valid only during the call.
func (s *sink) scanKeys(
	ctx context.Context, file iceberg.DataFile, columns []iceberg.NestedField, visit func(key []byte, position int64),
) error {
	encoder := rowsum.NewEncoder(descriptor.ChecksumScan{
		Columns: make([]descriptor.SourceColumn, len(columns)), Key: tabulate(len(columns), func(i int) int { return i }),
	})
	var key []byte
	return s.scanFile(ctx, s.table, file, columns, func(record arrow.RecordBatch, first int64) error {
		for row := range record.NumRows() {
			key = encoder.AppendRow(key[:0], record.Columns(), int(row))
			visit(key, first+row)
		}
		return nil
	})
}
