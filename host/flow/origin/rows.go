// SPDX-License-Identifier: Apache-2.0

package origin

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/internal/simd"
)

// Table has the origins of the members of one acknowledgement block. It is immutable.
type Table struct {
	// Writers has a nil entry for rows without an origin.
	Writers []*Writer
	// Members is nil if Compact is set. At reads either.
	Members []Member
	Compact *Compact
}

// Compact describes members that are each the only row of a payload of one writer, which is usual for
// files. It is cheaper than a Member each, because reordering the rows moves only their offsets.
type Compact struct {
	// Writer is an index into Table.Writers.
	Writer uint32
	// Member i has the sequence First+Offsets[i], and the earlier time Earlier[Offsets[i]]. Earlier is nil
	// if all those times are NoTime.
	First   uint64
	Offsets []uint32
	Earlier []int64
	// Sequences is set if the rows come from columnar payloads instead. Member i then has the sequence
	// Sequences[Offsets[i]/SequenceRows] and the index Offsets[i]%SequenceRows. Earlier is nil, and
	// First is the least sequence.
	Sequences []uint64
}

// SequenceRows is the number of rows of a columnar payload that share a sequence. The sequence of such a
// source counts rows, so it advances by as much for the next ones.
const SequenceRows = 1024

// At returns member i.
func (t *Table) At(i uint32) Member {
	c := t.Compact
	if c == nil {
		return t.Members[i]
	}
	if c.Sequences != nil {
		offset := c.Offsets[i]
		return Member{c.Sequences[offset/SequenceRows], NoTime, offset % SequenceRows, c.Writer}
	}
	m := Member{Sequence: c.First + uint64(c.Offsets[i]), Earlier: NoTime, Writer: c.Writer}
	if c.Earlier != nil {
		m.Earlier = c.Earlier[c.Offsets[i]]
	}
	return m
}

// Member is the origin of one row. It has no pointers, so the garbage collector skips tables.
type Member struct {
	Sequence uint64
	// Earlier is the greatest earlier event time in the row's source partition, or NoTime.
	Earlier int64
	Index   uint32
	// Writer is an index into Table.Writers.
	Writer uint32
}

// Consecutive returns the table of rows whose sequences count up from first.
func Consecutive(w *Writer, first uint64, rows int) *Table {
	t := &Table{Writers: []*Writer{w}, Members: make([]Member, rows)}
	for i := range t.Members {
		t.Members[i] = Member{Sequence: first + uint64(i), Earlier: NoTime}
	}
	return t
}

// Numbered returns the table of rows with the given sequences, which lie within a range of 2^32.
func Numbered(w *Writer, sequences []uint64) *Table {
	c := &Compact{First: slices.Min(sequences), Offsets: make([]uint32, len(sequences))}
	for i, sequence := range sequences {
		c.Offsets[i] = uint32(sequence - c.First)
	}
	return &Table{Writers: []*Writer{w}, Compact: c}
}

// Detached returns the table of rows with the given origins. Their floors stay at 0, so none is ever settled.
func Detached(origins []Origin) *Table {
	t := &Table{Members: make([]Member, len(origins))}
	writers := make(map[Stream]uint32)
	var writer uint32
	for i, o := range origins {
		if i == 0 || o.Stream != origins[i-1].Stream {
			if _, known := writers[o.Stream]; !known {
				writers[o.Stream] = uint32(len(t.Writers))
				t.Writers = append(t.Writers, &Writer{Stream: o.Stream})
			}
			writer = writers[o.Stream]
		}
		t.Members[i] = Member{Sequence: o.Sequence, Earlier: NoTime, Index: o.Index, Writer: writer}
	}
	return t
}

// Carrier is a lineage.Block that may have origins.
type Carrier interface {
	// Origins returns nil if the members have none.
	Origins() *Table
}

// Rows has the origins of the rows of one batch. The zero value is ready for Read, which reuses it.
type Rows struct {
	// Origins and Earlier have one entry for each row; see Member.
	Origins []Origin
	Earlier []int64

	settled      []uint32 // the rows below the floor of their stream, ascending
	fresh, known []uint32
}

// Read looks up the origins of a batch of n rows. identify is Upstream.Identifies for the batch's input.
func (r *Rows) Read(l lineage.Lineage, n int, identify bool) {
	r.Origins, r.Earlier = slices.Grow(r.Origins[:0], n)[:n], slices.Grow(r.Earlier[:0], n)[:n]
	r.settled = r.settled[:0]
	row := 0
	for _, run := range l.Runs() {
		switch c, ok := run.Block.(Carrier); {
		case !ok || c.Origins() == nil:
			r.blank(row, row+run.Members.Len())
		case c.Origins().Compact != nil:
			r.gatherCompact(row, c.Origins(), run.Members, identify)
		default:
			r.gather(row, c.Origins(), run.Members, identify)
		}
		row += run.Members.Len()
	}
	r.blank(row, n)
}

func (r *Rows) blank(from, to int) {
	for row := from; row < to; row++ {
		r.Origins[row], r.Earlier[row] = Origin{}, NoTime
	}
}

func (r *Rows) gather(first int, t *Table, members lineage.Members, identify bool) {
	origins := r.Origins[first : first+members.Len()]
	earlier := r.Earlier[first:][:len(origins)]
	writer, stream, floor := ^uint32(0), Stream(0), uint64(0)
	for i := range origins {
		m := &t.Members[members.At(i)]
		if m.Writer != writer {
			writer, stream, floor = m.Writer, 0, 0
			if w := t.Writers[writer]; w != nil && identify {
				stream, floor = w.Stream, w.Floor()
			}
		}
		origins[i], earlier[i] = Origin{stream, m.Sequence, m.Index}, m.Earlier
		if m.Sequence < floor {
			r.settled = append(r.settled, uint32(first+i))
		}
	}
}

func (r *Rows) gatherCompact(first int, t *Table, members lineage.Members, identify bool) {
	origins, c := r.Origins[first:first+members.Len()], t.Compact
	earlier, times, offsets := r.Earlier[first:][:len(origins)], c.Earlier, c.Offsets
	stream, floor := Stream(0), uint64(0)
	if w := t.Writers[c.Writer]; w != nil && identify {
		stream, floor = w.Stream, w.Floor()
	}
	if members.List != nil && len(offsets) <= 8*len(origins) {
		simd.PrefetchSlice(offsets)
	}
	if len(times) <= 8*len(origins) { // nearly every cache line is read
		simd.PrefetchSlice(times)
	}
	// Each lookup has a short loop of its own, so that its cache misses overlap. Until the last loop,
	// earlier holds the offsets.
	for i := range earlier {
		earlier[i] = int64(offsets[members.At(i)])
	}
	if sequences := c.Sequences; sequences != nil {
		for i, offset := range earlier {
			origins[i] = Origin{stream, sequences[uint32(offset)/SequenceRows], uint32(offset) % SequenceRows}
		}
	} else {
		for i, offset := range earlier {
			origins[i] = Origin{Stream: stream, Sequence: c.First + uint64(offset)}
		}
	}
	for i, offset := range earlier {
		if times == nil {
			earlier[i] = NoTime
		} else {
			earlier[i] = times[offset]
		}
	}
	for i := 0; c.First < floor && i < len(origins); i++ {
		if origins[i].Sequence < floor {
			r.settled = append(r.settled, uint32(first+i))
		}
	}
}

// Apply adds the origins of some rows (ascending; nil means all) to s. It returns those that were not
// applied before, which include all rows without an origin, and the others. fresh is never nil. Both
// slices are valid until the next call. s must not have been pruned since Read.
//
// A batch can hold two deliveries of one row. The first is then fresh and the second known.
func (r *Rows) Apply(s *Set, rows []uint32) (fresh, known []uint32) {
	n := len(rows)
	if rows == nil {
		n = len(r.Origins)
	}
	fresh, known = slices.Grow(r.fresh[:0], n+1), r.known[:0]
	settled := r.settled
	if rows == nil && len(settled) == 0 {
		fresh = fresh[:s.addAbsent(r.Origins)]
		for i := range fresh {
			fresh[i] = uint32(i)
		}
	}
	for i := len(fresh); i < n; i++ {
		row := uint32(i)
		if rows != nil {
			row = rows[i]
		}
		for len(settled) > 0 && settled[0] < row {
			settled = settled[1:]
		}
		if len(settled) > 0 && settled[0] == row || !s.Add(r.Origins[row]) {
			known = append(known, row)
		} else {
			fresh = append(fresh, row)
		}
	}
	r.fresh, r.known = fresh, known
	return fresh, known
}

// Settled reports whether a row lay below the floor of its stream: an earlier delivery of it has been
// acknowledged by every consumer.
func (r *Rows) Settled(row uint32) bool {
	_, found := slices.BinarySearch(r.settled, row)
	return found
}

// AnySettled reports whether Settled holds for some row.
func (r *Rows) AnySettled() bool { return len(r.settled) > 0 }
