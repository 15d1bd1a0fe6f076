// SPDX-License-Identifier: Apache-2.0

// Package simd holds the loops over text that use vector instructions: AVX2, in Go assembly, chosen at run time.
//
// Each function does as much of the beginning of its work as it can and says how much that was: nothing, where there are no vectors. The
// caller goes on from there in portable code, so that code is complete and in use on every machine. Assembly has no bounds checks, so each
// loop checks its own: no argument makes a function touch memory outside its slices.
package simd

import "unsafe"

// Width is the bytes of one vector. Functions that read or write whole vectors stop this far before the end of a slice.
const Width = 32

// Enabled says whether vectors are used; GODEBUG=cpu.avx2=off clears it. Tests clear it to compare both ways, while nothing else runs.
var Enabled = available

// Span is where a text stands in a buffer.
type Span struct{ Begin, Size uint32 }

// Cursor is the place At in a document that ends before End and becomes the row Row.
type Cursor struct{ At, End, Row uint32 }

// SkipToPair returns a number of leading positions i at which it is not true that x[i] == a and y[i] == b. It stops at the first where it
// is, or fewer than Width before the end.
func SkipToPair(x, y []byte, a, b byte) int {
	if !Enabled {
		return 0
	}
	return skipToPair(x[:min(len(x), len(y))], y, a, b)
}

// FlipCase copies leading ASCII from src to dst, changing the case of the 26 letters from first ('a' or 'A') on, and returns its length.
func FlipCase(dst, src []byte, first byte) int {
	if !Enabled {
		return 0
	}
	return flipCase(dst, src[:min(len(src), len(dst))], first)
}

// SkipPlain returns a number of leading bytes that are plain: ASCII, and no quote, backslash or byte below 0x20.
func SkipPlain(text []byte) int {
	if !Enabled {
		return 0
	}
	return skipPlain(text)
}

// ReadQuoted moves leading cursors over the plain text in quotes that they stand at, notes it in spans at their rows, and returns their number.
func ReadQuoted(buf []byte, cursors []Cursor, spans []Span) int {
	if !Enabled {
		return 0
	}
	return readQuoted(buf, cursors, spans)
}

// ReadIntegers moves leading cursors over the JSON integers that they stand at, stores those in out at
// their rows, and returns their number. It stops at a sign, a leading zero, a fraction, an exponent or
// more than 15 digits. It ignores Cursor.End.
func ReadIntegers(buf []byte, cursors []Cursor, out []uint64) int {
	if !Enabled {
		return 0
	}
	return readIntegers(buf, cursors, out)
}

// CopySpans copies leading spans of src to dst[at:], one behind the other, and notes in offsets where each begins. It returns their number
// and where they end; up to Width bytes behind that are overwritten. It stops at a span outside src.
func CopySpans(dst, src []byte, spans []Span, offsets []int32, at int) (done, end int) {
	if !Enabled || at < 0 {
		return 0, at
	}
	return copySpans(dst, src, spans[:min(len(spans), len(offsets))], offsets, at)
}

// CopyLines copies leading lines of src to dst[at:] without their LF or CR LF and returns their number. It notes in offsets where each ends in
// dst, and in ends where its line end ends in src. It stops before a line that begins with a byte up to the blank, or has more than longest
// bytes before its LF. The rest of dst may be overwritten.
func CopyLines(dst, src []byte, offsets, ends []int32, at, longest int) int {
	if !Enabled || at < 0 {
		return 0
	}
	return copyLines(dst, src, offsets[:min(len(offsets), len(ends))], ends, at, longest)
}

// SplitObjects delimits the leading objects of a list by their braces, those in strings counted too. The first begins at from.At, none ends
// behind from.End, and a comma and at most one blank stand between them. It notes them in out with rows from from.Row on, and returns their number.
func SplitObjects(buf []byte, from Cursor, out []Cursor) int {
	if !Enabled || len(out) == 0 {
		return 0
	}
	return splitObjects(buf, out, int(from.At), int(from.End), int(from.Row))
}

// Prefetch asks for bytes to be brought into the cache, and does not wait for them.
func Prefetch(b []byte) {
	if Enabled {
		prefetch(b)
	}
}

// PrefetchSlice is Prefetch for the elements of any slice.
func PrefetchSlice[T any](s []T) {
	Prefetch(unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(s))), len(s)*int(unsafe.Sizeof(*new(T)))))
}

// PrefixChecksums sets sums[i] to the CRC-32C that continues crc over text[:ends[i]], and returns how
// many it set. It stops before an end that descends or is within eight bytes of the end of text.
func PrefixChecksums(sums []uint32, text []byte, ends []int32, crc uint32) int {
	if !Enabled {
		return 0
	}
	return prefixChecksums(sums, text, ends[:min(len(ends), len(sums))], crc)
}
