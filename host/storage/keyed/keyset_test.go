// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/internal/soak"
)

// A sorted load inserts ascending keys among a few earlier ones. Descending keys must not get a leaf each.
func TestKeySetTakesRunsAmongOtherKeys(t *testing.T) {
	const keys = 20_000
	for _, earlier := range []int{0, 1, 20, 400, keys / 2} {
		for _, descending := range []bool{false, true} {
			order := rand.New(rand.NewPCG(uint64(earlier), 0)).Perm(keys)
			slices.Sort(order[earlier:])
			if descending {
				slices.Reverse(order[earlier:])
			}
			var set keySet
			var grown int64
			for _, n := range order {
				grown += set.insert(modelKey(n))
			}

			var next uint32
			set.walk(nil, nil, false, func(key []byte) ([]byte, bool) {
				if got := binary.BigEndian.Uint32(key); got != next || !set.has(key) {
					t.Fatalf("%d earlier keys: key %d is %d, or cannot be found", earlier, next, got)
				}
				next++
				return key, true
			})
			memory := memoryOf(&set)
			if next != keys || memory != grown || len(set.leaves) > keys/(maxLeafKeys/3) {
				t.Errorf("%d earlier keys: got %d keys in %d leaves of %d bytes, of which %d were reported",
					earlier, next, len(set.leaves), memory, grown)
			}
		}
	}
}

// Loads insert runs of adjacent keys, and spilling removes them.
func TestKeySetEqualsAModelUnderRuns(t *testing.T) {
	const keys = 6000
	for seed := range soak.Seeds(8, 500) {
		r := rand.New(rand.NewPCG(seed, 3))
		var set keySet
		var present [keys]bool
		var grown int64
		for round := range 60 {
			from, stride, inserts := r.IntN(keys)*r.IntN(2), 1+r.IntN(3), r.IntN(3) > 0
			for n, end := from, min(from+r.IntN(3000), keys); n < end; n += stride {
				switch key := modelKey(n); {
				case inserts && set.tryAppend(key), inserts == present[n]:
				case inserts:
					grown += set.insert(key)
				default:
					grown += set.remove(key)
				}
				present[n] = inserts
			}

			var got, want []int
			set.walk(nil, nil, false, func(key []byte) ([]byte, bool) {
				got = append(got, int(binary.BigEndian.Uint32(key)))
				return key, true
			})
			for n := keys - 1; n >= 0; n-- { // in this order, each lookup needs a search
				if present[n] && set.has(modelKey(n)) {
					want = append(want, n)
				}
			}
			slices.Reverse(want)
			if !slices.Equal(got, want) || len(got) != countTrue(present[:]) || memoryOf(&set) != grown {
				t.Fatalf("seed %d, round %d: the set lists %d keys and finds %d, want %d; it has %d bytes, and reported %d",
					seed, round, len(got), len(want), countTrue(present[:]), memoryOf(&set), grown)
			}
		}
	}
}

func countTrue(values []bool) (count int) {
	for _, value := range values {
		if value {
			count++
		}
	}
	return count
}

func memoryOf(set *keySet) (bytes int64) {
	for _, l := range set.leaves {
		bytes += l.memory()
	}
	return bytes
}
