// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"context"
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/google/uuid"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// maxRewriteBackoffDoublings limits the wait before a failed rewrite is tried again, to about 17 hours.
const maxRewriteBackoffDoublings = 10

// compact makes the next compaction of t, and reports whether another may be due. It needs the
// table's lock. Any other commit to t makes it conflict, because that may have deleted one of the
// rewritten rows.
func (s *sink) compact(ctx context.Context, t *table.Table) (again bool, err error) {
	if err := s.contents.load(ctx, s.storage, t.CurrentSnapshot()); err != nil {
		return false, err
	}
	s.report(filesLeftAlone, s.contents.whyLeftAlone())
	plan := planCompaction(&s.contents, t.Metadata().DefaultPartitionSpec(), osclock.UTC().NS())
	if len(plan.removed) == 0 {
		return false, nil
	}
	var added []iceberg.DataFile
	for _, group := range plan.groups {
		written, suspects, err := s.rewrite(ctx, t, group)
		added = append(added, written...)
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		if err != nil {
			// The next plan leaves these files out, so that they do not block the others.
			s.postponeRewrite(suspects, err)
			s.deleteUncommitted(ctx, t, pathsOf(added))
			return true, nil
		}
	}
	deletes, err := s.writeDeletes(ctx, t, plan.redeleted, func(f *dataFile) []int64 { return f.deleted.positions() })
	added = append(added, deletes...)
	if err != nil {
		s.deleteUncommitted(ctx, t, pathsOf(added))
		return false, err
	}
	_, err = s.commitChange(ctx, t, fileChange{
		id: uuid.NewString(), operation: table.OpReplace, added: added, removed: plan.removed, singleUse: added,
	})
	return err == nil, err
}

// postponeRewrite keeps files out of compactions for a time that doubles with each failure.
func (s *sink) postponeRewrite(files []*dataFile, cause error) {
	for _, f := range files {
		wait := maintenanceBackoff << min(f.failedRewrites, maxRewriteBackoffDoublings)
		f.rewriteAfter = osclock.UTC().NS() + int64(wait)
		f.failedRewrites++
		f.rewriteError = cause
	}
	s.warn("cannot compact some data files; leaving them as they are", cause)
}

var errWriterStopped = errors.New("the writer has stopped")

// rewrite copies the live rows of some data files of one partition, and verifies the copy. After an
// error, suspects has the files that may have caused it, and written must not be committed.
func (s *sink) rewrite(
	ctx context.Context, t *table.Table, group []*dataFile,
) (written []iceberg.DataFile, suspects []*dataFile, _ error) {
	schema, err := rowSchema(t.Schema().Fields())
	if err != nil {
		return nil, group, err
	}
	var rows int64
	for _, f := range group {
		rows += f.Count() - f.deletedRows
	}

	// The writer pulls the live rows of one file after another.
	var copied rowDigest
	suspects = group
	records := func(yield func(arrow.RecordBatch, error) bool) {
		for _, f := range group {
			err := s.scanWholeFile(ctx, t, f.DataFile, func(record arrow.RecordBatch, first int64) error {
				live := tabulate(int(record.NumRows()), func(row int) bool { return !f.deleted.has(first + int64(row)) })
				record, err := filterRows(ctx, record, live)
				if record == nil {
					return err
				}
				copied.add(record)
				if !yield(record, nil) {
					return errWriterStopped
				}
				return nil
			})
			if err != nil && !errors.Is(err, errWriterStopped) {
				suspects = []*dataFile{f}
				yield(nil, err)
			}
			if err != nil {
				return
			}
		}
	}
	written, err = s.writeDataFiles(ctx, t, schema, records, rows, table.WithClusteredWrite())
	if err == nil {
		err = s.verifyCopy(ctx, t, written, group[0], copied)
	}
	return written, suspects, err
}

// verifyCopy reads new data files back. They must have the wanted rows, and the partition of source.
// The writer computes the partition from the rows, so another one means that the rows of a source
// file contradict its manifest, and that readers may differ on their values.
func (s *sink) verifyCopy(
	ctx context.Context, t *table.Table, written []iceberg.DataFile, source *dataFile, want rowDigest,
) error {
	var stored rowDigest
	for _, f := range written {
		if partitionOf(f) != source.partition {
			return fmt.Errorf("the partition of data file %s has rows that belong to another", source.FilePath())
		}
		err := s.scanWholeFile(ctx, t, f, func(record arrow.RecordBatch, _ int64) error {
			stored.add(record)
			return nil
		})
		if err != nil {
			return err
		}
	}
	if stored != want {
		return fmt.Errorf("the copy of data file %s does not have the same rows", source.FilePath())
	}
	return nil
}

func pathsOf(files []iceberg.DataFile) []string {
	return tabulate(len(files), func(i int) string { return files[i].FilePath() })
}
