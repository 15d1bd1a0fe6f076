// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"bytes"
	"slices"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// exporter sends the rows that the sinks have to the table of the next generation, as weighted rows. Their
// sum must equal what the sinks had at the switch, although passes continue during the scan. So before the
// switch, the change of a key is exported if the scan has passed it. Afterwards, it is exported in reverse
// if the scan has not.
type exporter struct {
	out *stateful.ChangeOutput
	// cursors has the progress of the scan in each branch. It is nil until the exporter is loaded.
	cursors map[keyed.Branch]scanCursor
	// unscanned and unchecked have the branches that scanRows and reportMissing have yet to finish.
	unscanned, unchecked []keyed.Branch
	// unwithdrawn and withdrawn are the progress of Withdraw, which is not stored.
	unwithdrawn []keyed.Branch
	withdrawn   scanCursor
	visits      int
}

// scanCursor is a position among the entries of a branch. It is stored as nothing when it is done, and
// otherwise as a zero byte and the next key.
type scanCursor struct {
	next []byte
	done bool
}

func (c scanCursor) passed(key []byte) bool { return c.done || bytes.Compare(key, c.next) < 0 }

func loadCursor(s *stateful.Step, b keyed.Branch, name string) scanCursor {
	value, begun := s.State.Get(b, exports, []byte(name))
	if len(value) == 0 {
		return scanCursor{done: begun}
	}
	return scanCursor{next: bytes.Clone(value[1:])}
}

func (c scanCursor) store(s *stateful.Step, b keyed.Branch, name string) {
	var value []byte
	if !c.done {
		value = append([]byte{0}, c.next...)
	}
	s.State.Put(b, exports, []byte(name), value)
}

// scan loads and visits entries until the step should yield. visit reports false to get its entry again.
func (m *machine) scan(s *stateful.Step, b keyed.Branch, from scanCursor, visit func() (done bool)) scanCursor {
	next, visited := scanCursor{done: true}, false
	if from.done {
		return next
	}
	s.State.Scan(b, entries, from.next, nil, false, func(key, value []byte) bool {
		m.order = append(m.order[:0], key...)
		m.entry.decode(s.State, b, m.order, value)
		if visited && s.ShouldYield() || s.Err != nil || !visit() {
			next = scanCursor{next: bytes.Clone(m.order)}
		}
		visited = true
		m.countVisit(s)
		return next.done
	})
	return next
}

// loadExporter reads the cursors, and deletes those of abandoned generations.
func (m *machine) loadExporter(s *stateful.Step) *exporter {
	x, name := &m.exporter, m.plan.Handover.Export.Name
	if x.cursors != nil {
		return x
	}
	x.out = stateful.NewChangeOutput(&m.plan.Node, resultParts(m.plan)...)
	x.out.Routes = []int{m.plan.Handover.Export.Route}
	x.cursors = make(map[keyed.Branch]scanCursor)
	x.unscanned = slices.Collect(s.State.Branches)
	for _, b := range x.unscanned {
		x.cursors[b] = loadCursor(s, b, name)
		s.State.ScanKeys(b, exports, nil, func(key, _ []byte) bool {
			if !bytes.HasPrefix(key, []byte(name)) {
				s.State.Delete(b, exports, key)
			}
			return true
		})
	}
	if m.plan.Handover.Retired() {
		x.unchecked = x.unscanned
	}
	return x
}

// export adds a weighted row to the results for the next table. opUpdate stands for missingMark.
func (m *machine) export(s *stateful.Step, b keyed.Branch, op, row []byte, weight int64) {
	if weight != 0 {
		m.exporter.out.Add(s, b, s.Now.NS(), weight, op, row, nil)
	}
}

// handOver applies the change of the loaded key from old to v without sending it, unless the sinks must get it.
func (m *machine) handOver(s *stateful.Step, old, v versioned.Version) (handled bool) {
	e, retired := &m.entry, m.plan.Handover.Retired()
	if !retired && !m.table.Subtracts() {
		return false
	}
	if !retired {
		m.addDifferences(s, e.branch, e.key,
			candidate{weight: old.Copies, row: old.Row}, candidate{weight: -v.Copies, row: v.Row})
	}
	e.setSent(v)
	m.countVisit(s)
	return true
}

func (m *machine) countVisit(s *stateful.Step) {
	m.exporter.visits++
	if m.exporter.visits%versioned.HandoverStepKeys == 0 {
		s.Yield()
	}
}

// exportChange must follow each change of what the loaded key counts as sent.
func (m *machine) exportChange(s *stateful.Step, old versioned.Version) {
	x, e, retired := m.loadExporter(s), &m.entry, m.plan.Handover.Retired()
	cursor, known := x.cursors[e.branch]
	if !known { // the branch is new, so it has nothing to scan
		cursor.done = true
		cursor.store(s, e.branch, m.plan.Handover.Export.Name)
		x.cursors[e.branch] = cursor
	}
	v := e.sent()
	if cursor.passed(e.key) == retired || old.Copies == v.Copies && bytes.Equal(old.Row, v.Row) {
		return
	}
	if retired {
		old, v = v, old
	}
	m.export(s, e.branch, opInsert, old.Row, -old.Copies)
	m.export(s, e.branch, opInsert, v.Row, v.Copies)
}

// Exported implements versioned.HandoverMachine.
func (m *machine) Exported(state keyed.State) bool {
	x := &m.exporter
	forwards := m.plan.Handover.Retired() && hasDifferences(state)
	return x.cursors != nil && len(x.unscanned)+len(x.unchecked) == 0 && !forwards
}

// Export implements versioned.HandoverMachine.
func (m *machine) Export(s *stateful.Step) {
	if !prepareScans(s, entries, exports) {
		return
	}
	x := m.loadExporter(s)
	for len(x.unscanned) > 0 && m.scanRows(s, x.unscanned[0]) {
		x.unscanned = x.unscanned[1:]
	}
	for len(x.unscanned) == 0 && len(x.unchecked) > 0 && m.reportMissing(s, x.unchecked[0]) {
		x.unchecked = x.unchecked[1:]
	}
	if m.plan.Handover.Retired() && hasDifferences(s.State) {
		m.forwardDifferences(s)
	}
}

// prepareScans sorts a bounded part of the keys of some tables, and reports whether all are sorted. A first scan
// would sort them in one long step.
func prepareScans(s *stateful.Step, tables ...keyed.Table) (done bool) {
	return !slices.ContainsFunc(tables, func(t keyed.Table) bool { return !s.State.(*keyed.Tables).PrepareScan(t) })
}

// scanRows continues to export the rows of a branch, and reports whether it has finished.
func (m *machine) scanRows(s *stateful.Step, b keyed.Branch) (done bool) {
	cursor := m.exportScan(s, b, m.plan.Handover.Export.Name, opInsert)
	m.exporter.cursors[b] = cursor
	return cursor.done
}

// reportMissing is scanRows for the keys that must be sent again, because a sink may never have got them.
func (m *machine) reportMissing(s *stateful.Step, b keyed.Branch) (done bool) {
	plan := m.plan.Handover.Export
	incomplete := slices.ContainsFunc(plan.Backfills, func(op string) bool {
		progress, begun := s.State.Get(b, backfills, []byte(op))
		return !begun || len(progress) > 0
	})
	return !incomplete && !plan.ResendsCopies || m.exportScan(s, b, plan.Name+" missing", opUpdate).done
}

func (m *machine) exportScan(s *stateful.Step, b keyed.Branch, name string, op []byte) scanCursor {
	cursor := m.scan(s, b, loadCursor(s, b, name), func() bool {
		sent := m.entry.sent()
		m.export(s, b, op, sent.Row, sent.Copies)
		return true
	})
	cursor.store(s, b, name)
	return cursor
}

// forwardDifferences exports the differences of a table that was retired before it could send them.
func (m *machine) forwardDifferences(s *stateful.Step) {
	d, yielded := &m.differ, false
	for _, b := range slices.Collect(s.State.Branches) {
		s.State.Scan(b, differences, nil, nil, false, func(key, value []byte) bool {
			d.decode(s.State, b, key, value)
			for _, c := range d.entry.inline {
				if !bytes.Equal(c.order, missingMark) {
					m.export(s, b, opInsert, c.row, c.weight)
				}
				if len(c.order) > 0 {
					m.export(s, b, opUpdate, c.row, max(c.weight, 1))
				}
			}
			s.State.Delete(b, differences, key)
			yielded = s.ShouldYield() || s.Err != nil
			return !yielded
		})
		if yielded {
			return
		}
	}
}

// Withdraw implements versioned.HandoverMachine.
func (m *machine) Withdraw(s *stateful.Step, first bool) (done bool) {
	x, e := &m.exporter, &m.entry
	if first {
		x.unwithdrawn, x.withdrawn = slices.Collect(s.State.Branches), scanCursor{}
	}
	withdrawEntry := func() bool {
		sent := e.sent()
		if sent.Copies == 0 {
			return true
		}
		for ; sent.Copies > 0 && !s.Full() && s.Err == nil; sent.Copies-- {
			m.emit(s, opDelete, sent.Row, sent.Copies)
		}
		e.setSent(sent)
		e.history.Resend(m.table, e.branch, e.key)
		e.store(m.table)
		return sent.Copies == 0
	}
	for ; len(x.unwithdrawn) > 0; x.unwithdrawn = x.unwithdrawn[1:] {
		x.withdrawn = m.scan(s, x.unwithdrawn[0], x.withdrawn, withdrawEntry)
		if !x.withdrawn.done {
			return false
		}
		x.withdrawn = scanCursor{}
	}
	return true
}
