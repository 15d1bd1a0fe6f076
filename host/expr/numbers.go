// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/loop"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// number holds the operations of one fixed-width type. Those called for each batch take the bytes of columns: a column given to a function
// value would move to the heap.
type number struct {
	arith   func(op arithOp, kind types.Scalar, a, b node) node
	negate  func(kind types.Scalar, a node, abs bool) node
	member  func(a node, set []column, not bool) node
	compare func(dst []byte, op cmpOp, a, b []byte)
	wins    func(dst, a, b []byte, n int, least bool)
	// comparer and reduce serve the list functions.
	comparer func(a, b []byte) func(i, j int) int
	reduce   [reductions]func(*frame)

	convert      func(from, to types.Scalar) (fillFunc, fineFunc)
	fromBool     fillFunc
	toI64, toF64 fillFunc
	parse        putFunc
	print        writeFunc
}

// numbers is where a type of NSPL becomes a type of Go. Only conversions have a second switch, for
// their target. Like the table of types it has an entry for every Scalar, which is zero for other types.
var numbers = [256]number{
	types.U8: integerOf[uint8](), types.U16: integerOf[uint16](), types.U32: integerOf[uint32](), types.U64: integerOf[uint64](),
	types.I8: integerOf[int8](), types.I16: integerOf[int16](), types.I32: integerOf[int32](), types.I64: integerOf[int64](),
	types.F32: floatOf[float32](32), types.F64: floatOf[float64](64), types.Datetime: integerOf[int64](),
	types.Date: integerOf[int32](), types.Time: integerOf[int64](), types.WideDatetime: integerOf[int64](),
	types.Interval: {member: newIntervalMember, compare: compareIntervals, wins: winIntervals, comparer: intervalComparer},
	// The other operations of decimals depend on their scale; see check_decimal.go.
	types.Decimal: {member: newDecimalMember, compare: compareDecimals, wins: winDecimals, comparer: decimalComparer},
}

func numberOf[T loop.Number](lowest T) number {
	return number{
		member: newMember[T], compare: compareNumbers[T], wins: winValues[T], comparer: numberComparer[T],
		reduce:  [reductions]func(*frame){reduceMean: reduce(builtin.Mean[T]), reduceDistance: reduce(builtin.Distance[T])},
		convert: convertFrom[T], fromBool: boolTo[T], toI64: copyNumbers[T, int64], toF64: copyNumbers[T, float64],
		negate: func(kind types.Scalar, a node, abs bool) node {
			return &negate[T]{a: a, kind: kind, abs: abs, lowest: lowest}
		},
	}
}

func integerOf[T loop.Integer]() number {
	lowest := loop.Lowest[T]()
	n := numberOf(lowest)
	n.arith, n.parse, n.print = intArith[T], putWhole[T](-uint64(lowest), uint64(^lowest)), writeUnsigned[T]
	n.reduce[reduceSum], n.reduce[reduceDot] = reduce(builtin.SumIntegers[T]), reduce(builtin.DotIntegers[T])
	if lowest < 0 {
		n.print = writeSigned[T]
	}
	return n
}

func floatOf[T loop.Float](bits int) number {
	n := numberOf[T](0)
	n.arith, n.parse, n.print = floatArith[T], putFloat[T](bits), writeFloat[T]
	n.reduce[reduceSum], n.reduce[reduceDot] = reduce(builtin.SumFloats[T]), reduce(builtin.DotFloats[T])
	return n
}
