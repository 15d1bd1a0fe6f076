// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"context"
	"time"

	"golang.org/x/sys/unix"
)

// LeaseEnd is the end of a lease, in nanoseconds of CLOCK_BOOTTIME. That clock also runs while the machine
// is suspended.
type LeaseEnd int64

func (e LeaseEnd) left() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		panic("the clock since boot cannot be read: " + err.Error())
	}
	return time.Duration(int64(e) - now.Nano())
}

// Passed reads the clock.
func (e LeaseEnd) Passed() bool { return e.left() <= 0 }

// Await returns at the end, or when ctx ends.
func (e LeaseEnd) Await(ctx context.Context) {
	select {
	case <-time.After(e.left()):
	case <-ctx.Done():
	}
}
