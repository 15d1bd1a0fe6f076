// SPDX-License-Identifier: Apache-2.0

package origin

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/lineage"
)

// Batches of compact tables overlap each other and the floor, as redeliveries do.
func TestCompactTablesAreAppliedOnce(t *testing.T) {
	r, w, applied := rand.New(rand.NewPCG(1, 2)), &Writer{Stream: 9}, map[uint64]bool{}
	entries := map[string][]byte{}
	var set Set
	var rows Rows
	for step := range uint64(300) {
		c := &Compact{Writer: 1, First: 40*step + r.Uint64N(100), Earlier: make([]int64, 50)}
		for i := range c.Earlier {
			c.Earlier[i], c.Offsets = r.Int64(), append(c.Offsets, r.Uint32N(50))
		}
		if r.IntN(4) == 0 {
			c.Earlier = nil
		}
		table, n := &Table{Writers: []*Writer{nil, w}, Compact: c}, 1+r.IntN(len(c.Offsets))
		if r.IntN(4) == 0 {
			w.Raise(c.First + r.Uint64N(10))
		}
		_, l := lineage.Of(&block{table: table}, len(c.Offsets)).Split(len(c.Offsets) - n)
		rows.Read(lineage.Lineage{}.Append(l, 1, n), 1+n, true)
		want := []uint32{0} // the first row has no origin
		for i := range uint32(n) {
			m := table.At(uint32(len(c.Offsets)-n) + i)
			if rows.Origins[1+i] != (Origin{Stream: 9, Sequence: m.Sequence}) || rows.Earlier[1+i] != m.Earlier {
				t.Fatalf("step %d: row %d has %v and %d, want %+v", step, 1+i, rows.Origins[1+i], rows.Earlier[1+i], m)
			}
			if m.Sequence >= w.Floor() && !applied[m.Sequence] {
				applied[m.Sequence], want = true, append(want, 1+i)
			}
		}
		if fresh, known := rows.Apply(&set, nil); !slices.Equal(fresh, want) || len(fresh)+len(known) != 1+n {
			t.Fatalf("step %d: fresh %v and known %v, want fresh %v", step, fresh, known, want)
		}
		set.Changes(func(key, value []byte) { entries[string(key)] = slices.Clone(value) })
	}
	var loaded Set
	for key, value := range entries {
		if err := loaded.Load([]byte(key), value); err != nil {
			t.Fatal(err)
		}
	}
	for sequence := range applied {
		if !loaded.Has(Origin{Stream: 9, Sequence: sequence}) {
			t.Fatalf("sequence %d was not stored", sequence)
		}
	}
}
