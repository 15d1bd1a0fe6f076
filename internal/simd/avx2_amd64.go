// SPDX-License-Identifier: Apache-2.0

package simd

import "golang.org/x/sys/cpu"

var available = cpu.X86.HasAVX2 && cpu.X86.HasSSE42

//go:noescape
func skipToPair(x, y []byte, a, b byte) int

//go:noescape
func flipCase(dst, src []byte, first byte) int

//go:noescape
func skipPlain(text []byte) int

//go:noescape
func readQuoted(buf []byte, cursors []Cursor, spans []Span) int

//go:noescape
func copySpans(dst, src []byte, spans []Span, offsets []int32, at int) (done, end int)

//go:noescape
func copyLines(dst, src []byte, offsets, ends []int32, at, longest int) int

//go:noescape
func prefetch(b []byte)

//go:noescape
func splitObjects(buf []byte, out []Cursor, at, end, row int) int

//go:noescape
func prefixChecksums(sums []uint32, text []byte, ends []int32, crc uint32) int

//go:noescape
func readIntegers(buf []byte, cursors []Cursor, out []uint64) int
