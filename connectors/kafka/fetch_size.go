// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"cmp"
	"sync"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// fetchBytes bounds one fetch response. An instance buffers up to two for each broker.
	fetchBytes = 4 << 20
	// decodedFetchBytes is the memory that the records of one response should take.
	decodedFetchBytes = 6 << 20
	// firstFetchBytes applies until the first records have arrived.
	firstFetchBytes = 256 << 10
)

// fetchSizer chooses the size of fetch responses. Brokers count compressed bytes, and small records
// can take twenty times as much once they are decoded. It is safe for concurrent use.
type fetchSizer struct {
	// maxBytes and maxPartitionBytes are the configured limits.
	maxBytes, maxPartitionBytes int

	mu sync.Mutex
	// received and decoded are the sizes of recent batches. Older ones weigh less.
	received, decoded float64
}

func newFetchSizer(config map[string]string) *fetchSizer {
	return &fetchSizer{
		maxBytes:          min(cmp.Or(integer(config, "fetch.max.bytes"), fetchBytes), fetchBytes),
		maxPartitionBytes: cmp.Or(integer(config, "max.partition.fetch.bytes"), 1<<20),
	}
}

// OnFetchBatchRead implements kgo.HookFetchBatchRead.
func (f *fetchSizer) OnFetchBatchRead(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.FetchBatchMetrics) {
	const batchHeaderBytes, recordOverhead = 61, int(unsafe.Sizeof(kgo.Record{}))
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.decoded > decodedFetchBytes {
		f.received /= 2
		f.decoded /= 2
	}
	f.received += float64(batchHeaderBytes + m.CompressedBytes)
	f.decoded += float64(batchHeaderBytes + m.UncompressedBytes + m.NumRecords*recordOverhead)
}

// limits returns the bytes to request in all and for each partition. They cannot stall the source,
// because a broker sends the first batch whatever its size.
func (f *fetchSizer) limits() (total, perPartition int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	size := firstFetchBytes
	if f.decoded > 0 {
		size = 1 + int(decodedFetchBytes*f.received/f.decoded)
	}
	size = min(size, f.maxBytes)
	return int32(size), int32(min(size, f.maxPartitionBytes))
}
