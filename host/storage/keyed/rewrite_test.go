// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestCommittedEntryIsRewrittenInPlace(t *testing.T) {
	b, key := Shared(0), []byte("k")
	for name, set := range map[string]func(*Tables, byte){
		"Put": func(s *Tables, v byte) { s.Put(b, hashed, key, []byte{v}) },
		"Update": func(s *Tables, v byte) {
			value, _ := s.Update(b, hashed, key, 1)
			value[0] = v
		},
		"UpdateAt": func(s *Tables, v byte) {
			var list KeyList
			list.Reset(hashed)
			list.End(append(list.Begin(b), key...))
			value, _ := s.UpdateAt(&list, 0)
			value[0] = v
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := &recordingLog{Log: NewMemory().Open(1)[0]}
			s := load(t, log)
			s.Put(b, hashed, key, []byte{0xff})
			commit(t, s)
			for v := range byte(2) {
				set(s, 0xee)
				set(s, v)
				require.Equal(t, len(s.arena.dirty), 0)
				commit(t, s)
				// The delta has one record, without flags.
				require.Equal(t, fmt.Sprintf("%x", log.last), fmt.Sprintf("01"+"000401"+"0000006b"+"%02x", v))
			}
		})
	}
}

func TestRewrittenBytesCountTowardTheCommitLimit(t *testing.T) {
	const valueBytes = 1 << 10
	m := NewMemory()
	m.Limit = allowanceShare * minCommitBytes
	s := load(t, m.Open(1)[0])
	for round := range 2 { // the first creates the entries
		for i := range 2 * minCommitBytes / valueBytes { // rewritten bytes count half
			s.Update(Shared(0), hashed, fmt.Append(nil, i), valueBytes)
		}
		if !s.CommitDue() || s.Growth() < minCommitBytes {
			t.Errorf("round %d: CommitDue = %v, Growth = %d", round, s.CommitDue(), s.Growth())
		}
		commit(t, s)
		require.Equal(t, s.CommitDue(), false)
	}
}

func TestExpireSeesAChangedTime(t *testing.T) {
	s := load(t, nil)
	for _, at := range []uint64{100, 10} {
		s.Put(Shared(0), expiring, nil, binary.LittleEndian.AppendUint64(nil, at))
		commit(t, s)
		s.Expire(expiring, 50, 10)
	}
	require.Equal(t, s.Count(expiring), 0)
}

// A scan can evict merged chunks between two commits.
func TestEvictionKeepsAnUncommittedUpdate(t *testing.T) {
	m := NewMemory()
	m.Limit = 1
	s := load(t, m.Open(1)[0])
	s.Put(Shared(0), hashed, nil, []byte("old"))
	commit(t, s)
	m.Compact()
	s.Put(Shared(0), hashed, nil, []byte("new"))
	s.evict(m.Limit, false)
	value, _ := s.Get(Shared(0), hashed, nil)
	require.Equal(t, string(value), "new")
}

// The first lookup of a list guesses the records of all its keys, and later ones must notice what has changed.
func TestListLookupsSeeLaterChanges(t *testing.T) {
	b, key := Shared(0), []byte("k")
	for want, change := range map[string]func(*Tables){
		"longer": func(s *Tables) { s.Put(b, hashed, key, []byte("longer")) },
		"":       func(s *Tables) { s.Delete(b, hashed, key) },
		"old":    func(s *Tables) { s.evict(1, false) },
	} {
		m := NewMemory()
		m.Limit = 1
		s := load(t, m.Open(1)[0])
		s.Put(b, hashed, key, []byte("old"))
		commit(t, s)
		m.Compact()
		var list KeyList
		for i := range 2 { // the second list guesses the changed record, which may be a tombstone
			list.Reset(hashed)
			list.End(append(list.Begin(b), key...))
			if i == 0 {
				s.GetAt(&list, 0)
				change(s)
			}
			value, ok := s.GetAt(&list, 0)
			require.Equal(t, string(value), want)
			require.Equal(t, ok, want != "")
		}
	}
}

func TestListLookupsCompareKeysWithEqualTags(t *testing.T) {
	s, b := load(t, NewMemory().Open(1)[0]), Shared(0)
	byTag := map[uint64][]byte{}
	var stored, absent []byte
	for i := 0; stored == nil; i++ {
		absent = fmt.Append(nil, i)
		tag := hashKey(s.makeKey(b, hashed, absent)) >> refBits
		stored = byTag[tag]
		byTag[tag] = absent
	}
	s.Put(b, hashed, stored, nil)
	var list KeyList
	list.Reset(hashed)
	list.End(append(list.Begin(b), absent...))
	if _, ok := s.GetAt(&list, 0); ok {
		t.Errorf("key %s found the entry of %s", absent, stored)
	}
}

func TestTransientEntryIsCommitted(t *testing.T) {
	m := NewMemory()
	s := load(t, m.Open(1)[0])
	s.Put(Shared(0), hashed, nil, make([]byte, 1000))
	commit(t, s)
	value, _ := load(t, m.Open(1)[0]).Get(Shared(0), hashed, nil)
	require.Equal(t, len(value), 1000)
}
