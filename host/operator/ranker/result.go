// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"errors"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// resultRow builds the computed fields of a result, as a row of rowcodec.
type resultRow struct {
	// row is what the next value is appended to. It ends after the values so far.
	row    []byte
	fields int
	// err is the first failure. The result is then reported instead of emitted.
	err error
}

// reset starts a row with so many fields.
func (r *resultRow) reset(fields int) {
	r.row = r.row[:0]
	for range (fields + 7) / 8 {
		r.row = append(r.row, 0)
	}
	r.fields, r.err = 0, nil
}

// add takes r.row with the next value appended, or unchanged for a null.
func (r *resultRow) add(extended []byte, err error) {
	if len(extended) == len(r.row) {
		extended[r.fields/8] |= 1 << (r.fields % 8)
	}
	r.row = extended
	r.fields++
	if r.err == nil {
		r.err = err
	}
}

// An argumentError says why a call rejects an argument of a row.
type argumentError string

func (e argumentError) Error() string { return string(e) }

// emitResult emits the insertion of a row with m.result, or reports the failure of that.
func (m *machine) emitResult(s *stateful.Step, b keyed.Branch, eventTime int64, fields []byte) {
	err := m.result.err
	switch {
	case err == nil:
		m.out.Add(s, b, eventTime, 1, fields, m.result.row)
	case errors.Is(err, rowcodec.ErrMalformed):
		s.Err = err
	default:
		m.report(s, b, eventTime, fields, callFailure(err))
	}
}

// callFailure converts the error of a window function.
func callFailure(err error) runtime.Failure {
	if errors.As(err, new(argumentError)) {
		return failure(0, "over", expr.InvalidArgument, err.Error())
	}
	return failure(0, opAggregate, expr.Overflow, err.Error())
}

// report sends a stored row to the error policy.
func (m *machine) report(s *stateful.Step, b keyed.Branch, eventTime int64, fields []byte, f runtime.Failure) {
	m.out.FailNext(f)
	m.out.Add(s, b, eventTime, 1, fields, nil)
}
