// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"math/rand/v2"
	"testing"

	"github.com/nervix-go/nervix/host/flow/origin"
)

// Packing must change neither the entries nor what settling them does to their reading.
func TestPackedEntries(t *testing.T) {
	irregular := []func(*entry){
		func(e *entry) { e.rejected = true }, func(e *entry) { e.end = 2 }, func(e *entry) { e.base = 1 },
		func(e *entry) { e.sequence-- }, func(e *entry) { e.offset = noOffset }, func(e *entry) { e.offset += 1 << 33 },
		func(e *entry) { e.before-- }, func(e *entry) { e.reading = nil }, func(e *entry) { e.withdrawn = true },
	}
	packed := 0
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		var readers [2]Reader // the second has a single chunk, and settles one entry at a time
		var readings [2]reading
		readers[1].ring.reserve(10_000)
		before := int64(origin.NoTime)
		for range 20 {
			n, odd := 1+random.IntN(400), random.IntN(1000)
			readers[0].ring.reserve(n)
			for k := range n {
				arrival := readers[0].ring.end
				e := numbering{offset: int64(10*arrival) + random.Int64N(9), sequence: arrival + 1, end: 1}
				e.before, e.greatest, e.byLine = before, origin.NoTime, seed%3 == 0
				if seed%2 == 0 {
					e.greatest = int64(arrival) + random.Int64N(50)
				}
				before = max(before, e.greatest)
				for i := range readers {
					added := readers[i].ring.push(arrival)
					*added = entry{&readings[i], e}
					if k == odd {
						irregular[odd%len(irregular)](added)
					}
				}
			}
			q := &readers[0].ring
			if random.IntN(3) == 0 {
				for at := q.first + random.Uint64N(q.end-q.first); at < q.end; at++ {
					if got, want := q.at(at).numbering, readers[1].ring.at(at).numbering; got != want {
						t.Fatalf("seed %d: entry %d is %+v, want %+v", seed, at, got, want)
					}
				}
			}
			if q.chunks[0].packed != nil {
				packed++
			}
			end := q.first + random.Uint64N(q.end-q.first+1)
			readers[0].Advance(end)
			for readers[1].ring.first < end {
				readers[1].settle()
			}
			if readings[0] != readings[1] {
				t.Fatalf("seed %d: the reading is %+v, want %+v", seed, readings[0], readings[1])
			}
		}
	}
	if packed < 100 {
		t.Errorf("only %d packed chunks were settled", packed)
	}
}
