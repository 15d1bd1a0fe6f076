// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// insertDistinct applies the rows of a model.ResultTable.Distinct table. A key changes only once, so its
// insert need not wait for the outbox, and its entry is written once, as already sent.
func (m *machine) insertDistinct(s *stateful.Step, in *stateful.Input) {
	m.lookups.Reset(entries)
	for row, b := range in.All() {
		prefix := m.lookups.Begin(b)
		m.lookups.End(stateful.ShortenKey(m.keyFields.AppendShortKey(prefix, row), len(prefix)))
		m.pending = append(m.pending, keyedRow{row: row, branch: b})
		if m.lookups.Full() {
			m.insertPending(s)
		}
	}
	m.insertPending(s)
}

func (m *machine) insertPending(s *stateful.Step) {
	state := s.State.(*keyed.Tables)
	for i := 0; i < len(m.pending); {
		b := m.pending[i].branch
		m.skipBackfills(s, b)
		m.inserted = m.inserted[:0]
		for ; i < len(m.pending) && m.pending[i].branch == b; i++ {
			if _, created := state.InsertAt(&m.lookups, i, m.distinctValue(i)); created {
				m.inserted = append(m.inserted,
					stateful.InputRow{Row: uint32(m.pending[i].row), EventTime: s.Now.NS(), Weight: 1, Other: opInsert})
			}
		}
		s.Held += int64(len(m.inserted))
		m.out.AddInput(s, b, 1, &m.allFields, m.inserted)
	}
	m.lookups.Reset(entries)
	m.pending = m.pending[:0]
}

// distinctValue returns the entry of m.pending[i]. It is empty if the row can be restored from its key.
func (m *machine) distinctValue(i int) []byte {
	e := &m.entry
	if _, key := m.lookups.At(i); e.keyRows != nil && !stateful.IsShortened(key) {
		return nil
	}
	m.row = m.allFields.AppendRow(m.row[:0], m.pending[i].row)
	c := candidate{weight: 1, sent: 1, row: m.row}
	e.encoded = c.append(append(e.encoded[:0], 0, 0, 0)) // not marked, none overflowed, none negative
	return e.encoded
}
