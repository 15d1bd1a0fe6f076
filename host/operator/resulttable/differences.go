// SPDX-License-Identifier: Apache-2.0

package resulttable

import (
	"bytes"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// The marks of the candidates in the table differences.
var (
	// staleMark keeps a row of the sinks from cancelling an equal one of this table. The sinks need an update
	// anyway, because they have other columns.
	staleMark = []byte{1}
	// missingMark means that some sink may lack the key, because its backfill had not finished. The weight
	// counts the copies to send again.
	missingMark = []byte{2}
)

// differ keeps the differences between the sinks of a changed view and its new table; see
// versioned.HandoverMachine.
type differ struct {
	// entry has the differences of one key, as its inline candidates.
	entry entry
	// unvisited has the branches whose differences may not be sent yet.
	unvisited []keyed.Branch
	// unprepared has the branches that PrepareSwitch has yet to visit. It is nil at first.
	unprepared []keyed.Branch
	key, row   []byte
}

func hasDifferences(state keyed.State) bool { return state.(*keyed.Tables).Count(differences) > 0 }

func (d *differ) decode(state keyed.State, b keyed.Branch, key, value []byte) {
	e := &d.entry
	e.reset(state, b, key)
	for rest := e.keep(value); len(rest) > 0 && e.err == nil; {
		e.inline = append(e.inline, e.cutCandidate(&rest))
	}
}

// store writes d.entry back, without the candidates that have cancelled out.
func (d *differ) store() {
	e := &d.entry
	e.encoded = e.encoded[:0]
	for i := range e.inline {
		if e.inline[i].weight != 0 {
			e.encoded = e.inline[i].append(e.encoded)
		}
	}
	if len(e.encoded) == 0 {
		e.state.Delete(e.branch, differences, e.key)
	} else {
		e.state.Put(e.branch, differences, e.key, e.encoded)
	}
}

// addDifferences adds weighted rows to the differences of a key. Additions commute, so the rows of the old
// table can arrive in any order.
func (m *machine) addDifferences(s *stateful.Step, b keyed.Branch, key []byte, terms ...candidate) {
	d := &m.differ
	value, _ := s.State.Get(b, differences, key)
	d.decode(s.State, b, key, value)
	for _, term := range terms {
		at := slices.IndexFunc(d.entry.inline, func(c candidate) bool {
			return bytes.Equal(c.order, term.order) && (m.plan.Multiset || bytes.Equal(c.row, term.row))
		})
		if at >= 0 {
			d.entry.inline[at].weight += term.weight
		} else if term.weight != 0 {
			d.entry.inline = append(d.entry.inline, term)
		}
	}
	d.store()
}

// Preload implements versioned.HandoverMachine.
func (m *machine) Preload(s *stateful.Step, keys []versioned.QueuedKey) {
	state := s.State.(*keyed.Tables)
	subkeys := make([][]byte, 0, len(keys))
	for i, key := range keys {
		subkeys = append(subkeys, key.Key)
		if i+1 == len(keys) || keys[i+1].Branch != key.Branch {
			state.Preload(key.Branch, entries, subkeys)
			state.Preload(key.Branch, differences, subkeys)
			subkeys = subkeys[:0]
		}
	}
}

// PrepareSwitch implements versioned.HandoverMachine. Most differences have cancelled out, and only the first scan of
// a branch has to skip their deletions on disk.
func (m *machine) PrepareSwitch(s *stateful.Step) (done bool) {
	d := &m.differ
	if !prepareScans(s, differences, backfills) {
		return false
	}
	if d.unprepared == nil && s.State.(*keyed.Tables).Stats().Spilled > 0 {
		d.unprepared = slices.Collect(s.State.Branches)
	}
	if len(d.unprepared) > 0 {
		s.State.ScanKeys(d.unprepared[0], differences, nil, func(_, _ []byte) bool { return false })
		d.unprepared = d.unprepared[1:]
	}
	return len(d.unprepared) == 0
}

// importRows applies rows that the previous table has exported.
func (m *machine) importRows(s *stateful.Step, in *stateful.Input) {
	d, plan := &m.differ, &m.plan.Handover
	columns := in.Batch.Record.Columns()
	values, controls := columns[:len(plan.Mapping.Columns)], columns[len(plan.Mapping.Columns):]
	var keys []arrow.Array
	for i, source := range plan.Mapping.Sources {
		if slices.Contains(m.plan.Key, i) {
			keys = append(keys, values[source])
		}
	}
	m.keyFields.Reset(keys)
	m.allFields.Reset(values)
	defer m.bind(nil)
	for row, b := range in.All() {
		d.key = m.appendKey(d.key[:0], row)
		m.row = m.allFields.AppendRow(m.row[:0], row)
		term := candidate{weight: controls[0].(*array.Int64).Value(row), row: m.row}
		if len(values) < len(plan.Mapping.Sources) {
			d.row, s.Err = plan.Mapping.Append(d.row[:0], m.row)
			term.row = d.row
		}
		switch {
		case s.Err != nil:
			return
		case controls[1].(*array.String).Value(row) == model.OpUpdate:
			term.order = missingMark
		case plan.ResendsAll && !m.plan.Multiset:
			term.order = staleMark
		}
		m.addDifferences(s, b, d.key, term)
	}
}

// sendDifferences continues to correct the sinks that the table has taken over, and reports whether it has
// finished. It must precede the backfills of the other emitters, which skip these changes.
func (m *machine) sendDifferences(s *stateful.Step) (done bool) {
	d := &m.differ
	if d.unvisited == nil && (m.plan.Handover.Imports || hasDifferences(s.State)) {
		d.unvisited = slices.AppendSeq([]keyed.Branch{}, s.State.Branches)
	}
	for ; len(d.unvisited) > 0; d.unvisited = d.unvisited[1:] {
		if !m.table.MayBackfill() || !m.correctBranch(s, d.unvisited[0]) {
			return false
		}
	}
	return true
}

// correctBranch sends differences of a branch, and reports whether none is left.
func (m *machine) correctBranch(s *stateful.Step, b keyed.Branch) (done bool) {
	d, plan := &m.differ, &m.plan.Handover
	newSinks := slices.DeleteFunc(slices.Clone(m.plan.Backfills), func(op string) bool {
		_, begun := s.State.Get(b, backfills, []byte(op))
		return begun || slices.Contains(plan.Corrected, op)
	})
	ops := correctionOps(newSinks)
	yielded := false
	s.State.Scan(b, differences, nil, nil, false, func(key, value []byte) bool {
		d.key = append(d.key[:0], key...)
		d.decode(s.State, b, d.key, value)
		m.entry.load(s.State, b, d.key)
		yielded = !m.sendDifference(s, ops) || s.ShouldYield() || s.Err != nil
		d.store()
		return !yielded
	})
	if yielded {
		return false
	}
	for _, op := range plan.Completed {
		s.State.Put(b, backfills, []byte(op), nil)
	}
	return true
}

// changeOps are encoded values of ast.OpField.
type changeOps struct{ insert, update, delete []byte }

// correctionOps returns the operations for all emitters but those with some backfills.
func correctionOps(except []string) changeOps {
	encode := func(op string) []byte { return encodeOp(model.CorrectionOp(op, except)) }
	return changeOps{encode(model.OpInsert), encode(model.OpUpdate), encode(model.OpDelete)}
}

// sendDifference emits the changes for the loaded key, and removes them from its differences. It reports
// false if the step has had no room for all of them.
func (m *machine) sendDifference(s *stateful.Step, ops changeOps) (done bool) {
	sent, terms := m.entry.sent(), m.differ.entry.inline
	if m.plan.Multiset {
		return m.sendCopyDifference(s, ops, sent, terms)
	}
	var old []byte
	for i, c := range terms {
		if c.weight > 0 && !bytes.Equal(c.order, missingMark) {
			old = c.row
		}
		terms[i].weight = 0
	}
	switch {
	case old == nil && sent.Copies == 0:
	case old == nil:
		m.emit(s, ops.insert, sent.Row, 1)
	case sent.Copies == 0:
		m.emit(s, ops.delete, old, 1)
	case m.plan.PreviousRows != "" && bytes.Equal(ops.update, opUpdate):
		m.op = m.plan.PreviousRows.AppendOp(m.op[:0], old)
		m.emit(s, m.op, sent.Row, 1)
	default:
		m.emit(s, ops.update, sent.Row, 1)
	}
	return true
}

// sendCopyDifference is sendDifference for equal rows, which are numbered.
func (m *machine) sendCopyDifference(s *stateful.Step, ops changeOps, sent versioned.Version, terms []candidate) (done bool) {
	for i := range terms {
		c := &terms[i]
		missing := bytes.Equal(c.order, missingMark)
		if missing {
			c.weight = max(min(c.weight, sent.Copies), 0)
		}
		for c.weight != 0 {
			switch {
			case s.Full() || s.Err != nil:
				return false
			case missing:
				m.emit(s, ops.insert, sent.Row, c.weight)
				c.weight--
			case c.weight > 0:
				m.emit(s, ops.delete, c.row, sent.Copies+c.weight)
				c.weight--
			default:
				c.weight++
				m.emit(s, ops.insert, c.row, sent.Copies+c.weight)
			}
		}
	}
	return true
}
