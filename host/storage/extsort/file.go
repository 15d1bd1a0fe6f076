// SPDX-License-Identifier: Apache-2.0

package extsort

import (
	"bufio"
	"encoding/binary"
	"io"
	"iter"
	"slices"
)

// The buffer of a reader is a fraction of its segment, so that many small ones can be merged.
const (
	bufferDivisor  = 256
	minBufferBytes = 1 << 10
	maxBufferBytes = 64 << 10
)

// A runFile stores records in a TempFile. Each is a key and a row, preceded by their total length
// and that of the key.
//
// The zero value is empty. It is not safe for concurrent use.
type runFile struct {
	// file and writer are nil before the first call of Append.
	file   *TempFile
	writer *bufio.Writer
	// size counts the bytes of all records so far, also during Append.
	size int64
}

// A segment locates the records of one call of runFile.Append.
type segment struct {
	offset, length int64
	// longest is the size of the longest record.
	longest int
}

func (s segment) bufferBytes() int {
	return int(min(max(s.length/bufferDivisor, minBufferBytes), maxBufferBytes))
}

// Append writes keys and their rows. After an error, the file can only be closed.
func (f *runFile) Append(records iter.Seq2[[]byte, []byte]) (segment, error) {
	if f.file == nil {
		file, err := CreateTempFile()
		if err != nil {
			return segment{}, err
		}
		f.file, f.writer = file, bufio.NewWriterSize(file, maxBufferBytes)
	}
	s := segment{offset: f.size}
	for key, row := range records {
		data := binary.AppendUvarint(f.writer.AvailableBuffer(), uint64(len(key)+len(row)))
		data = binary.AppendUvarint(data, uint64(len(key)))
		data = append(append(data, key...), row...)
		if _, err := f.writer.Write(data); err != nil {
			return segment{}, err
		}
		f.size += int64(len(data))
		s.longest = max(s.longest, len(data))
	}
	s.length = f.size - s.offset
	return s, f.writer.Flush()
}

// Open returns a reader of a segment, which is valid until the file is closed.
func (f *runFile) Open(s segment) *segmentReader {
	section := io.NewSectionReader(f.file, s.offset, s.length)
	return &segmentReader{rest: bufio.NewReaderSize(section, s.bufferBytes())}
}

// Close frees the disk space and leaves the file empty.
func (f *runFile) Close() {
	if f.file != nil {
		f.file.Close()
	}
	*f = runFile{}
}

// A segmentReader returns the records of a segment in the order in which they were written.
type segmentReader struct {
	rest *bufio.Reader
	data []byte
}

// seek continues with another segment of a file, and keeps the buffer.
func (r *segmentReader) seek(f *runFile, s segment) {
	r.rest.Reset(io.NewSectionReader(f.file, s.offset, s.length))
}

// Next returns a key followed by its row, or io.EOF. data is valid until the next call.
func (r *segmentReader) Next() (data []byte, keyLength int, _ error) {
	length, err := binary.ReadUvarint(r.rest)
	if err != nil {
		return nil, 0, err
	}
	keyBytes, err := binary.ReadUvarint(r.rest)
	if err != nil {
		return nil, 0, err
	}
	r.data = slices.Grow(r.data[:0], int(length))[:length]
	_, err = io.ReadFull(r.rest, r.data)
	return r.data, int(keyBytes), err
}
