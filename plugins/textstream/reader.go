// SPDX-License-Identifier: Apache-2.0

package textstream

import (
	"bufio"
	"bytes"
	"compress/bzip2"
	"encoding/binary"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/nervix-go/nervix/host/codec/framing"
)

const (
	// maxZstdWindow is what the zstd command accepts by default.
	maxZstdWindow = 128 << 20
	// maxLayers bounds nested compression. Delivery services often compress compressed records.
	maxLayers = 3
	readBytes = 64 << 10
)

// NewReader returns the content of r as UTF-8, decompressed and transcoded as needed. A byte order
// mark is kept. Detection happens in the first Read, which fails with ErrUnsupported for a known
// format that cannot be read. Truncated input fails with io.ErrUnexpectedEOF. The reader starts no
// goroutine and needs no closing.
func NewReader(r io.Reader) io.Reader { return &Reader{from: r} }

// NewReaderFor is NewReader for a stream with a known framing. See DetectFor.
func NewReaderFor(r io.Reader, kind framing.Kind) io.Reader { return &Reader{from: r, kind: kind} }

// Reader decodes a stream as described at NewReader.
type Reader struct {
	from   io.Reader
	kind   framing.Kind
	depth  int    // number of enclosing compression layers
	format Format // empty until detected
	err    error

	// The stored bytes pass through source (only under NewReaderAt), head and in, in that order.
	source counter
	head   bytes.Reader
	in     *bufio.Reader // nil if there is nothing to decode
	out    int64         // offset in the decoded stream
}

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (n int, err error) {
	if r.format == "" {
		r.err = r.detect()
	}
	if r.err == nil {
		n, r.err = r.from.Read(p)
		r.out += int64(n)
	}
	if r.err != nil && r.err != io.EOF && r.format.Compressed() {
		return n, fmt.Errorf("%s: %w", r.format, r.err)
	}
	return n, r.err
}

func (r *Reader) detect() (err error) {
	head, rest := peek(r.from, r.kind)
	r.head.Reset(head)
	r.from = io.MultiReader(&r.head, rest)
	r.format, err = DetectFor(head, r.kind)
	if r.format == parquet && r.depth > 0 { // Parquet needs random access
		return fmt.Errorf("the input is %s; %w: decompress it first", parquet, ErrUnsupported)
	}
	if err != nil || r.format == UTF8 || len(head) == 0 {
		return err
	}
	if r.format.Compressed() && r.depth == maxLayers {
		return fmt.Errorf("the input is compressed more than %d times; %w", maxLayers, ErrUnsupported)
	}
	return r.start()
}

// start puts the decoder of r.format in front of r.from.
func (r *Reader) start() (err error) {
	in := bufio.NewReaderSize(r.from, readBytes)
	switch r.in = in; r.format {
	case Gzip:
		m := &gzipMembers{in: in}
		r.from, err = m, m.next()
	case Zstd:
		r.from, err = zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
	case Bzip2:
		r.from = bzip2.NewReader(in)
	case LZ4:
		r.from = lz4.NewReader(in)
	case XZ:
		r.from, err = newXZReader(in)
	case UTF16LE:
		r.from = &transcoder{in: in, width: 2, order: binary.LittleEndian}
	case UTF16BE:
		r.from = &transcoder{in: in, width: 2, order: binary.BigEndian}
	case UTF32LE:
		r.from = &transcoder{in: in, width: 4, order: binary.LittleEndian}
	case UTF32BE:
		r.from = &transcoder{in: in, width: 4, order: binary.BigEndian}
	case Avro:
		r.from = newAvroReader(in)
	case CRLines:
		r.from = &crLines{in: in}
	}
	if r.format.Compressed() {
		r.from = &Reader{from: r.from, kind: r.kind, depth: r.depth + 1}
	}
	return err
}

// peek reads enough of r to detect its format. It stops early at a newline, so that a short first
// line on an interactive pipe is not delayed.
func peek(r io.Reader, kind framing.Kind) (head []byte, rest io.Reader) {
	head = make([]byte, 0, HeadBytes)
	for undecided(head, kind) {
		n, err := r.Read(head[len(head):cap(head)])
		if head = head[:len(head)+n]; err != nil {
			return head, failedReader{err}
		}
	}
	return head, r
}

// undecided reports whether Detect needs more of a stream that starts with head.
func undecided(head []byte, kind framing.Kind) bool {
	const longestMagic = 16
	if len(head) < HeadBytes && len(head) >= 4 && string(head[1:4]) == skippableMagic {
		return len(afterSkippableFrames(head)) <= len(lz4Magic)
	}
	if len(head) == HeadBytes || bytes.IndexByte(head, '\n') >= 0 {
		return false
	}
	if kind.Binary() {
		return len(head) < longestMagic
	}
	// The magic number of a tar archive follows a file name that is padded with NUL bytes.
	format, _ := DetectFor(head, kind)
	return len(head) < longestMagic || format == UTF8 && (kind.IsCSV() || bytes.IndexByte(head, 0) >= 0)
}

type failedReader struct{ err error }

// Read implements io.Reader.
func (f failedReader) Read([]byte) (int, error) { return 0, f.err }

// gzipMembers reads concatenated gzip members. Like the gzip command, it ignores zero padding.
type gzipMembers struct {
	in     *bufio.Reader
	member gzip.Reader
	ended  bool
}

// Read implements io.Reader. It returns the end of one member without waiting for the next.
func (m *gzipMembers) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if m.ended {
			if err := m.next(); err != nil {
				return 0, err
			}
		}
		n, err = m.member.Read(p)
		if m.ended = err == io.EOF; m.ended {
			err = nil
		}
	}
	return n, err
}

func (m *gzipMembers) next() (err error) {
	for b := byte(0); b == 0; {
		if b, err = m.in.ReadByte(); err != nil {
			return err
		}
	}
	_ = m.in.UnreadByte() // cannot fail after ReadByte
	if err = m.member.Reset(m.in); err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	m.member.Multistream(false)
	return err
}

// transcoder converts UTF-16 or UTF-32 to UTF-8. An invalid code unit becomes the byte 0xFF rather
// than U+FFFD, so the codec rejects that record instead of accepting altered text.
type transcoder struct {
	in    *bufio.Reader
	width int // bytes per code unit
	order binary.ByteOrder
	out   bytes.Buffer
}

// Read implements io.Reader.
func (t *transcoder) Read(p []byte) (int, error) {
	for need := t.width; t.out.Len() == 0; need = 4 {
		units, err := t.in.Peek(max(need, t.in.Buffered()))
		if err == io.EOF && len(units) > 0 {
			err = fmt.Errorf("the text ends inside a UTF-%d character: %w", 8*t.width, io.ErrUnexpectedEOF)
		}
		if err != nil {
			return 0, err
		}
		_, _ = t.in.Discard(t.convert(units)) // they are buffered
	}
	return t.out.Read(p)
}

// convert buffers the complete characters in units and returns the number of bytes consumed.
func (t *transcoder) convert(units []byte) (n int) {
	for ; n+t.width <= len(units); n += t.width {
		r := rune(t.order.Uint16(units[n:]))
		if t.width == 4 {
			r = rune(t.order.Uint32(units[n:]))
		} else if r >= 0xd800 && r < 0xdc00 {
			if n+4 > len(units) {
				break
			}
			if pair := utf16.DecodeRune(r, rune(t.order.Uint16(units[n+2:]))); pair != utf8.RuneError {
				r, n = pair, n+2
			}
		}
		if utf8.ValidRune(r) {
			t.out.WriteRune(r)
		} else {
			t.out.WriteByte(0xff)
		}
	}
	return n
}

// crLines replaces each CR or CRLF with LF.
type crLines struct {
	in      io.Reader
	afterCR bool
}

// Read implements io.Reader.
func (c *crLines) Read(p []byte) (n int, err error) {
	out := p[:0]
	for len(out) == 0 && err == nil && len(p) > 0 {
		n, err = c.in.Read(p)
		for _, b := range p[:n] {
			if b == '\r' {
				out = append(out, '\n')
			} else if b != '\n' || !c.afterCR {
				out = append(out, b)
			}
			c.afterCR = b == '\r'
		}
	}
	return len(out), err
}
