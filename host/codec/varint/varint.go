// SPDX-License-Identifier: Apache-2.0

// Package varint reads the base-128 integers of Avro and Protobuf.
package varint

import (
	"encoding/binary"
	"math/bits"
)

// The negative offsets that Read returns.
const (
	Truncated = -1 // the data ends inside the integer
	Overlong  = -2 // it exceeds 64 bits
)

// Read returns the integer at data[i] and the offset after it, or a negative offset. It may load up
// to seven bytes from the spare capacity of data, which do not affect the result.
func Read(data []byte, i int) (v uint64, next int) {
	if i+8 <= cap(data) {
		// The first byte with a clear high bit is the last. Keep the bytes up to it, and close the gaps
		// between their groups of seven bits.
		w := binary.LittleEndian.Uint64(data[i : i+8])
		if last := ^w & 0x8080808080808080; last != 0 {
			if next = i + bits.TrailingZeros64(last)>>3 + 1; next > len(data) {
				return 0, Truncated
			}
			w &= last ^ (last - 1)
			w = w&0x007f007f007f007f | w&0x7f007f007f007f00>>1
			w = w&0x00003fff00003fff | w&0x3fff00003fff0000>>2
			return w&0x000000000fffffff | w&0x0fffffff00000000>>4, next
		}
	}
	v, n := binary.Uvarint(data[i:])
	switch {
	case n == 0:
		return 0, Truncated
	case n < 0:
		return 0, Overlong
	}
	return v, i + n
}

// Signed undoes the zigzag encoding of a signed integer.
func Signed(v uint64) int64 { return int64(v>>1) ^ -int64(v&1) }
