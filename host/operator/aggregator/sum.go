// SPDX-License-Identifier: Apache-2.0

package aggregator

import (
	"encoding/binary"
	"math"
	"math/big"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// fixedSum computes SUM and AVG of integers and decimals. Its slot has the count and a decimal.Sum.
type fixedSum struct {
	valueCount
	typ    types.Type
	values []decimal.Value
}

func (f *fixedSum) slotSize() int { return 32 }

func (f *fixedSum) load(in *operands) {
	f.valueCount.load(in)
	f.values = f.values[:0]
	switch c := f.column.(type) {
	case *array.Int8:
		f.values = widen(f.values, c.Int8Values())
	case *array.Int16:
		f.values = widen(f.values, c.Int16Values())
	case *array.Int32:
		f.values = widen(f.values, c.Int32Values())
	case *array.Int64:
		f.values = widen(f.values, c.Int64Values())
	case *array.Uint8:
		f.values = widen(f.values, c.Uint8Values())
	case *array.Uint16:
		f.values = widen(f.values, c.Uint16Values())
	case *array.Uint32:
		f.values = widen(f.values, c.Uint32Values())
	case *array.Uint64:
		f.values = widen(f.values, c.Uint64Values())
	default:
		f.values = append(f.values, decimal.Values(c.Data())...)
	}
}

func widen[T arrow.IntType | arrow.UintType](dst []decimal.Value, values []T) []decimal.Value {
	for _, v := range values {
		dst = append(dst, decimal.Value{Lo: uint64(v), Hi: int64(min(v, 0)) >> 63})
	}
	return dst
}

func loadSum(slot []byte) (sum decimal.Sum) {
	for i := range sum {
		sum[i] = binary.LittleEndian.Uint64(slot[8+8*i:])
	}
	return sum
}

func (f *fixedSum) addSlot(slot []byte, rows []uint32, weights stateful.Weights) {
	sum := loadSum(slot)
	for _, row := range rows {
		if f.column.IsValid(int(row)) {
			sum.AddWeighted(f.values[row], weights.At(int(row)))
			addInt(slot, weights.At(int(row)))
		}
	}
	for i, word := range sum {
		binary.LittleEndian.PutUint64(slot[8+8*i:], word)
	}
}

func (f *fixedSum) appendResult(dst []byte, _ *group, slot []byte, call *model.AggregatorCall) ([]byte, error) {
	count, sum := getInt(slot), loadSum(slot)
	if count <= 0 {
		return dst, nil
	}
	if call.Function == "AVG" {
		return appendFloat(dst, sum.Mean(count, int(f.typ.Scale)), call)
	}
	v, fits := sum.Value()
	if f.typ.Scalar == types.Decimal {
		return v.AppendLittleEndian(dst), overflowUnless(fits, call)
	}
	bits := f.typ.Scalar.Bits()
	spare := 64 - bits
	if f.typ.Scalar.Signed() {
		fits = fits && v == decimal.FromInt64(int64(v.Lo)<<spare>>spare)
	} else {
		fits = fits && v == decimal.Value{Lo: v.Lo << spare >> spare}
	}
	return appendInt(dst, int64(v.Lo))[:len(dst)+bits/8], overflowUnless(fits, call)
}

func appendFloat(dst []byte, v float64, call *model.AggregatorCall) ([]byte, error) {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v)), overflowUnless(!math.IsInf(v, 0), call)
}

// floatSum computes SUM and AVG of floats without rounding, so that a retraction undoes its insertion. Its
// slot has the count. A sum other than zero is an odd integer times a power of two, and is stored as the
// detail exponent:i16 negative:u8 magnitude. The magnitude is big-endian and has at most 280 bytes.
type floatSum struct {
	valueCount
	tag    uint64
	values []float64

	// The loaded sum is total * 2^exponent.
	total    big.Int
	exponent int

	term, mantissa, weight big.Int
	exact                  big.Float
	encoded                []byte
}

const floatSumHeader = 3

func (f *floatSum) load(in *operands) {
	f.valueCount.load(in)
	f.values = f.values[:0]
	switch c := f.column.(type) {
	case *array.Float64:
		f.values = append(f.values, c.Float64Values()...)
	case *array.Float32:
		for _, v := range c.Float32Values() {
			f.values = append(f.values, float64(v))
		}
	}
	for row, v := range f.values {
		if f.column.IsNull(row) {
			f.values[row] = 0
		} else if math.IsNaN(v) || math.IsInf(v, 0) {
			in.fail(row, failure(expr.InvalidArgument, "SUM and AVG need finite numbers", nil))
		}
	}
}

func (f *floatSum) read(g *group) {
	f.total.SetInt64(0)
	f.exponent = 0
	stored, ok := g.step.State.Get(g.branch, details, g.detail(f.tag))
	if !ok {
		return
	}
	if len(stored) <= floatSumHeader {
		g.step.Err = rowcodec.ErrMalformed
		return
	}
	f.exponent = int(int16(binary.LittleEndian.Uint16(stored)))
	f.total.SetBytes(stored[floatSumHeader:])
	if stored[2] != 0 {
		f.total.Neg(&f.total)
	}
}

func (f *floatSum) write(g *group) {
	if f.total.Sign() == 0 {
		g.step.State.Delete(g.branch, details, g.detail(f.tag))
		return
	}
	var negative byte
	if f.total.Sign() < 0 {
		negative = 1
	}
	zeros := f.total.TrailingZeroBits()
	f.total.Rsh(f.total.Abs(&f.total), zeros)
	size := floatSumHeader + (f.total.BitLen()+7)/8
	f.encoded = slices.Grow(f.encoded[:0], size)[:size]
	binary.LittleEndian.PutUint16(f.encoded, uint16(f.exponent+int(zeros)))
	f.encoded[2] = negative
	f.total.FillBytes(f.encoded[floatSumHeader:])
	g.step.State.Put(g.branch, details, g.detail(f.tag), f.encoded)
}

func (f *floatSum) addDetails(g *group, rows []uint32, weights stateful.Weights) {
	const mantissaBits = 53
	f.read(g)
	for _, row := range rows {
		fraction, exponent := math.Frexp(f.values[row])
		exponent -= mantissaBits
		f.mantissa.SetInt64(int64(fraction * (1 << mantissaBits)))
		f.weight.SetInt64(weights.At(int(row)))
		f.term.Mul(&f.mantissa, &f.weight)
		if exponent < f.exponent {
			f.total.Lsh(&f.total, uint(f.exponent-exponent))
			f.exponent = exponent
		}
		f.total.Add(&f.total, f.term.Lsh(&f.term, uint(exponent-f.exponent)))
	}
	f.write(g)
}

func (f *floatSum) appendResult(dst []byte, g *group, slot []byte, call *model.AggregatorCall) ([]byte, error) {
	count := getInt(slot)
	if count <= 0 {
		return dst, nil
	}
	f.read(g)
	f.exact.SetPrec(0).SetInt(&f.total)
	f.exact.SetMantExp(&f.exact, f.exponent)
	if call.Type.Scalar == types.F32 {
		sum, _ := f.exact.Float32()
		dst = binary.LittleEndian.AppendUint32(dst, math.Float32bits(sum))
		return dst, overflowUnless(!math.IsInf(float64(sum), 0), call)
	}
	sum, _ := f.exact.Float64()
	if call.Function == "AVG" {
		sum /= float64(count)
	}
	return appendFloat(dst, sum, call)
}
