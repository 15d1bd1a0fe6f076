// SPDX-License-Identifier: Apache-2.0

package extsort_test

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/storage/extsort"
)

func TestSorterOrdersRowsByTheirBytes(t *testing.T) {
	for seed := range uint64(60) {
		random := rand.New(rand.NewPCG(seed, 0))
		// Few distinct bytes give equal rows, and rows that differ only in their trailing zeros.
		values := []int{1, 2, 3, 256}[seed%4]
		common := bytes.Repeat([]byte{7}, []int{0, 3, 7, 9, 0}[seed%5])
		sorter := extsort.Sorter{Limit: []int{2 << 10, 40 << 10, 1 << 30}[seed%3]}
		want := make([][]byte, random.IntN(3000))
		for i := range want {
			want[i] = slices.Clone(common)
			for range random.IntN(12) {
				want[i] = append(want[i], byte(random.IntN(values)))
			}
			if err := sorter.Add(nil, want[i]); err != nil {
				t.Fatal(err)
			}
		}
		slices.SortFunc(want, bytes.Compare)

		for i, row := range want {
			got, err := sorter.Next()
			if err != nil || !bytes.Equal(got, row) {
				t.Fatalf("seed %d: row %d is %x (error: %v), want %x", seed, i, got, err, row)
			}
		}
		if _, err := sorter.Next(); !errors.Is(err, io.EOF) {
			t.Fatalf("seed %d: got the error %v after the last row", seed, err)
		}
		sorter.Reset()
	}
}
