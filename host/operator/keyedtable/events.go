// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/codec/changecodec"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The partitions of a topic are read in any order. That matters once a key has moved to another
// partition, and for a truncation. Each row therefore has the version of its last change, the header has
// that of the last truncation, and the history has those of recent deletes. The greatest version wins,
// so the rows do not depend on the order of reading.

// event is a change from a Kafka record or from Debezium. kind is 0 unless it is from Debezium.
type event struct {
	*change
	version version
	kind    changecodec.EventKind
	// keptRow means that keepForKeyChange has kept a row for this event.
	keptRow bool
}

// versionedRow is an entry with its provenance.
type versionedRow struct {
	entry entry
	provenance
	// values is the row, even if it is withheld. It is empty if the key has none.
	values []byte
}

// setRecordKey sets c.recordKey to the digest of a key in its stable form. Release 0.4 knew only the
// original form, which therefore still applies to the rows that are stored under it.
func (m *machine) setRecordKey(s *stateful.Step, c *change, key string) {
	digest := sha256.Sum256([]byte(key))
	c.recordKey = append(c.recordKey[:0], digest[:recordKeyBytes]...)
	if !m.plan.Changes.Partitioned || c.number == 0 {
		return
	}
	stable := m.normalizer.Normalize(key)
	if stable == nil {
		return
	}
	if _, stored := s.State.Get(m.branch, recordKeys, c.recordKey); !stored {
		digest = sha256.Sum256(stable)
		copy(c.recordKey, digest[:])
	}
}

// applyEvent applies a change if it is an event, and reports whether it is.
func (m *machine) applyEvent(s *stateful.Step, st *stream, c *change) bool {
	var info changecodec.EventInfo
	if m.plan.Changes.Debezium {
		c.omitted, info = changecodec.CutEventInfo(c.omitted)
	}
	if info.Kind == 0 && (!m.plan.Changes.Partitioned || c.number == 0) {
		return false
	}
	m.checkDecimals(s, info.Decimals)
	ev := event{change: c, version: versionOf(c.number, info), kind: info.Kind}
	switch c.op {
	case descriptor.OpUpsert, descriptor.OpReplace:
		m.upsertEvent(s, st, &ev)
	case descriptor.OpDelete, descriptor.OpRekey:
		m.deleteEvent(s, &ev)
	case descriptor.OpTombstone:
		// Debezium follows a delete with a tombstone, which adds nothing and has no position.
		if !m.followsDelete(s, st, &ev) {
			m.removeByRecordKey(s, &ev)
		}
	case descriptor.OpTruncate:
		m.truncate(ev.version)
	default:
		m.reject(s, "the field "+descriptor.ChangeOp+" is not an operation")
	}
	st.rekeyed = c.op == descriptor.OpRekey
	if c.op == descriptor.OpDelete && len(c.recordKey) > 0 {
		m.remember(s, lastDelete, streamKey(st.id), &memo{key: c.recordKey, position: appendNumbers(nil, st.nextSequence)})
	}
	return true
}

// checkDecimals marks the table if it takes a string for a number before any event has ruled out base64.
// The decoder cannot do that, because it forgets the earlier events in a restart.
func (m *machine) checkDecimals(s *stateful.Step, evidence changecodec.DecimalEvidence) {
	if evidence == 0 || m.header.decimalsChecked {
		return
	}
	m.header.decimalsChecked = true
	if evidence == changecodec.AmbiguousDecimals {
		addLoss(s, loss.MissedChange, "a decimal was read as text but may be base64, and the events have no schema; "+
			"write DECODE DEBEZIUM DECIMALS STRING or DECIMALS PRECISE, as in Debezium's decimal.handling.mode")
	}
}

// followsDelete reports whether the record just before an event was a delete with the same record key.
func (m *machine) followsDelete(s *stateful.Step, st *stream, ev *event) bool {
	last := m.recall(s, lastDelete, streamKey(st.id))
	return last != nil && bytes.Equal(last.key, ev.recordKey) &&
		bytes.Equal(last.position, appendNumbers(nil, st.nextSequence-1))
}

const (
	unorderedKey = "a key occurs in several partitions, and neither log positions nor timestamps tell the order " +
		"of its changes; give all records of a row the same Kafka key, and write the row again"
	unorderedTruncation = "a truncation and a change are in different partitions, and neither log positions nor " +
		"timestamps tell their order; the change was kept"
)

// supersedes reports whether v is at least as late as stored. It records a loss if the order is unknown.
func supersedes(s *stateful.Step, v, stored version, cause string) bool {
	order := v.compare(stored)
	if order == 0 {
		addLoss(s, loss.MissedChange, cause)
	}
	return order >= 0
}

func addLoss(s *stateful.Step, kind loss.Kind, cause string) {
	if last := len(s.Losses) - 1; last >= 0 && s.Losses[last].Cause == cause {
		s.Losses[last].Count++
		return
	}
	s.Losses = append(s.Losses, loss.Event{Kind: kind, Count: 1, Cause: cause})
}

// loadRow sets r to the row of a key, after any truncation that the sweep has yet to apply to it. r is
// valid until the next entry is loaded.
func (m *machine) loadRow(s *stateful.Step, key []byte, r *versionedRow) {
	*r = versionedRow{entry: m.entry(s, key)}
	e := &r.entry
	withheld := len(e.row) == 0 && len(e.provenance) > 0 // a sweep may end without visiting it
	if len(e.row) > 0 && e.snapshot < m.header.sweepBefore || withheld && e.snapshot != m.header.snapshot {
		m.sweepEntry(s, key, *e)
		*e = m.entry(s, key)
	}
	m.check(r.decode(e.provenance))
	r.values = e.row
	if len(r.withheld) > 0 {
		r.values = r.withheld
	}
}

func (m *machine) upsertEvent(s *stateful.Step, st *stream, ev *event) {
	// A truncation has no record key, so its repetition may be in another partition, and is then ignored.
	if ev.version.loggedBefore(m.header.truncation) {
		return
	}
	required := m.required
	if len(ev.omitted) > 0 {
		required = m.requiredDespite(ev.omitted)
	}
	if !supersedes(s, ev.version, m.header.truncation, unorderedTruncation) || !m.requireValues(s, ev.row, required) {
		return
	}
	var old versionedRow
	m.loadRow(s, ev.key, &old)
	m.checkSnapshot(s, ev, old.version)
	newRecordKey := !bytes.Equal(old.entry.recordKey, ev.recordKey)
	if len(ev.recordKey) > 0 && (newRecordKey || ev.op == descriptor.OpReplace) {
		if newRecordKey && len(old.entry.recordKey) > 0 && ev.kind != 0 && !m.keyConfirmed {
			m.reportKey(s, "rows with different Kafka keys replace each other")
		}
		if !m.claimRecordKey(s, ev, &old) {
			// The row was written and has been deleted since.
			m.remove(s, ev.key, ev.version)
			return
		}
	}

	if len(old.values) == 0 {
		deleted := m.recall(s, deletedKey, ev.key)
		if deleted != nil && !supersedes(s, ev.version, deleted.version, unorderedKey) {
			m.noteReordered(s, ev)
			return
		}
	} else if order := ev.version.compare(old.version); order < 0 {
		m.noteReordered(s, ev)
		m.supplyOmitted(s, ev, &old)
		return
	} else if order == 0 && !bytes.Equal(ev.row, old.values) {
		addLoss(s, loss.MissedChange, unorderedKey)
	}
	if len(ev.omitted) > 0 {
		m.upsertPartial(s, st, ev, &old)
		return
	}
	next := provenance{version: ev.version}
	m.encodedProvenance = next.append(m.encodedProvenance[:0])
	m.write(s, old.entry, &change{key: ev.key, recordKey: ev.recordKey, row: ev.row, provenance: m.encodedProvenance})
}

// checkSnapshot marks the table if a snapshot reads a row that an earlier event has written, at the version stored.
// Debezium takes such a snapshot when it has lost its position, and sends no deletes for the time in between.
// The further rows of that snapshot mark nothing, so that an acknowledgement lasts.
func (m *machine) checkSnapshot(s *stateful.Step, ev *event, stored version) {
	if ev.kind != changecodec.SnapshotRead || stored.sourceTime == 0 {
		return
	}
	if m.reportedSnapshot <= stored.sourceTime && stored.sourceTime < ev.version.sourceTime {
		m.reportedSnapshot = ev.version.sourceTime
		addLoss(s, loss.MissedChange, "Debezium has taken a new snapshot, which does not delete the rows that it lacks; "+
			"if it has missed deletes, send a tombstone for each of their keys, and then acknowledge the table")
	}
}

// claimRecordKey deletes the row that an upsert displaces from its record key. It reports false if a
// later record with that key has deleted or displaced the upsert's own row. It keeps own valid.
func (m *machine) claimRecordKey(s *stateful.Step, ev *event, own *versionedRow) bool {
	// An update that finds no row with its key and record key has changed the declared key.
	exclusive := ev.op == descriptor.OpReplace || ev.kind == changecodec.OldKeyUnknown
	tombstone := m.recall(s, deletedRecordKey, ev.recordKey)
	if tombstone != nil && !supersedes(s, ev.version, tombstone.version, unorderedKey) {
		if exclusive || ev.kind != 0 || len(tombstone.key) == 0 || bytes.Equal(tombstone.key, ev.key) {
			tombstone.key = ev.key
			m.remember(s, deletedRecordKey, ev.recordKey, tombstone)
			return false
		}
		// Rows share the record key, and the tombstone may have deleted another than the last of them.
		addLoss(s, loss.MissedChange, unorderedKey)
	}
	if !exclusive {
		return true
	}
	other, ok := s.State.Get(m.branch, recordKeys, ev.recordKey)
	if !ok || bytes.Equal(other, ev.key) {
		return true
	}
	other = bytes.Clone(other)
	if ev.kind != 0 {
		m.reportKeyOnce(s, "an update has changed it under the same Kafka key")
		m.keepForKeyChange(s, ev, other)
	}
	claimed := m.remove(s, other, ev.version)
	m.loadRow(s, ev.key, own)
	return claimed
}

// remove deletes the row of a key as of a version. It reports false if the row is later, and stays.
func (m *machine) remove(s *stateful.Step, key []byte, v version) bool {
	var old versionedRow
	m.loadRow(s, key, &old)
	if len(old.values) > 0 && !supersedes(s, v, old.version, unorderedKey) {
		return false
	}
	m.write(s, old.entry, &change{key: key})
	m.rememberDelete(s, deletedKey, key, v, nil)
	return true
}

// removeByRecordKey deletes the row that was last written with the record key of an event.
func (m *machine) removeByRecordKey(s *stateful.Step, ev *event) {
	if len(ev.recordKey) == 0 {
		return
	}
	key, ok := s.State.Get(m.branch, recordKeys, ev.recordKey)
	key = bytes.Clone(key)
	if ok && ev.op != descriptor.OpTombstone {
		m.keepForKeyChange(s, ev, key)
	}
	if ok && !m.remove(s, key, ev.version) {
		key = nil
	}
	m.rememberDelete(s, deletedRecordKey, ev.recordKey, ev.version, key)
}

func (m *machine) deleteEvent(s *stateful.Step, ev *event) {
	lacksKey := slices.ContainsFunc(m.plan.Key, func(i int) bool { return rowcodec.IsNull(ev.row, i) })
	if !lacksKey && ev.kind == changecodec.OldKeyUnknown && !m.keyConfirmed {
		// The key is 0 or empty. That is a placeholder unless such a row exists under this record key.
		var old versionedRow
		m.loadRow(s, ev.key, &old)
		_, indexed := s.State.Get(m.branch, recordKeys, ev.recordKey)
		lacksKey = indexed && !bytes.Equal(old.entry.recordKey, ev.recordKey)
		if len(ev.recordKey) == 0 && len(old.values) == 0 {
			m.reportKey(s, "a delete has no value for it")
		}
	}
	switch {
	case lacksKey && len(ev.recordKey) == 0:
		m.reject(s, m.keyMismatch("it is null or missing in a delete"))
	case lacksKey:
		if ev.kind != 0 && !m.keyConfirmed {
			m.reportKeyOnce(s, "a delete has no value for it")
		}
		m.removeByRecordKey(s, ev)
	default:
		m.keepForKeyChange(s, ev, ev.key)
		if m.remove(s, ev.key, ev.version) && len(ev.recordKey) > 0 {
			// The tombstone may not follow directly, and must not hit another row with this record key.
			s.State.Delete(m.branch, recordKeys, ev.recordKey)
		}
	}
}

// truncate schedules the deletion of all rows before a version, unless a truncation has done that.
func (m *machine) truncate(v version) {
	last := m.header.truncation
	isCopy := v.partition != last.partition && v.position != "" && v.position == last.position
	if isCopy || v.loggedBefore(last) || v.compare(last) < 0 {
		return
	}
	m.header.truncation = v
	m.header.beginSnapshot()
	m.header.beginSweep()
}

// sweepEntry deletes a stale row. If it was read before the truncation but happened later, it joins the
// current snapshot instead.
func (m *machine) sweepEntry(s *stateful.Step, key []byte, e entry) {
	var p provenance
	m.check(p.decode(e.provenance))
	order := m.header.truncation.compare(p.version)
	if order > 0 {
		m.write(s, e, &change{key: key})
		return
	}
	if order == 0 {
		addLoss(s, loss.MissedChange, unorderedTruncation)
	}
	m.write(s, e, &change{key: key, recordKey: e.recordKey, row: e.row, provenance: e.provenance})
}

// compareKeyColumns compares the declared key with the columns that a record key of Debezium names.
func (m *machine) compareKeyColumns(s *stateful.Step, recordKey string) {
	names := changecodec.KeyColumns([]byte(recordKey))
	if names == nil {
		return
	}
	declared := m.keyNames()
	m.keyConfirmed = len(names) == len(declared) && !slices.ContainsFunc(declared, func(name string) bool {
		return !slices.Contains(names, strings.ToLower(name))
	})
	if !m.keyConfirmed {
		m.reportKeyOnce(s, fmt.Sprintf("their Kafka key has the columns %.200q", strings.Join(names, ", ")))
	}
}

func (m *machine) keyNames() (names []string) {
	for _, i := range m.plan.Key {
		names = append(names, m.plan.Rows.Values.Field(i).External())
	}
	return names
}

func (m *machine) keyMismatch(evidence string) string {
	return "the PRIMARY KEY (" + strings.Join(m.keyNames(), ", ") + ") is not the key of the events: " + evidence +
		"; declare the key of the source table"
}

// reportKey records a change that went wrong because the declared key is not that of the events.
func (m *machine) reportKey(s *stateful.Step, evidence string) {
	m.header.keyReported = true
	addLoss(s, loss.MissedChange, m.keyMismatch(evidence))
}

// reportKeyOnce is for evidence that has done no damage, so that the user can acknowledge it for good.
func (m *machine) reportKeyOnce(s *stateful.Step, evidence string) {
	if !m.header.keyReported {
		m.reportKey(s, evidence)
	}
}
