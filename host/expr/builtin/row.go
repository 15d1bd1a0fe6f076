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
	NoRoom     = &Defect{
		Overflow: true, Text: "the expression makes more than 256 MiB of text at once, intermediate results " +
			"included; shorten its input",
	}
)

// Null is no failure: the function has no value for the row. Its signature must say OPTIONAL.
var Null = &Defect{}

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

func (r *Row) write(s []byte) {
	if r.Fits(len(s)) {
		r.Text = append(r.Text, s...)
	}
}

// Item adds a text to a result that is a list.
func (r *Row) Item(s []byte) {
	r.write(s)
	r.Ends = append(r.Ends, len(r.Text))
}

// Shrink gives up working memory of more than about limit bytes.
func (r *Row) Shrink(limit int) {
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
