// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"fmt"
)

// fencedBytes bounds what is written between two looks at the lease, beside the rest of a line.
const fencedBytes = 256 << 10

// write appends to a file that ends at offset. Under a lease it does so in pieces of whole lines, each only while the file has the size that this
// sink left it with and the lease lasts.
func (s *sink) write(text []byte, offset int64) (written int, err error) {
	if s.fence == nil {
		return s.file.Write(text)
	}
	for written < len(text) {
		piece := text[written:]
		if s.format == nil { // a compressed member is one piece already
			piece = s.firstPiece(piece)
		}
		info, err := s.file.Stat()
		if err != nil {
			return written, err
		}
		if expected := offset + int64(written); info.Size() != expected {
			return written, unexpectedSize(info.Size(), expected)
		}
		if err := s.fence(); err != nil {
			return written, err
		}
		n, err := s.file.Write(piece)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// firstPiece returns the records that start within the first fencedBytes of text. Binary records
// are not divided; writeEach passes about writeBuffer bytes of them at a time.
func (s *sink) firstPiece(text []byte) []byte {
	if len(text) <= fencedBytes || s.framer.Kind.Binary() {
		return text
	}
	// The CSV encoder writes quotes in pairs, so an odd count means that a newline is inside a field.
	for counted, quotes, end := 0, 0, fencedBytes; ; counted = end {
		n := bytes.IndexByte(text[end:], newline)
		if end += n + 1; s.framer.Kind.IsCSV() {
			quotes += bytes.Count(text[counted:end], []byte{'"'})
		}
		if quotes%2 == 0 || n < 0 {
			return text[:end]
		}
	}
}

// truncate cuts the file while the lease lasts.
func (s *sink) truncate(size int64) error {
	if s.fence != nil {
		defer s.lock.markTruncating()()
		if err := s.fence(); err != nil {
			return err
		}
	}
	return s.file.Truncate(size)
}

func unexpectedSize(found, expected int64) error {
	return fmt.Errorf("the file has %d bytes and not the %d that this emitter left, so somebody else writes it; give each writer a file of its own", found, expected)
}
