// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/heap"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/storage/extsort"
)

const (
	// nodeHeapShare is the fraction of the heap that all queries may keep together.
	nodeHeapShare = 3
	// smallQueryBytes is what a query may keep even if the others have used that up.
	smallQueryBytes = 1 << 20
	// maxSpilledBytes is what all queries of a node may move to disk together.
	maxSpilledBytes = 16 << 30
)

func (r *run) memoryLimit() int64 { return cmp.Or(r.plan.executor.MemoryLimit, DefaultMemoryLimit) }

// reserve accounts for more memory that the query keeps between batches. Closing the query releases it.
func (r *run) reserve(bytes int64) error {
	r.held += bytes
	r.plan.executor.held.Add(bytes)
	if bytes <= 0 {
		return nil
	}
	r.profile.noteUsage(&r.attempt)
	err := r.checkMemory()
	if err != nil && r.activeSort != nil && r.activeSort.reserved >= minRunBytes {
		if err := r.activeSort.spill(); err != nil {
			return err
		}
		err = r.checkMemory()
	}
	if err != nil {
		for _, shared := range r.spools {
			if err := shared.spill(); err != nil {
				return err
			}
		}
		err = r.checkMemory()
	}
	r.outOfMemory = err != nil
	return err
}

// checkMemory fails if the query, or all queries of the node together, keep too much.
func (r *run) checkMemory() error {
	const hint = "select fewer rows or columns, or create a view for the query"
	all := r.plan.executor.held.Load()
	switch {
	case r.held-r.queued > r.memoryLimit():
		return query.NewError(fault.QueryMemory,
			fmt.Sprintf("the query needs more than %.4g MiB, the limit of --query-memory", float64(r.memoryLimit())/(1<<20)),
			hint)
	case r.held > smallQueryBytes && all > heap.Limit()/nodeHeapShare:
		return query.NewError(fault.QueryMemory,
			fmt.Sprintf("the queries on this node need more than %d MiB together", heap.Limit()/nodeHeapShare>>20),
			"try again later, "+hint)
	}
	return nil
}

func (r *run) release(bytes int64) {
	r.held -= bytes
	r.plan.executor.held.Add(-bytes)
}

// reserveDisk accounts for rows that the query is about to spill. Closing the query releases them.
func (r *run) reserveDisk(bytes int64) error {
	r.spilledBytes += bytes
	r.profile.noteUsage(&r.attempt)
	all := r.plan.executor.spilled.Add(bytes)
	if all <= maxSpilledBytes {
		return nil
	}
	return query.NewError(fault.QueryMemory,
		fmt.Sprintf("the queries on this node need more than %d GiB of temporary files", maxSpilledBytes>>30),
		"select fewer rows or columns, and check the conditions of joins")
}

func (r *run) releaseDisk(bytes int64) {
	r.spilledBytes -= bytes
	r.plan.executor.spilled.Add(-bytes)
}

// spillError converts an error of a temporary file. It returns nil and io.EOF unchanged.
func spillError(err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return query.NewError(extsort.ErrorCode(err), "the query does not fit in memory: "+err.Error(),
		"select fewer rows, raise --query-memory, or give the node a writable TMPDIR with enough space")
}

func batchBytes(rows arrow.RecordBatch) int64 {
	const columnOverhead = 256
	return batch.Piece{Record: rows}.Bytes() + columnOverhead*(rows.NumCols()+1)
}

// An evaluator is the working memory of a query's expressions, and their expr.Meter. Queries reuse it.
type evaluator struct {
	run     *run
	scratch *expr.Scratch
	bench   *runtime.Workbench
	// reservation is nil unless the current evaluation is large.
	reservation *budget.ReaderMeter
}

// bench returns the workbench of all cursors. One must be done with it before it reads an input.
func (r *run) bench() *runtime.Workbench {
	if r.evaluator != nil {
		return r.evaluator.bench
	}
	e, _ := r.plan.executor.evaluators.Get().(*evaluator)
	if e == nil {
		e = new(evaluator)
		e.scratch = expr.NewMeteredScratch(e)
		e.bench = runtime.NewWorkbench(e.scratch, memory.DefaultAllocator, func(b []byte) { _, _ = rand.Read(b) })
	}
	e.run, r.evaluator = r, e
	e.scratch.SetArguments(r.arguments)
	return e.bench
}

// recycleEvaluator must not be called after an error, which may have left an evaluation unfinished.
func (r *run) recycleEvaluator() {
	if e := r.evaluator; e != nil && !e.scratch.Interrupted() {
		e.bench.End()
		e.scratch.SetArguments(nil)
		e.run = nil
		r.plan.executor.evaluators.Put(e)
	}
}

func (e *evaluator) HeapLimit() int64     { return heap.Limit() }
func (e *evaluator) AdmitLargeRows() bool { return true }
func (e *evaluator) Continue() bool       { return e.run.ctx.Err() == nil }

func (e *evaluator) Reserve(bytes int, wait bool) bool {
	shared := e.run.plan.executor.Budget
	if shared == nil {
		return true
	}
	meter := e.reservation
	if meter == nil {
		meter = shared.NewReaderMeter(e.run.ctx)
	}
	if !meter.Reserve(bytes, wait) {
		return false
	}
	e.reservation = meter
	return true
}

func (e *evaluator) Release() {
	if e.reservation != nil {
		e.reservation.Release()
		e.reservation = nil
	}
}
