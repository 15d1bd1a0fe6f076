// SPDX-License-Identifier: Apache-2.0

package framing

import (
	"bytes"
	"encoding/binary"
	"math"
)

// maxAvroSchema is the size of the largest writer's schema that a container can have.
const maxAvroSchema = 1 << 20

// Longest returns the most bytes that the next payload may have. The schema of an Avro container is
// not subject to Limit, since no record could be read without it.
func (s *Splitter) Longest() int {
	if s.Kind == Avro && s.layout == nil {
		return max(s.Limit, maxAvroSchema)
	}
	return s.Limit
}

// nextDelimited is Next for records that follow their length as a varint. Line numbers count
// records. After an invalid length no boundary can be found, so the rest of the input is one
// truncated record.
func (s *Splitter) nextDelimited(data []byte, input Input) (int, *Record) {
	q := &s.search
	if !s.Skipping() {
		length, prefix := binary.Uvarint(data)
		switch {
		case prefix < 0 || length > math.MaxInt32:
			q.left = math.MaxInt64
		case length > uint64(s.Longest()):
			q.left = int64(prefix) + int64(length)
		case prefix > 0 && int(length) <= len(data)-prefix:
			size := prefix + int(length)
			return size, s.emitDelimited(Record{Text: data[prefix:size], Size: int64(size)})
		case input == Ended:
			return len(data), s.emitDelimited(Record{Text: data, Size: int64(len(data)), Unfinished: true, Truncated: true})
		default:
			return 0, nil
		}
	}
	n := min(q.left, int64(len(data)))
	if q.left, q.skipped = q.left-n, q.skipped+n; q.left > 0 && input != Ended {
		return int(n), nil
	}
	short := q.left > 0
	return int(n), s.emitDelimited(Record{Size: q.skipped, TooLong: !short, Unfinished: short, Truncated: short})
}

func (s *Splitter) emitDelimited(r Record) *Record {
	if s.search, s.replay = (search{}), 0; s.NeedsLayout() && r.Text != nil && !r.Truncated {
		s.layout = bytes.Clone(r.Text)
		return nil
	}
	s.line++
	r.Line = s.line
	s.record = r
	return &s.record
}
