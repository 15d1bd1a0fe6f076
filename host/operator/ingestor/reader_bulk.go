// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"context"
	"errors"
	"runtime"

	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
)

// The credit of a bulk reader's source.
const (
	bulkWindow  = 1 << 18
	bulkBatches = 16
)

// ErrIrregularInput means that an ingestor would report something about the input of a bulk reader: a skipped
// row, a value that becomes null, a missing field, an unread file or a failing source.
var ErrIrregularInput = errors.New("the input has something to report")

// OpenBulkReader is OpenReader for a caller that reads a large table to its end. The reader decodes on all cores,
// and fails with ErrIrregularInput where another would call a hook. joinKeys is a condition on the decoded rows
// that holds for all that the caller needs, and may be zero.
func OpenBulkReader(
	ctx context.Context, sources connector.Sources, plan *model.Ingestor, now vtime.Logical, joinKeys bounds.Condition,
) (*Reader, error) {
	cores := runtime.GOMAXPROCS(0)
	bulk := &bulkState{idle: make(chan int, cores)}
	for index := range cores {
		bulk.idle <- index
	}
	r := newReader(plan, now, ReaderHooks{
		Skip:    func(string) error { return ErrIrregularInput },
		Missing: func([]string, string) { bulk.lacksFields = true },
	})
	r.bulk = bulk
	i := r.g.i
	i.joinKeys, i.decoders = joinKeys, i.newDecoderPool(cores)

	source := r.sourcePlan()
	source.CreditRows, source.MaxCreditRows = bulkWindow, bulkWindow
	source.CreditBatches, source.CreditBytes = bulkBatches, maxCreditBytes
	return r.open(ctx, sources, source)
}

// bulkState is what a bulk reader has beside the fields of any Reader.
type bulkState struct {
	// idle has the indexes of the decoders of the pool that no job is using.
	idle chan int
	// lacksFields is set once the layout of some input has lacked a field.
	lacksFields bool
}

// startDecoding runs a job on a new goroutine, which closes the result at its end.
func (b *bulkState) startDecoding(job *decodeJob) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		index := <-b.idle
		job.decode(job.pool.at(index))
		b.idle <- index
	}()
	return done
}

// reportsProblem reports whether an ingestor would log a notice, or show it in its summary.
func reportsProblem(n connector.Notice) bool {
	for _, reason := range n.Unread {
		if reason != "" {
			return true
		}
	}
	return n.Incomplete || n.Dropped > 0 || len(n.Gaps) > 0 || n.Transient != nil && *n.Transient != ""
}

// A waitingBatch is a batch that a Reader has received.
type waitingBatch struct {
	queued
	// decoded is nil unless the batch has a decodeJob. It is closed when that has ended.
	decoded <-chan struct{}
}

func (b *waitingBatch) awaitDecoding() {
	if b.decoded != nil {
		<-b.decoded
	}
}

// release must follow awaitDecoding.
func (b *waitingBatch) release() {
	if b.ahead != nil {
		b.ahead.release()
	}
	b.batch.Release()
}
