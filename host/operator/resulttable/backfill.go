// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Backfill implements versioned.Machine.
func (m *machine) Backfill(s *stateful.Step) (done bool) {
	if m.plan.Handover.Retired() || m.table.Subtracts() {
		return true
	}
	if !m.sendDifferences(s) {
		return false
	}
	if m.unvisited == nil {
		m.unvisited = slices.AppendSeq([]keyed.Branch{}, s.State.Branches)
	}
	for ; len(m.unvisited) > 0; m.unvisited = m.unvisited[1:] {
		b := m.unvisited[0]
		s.State.ScanKeys(b, backfills, nil, func(op, _ []byte) bool {
			if !slices.Contains(m.plan.Backfills, string(op)) { // the emitter is gone, and misses changes from now on
				s.State.Delete(b, backfills, op)
			}
			return true
		})
		for _, op := range m.plan.Backfills {
			if !m.backfill(s, b, op) {
				return false
			}
		}
		m.backfilled[b] = true
	}
	return true
}

// noteIfEmpty spares Backfill from scanning a table that gets its first rows. Passes send all of those.
func (m *machine) noteIfEmpty(s *stateful.Step) {
	state := s.State.(*keyed.Tables)
	if m.unvisited == nil && !m.plan.Handover.Imports && state.Count(entries) == 0 && state.Count(backfills) == 0 {
		m.unvisited = []keyed.Branch{}
	}
}

// backfill continues to send the rows of a branch with the given operation, and reports whether it has
// finished. The progress is missing at first and empty at the end. In between it is the number of copies
// of a key that have been sent, followed by that key.
func (m *machine) backfill(s *stateful.Step, b keyed.Branch, op string) (done bool) {
	e := &m.entry
	from, begun := s.State.Get(b, backfills, []byte(op))
	if begun && len(from) == 0 {
		return true
	}
	var copies int64
	if begun {
		from = bytes.Clone(from)
		copies = e.cutInt(&from)
	}
	var progress []byte
	encodedOp := encodeOp(op)
	s.State.Scan(b, entries, from, nil, false, func(key, value []byte) bool {
		e.decode(s.State, b, key, value)
		if m.unskip() {
			key = bytes.Clone(key)
			e.key = key
			e.store(m.table)
		}
		for sent := e.sent(); copies < sent.Copies; {
			if m.table.MayBackfill() {
				copies++
				m.emit(s, encodedOp, sent.Row, copies)
			}
			if !m.table.MayBackfill() || s.ShouldYield() || s.Err != nil {
				progress = append(binary.AppendVarint(nil, copies), key...)
				return false
			}
		}
		copies = 0
		return true
	})
	s.State.Put(b, backfills, []byte(op), progress)
	return progress == nil
}

// IsEmitterBackfill reports whether a stored entry records which rows an emitter has got. That holds
// for tables with APPLY CHANGES too. No key of a row starts like the name of a backfill.
func IsEmitterBackfill(plan *model.ResultTable, entryKey []byte) bool {
	_, _, subkey, err := keyed.SplitEntryKey(entryKey)
	ops := plan.Backfills
	if plan.Handover.Retired() {
		ops = plan.Handover.Export.Backfills
	}
	return err == nil && slices.ContainsFunc(ops, func(op string) bool { return op == string(subkey) })
}

// skipBackfills records, before the first row of a new branch is sent, that the emitters miss none of it.
func (m *machine) skipBackfills(s *stateful.Step, b keyed.Branch) {
	if m.backfilled[b] {
		return
	}
	m.backfilled[b] = true
	for _, op := range m.plan.Backfills {
		s.State.Put(b, backfills, []byte(op), nil)
	}
}
