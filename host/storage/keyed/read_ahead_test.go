// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"
)

// readCountingLog counts the calls of Get and Scan.
type readCountingLog struct {
	Log
	reads int
}

func (l *readCountingLog) Get(dst, key []byte) ([]byte, bool, error) {
	l.reads++
	return l.Log.Get(dst, key)
}

func (l *readCountingLog) Scan(from, to []byte, descending bool, yield func(key, value []byte) bool) error {
	l.reads++
	return l.Log.Scan(from, to, descending, yield)
}

// The sweeps change entries, commit and look back, so parts of the loaded ranges are spilled again.
func TestReadAheadSavesReadsAndChangesNoResult(t *testing.T) {
	const keys = 20_000
	store := NewMemory()
	store.Limit = 512 << 10
	log := &readCountingLog{Log: store.Open(1)[0]}
	s, err := Load(Config{Layouts: []Layout{Hashed, Ordered}, Log: log})
	if err != nil {
		t.Fatal(err)
	}
	b, rng := s.Open(nil), rand.New(rand.NewPCG(1, 0))
	subkey := func(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }
	want := make([][]byte, keys)
	check := func(i int) {
		got, _ := s.Get(b, 0, subkey(i))
		var scanned []byte
		s.Scan(b, 1, subkey(i), subkey(i+1), i%2 == 0, func(_, value []byte) bool {
			scanned = bytes.Clone(value)
			return true
		})
		if !bytes.Equal(got, want[i]) || !bytes.Equal(scanned, want[i]) {
			t.Fatalf("key %d has the value %x and the scanned value %x, want %x", i, got, scanned, want[i])
		}
	}
	sweep := func() (reads int) {
		before := log.reads
		for i := range keys {
			check(i)
			if rng.IntN(200) == 0 {
				check(rng.IntN(i + 1))
			}
			want[i] = nil
			if rng.IntN(4) > 0 {
				want[i] = bytes.Repeat([]byte{byte(rng.Int())}, 60)
			}
			for table := range Table(2) {
				if want[i] == nil {
					s.Delete(b, table, subkey(i))
				} else {
					s.Put(b, table, subkey(i), want[i])
				}
			}
			if i%100 == 0 {
				s.Commit(func(error) {})
			}
		}
		return log.reads - before
	}

	sweep()
	without := sweep()
	s.SetReadAhead(true)
	with := sweep()
	sweep()
	if with*10 > without {
		t.Errorf("a sweep takes %d reads with read-ahead, and %d without", with, without)
	}
}
