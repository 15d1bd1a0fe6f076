// SPDX-License-Identifier: Apache-2.0

package simd

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/nervix-go/nervix/test/kit/require"
)

// fenced gives a page behind which every access ends the process.
func fenced(t *testing.T) []byte {
	page := os.Getpagesize()
	b, err := syscall.Mmap(-1, 0, 2*page, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	require.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Munmap(b) })
	require.NoError(t, syscall.Mprotect(b[page:], syscall.PROT_NONE))
	return b[:page]
}

func plainPrefix(b []byte) (n int) {
	for n < len(b) && b[n] >= 0x20 && b[n] < 0x80 && b[n] != '"' && b[n] != '\\' {
		n++
	}
	return n
}

func TestLoopsAreRightAndStayInsideTheirSlices(t *testing.T) {
	from, to, r := fenced(t), fenced(t), rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		src, dst := from[len(from)-1-r.IntN(300):], to[len(to)-r.IntN(300):]
		for i := range src {
			if src[i] = "@AZ[`az{ \x7f"[r.IntN(10)]; r.IntN(40) == 0 {
				src[i] = []byte{'"', byte(r.Uint32())}[r.IntN(2)]
			}
		}
		if n, want := SkipPlain(src), plainPrefix(src); n > want || Enabled && n != want && n+Width <= len(src) {
			t.Fatalf("%q: %d plain bytes", src, n)
		}
		n := SkipToPair(src, src[1:], 'a', 'z')
		if bytes.Contains(src[:n+1], []byte("az")) || Enabled && n+Width < len(src) && string(src[n:n+2]) != "az" {
			t.Fatalf("%q: pair at %d", src, n)
		}
		if n := FlipCase(dst, src, 'a'); !bytes.Equal(dst[:n], bytes.ToUpper(src[:n])) {
			t.Fatalf("%q: upper is %q", src, dst[:n])
		}
		if n := FlipCase(dst, src, 'A'); !bytes.Equal(dst[:n], bytes.ToLower(src[:n])) {
			t.Fatalf("%q: lower is %q", src, dst[:n])
		}
		s, at := Span{r.Uint32N(300), r.Uint32N(100)}, r.IntN(300)
		if n, end := CopySpans(dst, src, []Span{s}, []int32{0}, at); n == 1 && !bytes.Equal(dst[at:end], src[s.Begin:][:s.Size]) {
			t.Fatalf("%q: copy of %v is %q", src, s, dst[at:end])
		}
		quote := bytes.IndexByte(src, '"')
		c, spans := []Cursor{{uint32(quote), r.Uint32N(400), r.Uint32N(2)}}, []Span{{}}
		if ReadQuoted(src, c, spans) == 1 {
			want := Span{uint32(quote + 1), uint32(plainPrefix(src[quote+1:]))}
			if spans[0] != want || c[0].At != want.Begin+want.Size+1 || c[0].At > c[0].End || src[c[0].At-1] != '"' {
				t.Fatalf("%q: %v, %v", src, c, spans)
			}
		}
	}
}

func TestCopyLines(t *testing.T) {
	from, to, r := fenced(t), fenced(t), rand.New(rand.NewPCG(3, 4))
	copied := 0
	for range 5000 {
		src, dst := from[len(from)-r.IntN(600):], to[len(to)-r.IntN(600):]
		for i := range src {
			if src[i] = "ab\xc3!{}\r "[r.IntN(8)]; r.IntN(50) == 0 {
				src[i] = '\n'
			}
		}
		offsets, ends, at, begin, longest := make([]int32, r.IntN(6)), make([]int32, 4), r.Int32N(20), int32(0), r.IntN(300)
		for i := range CopyLines(dst, src, offsets, ends, int(at), longest) {
			line, _, whole := bytes.Cut(src[begin:], []byte("\n"))
			begin += int32(len(line) + 1)
			if !whole || line[0] <= ' ' || len(line) > longest || ends[i] != begin || !bytes.Equal(dst[at:offsets[i]], bytes.TrimSuffix(line, []byte("\r"))) {
				t.Fatalf("line %d of %q is %q", i, src, dst[at:offsets[i]])
			}
			at, copied = offsets[i], copied+1
		}
	}
	if Enabled && copied < 1000 {
		t.Errorf("only %d lines were copied", copied)
	}
}

func TestSplitObjects(t *testing.T) {
	page, r, found := fenced(t), rand.New(rand.NewPCG(5, 6)), 0
	for range 2000 {
		src, out, end := page[len(page)-r.IntN(400):], make([]Cursor, r.IntN(9)), r.Uint32N(500)
		var want []Cursor
		for at := 0; at < len(src); at += copy(src[at:], ", "[:1+r.IntN(2)]) {
			n := copy(src[at:], "{"+string(bytes.Repeat([]byte("a{{|},{}}"), r.IntN(9)))+"}")
			want, at = append(want, Cursor{uint32(at), uint32(at + n), uint32(7 + len(want))}), at+n
		}
		for i := range SplitObjects(src, Cursor{0, end, 7}, out) {
			if found++; out[i] != want[i] || out[i].End > end {
				t.Fatalf("%q up to %d: %v", src, end, out)
			}
		}
	}
	if Enabled && found < 2000 {
		t.Errorf("only %d objects were found", found)
	}
}

func TestPrefixChecksums(t *testing.T) {
	page, r, table := fenced(t), rand.New(rand.NewPCG(3, 4)), crc32.MakeTable(crc32.Castagnoli)
	for i := range page {
		page[i] = byte(r.Uint32())
	}
	for range 2000 {
		text, crc, ends, want := page[len(page)-r.IntN(200):], r.Uint32(), []int32{}, 0
		for end := r.IntN(3); end < len(text)+20; end += r.IntN(30) {
			if ends = append(ends, int32(end)); end <= len(text)-8 {
				want++
			}
		}
		sums := make([]uint32, len(ends))
		n := PrefixChecksums(sums, text, ends, crc)
		if Enabled && n != want {
			t.Fatalf("%d of %v in %d bytes", n, ends, len(text))
		}
		for i, sum := range sums[:n] {
			if sum != crc32.Update(crc, table, text[:ends[i]]) {
				t.Fatalf("wrong checksum of %d bytes", ends[i])
			}
		}
	}
}

func TestReadIntegers(t *testing.T) {
	page, r := fenced(t), rand.New(rand.NewPCG(1, 2))
	usual := regexp.MustCompile(`^(0|[1-9][0-9]{0,14})[^0-9.eE]`)
	for range 20_000 {
		buf, digits := page[len(page)-r.IntN(40):], 1+r.IntN(30)
		for i := range buf {
			if buf[i] = byte('0' + r.IntN(10)); r.IntN(digits) == 0 {
				buf[i] = ",}/:.eE- \xb0"[r.IntN(10)]
			}
		}
		at, out := r.IntN(len(buf)+2), []uint64{7, 7}
		c := []Cursor{{At: uint32(at), Row: r.Uint32N(3)}}
		want, wantOut, wantAt := 0, []uint64{7, 7}, at
		if m := usual.FindSubmatch(buf[min(at, len(buf)):]); m != nil && Enabled && at+16 <= len(buf) && c[0].Row < 2 {
			wantOut[c[0].Row], _ = strconv.ParseUint(string(m[1]), 10, 64)
			want, wantAt = 1, at+len(m[1])
		}
		if n := ReadIntegers(buf, c, out); n != want || !slices.Equal(out, wantOut) || int(c[0].At) != wantAt {
			t.Fatalf("%q at %d: %d values %v, cursor %v", buf, at, n, out, c)
		}
	}
}
