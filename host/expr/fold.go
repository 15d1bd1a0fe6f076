// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"
	"slices"

	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

const (
	// maxFolded is the longest text that a check computes: repeat makes a long one of a few words.
	maxFolded = 16 << 10
	// maxFoldedSurplus is by how much a text that a program keeps may exceed its expression. It keeps the
	// memory of a statement in proportion to its length.
	maxFoldedSurplus = 1 << 10
)

// fold replaces an expression that depends on nothing by its value. One that fails stays as it is: its rows fail where and when they would
// have failed, because the same node computes it.
func (c *checker) fold(v operand) operand {
	if v.bad || v.null || !v.constant || c.opts.KeepConstants || !v.typ.IsScalar() {
		return v
	}
	if _, done := v.node.(*constant); done {
		return v
	}
	// Folding is optional, so it gets no more than the smallest evaluation.
	env := &Env{Rows: 1, TextLimit: maxFolded, Scratch: NewMeteredScratch(&fixedAllowance{})}
	switch col, failures := evalDetached(v.node, env); {
	case env.Scratch.interrupted:
	case failures.Len() > 0:
		c.warnOfFailure(v, failures.Rows[0])
	case len(col.text) > v.span.Length+maxFoldedSurplus:
		v.computedBytes = len(col.text)
	case col.konst:
		v.node = &constant{col}
	}
	return v
}

// evalConstant runs a node that depends on nothing and copies its one value.
func evalConstant(n node) (column, *Failures) { return evalDetached(n, ConstantEnv()) }

func evalDetached(n node, env *Env) (col column, failures *Failures) {
	r := env.newRun()
	reason := r.attempt(env, 0, 1, func() {
		col = detach(n.eval(r, nil))
		failures = r.failures()
	})
	if reason != completed {
		return r.nulls(types.I64), &Failures{Rows: []Failure{r.mem.explain(reason)}, Bits: []byte{1}}
	}
	return col, failures
}

// detach copies a column out of the scratch.
func detach(c column) column {
	c.valid, c.fixed, c.bits = bytes.Clone(c.valid), bytes.Clone(c.fixed), bytes.Clone(c.bits)
	c.offs, c.text = slices.Clone(c.offs), bytes.Clone(c.text)
	c.ownValid = false
	if c.fixed != nil { // bytes.Clone promises no alignment
		aligned := loop.Raw(make([]uint64, (len(c.fixed)+7)/8))[:len(c.fixed)]
		copy(aligned, c.fixed)
		c.fixed = aligned
	}
	return c
}

func boolConstant(v bool) column {
	return column{kind: types.Bool, n: 1, konst: true, bits: []byte{byte(loop.Bit(v))}}
}

func fixedConstant[T loop.Number](kind types.Scalar, v T) column {
	room := loop.Raw(make([]uint64, 1))[:width(kind)]
	loop.View[T](room)[0] = v
	return column{kind: kind, n: 1, konst: true, fixed: room}
}

func textConstant(s string) column {
	return column{kind: types.String, n: 1, konst: true, offs: []int32{0, int32(len(s))}, text: []byte(s)}
}
