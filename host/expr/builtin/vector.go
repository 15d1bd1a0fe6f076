// SPDX-License-Identifier: Apache-2.0

package builtin

import (
	"math"

	"github.com/nervix-go/nervix/host/expr/loop"
)

// These functions work from the first element to the last. The explicit conversions of products keep
// the compiler from fusing operations, so that results are the same on every architecture.

var unequalLengths = &Defect{Text: "the lists have different lengths; compare count(a) and count(b) first"}

// SumIntegers adds with an overflow check at each step. An empty list has no sum.
func SumIntegers[T loop.Integer](a, _ []T) (sum T, _ *Defect) {
	if len(a) == 0 {
		return 0, Null
	}
	for _, x := range a {
		if (sum+x < sum) != (x < 0) {
			return 0, OutOfRange
		}
		sum += x
	}
	return sum, nil
}

// SumFloats adds in the precision of T. An empty list has no sum.
func SumFloats[T loop.Float](a, _ []T) (sum T, _ *Defect) {
	if len(a) == 0 {
		return 0, Null
	}
	for _, x := range a {
		sum += x
	}
	return finiteResult(sum)
}

// Mean returns the arithmetic mean. An empty list has none.
func Mean[T loop.Number](a, _ []T) (float64, *Defect) {
	if len(a) == 0 {
		return 0, Null
	}
	sum, n := 0.0, float64(len(a))
	for _, x := range a {
		sum += float64(x)
	}
	if !math.IsInf(sum, 0) {
		return finiteResult(sum / n)
	}
	sum = 0 // the mean of finite values is finite even if their sum is not
	for _, x := range a {
		sum += float64(x) / n
	}
	return finiteResult(sum)
}

// DotIntegers returns the dot product, with an overflow check at each step.
func DotIntegers[T loop.Integer](a, b []T) (sum T, _ *Defect) {
	if len(a) != len(b) {
		return 0, unequalLengths
	}
	for i, x := range a {
		y := b[i]
		p := x * y
		// Division misses only -1 times the smallest value, whose product has the wrong sign.
		if x != 0 && p/x != y || x < 0 && y < 0 && p < 0 || (sum+p < sum) != (p < 0) {
			return 0, OutOfRange
		}
		sum += p
	}
	return sum, nil
}

// DotFloats returns the dot product in the precision of T.
func DotFloats[T loop.Float](a, b []T) (sum T, _ *Defect) {
	if len(a) != len(b) {
		return 0, unequalLengths
	}
	for i, x := range a {
		sum += T(x * b[i])
	}
	return finiteResult(sum)
}

// Distance returns the Euclidean distance.
func Distance[T loop.Number](a, b []T) (float64, *Defect) {
	if len(a) != len(b) {
		return 0, unequalLengths
	}
	sum := 0.0
	for i, x := range a {
		d := float64(x) - float64(b[i])
		sum += float64(d * d)
	}
	return finiteResult(math.Sqrt(sum))
}

func finiteResult[T loop.Float](x T) (T, *Defect) {
	if x-x != 0 {
		return 0, NotFinite
	}
	return x, nil
}
