// SPDX-License-Identifier: Apache-2.0

package extsort

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

func TestBucketsKeepTheOrderOfArrival(t *testing.T) {
	const limit = 16 << 10
	ranges := []BucketRange{{0, 1}, {1, 1}, {5, 700}, {BucketCount - 1, BucketCount}}
	for _, count := range []int{0, 1, 20_000} {
		random := rand.New(rand.NewPCG(1, uint64(count)))
		buckets := Buckets{Limit: limit}
		var want, got [BucketCount][]string
		for i := range count {
			bucket := (BucketCount - 1 + i*random.IntN(2)*7) % BucketCount // half of the rows share one
			padding := random.IntN(20)
			if i%5000 == 4999 {
				padding = 4 * limit
			}
			row := fmt.Sprint(bucket, " ", i, " ", strings.Repeat("x", padding))
			require.NoError(t, buckets.Add(bucket, []byte(row)))
			require.Equal(t, buckets.Size() <= 3*limit, true)
			if slices.ContainsFunc(ranges, func(r BucketRange) bool { return r.From <= bucket && bucket < r.To }) {
				want[bucket] = append(want[bucket], row)
			}
		}
		require.NoError(t, buckets.Spill())
		require.Equal(t, buckets.Size(), 0)
		require.Equal(t, buckets.MergeBytes() >= len(buckets.runs)*bucketedRunBytes+buckets.bufferBytes()+4*limit, count > 1)

		next := buckets.Read(ranges)
		for row, err := next(); !errors.Is(err, io.EOF); row, err = next() {
			require.NoError(t, err)
			var bucket int
			_, err = fmt.Sscan(string(row), &bucket)
			require.NoError(t, err)
			got[bucket] = append(got[bucket], string(row))
		}
		_, err := next()
		require.Equal(t, err, io.EOF)
		for bucket := range want {
			if !slices.Equal(got[bucket], want[bucket]) {
				t.Fatalf("bucket %d of %d rows has %.20q, want %.20q", bucket, count, got[bucket], want[bucket])
			}
		}
		buckets.Reset()
	}
}
