// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// mayFail reports whether any row at all could make e fail, or give it another value later. Unlike CanFail, it
// counts overflows and all calls. An expression for which it is false can be evaluated for further rows.
func mayFail(e *plan.Expr) bool {
	return e.Contains(func(part *plan.Expr) bool {
		switch part.Op {
		case plan.OpAdd, plan.OpSub, plan.OpMul:
			return part.Fallible || !fitsDecimal(wholeDigits(part), part.Type)
		case plan.OpDiv, plan.OpMod, plan.OpNeg, plan.OpShift, plan.OpNow, plan.OpCall:
			return true
		}
		return part.Fallible || part.Volatile
	})
}

// fitsDecimal reports whether t is a DECIMAL with room for so many digits before the point.
func fitsDecimal(digits int, t plan.Type) bool {
	precision, scale := t.Digits()
	return t.Scalar == types.Decimal && digits <= precision-scale
}

// wholeDigits returns an upper bound for the digits of an integer or decimal before its point.
func wholeDigits(e *plan.Expr) int {
	const int32Digits, uint64Digits = 10, 20
	isExact := func(e *plan.Expr) bool { return e.Type.Scalar.Integer() || e.Is(types.Decimal) }
	switch {
	case e.Op == plan.OpAdd, e.Op == plan.OpSub:
		return max(wholeDigits(e.Args[0]), wholeDigits(e.Args[1])) + 1
	case e.Op == plan.OpMul:
		return wholeDigits(e.Args[0]) + wholeDigits(e.Args[1])
	case e.Op == plan.OpCast && isExact(e.Args[0]) && e.Args[0].Type.Scale <= e.Type.Scale: // it does not round up
		return wholeDigits(e.Args[0])
	case e.Is(types.Decimal):
		precision, scale := e.Type.Digits()
		return precision - scale
	case e.Is(types.I32):
		return int32Digits
	}
	return uint64Digits
}
