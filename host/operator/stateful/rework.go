// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

const (
	// reworkRatio is how many input rows the differences wait for, per row that the previous ones revisited.
	reworkRatio = 4
	// Each input row extends that wait by reworkDelayPerRow. It ends at most revisitDelay for each revisited
	// row after the last input, which is about what visiting them again takes.
	reworkDelayPerRow = 200 * time.Microsecond
	revisitDelay      = 10 * time.Microsecond
)

// Revisit records that Differ.EmitChange has read so many stored rows, whether they had changed or not.
func (s *Step) Revisit(rows int) { s.changes.rework.revisited += int64(rows) }

// CountInput adds to the rows that Machine.Rows has applied, for a machine that counts a large row as several
// in Revisit.
func (s *Step) CountInput(rows int) { s.changes.rework.extra += int64(rows) }

// rework delays the differences of a machine in which one row can change the results of all others.
//
// While rows keep coming fast, they wait until the input has outgrown the work of the previous round. The
// rounds over an unsorted file thus grow geometrically, and their total work is linear.
type rework struct {
	// revisited counts the rows of the previous round, and applied the input since.
	revisited, applied int64
	until              vtime.Mono
	// extra has the rows of Step.CountInput that postpone has not seen yet.
	extra int64
}

// postpone accounts for rows that one of so many units has applied.
func (r *rework) postpone(now vtime.Mono, rows int64, units int) {
	rows += r.extra
	r.extra = 0
	ahead := r.wait(now) + time.Duration(rows*int64(units))*reworkDelayPerRow
	r.applied += rows
	r.until = now.Add(min(ahead, time.Duration(r.revisited)*revisitDelay, maxChangeDelay))
}

// wait returns how long the differences still wait.
func (r *rework) wait(now vtime.Mono) time.Duration {
	if r.applied == 0 || r.applied >= reworkRatio*r.revisited {
		return 0
	}
	return max(r.until.Sub(now), 0)
}
