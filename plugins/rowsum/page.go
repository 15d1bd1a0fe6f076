// SPDX-License-Identifier: Apache-2.0

package rowsum

import (
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A table without a key cannot be read in pages. Its rows are divided into buckets by their checksum,
// and the number of a bucket serves as their key. A source returns one entry for each bucket: its
// key is followed by the number of rows, and its checksum is their sum.

const (
	// bucketBits keeps the sums of all buckets below MaxPageBytes.
	bucketBits  = 19
	bucketBytes = 4
	// expandedBytes is the size at which ExpandBuckets passes entries on.
	expandedBytes = 64 << 10
	// sampleRows is the number of rows from which the size of a page is estimated.
	sampleRows = 4096
)

func bucketOf(checksum uint64) uint32 { return uint32(checksum >> (64 - bucketBits)) }

type bucketSum struct{ rows, sum uint64 }

// A PageBuilder collects descriptor.ChecksumPage.Entries.
type PageBuilder struct {
	encoder     *Encoder
	rows, limit int
	entries     []byte
	// buckets is nil if the scan has a key.
	buckets map[uint32]bucketSum
}

// NewPageBuilder returns an empty page of a scan.
func NewPageBuilder(scan descriptor.ChecksumScan) *PageBuilder {
	b := &PageBuilder{encoder: NewEncoder(scan), limit: scan.Limit}
	if len(scan.Key) == 0 {
		b.buckets = map[uint32]bucketSum{}
	}
	return b
}

// Add adds a row as in Encoder.AppendTexts, and reports whether the page must end with it.
func (b *PageBuilder) Add(values [][]byte) (full bool) {
	b.entries = b.encoder.AppendTexts(b.entries, values)
	if b.buckets == nil {
		b.rows++
		if b.rows == sampleRows { // growing step by step would keep the garbage collector busy
			expected := len(b.entries) * max(b.limit/sampleRows, 1) * 9 / 8
			b.entries = slices.Grow(b.entries, min(expected, MaxPageBytes))
		}
		return b.rows == b.limit || len(b.entries) >= MaxPageBytes
	}
	_, checksum, _, _ := CutEntry(b.entries) // it is whole
	b.entries = b.entries[:0]
	old := b.buckets[bucketOf(checksum)]
	b.buckets[bucketOf(checksum)] = bucketSum{old.rows + 1, old.sum + checksum}
	return false
}

// Finish returns the entries. The builder must not be used afterwards.
func (b *PageBuilder) Finish() []byte {
	var key []byte
	for bucket, s := range b.buckets {
		key = binary.AppendUvarint(binary.BigEndian.AppendUint32(key[:0], bucket), s.rows)
		b.entries = AppendEntry(b.entries, key, s.sum)
	}
	return b.entries
}

// ExpandBuckets calls visit with entries that have the same count and sum in each bucket as the rows
// of a page without a key. They are valid only during the call.
func ExpandBuckets(page []byte, visit func(entries []byte) error) error {
	var entries []byte
	for len(page) > 0 {
		key, sum, rest, err := CutEntry(page)
		if err != nil || len(key) <= bucketBytes {
			return ErrMalformed
		}
		page = rest
		rows, _ := binary.Uvarint(key[bucketBytes:])
		for range rows {
			entries = AppendEntry(entries, key[:bucketBytes], sum)
			sum = 0
			if len(entries) < expandedBytes {
				continue
			}
			if err := visit(entries); err != nil {
				return err
			}
			entries = entries[:0]
		}
	}
	return visit(entries)
}
