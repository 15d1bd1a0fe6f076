// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"encoding/binary"
	"math"
)

// runDecoder decodes definition levels or dictionary indexes, which are stored as runs; see appendLevels.
type runDecoder struct {
	rest  []byte // the runs after the current one
	width uint   // of a value, in bits

	left   int // values of the current run
	value  int32
	packed []byte // from the start of a bit-packed run to the end of the data; nil for a repeated value
	bit    uint   // the position of the next value in packed
}

// nextRun reads headers until a run has values left, and reports whether there is one.
func (d *runDecoder) nextRun() bool {
	for d.left == 0 {
		header, n := binary.Uvarint(d.rest)
		if n <= 0 || header > math.MaxUint32 || d.width > 32 {
			return false
		}
		d.rest, d.packed = d.rest[n:], nil
		count, size := int(header>>1), int(d.width+7)/8
		switch {
		case header&1 == 0 && size > len(d.rest):
			return false
		case header&1 == 0:
			d.left, d.value = count, int32(paddedWord(d.rest[:size]))
		case d.width == 0:
			d.left, d.value = 8*count, 0
		default:
			size = min(count*int(d.width), len(d.rest)) // some writers omit the padding of the last group
			d.left, d.packed, d.bit = 8*size/int(d.width), d.rest, 0
		}
		d.rest = d.rest[size:]
	}
	return true
}

// paddedWord reads up to 8 bytes as a little-endian number.
func paddedWord(b []byte) uint64 {
	var word [8]byte
	copy(word[:], b)
	return binary.LittleEndian.Uint64(word[:])
}

// skipRepeated skips n values if one run repeats the given value that often, and reports whether it did.
func (d *runDecoder) skipRepeated(value int32, n int) bool {
	if !d.nextRun() || d.packed != nil || d.value != value || d.left < n {
		return false
	}
	d.left -= n
	return true
}

// read fills out, and reports whether there were enough values and all are below limit.
func (d *runDecoder) read(out []int32, limit int) bool {
	for len(out) > 0 {
		if !d.nextRun() {
			return false
		}
		part, greatest := out[:min(len(out), d.left)], uint32(d.value)
		if d.packed != nil {
			greatest = unpackBits(part, d.packed, d.bit, d.width)
			d.bit += d.width * uint(len(part))
		} else {
			for i := range part {
				part[i] = int32(greatest)
			}
		}
		if int(greatest) >= limit {
			return false
		}
		out, d.left = out[len(part):], d.left-len(part)
	}
	return true
}

// unpackBits fills out with values of width bits that start at a bit of packed, and returns the greatest.
func unpackBits(out []int32, packed []byte, bit, width uint) (greatest uint32) {
	width &= 63
	mask := uint32(1<<width - 1)
	// One load has at least 57 useful bits, which are usually four values.
	for ; 4*width <= 57 && len(out) >= 4 && bit/8+8 <= uint(len(packed)); bit += 4 * width {
		word := binary.LittleEndian.Uint64(packed[bit/8:bit/8+8]) >> (bit % 8)
		a, b := uint32(word)&mask, uint32(word>>width)&mask
		word = word >> width >> width
		c, d := uint32(word)&mask, uint32(word>>width)&mask
		out[0], out[1], out[2], out[3] = int32(a), int32(b), int32(c), int32(d)
		greatest = max(greatest, max(a, b, max(c, d)))
		out = out[4:]
	}
	for i := range out {
		var word uint64
		if rest := packed[bit/8:]; len(rest) >= 8 {
			word = binary.LittleEndian.Uint64(rest)
		} else {
			word = paddedWord(rest)
		}
		value := uint32(word>>(bit%8)) & mask
		out[i], greatest = int32(value), max(greatest, value)
		bit += width
	}
	return greatest
}
