// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"slices"
)

// COPY is several times faster than an upsert, but fails if a key exists. A large chunk of an updating view
// tries it if its rows seem new, as those of a snapshot are.

const (
	// minBulkRows is the size of the smallest such chunk. It exceeds firstChunk, so an upsert has shown by
	// then that the key is unique. sampledKeys is how many of its keys are looked up first.
	minBulkRows, sampledKeys = 256, 16
	// maxBulkPause bounds the chunks that are upserted between two attempts.
	maxBulkPause = 1024
)

// bulkLoader is what a sink remembers of its attempts.
type bulkLoader struct {
	writer writer
	// pause is the number of chunks to skip. It doubles with each failure in a row, from lastPause.
	pause, lastPause int
}

// copyPlan returns the plan that writes columns with COPY.
func (t *target) copyPlan(columns []column) *plan {
	p := &plan{columns: columns, copies: true, sql: "COPY " + t.into + " FROM STDIN"}
	p.binary = !slices.ContainsFunc(columns, column.parsedInCopy)
	if p.binary {
		p.sql += " (FORMAT binary)"
	}
	return p
}

// bulkLoad reports whether it has inserted the rows. If not, the table is unchanged.
func (t *transaction) bulkLoad(ctx context.Context, rows []int32) (loaded bool, err error) {
	b := &t.bulk
	if t.plan.bulk == nil || len(rows) < minBulkRows {
		return false, nil
	}
	if b.pause > 0 {
		b.pause--
		return false, nil
	}
	sample := make([]int32, sampledKeys)
	for i := range sample {
		sample[i] = rows[i*(len(rows)-1)/(sampledKeys-1)]
	}
	found := t.conn.ExecParams(ctx, t.plan.findSQL, t.keyArrays(sample), nil, []int16{1}, nil).Read()
	if found.Err != nil || found.CommandTag.RowsAffected() > 0 {
		return false, found.Err
	}
	if err = t.exec(ctx, "SAVEPOINT bulk"); err != nil {
		return false, err
	}
	b.writer.bind(t.plan.bulk, t.payloads)
	defer b.writer.release()
	err = b.writer.write(ctx, t.conn, rows, nil)
	switch {
	case err == nil:
		b.lastPause = 0
		return true, t.exec(ctx, "RELEASE bulk")
	case rowError(err):
		b.lastPause = min(2*b.lastPause+1, maxBulkPause)
		b.pause = b.lastPause
		return false, t.exec(ctx, "ROLLBACK TO bulk; RELEASE bulk")
	}
	return false, err
}
