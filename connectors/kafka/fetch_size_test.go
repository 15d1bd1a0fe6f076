// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFetchSizeFollowsCompression(t *testing.T) {
	f := newFetchSizer(map[string]string{"fetch.max.bytes": "3000000"})
	limitsAfter := func(batch kgo.FetchBatchMetrics) (int32, int32) {
		for range 100 {
			f.OnFetchBatchRead(kgo.BrokerMetadata{}, "t", 0, batch)
		}
		return f.limits()
	}
	total, _ := limitsAfter(kgo.FetchBatchMetrics{NumRecords: 10_000, CompressedBytes: 1e5, UncompressedBytes: 1e6})
	if total < 2e5 || total > 3e5 {
		t.Errorf("small compressed records are fetched %d bytes at a time, want two batches", total)
	}
	total, perPartition := limitsAfter(kgo.FetchBatchMetrics{NumRecords: 1, CompressedBytes: 1e6, UncompressedBytes: 1e6})
	if total != 3e6 || perPartition != 1<<20 {
		t.Errorf("large records have the limits %d and %d, want the configured ones", total, perPartition)
	}
}
