// SPDX-License-Identifier: Apache-2.0

package hashtrie

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

func TestMapAgreesWithABuiltInOne(t *testing.T) {
	for _, keys := range []int{3, 40, 600} {
		random := rand.New(rand.NewPCG(91, uint64(keys)))
		var m Map[int, int]
		want := make(map[int]int)
		for step := 1; step <= 500; step++ {
			before, wantBefore := m, maps.Clone(want)
			for range random.IntN(6) {
				key := random.IntN(keys)
				if random.IntN(5) < 2 {
					m.Delete(key)
					delete(want, key)
				} else {
					m.Set(key, step)
					want[key] = step
				}
			}

			var changed []int
			for key := range keys {
				if m.At(key) != want[key] || m.Has(key) != (want[key] != 0) {
					t.Fatalf("step %d: key %d has %d, want %d", step, key, m.At(key), want[key])
				}
				if want[key] != wantBefore[key] {
					changed = append(changed, key)
				}
			}
			if got := slices.Sorted(Changed(before, m)); !slices.Equal(got, changed) {
				t.Fatalf("step %d: Changed yields %v, want %v", step, got, changed)
			}
			if m.Len() != len(want) || !reflect.DeepEqual(m, Of(want)) {
				t.Fatalf("step %d: the map differs from a new one", step)
			}
			if !maps.Equal(maps.Collect(before.All()), wantBefore) {
				t.Fatalf("step %d has modified a copy", step)
			}
		}
	}
}

func TestKeysWithTheSameHash(t *testing.T) {
	const hash, lastLevelDiffers = 7, 7 | 1<<63
	var s slot[string, int]
	for i, key := range []string{"a", "b", "c", "b"} {
		s = s.with(&entry[string, int]{hash: hash, key: key, value: i}, 0)
	}
	s = s.with(&entry[string, int]{hash: lastLevelDiffers, key: "d", value: 4}, 0)
	s = s.without(s.find(hash, 0, "c"), 0)

	got := maps.Collect(Map[string, int]{root: s}.All())
	if want := map[string]int{"a": 0, "b": 3, "d": 4}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
