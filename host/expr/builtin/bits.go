// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"math/bits"
	"strconv"
)

var negativeShift = &Defect{Text: "the shift count is negative"}

// BitCount counts the ones at the width of the type.
func BitCount(r *Row, x uint64) int64 { return int64(bits.OnesCount64(x & r.ones())) }

// Hex appends the two's complement at the width of the type.
func Hex(r *Row, x uint64) { r.Text = strconv.AppendUint(r.Text, x&r.ones(), 16) }

// ShiftLeft is the checked product with 2^n.
func ShiftLeft(r *Row, x uint64, n int64) uint64 {
	if n < 0 {
		r.Defect = negativeShift
		return 0
	}
	size, negative := r.magnitude(x)
	return r.integer(size<<n, negative, size<<n>>n != size)
}

// ShiftRight is the quotient by 2^n, rounded down.
func ShiftRight(r *Row, x uint64, n int64) uint64 {
	switch {
	case n < 0:
		r.Defect = negativeShift
		return 0
	case r.Type.Signed():
		return uint64(int64(x) >> n)
	default:
		return x >> n
	}
}
