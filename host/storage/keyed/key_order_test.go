// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestKeyOrderIsAStableSort(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		prefix := bytes.Repeat([]byte{'p'}, rng.IntN(20))
		var data []byte
		bounds, want := []int{0}, []uint32{}
		for i := range uint32(rng.IntN(500)) {
			data = append(data, prefix[:len(prefix)*min(rng.IntN(5), 1)]...)
			for range rng.IntN(10) {
				data = append(data, byte(rng.IntN(2)))
			}
			bounds = append(bounds, len(data))
			want = append(want, i)
		}
		slices.SortStableFunc(want, func(a, b uint32) int {
			return bytes.Compare(data[bounds[a]:bounds[a+1]], data[bounds[b]:bounds[b+1]])
		})
		if got := KeyOrder(data, bounds); !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

// A sorted load writes long ascending runs, which alternate between its tables.
func TestKeyOrderOfAscendingRuns(t *testing.T) {
	var data []byte
	bounds := []int{0}
	var want []uint32
	for i := range uint32(20_000) {
		table := byte(i / 300 % 3)
		data = binary.BigEndian.AppendUint32(append(data, byte(i/7000), table), i%5000*77)
		bounds = append(bounds, len(data))
		want = append(want, i)
	}
	slices.SortStableFunc(want, func(a, b uint32) int {
		return bytes.Compare(data[bounds[a]:bounds[a+1]], data[bounds[b]:bounds[b+1]])
	})
	if !slices.Equal(KeyOrder(data, bounds), want) {
		t.Error("the keys are not in stable order")
	}
}
