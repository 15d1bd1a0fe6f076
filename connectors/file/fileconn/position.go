// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
)

// place is where a line stands: its number and its bytes start..end, its end of line included. The zero place is before the first line.
type place struct{ start, end, line int64 }

// position is that of one delivery: its place, bound to what stands before the end of it.
//
//	0  i64 start   8  i64 end   16  i64 line   24  u32 check   28  u32 partition
type position struct {
	place
	// check is the CRC-32C of the bytes checkedFrom(end)..end. checked is false before the first line, and in a stored position of 24 bytes.
	check   uint32
	checked bool
	// partition is the number of the file within a pattern, else 0.
	partition uint32
}

const (
	uncheckedBytes = 24
	positionBytes  = 32
)

// A check covers the block that the position lies in, up to the position, and a lead before that block. So from one line to the next it is carried
// on over the bytes of that line alone, and still never covers less than the lead.
const (
	checkBlock = 16 << 10
	checkLead  = 4 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checkedFrom(end int64) int64 { return max(0, end&^(checkBlock-1)-checkLead) }

func (p *position) put(b *[positionBytes]byte) []byte {
	binary.LittleEndian.PutUint64(b[0:], uint64(p.start))
	binary.LittleEndian.PutUint64(b[8:], uint64(p.end))
	binary.LittleEndian.PutUint64(b[16:], uint64(p.line))
	binary.LittleEndian.PutUint32(b[24:], p.check)
	binary.LittleEndian.PutUint32(b[28:], p.partition)
	return b[:]
}

// parsePosition gives the zero position for bytes that are none.
func parsePosition(b []byte) (p position, ok bool) {
	if len(b) != positionBytes && len(b) != uncheckedBytes {
		return p, false
	}
	number := func(at int) int64 { return int64(binary.LittleEndian.Uint64(b[at:])) }
	p.place = place{number(0), number(8), number(16)}
	if p.start < 0 || p.end <= p.start || p.line < 1 {
		return position{}, false
	}
	if p.checked = len(b) == positionBytes; p.checked {
		p.check, p.partition = binary.LittleEndian.Uint32(b[24:]), binary.LittleEndian.Uint32(b[28:])
	}
	return p, true
}

// standsIn says whether the file has before the position what it had when the position was made. Without a check, all that can be asked is that
// a line begins or ends where one did.
func (p *position) standsIn(f io.ReaderAt) (bool, error) {
	if p.end == 0 {
		return true, nil
	}
	before := make([]byte, p.end-checkedFrom(p.end))
	if n, err := f.ReadAt(before, checkedFrom(p.end)); n < len(before) {
		return false, unlessShort(err)
	}
	if p.checked {
		return crc32.Checksum(before, castagnoli) == p.check || p.coversAll(f), nil
	}
	if p.start == 0 || before[len(before)-1] == newline {
		return true, nil
	}
	_, err := f.ReadAt(before[:1], p.start-1)
	return err == nil && before[0] == newline, unlessShort(err)
}

// coversAll says whether it is the position of exactly this file as one payload. The check of that is the complement of the CRC-32C of all bytes.
func (p *position) coversAll(f io.ReaderAt) bool {
	if p.start != 0 || p.line != 1 {
		return false
	}
	sum := crc32.New(castagnoli)
	n, err := io.Copy(sum, io.NewSectionReader(f, 0, p.end+1))
	return err == nil && n == p.end && ^sum.Sum32() == p.check
}

// unlessShort drops the error of a read that the file is too short for.
func unlessShort(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	return err
}
