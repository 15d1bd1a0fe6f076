// SPDX-License-Identifier: Apache-2.0

package origin

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/internal/soak"
)

// Batches overlap each other, themselves and the floor. One set gets them in bulk where that succeeds.
func TestBulkEqualsRows(t *testing.T) {
	for seed := range soak.Seeds(4, 400) {
		r, w := rand.New(rand.NewPCG(seed, 2)), &Writer{Stream: 9}
		var sets [2]Set
		var rows Rows
		var bulk Bulk
		entries := [2]map[string]string{{}, {}}
		for step := range uint64(200) {
			var l lineage.Lineage
			n, aboveFloor := 0, true
			for range 1 + r.IntN(3) {
				c := &Compact{First: 701 * (step + r.Uint64N(3))}
				if seed%2 == 1 {
					c.Sequences = []uint64{c.First, c.First + 701}
				}
				for range 1 + r.IntN(20) {
					c.Offsets = append(c.Offsets, r.Uint32N(2*SequenceRows))
				}
				table := &Table{Writers: []*Writer{w}, Compact: c}
				l = l.Append(lineage.Of(&block{table: table}, len(c.Offsets)), n, len(c.Offsets))
				n += len(c.Offsets)
				aboveFloor = aboveFloor && c.First >= w.Floor()
			}
			rows.Read(l, n, true)
			fresh, _ := rows.Apply(&sets[0], nil)
			want := len(fresh)
			added := bulk.Add(&sets[1], l, n)
			if !added {
				fresh, _ = rows.Apply(&sets[1], nil)
			}
			for i := range sets {
				sets[i].Changes(func(key, value []byte) { entries[i][string(key)] = string(value) })
			}
			if added != (want == n && aboveFloor) || len(fresh) != want || !reflect.DeepEqual(entries[0], entries[1]) {
				t.Fatalf("seed %d, step %d: added is %v, and %d of %d rows are fresh", seed, step, added, want, n)
			}
			w.Raise(701*step + r.Uint64N(900))
		}
	}
}
