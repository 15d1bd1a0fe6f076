// SPDX-License-Identifier: Apache-2.0

package sorted_test

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/sorted"
)

type number int

var comparisons int

func (n number) Compare(o number) int {
	comparisons++
	return cmp.Compare(n, o)
}

func TestEveryRevisionEqualsAGoMap(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	got, want := []sorted.Map[number, int]{{}}, []map[number]int{{}}
	for i := range 2000 {
		key, value, next := number(r.IntN(64)), 1+r.IntN(3), maps.Clone(want[i])
		if r.IntN(3) == 0 {
			got = append(got, got[i].Without(key))
			delete(next, key)
		} else {
			got, next[key] = append(got, got[i].With(key, value)), value
		}
		want = append(want, next)
	}
	for i, m := range got {
		other, first := max(0, i-r.IntN(40)), number(r.IntN(64))
		var changed []number
		for key := range number(64) {
			if m.At(key) != want[other][key] {
				changed = append(changed, key)
			}
		}
		tail := maps.Clone(want[i])
		maps.DeleteFunc(tail, func(key number, _ int) bool { return key < first })
		if m.Len() != len(want[i]) || !maps.Equal(maps.Collect(m.All()), want[i]) || !slices.IsSorted(slices.Collect(m.Keys())) ||
			!maps.Equal(maps.Collect(m.From(first)), tail) || !slices.Equal(slices.Collect(sorted.Changed(got[other], m)), changed) {
			t.Fatalf("revision %d differs", i)
		}
	}
}

func TestAChangeIsMadeAndFoundWithoutLookingAtTheRest(t *testing.T) {
	var m sorted.Map[number, int]
	for key := range number(20_000) {
		m = m.With(2*key, 1)
	}
	comparisons = 0
	if got := slices.Collect(sorted.Changed(m, m.With(777, 1).Without(30_000))); !slices.Equal(got, []number{777, 30_000}) || comparisons > 1000 {
		t.Error(got, comparisons)
	}
}
