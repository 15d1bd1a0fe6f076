// SPDX-License-Identifier: Apache-2.0

package expr

import "github.com/nervix-go/nervix/host/kernel/types"

// coalesce is the first non-null argument.
type coalesce struct {
	typ  types.Type
	args []node
	// lazy evaluates an argument only for the rows in which all earlier ones are null.
	lazy bool
	place
}

func newCoalesce(s site) node { return &coalesce{typ: s.result, args: s.args} }

func (x *coalesce) eval(r *run, sel []byte) column {
	var room [8]column
	cols := room[:0]
	needed := sel
	for _, a := range x.args {
		c := a.eval(r, needed)
		cols = append(cols, c)
		if x.lazy {
			needed = r.nullRows(&c, needed)
		}
	}
	var armRoom [8]arm
	arms := armRoom[:0]
	var open []byte
	for i := range cols {
		c := &cols[i]
		if c.null() {
			continue
		}
		if c.konst || c.valid == nil || allSet(c.valid, r.n) {
			if len(arms) == 0 {
				return *c
			}
			arms = append(arms, arm{*c, open})
			break
		}
		taken := r.mem.bitmap(r.n)
		for w := range words(r.n) {
			putWord(taken, w, validWord(open, w)&word(c.valid, w))
		}
		arms = append(arms, arm{*c, taken})
		open = r.without(open, taken)
	}
	switch {
	case len(arms) == 0:
		return r.nulls(x.typ.Scalar)
	case len(arms) == 1:
		return arms[0].col
	case !x.typ.IsScalar():
		return r.firstList(x.typ, sel, cols...)
	default:
		return r.blend(x.typ.Scalar, arms, sel, x.root)
	}
}

// nullif is null when a = b and a otherwise, also when b is null.
type nullif struct {
	kind types.Scalar
	a, b node
	place
}

func newNullif(s site) node { return &nullif{kind: s.first, a: s.args[0], b: s.args[1]} }

func (x *nullif) eval(r *run, sel []byte) column {
	a, b := x.a.eval(r, sel), x.b.eval(r, sel)
	if a.null() || b.null() {
		return a
	}
	eq := r.compare(opEQ, &a, &b, false)
	if eq.konst {
		if validAt(eq.valid, 0) && bitAt(eq.bits, 0) {
			return r.nulls(x.kind)
		}
		return a
	}
	out := a
	if a.konst {
		keep := r.without(nil, r.truth(&eq, nil))
		return r.blend(x.kind, []arm{{a, keep}}, sel, x.root)
	}
	out.src = nil
	out.valid, out.ownValid = r.mem.bitmap(r.n), true
	for w := range words(r.n) {
		putWord(out.valid, w, constWord(&a, w)&^(constWord(&eq, w)&boolWord(&eq, w)))
	}
	return out
}
