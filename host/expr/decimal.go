// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// The kernels of decimals. A column does not know its scale: the checker aligns the operands, or the
// kernel reads their types from the call.

// decimalOperand returns the values of a column, and a mask that turns a row into an index of them. A
// column with one value stands for all rows.
func decimalOperand(fixed []byte) (values []decimal.Value, mask int) {
	values = decimal.View(fixed)
	return values, -int(loop.Bit(len(values) > 1))
}

// overflowed fails a row unless it is null.
func (f *frame) overflowed(row int) {
	if validAt(f.out.valid, row) {
		f.reject(row, builtin.OutOfRange)
	}
}

// dividedByZero fails a row unless it is null.
func (f *frame) dividedByZero(row int) {
	if validAt(f.out.valid, row) {
		f.run.reject(&f.out, f.sel, row, DivisionByZero, f.call.name+": division by zero")
	}
}

func addDecimals(f *frame) {
	a, maskA := decimalOperand(f.args[0].fixed)
	b, maskB := decimalOperand(f.args[1].fixed)
	out := decimal.View(f.out.fixed)
	for i := range out {
		v := a[i&maskA].Add(b[i&maskB])
		out[i] = v
		if !v.IsInt64() && !v.Fits(decimal.MaxPrecision) {
			f.overflowed(i)
		}
	}
}

func subtractDecimals(f *frame) {
	a, maskA := decimalOperand(f.args[0].fixed)
	b, maskB := decimalOperand(f.args[1].fixed)
	out := decimal.View(f.out.fixed)
	for i := range out {
		v := a[i&maskA].Sub(b[i&maskB])
		out[i] = v
		if !v.IsInt64() && !v.Fits(decimal.MaxPrecision) {
			f.overflowed(i)
		}
	}
}

func multiplyDecimals(f *frame) {
	a, maskA := decimalOperand(f.args[0].fixed)
	b, maskB := decimalOperand(f.args[1].fixed)
	out := decimal.View(f.out.fixed)
	for i := range out {
		x, y := a[i&maskA], b[i&maskB]
		if x.IsInt64() && y.IsInt64() {
			out[i] = decimal.Mul64(int64(x.Lo), int64(y.Lo))
			continue
		}
		product, ok := x.Mul(y)
		out[i] = product
		if !ok {
			f.overflowed(i)
		}
	}
}

func divideDecimals(f *frame) {
	a, maskA := decimalOperand(f.args[0].fixed)
	b, maskB := decimalOperand(f.args[1].fixed)
	scaleA, scaleB := int(f.call.types[0].Scale), int(f.call.types[1].Scale)
	out := loop.View[float64](f.out.fixed)
	for i := range out {
		divisor := b[i&maskB].Float64(scaleB)
		out[i] = a[i&maskA].Float64(scaleA) / divisor
		if divisor == 0 {
			f.dividedByZero(i)
		}
	}
}

func decimalRemainders(f *frame) {
	a, maskA := decimalOperand(f.args[0].fixed)
	b, maskB := decimalOperand(f.args[1].fixed)
	out := decimal.View(f.out.fixed)
	clear(out)
	for i := range out {
		if divisor := b[i&maskB]; divisor == (decimal.Value{}) {
			f.dividedByZero(i)
		} else {
			_, out[i] = a[i&maskA].QuoRem(divisor)
		}
	}
}

func mapDecimals(fn func(decimal.Value) decimal.Value) func(*frame) {
	return func(f *frame) {
		out := decimal.View(f.out.fixed)
		for i, v := range decimal.View(f.args[0].fixed) {
			out[i] = fn(v)
		}
	}
}

func decimalSign(v decimal.Value) decimal.Value { return decimal.FromInt64(int64(v.Sign())) }

// roundDecimals converts the first argument to the scale of the result. If that is smaller, the result
// must have the precision of the argument.
func roundDecimals(mode decimal.Rounding) func(*frame) {
	return func(f *frame) {
		a, mask := decimalOperand(f.args[0].fixed)
		out, dropped := decimal.View(f.out.fixed), int(f.call.types[0].Scale)-int(f.call.result.Scale)
		for i := range out {
			ok := true
			if dropped > 0 {
				out[i] = a[i&mask].DropDigits(dropped, mode)
			} else {
				out[i], ok = a[i&mask].Mul(decimal.Pow10(-dropped))
			}
			if !ok {
				f.overflowed(i)
			}
		}
	}
}

// roundDecimalsToPlaces is roundDecimals for a number of places that may vary or be negative.
func roundDecimalsToPlaces(mode decimal.Rounding) func(*frame) {
	return func(f *frame) {
		a, mask := decimalOperand(f.args[0].fixed)
		out, from := decimal.View(f.out.fixed), int(f.call.types[0].Scale)
		precision, scale := f.call.result.Digits()
		var places [stride]int64
		for f.next(nil, &places) {
			for i, n := range places[:f.count] {
				row, kept := f.from+i, min(n, int64(from))
				if kept < int64(from-decimal.MaxPrecision) {
					out[row] = decimal.Value{}
					continue
				}
				v, ok := a[row&mask].DropDigits(from-int(kept), mode).Rescale(int(kept), precision, scale)
				out[row] = v
				if !ok {
					f.overflowed(row)
				}
			}
		}
	}
}

// rescaleSaturating converts to the scale of the result. A value that would change becomes ±10^38, which
// equals no decimal.
func rescaleSaturating(f *frame) {
	out, added := decimal.View(f.out.fixed), int(f.call.result.Scale)-int(f.call.types[0].Scale)
	beyond := decimal.Pow10(decimal.MaxPrecision)
	for i, v := range decimal.View(f.args[0].fixed) {
		var exact bool
		if added >= 0 {
			out[i], exact = v.Mul(decimal.Pow10(added))
		} else {
			quotient, remainder := v.QuoRem(decimal.Pow10(-added))
			out[i], exact = quotient, remainder == decimal.Value{}
		}
		if !exact && v.Hi < 0 {
			out[i] = beyond.Neg()
		} else if !exact {
			out[i] = beyond
		}
	}
}

// sumDecimalLists is sum, or mean if the result is an F64.
func sumDecimalLists(f *frame) {
	l := f.lists(0)
	items, scale := decimal.View(l.items.fixed), int(f.call.types[0].Item().Scale)
	clear(f.out.fixed)
	for row := range f.out.n {
		from, to := l.at(row)
		if from == to || !f.wanted(row) {
			f.run.blank(&f.out, row)
			continue
		}
		var sum decimal.Sum
		for _, v := range items[from:to] {
			sum.Add(v)
		}
		if f.out.kind == types.F64 {
			loop.View[float64](f.out.fixed)[row] = sum.Mean(int64(to-from), scale)
		} else if total, ok := sum.Value(); ok {
			decimal.View(f.out.fixed)[row] = total
		} else {
			f.overflowed(row)
		}
	}
}

// compareDecimals does not branch on the values.
func compareDecimals(dst []byte, op cmpOp, a, b []byte) {
	// Bit 0 of holds is the result for equal values, bit 1 for a < b, and bit 2 for a > b.
	holds := [...]byte{opEQ: 0b001, opNE: 0b110, opLT: 0b010, opLE: 0b011, opGT: 0b100, opGE: 0b101}[op]
	right, mask := decimalOperand(b)
	clear(dst)
	for i, x := range decimal.View(a) {
		y := right[i&mask]
		tied := loop.Bit(x.Hi == y.Hi)
		less := loop.Bit(x.Hi < y.Hi) | tied&loop.Bit(x.Lo < y.Lo)
		greater := loop.Bit(x.Hi > y.Hi) | tied&loop.Bit(x.Lo > y.Lo)
		dst[i>>3] |= holds >> (less | greater<<1) & 1 << (i & 7)
	}
}

func winDecimals(wins, a, b []byte, n int, least bool) {
	if least {
		a, b = b, a
	}
	x, maskX := decimalOperand(a)
	y, maskY := decimalOperand(b)
	for i := range n {
		if x[i&maskX].Less(y[i&maskY]) {
			setBit(wins, i)
		}
	}
}

func decimalComparer(a, b []byte) func(i, j int) int {
	x, y := decimal.View(a), decimal.View(b)
	return func(i, j int) int { return x[i].Cmp(y[j]) }
}

func newDecimalMember(a node, set []column, not bool) node {
	members := make(map[decimal.Value]bool, len(set))
	for i := range set {
		members[decimal.Load(set[i].fixed)] = true
	}
	return &call{site: site{name: "IN", result: boolType, args: []node{a}}, work: func(f *frame) {
		clear(f.out.bits)
		for i, v := range decimal.View(f.args[0].fixed) {
			if members[v] != not {
				setBit(f.out.bits, i)
			}
		}
	}}
}
