// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"bytes"
	"slices"
)

const (
	maxSkeletons = 4
	// maxSteps and maxGap bound what a payload can make a decoder remember.
	maxSteps = 1024
	maxGap   = 256
	// restBlocks is the longest pause in learning.
	restBlocks = 32
)

// skeleton is an accepted payload without its values. Any payload with the same bytes between sound values is sound, also if it leaves out
// members that may be absent.
type skeleton struct {
	steps  []step
	tail   gap   // behind the last value
	absent []int // optional fields without a step
}

// step is one member: the bytes before its value, and its field, noField or noValue.
type step struct {
	gap   gap
	field int
	depth int
	// omissible is never set for the first member of an object, whose gap holds the brace in place of a comma, nor within an array.
	omissible bool
}

// gap is the bytes between two values, the first 32 of them as words with masks.
type gap struct {
	w, m [4]uint64
	text []byte
}

func newGap(text []byte) gap {
	var head, mask [32]byte
	for i := range copy(head[:], text) {
		mask[i] = 0xff
	}
	g := gap{text: bytes.Clone(text)}
	for i := range g.w {
		g.w[i], g.m[i] = load(head[:], 8*i), load(mask[:], 8*i)
	}
	return g
}

// member is where the general way found a value. after is the end of the member before it in its object, or noSibling.
type member struct{ field, begin, end, after, depth int }

const noSibling = 0

func (d *decoder) trace(m member) {
	if d.tracing && len(d.traced) <= maxSteps {
		d.traced = append(d.traced, m)
	}
}

// traceFlat notes a member of a payload that is read without a tree.
func (d *decoder) traceFlat(field, begin, end int) {
	m := member{field, begin, end, noSibling, 1}
	if n := len(d.traced); n > 0 {
		m.after = d.traced[n-1].end
	}
	d.trace(m)
}

// newSkeleton takes the skeleton of the payload that the general way has just accepted; nil if it has none.
func (d *decoder) newSkeleton(at int) *skeleton {
	if len(d.traced) == 0 || len(d.traced) > maxSteps || d.repeated == d.attempt {
		return nil
	}
	s, met := &skeleton{}, make([]bool, len(d.cols))
	for _, m := range d.traced {
		known := m.field != noField
		if m.begin-at > maxGap || known && met[m.field] {
			return nil
		}
		if known {
			met[m.field] = true
		}
		omissible := m.after != noSibling && (!known || d.plan.fields[m.field].optional)
		if omissible && m.after > at { // the braces that close the member before stay when this one is left out
			s.steps = append(s.steps, step{gap: newGap(d.buf[at:m.after]), field: noValue})
			at = m.after
		}
		s.steps = append(s.steps, step{newGap(d.buf[at:m.begin]), m.field, m.depth, omissible})
		at = m.end
	}
	if d.end-at > maxGap {
		return nil
	}
	s.tail = newGap(d.buf[at:d.end])
	for f := range met {
		if !met[f] {
			s.absent = append(s.absent, f)
		}
	}
	return s
}

// learn puts a skeleton before the others: of a few payloads that with the most members, because it also fits those that leave some out.
func (d *decoder) learn(samples []cursor) bool {
	var s *skeleton
	most := 0
	d.tracing = true
	for _, c := range samples {
		if d.traced = d.traced[:0]; d.general(c) && len(d.traced) > most {
			if longer := d.newSkeleton(int(c.At)); longer != nil {
				s, most = longer, len(d.traced)
			}
		}
	}
	d.tracing = false
	if s == nil {
		d.backOff()
		return false
	}
	if len(d.skeletons) == maxSkeletons {
		d.skeletons = d.skeletons[:maxSkeletons-1]
		d.backOff()
	}
	d.skeletons = slices.Insert(d.skeletons, 0, s)
	return true
}

// bySkeletons reads what it can of a block and returns the other payloads, in order.
func (d *decoder) bySkeletons(open []cursor) []cursor {
	for k := 0; k < len(d.skeletons) && len(open) >= fewestRows; {
		var kept bool
		if open, kept = d.try(k, open); kept {
			k++
		}
	}
	if d.rest > 0 {
		d.rest--
	} else if len(open) >= fewestRows && d.learn(open[:fewestRows]) {
		open, _ = d.try(0, open)
	}
	return open
}

// try sweeps with one skeleton and forgets it unless it fits more than an eighth of the payloads.
func (d *decoder) try(k int, open []cursor) (rest []cursor, kept bool) {
	rest = d.sweep(d.skeletons[k], open)
	if kept = 8*(len(open)-len(rest)) > len(open); !kept {
		d.skeletons = slices.Delete(d.skeletons, k, k+1)
		d.backOff()
	}
	return rest, kept
}

// backOff lengthens the pause in learning after a skeleton that did not pay.
func (d *decoder) backOff() {
	d.rest, d.setbacks = d.setbacks, min(d.setbacks+1, restBlocks)
}
