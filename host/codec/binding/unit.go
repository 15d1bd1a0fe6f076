// SPDX-License-Identifier: Apache-2.0

package binding

import "math/bits"

// OutOfRange continues the name of a field whose time does not fit a DATETIME.
const OutOfRange = "is a time outside 1677-09-21 .. 2262-04-11"

// Nanos converts an epoch time to nanoseconds and reports whether the result fits a DATETIME.
func (u Unit) Nanos(ticks int64) (ns int64, ok bool) {
	sign := ticks >> 63
	high, low := bits.Mul64(uint64(ticks^sign-sign), uint64(u))
	return ticks * int64(u), high == 0 && low <= 1<<63-1+uint64(-sign)
}

// Ticks converts nanoseconds to an epoch time, rounding down.
func (u Unit) Ticks(ns int64) int64 {
	ticks := ns / int64(u)
	if ns%int64(u) < 0 {
		ticks--
	}
	return ticks
}
