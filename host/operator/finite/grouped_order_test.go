// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

func TestGroupedOrderEqualsKeyOrder(t *testing.T) {
	all := keyTypes()
	for seed := range 4 * len(all) {
		r := rand.New(rand.NewPCG(uint64(seed), 2))
		var chosen []types.Type
		for i := range seed / len(all) {
			chosen = append(chosen, all[(seed+i*r.IntN(len(all)))%len(all)])
		}
		rows := r.IntN(3 * chunkRows)
		keys := randomKeys(r, chosen, rows)
		if got, want := GroupedOrder(keys, rows), stateful.KeyOrder(keys, rows, nil); !slices.Equal(got, want) {
			t.Fatalf("seed %d, types %v:\n got %v\nwant %v", seed, chosen, got, want)
		}
	}
}
