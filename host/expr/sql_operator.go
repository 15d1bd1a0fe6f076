// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
)

// The operators of SQL that differ from those of NSPL.
func init() {
	registerSQL([]sqlKernel{
		{"sql_and(a BOOL, ...) BOOL", func(s site) node { return &lazyLogic{args: s.args} }},
		{"sql_or(a BOOL, ...) BOOL", func(s site) node { return &lazyLogic{args: s.args, or: true} }},
		{"sql_coalesce(a ANY, ...) LIKE a OPTIONAL IF ALL", func(s site) node {
			return &coalesce{typ: s.result, args: s.args, lazy: true}
		}},
		{"sql_try(x ANY) LIKE x OPTIONAL", func(s site) node { return &nullOnFailure{s} }},

		{"sql_add(a FLOAT, b LIKE a) LIKE a", ieeeArithmetic(opAdd)},
		{"sql_subtract(a FLOAT, b LIKE a) LIKE a", ieeeArithmetic(opSub)},
		{"sql_multiply(a FLOAT, b LIKE a) LIKE a", ieeeArithmetic(opMul)},
		{"sql_divide(a FLOAT, b LIKE a) LIKE a", ieeeArithmetic(opDiv)},
		{"sql_remainder(a FLOAT, b LIKE a) LIKE a", map2(floatRemainder)},
		{"sql_quotient(a FLOAT, b LIKE a) LIKE a", strict(floatQuotients)},

		{"sql_ordinal(x FLOAT) I64", func(s site) node { return &floatOrdinal{strict(floatOrdinals)(s), s.args[0]} }},
		{"sql_less(a SCALAR, b LIKE a) BOOL", func(s site) node { return &compare{a: s.args[0], b: s.args[1], op: opLT} }},
		{"sql_in(x SCALAR, element LIKE x, ...) BOOL", func(s site) node { return &equalsAny{s.args[0], s.args[1:]} }},
		{"sql_concat(s STRING, ...) STRING", strict(concatStrictly)},
		{"sql_concat(b BYTES, ...) BYTES", strict(concatStrictly)},
	})
}

// lazyLogic is AND or OR. It evaluates each argument only for the rows that the earlier ones leave undecided.
type lazyLogic struct {
	args []node
	or   bool
}

func (x *lazyLogic) eval(r *run, sel []byte) column {
	result := x.args[0].eval(r, sel)
	for _, arg := range x.args[1:] {
		decisive := result
		if !x.or {
			decisive = r.not(&result, false)
		}
		sel = r.without(sel, r.truth(&decisive, sel))
		if !anySet(sel, r.n) {
			break
		}
		next := arg.eval(r, sel)
		result = r.logic(&result, &next, x.or, false)
	}
	return result
}

// equalsAny is IN for any elements.
type equalsAny struct {
	value    node
	elements []node
}

func (x *equalsAny) eval(r *run, sel []byte) column {
	value, found := x.value.eval(r, sel), r.boolColumn(false)
	for _, n := range x.elements {
		element := n.eval(r, sel)
		equal := r.compare(opEQ, &value, &element, false)
		found = r.logic(&found, &equal, true, false)
	}
	return found
}

// nullRows returns the rows of sel in which c is null.
func (r *run) nullRows(c *column, sel []byte) []byte {
	out := r.mem.bitmap(r.n)
	for w := range words(r.n) {
		putWord(out, w, validWord(sel, w)&^constWord(c, w))
	}
	return out
}

// nullOnFailure is try(x).
type nullOnFailure struct{ site }

func (x *nullOnFailure) eval(r *run, sel []byte) column {
	earlier := len(r.list)
	value := x.args[0].eval(r, sel)
	if len(r.list) == earlier {
		return value
	}
	// Withdraw the new failures, except those for which the row is not at fault.
	succeeded := r.without(sel, r.failed)
	kept := r.list[:earlier]
	for _, failure := range r.list[earlier:] {
		if failure.Kind == Unavailable {
			kept = append(kept, failure)
		} else {
			clearBit(r.failed, failure.Row)
		}
	}
	r.list = kept
	arms := []arm{{value, succeeded}}
	switch {
	case !anySet(succeeded, r.n):
		return r.nulls(x.first)
	case x.result.IsNested():
		return r.blendNested(x.result, arms, sel)
	default:
		return r.blend(x.first, arms, sel, false)
	}
}

// ieeeArithmetic is an operator on floats that never fails.
func ieeeArithmetic(op arithOp) kernel {
	return func(s site) node {
		n := numbers[s.first].arith(op, s.first, s.args[0], s.args[1])
		switch x := n.(type) {
		case *arith[float32]:
			x.exact = nil
		case *arith[float64]:
			x.exact = nil
		}
		return n
	}
}

// floatRemainder is math.Mod with the NaN that C's fmod returns, whose sign shows in text.
func floatRemainder(a, b float64) float64 {
	if remainder := math.Mod(a, b); !math.IsNaN(remainder) {
		return remainder
	}
	product := a * b
	return product / math.Abs(product)
}

// floatQuotients is // on floats, which differs from / only by failing for a zero divisor.
func floatQuotients(f *frame) {
	var a, b, out [stride]float64
	for f.next(&a, &b) {
		for i := range f.count {
			out[i] = a[i] / b[i]
			if b[i] == 0 && validAt(f.out.valid, f.from+i) {
				f.run.reject(&f.out, f.sel, f.from+i, DivisionByZero, "`//`: division by zero")
			}
		}
		f.store(&out)
	}
}

// floatOrdinal is sql_ordinal. It has a type of its own, so that Bounds can find its operand.
type floatOrdinal struct {
	node
	operand node
}

// floatOrdinals maps floats to integers in SQL's order: both zeros are equal, and so are all NaNs, which
// exceed infinity.
func floatOrdinals(f *frame) {
	out := loop.View[int64](f.out.fixed)
	var values [stride]float64
	for f.next(&values) {
		for i, v := range values[:f.count] {
			bits := int64(math.Float64bits(v))
			sign := bits >> 63
			out[f.from+i] = (bits&math.MaxInt64 ^ sign) - sign
			if math.IsNaN(v) {
				out[f.from+i] = math.MaxInt64
			}
		}
	}
}

// concatStrictly is ||.
func concatStrictly(f *frame) {
	f.writeEach(func(row *builtin.Row, i int) {
		for j := range f.args {
			row.Write(f.textAt(j, i))
		}
	})
}

// textAt returns the value of a STRING or BYTES argument in a row.
func (f *frame) textAt(argument, row int) []byte {
	c := &f.args[argument]
	return c.span(c.at(row))
}

// writeEach is writeRows for a function that reads its arguments from the frame.
func (f *frame) writeEach(write func(row *builtin.Row, i int)) {
	row := f.row()
	for i := range f.out.n {
		if f.wanted(i) {
			row.Text, row.Room = row.Text[:0], f.limit-f.size
			write(row, i)
			if row.Fits(0) {
				f.storeText(row)
			} else {
				f.failed(i, row)
			}
		}
		f.out.offs[i+1] = int32(f.size)
	}
}
