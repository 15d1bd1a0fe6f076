// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/kernel/heap"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// A Meter grants memory and time to the evaluations of one Scratch. Small evaluations do not call it.
type Meter interface {
	// HeapLimit returns the size of the heap in bytes, from which the limits of a row follow.
	HeapLimit() int64
	// Reserve is called before more bytes are allocated. If it returns false without wait, the evaluation
	// is repeated with fewer rows. If it returns false with wait, the evaluation is interrupted.
	Reserve(bytes int, wait bool) bool
	// Release ends all reservations.
	Release()
	// Continue is called regularly during long computations. False interrupts the evaluation.
	Continue() bool
	// AdmitLargeRows is called before a result with much enlarged rows is returned. It may wait for
	// memory. False interrupts the evaluation.
	AdmitLargeRows() bool
}

// UnmeteredBytes is what an evaluation may allocate without a reservation, and the least that it reserves.
const UnmeteredBytes = 1 << 20

// Limits bounds the strings and lists that expressions compute, in bytes.
type Limits struct {
	// Work is what one expression may compute for one row, intermediate results included.
	Work int
	// Enlargement is by how much the results for one row may exceed a short input. It is small because
	// a stateful operator keeps many copies of a row.
	Enlargement int
	// Batch is the size of the results for all rows. Callers stay below it by following Growth.
	Batch int
}

// LimitsFor returns the limits for a heap of the given size.
func LimitsFor(heapBytes int64) Limits {
	share := func(divisor, least, most int64) int { return int(min(max(heapBytes/divisor, least), most)) }
	return Limits{
		Work:        share(8, 1<<20, maxWork),
		Enlargement: share(128, 256<<10, types.MaxPayload),
		Batch:       share(6, types.MaxPayload, maxWork),
	}
}

// rowLimit returns how large the results for an input row may be. A long input may triple, so that a
// document can stand beside two converted copies. That growth is capped, because it compounds over views.
func (l Limits) rowLimit(inputBytes int) int {
	return inputBytes + min(max(2*inputBytes, l.Enlargement), 4*l.Enlargement, types.MaxPayload)
}

// abortReason is why an attempt ended early. Nodes panic with it, and run.attempt recovers.
type abortReason uint8

const (
	completed abortReason = iota
	// tooMuchWork means that the rows need too much memory or time to be evaluated together.
	tooMuchWork
	// rowTooLarge means that a row exceeds Limits.Enlargement.
	rowTooLarge
	interrupted
)

// attempt calls evaluate for the rows [from, to) of env, and then releases the working memory.
func (r *run) attempt(env *Env, from, to int, evaluate func()) (reason abortReason) {
	if r.mem.interrupted {
		return interrupted
	}
	r.start(env, from, to)
	defer func() {
		r.release()
		if r.inSection {
			r.inSection = false
			env.Section.Leave()
		}
		switch value := recover().(type) {
		case nil:
		case abortReason:
			reason = value
			r.mem.interrupted = value == interrupted
		default:
			panic(value)
		}
	}()
	evaluate()
	return completed
}

// Charge implements builtin.Meter. It precedes each allocation whose size depends on the rows.
func (r *run) Charge(bytes int) {
	r.allocated += bytes
	if r.allocated > UnmeteredBytes+r.reserved && r.metered {
		r.reserve()
	}
}

func (r *run) reserve() {
	// A value is built in a buffer that doubles, and is then copied to its column.
	if r.allocated > 3*r.mem.limits.Work {
		panic(tooMuchWork)
	}
	// Only a single row waits. Several are divided instead, so that ordinary rows make progress within
	// UnmeteredBytes even while others hold the whole budget.
	bytes, wait := r.allocated-r.reserved, r.rows <= 1
	switch {
	case r.mem.meter == nil || r.mem.meter.Reserve(bytes, wait):
		r.reserved += bytes
	case wait:
		panic(interrupted)
	default:
		panic(tooMuchWork)
	}
}

// Poll implements builtin.Meter. The attempt has taken long, so its rest runs in the Section.
func (r *run) Poll() {
	if r.metered && !r.inSection && r.env.Section != nil {
		r.inSection = true
		r.env.Section.Enter()
	}
	if r.metered && r.mem.meter != nil && !r.mem.meter.Continue() {
		panic(interrupted)
	}
}

// produce accounts for nested values that are about to be allocated.
func (r *run) produce(bytes int) {
	r.made += bytes
	r.Charge(bytes)
}

// maxScanBytes is how much of a constant argument a kernel may read, over all rows, without a poll.
const maxScanBytes = 256 << 20

// spendOn accounts for the time that a kernel takes to read an argument for each of n rows.
func (r *run) spendOn(c *column, n int) {
	bytes := c.variableBytes()
	if c.konst && n > 1 {
		bytes *= n
		if bytes > maxScanBytes {
			panic(tooMuchWork)
		}
	}
	r.mem.row.Spend(bytes)
}

// fixedAllowance is the Meter of constants that are evaluated while a statement is planned. Nothing can
// cancel those, and every node must come to the same result.
type fixedAllowance struct{ bytes, polls int }

func (a *fixedAllowance) HeapLimit() int64     { return heap.Limit() }
func (a *fixedAllowance) Release()             {}
func (a *fixedAllowance) AdmitLargeRows() bool { return true }

func (a *fixedAllowance) Reserve(bytes int, _ bool) bool {
	a.bytes -= bytes
	return a.bytes >= 0
}

func (a *fixedAllowance) Continue() bool {
	a.polls--
	return a.polls >= 0
}

// ConstantEnv returns an Env of one row for a constant in a statement. A costly constant fails in it.
func ConstantEnv() *Env {
	return &Env{Rows: 1, Scratch: NewMeteredScratch(&fixedAllowance{bytes: 8 << 20, polls: 16})}
}
