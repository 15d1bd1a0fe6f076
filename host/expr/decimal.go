// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math/bits"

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

// The next three functions compute the leading rows that 64 bits suffice for, and return their number.
// Their loops have no calls, so the operands stay in registers.

//go:noinline
func addSmall(out, a, b []decimal.Value, maskA, maskB int) int {
	for i := range out {
		v := a[i&maskA].Add(b[i&maskB])
		if !v.IsInt64() {
			return i
		}
		out[i] = v
	}
	return len(out)
}

//go:noinline
func subtractSmall(out, a, b []decimal.Value, maskA, maskB int) int {
	for i := range out {
		v := a[i&maskA].Sub(b[i&maskB])
		if !v.IsInt64() {
			return i
		}
		out[i] = v
	}
	return len(out)
}

//go:noinline
func multiplySmall(out, a, b []decimal.Value, maskA, maskB int) int {
	for i := range out {
		x, y := a[i&maskA], b[i&maskB]
		if !x.IsInt64() || !y.IsInt64() {
			return i
		}
		out[i] = decimal.Mul64(int64(x.Lo), int64(y.Lo))
	}
	return len(out)
}

func addDecimals(f *frame) {
	a, maskA := decimalOperand(f.args[0].fixed)
	b, maskB := decimalOperand(f.args[1].fixed)
	out := decimal.View(f.out.fixed)
	for i := addSmall(out, a, b, maskA, maskB); i < len(out); i++ {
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
	for i := subtractSmall(out, a, b, maskA, maskB); i < len(out); i++ {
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
	for i := multiplySmall(out, a, b, maskA, maskB); i < len(out); i++ {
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

// compareDecimals does not branch on the values. Each order is the borrow of a subtraction, or its
// complement: x <= y exactly if x - y - 1 borrows.
func compareDecimals(dst []byte, op cmpOp, a, b []byte) {
	left := decimal.View(a)
	right, mask := decimalOperand(b)
	orEqual, complement := loop.Bit(op == opLE || op == opGT), -loop.Bit(op == opNE || op == opGT || op == opGE)
	for first := 0; first < len(left); first += 64 {
		values, results := left[first:min(first+64, len(left))], uint64(0)
		if op == opEQ || op == opNE {
			for i, x := range values {
				y := right[(first+i)&mask]
				results |= loop.Bit((x.Lo^y.Lo)|uint64(x.Hi^y.Hi) == 0) << (i & 63)
			}
		} else {
			for i, x := range values {
				y := right[(first+i)&mask]
				highX, highY := uint64(x.Hi)^1<<63, uint64(y.Hi)^1<<63
				_, borrow := bits.Sub64(x.Lo, y.Lo, orEqual)
				_, borrow = bits.Sub64(highX, highY, borrow)
				results |= borrow << (i & 63)
			}
		}
		putWord(dst, first/64, results^complement)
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
