// SPDX-License-Identifier: Apache-2.0

// Package segment stores sorted entries of keyed state in immutable files.
//
// Each merge of an operator's deltas adds a segment to its Stack, in which newer segments override
// older ones. Compaction is tiered and joins only neighbors, so an entry is rewritten about once
// for each eightfold growth, and entries of similar age stay together and expire together.
//
// A file consists of blocks, an index, and the offset of the index as a little-endian uint64. Blocks
// and the index end with their CRC-32C. All other numbers are uvarints.
//
//	block:  record...
//	record: len(key), len(value)+1 or 0 for a deletion, key, value
//	index:  entries, obsolete, len(samples), (table, time)..., len(tables), (table, latest time)..., handle...
//	handle: block size, table+1 or 0 if the block has several, len(bound), bound
//
// A table is a keyed.GroupTable, and the time of an entry is the first eight bytes of its value.
// The bound of a block is greater than all keys of earlier blocks, and not greater than its own.
package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

const (
	checksumBytes = 4
	trailerBytes  = 8
)

// ErrCorrupt is returned for a file that is truncated or malformed, or has a wrong checksum.
var ErrCorrupt = errors.New("a segment of keyed state is corrupt")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Segment is an open file with its index in memory. It is safe for concurrent use.
type Segment struct {
	file io.ReaderAt
	size int64
	// blocks has one more element than there are blocks, which marks the end of the last.
	blocks []blockStart
	bounds []byte
	// blockTables has the table of all records of each block, or mixedTables.
	blockTables []int32

	entries int64 // including deletions
	// obsolete estimates the entries that a compaction of the whole stack drops because of this
	// segment: its deletions, and the entries of older segments that it overrides.
	obsolete int64
	samples  []sample
	// latest has the greatest time in each table that has entries other than deletions.
	latest map[keyed.GroupTable]int64

	buildingFilter sync.Mutex
	filter         atomic.Pointer[keyed.Filter]
}

// blockStart has the offsets of a block in the file and of its bound in Segment.bounds.
type blockStart struct {
	offset int64
	bound  int
}

const mixedTables = -1

// sample describes one of some evenly spaced entries. The time has a meaning only in Expiring tables.
type sample struct {
	table keyed.GroupTable
	time  int64
}

// Open reads the index of a file with the given size. The caller keeps ownership of the file.
func Open(file io.ReaderAt, size int64) (*Segment, error) {
	s := &Segment{file: file, size: size}
	var trailer [trailerBytes]byte
	if size < trailerBytes {
		return nil, ErrCorrupt
	}
	if err := s.readAt(trailer[:], size-trailerBytes); err != nil {
		return nil, err
	}
	start := int64(binary.LittleEndian.Uint64(trailer[:]))
	if start < 0 || start > size-trailerBytes {
		return nil, ErrCorrupt
	}
	index := make([]byte, size-trailerBytes-start)
	if err := s.readAt(index, start); err != nil {
		return nil, err
	}
	index, ok := cutChecksum(index)
	if !ok || !s.parseIndex(index, start) {
		return nil, ErrCorrupt
	}
	return s, nil
}

// parseIndex reports whether index is well formed and describes blocks up to the offset end.
func (s *Segment) parseIndex(index []byte, end int64) bool {
	ok := true
	next := func() int64 {
		value, n := binary.Uvarint(index)
		ok = ok && n > 0
		index = index[max(n, 0):]
		return int64(value)
	}
	s.entries = next()
	s.obsolete = next()
	for n := next(); n > 0 && ok; n-- {
		s.samples = append(s.samples, sample{keyed.GroupTable(next()), next()})
	}
	s.latest = map[keyed.GroupTable]int64{}
	for n := next(); n > 0 && ok; n-- {
		table := keyed.GroupTable(next())
		s.latest[table] = next()
	}
	var offset int64
	s.blocks = make([]blockStart, 1, 2+end/blockBytes)
	s.bounds = index[:0] // the bounds are moved to the part that has been parsed
	for ok && len(index) > 0 {
		size, table, length := next(), next(), next()
		if size <= checksumBytes || size > end-offset || length < 0 || length > int64(len(index)) {
			return false
		}
		s.bounds = append(s.bounds, index[:length]...)
		index = index[length:]
		offset += size
		s.blockTables = append(s.blockTables, int32(table-1))
		s.blocks = append(s.blocks, blockStart{offset, len(s.bounds)})
	}
	s.bounds = bytes.Clone(s.bounds) // frees the rest of the index
	return ok && offset == end && s.entries >= 0 && s.entries <= end
}

func (s *Segment) readAt(p []byte, offset int64) error {
	n, err := s.file.ReadAt(p, offset)
	switch {
	case n == len(p):
		return nil
	case errors.Is(err, io.EOF):
		return ErrCorrupt
	default:
		return err
	}
}

// cutChecksum returns data without the checksum at its end, and whether that is correct.
func cutChecksum(data []byte) (content []byte, ok bool) {
	n := len(data) - checksumBytes
	if n < 0 {
		return nil, false
	}
	return data[:n], crc32.Checksum(data[:n], castagnoli) == binary.LittleEndian.Uint32(data[n:])
}

// Verify reads all blocks, and returns ErrCorrupt if one is damaged.
func (s *Segment) Verify() error {
	c := cursor{Layer: Layer{Segment: s}}
	for block := range s.blockCount() {
		if err := c.load(block, maxReadAhead); err != nil {
			return err
		}
	}
	return nil
}

// BlockError is a failure to read a block of a segment.
type BlockError struct {
	// File is the argument of Open.
	File   io.ReaderAt
	Offset int64
	Err    error
}

func (e *BlockError) Error() string { return fmt.Sprintf("at offset %d: %v", e.Offset, e.Err) }

// Unwrap returns ErrCorrupt or the error of the file.
func (e *BlockError) Unwrap() error { return e.Err }

// Size returns the length of the file in bytes.
func (s *Segment) Size() int64 { return s.size }

// Empty reports whether the segment has neither entries nor deletions.
func (s *Segment) Empty() bool { return s.entries == 0 }

func (s *Segment) blockCount() int { return len(s.blocks) - 1 }

func (s *Segment) bound(block int) []byte {
	return s.bounds[s.blocks[block].bound:s.blocks[block+1].bound]
}

// findBlock returns the only block that can have key, or -1 if all keys are greater.
func (s *Segment) findBlock(key []byte) int {
	return sort.Search(s.blockCount(), func(i int) bool { return bytes.Compare(s.bound(i), key) > 0 }) - 1
}

// Filter returns a filter of the segment's keys, which Reader.Get uses from then on. Unless the Writer
// has built it, the first call reads the whole file. Filters are not stored, because only state
// that has spilled needs them.
func (s *Segment) Filter() (keyed.Filter, error) {
	s.buildingFilter.Lock()
	defer s.buildingFilter.Unlock()
	if f := s.filter.Load(); f != nil {
		return *f, nil
	}
	f, err := keyed.NewFilter(s.entries, func(add func([]byte)) error {
		c := cursor{Layer: Layer{Segment: s}}
		for ok := c.seek(nil, nil, false); ok; ok = c.next() {
			add(c.key)
		}
		return c.err
	})
	if err == nil {
		s.filter.Store(&f)
	}
	return f, err
}

// DropFilter frees the result of Filter.
func (s *Segment) DropFilter() { s.filter.Store(nil) }
