// SPDX-License-Identifier: Apache-2.0

package decimal

import (
	"math"
	"math/bits"
)

// Sum is a 192-bit total in two's complement, least significant word first. It holds 2^64 values, so
// the result does not depend on their order even if a partial total has too many digits.
type Sum [3]uint64

// Add adds v.
func (s *Sum) Add(v Value) { s.add(v.Lo, uint64(v.Hi), uint64(v.Hi>>63)) }

// Merge adds another total.
func (s *Sum) Merge(o Sum) { s.add(o[0], o[1], o[2]) }

func (s *Sum) add(low, middle, high uint64) {
	var carry uint64
	s[0], carry = bits.Add64(s[0], low, 0)
	s[1], carry = bits.Add64(s[1], middle, carry)
	s[2] += high + carry
}

// AddWeighted adds v * weight.
func (s *Sum) AddWeighted(v Value, weight int64) {
	v = v.withSignOf(weight)
	factor := FromInt64(weight).Abs().Lo
	carry, low := bits.Mul64(v.Lo, factor)
	high, middle := bits.Mul64(uint64(v.Hi), factor)
	s.add(low, carry, 0)
	s.add(0, middle, high-uint64(v.Hi>>63)&factor)
}

// Value returns the total, and whether it fits MaxPrecision.
func (s Sum) Value() (Value, bool) {
	v := Value{s[0], int64(s[1])}
	return v, int64(s[2]) == v.Hi>>63 && v.Fits(MaxPrecision)
}

// Mean returns the total divided by count, even if the total does not fit a Value.
func (s Sum) Mean(count int64, scale int) float64 {
	divisor := float64(count) * math.Pow10(scale)
	if v, ok := s.Value(); ok {
		return v.Float64(0) / divisor
	}
	return Value{s[1], int64(s[2])}.Float64(0) * 0x1p64 / divisor
}
