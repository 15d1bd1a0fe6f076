// SPDX-License-Identifier: Apache-2.0

package versioned

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// tablePasses has the keys that a table has yet to visit, in the shared branches of the key groups.
const tablePasses = stateful.SharedExtensionTable

// passRecord is the first byte of a key in tablePasses. An epoch follows, big-endian. Each record is in the
// key group that it concerns, so it follows its keys to other lanes and subtasks.
type passRecord byte

const (
	// unsentKeys lists keys for the first pass that includes the epoch, and expiringKeys those with versions
	// that only earlier epochs read. The number of a step ends the key, and the value is a list of marks.
	unsentKeys passRecord = iota
	expiringKeys
	// newestEpoch records the greatest epoch in a partition's state. It has no value.
	newestEpoch
	// passParcels exists, with epoch 0, if the group's changes in the outbox belong to the current pass.
	passParcels
)

// passKeyBytes is the length of a passRecord and an epoch.
const passKeyBytes = 9

func (r passRecord) key(dst []byte, n epoch.Number) []byte {
	return binary.BigEndian.AppendUint64(append(dst, byte(r)), uint64(n))
}

// passQueue is a partition's part of tablePasses.
type passQueue struct {
	// changed, postponed and expiring have the keys that the current step has listed.
	changed, postponed, expiring markBuffer
	// first has, for unsentKeys and expiringKeys, the least epoch in each key group, and earliest that of
	// all groups. Both are Current if there is no record.
	first    [2][keyed.Groups]epoch.Number
	earliest [2]epoch.Number
	// unsent counts the unsentKeys, without those from before a restart.
	unsent int
	// newest is the greatest epoch of newestRecords, of which a restore can find several.
	newest        epoch.Number
	newestRecords []epochRecord
	// stamped means that the current step has raised newest.
	stamped bool
	// ofPass is set for the groups that have passParcels.
	ofPass  [keyed.Groups]bool
	scratch []byte
}

type epochRecord struct {
	group  uint8
	number epoch.Number
}

// markBuffer collects keys by group, to be stored under the greatest of their epochs.
type markBuffer struct {
	number epoch.Number
	marks  *[keyed.Groups][]byte // nil before the first key
	groups []uint8
	keys   int
}

func (m *markBuffer) add(n epoch.Number, b keyed.Branch, key []byte) {
	if m.marks == nil {
		m.marks = new([keyed.Groups][]byte)
	}
	group := b.Group()
	if len(m.marks[group]) == 0 {
		m.groups = append(m.groups, group)
	}
	m.marks[group] = stateful.AppendMark(m.marks[group], b, key)
	m.number = max(m.number, n)
	m.keys++
}

// load reads the records of some key groups.
func (q *passQueue) load(state keyed.State, groups []uint8) (err error) {
	for kind := range q.first {
		q.earliest[kind] = Current
		for group := range q.first[kind] {
			q.first[kind][group] = Current
		}
	}
	for _, group := range groups {
		state.ScanKeys(keyed.Shared(group), tablePasses, nil, func(key, _ []byte) bool {
			if len(key) < passKeyBytes || passRecord(key[0]) > passParcels {
				err = stateful.ErrMalformed
				return false
			}
			kind, n := passRecord(key[0]), epoch.Number(binary.BigEndian.Uint64(key[1:]))
			switch kind {
			case unsentKeys, expiringKeys:
				q.noteKeys(kind, group, n)
			case newestEpoch:
				q.newest = max(q.newest, n)
				q.newestRecords = append(q.newestRecords, epochRecord{group, n})
			case passParcels:
				q.ofPass[group] = true
			}
			return true
		})
	}
	return cmp.Or(err, state.Err())
}

func (q *passQueue) noteKeys(kind passRecord, group uint8, n epoch.Number) {
	q.first[kind][group] = min(q.first[kind][group], n)
	q.earliest[kind] = min(q.earliest[kind], n)
}

// due reports whether keys are listed under an epoch up to n.
func (q *passQueue) due(kind passRecord, n epoch.Number) bool {
	return n > 0 && q.earliest[kind] <= n && q.earliest[kind] != Current
}

// stamp records that the open epoch is about to be stored in branch b, and returns the number to store.
func (q *passQueue) stamp(open epoch.Number, b keyed.Branch) epoch.Number {
	if open > q.newest {
		q.newest = open
		q.newestRecords = append(q.newestRecords, epochRecord{b.Group(), q.newest})
		q.stamped = true
	}
	return q.newest
}

// store moves what a step has listed to the state.
func (q *passQueue) store(s *stateful.Step) {
	q.unsent += q.changed.keys + q.postponed.keys
	q.storeMarks(s, unsentKeys, &q.changed)
	q.storeMarks(s, unsentKeys, &q.postponed)
	q.storeMarks(s, expiringKeys, &q.expiring)
	if !q.stamped {
		return
	}

	// Only the record of the greatest epoch is kept.
	q.stamped = false
	last := len(q.newestRecords) - 1
	for i, r := range q.newestRecords {
		q.scratch = newestEpoch.key(q.scratch[:0], r.number)
		if i == last {
			s.State.Put(keyed.Shared(r.group), tablePasses, q.scratch, nil)
		} else {
			s.State.Delete(keyed.Shared(r.group), tablePasses, q.scratch)
		}
	}
	q.newestRecords = slices.Delete(q.newestRecords, 0, last)
}

func (q *passQueue) storeMarks(s *stateful.Step, kind passRecord, m *markBuffer) {
	q.scratch = binary.BigEndian.AppendUint64(kind.key(q.scratch[:0], m.number), s.Number)
	for _, group := range m.groups {
		s.State.Put(keyed.Shared(group), tablePasses, q.scratch, m.marks[group])
		m.marks[group] = m.marks[group][:0]
		q.noteKeys(kind, group, m.number)
	}
	m.groups, m.number, m.keys = m.groups[:0], 0, 0
}

// take removes the keys that are listed under an epoch up to n and visits them, until the step should yield.
func (q *passQueue) take(
	s *stateful.Step, kind passRecord, n epoch.Number, visit func(*stateful.Step, keyed.Branch, []byte),
) {
	from, to := []byte{byte(kind)}, []byte{byte(kind + 1)}
	yielded := false
	for group := 0; group < keyed.Groups && !yielded; group++ {
		first, shared := &q.first[kind][group], keyed.Shared(uint8(group))
		if *first > n || *first == Current {
			continue
		}

		// The scan stops at the first record that remains, which is the group's new minimum.
		*first = Current
		s.State.Scan(shared, tablePasses, from, to, false, func(key, value []byte) bool {
			listed := epoch.Number(binary.BigEndian.Uint64(key[1:]))
			if listed > n || yielded {
				*first = listed
				return false
			}
			q.scratch = append(q.scratch[:0], value...)
			rest := stateful.VisitMarks(s, q.scratch, visit)
			yielded = s.ShouldYield() || s.Err != nil
			if len(rest) > 0 {
				s.State.Put(shared, tablePasses, key, rest)
				*first = listed
				return false
			}
			s.State.Delete(shared, tablePasses, key)
			return true
		})
	}
	q.earliest[kind] = slices.Min(q.first[kind][:])
}

// QueuedKey is a key that a pass has to visit.
type QueuedKey struct {
	Branch keyed.Branch
	Key    []byte
}

// HandoverStepKeys bounds the keys that a step visits for a handover, which shares its lane with other views.
const HandoverStepKeys = 4096

// slicedStepKeys is about how many keys a step visits while it yields to writers.
const slicedStepKeys = 256

// peek returns, sorted, the first HandoverStepKeys of the unsentKeys that take would visit.
func (q *passQueue) peek(s *stateful.Step, n epoch.Number) (keys []QueuedKey) {
	from, to := []byte{byte(unsentKeys)}, []byte{byte(unsentKeys + 1)}
	limit := HandoverStepKeys
	if s.Sliced() {
		limit = slicedStepKeys
	}
	collect := func(key, value []byte) bool {
		if epoch.Number(binary.BigEndian.Uint64(key[1:])) > n {
			return false
		}
		r := stateful.ValueReader{Rest: bytes.Clone(value)}
		for len(r.Rest) > 0 && !r.Failed && len(keys) < limit {
			keys = append(keys, QueuedKey{keyed.Branch(r.Fixed()), r.Bytes()})
		}
		return len(keys) < limit
	}
	for group, first := range q.first[unsentKeys] {
		if first <= n && first != Current && len(keys) < limit {
			s.State.Scan(keyed.Shared(uint8(group)), tablePasses, from, to, false, collect)
		}
	}
	slices.SortFunc(keys, func(a, b QueuedKey) int {
		return cmp.Or(cmp.Compare(a.Branch, b.Branch), bytes.Compare(a.Key, b.Key))
	})
	return keys
}

// setOfPass stores whether the changes of some groups in the outbox belong to the current pass.
func (q *passQueue) setOfPass(state keyed.State, groups []uint8, ofPass bool) {
	for _, group := range groups {
		if q.ofPass[group] == ofPass {
			continue
		}
		q.ofPass[group] = ofPass
		if ofPass {
			state.Put(keyed.Shared(group), tablePasses, passParcels.key(nil, 0), nil)
		} else {
			state.Delete(keyed.Shared(group), tablePasses, passParcels.key(nil, 0))
		}
	}
}
