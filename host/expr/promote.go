// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// promote converts o to a float type if o is an integer literal that the type holds exactly.
// Otherwise it leaves o unchanged, and the caller reports the mismatch. A quotient such as 9 / 5 is
// not a literal, because it would already have lost its fraction.
func (c *checker) promote(o *operand, to types.Type) {
	if !o.integerLiteral || !to.Scalar.Float() {
		return
	}
	col, failures := evalConstant(o.node, 0)
	if failures.Len() > 0 {
		return
	}
	n := loop.View[int64](col.fixed)[0]
	rounded, col := float64(n), fixedConstant(types.F64, float64(n))
	if to.Scalar == types.F32 {
		rounded, col = float64(float32(n)), fixedConstant(types.F32, float32(n))
	}
	if rounded < 1<<63 && int64(rounded) == n {
		o.typ, o.node, o.integerLiteral = to, &constant{col}, false
		c.usesNewFeature("an integer literal in place of a float")
	}
}

// unify promotes the integer literals among operands to the type of the first float among them.
func (c *checker) unify(operands ...*operand) {
	for _, float := range operands {
		if float.typ.Scalar.Float() {
			for _, o := range operands {
				c.promote(o, float.typ)
			}
			return
		}
	}
}

func (c *checker) unifyAll(operands []operand) {
	pointers := make([]*operand, len(operands))
	for i := range operands {
		pointers[i] = &operands[i]
	}
	c.unify(pointers...)
}
