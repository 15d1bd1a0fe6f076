// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// kernel makes the node of a call. The kernels here own nulls, constants, selections, limits and memory, and show a Go function
//
//	one row     map1..3 if it cannot fail, try1..2 if it can, write1..3 if it makes text, list2 a list, floats if it is a real function
//	one slice   measure, search, bytewise
//
// Functions that look at nulls or at the context, such as coalesce and now, have nodes of their own.
type kernel func(site) node

// site is a call whose types were checked.
type site struct {
	name   string
	result types.Type
	args   []node
	// first is the type of the first argument.
	first types.Scalar
	// types are those of all arguments.
	types []types.Type
	// pattern is set by regular, factor and worstFactor by grownBy.
	pattern             *builtin.Pattern
	factor, worstFactor float64
	// literals holds the LITERAL arguments. They are not among args.
	literals literalOptions
	// sql is set for a kernel of compiled SQL, whose result may be NaN or infinite.
	sql bool
}

func newSite(name string, result types.Type, args []operand) site {
	s := site{name: name, result: result}
	for _, a := range args {
		s.args, s.types, s.first = append(s.args, a.node), append(s.types, a.typ), args[0].typ.Scalar
	}
	return s
}

func unchanged(s site) node { return s.args[0] }

// either chooses by the type of the first argument.
func either(integer, float kernel) kernel {
	return func(s site) node {
		if s.first.Float() {
			return float(s)
		}
		return integer(s)
	}
}

// regular compiles the second argument once, if it is a constant.
func regular(k kernel) kernel {
	return func(s site) node {
		if p, ok := s.args[1].(*constant); ok {
			s.pattern = builtin.CompileConstant(p.col.span(0))
		}
		return k(s)
	}
}

func map1[A argument, R outcome](fn func(A) R) kernel {
	return strict(func(f *frame) {
		var a [stride]A
		var out [stride]R
		for f.next(&a) {
			for m := f.live; m != 0; m &= m - 1 {
				i := lowestBit(m)
				out[i] = fn(a[i])
			}
			f.store(&out)
		}
	})
}

func map2[A, B argument, R outcome](fn func(A, B) R) kernel {
	return strict(func(f *frame) {
		var a [stride]A
		var b [stride]B
		var out [stride]R
		for f.next(&a, &b) {
			for m := f.live; m != 0; m &= m - 1 {
				i := lowestBit(m)
				out[i] = fn(a[i], b[i])
			}
			f.store(&out)
		}
	})
}

func map3[A, B, C argument, R outcome](fn func(A, B, C) R) kernel {
	return strict(func(f *frame) {
		var a [stride]A
		var b [stride]B
		var c [stride]C
		var out [stride]R
		for f.next(&a, &b, &c) {
			for m := f.live; m != 0; m &= m - 1 {
				i := lowestBit(m)
				out[i] = fn(a[i], b[i], c[i])
			}
			f.store(&out)
		}
	})
}

func try1[A argument, R outcome](fn func(*builtin.Row, A) R) kernel {
	return try2(func(r *builtin.Row, a A, _ none) R { return fn(r, a) })
}

func try2[A, B argument, R outcome](fn func(*builtin.Row, A, B) R) kernel {
	return strict(func(f *frame) {
		var a [stride]A
		var b [stride]B
		var out [stride]R
		for row := f.row(); f.next(&a, &b); {
			for m := f.live; m != 0; m &= m - 1 {
				i := lowestBit(m)
				if out[i] = fn(row, a[i], b[i]); row.Defect != nil {
					f.failed(i, row)
				}
			}
			f.store(&out)
		}
	})
}

func write1[A argument](fn func(*builtin.Row, A)) kernel {
	return write3(func(r *builtin.Row, a A, _, _ none) { fn(r, a) })
}

func write2[A, B argument](fn func(*builtin.Row, A, B)) kernel {
	return write3(func(r *builtin.Row, a A, b B, _ none) { fn(r, a, b) })
}

func write3[A, B, C argument](fn func(*builtin.Row, A, B, C)) kernel {
	return strict(func(f *frame) { writeRows(f, fn) })
}

func writeRows[A, B, C argument](f *frame, fn func(*builtin.Row, A, B, C)) {
	var a [stride]A
	var b [stride]B
	var c [stride]C
	for row := f.row(); f.next(&a, &b, &c); {
		for i := range f.count {
			if f.live>>i&1 != 0 {
				row.Text, row.Room = row.Text[:0], f.limit-f.size
				fn(row, a[i], b[i], c[i])
				switch {
				case !row.Fits(0):
					f.failed(i, row)
				case f.size+len(row.Text) <= len(f.out.text):
					f.size += copy(f.out.text[f.size:], row.Text)
				default:
					f.storeText(row)
				}
			}
			f.out.offs[f.from+i+1] = int32(f.size)
		}
	}
}

// bytewise maps the text of all rows at once, keeping their lengths. If all says that it cannot, one writes row by row.
func bytewise(all func(dst, src []byte) bool, one func(*builtin.Row, []byte)) kernel {
	return strict(func(f *frame) {
		s := f.args[0].texts()
		src := s.All()
		if len(src) <= f.limit {
			f.run.growText(&f.out, len(src))
		}
		if len(src) > f.limit || !all(f.out.text, src) {
			writeRows(f, func(r *builtin.Row, s []byte, _, _ none) { one(r, s) })
			return
		}
		offs, base := f.out.offs[:len(s.Offsets)], s.Offsets[0]
		for i, o := range s.Offsets {
			offs[i] = o - base
		}
		f.size = len(s.All())
	})
}

// measure gives a number for each text.
func measure(fn func(dst []int64, s builtin.Texts)) kernel {
	return strict(func(f *frame) { fn(loop.View[int64](f.out.fixed), f.args[0].texts()) })
}

// search sets a bit for each pair of texts. A side with one text stands for all rows.
func search(fn func(dst []byte, s, t builtin.Texts)) kernel {
	return strict(func(f *frame) {
		clear(f.out.bits)
		fn(f.out.bits, f.args[0].texts(), f.args[1].texts())
	})
}

// floats converts its argument to the type of the result, and fails the rows whose result is not finite.
func floats(fn func(float64) float64) kernel {
	return func(s site) node {
		s.args[0] = newCast(s.args[0], s.first, s.result.Scalar, false, false)
		if s.result.Scalar == types.F32 {
			return &call{site: s, work: func(f *frame) { mapFloats[float32](f, fn) }}
		}
		return &call{site: s, work: func(f *frame) { mapFloats[float64](f, fn) }}
	}
}

func mapFloats[T loop.Float](f *frame, fn func(float64) float64) {
	src := loop.View[T](f.args[0].fixed)
	dst := loop.View[T](f.out.fixed)[:len(src)]
	for i, x := range src {
		v := T(fn(float64(x)))
		if dst[i] = v; v-v != 0 && !f.call.sql && validAt(f.out.valid, i) {
			f.reject(i, builtin.Undefined)
		}
	}
}
