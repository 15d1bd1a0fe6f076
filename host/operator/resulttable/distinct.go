// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// insertDistinct applies m.rows to a model.ResultTable.Distinct table. A key changes only once, so its insert
// is final and usually need not wait for a pass. Its entry is then written once, as already sent.
func (m *machine) insertDistinct(s *stateful.Step) {
	state, e := s.State.(*keyed.Tables), &m.entry
	immediate := m.table.SendImmediately()
	var value []byte
	for i := 0; i < len(m.rows); {
		b, _ := m.lookups.At(i)
		m.inserted = m.inserted[:0]
		for ; i < len(m.rows); i++ {
			branch, key := m.lookups.At(i)
			if branch != b {
				break
			}
			if !immediate { // only a new key may be scheduled
				if _, exists := state.GetAt(&m.lookups, i); exists {
					continue
				}
			}
			// All sent entries whose key has the row are equal.
			if i == 0 || !immediate || !e.implied || stateful.IsShortened(key) {
				m.newDistinctEntry(s, b, key, m.rows[i], immediate)
				value = e.encode()
			}
			if _, created := state.InsertAt(&m.lookups, i, value); created {
				m.table.AfterWrite(b, key)
				m.feedDistinct(s, b, key, value)
				m.inserted = append(m.inserted,
					stateful.InputRow{Row: uint32(m.rows[i]), EventTime: s.Now.NS(), Weight: 1, Other: opInsert})
			}
		}
		s.Held += int64(len(m.inserted))
		if immediate && !m.table.Unread() {
			m.skipBackfills(s, b)
			m.out.AddInput(s, b, 1, &m.allFields, m.inserted)
		}
	}
}

// newDistinctEntry sets m.entry to that of a new row. Unless the caller sends the row, it is scheduled.
func (m *machine) newDistinctEntry(s *stateful.Step, b keyed.Branch, key []byte, row int, sent bool) {
	e := &m.entry
	e.reset(s.State, b, key)
	if e.history.WantsVersion(m.table) {
		e.history.AddVersion(m.table, b, versioned.Version{})
	}
	e.inline = append(e.inline, candidate{weight: 1})
	if sent {
		e.inline[0].sent = 1
	} else {
		m.schedule(s)
	}
	e.implied = e.keyRows != nil && !stateful.IsShortened(key) && !e.marked
	if !e.implied {
		m.row = m.allFields.AppendRow(m.row[:0], row)
		e.inline[0].row = m.row
	}
}
