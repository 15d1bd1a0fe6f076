// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"fmt"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// req: H-010
func TestClaimPartitions(t *testing.T) {
	w := newWorld(t, registry.DefaultLimits())
	define := func(parallelism int) {
		w.ends(registry.Applied, &registry.MutateModels{Domain: "d", Base: w.state.Domains["d"].Model, Puts: []registry.Put{{
			Key:  registry.Key{Kind: ident.KindIngestor, Name: "in"},
			Text: fmt.Sprintf("CREATE INGESTOR in PARALLELISM %d\n  FROM FILE '*'", parallelism), Grammar: 1,
		}}})
	}
	request := func(subtask int, held bool, claims ...registry.Claim) *registry.ClaimPartitions {
		return &registry.ClaimPartitions{
			Domain: "d", Ingestor: "in", Epoch: w.state.Domains["d"].IngestorEpoch("in"),
			Subtask: ident.NewSubtask(subtask, 2), Round: 1, Held: held, Last: held, Claims: claims,
		}
	}
	ask := func(verdict registry.Verdict, b *registry.ClaimPartitions, want string) {
		t.Helper()
		w.ends(verdict, b)
		if got := fmt.Sprint(b.Answer(b.Table(w.state))); got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	define(2)
	a, b, c, d := registry.Claim{1, 101}, registry.Claim{2, 102}, registry.Claim{3, 103}, registry.Claim{4, 104}
	ask(registry.Applied, request(0, true), "[] true")
	ask(registry.Kept, request(0, false, a, b, c, d), "[] false") // subtask 1 may hold some of them
	ask(registry.Applied, request(1, true, a, b), "[true true] true")
	ask(registry.Applied, request(0, false, a, b, c, d), "[false false true true] true")
	ask(registry.Kept, request(1, false, a, b, c, d), "[true true false false] true")

	renamed, replaced, rotated := registry.Claim{1, 103}, registry.Claim{5, 102}, registry.Claim{6, 106, 0, 101}
	ask(registry.Applied, request(1, false, renamed, replaced, rotated), "[true true true] true")
	ask(registry.Applied, request(1, false, registry.Claim{7, 103}), "[true] true") // the name has followed the file

	many := make([]registry.Claim, registry.MaxClaimKeys/2)
	for i := range many {
		many[i] = registry.Claim{registry.ClaimKey(1000 + 2*i), registry.ClaimKey(1001 + 2*i)}
	}
	if !testing.Short() {
		w.ends(registry.Applied, request(0, false, many...))
		if table := request(0, false).Table(w.state); table.Round != 2 || table.Keys.Len() != 0 || table.Reported != 0 {
			t.Errorf("a full table is in round %d with %d keys", table.Round, table.Keys.Len())
		}
	}
	define(3)
	w.ends(registry.Stale, request(0, true))
	if w.state.Domains["d"].Claims != nil {
		t.Error("a rescale has kept the claims")
	}
}
