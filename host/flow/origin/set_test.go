// SPDX-License-Identifier: Apache-2.0

package origin

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/test/kit/require"
)

type stored map[string][]byte

func (m stored) put(key, value []byte) {
	m[string(key)] = bytes.Clone(value)
	if value == nil {
		delete(m, string(key))
	}
}

func (m stored) load(t *testing.T, s *Set) {
	for key, value := range m {
		require.NoError(t, s.Load([]byte(key), value))
	}
}

func TestSetEqualsAMapAcrossRestarts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	s, disk, want, floors := new(Set), stored{}, map[Origin]bool{}, map[Stream]uint64{3: math.MaxUint64 - 9000}
	for range 100_000 {
		stream := Stream(1 + r.IntN(3))
		o := Origin{stream, floors[stream] + r.Uint64N(1500), 0}
		switch r.IntN(8) {
		case 0:
			o.Sequence, o.Index = floors[stream]+r.Uint64N(2), r.Uint32N(3000)
		case 1:
			o.Sequence, o.Index = floors[stream], math.MaxUint32-r.Uint32N(40)
		}
		switch n := r.IntN(1000); {
		case n < 100:
			s.Remove(o)
			delete(want, o)
		case n < 104:
			floors[stream] += r.Uint64N(40)
			s.Prune(func(id Stream) uint64 { return floors[id] })
		case n < 114:
			s.Changes(disk.put)
		case n == 114:
			s.Changes(disk.put)
			s = new(Set)
			disk.load(t, s)
		case s.Has(o) != want[o] || s.Add(o) == want[o]:
			t.Fatalf("%+v: present should be %v", o, want[o])
		default:
			want[o] = true
		}
	}
	s.Prune(func(Stream) uint64 { return Ended })
	s.Changes(disk.put)
	if !s.Empty() || len(disk) > 0 {
		t.Errorf("%d entries remain after all streams ended", len(disk))
	}
}

func TestLoadUnitesSets(t *testing.T) {
	var lanes [3]Set
	for n := range uint64(5000) {
		lanes[n%3].Add(Origin{7, n, 0})
	}
	var all Set
	size := 0
	for i := range lanes {
		disk := stored{}
		lanes[i].Changes(func(key, value []byte) { size += len(key) + len(value); disk.put(key, value) })
		disk.load(t, &all)
	}
	for n := range uint64(5001) {
		if all.Has(Origin{7, n, 0}) != (n < 5000) {
			t.Fatalf("sequence %d", n)
		}
	}
	if bits := float64(8*size) / 5000 / 3; bits > 1.25 {
		t.Errorf("%.2f bits for each row and lane", bits)
	}
}

type block struct {
	lineage.Block
	table *Table
}

func (b block) Origins() *Table { return b.table }
func (block) Hold(int)          {}

func TestApply(t *testing.T) {
	w := &Writer{Stream: 9}
	w.Raise(11)
	w.Raise(3)
	first := lineage.Of(&block{table: Consecutive(w, 10, 3)}, 3)
	again := lineage.Of(&block{table: Consecutive(w, 12, 2)}, 2)
	l := first.Append(lineage.Lineage{}, 3, 1).Append(again, 4, 2) // 10, 11, 12, none, 12, 13
	for _, c := range []struct {
		identify           bool
		rows, fresh, known []uint32
	}{
		{true, nil, []uint32{1, 2, 3, 5}, []uint32{0, 4}},
		{true, []uint32{1, 4}, []uint32{1, 4}, nil},
		{false, nil, []uint32{0, 1, 2, 3, 4, 5}, nil},
	} {
		var rows Rows
		rows.Read(l, 6, c.identify)
		fresh, known := rows.Apply(new(Set), c.rows)
		if !slices.Equal(fresh, c.fresh) || !slices.Equal(known, c.known) || rows.Settled(0) != c.identify || rows.Settled(4) {
			t.Errorf("%+v: fresh %v, known %v", c, fresh, known)
		}
	}
}

func FuzzLoad(f *testing.F) {
	var s Set
	s.Add(Origin{1, 2000, 0})
	s.Add(Origin{1, 5, 2000})
	s.Changes(func(key, value []byte) { f.Add(bytes.Clone(key), bytes.Clone(value)) })
	f.Fuzz(func(t *testing.T, key, value []byte) {
		var s Set
		if s.Load(key, value) == nil {
			s.Changes(func(got, _ []byte) {
				if !bytes.Equal(got, key) {
					t.Errorf("key %x became %x", key, got)
				}
			})
		}
	})
}

// BenchmarkApply applies bundles whose rows are shuffled, as sorting by key leaves them. One operation
// is one row.
func BenchmarkApply(b *testing.B) {
	const size = 8192
	w := &Writer{Stream: 1}
	table := Consecutive(w, 0, size)
	rand.New(rand.NewPCG(1, 2)).Shuffle(size, func(i, j int) {
		table.Members[i], table.Members[j] = table.Members[j], table.Members[i]
	})
	l := lineage.Of(&block{table: table}, size)
	var rows Rows
	var s Set
	written := 0
	for n := 0; n < b.N; n += size {
		rows.Read(l, size, true)
		rows.Apply(&s, nil)
		s.Prune(func(Stream) uint64 { return uint64(n) })
		s.Changes(func(key, value []byte) { written += len(key) + len(value) })
		for i := range table.Members {
			table.Members[i].Sequence += size
		}
	}
	b.ReportMetric(float64(8*written)/float64(b.N), "bits/row")
}
