// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
)

const (
	// A Merger is divided into mergePartitions once it has maxSampleBytes of records.
	mergePartitions = 512
	maxSampleBytes  = 2 << 20
	// The chunks of a partition double in size between these bounds.
	minPartitionChunk, maxPartitionChunk = 2 << 10, 16 << 10
)

// Merger reduces consecutive deltas to their net effect. The zero value is ready to use.
//
// Sorting megabytes of records would miss the CPU cache at each of them. So they are first copied to
// partitions by ranges of keys, each of which is then sorted within the cache. The ranges follow the first
// records. If later ones are distributed differently, the merge is slower but still correct.
type Merger struct {
	// Cutoffs has those of the added deltas. They apply only to entries that were merged earlier.
	Cutoffs Cutoffs
	// Replaced is set by Merge. It estimates how many earlier entries are overwritten or deleted.
	Replaced int64

	// sample has all records until there are partitions.
	sample      partition
	sampleBytes int
	partitions  *[mergePartitions]partition
	// starts has the least prefix of each partition. The first is not used.
	starts *[mergePartitions]keyPrefix
}

// partition holds records in the order of their deltas.
type partition struct {
	full    [][]byte
	open    []byte
	records int
}

// add copies a record. If stable is set, its memory never changes, and a long one is kept without a copy.
func (p *partition) add(record []byte, stable bool) {
	p.records++
	switch {
	case len(record) <= cap(p.open)-len(p.open):
		p.open = append(p.open, record...)
	case len(record) > minPartitionChunk: // starting a chunk for it could waste half of the memory
		if !stable {
			record = slices.Clone(record)
		}
		p.full, p.open = append(p.full, p.open, record), p.open[len(p.open):]
	default:
		size := max(minPartitionChunk, min(2*cap(p.open), maxPartitionChunk))
		p.full, p.open = append(p.full, p.open), append(make([]byte, 0, size), record...)
	}
}

// keyPrefix is the first 16 bytes of a key, padded with zeros. A greater key never has a lesser prefix.
type keyPrefix struct{ hi, lo uint64 }

func (p keyPrefix) bytes() (b [16]byte) {
	binary.BigEndian.PutUint64(b[:], p.hi)
	binary.BigEndian.PutUint64(b[8:], p.lo)
	return b
}

// prefixOf returns the prefix of the key of the record at the start of data, and the record's size.
func prefixOf(data []byte) (prefix keyPrefix, size int) {
	key, value, size := splitRecord(data)
	from, n := data[size-len(value)-len(key):], uint(min(len(key), 16))
	if len(from) < 16 {
		from = append(make([]byte, 0, 16), from...)
	}
	hi, lo := binary.BigEndian.Uint64(from[:8]), binary.BigEndian.Uint64(from[8:16])
	return keyPrefix{hi &^ (^uint64(0) >> (8 * n)), lo &^ (^uint64(0) >> (8 * (max(n, 8) - 8)))}, size
}

// Add validates and copies the next delta. After an error the Merger must be discarded.
func (m *Merger) Add(delta []byte) error {
	err := readDelta(delta, func(at int) {
		if delta[at] == cutoffFlags {
			m.addIfCutoff(delta[at:])
		}
	})
	if err != nil {
		return err
	}
	records := delta[1:]
	for m.partitions == nil && len(records) > 0 {
		_, _, size := splitRecord(records)
		m.sample.add(records[:size], false)
		records, m.sampleBytes = records[size:], m.sampleBytes+size
		if m.sampleBytes >= maxSampleBytes {
			m.divide()
		}
	}
	m.distribute(records, false)
	return nil
}

func (m *Merger) addIfCutoff(record []byte) {
	table, before, ok := parseCutoff(record)
	if !ok {
		return
	}
	if m.Cutoffs == nil {
		m.Cutoffs = Cutoffs{}
	}
	m.Cutoffs.Raise(table, before)
}

// distribute adds valid records to their partitions. It runs the binary searches of several records side
// by side and without branches, because each step of one has to wait for the previous.
func (m *Merger) distribute(records []byte, stable bool) {
	var searches [16]struct {
		prefix    keyPrefix
		partition uint64
		size      int
	}
	for len(records) > 0 {
		n := 0
		for at := 0; n < len(searches) && at < len(records); n++ {
			s := &searches[n]
			s.prefix, s.size = prefixOf(records[at:])
			s.partition, at = 0, at+s.size
		}
		for step, starts := uint64(mergePartitions/2), m.starts; step > 0; step /= 2 {
			for i := range searches[:n] {
				s := &searches[i]
				start := &starts[(s.partition+step)%mergePartitions] // the remainder only saves a bounds check
				_, less := bits.Sub64(s.prefix.lo, start.lo, 0)
				_, less = bits.Sub64(s.prefix.hi, start.hi, less)
				s.partition += step & (less - 1)
			}
		}
		for i := range searches[:n] {
			s := &searches[i]
			m.partitions[s.partition].add(records[:s.size], stable)
			records = records[s.size:]
		}
	}
}

// divide creates partitions that share the sample evenly, and moves it there.
func (m *Merger) divide() {
	chunks, every := append(m.sample.full, m.sample.open), 1+m.sample.records/(8*mergePartitions)
	var prefixes []keyPrefix
	n := 0
	for _, data := range chunks {
		for ; len(data) > 0; n++ {
			prefix, size := prefixOf(data)
			if n%every == 0 {
				prefixes = append(prefixes, prefix)
			}
			data = data[size:]
		}
	}
	slices.SortFunc(prefixes, func(a, b keyPrefix) int { return cmp.Or(cmp.Compare(a.hi, b.hi), cmp.Compare(a.lo, b.lo)) })
	m.sample, m.partitions, m.starts = partition{}, new([mergePartitions]partition), new([mergePartitions]keyPrefix)
	for i := range m.starts {
		m.starts[i] = prefixes[i*len(prefixes)/mergePartitions]
	}
	for _, data := range chunks {
		m.distribute(data, true)
	}
}

// sharedBytes returns the length of a prefix that all keys of a partition have.
func (m *Merger) sharedBytes(partition int) (n int) {
	if partition == 0 || partition == mergePartitions-1 {
		return 0
	}
	start, end := m.starts[partition].bytes(), m.starts[partition+1].bytes()
	for i := 0; i < len(start) && start[i] == end[i]; i++ {
		if start[i] != 0 { // a zero may be the padding of a shorter key
			n = i + 1
		}
	}
	return n
}

// Records returns the number of added records, which bounds the keys that Merge yields.
func (m *Merger) Records() int64 {
	n := m.sample.records
	if m.partitions != nil {
		for i := range m.partitions {
			n += m.partitions[i].records
		}
	}
	return int64(n)
}

// Merge calls yield for the last change of each key, in ascending order, and stops at its first error.
// It omits keys that were both created and deleted by the deltas.
func (m *Merger) Merge(yield func(key, value []byte, deleted bool) error) error {
	var s sorter
	defer func() { m.Replaced = s.replaced }()
	if m.partitions == nil {
		return s.sort(&m.sample, 0, yield)
	}
	for i := range m.partitions {
		if err := s.sort(&m.partitions[i], m.sharedBytes(i), yield); err != nil {
			return err
		}
	}
	return nil
}
