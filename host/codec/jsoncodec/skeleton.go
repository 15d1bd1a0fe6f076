// SPDX-License-Identifier: Apache-2.0

package jsoncodec

import (
	"bytes"
	"cmp"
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

// step is one member: the bytes before its value, and its field or noField.
type step struct {
	gap   gap
	field int
	// omissible is never set for the first member, whose gap holds the brace in place of a comma.
	omissible bool
}

// gap is the bytes between two values, the first 16 of them as words with masks.
type gap struct {
	w0, m0, w1, m1 uint64
	text           []byte
}

func newGap(text []byte) gap {
	var head, mask [16]byte
	for i := range copy(head[:], text) {
		mask[i] = 0xff
	}
	return gap{load(head[:], 0), load(mask[:], 0), load(head[:], 8), load(mask[:], 8), bytes.Clone(text)}
}

// member is where the general way found a value.
type member struct{ field, begin, end int }

func (d *decoder) trace(field, begin, end int) {
	if d.tracing && len(d.traced) <= maxSteps {
		d.traced = append(d.traced, member{field, begin, end})
	}
}

// newSkeleton takes the skeleton of the payload that the general way has just accepted; nil if it has none.
func (d *decoder) newSkeleton(at int) *skeleton {
	if len(d.traced) == 0 || len(d.traced) > maxSteps {
		return nil
	}
	s, met := &skeleton{}, make([]bool, len(d.cols))
	for i, m := range d.traced {
		known := m.field != noField
		if m.begin-at > maxGap || known && met[m.field] {
			return nil
		}
		if known {
			met[m.field] = true
		}
		s.steps = append(s.steps, step{newGap(d.buf[at:m.begin]), m.field, i > 0 && (!known || d.plan.fields[m.field].optional)})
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
	d.tracing = true
	for _, c := range samples {
		if d.traced = d.traced[:0]; d.general(c) && (s == nil || len(d.traced) > len(s.steps)) {
			s = cmp.Or(d.newSkeleton(int(c.At)), s)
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
