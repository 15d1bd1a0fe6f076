// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// The tables. They are part of the stored format.
const (
	// tablePoints has the restore point of each branch: a pointHeader, and then the guest's state.
	tablePoints keyed.Table = iota
	// tableInbox maps a big-endian sequence number, from 1, to arrival:i64 and a stateful.Stored.
	tableInbox
	// tableKeys has the keyRecord of each branch that is not idle.
	tableKeys
	// tableTimeouts maps the big-endian handle of each timeout of a recorded guest to requestedAt:i64 delay:i64.
	tableTimeouts
	// tableEager, in the shared branches, lists the branches that need a guest right after a restart.
	tableEager
	// The next three tables belong to changeLog.
	tableChanges
	tableChangeIndex
	tableChangeCounters
	// tableRecording maps big-endian numbers, from 0, to the chunks of a guest's recording.
	tableRecording
	// tableTokens maps the sequence number of each row that a recorded guest holds to its big-endian token.
	tableTokens
)

// pointHeader is what the host knows about a restore point and the recording beside it. It is stored as
// its flags and numbers, which are uvarints, and then requestedAt:u64.
type pointHeader struct {
	// seenBelow is a sequence number. The guest was holding the inbox rows below it when it saved its state.
	seenBelow uint64
	// savedHandle was its next handle at that time, or is 0 if it had no pending timeouts.
	savedHandle uint64
	// unflushed means that the guest has had input since its last flush.
	unflushed bool

	// chunks counts the entries in tableRecording. The remaining fields describe the recorded guest.
	chunks                          uint64
	heldRows, nextToken, nextHandle uint64
	// timed means that it has pending timeouts. It requested the last of them at the domain time requestedAt.
	timed       bool
	requestedAt int64
}

// flags returns the boolean fields in the order of their bits.
func (h *pointHeader) flags() [2]*bool { return [...]*bool{&h.unflushed, &h.timed} }

// numbers returns the unsigned fields in their stored order.
func (h *pointHeader) numbers() [6]*uint64 {
	return [...]*uint64{&h.seenBelow, &h.savedHandle, &h.chunks, &h.heldRows, &h.nextToken, &h.nextHandle}
}

func (h pointHeader) append(dst []byte) []byte {
	var flags byte
	for bit, flag := range h.flags() {
		if *flag {
			flags |= 1 << bit
		}
	}
	dst = append(dst, flags)
	for _, number := range h.numbers() {
		dst = binary.AppendUvarint(dst, *number)
	}
	return stateful.AppendWords(dst, h.requestedAt)
}

// readPoint returns the restore point of a branch, which is zero if there is none. state is valid until
// the next change of s.State.
func readPoint(s *stateful.Step, b keyed.Branch) (h pointHeader, state []byte) {
	value, ok := s.State.Get(b, tablePoints, nil)
	if !ok {
		return h, nil
	}
	r := stateful.ValueReader{Rest: value}
	flags := r.Uvarint()
	for bit, flag := range h.flags() {
		*flag = flags&(1<<bit) != 0
	}
	for _, number := range h.numbers() {
		*number = r.Uvarint()
	}
	h.requestedAt = int64(r.Fixed())
	if r.Failed {
		s.Err = stateful.ErrMalformed
	}
	return h, r.Rest
}

// writePoint replaces the restore point of a key, unless it is unchanged.
func (m *machine) writePoint(s *stateful.Step, k *key, h pointHeader, state []byte) {
	k.point = h
	m.value = append(h.append(m.value[:0]), state...)
	if old, _ := s.State.Get(k.branch, tablePoints, nil); !bytes.Equal(old, m.value) {
		s.State.Put(k.branch, tablePoints, nil, m.value)
	}
}

const (
	// never is a time that is not reached.
	never = math.MaxInt64
	// noRows is the event time of an empty inbox.
	noRows = never - 1
)

// keyRecord is all that is needed to schedule a key that is not in memory. It is stored as five words.
type keyRecord struct {
	// inboxRows counts the rows in the inbox, and nextSequence numbers the next.
	inboxRows    int
	nextSequence uint64
	// oldest is a lower bound on their event times, or noRows. The key has an EventTime timer for it, which
	// never fires, but holds back the watermark.
	oldest int64
	// wakeAt is the time of the key's DomainTime timer, or never. See also readyUntil.
	wakeAt int64
	// eager means that the key is in tableEager.
	eager bool
}

// idleRecord is that of a key without an entry in tableKeys.
var idleRecord = keyRecord{nextSequence: 1, oldest: noRows, wakeAt: never}

// key is what a partition has in memory about a branch that is active, or whose guest is in the Pool.
type key struct {
	branch keyed.Branch
	point  pointHeader // as stored
	guest  *instance   // nil if there is none

	keyRecord
	stored keyRecord
	// timerPopped means that the timer of stored.wakeAt is missing.
	timerPopped bool
	// cursor is a sequence number. The guest holds the inbox rows below it, and the others wait.
	cursor uint64
	// activeRows is the key's part of partition.activeRows.
	activeRows int

	// failures counts the attempts that have failed since the key last made progress, and err is the reason
	// for the last. The next is at the monotonic time retryAt, or at once if that is 0.
	failures int
	err      error
	retryAt  int64
	// fallback means that the guest starts from its saved state although it has a recording. It replaces
	// the recorded guest once it advances the restore point, or its cursor reaches failedWork.until.
	fallback   bool
	failedWork failedWork
	// noFallback is work that a fallback did not complete, and for which another would only repeat results
	// or fail again.
	noFallback failedWork
	// sizeIndex selects one of redeliverySizes.
	sizeIndex int

	// retryIndex is its place in partition.retries, counting from 1, or 0.
	retryIndex int
}

// openKey returns the key of a branch. The caller must pass it to schedule within the step.
func (m *machine) openKey(s *stateful.Step, b keyed.Branch) *key {
	if k := m.active[b]; k != nil {
		return k
	}
	if k := m.config.Pool.take(m.partition, b); k != nil {
		return k
	}
	k := &key{branch: b, stored: readRecord(s, b)}
	k.keyRecord = k.stored
	k.point, _ = readPoint(s, b)
	return k
}

// waitingRows returns the number of rows in the inbox that the guest has yet to get.
func (k *key) waitingRows() int {
	if k.needsReplay() {
		return k.inboxRows - int(k.point.heldRows)
	}
	if k.guest == nil {
		return k.inboxRows
	}
	return k.inboxRows - k.guest.ledger.Live()
}

// needsReplay reports whether the key has no guest, and gets the next from its recording.
func (k *key) needsReplay() bool { return k.guest == nil && k.point.chunks > 0 && !k.fallback }

// closeGuest discards the instance, if there is one, and ends a fallback.
func (k *key) closeGuest() {
	if k.guest != nil {
		k.guest.close()
	}
	k.guest, k.cursor, k.fallback = nil, 0, false
}

func readRecord(s *stateful.Step, b keyed.Branch) keyRecord {
	value, ok := s.State.Get(b, tableKeys, nil)
	if !ok {
		return idleRecord
	}
	r := stateful.ValueReader{Rest: value}
	record := keyRecord{
		inboxRows: int(r.Fixed()), nextSequence: r.Fixed(), oldest: int64(r.Fixed()), wakeAt: int64(r.Fixed()),
		eager: r.Fixed() != 0,
	}
	if r.Failed {
		s.Err = stateful.ErrMalformed
	}
	return record
}

// writeRecord stores the changes of a key's record, and keeps its timers and tableEager in agreement.
func (m *machine) writeRecord(state keyed.State, k *key) {
	old, next := k.stored, k.keyRecord
	if next.inboxRows == 0 { // the numbers can begin again once the key has left memory
		next.nextSequence, next.oldest = 1, noRows
	}
	timerAt := old.wakeAt
	if k.timerPopped {
		timerAt, k.timerPopped = never, false
	}
	moveTimer(state, keyed.DomainTime, k.branch, timerAt, next.wakeAt)
	if next == old {
		return
	}
	moveTimer(state, keyed.EventTime, k.branch, old.oldest, next.oldest)

	var eager int64
	shared := keyed.Shared(k.branch.Group())
	if next.eager {
		eager = 1
		state.Put(shared, tableEager, numberKey(uint64(k.branch)), nil)
	} else if old.eager {
		state.Delete(shared, tableEager, numberKey(uint64(k.branch)))
	}

	k.stored = next
	if next == idleRecord {
		state.Delete(k.branch, tableKeys, nil)
		return
	}
	m.value = stateful.AppendWords(m.value[:0], int64(next.inboxRows), int64(next.nextSequence))
	m.value = stateful.AppendWords(m.value, next.oldest, next.wakeAt, eager)
	state.Put(k.branch, tableKeys, nil, m.value)
}

// moveTimer changes the time of a branch's timer. noRows and never stand for no timer.
func moveTimer(state keyed.State, clock keyed.Clock, b keyed.Branch, from, to int64) {
	if from != to && from < noRows {
		state.ClearTimer(keyed.Timer{Clock: clock, At: from, Branch: b})
	}
	if from != to && to < noRows {
		state.SetTimer(keyed.Timer{Clock: clock, At: to, Branch: b})
	}
}

// numberKey returns a subkey that sorts like n.
func numberKey(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// recoverKeys schedules the keys in tableEager. The others stay in the state until their timers are due.
func (m *machine) recoverKeys(s *stateful.Step) {
	for group := range keyed.Groups {
		var branches []keyed.Branch
		s.State.ScanKeys(keyed.Shared(uint8(group)), tableEager, nil, func(subkey, _ []byte) bool {
			if len(subkey) != 8 {
				s.Err = stateful.ErrMalformed
				return false
			}
			branches = append(branches, keyed.Branch(binary.BigEndian.Uint64(subkey)))
			return true
		})
		for _, b := range branches {
			m.schedule(s, m.openKey(s, b))
		}
	}
}
