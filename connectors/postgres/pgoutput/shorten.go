// SPDX-License-Identifier: Apache-2.0

package pgoutput

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/nervix-go/nervix/connectors/database/capture"
)

// smallValueBytes is the size up to which ReadShortened keeps every value, so that keys survive.
const smallValueBytes = 8 << 10

// ReadShortened reads an insert, update or delete of size bytes, for a Decoder with TuplesOnly. A value that
// would take its tuple beyond limit bytes is never held in memory, and gets the kind Oversized.
func ReadShortened(from io.Reader, size, limit int) ([]byte, error) {
	s := shortener{in: io.LimitedReader{R: from, N: int64(size)}}
	s.copy(1 + 4) // the type and the relation
	for s.in.N > 0 && s.err == nil {
		s.copyTuple(limit)
	}
	return s.out.Bytes(), s.err
}

type shortener struct {
	in  io.LimitedReader
	out bytes.Buffer
	err error
}

// copy copies n bytes and returns them. After an error it returns zeros.
func (s *shortener) copy(n int) []byte {
	if s.err == nil {
		_, s.err = io.CopyN(&s.out, &s.in, int64(n))
	}
	if s.err != nil {
		return zeros[:]
	}
	return s.out.Bytes()[s.out.Len()-n:]
}

func (s *shortener) copyTuple(room int) {
	s.copy(1) // old or new
	for range binary.BigEndian.Uint16(s.copy(2)) {
		start := s.out.Len()
		if s.copy(1)[0] != capture.Text {
			continue
		}
		size := int(binary.BigEndian.Uint32(s.copy(4)))
		if size <= max(room, smallValueBytes) {
			s.copy(size)
			room -= size
			continue
		}
		s.out.Truncate(start)
		s.out.WriteByte(capture.Oversized)
		_, s.err = io.CopyN(io.Discard, &s.in, int64(size))
	}
}
