// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
)

// filteredLog adds a filter to a log of a Memory.
type filteredLog struct {
	Log
	store *Memory
}

var _ FilteredLog = (*filteredLog)(nil)

func (l *filteredLog) ExpectFilters() {}

func (l *filteredLog) Filters() ([]Filter, error) {
	b := NewFilterBuilder(int64(len(l.store.values)))
	for key := range l.store.values {
		b.Add([]byte(key))
	}
	return []Filter{b.Finish()}, nil
}

func TestKeyListFindsAKeyThatSpillsBetweenItsLookups(t *testing.T) {
	m := NewMemory()
	m.Limit = 1
	s := load(t, &filteredLog{Log: m.Open(1)[0], store: m})
	b, value := s.Open(keyOf(0)), []byte("any time")
	s.Put(b, expiring, []byte("spilled"), value)
	commit(t, s)
	commit(t, s)
	s.Get(b, expiring, nil) // loads the filters
	var list KeyList
	list.Reset(expiring)
	for range 2 {
		list.End(append(list.Begin(b), 'k'))
	}
	s.InsertAt(&list, 0, value)
	commit(t, s)
	commit(t, s)
	if _, created := s.InsertAt(&list, 1, value); created {
		t.Error("the key was created twice")
	}
}

func TestInsertAtKeepsTheFirstValue(t *testing.T) {
	for _, limit := range []int64{0, 1} { // with the second, nearly everything is spilled
		m, r := NewMemory(), rand.New(rand.NewPCG(1, 2))
		m.Limit = limit
		s, first := load(t, &filteredLog{Log: m.Open(1)[0], store: m}), map[string][]byte{}
		var list KeyList
		for round := range 50 {
			list.Reset(expiring)
			var names []string
			for range r.IntN(2 * filterBatch) {
				b, subkey := s.Open(keyOf(r.IntN(3))), fmt.Append(nil, r.IntN(2000))
				list.End(append(list.Begin(b), subkey...))
				names = append(names, fmt.Sprint(b, subkey))
			}
			for i, name := range names {
				value := binary.LittleEndian.AppendUint64(nil, r.Uint64())
				old, created := s.InsertAt(&list, i, value)
				if created != (first[name] == nil) || !bytes.Equal(old, first[name]) {
					t.Fatalf("limit %d: key %s has %x, want %x", limit, name, old, first[name])
				}
				if created {
					first[name] = value
				}
				if b, subkey := list.At(i); fmt.Sprint(b, subkey) != name {
					t.Fatalf("key %d is %v %v, want %s", i, b, subkey, name)
				}
			}
			if round%2 == 1 { // only the second list after a commit finds the filters loaded
				commit(t, s)
			}
		}
		if s.Count(expiring) != int64(len(first)) || s.Stats().Spilled > 0 != (limit > 0) {
			t.Errorf("limit %d: %d entries, want %d; %+v", limit, s.Count(expiring), len(first), s.Stats())
		}
	}
}

func TestInsertAtCreatesAKeyThatWasDeleted(t *testing.T) {
	m := NewMemory()
	m.Limit = 1 // the entry is spilled, so its deletion leaves a tombstone
	s := load(t, m.Open(1)[0])
	b, subkey, value := s.Open(keyOf(0)), []byte("k"), []byte("new time")
	s.Put(b, expiring, subkey, []byte("old time"))
	commit(t, s)
	s.Delete(b, expiring, subkey)
	var list KeyList
	list.Reset(expiring)
	list.End(append(list.Begin(b), subkey...))
	_, created := s.InsertAt(&list, 0, value)
	if got, _ := s.Get(b, expiring, subkey); !created || !bytes.Equal(got, value) {
		t.Errorf("created: %v, with the value %q", created, got)
	}
}
