// SPDX-License-Identifier: Apache-2.0

package filequery

import (
	"context"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/operator/ingestor"
)

// aheadBatches is how far a sourceStream reads ahead.
const aheadBatches = 16

// A sourceStream runs a reader on its own goroutine, so that decoding and the query use different cores.
type sourceStream struct {
	// batches is closed when the reader is. err is valid from then on.
	batches chan arrow.RecordBatch
	err     error
	stop    context.CancelFunc
}

// newSourceStream takes ownership of a reader. It adds the rows that it reads to rowsRead.
func newSourceStream(ctx context.Context, reader *ingestor.Reader, rowsRead *atomic.Uint64) *sourceStream {
	s := &sourceStream{batches: make(chan arrow.RecordBatch, aheadBatches)}
	ctx, s.stop = context.WithCancel(ctx)
	go func() {
		defer close(s.batches)
		defer reader.Close()
		bench := newWorkbench()
		for {
			var rows arrow.RecordBatch
			rows, s.err = reader.Next(ctx, bench)
			if rows == nil {
				return
			}
			rowsRead.Add(uint64(rows.NumRows()))
			s.batches <- rows
		}
	}()
	return s
}

// next returns at least one row, or nil at the end and after an error.
func (s *sourceStream) next() (arrow.RecordBatch, error) {
	if rows, ok := <-s.batches; ok {
		return rows, nil
	}
	return nil, s.err
}

// close returns when the reader is closed. It may be called again.
func (s *sourceStream) close() {
	s.stop()
	for range s.batches {
	}
}
