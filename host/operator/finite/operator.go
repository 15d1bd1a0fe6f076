// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"context"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// An Operator computes what the machine of a node would, for a finite input. It gets one whole input after the
// other, and a join stores the one that it gets first. Each call of Add or End is followed by calls of Next,
// until that returns nil:
//
//	Add(1, a) Next Add(1, b) Next End(1) Next Add(0, c) Next Next Next End(0) Next
//
// An operator may hold a few batches back, and return their results or errors after a later Add or End.
//
// Any error is final. It is a *RowError, ErrTooLarge, stateful.ErrStepTooLarge, or that of the Host or the context.
// An Operator is not safe for concurrent use.
type Operator interface {
	// Add passes at least one row to the input with an index. The operator may keep the columns.
	Add(ctx context.Context, input int, rows arrow.RecordBatch) error
	// End declares that an input has no more rows.
	End(ctx context.Context, input int) error
	// Next does a bounded amount of work. It returns nil if the operator needs input or, once all inputs have
	// ended, has returned everything. A result is final, has the columns of a machine's result, and may be empty.
	Next() (*stateful.Result, error)
}

// A Host runs an Operator. It is called only on the goroutine that calls the operator.
type Host interface {
	// BeginRows returns a workbench for so many rows. The operator ends that work before it returns.
	BeginRows(rows int) *runtime.Workbench
	// ResizeState sets the estimated bytes of the operator's state, usually before that grows. Dividing the input
	// by its key would reduce them. After an error, the operator fails without allocating.
	ResizeState(bytes int64) error
	// ResizeBuffers is like ResizeState for memory that dividing the input would not reduce: the rows that a window
	// function reads for one result, and the batches that wait for their lookups.
	ResizeBuffers(bytes int64) error
}

// A RowError reports the failure of a row or a group, which a machine would pass to its error policy.
type RowError struct{ Failure runtime.Failure }

func (e *RowError) Error() string { return e.Failure.Reason }

// ErrTooLarge means that the state exceeds what 32-bit offsets can address. The caller must divide the input.
var ErrTooLarge = errors.New("the state of an operator is too large for one partition")

// A Constructor makes an Operator without input. Ranking, Grouping and Join return one for a plan.
type Constructor func(Host) Operator

// A result ends at either bound.
const (
	resultRows  = 4096
	resultBytes = 512 << 10
)

// fittingRows returns how many of the rows [from, to) of some columns fit in one result. That is at least one.
func fittingRows(columns []arrow.Array, from, to int) int {
	rows := min(to-from, resultRows)
	for rows > 1 && bytesOf(columns, from, from+rows) > resultBytes {
		rows /= 2
	}
	return rows
}

var ones = slices.Repeat([]int64{1}, resultRows)

// newResult returns a result whose expr.RecordInput has the given columns, and then the weight 1.
func newResult(rows int, columns ...[]arrow.Array) *stateful.Result {
	result := &stateful.Result{Rows: rows}
	weights := columnOf(arrow.PrimitiveTypes.Int64, ones[:rows])
	result.Columns[expr.RecordInput] = append(slices.Concat(columns...), weights)
	return result
}
