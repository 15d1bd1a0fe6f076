// SPDX-License-Identifier: Apache-2.0

// Package builtin holds the Go functions behind the builtins of NSPL. Each sees one row or one slice of values, never a null, and changes
// no argument. Text is valid UTF-8; positions count characters from 1. The table in package expr names them and says what they mean.
package builtin

import (
	"golang.org/x/text/cases"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// Defect is why a row has no value. Its text holds nothing of the row.
type Defect struct {
	// Overflow means that the result is too large, and Unparsable that a string has the wrong format.
	// With neither, an argument is invalid.
	Overflow, Unparsable bool
	Text                 string
}

// The defects that many functions share.
var (
	OutOfRange = &Defect{Overflow: true, Text: "result is outside the range of the type"}
	NotFinite  = &Defect{Text: "the argument or the result is NaN or infinite"}
	Undefined  = &Defect{Text: "there is no finite result for the argument; test it first with IF"}
	TooLong    = &Defect{Overflow: true, Text: "the result would be " + types.BeyondMaxPayload}
	NoRoom     = &Defect{Overflow: true, Text: "the expression makes too much text at once"}
)

// Null is no failure: the function has no value for the row. Its signature must say OPTIONAL.
var Null = &Defect{}

// Meter accounts for the memory and time of a function. Its methods may panic to end the evaluation.
type Meter interface {
	// Charge precedes an allocation.
	Charge(bytes int)
	// Poll is called once in pollSteps steps.
	Poll()
}

// pollSteps is the work between two polls, a few milliseconds at most. A step reads about one byte.
const pollSteps = 1 << 20

// Row is given to functions that can fail or that make text. It belongs to one lane; the zero value is ready.
type Row struct {
	// Type is that of the first argument.
	Type types.Scalar
	// Defect is set by the function to fail the row.
	Defect *Defect
	// Text is the result, to which the function appends, and Room the bytes that its column has left.
	Text []byte
	Room int
	// Ends divides Text into items, where the result is a list.
	Ends []int
	// Pattern is the regular expression of the call, where that is a constant.
	Pattern *Pattern
	// Meter may be nil.
	Meter Meter

	searchBytes  int // charged for the threads of searches since Shrink
	steps        int // since the last poll
	upper, lower *cases.Caser
	alphabet     alphabet
	patterns     patterns
	like         *likeAutomaton // of the last pattern that needed one
}

// Fits says whether the row is sound and may have n more bytes of text, and fails it if not. A function whose result can be many times its
// arguments asks before it writes.
func (r *Row) Fits(n int) bool {
	switch n += len(r.Text); {
	case r.Defect != nil:
	case n > types.MaxPayload:
		r.Defect = TooLong
	case n > r.Room:
		r.Defect = NoRoom
	}
	return r.Defect == nil
}

// Spend announces work. A function calls it if it takes much longer than reading its arguments.
func (r *Row) Spend(steps int) {
	r.steps += steps
	if r.steps >= pollSteps {
		r.poll()
	}
}

func (r *Row) poll() {
	r.steps = 0
	if r.Meter != nil {
		r.Meter.Poll()
	}
}

func (r *Row) charge(bytes int) {
	if r.Meter != nil {
		r.Meter.Charge(bytes)
	}
}

// Grow makes room for n more bytes of Text, and charges for it. A function calls it or reserve before
// it appends more than a few bytes.
func (r *Row) Grow(n int) {
	if n > cap(r.Text)-len(r.Text) {
		r.reallocate(len(r.Text) + n)
	}
}

func (r *Row) reallocate(size int) {
	const spare = 4 << 10 // so that a short suffix does not double a long text
	size = max(size, min(2*cap(r.Text), r.Room, types.MaxPayload)) + min(size, spare)
	r.charge(size - cap(r.Text))
	r.Text = append(make([]byte, 0, size), r.Text...)
}

// reserve is Fits followed by Grow.
func (r *Row) reserve(n int) bool {
	if !r.Fits(n) {
		return false
	}
	r.Grow(n)
	return true
}

// Write appends to Text, or fails the row if there is no room.
func (r *Row) Write(s []byte) {
	if r.reserve(len(s)) {
		r.Text = append(r.Text, s...)
	}
}

// NullItem stands in Row.Ends for an item that is null.
const NullItem = -1

// Item adds a text to a result that is a list.
func (r *Row) Item(s []byte) {
	r.Write(s)
	r.Ends = append(r.Ends, len(r.Text))
}

// Shrink gives up working memory of more than about limit bytes.
func (r *Row) Shrink(limit int) {
	r.searchBytes = 0
	if r.like != nil && r.like.size() > limit {
		r.like = nil
	}
	if cap(r.Text)+8*len(r.alphabet.from)+len(r.alphabet.to) > limit {
		r.Text, r.alphabet = nil, alphabet{}
	}
}

// Texts is a slice of texts as Arrow lays it out: Offsets has one entry more than there are texts, and indexes Data.
type Texts struct {
	Offsets []int32
	Data    []byte
}

// Len is the number of texts.
func (t *Texts) Len() int { return len(t.Offsets) - 1 }

// At is text i; a single text stands for every i.
func (t *Texts) At(i int) []byte {
	if len(t.Offsets) == 2 {
		i = 0
	}
	return t.Data[t.Offsets[i]:t.Offsets[i+1]]
}

// All is the texts one after the other.
func (t Texts) All() []byte { return t.Data[t.Offsets[0]:t.Offsets[t.Len()]] }
