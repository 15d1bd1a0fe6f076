// SPDX-License-Identifier: Apache-2.0

package sqlagg

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/test/kit/require"
)

func TestModeVisitsFewEntries(t *testing.T) {
	const values, changes = 2 * minLeaderValues, 2000
	typ, store, r := types.Of(types.I64), new(countingStore), rand.New(rand.NewPCG(1, 0))
	a := bind(t, Call{Function: "mode", Args: []int{0}}, typ, Weighted)
	ascending := slices.Sorted(slices.Values(r.Perm(values)))
	items := itemsOf(a, parseColumn(t, typ, strings.ReplaceAll(fmt.Sprint(ascending), " ", ",")))
	acc, weights := a.NewAccumulator(store), make([]int64, values)
	setWeight := func(value int, weight int64) {
		acc.Update(items[value], weight-weights[value])
		weights[value] = weight
	}
	for value := range values {
		setWeight(value, 1+r.Int64N(20))
	}
	for range changes {
		want := slices.Index(weights, slices.Max(weights))
		got, err := acc.AppendResult(nil)
		require.NoError(t, err)
		require.Equal(t, binary.LittleEndian.Uint64(got), uint64(want))
		setWeight([]int{want, r.IntN(values)}[r.IntN(2)], r.Int64N(22)-1)
	}
	if store.visited > changes*values/maxLeaders {
		t.Errorf("%d results have visited %d entries", changes, store.visited)
	}
}
