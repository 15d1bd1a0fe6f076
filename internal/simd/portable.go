// SPDX-License-Identifier: Apache-2.0

//go:build !amd64

package simd

const available = false

func skipToPair(x, y []byte, a, b byte) int { return 0 }

func flipCase(dst, src []byte, first byte) int { return 0 }

func skipPlain(text []byte) int { return 0 }

func readQuoted(buf []byte, cursors []Cursor, spans []Span) int { return 0 }

func copySpans(dst, src []byte, spans []Span, offsets []int32, at int) (done, end int) { return 0, at }

func copyLines(dst, src []byte, offsets, ends []int32, at, longest int) int { return 0 }

func prefetch([]byte) {}

func splitObjects(_ []byte, _ []Cursor, _, _, _ int) int { return 0 }

func prefixChecksums(sums []uint32, text []byte, ends []int32, crc uint32) int { return 0 }

func readIntegers(buf []byte, cursors []Cursor, out []uint64) int { return 0 }
