// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"math"
	"math/bits"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/expr/scan"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// RoundFloat rounds to decimal places, halves away from zero.
func RoundFloat(r *Row, x float64, places int64) float64 {
	if r.Type == types.F32 {
		return scan.Round(x, places, 32)
	}
	return scan.Round(x, places, 64)
}

// RoundInteger rounds to a multiple of 10^-places, halves away from zero.
func RoundInteger(r *Row, x uint64, places int64) uint64 {
	if places >= 0 {
		return x
	}
	if places <= -20 { // half of 10^20 is more than any value
		return 0
	}
	size, negative := r.magnitude(x)
	step := uint64(math.Pow10(int(-places)))
	rest := size % step
	size, carry := bits.Add64(size-rest, step*loop.Bit(rest >= step-rest), 0)
	return r.integer(size, negative, carry != 0)
}

// magnitude takes the bits of an integer of the row's type apart.
func (r *Row) magnitude(x uint64) (size uint64, negative bool) {
	if int64(x) < 0 && r.Type.Signed() {
		return -x, true
	}
	return x, false
}

// integer puts them together, and fails the row if they do not fit its type or bits were lost before.
func (r *Row) integer(size uint64, negative, lost bool) uint64 {
	if lost || size > math.MaxInt8 && size > r.ones()>>loop.Bit(r.Type.Signed())+loop.Bit(negative) {
		r.Defect = OutOfRange
	}
	if negative {
		return -size
	}
	return size
}

// ones has the bits of the row's integer type set.
func (r *Row) ones() uint64 { return math.MaxUint64 >> (64 - r.Type.Bits()) }

// SignInteger is -1, 0 or 1.
func SignInteger(r *Row, x uint64) uint64 {
	size, negative := r.magnitude(x)
	return r.integer(min(size, 1), negative, false)
}

// SignFloat is -1 or 1; zeros and NaN stay.
func SignFloat(x float64) float64 {
	if x == 0 || math.IsNaN(x) {
		return x
	}
	return math.Copysign(1, x)
}

// Floor is one instruction, which math.Floor as a function value is not.
func Floor(x float64) float64 { return math.Floor(x) }
