// SPDX-License-Identifier: Apache-2.0

package keyedtable

import (
	"bytes"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// The history has what an unread record of another partition may still need. A memo expires only while
// the source has no backlog, so it is bounded by the deletes of one backlog or of about an hour.
const (
	historyRetention = time.Hour
	expiryInterval   = historyRetention / 2
	// settleTime is how long the source must have been without a backlog before all older records count
	// as applied.
	settleTime = 5 * time.Second
)

// memoKind is the first byte of a key in the history. The values are stored.
type memoKind byte

const (
	// deletedKey has the version of a delete, by primary key.
	deletedKey memoKind = iota
	// deletedRecordKey has the version of a tombstone and the key that it has deleted, by record key.
	deletedRecordKey
	// deletedRow has a row with its key and provenance, and the position of its delete, by keyChangeID.
	deletedRow
	// awaitedDelete has the key of a row that needs a deletedRow, by keyChangeID.
	awaitedDelete
	// unknownValues lists the keys of rows with an unknown value that has not been reported.
	unknownValues
	// reorderedKey lists the keys with a change that was read after a later one, and changedKey those whose
	// values were passed on to a new key.
	reorderedKey
	changedKey
	// lastDelete has the record key of a delete and, as its position, the next sequence, by streamKey.
	lastDelete
	memoKinds
)

// memo is a value in the history.
type memo struct {
	// storedAt is in seconds of domain time.
	storedAt              int64
	key, values, position []byte
	provenance
}

func (o *memo) append(dst []byte) []byte {
	return o.provenance.append(appendBytes(appendNumbers(dst, uint64(o.storedAt)), o.key, o.values, o.position))
}

// decode makes o refer to value.
func (o *memo) decode(value []byte) error {
	r := reader{rest: value}
	*o = memo{storedAt: int64(r.number()), key: r.bytes(), values: r.bytes(), position: r.bytes()}
	if r.err != nil {
		return r.err
	}
	return o.provenance.decode(r.rest)
}

// historyState is the part of the machine that concerns the history. None of it is stored.
type historyState struct {
	// mayHave is false for the kinds without a memo, which saves their lookups.
	mayHave [memoKinds]bool
	// behindAt is when the source last had a backlog, in domain time.
	behindAt time.Duration
	// scans has the progress of expiry for each kind.
	scans [memoKinds]struct {
		due  time.Duration
		from []byte
	}
	scratchKey []byte
}

// memoKey returns a key of the history, which is valid until the next call.
func (m *machine) memoKey(kind memoKind, name []byte) []byte {
	m.scratchKey = append(append(m.scratchKey[:0], byte(kind)), name...)
	return m.scratchKey
}

// recall returns a memo that the caller owns, or nil.
func (m *machine) recall(s *stateful.Step, kind memoKind, name []byte) *memo {
	if !m.mayHave[kind] {
		return nil
	}
	value, ok := s.State.Get(m.branch, history, m.memoKey(kind, name))
	if !ok {
		return nil
	}
	o := new(memo)
	m.check(o.decode(bytes.Clone(value)))
	return o
}

func (m *machine) remember(s *stateful.Step, kind memoKind, name []byte, o *memo) {
	m.mayHave[kind] = true
	o.storedAt = s.Now.NS() / int64(time.Second)
	m.encoded = o.append(m.encoded[:0])
	s.State.Put(m.branch, history, m.memoKey(kind, name), m.encoded)
}

// rememberDelete stores the version of a delete in a partition, unless a later one is stored.
func (m *machine) rememberDelete(s *stateful.Step, kind memoKind, name []byte, v version, key []byte) {
	if v.partition == 0 {
		return
	}
	if stored := m.recall(s, kind, name); stored == nil || v.compare(stored.version) >= 0 {
		m.remember(s, kind, name, &memo{key: key, provenance: provenance{version: v}})
	}
}

// findMemos sets mayHave from the state.
func (m *machine) findMemos(state keyed.State, kind memoKind) {
	m.mayHave[kind] = false
	state.Scan(m.branch, history, []byte{byte(kind)}, []byte{byte(kind + 1)}, false, func(_, _ []byte) bool {
		m.mayHave[kind] = true
		return false
	})
}

// expireHistory continues to delete the memos that no unread record can need.
func (m *machine) expireHistory(s *stateful.Step) {
	now := time.Duration(s.Now.NS())
	if m.behindAt == 0 || m.mayHave == [memoKinds]bool{} || s.Upstream.Lag() > origin.CaughtUp {
		m.behindAt = now
	}
	if now-m.behindAt < settleTime {
		return
	}
	for kind := range memoKinds {
		if m.mayHave[kind] && m.scans[kind].due <= now {
			m.expireMemos(s, kind, now)
		}
	}
}

// expireMemos continues a scan over the memos of one kind. It reports unknown values as they expire.
func (m *machine) expireMemos(s *stateful.Step, kind memoKind, now time.Duration) {
	retention, interval := historyRetention, expiryInterval
	if kind == unknownValues {
		retention, interval = settleTime, time.Second
	}

	// Collect the expired keys until the step must yield. A memo starts with its storedAt.
	scan := &m.scans[kind]
	from := append([]byte{byte(kind)}, scan.from...)
	scan.from = nil
	var expired [][]byte
	visited := 0
	s.State.Scan(m.branch, history, from, []byte{byte(kind + 1)}, false, func(key, value []byte) bool {
		if mustYield(s, visited) {
			scan.from = bytes.Clone(key[1:])
			return false
		}
		visited++
		r := reader{rest: value}
		if now-time.Duration(r.number())*time.Second >= retention {
			expired = append(expired, bytes.Clone(key))
		}
		return true
	})
	for _, key := range expired {
		s.State.Delete(m.branch, history, key)
		if kind == unknownValues {
			var r versionedRow
			m.loadRow(s, key[1:], &r)
			reportUnknown(s, &r.provenance)
		}
	}

	// An unfinished scan stays due, and continues in the next step.
	if scan.from != nil {
		s.Again = true
		return
	}
	scan.due = now + interval
	m.findMemos(s.State, kind)
}
