// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestPrepareScanBetweenChanges(t *testing.T) {
	for _, maxCalls := range []int{1, 1000} { // the scan must finish what one call leaves
		s, err := Load(Config{Layouts: []Layout{Ordered}})
		if err != nil {
			t.Fatal(err)
		}
		r, b, want := rand.New(rand.NewPCG(1, 2)), s.Open(nil), map[string]bool{}
		change := func(count int) {
			for range count {
				key := strconv.Itoa(r.IntN(20_000))
				if r.IntN(4) == 0 {
					s.Delete(b, 0, []byte(key))
					delete(want, key)
				} else {
					s.Put(b, 0, []byte(key), make([]byte, r.IntN(400)))
					want[key] = true
				}
			}
			s.Commit(func(error) {})
		}
		change(30_000)
		calls := 0
		for ; calls < maxCalls && !s.PrepareScan(0); calls++ {
			change(3000)
		}
		var got []string
		s.Scan(b, 0, nil, nil, false, func(key, _ []byte) bool {
			got = append(got, string(key))
			return true
		})
		if calls == 0 || calls > 100 || !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
			t.Errorf("got %d keys after %d calls, want %d", len(got), calls, len(want))
		}
	}
}

// Spilling reuses the numbers of chunks. Ascending keys must still be appended to their set, which fills its leaves.
func TestPrepareScanAppendsAscendingKeys(t *testing.T) {
	store := NewMemory()
	store.Limit = 2 << 20
	s, err := Load(Config{Layouts: []Layout{Ordered}, Log: store.Open(1)[0]})
	if err != nil {
		t.Fatal(err)
	}
	b := s.Open(nil)
	for key := range uint64(100_000) {
		s.Put(b, 0, binary.BigEndian.AppendUint64(nil, key), make([]byte, 30))
		if key%1000 == 0 {
			s.Commit(func(error) {})
		}
	}
	for !s.PrepareScan(0) {
	}
	leaves := s.setsOf(b.Group())[0].leaves
	for i := 1; i < len(leaves)-1; i++ {
		if keys := len(leaves[i].spans); keys != filledLeafKeys {
			t.Fatalf("leaf %d of %d has %d keys, want %d", i, len(leaves), keys, filledLeafKeys)
		}
	}
}
