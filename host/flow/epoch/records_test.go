// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

func TestIdleTablesShareOneRecord(t *testing.T) {
	s := newScript(t, nil)
	s.group.SharesRecord = true
	s.publish(Summary{})
	for range 4 {
		s.answer(Summary{Pending: true, OthersPassed: 1})
	}
	want := map[string]Record{s.CommonRecord(): {Published: 2, Pass: 2}}
	if !maps.Equal(s.last.Store, want) {
		t.Fatalf("the second epoch stores %v, want %v", s.last.Store, want)
	}
	s.stored()
	s.wantView("totals", Record{Published: 2, Pass: 2}, 2)

	// A split gives a table its own record at once, without a further epoch.
	s.answer(Summary{OthersPassed: 1, Split: map[ident.Name]Number{"copy": 2}})
	want = map[string]Record{"c": {Published: 2, Pass: 2, Splits: 1, LastSplit: 2}}
	if !maps.Equal(s.last.Store, want) {
		t.Fatalf("a split stores %v, want %v", s.last.Store, want)
	}
}

// Two coordinators get the same summaries, and only one of them shares records.
func TestSharingARecordChangesNoView(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	plain, sharing := newScript(t, nil), newScript(t, nil)
	sharing.group.SharesRecord = true
	stores := map[*script]map[string]Record{plain: {}, sharing: {}}
	recent := func() Number { return max(plain.state.Epoch, 2) - 1 - Number(random.IntN(4)/3) }
	for step := range 5000 {
		summary := Summary{Pending: true, OthersPassed: recent(), Passed: map[ident.Name]Number{"totals": recent()}}
		if random.IntN(20) == 0 {
			summary.Loading = map[ident.Name]Delay{"sum": {Reason: "a snapshot", KeepsEpoch: step%2 == 0}}
		}
		if step == 4500 {
			summary.Split = map[ident.Name]Number{"copy": recent()}
		}
		for s, store := range stores {
			for s.answer(summary); s.last.Store != nil; s.stored() {
				maps.Copy(store, s.last.Store)
			}
		}
		for table, name := range map[ident.Name]string{"totals": "t", "copy": "c"} {
			if got, want := sharing.state.View(table), plain.state.View(table); !reflect.DeepEqual(got, want) {
				t.Fatalf("step %d: %s is %+v, want %+v", step, table, got, want)
			}
			if got, want := Resolve(stores[sharing], name), stores[plain][name]; got != want {
				t.Fatalf("step %d: %s is stored as %+v, want %+v", step, table, got, want)
			}
		}
	}
}
