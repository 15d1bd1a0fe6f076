// SPDX-License-Identifier: Apache-2.0

// Package extsort sorts rows that need not fit in memory.
package extsort

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
)

// A Sorter is an external merge sort. Rows with equal keys are ordered by their bytes, so that the
// output does not depend on the order of arrival. It is not safe for concurrent use.
type Sorter struct {
	// Limit is the memory, in bytes, at which the rows move to a file in the temporary directory.
	Limit int

	records []record
	size    int
	// runs are unlinked files of sorted records, each preceded by its length and that of its key.
	runs []*os.File

	reading bool
	// queue has the unfinished runs in descending order, except for that of the last row, current.
	queue   []*cursor
	current *cursor
}

// A record is a key followed by its row.
type record struct {
	data      []byte
	keyLength int
}

const (
	recordOverhead = 48 // bytes
	bufferBytes    = 64 << 10
)

func (r record) compare(other record) int { return bytes.Compare(r.data, other.data) }

// Size returns the bytes of the rows in memory.
func (s *Sorter) Size() int { return s.size }

// Add copies a row and its key. It must not follow Next.
func (s *Sorter) Add(key, row []byte) error {
	s.records = append(s.records, record{slices.Concat(key, row), len(key)})
	s.size += len(key) + len(row) + recordOverhead
	if s.size < s.Limit {
		return nil
	}
	return s.spill()
}

// spill moves the records in memory to a new run.
func (s *Sorter) spill() (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot sort the result on disk (TMPDIR sets the directory): %w", err)
		}
	}()
	file, err := os.CreateTemp("", "nervix-sort-")
	if err != nil {
		return err
	}
	s.runs = append(s.runs, file)
	if err := os.Remove(file.Name()); err != nil {
		return err
	}
	slices.SortFunc(s.records, record.compare)
	w := bufio.NewWriterSize(file, bufferBytes)
	for _, r := range s.records {
		header := binary.AppendUvarint(w.AvailableBuffer(), uint64(len(r.data)))
		header = binary.AppendUvarint(header, uint64(r.keyLength))
		_, _ = w.Write(append(header, r.data...)) // Flush returns the error
	}
	s.records, s.size = nil, 0
	return w.Flush()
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
		slices.SortFunc(s.records, record.compare)
		return nil
	}
	if err := s.spill(); err != nil {
		return err
	}
	for _, file := range s.runs {
		run := io.NewSectionReader(file, 0, math.MaxInt64)
		if err := s.advance(&cursor{rest: bufio.NewReaderSize(run, bufferBytes)}); err != nil {
			return err
		}
	}
	return nil
}

// A cursor is the next record of a run.
type cursor struct {
	record
	rest *bufio.Reader
}

func (c *cursor) next() error {
	length, err := binary.ReadUvarint(c.rest)
	if err != nil {
		return err
	}
	keyLength, err := binary.ReadUvarint(c.rest)
	if err != nil {
		return err
	}
	c.data, c.keyLength = slices.Grow(c.data[:0], int(length))[:length], int(keyLength)
	_, err = io.ReadFull(c.rest, c.data)
	return err
}

// advance reads the next record of a run, and queues the run unless it has ended.
func (s *Sorter) advance(c *cursor) error {
	err := c.next()
	if errors.Is(err, io.EOF) {
		return nil
	}
	i, _ := slices.BinarySearchFunc(s.queue, c, func(a, b *cursor) int { return b.compare(a.record) })
	s.queue = slices.Insert(s.queue, i, c)
	return err
}

// Reset discards the rows and their files. It must follow the last use.
func (s *Sorter) Reset() {
	for _, file := range s.runs {
		_ = file.Close() // its contents are no longer needed
	}
	*s = Sorter{Limit: s.Limit}
}
