// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// Memory is alternately plentiful and short, so that postponed changes are committed in parts and spilled.
func TestPostponedCommitsEqualAModel(t *testing.T) {
	for seed := range soak.Seeds(3, 200) {
		r, store, want := rand.New(rand.NewPCG(seed, 1)), NewMemory(), map[string][]byte{}
		s := load(t, store.Open(1)[0])
		b, parts := s.Open(keyOf(1)), 0
		check := func(key []byte) {
			if got, _ := s.Get(b, hashed, key); !bytes.Equal(got, want[string(key)]) {
				t.Fatalf("seed %d: key %s has %.20x, want %.20x", seed, key, got, want[string(key)])
			}
		}
		const keys = 3000
		for round := range 300 {
			store.Limit = []int64{0, 0, 1 << (19 + seed%4)}[round/25%3]
			for range 200 {
				key := fmt.Append(nil, r.IntN(keys))
				check(key)
				if r.IntN(4) == 0 {
					s.Delete(b, hashed, key)
					delete(want, string(key))
					continue
				}
				want[string(key)] = bytes.Repeat([]byte{byte(r.Int())}, 500<<r.IntN(2))
				s.Put(b, hashed, key, want[string(key)])
			}
			if round != 5 && s.Postpone() {
				continue
			}
			commit(t, s)
			if s.Postponed() {
				parts++
			}
		}
		for s.Postponed() {
			commit(t, s)
		}
		require.Equal(t, parts > 0, true)
		s = load(t, store.Open(1)[0])
		for n := range keys {
			check(fmt.Append(nil, n))
		}
	}
}

func TestPostponeFreesGarbageWithoutWriting(t *testing.T) {
	store := NewMemory()
	store.Manual = true
	s := load(t, store.Open(1)[0])
	b := s.Open(keyOf(1))
	for i := range 5000 {
		s.Put(b, hashed, fmt.Append(nil, i), nil)
		s.Put(b, ordered, nil, make([]byte, 1000+i%2))
		require.Equal(t, s.Postpone(), true)
	}
	if used := s.Stats().Memory; used > 1<<20 || store.Waiting() > 0 {
		t.Errorf("%d bytes are in use, and %d deltas were written", used, store.Waiting())
	}
}

func TestEveryByteOfAKeyChangesItsHash(t *testing.T) {
	seen := map[uint64]bool{}
	for size := range 40 {
		for at := range size + 1 {
			key := make([]byte, size+1)
			key[at] = 1
			hash := hashKey(key[:size])
			require.Equal(t, seen[hash], false)
			seen[hash] = true
		}
	}
}
