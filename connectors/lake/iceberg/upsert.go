// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"golang.org/x/sync/errgroup"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// A commit of keyed rows deletes every live row with one of its keys by position, and adds the new rows, in
// one snapshot. It finds the old rows by scanning the key columns of the snapshot that it is based on, so it
// needs no index, tolerates other writers, and can be repeated. A table can ask for equality deletes instead.

// scanConcurrency is the number of data files whose keys one commit reads at a time.
const scanConcurrency = 4

// upsert is the changed keys of a commit.
type upsert struct {
	// changed has a row for each change. Both it and keys are nil if there is none.
	changed arrow.RecordBatch
	keys    *keySet
	// matches has the positions of those keys, deleted or not, by the path of each scanned data file. After a
	// conflict or a timeout, only the other files are scanned.
	matches map[string][]int64
}

func newUpsert(keys []arrow.RecordBatch) (u *upsert, last []bool, err error) {
	u = &upsert{matches: map[string][]int64{}}
	all, err := concatenate(keys)
	if all != nil {
		u.changed = all
		u.keys, last = newKeySet(all)
	}
	return u, last, err
}

// isBulk reports whether so many keys change that more commits probably follow at once. u may be nil.
func (u *upsert) isBulk() bool {
	const bulkKeys = 1 << 13
	return u != nil && u.keys != nil && len(u.keys.hashes) >= bulkKeys
}

// mayReplaceRowsOf reports whether a data file may have a live row with one of the keys.
func (u *upsert) mayReplaceRowsOf(f *dataFile, key []iceberg.NestedField) bool {
	return u.keys != nil && f.deletedRows < f.Count() && u.keys.mayMatch(f, key)
}

// keyFields returns the columns of t that hold the key.
func (s *sink) keyFields(t *table.Table) (key []iceberg.NestedField, _ error) {
	if version := t.Metadata().Version(); version != 2 {
		return nil, fmt.Errorf("it has format version %d, but updates and deletes need 2; "+
			"use a table with 'format-version' = '2'", version)
	}
	columns := t.Schema().Fields()
	for _, i := range s.schema.Key {
		at, err := findColumn(columns, s.schema.Columns[i].Name)
		if err != nil {
			return nil, err
		}
		key = append(key, columns[at])
	}
	return key, nil
}

// reduceChanges returns the keys of the staged changes, and the rows that remain after all of them.
func (s *sink) reduceChanges(ctx context.Context) (u *upsert, rows []arrow.RecordBatch, err error) {
	keys := tabulate(len(s.records), func(i int) arrow.RecordBatch { return project(s.records[i], s.schema.Key) })
	u, remains, err := newUpsert(keys)
	if err != nil {
		return nil, nil, err
	}
	for row, deleted := range s.deleted {
		remains[row] = remains[row] && !deleted
	}
	for _, record := range s.records {
		n := record.NumRows()
		record, err = filterRows(ctx, record, remains[:n])
		if err != nil {
			return nil, nil, err
		}
		if record != nil {
			rows = append(rows, record)
		}
		remains = remains[n:]
	}
	return u, rows, nil
}

// commitUpsert commits c on top of t. It returns errConflict if t is no longer current.
func (s *sink) commitUpsert(ctx context.Context, t *table.Table, c *commit) error {
	began := osclock.Mono()
	key, err := s.keyFields(t)
	if err != nil {
		return err
	}
	if err := s.contents.load(ctx, s.storage, t.CurrentSnapshot()); err != nil {
		return err
	}
	deletes, err := s.deleteOldRows(ctx, t, key, c.upsert)
	if err != nil {
		return err
	}
	change := fileChange{id: c.ID, operation: table.OpOverwrite, added: slices.Concat(c.files, deletes), singleUse: deletes}
	if len(deletes) == 0 {
		change.operation = table.OpAppend
	} else if len(c.files) == 0 {
		change.operation = table.OpDelete
	}
	s.searchTime = osclock.Mono().Sub(began)
	return s.commitWithToken(ctx, t, c, change)
}

// deleteOldRows writes the delete files for the rows of s.contents that have one of the keys of u.
func (s *sink) deleteOldRows(
	ctx context.Context, t *table.Table, key []iceberg.NestedField, u *upsert,
) ([]iceberg.DataFile, error) {
	byEquality, err := usesEqualityDeletes(t)
	if err != nil {
		return nil, err
	}
	if byEquality && len(key) > 0 { // the empty key matches all rows, and finds them without reading a file
		return s.writeEqualityDeletes(ctx, t, key, u)
	}
	targets, err := s.findOldRows(ctx, t, key, u)
	if err != nil {
		return nil, fmt.Errorf("%w; if this lasts, %s", err, equalityAdvice)
	}
	return s.writeDeletes(ctx, t, targets, func(f *dataFile) []int64 {
		return slices.DeleteFunc(slices.Clone(u.matches[f.FilePath()]), f.deleted.has)
	})
}

// findOldRows completes u.matches for s.contents, and returns the data files that have a match.
func (s *sink) findOldRows(
	ctx context.Context, t *table.Table, key []iceberg.NestedField, u *upsert,
) (targets []*dataFile, _ error) {
	var candidates []*dataFile
	for path, f := range s.contents.data {
		_, scanned := u.matches[path]
		if !scanned && u.mayReplaceRowsOf(f, key) {
			candidates = append(candidates, f)
		}
	}
	var mu sync.Mutex
	scans, ctx := errgroup.WithContext(ctx)
	scans.SetLimit(scanConcurrency)
	for _, f := range candidates {
		scans.Go(func() error {
			var positions []int64
			err := s.scanFile(ctx, t, f.DataFile, key, func(keys arrow.RecordBatch, first int64) error {
				batch := newKeyBatch(keys)
				positions = u.keys.appendMatches(positions, &batch, first)
				return nil
			})
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				u.matches[f.FilePath()] = positions
			}
			return err
		})
	}
	err := scans.Wait()
	for path, f := range s.contents.data {
		if len(u.matches[path]) > 0 {
			targets = append(targets, f)
		}
	}
	return targets, err
}

// recoverUpsert reads the keys of a commit that the catalog has lost: those of the rows that its snapshot
// added or deleted. The positions themselves may be outdated.
func (s *sink) recoverUpsert(ctx context.Context, t *table.Table, c *commit) (*upsert, error) {
	key, err := s.keyFields(t)
	if err != nil {
		return nil, err
	}
	var lost contents
	from := files{ctx, s.storage}
	if err := lost.readManifests(from, &table.Snapshot{ManifestList: c.ManifestList}); err != nil {
		return nil, err
	}
	lost.indexFiles()
	for _, d := range lost.deletes {
		if d.sequence != c.Sequence {
			continue
		}
		if err := lost.applyDeletes(from, d); err != nil {
			return nil, err
		}
	}
	var keys []arrow.RecordBatch
	for _, f := range lost.data {
		added := f.sequence == c.Sequence
		if !added && f.deletedRows == 0 {
			continue
		}
		err := s.scanFile(ctx, t, f.DataFile, key, func(record arrow.RecordBatch, first int64) error {
			changed := tabulate(int(record.NumRows()), func(row int) bool { return added || f.deleted.has(first+int64(row)) })
			record, err := filterRows(ctx, record, changed)
			if record != nil {
				keys = append(keys, record)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	for _, deletes := range lost.equalityDeletesOf(c.Sequence) {
		err := s.scanFile(ctx, t, deletes, key, func(record arrow.RecordBatch, _ int64) error {
			keys = append(keys, record)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	u, _, err := newUpsert(keys)
	return u, err
}
