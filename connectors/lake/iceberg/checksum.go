// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/rowsum"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// checksumCursor is the next row of a scan. All pages read one snapshot, because a compaction moves
// rows between files.
type checksumCursor struct {
	Snapshot int64
	Path     string
	Position int64
}

var errPageFull = errors.New("the page is full")

// checksumTable is sdk.Connector.Checksum.
func checksumTable(ctx context.Context, r sdk.ChecksumRequest) (page descriptor.ChecksumPage, err error) {
	s := &sink{identifier: descriptor.SplitTableName(r.Options["table"]), storage: newStorage(r.Client, nil)}
	defer s.Close()
	s.catalog, err = openCatalog(ctx, r.Client, nil, s.storage)
	if err != nil {
		return page, err
	}
	s.table, err = s.catalog.LoadTable(ctx, s.identifier)
	if _, missing := errors.AsType[missingTable](err); missing {
		return page, nil
	}
	if err != nil {
		return page, err
	}
	page.Incarnation = fmt.Sprint(s.table.Metadata().TableUUID(), s.table.Schema().ID)
	for _, name := range s.columnNames() {
		page.Columns = append(page.Columns, descriptor.ExistingColumn{Name: name})
	}
	snapshot := s.table.CurrentSnapshot()
	if snapshot == nil || r.Scan.Limit == 0 {
		return page, nil
	}

	// The first page chooses the snapshot.
	from := checksumCursor{Snapshot: snapshot.SnapshotID}
	if len(r.Scan.Cursor) > 0 {
		if err := json.Unmarshal(r.Scan.Cursor, &from); err != nil {
			return page, err
		}
	}
	page.Entries, page.Cursor, err = s.readChecksums(ctx, r.Scan, from)
	if err != nil {
		return page, fmt.Errorf("%s: %w", s.name(), err)
	}
	return page, nil
}

// readChecksums returns the entries of the live rows from a cursor on, and the next cursor. A page
// is as large as possible, because each has to read the manifests and delete files again.
func (s *sink) readChecksums(
	ctx context.Context, scan descriptor.ChecksumScan, from checksumCursor,
) (entries, cursor []byte, _ error) {
	dataFiles, err := s.filesFrom(ctx, from)
	if err != nil {
		return nil, nil, err
	}
	deletes, err := s.readEqualityDeletes(ctx)
	if err != nil {
		return nil, nil, err
	}
	// A column that the table lacks stays nil in columns.
	stored := s.table.Schema().Fields()
	var fields []iceberg.NestedField
	var scanIndexes []int
	for i, wanted := range scan.Columns {
		if at, err := findColumn(stored, wanted.Name); err == nil {
			fields = append(fields, stored[at])
			scanIndexes = append(scanIndexes, i)
		}
	}
	encoder, columns := rowsum.NewEncoder(scan), make([]arrow.Array, len(scan.Columns))
	for _, f := range dataFiles {
		if err := s.markDeleted(ctx, f, deletes); err != nil {
			return nil, nil, err
		}
		err := s.scanFile(ctx, s.table, f.DataFile, fields, func(record arrow.RecordBatch, first int64) error {
			if len(entries) >= rowsum.MaxPageBytes {
				cursor, _ = json.Marshal(checksumCursor{from.Snapshot, f.FilePath(), first}) // it cannot fail
				return errPageFull
			}
			for i, at := range scanIndexes {
				columns[at] = record.Column(i)
			}
			for row := max(from.Position-first, 0); row < record.NumRows(); row++ {
				if !f.deleted.has(first + row) {
					entries = encoder.AppendRow(entries, columns, int(row))
				}
			}
			return nil
		})
		if errors.Is(err, errPageFull) {
			break
		}
		if err != nil {
			return nil, nil, err
		}
		from.Position = 0
	}
	return entries, cursor, nil
}

// filesFrom returns the data files of a cursor's snapshot in order, starting with the cursor's own.
func (s *sink) filesFrom(ctx context.Context, from checksumCursor) (dataFiles []*dataFile, _ error) {
	snapshot := s.table.SnapshotByID(from.Snapshot)
	if snapshot == nil {
		return nil, errors.New("its snapshot has expired during the scan; keep snapshots for longer")
	}
	if err := s.contents.load(ctx, s.storage, snapshot); err != nil {
		return nil, err
	}
	for path, f := range s.contents.data {
		if path >= from.Path {
			dataFiles = append(dataFiles, f)
		}
	}
	sortByPath(dataFiles)
	return dataFiles, nil
}
