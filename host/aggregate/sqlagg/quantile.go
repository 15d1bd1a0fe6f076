// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// maxFractions bounds the list of one quantile, because each row updates a cursor for each fraction.
const maxFractions = 1024

// A quantileMethod selects the value for a fraction that falls between two rows.
type quantileMethod uint8

const (
	// continuous interpolates.
	continuous quantileMethod = iota
	// discrete takes the first value that has at least the fraction of the rows at or before it.
	discrete
	// roundedDown takes the lower of the values that continuous would interpolate.
	roundedDown
)

// rank returns the index of a fraction among n sorted values, and the share of the next value.
func (m quantileMethod) rank(fraction float64, n int64) (index int64, share float64) {
	if m != discrete {
		whole, share := math.Modf(fraction * float64(n-1))
		return int64(whole), share
	}
	// A product such as 0.07 * 100 is slightly above the integer that was meant.
	const tolerance = 1 - 0x1p-51
	return max(int64(math.Ceil(fraction*float64(n)*tolerance)), 1) - 1, 0
}

func quantile(method quantileMethod) func(*Aggregate) error {
	return func(a *Aggregate) error { return a.bindQuantiles(method, a.Parameters[0], 1) }
}

func bindMedian(a *Aggregate) error {
	if measures.has(a.argTypes[0].Scalar) {
		return a.bindQuantiles(continuous, "0.5", 1)
	}
	return a.bindQuantiles(discrete, "0.5", 1)
}

// bindApproximateQuantile is exact. With a capacity it takes a percentile, as the sketch of NSPL does.
func bindApproximateQuantile(a *Aggregate) error {
	if len(a.Parameters) > 1 {
		return a.bindQuantiles(continuous, a.Parameters[0], 100)
	}
	return a.bindQuantiles(continuous, a.Parameters[0], 1)
}

// parseFractions reads a number or a list of numbers, and divides each by whole. Negative ones count from
// the greatest value.
func (a *Aggregate) parseFractions(text string, whole float64) (fractions []float64, descending bool, err error) {
	ascending := false
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune("[, ]", r) }) {
		v, err := strconv.ParseFloat(word, 64)
		descending = descending || math.Signbit(v)
		ascending = ascending || v > 0
		if err != nil || math.IsNaN(v) || math.Abs(v) > whole || ascending && descending {
			return nil, false, a.errorf("needs fractions from 0 to %v", whole)
		}
		fractions = append(fractions, math.Abs(v)/whole)
	}
	if len(fractions) > maxFractions || len(fractions) != 1 && !strings.HasPrefix(text, "[") {
		return nil, false, a.errorf("needs a fraction, or a list of at most %d", maxFractions)
	}
	return fractions, descending, nil
}

func (a *Aggregate) bindQuantiles(method quantileMethod, text string, whole float64) error {
	fractions, descending, err := a.parseFractions(text, whole)
	a.primary = []SortKey{{Column: a.Args[0], Descending: descending}}
	a.cursors = len(fractions)
	item := a.argTypes[0]
	if method == continuous {
		item = interpolatedType(item)
	}
	appendQuantile := func(acc *Accumulator, dst []byte, i int) ([]byte, error) {
		index, share := method.rank(fractions[i], acc.count)
		if method != continuous || share == 0 && item.Scalar == a.argTypes[0].Scalar {
			return acc.appendRanked(dst, &acc.cursors[i], index), nil
		}
		return a.appendPoint(dst, &item, acc.interpolateAt(&acc.cursors[i], index, share))
	}
	if !strings.HasPrefix(text, "[") {
		a.Type = item
		a.result = func(acc *Accumulator, dst []byte) ([]byte, error) { return appendQuantile(acc, dst, 0) }
		return err
	}
	a.Type = types.ListOf(item)
	a.result = func(acc *Accumulator, dst []byte) (_ []byte, err error) {
		start := len(dst)
		dst = binary.AppendUvarint(dst, uint64(len(fractions)))
		var value []byte
		for i := 0; i < len(fractions) && err == nil && len(dst)-start <= types.MaxPayload; i++ {
			value, err = appendQuantile(acc, value[:0], i)
			dst = rowcodec.AppendPart(dst, value)
		}
		return dst, err
	}
	return err
}

// interpolateAt returns the point that lies a share of the way from the value of a rank to the next.
func (acc *Accumulator) interpolateAt(c *cursor, rank int64, share float64) point {
	t := &acc.aggregate.argTypes[0]
	acc.value = acc.appendRanked(acc.value[:0], c, rank)
	low := readPoint(t, acc.value)
	if share == 0 {
		return low
	}
	acc.value = acc.appendRanked(acc.value[:0], c, rank+1)
	return interpolate(t, low, readPoint(t, acc.value), share)
}

// bindMedianDeviation computes the median of the distances from the median.
func bindMedianDeviation(a *Aggregate) error {
	t := &a.argTypes[0]
	a.Type = interpolatedType(*t)
	if isTime(t.Scalar) {
		a.Type = types.Of(types.Interval)
	}
	a.sortByArguments()
	type deviation struct {
		point
		weight int64
	}
	a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
		index, share := continuous.rank(0.5, acc.count)
		median := acc.interpolateAt(new(cursor), index, share)
		var deviations []deviation
		for e := range acc.entries {
			deviations = append(deviations, deviation{median.distance(readPoint(t, e.value())), e.weight})
		}
		slices.SortFunc(deviations, func(x, y deviation) int { return x.compare(y.point) })
		at := func(rank int64) point {
			for _, d := range deviations {
				rank -= d.weight
				if rank < 0 {
					return d.point
				}
			}
			return point{}
		}
		return a.appendPoint(dst, &a.Type, interpolate(t, at(index), at(index+1), share))
	}
	return nil
}

// bindLinearHistogram returns the middle of the bucket that holds a percentile, as NSPL's function does.
func bindLinearHistogram(a *Aggregate) error {
	var settings [4]float64
	for i := range settings {
		v, err := strconv.ParseFloat(a.Parameters[i], 64)
		if err != nil || !isFinite(v) || v < 0 {
			return a.errorf("needs numbers that are not negative for p, buckets, min and max")
		}
		settings[i] = v
	}
	percentile, buckets, low, high := settings[0], settings[1], settings[2], settings[3]
	if percentile > 100 || buckets < 1 || low >= high {
		return a.errorf("needs a percentile up to 100, at least one bucket, and a min below its max")
	}
	a.Type = types.Of(types.F64)
	a.sortByArguments()
	a.cursors = 1
	a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
		rank := int64(math.Round(percentile / 100 * float64(acc.count-1)))
		v := readFloat(&a.argTypes[0], acc.appendRanked(nil, &acc.cursors[0], rank))
		width := (high - low) / buckets
		bucket := max(0, min(math.Floor((v-low)/width), buckets-1))
		return appendFloat(dst, low+float64((bucket+0.5)*width)), nil
	}
	return nil
}
