// SPDX-License-Identifier: Apache-2.0

package keyed

import (
	"bytes"
)

// uncachedBatch is the greatest number of entries that readUncached takes from the Log at once.
const uncachedBatch = 700

// readUncached is ReadRange to the end of a table. It leaves the spilled entries on disk.
func (s *Tables) readUncached(b Branch, t Table, from []byte, yield func(subkey, value []byte) bool) {
	s.scans++ // so that no scan by yield evicts anything
	defer func() { s.scans-- }()
	lo, hi := append(appendPrefix(nil, b, t), from...), appendPrefix(nil, b, t+1)
	if s.isMerged(t) {
		s.readMerged(lo, hi, yield)
		return
	}
	s.sortKeys(t)
	prefix, set := prefixLen(lo), s.setOf(lo)

	// An entry or tombstone in memory overrides the Log.
	var p place
	visit := func(key, stored []byte) bool {
		s.locate(&p, key)
		if p.ref == 0 {
			return yield(key[prefix:], stored)
		}
		return !p.found || yield(key[prefix:], p.value)
	}
	// visitStored consumes the records up to a key, and visits those before it.
	var records []byte
	visitStored := func(until []byte) bool {
		for len(records) > 0 {
			key, value, size := splitRecord(records)
			order := bytes.Compare(key, until)
			if order > 0 {
				break
			}
			records = records[size:]
			if order < 0 && !visit(key, value) {
				return false
			}
		}
		return true
	}

	// Each iteration merges a part of the Log with the keys of the same range in memory.
	buffer := make([]byte, 0, chunkBytes)
	for more := true; more && bytes.Compare(lo, hi) < 0; {
		var reached []byte
		buffer, reached = s.appendStored(buffer[:0], lo, hi)
		s.warmSlots(buffer)
		records = buffer
		more = s.err == nil && set.walk(lo, reached, false, func(key []byte) ([]byte, bool) {
			return key, visitStored(key) && visit(key, nil)
		})
		more = more && visitStored(hi)
		lo = reached
	}
}

// readMerged is readUncached for a table that isMerged. It needs no lookups, because memory overrides nothing.
func (s *Tables) readMerged(lo, hi []byte, yield func(subkey, value []byte) bool) {
	prefix := prefixLen(lo)
	buffer := make([]byte, 0, chunkBytes)
	for bytes.Compare(lo, hi) < 0 {
		buffer, lo = s.appendStored(buffer[:0], lo, hi)
		for records := buffer; len(records) > 0; {
			key, value, size := splitRecord(records)
			if s.err != nil || !yield(key[prefix:], value) {
				return
			}
			records = records[size:]
		}
	}
}

// warmSlots loads the slots of the index for some records into the CPU cache.
func (s *Tables) warmSlots(records []byte) {
	for len(records) > 0 {
		key, _, size := splitRecord(records)
		s.hints = append(s.hints, hashKey(key))
		records = records[size:]
	}
	s.sink = s.index.warm(s.hints)
	s.hints = s.hints[:0]
}

// appendStored appends the first entries that the Log has in [lo, hi) as records, and returns where they end.
func (s *Tables) appendStored(records, lo, hi []byte) (_, reached []byte) {
	reached = hi
	n := 0
	s.fail(s.config.Log.Scan(lo, hi, false, func(key, value []byte) bool {
		if n == uncachedBatch || len(records) >= loadBytes/2 {
			reached = bytes.Clone(key)
			return false
		}
		n++
		records = append(appendHead(records, 0, key, len(value)), value...)
		return true
	}))
	return records, reached
}
