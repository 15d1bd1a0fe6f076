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
	e, state := &m.entry, s.State.(*keyed.Tables)
	for i, p := range m.pending {
		if i == 0 || p.branch != e.branch {
			e.branch = p.branch
			m.skipBackfills(s, p.branch)
		}
		m.row = m.allFields.AppendRow(m.row[:0], p.row)
		c := candidate{weight: 1, sent: 1, row: m.row}
		e.encoded = c.append(append(e.encoded[:0], 0, 0, 0)) // not marked, none overflowed, none negative
		if _, created := state.InsertAt(&m.lookups, i, e.encoded); created {
			s.Held++
			m.emit(s, opInsert, m.row, 1)
		}
	}
	m.lookups.Reset(entries)
	m.pending = m.pending[:0]
}
