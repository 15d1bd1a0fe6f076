// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"context"
	"errors"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/finite"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/query"
)

// A finiteDriver does the work of an operatorCursor with a finite.Operator instead of a machine. It is the
// finite.Host of that operator.
type finiteDriver struct {
	*operatorCursor
	// operator is nil once it has finished.
	operator finite.Operator
	// bufferBytes and resultBytes are reserved as buffers.
	bufferBytes, resultBytes int64
}

func (c *operatorCursor) newFiniteDriver() *finiteDriver {
	d := &finiteDriver{operatorCursor: c}
	d.operator = c.plan.newFinite(d)
	return d
}

func (d *finiteDriver) next() (arrow.RecordBatch, error) {
	for d.operator != nil {
		rows, err := d.step()
		if err := cmp.Or(context.Cause(d.run.ctx), d.run.interruption, d.convertError(err)); err != nil {
			return nil, err
		}
		if rows != nil {
			return rows, nil
		}
	}
	return nil, nil
}

// step takes a result from the operator. If that has none, it passes it more input or ends it. It returns the
// rows of the stage, or nil.
func (d *finiteDriver) step() (arrow.RecordBatch, error) {
	result, err := d.operator.Next()
	switch {
	case err != nil || d.run.interruption != nil:
		return nil, err
	case result == nil && len(d.unread) == 0:
		d.operator = nil
		return nil, cmp.Or(d.ResizeState(0), d.ResizeBuffers(0), d.run.resizeBuffer(&d.resultBytes, 0))
	case result == nil:
		return nil, d.readInput()
	case result.Rows == 0:
		return nil, nil
	}
	if err := d.run.resizeBuffer(&d.resultBytes, resultBytes(result)); err != nil {
		return nil, err
	}
	return d.construct(result)
}

func (d *finiteDriver) readInput() error {
	input := d.unread[0]
	rows, err := d.run.pull(d.inputs[input])
	if err != nil {
		return err
	}
	if rows != nil {
		return d.operator.Add(d.run.ctx, input, rows)
	}
	d.unread = d.unread[1:]
	return d.operator.End(d.run.ctx, input)
}

// convertError returns the error of the query for one of the operator, or nil.
func (d *finiteDriver) convertError(err error) error {
	if failed, ok := errors.AsType[*finite.RowError](err); ok {
		return d.rowError([]runtime.Failure{failed.Failure})
	}
	if errors.Is(err, finite.ErrTooLarge) {
		d.run.outOfMemory = true
		return query.NewError(fault.QueryMemory, err.Error(), "lower --query-memory, so that the query spills earlier")
	}
	return stepError(err)
}

// BeginRows implements finite.Host.
func (d *finiteDriver) BeginRows(rows int) *runtime.Workbench {
	bench := d.run.bench()
	bench.BeginRows(rows, nil, d.run.now)
	return bench
}

// ResizeState implements finite.Host.
func (d *finiteDriver) ResizeState(bytes int64) error {
	growth := bytes - d.stateBytes
	d.stateBytes = bytes
	d.run.profile.noteState(d.stage, bytes)
	return d.run.reserve(growth)
}

// ResizeBuffers implements finite.Host.
func (d *finiteDriver) ResizeBuffers(bytes int64) error {
	return d.run.resizeBuffer(&d.bufferBytes, bytes)
}
