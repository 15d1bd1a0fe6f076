// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// extrema is greatest and least: nulls are skipped, NaN is above all, both zeros are equal, the first of equals stays.
type extrema struct {
	kind  types.Scalar
	args  []node
	least bool
	place
}

func extreme(least bool) kernel {
	return func(s site) node { return &extrema{kind: s.first, args: s.args, least: least} }
}

func (x *extrema) eval(r *run, sel []byte) column {
	best := x.args[0].eval(r, sel)
	for i, a := range x.args[1:] {
		c := a.eval(r, sel)
		best = r.better(&best, &c, x, sel, x.root && i == len(x.args)-2)
	}
	return best
}

// better takes b where it beats a, or where a is null.
func (r *run) better(a, b *column, x *extrema, sel []byte, root bool) column {
	kind, least := x.kind, x.least
	if a.null() {
		return *b
	}
	if b.null() {
		return *a
	}
	konst := a.konst && b.konst
	n := r.n
	if konst {
		n = 1
	}
	wins := r.mem.zeros(n)
	switch {
	case kind == types.Bool:
		for i := range n {
			va, vb := bitAt(a.bits, a.at(i)), bitAt(b.bits, b.at(i))
			if va != vb && vb != least {
				setBit(wins, i)
			}
		}
	case textual(kind):
		for i := range n {
			d := bytes.Compare(b.span(b.at(i)), a.span(a.at(i)))
			if least && d < 0 || !least && d > 0 {
				setBit(wins, i)
			}
		}
	default:
		numbers[kind].wins(wins, a.fixed, b.fixed, n, least)
	}
	if konst {
		if bitAt(wins, 0) {
			return *b
		}
		return *a
	}
	left, right := r.mem.bitmap(r.n), r.mem.bitmap(r.n)
	for w := range words(n) {
		va, vb := constWord(a, w), constWord(b, w)
		pick := vb & (word(wins, w) | ^va)
		putWord(right, w, pick)
		putWord(left, w, va&^pick)
	}
	return r.blend(kind, []arm{{*a, left}, {*b, right}}, sel, root)
}

// winValues compares n pairs; a side with one value stands for all rows.
func winValues[T loop.Number](wins, a, b []byte, n int, least bool) {
	va, vb := loop.View[T](a), loop.View[T](b)
	maskA, maskB := -int(loop.Bit(len(va) > 1)), -int(loop.Bit(len(vb) > 1))
	for i := range n {
		p, q := va[i&maskA], vb[i&maskB]
		above := q > p || (q != q && p == p)
		below := q < p || (p != p && q == q)
		if least && below || !least && above {
			setBit(wins, i)
		}
	}
}

// clamp is a value held between two bounds; NaN stays NaN.
type clamp struct {
	site
	place
}

func newClamp(s site) node { return &clamp{site: s} }

func (x *clamp) eval(r *run, sel []byte) column {
	v, low, high := x.args[0].eval(r, sel), x.args[1].eval(r, sel), x.args[2].eval(r, sel)
	ordered, under, over := r.compare(opLE, &low, &high, false), r.compare(opLT, &v, &low, false), r.compare(opGT, &v, &high, false)
	live := r.mem.bitmap(r.n)
	for w := range words(r.n) {
		putWord(live, w, validWord(sel, w)&constWord(&v, w)&constWord(&ordered, w))
	}
	sound := r.truth(&ordered, live)
	eachSet(r.without(live, sound), r.n, func(row int) {
		r.fail(row, InvalidArgument, "clamp: the lower bound is above the upper, or one is NaN")
	})
	raised, lowered := r.truth(&under, sound), r.truth(&over, sound)
	return r.blend(x.first, []arm{{v, r.without(r.without(sound, raised), lowered)}, {low, raised}, {high, lowered}}, sel, x.root)
}
