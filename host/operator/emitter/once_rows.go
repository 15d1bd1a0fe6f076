// SPDX-License-Identifier: Apache-2.0

package emitter

import (
	"errors"
	"slices"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

var errFirstDelivery = errors.New("an earlier delivery of the row was not written")

// rowCopies are further deliveries of rows that are not committed yet.
type rowCopies struct {
	input   int
	lineage lineage.Lineage
	origins []origin.Origin
}

// deferBatch takes ownership of a batch if it cannot be collected yet, and reports whether it did.
func (d *onceDriver) deferBatch(l *lanes.Lane, a arrival) bool {
	if d.machine != nil && d.machine.CanAdmit() && len(d.deferred) == 0 {
		return false
	}
	d.deferred = append(d.deferred, a)
	d.e.park(l, true)
	d.updateStatus()
	return true
}

// admit is like chosen, but leaves out the rows that have been delivered before. retry is nil
// unless the batch has pending changes.
func (d *onceDriver) admit(input int, in *batch.Batch, keep []byte, retry *retryBatch) (rows []int32, none bool) {
	n := in.Rows()
	var kept []uint32
	if keep != nil {
		list, all := runtime.RowsOf(keep, n)
		if !all && len(list) == 0 {
			return nil, true
		} else if !all {
			kept = list
		}
	}
	d.origins.Read(in.Lineage, n, true)
	if retry != nil {
		copy(d.origins.Origins, retry.origins)
	}
	fresh, copies := d.machine.Admit(input, &d.origins, kept)
	if len(copies) > 0 && retry == nil {
		d.holdCopies(input, in.Lineage, copies)
	}
	if len(fresh) == n {
		return nil, n == 0
	}
	rows = make([]int32, len(fresh))
	for i, row := range fresh {
		rows[i] = int32(row)
	}
	return rows, len(rows) == 0
}

func (d *onceDriver) holdCopies(input int, of lineage.Lineage, rows []uint32) {
	slices.Sort(rows)
	of.Share(1)
	c := rowCopies{input: input, lineage: of.Select(rows)}
	for _, row := range rows {
		c.origins = append(c.origins, d.origins.Origins[row])
	}
	d.copies = append(d.copies, c)
}

// resolveCopies acknowledges the copies of published rows. It fails those of rejected rows, which
// are then redelivered and take their own turn.
func (d *onceDriver) resolveCopies() {
	d.copies = slices.DeleteFunc(d.copies, func(c rowCopies) bool {
		var failed []uint32
		for row, o := range c.origins {
			if d.machine.Pending(c.input, o) {
				return false
			}
			if !d.machine.Applied(c.input, o) {
				failed = append(failed, uint32(row))
			}
		}
		c.lineage.FailRows(failed, errFirstDelivery)
		c.lineage.Settle()
		return true
	})
}

func (d *onceDriver) failCopies(reason error) {
	for _, c := range d.copies {
		c.lineage.Fail(reason)
	}
	d.copies = nil
}

// withdraw rejects the rows of the current batch that were admitted but could not be encoded.
// admitted is the result of admit, and held has the ascending rows that remain.
func (d *onceDriver) withdraw(input int, admitted, held []int32) {
	for row, o := range d.origins.Origins {
		_, wasAdmitted := slices.BinarySearch(admitted, int32(row))
		_, isHeld := slices.BinarySearch(held, int32(row))
		if (wasAdmitted || admitted == nil) && !isHeld {
			d.machine.Reject(input, o)
		}
	}
}

// reject keeps a row that the sink has rejected out of the intent.
func (d *onceDriver) reject(c *collected, row uint32) {
	if c.retry != nil {
		d.machine.Reject(c.input, c.retry.origins[c.sourceRow(row)])
		return
	}
	c.readOrigins()
	d.machine.Reject(c.input, c.rowOrigins[row])
}
