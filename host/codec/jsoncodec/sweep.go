// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"encoding/binary"
	"unsafe"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/internal/simd"
)

const (
	// blockRows payloads are swept together: those of a usual size stay in the first cache from step to step.
	blockRows = 128
	// fewestRows is where a sweep begins to pay.
	fewestRows = 8
	// ahead is how many bytes of the column must lie behind a payload that is swept.
	ahead = 64
	// prefetchMost is well below the second cache.
	prefetchMost = 128 << 10
)

type cursor = simd.Cursor

// unchecked is the payload column, read without bounds checks. Its readers begin at a cursor that stands inside its payload and go less than
// ahead bytes from there.
type unchecked struct{ base unsafe.Pointer }

func (u unchecked) word(i int) uint64 {
	return binary.LittleEndian.Uint64((*[8]byte)(unsafe.Add(u.base, i))[:])
}

func (u unchecked) byte(i int) byte { return *(*byte)(unsafe.Add(u.base, i)) }

func uncheck(buf []byte) unchecked { return unchecked{unsafe.Pointer(unsafe.SliceData(buf))} }

// sweep reads the payloads of a block that have the skeleton, one member of all of them after the other: each loop knows its type, and no
// turn of it waits for the one before. It returns the other payloads in order; their rows may be half written.
func (d *decoder) sweep(s *skeleton, open []cursor) []cursor {
	live := d.live[:0]
	for _, c := range open {
		if int(c.End)+ahead <= len(d.buf) {
			live = append(live, c)
		}
	}
	// The processor cannot guess the strides of a sweep, so each step asks for a part of the next block.
	last := int(open[len(open)-1].End)
	next := d.buf[last:]
	part := max(min(last-int(open[0].At), len(next), prefetchMost), 0) / len(s.steps)
	for i := range s.steps {
		simd.Prefetch(next[i*part:][:part])
		st := &s.steps[i]
		n := st.gap.pass(d.buf, live, 1)
		if st.field != noValue {
			d.values(st.field, st.depth, live[:n])
		}
		if !st.omissible {
			live = live[:n]
		} else if st.field != noField {
			d.nulls(st.field, live[n:])
		}
	}
	live = live[:s.tail.pass(d.buf, live, 0)]
	for _, f := range s.absent {
		d.nulls(f, live)
	}
	var done [blockRows]bool
	for _, c := range live {
		done[c.Row%blockRows] = c.At == c.End
	}
	rest := open[:0]
	for _, c := range open {
		if !done[c.Row%blockRows] {
			rest = append(rest, c)
		}
	}
	return rest
}

// pass moves the cursors that stand at the gap, with at least more bytes of their payload behind it, over it and to the front. It returns
// their number.
func (g *gap) pass(buf []byte, live []cursor, more uint32) int {
	size := uint32(len(g.text))
	for k := g.passLeading(buf, live, size+more); k < len(live); k += g.passLeading(buf, live[k:], size+more) {
		last := len(live) - 1
		live[k], live[last] = live[last], live[k]
		live = live[:last]
	}
	return len(live)
}

func (g *gap) passLeading(buf []byte, live []cursor, need uint32) int {
	u, size := uncheck(buf), uint32(len(g.text))
	if size > 32 {
		for k := range live {
			c := &live[k]
			if c.At+need > c.End || string(buf[c.At:c.At+size]) != string(g.text) {
				return k
			}
			c.At += size
		}
		return len(live)
	}
	if size > 16 {
		for k := range live {
			c := &live[k]
			i := int(c.At)
			if c.At+need > c.End || (u.word(i)^g.w[0])|(u.word(i+8)^g.w[1])|(u.word(i+16)^g.w[2])&g.m[2]|(u.word(i+24)^g.w[3])&g.m[3] != 0 {
				return k
			}
			c.At += size
		}
		return len(live)
	}
	for k := range live {
		c := &live[k]
		if c.At+need > c.End || (u.word(int(c.At))^g.w[0])&g.m[0]|(u.word(int(c.At)+8)^g.w[1])&g.m[1] != 0 {
			return k
		}
		c.At += size
	}
	return len(live)
}

func (d *decoder) nulls(index int, live []cursor) {
	for _, c := range live {
		d.cols[index].setNull(d.plan.fields[index].op, int(c.Row))
	}
}

// discarded receives the values of members that no field reads.
type discarded struct {
	texts    [codec.GroupRows]span
	integers [codec.GroupRows]uint64
}

// skipScalars moves the leading cursors over plain strings or integers, and returns their number.
func (d *decoder) skipScalars(live []cursor) int {
	if d.discarded == nil {
		d.discarded = new(discarded)
	}
	n := simd.ReadQuoted(d.buf, live, d.discarded.texts[:])
	return n + simd.ReadIntegers(d.buf, live[n:], d.discarded.integers[:])
}

// values reads one value at each cursor. One that is not usual goes to the function of the general way. If that refuses it, the cursor
// lands at the end of its payload, where no gap fits.
func (d *decoder) values(index, depth int, live []cursor) {
	if index != noField && d.cols[index].valid != nil {
		for _, c := range live {
			d.cols[index].setValid(int(c.Row))
		}
	}
	for k := 0; k < len(live); k++ {
		if index == noField {
			k += d.skipScalars(live[k:])
			k += usualValues(uncheck(d.buf), live[k:], nil, depth)
		} else {
			k += d.usual(index, live[k:])
		}
		if k == len(live) {
			return
		}
		c := &live[k]
		d.end, d.row = int(c.End), int(c.Row)
		var next int
		if index == noField {
			next = d.skipValue(int(c.At), depth)
		} else {
			next = d.value(&d.plan.fields[index], &d.cols[index], index, int(c.At))
		}
		if c.At = c.End; next >= 0 {
			c.At = uint32(next)
		}
	}
}
