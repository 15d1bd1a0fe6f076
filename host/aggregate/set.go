// SPDX-License-Identifier: Apache-2.0

// Package aggregate implements the aggregate functions of window processors.
//
// A Set holds the calls of one operator. Calls over equal arguments share a structure, such as the
// sum behind SUM and AVG. A state is the encoding of all structures for some rows. Rows can be added
// to a state and two states can be merged, but rows are never removed.
//
// States are part of the stored format. A state starts with its number of rows, whose top bit is the
// Incomplete flag. One slot per structure follows, in the order of their names. The slot of a structure
// that grows holds only a length; its contents follow the last slot. Numbers are little-endian, and
// Set.Size zero bytes are the empty state.
package aggregate

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// The first columns of expr.RecordWindow. One column per distinct aggregate call follows.
const (
	ColumnStart = iota
	ColumnEnd
	ColumnPartial
	firstCallColumn
)

// rowsSize is the size of the row count at the start of a state.
const rowsSize = 8

// A Set is the aggregates of one operator. A Builder makes it. It is immutable and shared by all lanes.
type Set struct {
	args  []*argument
	parts []*part
	// growing lists the parts whose contents follow the slots.
	growing []*part
	calls   []*call
	size    int
	routes  int
}

// argument is a distinct argument expression.
type argument struct {
	index int
	// text is its canonical NSPL in stored form, and written that with the current names.
	text, written string
	typ           types.Type
	program       *expr.Program
	// function is the first function that takes it, for messages.
	function string
}

// part is a structure and its place in a state.
type part struct {
	Structure
	// name identifies the contents: the structure, its arguments with their types, and its settings.
	name string
	args []*argument
	// finite means that rows with NaN or an infinity are rejected.
	finite bool
	// bounded marks a sketch whose size does not depend on the values.
	bounded bool
	// Exactly one of fixed and grows is set, except for the row count, which has neither.
	fixed        fixed
	grows        growing
	offset, size int
	// sql is set if grows is of type accumulators.
	sql *sqlagg.Aggregate
}

// fixed is a structure of constant size that is updated in place.
type fixed interface {
	size() int
	// add adds rows in which every argument is present.
	add(slot []byte, in *operands, rows []uint32)
	// merge adds the rows of later to slot.
	merge(slot, later []byte)
}

// growing is a structure whose size varies. Its empty encoding has no bytes. Both methods append the
// new encoding to dst, which does not overlap the other slices.
type growing interface {
	add(dst, old []byte, in *operands, rows []uint32) []byte
	// merge is called with two nonempty encodings.
	merge(dst, earlier, later []byte) []byte
}

// call is a distinct aggregate call.
type call struct {
	// text and written are as for an argument.
	text, written string
	part          *part
	ref           expr.Ref
	result        resultFunc
	// routes lists the routes that read it.
	routes []int
}

// Structure describes a structure, for DESCRIBE and for the checks of a window.
type Structure struct {
	// Kind is a word such as sum or moments.
	Kind string
	// Functions lists the functions that read it, in upper case.
	Functions []string
	Arguments []string
	// Settings has its constants as name=value.
	Settings []string
	// References counts the calls that read it.
	References int
	// Reserved is the number of bytes per pane that MAX STATE SIZE must allow for a sketch; otherwise 0.
	Reserved int
	// Delay is how long a histogram keeps rows that have left the window.
	Delay time.Duration
}

// Structures returns the structures in the order of their slots.
func (s *Set) Structures() []Structure {
	all := make([]Structure, len(s.parts))
	for i, p := range s.parts {
		all[i] = p.Structure
	}
	return all
}

// Signature is equal for two sets exactly if each can continue with the states of the other.
func (s *Set) Signature() string {
	var names []string
	for _, p := range s.parts {
		if p.size > 0 {
			names = append(names, p.name)
		}
	}
	return strings.Join(names, "; ")
}

// Programs returns the programs of the arguments.
func (s *Set) Programs() []*expr.Program {
	programs := make([]*expr.Program, len(s.args))
	for i, a := range s.args {
		programs[i] = a.program
	}
	return programs
}

// Size returns the size of the empty state.
func (s *Set) Size() int { return s.size }

// Fixed reports whether every state has Size bytes, so that rows can be added in place.
func (s *Set) Fixed() bool { return len(s.growing) == 0 }

// Rows returns the number of rows in a state.
func Rows(state []byte) int64 { return int64(word(state, 0) &^ incompleteFlag) }

// layOut orders the structures by name, so that the order of calls in a definition does not affect
// stored states, and assigns their slots.
func (s *Set) layOut() {
	slices.SortFunc(s.parts, func(a, b *part) int { return strings.Compare(a.name, b.name) })
	s.size = rowsSize
	for _, p := range s.parts {
		if p.fixed != nil {
			p.size = p.fixed.size()
		} else if p.grows != nil {
			p.size = lengthSize
			s.growing = append(s.growing, p)
		}
		p.offset = s.size
		s.size += p.size
	}
}

func (p *part) slot(state []byte) []byte { return state[p.offset : p.offset+p.size] }

// next splits the contents of a growing part off tail, which holds those of it and the later parts.
func (p *part) next(state, tail []byte) (contents, rest []byte) {
	n := binary.LittleEndian.Uint32(state[p.offset:])
	return tail[:n], tail[n:]
}

// contents returns the encoding of one structure of a state.
func (s *Set) contents(state []byte, p *part) []byte {
	switch {
	case p.fixed != nil:
		return p.slot(state)
	case p.grows == nil:
		return state[:rowsSize]
	}
	contents, tail := []byte(nil), state[s.size:]
	for _, q := range s.growing {
		if contents, tail = q.next(state, tail); q == p {
			break
		}
	}
	return contents
}

// MergeInPlace adds the rows of later to a state of a Set that is Fixed.
func (s *Set) MergeInPlace(state, later []byte) {
	putWord(state, 0, (word(state, 0)+uint64(Rows(later)))|word(later, 0)&incompleteFlag)
	for _, p := range s.parts {
		if p.fixed != nil {
			p.fixed.merge(p.slot(state), p.slot(later))
		}
	}
}

// Merge appends to dst the state of the rows of earlier followed by those of later. dst must not
// overlap them.
func (s *Set) Merge(dst, earlier, later []byte) []byte {
	at := len(dst)
	dst = append(dst, earlier[:s.size]...)
	s.MergeInPlace(dst[at:], later)
	tailA, tailB := earlier[s.size:], later[s.size:]
	for _, p := range s.growing {
		var a, b []byte
		a, tailA = p.next(earlier, tailA)
		b, tailB = p.next(later, tailB)
		from := len(dst)
		if len(a) == 0 || len(b) == 0 {
			dst = append(append(dst, a...), b...)
		} else {
			dst = p.grows.merge(dst, a, b)
		}
		binary.LittleEndian.PutUint32(dst[at+p.offset:], uint32(len(dst)-from))
	}
	return dst
}

// Delay returns the longest delay of a histogram.
func (s *Set) Delay() (longest time.Duration) {
	for _, p := range s.parts {
		longest = max(longest, p.Delay)
	}
	return longest
}

// Linger adds to state the histogram counts of rows that left the window age ago, for each histogram
// whose delay is longer than that.
func (s *Set) Linger(state, removed []byte, age time.Duration) {
	for _, p := range s.parts {
		if age < p.Delay {
			p.fixed.merge(p.slot(state), p.slot(removed))
		}
	}
}

// Charge returns the bytes that a state counts toward MAX STATE SIZE. Histograms are free, and
// HyperLogLog and t-digest, whose size is bounded, count for at most their reservation.
func (s *Set) Charge(state []byte) int {
	n := len(state)
	for _, p := range s.growing {
		if p.bounded {
			n -= max(0, int(binary.LittleEndian.Uint32(state[p.offset:]))-p.Reserved)
		}
	}
	for _, p := range s.parts {
		if _, ok := p.fixed.(histogram); ok {
			n -= p.size
		}
	}
	return n
}

// Slots are arrays of little-endian 64-bit words; i is the index of a word.

func word(b []byte, i int) uint64          { return binary.LittleEndian.Uint64(b[i*8:]) }
func putWord(b []byte, i int, v uint64)    { binary.LittleEndian.PutUint64(b[i*8:], v) }
func addWord(b []byte, i int, v uint64)    { putWord(b, i, word(b, i)+v) }
func appendWord(b []byte, v uint64) []byte { return binary.LittleEndian.AppendUint64(b, v) }
func float(b []byte, i int) float64        { return math.Float64frombits(word(b, i)) }
func putFloat(b []byte, i int, v float64)  { putWord(b, i, math.Float64bits(v)) }

// appendSized appends v with its length.
func appendSized(dst, v []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(v))), v...)
}

// cutSized splits off what appendSized wrote.
func cutSized(b []byte) (v, rest []byte) {
	n, size := binary.Uvarint(b)
	return b[size : size+int(n)], b[size+int(n):]
}
