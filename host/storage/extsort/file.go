// SPDX-License-Identifier: Apache-2.0

package extsort

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// The buffer of a reader is a fraction of its segment, so that many small ones can be merged.
const (
	bufferDivisor  = 256
	minBufferBytes = 1 << 10
	maxBufferBytes = 64 << 10
)

// A runFile leaves the smaller of these two amounts of disk space free. The temporary directory may
// share its disk with the data of a node, which stops if it cannot write.
const (
	reservedBytes   = 1 << 30
	reservedPercent = 2
)

var errDiskFull = errors.New("the disk is nearly full")

// A runFile stores records in an unlinked temporary file, so that a crash leaves nothing behind. Each
// record is a key and a row, preceded by their total length and that of the key.
//
// The zero value is empty. It is not safe for concurrent use.
type runFile struct {
	// file and writer are nil before the first call of Append.
	file   *os.File
	writer *bufio.Writer
	size   int64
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
		file, err := os.CreateTemp("", "nervix-sort-")
		if err != nil {
			return segment{}, err
		}
		f.file, f.writer = file, bufio.NewWriterSize(reservingWriter{file}, maxBufferBytes)
		if err := os.Remove(file.Name()); err != nil {
			return segment{}, err
		}
	}
	s := segment{offset: f.size}
	for key, row := range records {
		data := binary.AppendUvarint(f.writer.AvailableBuffer(), uint64(len(key)+len(row)))
		data = binary.AppendUvarint(data, uint64(len(key)))
		data = append(append(data, key...), row...)
		if _, err := f.writer.Write(data); err != nil {
			return segment{}, err
		}
		s.length += int64(len(data))
		s.longest = max(s.longest, len(data))
	}
	f.size += s.length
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
		_ = f.file.Close() // its contents are no longer needed
	}
	*f = runFile{}
}

// A reservingWriter fails instead of writing into the reserved space of a disk.
type reservingWriter struct{ file *os.File }

func (w reservingWriter) Write(data []byte) (int, error) {
	var disk unix.Statfs_t
	if err := unix.Fstatfs(int(w.file.Fd()), &disk); err == nil && disk.Blocks > 0 {
		free, total := disk.Bavail*uint64(disk.Bsize), disk.Blocks*uint64(disk.Bsize)
		if free < uint64(len(data))+min(reservedBytes, total/100*reservedPercent) {
			return 0, errDiskFull
		}
	}
	return w.file.Write(data)
}

// A segmentReader returns the records of a segment in the order in which they were written.
type segmentReader struct {
	rest *bufio.Reader
	data []byte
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
