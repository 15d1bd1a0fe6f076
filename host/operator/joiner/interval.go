// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"encoding/binary"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// In an interval join, each head page has a timer on event time, whose subkey is the side and the subkey
// of the page. It fires when any further match would be late.

// splitTime returns the parts of a join key that is followed by a time.
func splitTime(subkey []byte) (key []byte, t int64) {
	split := len(subkey) - stateful.TimeKeySize
	return subkey[:split], stateful.TimeOfKey(subkey[split:])
}

// scheduleExpiry is called for each row that is stored. needsTimer is false if its page has one.
func (j *hashJoin) scheduleExpiry(s *stateful.Step, p *probe, needsTimer bool) {
	side := &j.plan.Sides[j.side]
	_, t := splitTime(p.key)
	deadline := shift(shift(t, side.High), 1)
	if needsTimer {
		j.timer = append(append(j.timer[:0], byte(j.side)), p.key...)
		s.State.SetTimer(keyed.Timer{Clock: keyed.EventTime, At: deadline, Branch: p.branch, Subkey: j.timer})
	}
	if j.side == left || side.Outer {
		j.retain(s, p.branch, p.eventTime, deadline)
	}
}

// expire frees pages of a timer, and reports whether they were the last. The head page goes last, so
// that it always counts the others.
func (j *hashJoin) expire(s *stateful.Step, t keyed.Timer) (complete bool) {
	table, key := &j.tables[t.Subkey[0]], t.Subkey[1:]
	table.head, _ = table.load(s.State, t.Branch, key, table.head)
	for table.head.overflow() > 0 {
		table.head.addOverflow(-1)
		j.from = binary.BigEndian.AppendUint32(append(j.from[:0], key...), table.head.overflow())
		table.extra, _ = table.load(s.State, t.Branch, j.from, table.extra)
		j.expirePage(s, t, table, j.from, table.extra)
		if s.ShouldYield() {
			table.save(s.State, t.Branch, key, table.head)
			return false
		}
	}
	j.expirePage(s, t, table, key, table.head)
	return true
}

// expirePage deletes a page, and pads its rows that have found no match.
func (j *hashJoin) expirePage(s *stateful.Step, t keyed.Timer, table *pageTable, subkey []byte, rows page) {
	var r storedRow
	for offset := pageHeader; offset < len(rows); {
		offset = table.read(rows, offset, &r)
		if r.matches == 0 && j.emitsAlone(table.table, false) {
			j.emitAlone(s, t.Branch, table.table, r)
		}
		s.CloseEarly(t.At, r.eventTime)
		s.Held--
	}
	s.State.Delete(t.Branch, table.table, subkey)
}
