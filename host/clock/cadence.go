// SPDX-License-Identifier: Apache-2.0

package clock

import (
	"math"
	"time"

	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// Cadence is a recurring schedule in domain time. Its occurrences lie at whole intervals after the
// first, however late each one is served.
type Cadence struct {
	next  int64
	every uint64
	ended bool // the next occurrence lies beyond the range of domain time
}

// NewCadence returns the schedule that begins at first. every must be positive.
func NewCadence(first vtime.Logical, every time.Duration) Cadence {
	return Cadence{next: first.NS(), every: uint64(every)}
}

// Take returns the newest occurrence that is due at now, and skips any earlier ones.
func (c *Cadence) Take(now vtime.Logical) (scheduled vtime.Logical, due bool) {
	if c.ended || now.NS() < c.next {
		return scheduled, false
	}
	behind := uint64(now.NS()) - uint64(c.next) // may exceed an int64
	at := now.NS() - int64(behind%c.every)
	if c.next, c.ended = at+int64(c.every), at > math.MaxInt64-int64(c.every); c.ended {
		c.next = math.MaxInt64
	}
	return vtime.LogicalFromNS(at), true
}

// Next returns the first occurrence that has not been taken or skipped.
func (c *Cadence) Next() vtime.Logical { return vtime.LogicalFromNS(c.next) }
