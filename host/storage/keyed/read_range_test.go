// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestReadRangeSkipsReplacedRecords(t *testing.T) {
	t.Run("in memory", func(t *testing.T) { testReadRange(t, 0) })
	t.Run("spilled", func(t *testing.T) { testReadRange(t, 1) })
}

func testReadRange(t *testing.T, memoryLimit int64) {
	log := NewMemory()
	log.Limit = memoryLimit
	s, err := Load(Config{Layouts: []Layout{Ordered}, Log: log.Open(1)[0]})
	if err != nil {
		t.Fatal(err)
	}
	const keys = 20_000
	b, want, random := s.Open(nil), map[string]string{}, rand.New(rand.NewPCG(1, 0))
	for round := range 8 {
		for i := range uint32(keys) {
			key := binary.BigEndian.AppendUint32(nil, i)
			switch action := random.IntN(50); {
			case round == 0 || action < 8:
				want[string(key)] = strings.Repeat(string(key), round)
				s.Put(b, 0, key, []byte(want[string(key)]))
			case action == 8:
				delete(want, string(key))
				s.Delete(b, 0, key)
			}
		}
		if round%2 == 0 {
			s.Commit(func(error) {})
			log.Compact()
			s.Commit(func(error) {})
		}
		spilled := s.Stats().Spilled
		got := map[string]string{}
		s.ReadRange(b, 0, nil, nil, func(key, value []byte) bool {
			got[string(key)] = string(value)
			return true
		})
		if memoryLimit > 0 && round%2 == 0 && (spilled == 0 || s.Stats().Spilled != spilled) {
			t.Fatalf("in round %d, %d entries were spilled before the read, and %d after", round, spilled, s.Stats().Spilled)
		}
		if !maps.Equal(got, want) {
			t.Fatalf("in round %d, the %d entries read differ from the %d written", round, len(got), len(want))
		}
	}
}

// Only the oldest entries are spilled. Reloading them would spill those that the scan reads next.
func TestReadRangeLeavesEntriesThatDoNotFitOnDisk(t *testing.T) {
	store := NewMemory()
	store.Limit = 4 << 20
	s, err := Load(Config{Layouts: []Layout{Ordered}, Log: store.Open(1)[0]})
	if err != nil {
		t.Fatal(err)
	}
	s.ExpectScans(0)
	b := s.Open(nil)
	var keys int64
	for s.Stats().Spilled <= keys/4 {
		for range 1000 {
			s.Put(b, 0, binary.BigEndian.AppendUint64(nil, uint64(keys)), make([]byte, 100))
			keys++
		}
		s.Commit(func(error) {})
	}
	read := func() {
		t.Helper()
		var next uint64
		s.ReadRange(b, 0, nil, nil, func(key, _ []byte) bool {
			if binary.BigEndian.Uint64(key) == next {
				next++
			}
			return true
		})
		if int64(next) != keys {
			t.Fatalf("key %d of %d was not read", next, keys)
		}
	}

	before, evictions := s.Stats(), s.evictions
	read()
	if s.Stats() != before || s.evictions != evictions {
		t.Errorf("the read changed %+v to %+v, with %d evictions", before, s.Stats(), s.evictions-evictions)
	}
	store.Limit *= 2
	read()
	if spilled := s.Stats().Spilled; spilled > 10 { // the entries of other tables stay
		t.Errorf("%d entries are still spilled, although they fit", spilled)
	}
}
