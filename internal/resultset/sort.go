// SPDX-License-Identifier: Apache-2.0

package resultset

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
)

// A sorter is an external merge sort. Rows with equal keys are ordered by their text, so that the output
// does not depend on the order of arrival.
type sorter struct {
	limit, size int // of records, in bytes
	records     []record
	// runs are unlinked files of sorted records, each preceded by its length and that of its key.
	runs []*os.File
}

// A record is a key followed by its row.
type record struct {
	data      []byte
	keyLength int
}

const recordOverhead = 48 // bytes

func (r record) compare(other record) int { return bytes.Compare(r.data, other.data) }

func (s *sorter) add(key, line []byte) error {
	s.records = append(s.records, record{slices.Concat(key, line), len(key)})
	s.size += len(key) + len(line) + recordOverhead
	if s.size < s.limit {
		return nil
	}
	return s.spill()
}

// spill moves the records in memory to a new run.
func (s *sorter) spill() (err error) {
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

// each calls f with the rows in order.
func (s *sorter) each(f func(line []byte) error) error {
	if s.runs != nil {
		return s.merge(f)
	}
	slices.SortFunc(s.records, record.compare)
	for _, r := range s.records {
		if err := f(r.data[r.keyLength:]); err != nil {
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

func (s *sorter) merge(f func(line []byte) error) error {
	var queue []*cursor // in descending order
	advance := func(c *cursor) error {
		err := c.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		i, _ := slices.BinarySearchFunc(queue, c, func(a, b *cursor) int { return b.compare(a.record) })
		queue = slices.Insert(queue, i, c)
		return err
	}
	err := s.spill()
	for _, file := range s.runs {
		run := io.NewSectionReader(file, 0, math.MaxInt64)
		err = cmp.Or(err, advance(&cursor{rest: bufio.NewReaderSize(run, bufferBytes)}))
	}
	for err == nil && len(queue) > 0 {
		least := queue[len(queue)-1]
		queue = queue[:len(queue)-1]
		err = f(least.data[least.keyLength:])
		if err == nil {
			err = advance(least)
		}
	}
	return err
}

func (s *sorter) close() {
	for _, file := range s.runs {
		_ = file.Close() // its contents are no longer needed
	}
	s.runs = nil
}
