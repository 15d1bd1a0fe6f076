// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"bytes"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/changecodec"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Debezium omits large values that an update has not changed. They are in an earlier change of the key or,
// if the key has changed, in the row of a delete with the same log position. Either can be in a partition
// that is read later. The value is unknown until then, and is reported if it still is after the backlog.

// requiredDespite returns the columns that must have a value in a change that omits some.
func (m *machine) requiredDespite(omitted []byte) []int {
	names := strings.Split(string(omitted), ",")
	return slices.DeleteFunc(slices.Clone(m.required), func(i int) bool {
		return slices.Contains(names, string(m.plan.Rows.Values.Field(i).Name)) && !slices.Contains(m.plan.Key, i)
	})
}

// upsertPartial applies an event that omits values and is the latest of its key.
func (m *machine) upsertPartial(s *stateful.Step, st *stream, ev *event, old *versionedRow) {
	next := versionedRow{entry: old.entry, provenance: provenance{version: ev.version}, values: ev.row}
	base, baseValues := &old.provenance, old.values
	if ev.kind == changecodec.Creation || ev.keptRow || len(baseValues) == 0 {
		// Without a position, only the change just before this one can be the delete of the old key. On a
		// topic that is certain only within one record.
		paired := ev.version.position != "" || st.rekeyed || ev.keptRow ||
			!m.plan.Changes.Partitioned && ev.kind == changecodec.Creation
		deleted := m.recall(s, deletedRow, keyChangeID(ev.version))
		switch {
		case deleted != nil && string(deleted.position) == ev.version.position && paired:
			base, baseValues = &deleted.provenance, deleted.values
			m.noteKey(s, deleted.key, changedKey, reorderedKey)
		case m.plan.Changes.Partitioned && ev.version.position > old.version.position:
			baseValues = nil // an earlier row of this key, whose delete is yet to be read
		}
	}
	for column := range strings.SplitSeq(string(ev.omitted), ",") {
		if len(baseValues) > 0 {
			next.inherited = append(next.inherited, base.sourceOf(column))
		} else {
			next.inherited = append(next.inherited, unknownValue(column, ev))
		}
		if ev.kind == changecodec.Creation { // no earlier change of this key has the value
			next.inherited[len(next.inherited)-1].from = ev.version
		}
	}
	if len(baseValues) > 0 {
		next.values = m.merge(ev.change, baseValues)
	}
	m.writePartial(s, ev.key, ev.recordKey, &next)
}

func unknownValue(column string, ev *event) inheritedValue {
	return inheritedValue{column: column, unknown: true, keyChange: ev.version.position}
}

// supplyOmitted takes from an outdated event the values that all later ones have omitted.
func (m *machine) supplyOmitted(s *stateful.Step, ev *event, r *versionedRow) {
	if len(r.inherited) == 0 {
		return
	}
	omitted := strings.Split(string(ev.omitted), ",")
	for i, v := range r.inherited {
		switch {
		case ev.version.compare(v.from) < 0:
			continue
		case !slices.Contains(omitted, v.column):
			r.inherited[i] = inheritedValue{column: v.column}
		case ev.kind == changecodec.Creation:
			r.inherited[i] = unknownValue(v.column, ev)
		default:
			continue
		}
		r.inherited[i].from = ev.version
		m.copyValue(r, v.column, ev.row)
	}
	m.writePartial(s, ev.key, r.entry.recordKey, r)
}

func (m *machine) copyValue(r *versionedRow, column string, from []byte) {
	r.values = m.merge(&change{row: bytes.Clone(r.values), omitted: []byte(column)}, from)
}

// writePartial writes a row with inherited values, after it has looked for the unknown ones.
func (m *machine) writePartial(s *stateful.Step, key, recordKey []byte, r *versionedRow) {
	unknown := false
	for i := range r.inherited {
		m.followKeyChanges(s, key, r, &r.inherited[i])
		unknown = unknown || r.inherited[i].unknown
	}
	if unknown && m.table.HasExpired(r.values) { // the retention would delete the row anyway
		m.write(s, r.entry, &change{key: key})
		m.rememberDelete(s, deletedKey, key, r.version, nil)
		return
	}
	c := change{key: key, recordKey: recordKey, row: r.values}
	r.withheld = nil
	if slices.ContainsFunc(m.required, func(i int) bool { return rowcodec.IsNull(r.values, i) }) {
		r.withheld = r.values
		c.row = nil
	}
	c.provenance = r.append(nil)
	m.write(s, r.entry, &c)
	switch {
	case !unknown:
	case !m.plan.Changes.Partitioned:
		reportUnknown(s, &r.provenance)
	case m.recall(s, unknownValues, key) == nil:
		m.remember(s, unknownValues, key, &memo{})
	}
}

// followKeyChanges looks for an unknown value in the rows that its row had under earlier keys. If the
// delete of one has not been read, it asks keepForKeyChange to come back to this key.
func (m *machine) followKeyChanges(s *stateful.Step, key []byte, r *versionedRow, v *inheritedValue) {
	for v.unknown && v.keyChange != "" && m.plan.Changes.Partitioned {
		position := v.keyChange
		deleted := m.recall(s, deletedRow, []byte(position))
		if deleted == nil {
			m.remember(s, awaitedDelete, []byte(position), &memo{key: key})
			return
		}
		m.copyValue(r, v.column, deleted.values)
		m.noteKey(s, deleted.key, changedKey, reorderedKey)
		source := deleted.sourceOf(v.column)
		v.unknown = source.unknown
		v.keyChange = ""
		if source.keyChange < position { // anything else could be a cycle
			v.keyChange = source.keyChange
		}
	}
}

// noteReordered records that an event was read after a later change of its key.
func (m *machine) noteReordered(s *stateful.Step, ev *event) {
	if ev.kind != 0 && m.hasLargeValues {
		m.noteKey(s, ev.key, reorderedKey, changedKey)
	}
}

// noteKey lists a key as reorderedKey or changedKey. One that is both may have passed on an outdated value.
// Repairing that would need all earlier rows of each key, so it is reported.
func (m *machine) noteKey(s *stateful.Step, key []byte, kind, other memoKind) {
	if !m.plan.Changes.Partitioned || m.recall(s, kind, key) != nil {
		return
	}
	m.remember(s, kind, key, &memo{})
	if m.recall(s, other, key) != nil {
		addLoss(s, loss.MissedChange, "a key that occurs in several partitions was changed, so an omitted large "+
			"value of its row may be outdated; set REPLICA IDENTITY FULL on the source table, and update the row again")
	}
}

// keyChangeID returns the name under which the row of a delete is kept. Unless a topic has positions,
// that is only the last one of each partition.
func keyChangeID(v version) []byte {
	if v.partition != 0 && v.position != "" {
		return []byte(v.position)
	}
	return appendNumbers([]byte{0}, v.partition)
}

// keepForKeyChange keeps the row that an event is about to delete, because it may continue under another
// key. If that key was read first, its row is completed.
func (m *machine) keepForKeyChange(s *stateful.Step, ev *event, key []byte) {
	unpaired := m.plan.Changes.Partitioned && ev.version.position == "" && ev.op == descriptor.OpDelete
	if ev.kind == 0 || unpaired || !m.hasLargeValues {
		return
	}
	id := keyChangeID(ev.version)
	var r versionedRow
	m.loadRow(s, key, &r)
	if len(r.values) == 0 || ev.version.compare(r.version) < 0 {
		if ev.version.position == "" {
			s.State.Delete(m.branch, history, m.memoKey(deletedRow, id))
		}
		return
	}
	r.withheld = nil
	m.remember(s, deletedRow, id, &memo{
		key: key, values: r.values, position: []byte(ev.version.position), provenance: r.provenance,
	})
	ev.keptRow = true

	waiting := m.recall(s, awaitedDelete, id)
	if waiting == nil {
		return
	}
	m.loadRow(s, waiting.key, &r)
	if len(r.inherited) > 0 {
		m.writePartial(s, waiting.key, r.entry.recordKey, &r)
	}
}

// reportUnknown records the values of a row that no change has supplied.
func reportUnknown(s *stateful.Step, p *provenance) {
	for _, v := range p.inherited {
		if !v.unknown {
			continue
		}
		cause := "a change omits the unchanged large value of " + v.column + ", but the table has no row to take " +
			"it from; set REPLICA IDENTITY FULL on the source table, and update the row again"
		if len(p.withheld) > 0 {
			addLoss(s, loss.SkippedRow, cause)
			return
		}
		addLoss(s, loss.NulledValue, cause)
	}
}
