// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"cmp"
	"encoding/binary"
	"math"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/temporal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A point is a value that can be interpolated. Only one of its fields is used.
type point struct {
	// number is an integer or a float.
	number float64
	// units has the digits of a DECIMAL, or the nanoseconds of a time or interval.
	units decimal.Value
}

// interpolatedType returns the type of a value between two of type t.
func interpolatedType(t types.Type) types.Type {
	if t.Scalar.Integer() {
		return types.Of(types.F64)
	}
	return t.Replace(types.Date, types.Datetime)
}

func readPoint(t *types.Type, value []byte) point {
	switch t.Scalar {
	case types.Decimal, types.Datetime:
		return point{units: readInteger(t.Scalar, value)}
	case types.Date:
		return point{units: times(readInteger(t.Scalar, value), temporal.NanosPerDay)}
	case types.Time:
		return point{units: times(readInteger(t.Scalar, value), nanosPerMicro)}
	case types.Interval:
		days, nanos := temporal.ReadInterval(value).Length()
		return point{units: decimal.Mul64(days, temporal.NanosPerDay).Add(decimal.FromInt64(nanos))}
	default: // integers and floats
		return point{number: readFloat(t, value)}
	}
}

// appendPoint appends p as a value of a type that interpolatedType returns. It fails if p is out of range.
func (a *Aggregate) appendPoint(dst []byte, t *types.Type, p point) ([]byte, error) {
	switch kind := t.Scalar; {
	case kind == types.F64:
		return appendFloat(dst, p.number), nil
	case kind == types.F32:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(float32(p.number))), nil
	case kind == types.Decimal && p.units.Fits(int(t.Precision)):
		return p.units.AppendLittleEndian(dst), nil
	case kind == types.Datetime && p.units.IsInt64():
		return appendInteger(dst, int64(p.units.Lo)), nil
	case kind == types.Time:
		return appendInteger(dst, int64(p.units.Lo)/nanosPerMicro), nil
	case kind == types.Interval:
		days, nanos := divide(p.units, temporal.NanosPerDay)
		return a.appendInterval(dst, decimal.Value{}, days, decimal.FromInt64(nanos))
	}
	return nil, a.overflow()
}

func (p point) distance(q point) point {
	return point{math.Abs(p.number - q.number), p.units.Sub(q.units).Abs()}
}

// compare orders NaN last. It negates the numbers, because cmp.Compare orders NaN first.
func (p point) compare(q point) int {
	return cmp.Or(cmp.Compare(-q.number, -p.number), p.units.Cmp(q.units))
}

// interpolate returns the point at a share of the way between two values of type t. It rounds as DuckDB does:
// times to microseconds, narrow decimals toward zero, and wide ones toward low.
func interpolate(t *types.Type, low, high point, share float64) point {
	const narrowDigits = 18
	integer := func(v float64) decimal.Value {
		n, _ := decimal.FromFloat(v, 64, decimal.MaxPrecision, 0)
		return n
	}
	switch {
	case share == 0 || low == high:
		return low
	case t.Scalar.Numeric():
		return point{number: float64(low.number*(1-share)) + float64(high.number*share)}
	}
	distance := high.units.Sub(low.units)
	if t.Scalar == types.Decimal && (t.Precision <= narrowDigits || !distance.Fits(decimal.MaxPrecision)) {
		x, y := low.units.Float64(0), high.units.Float64(0)
		return point{units: integer(math.Trunc(x + float64((y-x)*share)))}
	}
	var offset decimal.Value
	switch micros, nanos := divide(distance, nanosPerMicro); {
	case t.Scalar == types.Decimal || nanos != 0:
		offset = integer(math.Trunc(distance.Float64(0) * share))
	default:
		offset = times(integer(micros.Float64(0)*share), nanosPerMicro)
	}
	return point{units: low.units.Add(offset)}
}
