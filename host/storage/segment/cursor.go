// SPDX-License-Identifier: Apache-2.0

package segment

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/nervix-go/nervix/host/storage/keyed"
)

// maxReadAhead bounds the reads of an ascending scan, which start at one block and double.
const maxReadAhead = 64 << 10

// cursor iterates over the records of one layer within a range. It keeps the blocks that it read
// last, so seeks to nearby keys need no I/O.
type cursor struct {
	Layer
	from, to []byte // a nil to is open
	step     int    // 1, or -1 if descending

	buffer       []byte // consecutive blocks
	bufferOffset int64  // of buffer in the file

	block   int
	data    []byte   // of the current block, or nil if there is none
	records []record // of data
	// The records from first up to end are within the range, and position is the current one.
	first, end, position int

	key    []byte // of the current record
	prefix uint64 // its first eight bytes, padded with zeros
	err    error
}

// record has offsets into a block.
type record struct {
	key, value, end uint32
	deleted         bool
}

// seek moves to the first record of a scan, and reports whether there is one.
func (c *cursor) seek(from, to []byte, descending bool) bool {
	c.from, c.to, c.step, c.err = from, to, 1, nil
	if !descending {
		return c.enter(max(c.findBlock(from), 0), 0)
	}
	c.step = -1
	if to == nil {
		return c.enter(c.blockCount()-1, 0)
	}
	return c.enter(c.findBlock(to), 0)
}

// next moves to the next record of the scan, and reports whether there is one.
func (c *cursor) next() bool {
	c.position += c.step
	if c.position >= c.end {
		return c.enter(c.block+1, min(2*len(c.buffer), maxReadAhead))
	}
	if c.position < c.first {
		return c.enter(c.block-1, 0)
	}
	c.setKey()
	return true
}

func (c *cursor) setKey() {
	c.key = c.keyAt(c.position)
	if len(c.key) >= 8 {
		c.prefix = binary.BigEndian.Uint64(c.key)
		return
	}
	var padded [8]byte
	copy(padded[:], c.key)
	c.prefix = binary.BigEndian.Uint64(padded[:])
}

func (c *cursor) keyAt(i int) []byte {
	r := &c.records[i]
	return c.data[r.key:r.value:r.value]
}

// value returns the value of the current record. One that has expired counts as a deletion.
func (c *cursor) value() (value []byte, deleted bool) {
	r := &c.records[c.position]
	value = c.data[r.value:r.end:r.end]
	return value, r.deleted || len(c.Cutoffs) > 0 && c.Cutoffs.Expired(c.key, value)
}

// enter moves to the first record within the range, from a block on in the direction of the scan.
func (c *cursor) enter(block, readAhead int) bool {
	for ; block >= 0 && block < c.blockCount(); block += c.step {
		if c.step > 0 && c.to != nil && bytes.Compare(c.bound(block), c.to) >= 0 {
			return false
		}
		if c.step < 0 && block+1 < c.blockCount() && bytes.Compare(c.bound(block+1), c.from) <= 0 {
			return false
		}
		if c.skippedTables[c.blockTables[block]] {
			readAhead = 0
			continue
		}
		if c.err = c.load(block, readAhead); c.err != nil {
			return false
		}
		c.first, c.end = c.search(c.from), len(c.records)
		if c.to != nil {
			c.end = c.search(c.to)
		}
		if c.first >= c.end {
			continue
		}
		c.position = c.first
		if c.step < 0 {
			c.position = c.end - 1
		}
		c.setKey()
		return true
	}
	return false
}

// search returns the number of records in the current block whose keys are less than key.
func (c *cursor) search(key []byte) int {
	return sort.Search(len(c.records), func(i int) bool { return bytes.Compare(c.keyAt(i), key) >= 0 })
}

// load makes a block the current one. If it must read, it reads at least readAhead bytes.
func (c *cursor) load(block, readAhead int) error {
	if c.data != nil && c.block == block {
		return nil
	}
	c.data = nil
	start, end := c.blocks[block].offset, c.blocks[block+1].offset
	if start < c.bufferOffset || end > c.bufferOffset+int64(len(c.buffer)) {
		size := int(min(max(end-start, int64(readAhead)), c.size-start))
		if cap(c.buffer) > 2*max(size, maxReadAhead) { // it held a large record
			c.buffer = nil
		}
		c.buffer = slices.Grow(c.buffer[:0], size)
		if err := c.readAt(c.buffer[:size], start); err != nil {
			return &BlockError{c.file, start, err}
		}
		c.buffer, c.bufferOffset = c.buffer[:size], start
	}
	data, ok := cutChecksum(c.buffer[start-c.bufferOffset : end-c.bufferOffset])
	if ok {
		c.records, ok = appendRecords(c.records[:0], data)
	}
	if !ok {
		return &BlockError{c.file, start, ErrCorrupt}
	}
	c.block, c.data = block, data
	return nil
}

// appendRecords locates the records of a block, and reports whether they are well formed.
func appendRecords(records []record, data []byte) (_ []record, ok bool) {
	size := uint64(len(data))
	var at uint64
	for at+1 < size {
		keyLen, valueCode, key := uint64(data[at]), uint64(data[at+1]), at+2
		if keyLen|valueCode >= 0x80 {
			var n, m int
			keyLen, n = binary.Uvarint(data[at:])
			valueCode, m = binary.Uvarint(data[int(at)+max(n, 0):])
			if n <= 0 || m <= 0 || keyLen > size || valueCode > size {
				return nil, false
			}
			key = at + uint64(n+m)
		}
		value := key + keyLen
		at = value + max(valueCode, 1) - 1
		if at > size || !keyed.ValidKey(data[key:value]) {
			return nil, false
		}
		records = append(records, record{uint32(key), uint32(value), uint32(at), valueCode == 0})
	}
	return records, at == size
}
