// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"math"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

const nanosPerMicro = 1000

func bindCount(a *Aggregate) error {
	a.Type = types.Of(types.I64)
	a.Optional = false
	a.stored = 0
	a.add = func(*totals, []byte, int64) {}
	a.result = func(acc *Accumulator, dst []byte) ([]byte, error) { return appendInteger(dst, max(acc.count, 0)), nil }
	return nil
}

// bindDistinctCount counts exactly, because a sketch cannot remove rows.
func bindDistinctCount(a *Aggregate) error {
	a.Distinct = true
	return bindCount(a)
}

// sumIntegers makes a keep the sum of what readInteger returns.
func (a *Aggregate) sumIntegers() {
	kind := a.argTypes[0].Scalar
	a.sums = 1
	a.add = func(t *totals, value []byte, weight int64) { t.sums[0].AddWeighted(readInteger(kind, value), weight) }
}

func bindSum(a *Aggregate) error {
	switch t := a.argTypes[0]; t.Scalar {
	case types.F32, types.F64:
		return statistic(firstPower, moments.sum)(a)
	case types.Interval:
		a.sumIntervals(false)
		return nil
	case types.Decimal:
		a.Type = types.DecimalOf(decimal.MaxPrecision, int(t.Scale))
	case types.U64:
		a.Type = t
	default: // BOOL and the other integers
		a.Type = types.Of(types.I64)
	}
	a.sumIntegers()
	a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
		sum, fits := acc.totals.sums[0].Value()
		switch kind := a.Type.Scalar; {
		case !fits, kind == types.I64 && !sum.IsInt64(), kind == types.U64 && sum.Hi != 0:
			return nil, a.overflow()
		case kind == types.Decimal:
			return sum.AppendLittleEndian(dst), nil
		}
		return appendInteger(dst, int64(sum.Lo)), nil
	}
	return nil
}

func bindAverage(a *Aggregate) error {
	switch t := a.argTypes[0]; {
	case t.Scalar.Float():
		return statistic(firstPower, moments.average)(a)
	case t.Scalar == types.Interval:
		a.sumIntervals(true)
	case isTime(t.Scalar):
		a.Type = t.Replace(types.Date, types.Datetime)
		a.sumIntegers()
		a.result = (*Accumulator).appendAverageTime
	default:
		a.Type = types.Of(types.F64)
		a.sumIntegers()
		a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
			return appendFloat(dst, acc.totals.sums[0].Mean(acc.count, int(t.Scale))), nil
		}
	}
	return nil
}

// appendAverageTime rounds timestamps to microseconds, as DuckDB does, unless their sum has nanoseconds.
func (acc *Accumulator) appendAverageTime(dst []byte) ([]byte, error) {
	sum, _ := acc.totals.sums[0].Value()
	unit := int64(1)
	kind := acc.aggregate.argTypes[0].Scalar
	if kind == types.Date {
		sum = times(sum, temporal.NanosPerDay)
	} else if micros, nanos := divide(sum, nanosPerMicro); kind == types.Datetime && nanos == 0 {
		sum, unit = micros, nanosPerMicro
	}
	average, remainder := divide(sum, acc.count)
	if remainder > acc.count/2 {
		average = average.Add(decimal.FromInt64(1))
	}
	average = times(average, unit)
	if !average.IsInt64() {
		return nil, acc.aggregate.overflow()
	}
	return appendInteger(dst, int64(average.Lo)), nil
}

// sumIntervals sums the months, days and nanoseconds separately.
func (a *Aggregate) sumIntervals(average bool) {
	a.Type = a.argTypes[0]
	a.sums = 3
	a.add = func(t *totals, value []byte, weight int64) {
		v := temporal.ReadInterval(value)
		for i, part := range [...]int64{int64(v.Months), int64(v.Days), v.Nanoseconds} {
			t.sums[i].AddWeighted(decimal.FromInt64(part), weight)
		}
	}
	a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
		months, _ := acc.totals.sums[0].Value()
		days, _ := acc.totals.sums[1].Value()
		nanos, _ := acc.totals.sums[2].Value()
		if average {
			months, days, nanos = divideInterval(months, days, nanos, acc.count)
		}
		return a.appendInterval(dst, months, days, nanos)
	}
}

// divideInterval passes the remainder of each part on to the smaller ones. Like DuckDB, it adds the remaining
// microseconds undivided.
func divideInterval(months, days, nanos decimal.Value, n int64) (_, _, _ decimal.Value) {
	micros, spareNanos := divide(nanos, nanosPerMicro)
	months, spareMonths := divide(months, n)
	days, spareDays := divide(days, n)
	micros, spareMicros := divide(micros, n)
	monthDays, spareMonthDays := divide(decimal.Mul64(spareMonths, temporal.DaysPerMonth), n)
	dayMicros, _ := divide(decimal.Mul64(spareMonthDays+spareDays, temporal.NanosPerDay/nanosPerMicro), n)
	micros = micros.Add(dayMicros).Add(decimal.FromInt64(spareMicros))
	return months, days.Add(monthDays), times(micros, nanosPerMicro).Add(decimal.FromInt64(spareNanos / n))
}

// divide truncates toward zero.
func divide(v decimal.Value, n int64) (quotient decimal.Value, remainder int64) {
	quotient, rest := v.QuoRem(decimal.FromInt64(n))
	return quotient, int64(rest.Lo)
}

// times converts a time to a smaller unit, for which 128 bits suffice.
func times(v decimal.Value, factor int64) decimal.Value {
	product, _ := v.Mul(decimal.FromInt64(factor))
	return product
}

// bitwise counts for each bit the rows that have it set. test decides the bit of the result.
func bitwise(test func(set, rows int64) bool) func(*Aggregate) error {
	return func(a *Aggregate) error {
		a.Type = a.argTypes[0]
		a.counters = max(a.Type.Scalar.Bits(), 1)
		a.add = func(t *totals, value []byte, weight int64) {
			for i := range t.counters {
				t.counters[i] += weight * int64(value[i/8]>>(i%8)&1)
			}
		}
		a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
			var word int64
			for i, set := range acc.totals.counters {
				if test(set, acc.count) {
					word |= 1 << i
				}
			}
			return appendInteger(dst, word)[:len(dst)+a.payloadSize], nil
		}
		return nil
	}
}

func allSet(set, rows int64) bool { return set == rows }
func anySet(set, _ int64) bool    { return set > 0 }
func oddSet(set, _ int64) bool    { return set&1 != 0 }

// bindProduct stores the factors if rows can be removed, because a division would not undo the rounding.
func bindProduct(a *Aggregate) error {
	a.Type = types.Of(types.F64)
	if !a.mode.removes() {
		a.add = func(t *totals, value []byte, weight int64) {
			t.multiply(math.Pow(readFloat(&a.argTypes[0], value), float64(weight)))
		}
		a.result = func(acc *Accumulator, dst []byte) ([]byte, error) { return appendFloat(dst, acc.totals.product), nil }
		return nil
	}
	a.sortByArguments()
	a.result = func(acc *Accumulator, dst []byte) ([]byte, error) {
		// The factors are sorted, so the small ones alone could underflow. The exponent is therefore kept apart.
		product := scaledFloat{fraction: 1}
		for e := range acc.entries {
			fraction, exponent := math.Frexp(readFloat(&a.argTypes[0], e.value()))
			power := scaledFloat{fraction, exponent}
			for n := e.weight; n > 0; n >>= 1 {
				if n&1 != 0 {
					product = product.times(power)
				}
				power = power.times(power)
			}
		}
		return appendFloat(dst, math.Ldexp(product.fraction, product.exponent)), nil
	}
	return nil
}

// A scaledFloat is fraction * 2^exponent.
type scaledFloat struct {
	fraction float64
	exponent int
}

func (x scaledFloat) times(y scaledFloat) scaledFloat {
	fraction, exponent := math.Frexp(x.fraction * y.fraction)
	return scaledFloat{fraction, exponent + x.exponent + y.exponent}
}
