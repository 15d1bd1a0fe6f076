// SPDX-License-Identifier: Apache-2.0

// Package extsort sorts or divides rows that need not fit in memory.
package extsort

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/bits"
	"slices"
	"sort"
)

// A Sorter is an external merge sort. Rows with equal keys are ordered by their bytes, so that the
// output does not depend on the order of arrival. It is not safe for concurrent use.
type Sorter struct {
	// Limit is the memory, in bytes, at which the rows move to a file in the temporary directory.
	Limit int

	records []record
	size    int
	// runs are parts of file. Each has sorted records.
	file runFile
	runs []segment

	reading bool
	// queue has the unfinished runs in descending order, except for that of the last row, current.
	queue   []*cursor
	current *cursor
}

// A record is a key followed by its row.
type record struct {
	data      []byte
	keyLength int
	// prefix has the first eight bytes of data, padded with zeros. It decides most comparisons, which then
	// miss no cache.
	prefix uint64
}

const recordOverhead = 56 // bytes

func newRecord(data []byte, keyLength int) record {
	var padded [8]byte
	copy(padded[:], data)
	return record{data, keyLength, binary.BigEndian.Uint64(padded[:])}
}

func (r *record) less(other *record) bool {
	if r.prefix != other.prefix {
		return r.prefix < other.prefix
	}
	return bytes.Compare(r.data, other.data) < 0
}

// sortRecords divides many records by the first eight bits in which their prefixes differ, and then sorts
// each part in the same way. It compares only few records, or those with equal prefixes.
func sortRecords(records []record) {
	const minRadixRecords = 32
	if len(records) < minRadixRecords {
		for i := range records {
			for j := i; j > 0 && records[j].less(&records[j-1]); j-- {
				records[j], records[j-1] = records[j-1], records[j]
			}
		}
		return
	}
	var differing uint64
	for i := range records {
		differing |= records[i].prefix ^ records[0].prefix
	}
	if differing == 0 {
		slices.SortFunc(records, func(a, b record) int { return bytes.Compare(a.data, b.data) })
		return
	}

	// Part i is records[next[i]:ends[i]], less the records that are already in their place.
	shift := max(bits.Len64(differing)-8, 0)
	var next, ends [256]int
	for i := range records {
		ends[byte(records[i].prefix>>shift)]++
	}
	for part := 1; part < len(ends); part++ {
		next[part] = ends[part-1]
		ends[part] += next[part]
	}
	start := 0
	for part, end := range ends {
		for i := next[part]; i < end; i = next[part] {
			place := &next[byte(records[i].prefix>>shift)]
			records[i], records[*place] = records[*place], records[i]
			*place++
		}
		sortRecords(records[start:end])
		start = end
	}
}

// Size returns the bytes of the rows in memory.
func (s *Sorter) Size() int { return s.size }

// MergeBytes returns the memory that Next needs to read the rows on disk, or 0 if there are none.
func (s *Sorter) MergeBytes() (total int) {
	for _, run := range s.runs {
		total += run.bufferBytes() + run.longest
	}
	return total
}

// Add copies a row and its key. It must not follow Next.
func (s *Sorter) Add(key, row []byte) error {
	s.records = append(s.records, newRecord(slices.Concat(key, row), len(key)))
	s.size += len(key) + len(row) + recordOverhead
	if s.size < s.Limit {
		return nil
	}
	return s.spill()
}

// Spill moves the rows in memory to disk before Limit requires that. It may follow Next.
func (s *Sorter) Spill() error {
	if len(s.records) == 0 {
		return nil
	}
	if err := s.spill(); err != nil || !s.reading {
		return err
	}
	return s.advance(&cursor{rest: s.file.Open(s.runs[0])}) // all rows were in memory; see startReading
}

// spill moves the records in memory to a new run.
func (s *Sorter) spill() error {
	records := s.records
	s.records, s.size = nil, 0
	sortRecords(records)
	return s.AddRun(func(yield func(key, row []byte) bool) {
		for _, r := range records {
			if !yield(r.data[:r.keyLength], r.data[r.keyLength:]) {
				return
			}
		}
	})
}

// AddRun writes keys and their rows to disk. They must be sorted by the concatenation of both. It
// must not follow Next.
func (s *Sorter) AddRun(sorted iter.Seq2[[]byte, []byte]) error {
	run, err := s.file.Append(sorted)
	if err != nil {
		return fmt.Errorf("cannot sort the result on disk (TMPDIR sets the directory): %w", err)
	}
	s.runs = append(s.runs, run)
	return nil
}

// Next returns the next row in order, or io.EOF. The row is valid until the next call.
func (s *Sorter) Next() ([]byte, error) {
	if !s.reading {
		s.reading = true
		if err := s.startReading(); err != nil {
			return nil, err
		}
	}
	if len(s.records) > 0 {
		r := s.records[0]
		s.records[0] = record{}
		s.records = s.records[1:]
		s.size -= len(r.data) + recordOverhead
		return r.data[r.keyLength:], nil
	}
	if s.current != nil {
		if err := s.advance(s.current); err != nil {
			return nil, err
		}
		s.current = nil
	}
	if len(s.queue) == 0 {
		return nil, io.EOF
	}
	s.current = s.queue[len(s.queue)-1]
	s.queue = s.queue[:len(s.queue)-1]
	return s.current.data[s.current.keyLength:], nil
}

// startReading leaves the rows either all in memory or all in runs.
func (s *Sorter) startReading() error {
	if s.runs == nil {
		sortRecords(s.records)
		return nil
	}
	if err := s.spill(); err != nil {
		return err
	}
	for _, run := range s.runs {
		if err := s.advance(&cursor{rest: s.file.Open(run)}); err != nil {
			return err
		}
	}
	return nil
}

// A cursor is the next record of a run.
type cursor struct {
	record
	rest *segmentReader
}

// advance reads the next record of a run, and queues the run unless it has ended.
func (s *Sorter) advance(c *cursor) error {
	data, keyLength, err := c.rest.Next()
	if errors.Is(err, io.EOF) {
		return nil
	}
	c.record = newRecord(data, keyLength)
	i := sort.Search(len(s.queue), func(i int) bool { return !c.less(&s.queue[i].record) })
	s.queue = slices.Insert(s.queue, i, c)
	return err
}

// Reset discards the rows and their file. It must follow the last use.
func (s *Sorter) Reset() {
	s.file.Close()
	*s = Sorter{Limit: s.Limit}
}
