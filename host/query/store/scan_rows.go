// SPDX-License-Identifier: Apache-2.0

package store

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// scanRows implements query.Rows. Its sources take turns, so that all owners work at once.
type scanRows struct {
	// snapshot is nil for a restore point.
	snapshot *snapshot
	relation ident.Name
	err      error
	// returned counts the rows so far.
	returned int64

	// While prefetcher is not nil, the fields after it belong to its goroutine.
	prefetcher *prefetcher
	sources    []source
	memory     scanMemory
	turn       int
}

// prefetchAfterRows is the number of rows after which a scan continues on another core. A smaller scan would gain
// less than that costs.
const prefetchAfterRows = 1 << 15

func (r *scanRows) Next(ctx context.Context) (arrow.RecordBatch, error) {
	for r.prefetcher != nil || len(r.sources) > 0 {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		p, err := r.nextPage(ctx)
		if r.snapshot != nil && r.snapshot.expired() {
			err = errSnapshotOld
		}
		if err != nil {
			r.err = explain(r.relation, err)
			r.Close()
			break
		}
		if p.rows == nil {
			continue
		}
		wasSmall := r.returned < prefetchAfterRows
		r.returned += p.rows.NumRows()
		if wasSmall && r.returned >= prefetchAfterRows && !p.last {
			r.prefetcher = startPrefetcher(r.memory.open(ctx), p, r.readPage)
		}
		return p.rows, nil
	}
	return nil, cmp.Or(r.err, io.EOF)
}

// nextPage returns a page from the prefetcher if there is one, and otherwise reads it. The page may be empty.
func (r *scanRows) nextPage(ctx context.Context) (page, error) {
	if r.prefetcher == nil {
		return r.readPage(ctx)
	}
	p, err := r.prefetcher.next(ctx)
	if errors.Is(err, errPrefetchEnded) {
		r.stopPrefetcher()
		return page{}, nil
	}
	return p, err
}

// readPage reads from the source whose turn it is. The page is the last only if all sources have ended.
func (r *scanRows) readPage(ctx context.Context) (page, error) {
	r.turn = (r.turn + 1) % len(r.sources)
	p, err := r.sources[r.turn].next(ctx)
	if err == nil && p.last {
		r.sources[r.turn].close()
		r.sources = slices.Delete(r.sources, r.turn, r.turn+1)
		p.last = len(r.sources) == 0
	}
	return p, err
}

func (r *scanRows) stopPrefetcher() {
	if r.prefetcher != nil {
		r.prefetcher.stop()
		r.prefetcher = nil
	}
}

func (r *scanRows) Close() {
	r.stopPrefetcher()
	closeAll(r.sources)
	r.sources = nil
	r.memory.close()
}
