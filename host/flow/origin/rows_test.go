// SPDX-License-Identifier: Apache-2.0

package origin

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/test/kit/require"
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
		require.NoError(t, loaded.Load([]byte(key), value))
	}
	for sequence := range applied {
		if !loaded.Has(Origin{Stream: 9, Sequence: sequence}) {
			t.Fatalf("sequence %d was not stored", sequence)
		}
	}
}

func TestCompactRowsHaveNoStreamUnlessIdentified(t *testing.T) {
	w := &Writer{Stream: 9}
	w.Raise(100)
	compact := &Compact{Writer: 1, First: 5, Offsets: []uint32{0}, Earlier: []int64{7}}
	table := &Table{Writers: []*Writer{nil, w}, Compact: compact}
	var rows Rows
	rows.Read(lineage.Of(&block{table: table}, 1), 1, false)
	if rows.Origins[0].Stream != 0 || rows.Settled(0) || rows.Earlier[0] != 7 {
		t.Errorf("origin %v, settled: %v, earlier time %d", rows.Origins[0], rows.Settled(0), rows.Earlier[0])
	}
}

func TestReadSelectedCompactRows(t *testing.T) {
	compact := &Compact{Writer: 1, First: 100, Offsets: []uint32{2, 0, 3, 1}, Earlier: []int64{10, 11, 12, 13}}
	table := &Table{Writers: []*Writer{nil, {Stream: 9}}, Compact: compact}
	selected := lineage.Of(&block{table: table}, 4).Select([]uint32{0, 3})

	// Read reuses the slices, and must leave nothing of the previous batch in them.
	rows := Rows{Origins: []Origin{{7, 7, 7}, {7, 7, 7}}, Earlier: []int64{7, 7}}
	rows.Read(selected, 2, true)
	if !slices.Equal(rows.Origins, []Origin{{9, 102, 0}, {9, 101, 0}}) || !slices.Equal(rows.Earlier, []int64{12, 11}) {
		t.Errorf("origins %v, earlier times %v", rows.Origins, rows.Earlier)
	}
}

// Each batch is applied after the changes of the one before have been stored.
func TestApplyStoresEveryNewOrigin(t *testing.T) {
	var set Set
	sameSlot := Stream(9 + len(set.recent))
	for name, batches := range map[string][][]Origin{
		"page that was stored":     {{{9, 0, 0}}, {{9, 1, 0}}},
		"second row of a payload":  {{{9, 0, 0}, {9, 1, 1}, {9, 0, 1}}},
		"pages with the same slot": {{{9, 0, 0}, {sameSlot, 1, 0}, {9, 1, 0}}},
	} {
		set = Set{}
		var loaded Set
		entries := map[string][]byte{}
		for _, origins := range batches {
			if _, known := (&Rows{Origins: origins}).Apply(&set, nil); len(known) > 0 {
				t.Errorf("%s: rows %v are known", name, known)
			}
			set.Changes(func(key, value []byte) { entries[string(key)] = slices.Clone(value) })
		}
		for key, value := range entries {
			require.NoError(t, loaded.Load([]byte(key), value))
		}
		for _, o := range slices.Concat(batches...) {
			if !loaded.Has(o) {
				t.Errorf("%s: %v was not stored", name, o)
			}
		}
	}
}
