// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"cmp"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/expr/pgfunc"
)

// Kind is the kind of a row's failure. All of them have error.code `evaluation`.
type Kind uint8

// The kinds of failure. Zero means no failure.
const (
	DivisionByZero  Kind = 1
	Overflow        Kind = 2
	CastFailed      Kind = 3
	InvalidArgument Kind = 4
	// FunctionFailed means that a WASM function trapped, exceeded a limit or broke its contract.
	FunctionFailed Kind = 5
	// Unavailable means that the node could not run a WASM function, or has interrupted the evaluation.
	// The row is not at fault, so it must not be acknowledged.
	Unavailable Kind = 6
	// BatchFull means that the results of all rows together exceed Limits.Batch. It is the only failure that
	// depends on the other rows. Users see it as an overflow.
	BatchFull Kind = 7
	// noRoom is the kind of builtin.NoRoom within an evaluation. run.fail reports it as Overflow.
	noRoom Kind = 8
	// CastOutOfRange means that a valid value does not fit the type of a cast. Users see it as CastFailed.
	CastOutOfRange Kind = 9
	// LostDigits means that a column would round a number, and TextTooLong that it would cut a text.
	// Users see both as InvalidArgument.
	LostDigits  Kind = 10
	TextTooLong Kind = 11
)

// String returns the name of the kind, as error messages show it.
func (k Kind) String() string {
	switch k {
	case DivisionByZero:
		return "division_by_zero"
	case Overflow, BatchFull, noRoom:
		return "overflow"
	case CastFailed, CastOutOfRange:
		return "cast_failed"
	case InvalidArgument, LostDigits, TextTooLong:
		return "invalid_argument"
	case FunctionFailed:
		return "function_failed"
	case Unavailable:
		return "unavailable"
	default:
		return "none"
	}
}

// Failure is the first failure of one row in evaluation order. Text names the function and the defect and never holds a value.
type Failure struct {
	Row  int
	Kind Kind
	Text string
}

// Failures lists the failed rows of one evaluation in row order, each row once.
type Failures struct {
	Rows []Failure
	// Bits has a bit set for every failed row, in Arrow's bit order from bit 0.
	Bits []byte
}

// Failed says whether the row is in the list.
func (f *Failures) Failed(row int) bool { return f != nil && bitAt(f.Bits, row) }

// Len is the number of failed rows; a nil list has none.
func (f *Failures) Len() int {
	if f == nil {
		return 0
	}
	return len(f.Rows)
}

// run is the state of one evaluation. It lives in the Scratch so that an evaluation allocates only its result.
type run struct {
	env    *Env
	mem    *Scratch
	n      int
	failed []byte
	list   []Failure
	// transient says that no array is made of the root's column, so that it stays in the scratch.
	transient bool
	// made is the text of the columns finished so far.
	made int
	// stack holds the arguments of the calls that have begun.
	stack []column
	frame frame
	// owned are the lists made so far.
	owned []arrow.Array
	// bound holds the arguments of the inlined functions that have begun, by slot.
	bound []column
	// variables holds the parameters and captures of the innermost lambda. In its body, n counts
	// elements, and rows still counts the rows of the attempt.
	variables []column
	rows      int

	// from is the row of env that the nodes see as row 0.
	from int
	// inSection is set once Poll has entered Env.Section, until the attempt ends.
	inSection bool
	// metered is set during an attempt. allocated is what it has charged, in bytes, and reserved the part
	// of that which the Meter has granted.
	metered             bool
	allocated, reserved int
	// unfinished are the buffers from Env.Alloc that no array owns yet.
	unfinished []*memory.Buffer
}

func (r *run) start(env *Env, from, to int) {
	r.env, r.from, r.n = env, from, to-from
	r.rows = r.n
	r.failed, r.list = nil, r.list[:0]
	r.transient, r.metered = false, true
	r.made, r.allocated, r.reserved = 0, 0, 0
}

// release ends an attempt, which may have been aborted in any node.
func (r *run) release() {
	for _, a := range r.owned {
		a.Release()
	}
	for _, b := range r.unfinished {
		b.Release()
	}
	r.owned = emptied(r.owned)
	r.unfinished = emptied(r.unfinished)
	r.bound = emptied(r.bound)
	r.stack = emptied(r.stack)
	r.variables = nil
	r.frame = frame{}
	r.metered = false
	r.mem.reset()
	if r.reserved > 0 && r.mem.meter != nil {
		r.mem.meter.Release()
	}
}

// emptied returns s without elements, and keeps none of them alive.
func emptied[T any](s []T) []T {
	clear(s)
	return s[:0]
}

func (r *run) fail(row int, kind Kind, text string) {
	if r.failed == nil {
		r.failed = r.mem.zeros(r.n)
	}
	if bitAt(r.failed, row) {
		return
	}
	if kind == noRoom {
		if r.env.TextLimit == 0 {
			panic(tooMuchWork) // other rows may have taken the room
		}
		kind = Overflow
	}
	setBit(r.failed, row)
	r.list = append(r.list, Failure{row, kind, text})
}

// failures copies the list out of the scratch, in row order.
func (r *run) failures() *Failures {
	if len(r.list) == 0 {
		return nil
	}
	slices.SortFunc(r.list, func(a, b Failure) int { return cmp.Compare(a.Row, b.Row) })
	return &Failures{Rows: slices.Clone(r.list), Bits: slices.Clone(r.failed)}
}

// reject makes row i of c null and reports it if it is selected. For a constant column every selected row fails.
func (r *run) reject(c *column, sel []byte, i int, kind Kind, text string) {
	r.blank(c, i)
	switch {
	case !c.konst:
		if sel == nil || bitAt(sel, i) {
			r.fail(i, kind, text)
		}
	case sel == nil:
		for row := range r.n {
			r.fail(row, kind, text)
		}
	default:
		eachSet(sel, r.n, func(row int) { r.fail(row, kind, text) })
	}
}

// blank makes row i of c null.
func (r *run) blank(c *column, i int) {
	if !c.ownValid {
		v := r.mem.bitmap(c.n)
		if c.valid == nil {
			fillBits(v, c.n, true)
		} else {
			copy(v, c.valid)
		}
		c.valid, c.ownValid = v, true
	}
	clearBit(c.valid, i)
}

// defectKinds has the defects that have a kind of their own.
var defectKinds = map[*builtin.Defect]Kind{
	builtin.NoRoom: noRoom, parameterRange: CastOutOfRange, lostDigits: LostDigits, pgfunc.TextTooLong: TextTooLong,
}
