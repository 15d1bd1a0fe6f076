// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/test/kit/require"
)

// checkSort sorts random rows of four types: those of the partition, of two keys of ORDER BY, and of a field
// that breaks ties. The order and the boundaries must be those of the keys that a machine stores.
func checkSort(t *testing.T, r *rand.Rand, fieldTypes []types.Type, rows int) {
	t.Helper()
	var fields []types.Field
	for i, fieldType := range fieldTypes {
		fields = append(fields, types.Field{Name: ident.Name(fmt.Sprint("f", i)), Type: fieldType, Optional: true})
	}
	plan := &model.Ranker{Partition: []int{0}}
	plan.Rows.Values = types.NewSchema("rows", fields)
	for field := 1; field <= 2; field++ {
		plan.Order = append(plan.Order, model.SortField{Field: field, Descending: r.IntN(2) == 0, NullsFirst: r.IntN(2) == 0})
	}
	columns := randomKeys(r, fieldTypes, rows)

	encoders := []stateful.OrderEncoder{
		stateful.NewOrderEncoder([]model.SortField{{NullsFirst: true}}), stateful.NewOrderEncoder(plan.Order),
		stateful.NewTieBreaker(plan.Rows.Values, 0, 1, 2),
	}
	keys, wantOrder := make([][3]string, rows), make([]int32, rows)
	for part, encoder := range encoders {
		encoder.Reset(columns)
		for row := range keys {
			keys[row][part], wantOrder[row] = string(encoder.Append(nil, row)), int32(row)
		}
	}
	slices.SortFunc(wantOrder, func(a, b int32) int { return cmp.Or(slices.Compare(keys[a][:], keys[b][:]), int(a-b)) })
	wantBoundaries := make([]Boundary, rows)
	for i, row := range wantOrder {
		if i == 0 || keys[row][0] != keys[wantOrder[i-1]][0] {
			wantBoundaries[i] = FirstOfPartition
		} else if keys[row][1] != keys[wantOrder[i-1]][1] {
			wantBoundaries[i] = FirstPeer
		}
	}

	order, boundaries, err := sortRows(t.Context(), plan, columns, rows)
	require.NoError(t, err)
	if !slices.Equal(order, wantOrder) || !slices.Equal(boundaries, wantBoundaries) {
		t.Errorf("%d rows of %v, ordered by %v, differ from their keys", rows, fieldTypes, plan.Order)
	}
}

func TestSortMatchesEncodedKeys(t *testing.T) {
	all := keyTypes()
	for seed := range 4 * len(all) {
		r := rand.New(rand.NewPCG(uint64(seed), 2))
		chosen := make([]types.Type, 4)
		for i := range chosen {
			chosen[i] = all[r.IntN(len(all))]
		}
		chosen[seed/len(all)] = all[seed%len(all)]
		checkSort(t, r, chosen, 1+r.IntN(1500))
	}
}

func TestSortOnSeveralCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	r := rand.New(rand.NewPCG(1, 3))
	for _, partition := range []types.Scalar{types.I16, types.String} {
		chosen := []types.Type{types.Of(partition), types.Of(types.String), types.Of(types.F64), types.Of(types.U8)}
		checkSort(t, r, chosen, minParallelRows+100)
	}
}
