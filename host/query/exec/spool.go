// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/storage/extsort"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A spool keeps each batch of its input until all its readers have had it.
type spool struct {
	run     *run
	input   cursor
	readers int

	// batches starts with the batch whose number is first. rows and bytes count all that were read.
	batches     []spooledBatch
	first       int
	rows, bytes int64
	ended       bool

	// file and schema are nil until a batch has spilled.
	file      *extsort.TempFile
	fileBytes int64
	schema    *arrow.Schema
}

type spooledBatch struct {
	rows   arrow.RecordBatch
	bytes  int64
	unread int
	// If rows is nil, the batch has count rows, which take size bytes at offset in the file.
	offset, size, count int64
}

// readAhead adds the next batch of the input, or sets ended.
func (s *spool) readAhead() error {
	rows, err := s.run.pull(s.input)
	if rows == nil {
		s.ended = true
		return err
	}
	size := batchBytes(rows)
	s.batches = append(s.batches, spooledBatch{rows: rows, bytes: size, unread: s.readers})
	s.rows += rows.NumRows()
	s.bytes += size
	return s.run.reserve(size)
}

func (s *spool) newReader() cursor {
	position := 0
	return cursorFunc(func() (arrow.RecordBatch, error) {
		for position == s.first+len(s.batches) {
			if s.ended {
				return nil, nil
			}
			if err := s.readAhead(); err != nil {
				return nil, err
			}
		}
		b := &s.batches[position-s.first]
		rows, err := s.load(b)
		if err != nil {
			return nil, err
		}
		position++
		b.unread--
		if b.unread == 0 { // all readers have also had the earlier ones
			s.run.release(b.bytes)
			b.rows = nil
			s.batches = s.batches[1:]
			s.first++
		}
		return rows, nil
	})
}

// spill moves all batches that are in memory to the file.
func (s *spool) spill() (err error) {
	var encoder rowcodec.Encoder
	var data []byte
	for i := len(s.batches) - 1; i >= 0 && s.batches[i].rows != nil; i-- {
		b := &s.batches[i]
		if s.file == nil {
			s.file, err = extsort.CreateTempFile()
			if err != nil {
				return spillError(err)
			}
			s.schema = b.rows.Schema()
			s.run.cleanups = append(s.run.cleanups, s.file.Close)
		}
		encoder.Reset(b.rows.Columns())
		data = data[:0]
		for row := range int(b.rows.NumRows()) {
			data = encoder.AppendRow(data, row)
		}
		size := int64(len(data))
		if err := s.run.reserveDisk(size); err != nil {
			return err
		}
		if _, err := s.file.Write(data); err != nil {
			return spillError(err)
		}

		// Only the location of the batch stays in memory.
		s.run.release(b.bytes)
		*b = spooledBatch{unread: b.unread, offset: s.fileBytes, size: size, count: b.rows.NumRows()}
		s.fileBytes += size
	}
	return nil
}

// load returns the rows of a batch, from memory or from the file.
func (s *spool) load(b *spooledBatch) (_ arrow.RecordBatch, err error) {
	if b.rows != nil {
		return b.rows, nil
	}
	data := make([]byte, b.size)
	if _, err := s.file.ReadAt(data, b.offset); err != nil {
		// A wrapped io.EOF cannot be taken for the end of the result.
		return nil, spillError(fmt.Errorf("cannot read a temporary file: %w", err))
	}
	decoder := rowcodec.NewSchemaDecoder(s.schema)
	for range b.count {
		data, err = decoder.Append(data)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(s.schema, decoder.Finish(memory.DefaultAllocator), b.count), nil
}
