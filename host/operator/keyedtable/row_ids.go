// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"bytes"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// hasRowIDs reports whether a change identifies its row by descriptor.RowIDs instead of the table's key.
func (c *change) hasRowIDs() bool { return len(c.omitted) > 0 && c.omitted[0] == descriptor.RowIDs[0] }

// applyByRowID applies a change with descriptor.RowIDs. A row's id is stored as its record key.
func (m *machine) applyByRowID(s *stateful.Step, c *change) {
	whole := *c
	oldID, rest, _ := bytes.Cut(c.omitted[len(descriptor.RowIDs):], []byte{','})
	whole.recordKey, whole.omitted, _ = bytes.Cut(rest, []byte{','})
	if c.op == descriptor.OpDelete || c.op == descriptor.OpRekey {
		m.deleteByRecordKey(s, oldID, nil)
		return
	}

	// Omitted values come from the row with the old id, which may have another key.
	if len(whole.omitted) > 0 {
		var base []byte
		if key, ok := s.State.Get(m.branch, recordKeys, oldID); ok {
			base = m.freshRow(m.entry(s, bytes.Clone(key)))
		}
		if len(base) == 0 {
			m.rejectOmission(s, c)
			return
		}
		whole.row = m.merge(&whole, base)
	}
	if m.requireValues(s, whole.row, m.required) {
		m.deleteByRecordKey(s, oldID, c.key)
		m.write(s, m.entry(s, c.key), &whole)
	}
}
