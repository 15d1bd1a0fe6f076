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

func TestOrderedModeVisitsFewEntries(t *testing.T) {
	const rows, changes = 4 * minLeaderValues, 300
	typ, store, r := types.Of(types.I64), new(countingStore), rand.New(rand.NewPCG(1, 0))
	a := bind(t, Call{Function: "mode", Args: []int{0}, Order: []SortKey{{Column: 1}}}, typ, Weighted)
	values := parseColumn(t, typ, "["+strings.Repeat("0,1,", rows/2-1)+"0,1]")
	items := itemsOf(a, values, parseColumn(t, typ, strings.ReplaceAll(fmt.Sprint(r.Perm(rows)), " ", ",")))
	acc, scanning := a.NewAccumulator(store), a.NewAccumulator(nil)
	for _, item := range items {
		acc.Add(item)
		scanning.Add(item)
	}
	for range changes {
		item, weight := items[r.IntN(rows)], r.Int64N(5)-2
		acc.Update(item, weight)
		scanning.Update(item, weight)
		scanning.Leaders = nil
		require.Equal(t, string(acc.mostFrequent()), string(scanning.mostFrequent()))
	}
	if store.visited > 3*rows {
		t.Errorf("%d results have visited %d entries", changes, store.visited)
	}
}
