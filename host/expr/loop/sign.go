// SPDX-License-Identifier: Apache-2.0

package loop

// Negate changes signs; true where a value is lowest.
func Negate[T Number](dst, a []T, lowest T) (met bool) {
	dst = dst[:len(a)]
	for i, v := range a {
		dst[i] = -v
		met = met || v == lowest
	}
	return met
}

// Abs drops signs; true where a value is lowest.
func Abs[T Number](dst, a []T, lowest T) (met bool) {
	dst = dst[:len(a)]
	for i, v := range a {
		if v <= 0 {
			met = met || v == lowest
			v = 0 - v // turns -0.0 into 0.0 too
		}
		dst[i] = v
	}
	return met
}
