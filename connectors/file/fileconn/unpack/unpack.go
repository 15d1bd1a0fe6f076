// SPDX-License-Identifier: Apache-2.0

// Package unpack reads what a gzip or zstd file holds at any offset, in bounded memory and without a copy on disk. Going forward costs the
// bytes that are passed; going further back than a window begins again at the start.
package unpack

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	// window is how much a stream keeps at least of what it has unpacked; it keeps twice that at most.
	window = 4 << 20
	// headBytes are kept for good: a file is recognized by them again and again.
	headBytes = 1 << 10
	// maxZstdWindow is what the zstd command accepts by default.
	maxZstdWindow = 128 << 20

	gzipMagic = "\x1f\x8b"
	zstdMagic = "\x28\xb5\x2f\xfd"
	// skippableMagic begins what pzstd writes.
	skippableMagic = "\x50\x2a\x4d\x18"
)

// PlainName is a name without its .gz or .zst; packed says that it had one.
func PlainName(name string) (plain string, packed bool) {
	if end := filepath.Ext(name); strings.EqualFold(end, ".gz") || strings.EqualFold(end, ".zst") {
		return strings.TrimSuffix(name, end), true
	}
	return name, false
}

// Recognizes says whether a file begins like a compressed one, as far as it has bytes.
func Recognizes(f io.ReaderAt) bool {
	return begins(f, gzipMagic) || begins(f, zstdMagic) || begins(f, skippableMagic)
}

func begins(f io.ReaderAt, magic string) bool {
	head := make([]byte, len(magic))
	n, _ := f.ReadAt(head, 0) // the error comes again when the file is read
	return string(head[:n]) == magic[:n]
}

// Reader is the content of a compressed file that does not change. It is for one goroutine at a time, and needs no closing.
type Reader struct {
	// Interrupted, unless nil, is asked between steps of at most 4 MiB. Its error ends a read, and is no damage.
	Interrupted func() error

	from io.ReaderAt
	head []byte
	// Lines that are read once more have a stream of their own, so that they do not cost the one in front its place.
	front, back *stream
	size        int64
	damage      error
}

// New reads from a file that stays the caller's. Its first bytes tell the format.
func New(from io.ReaderAt) *Reader { return &Reader{from: from, size: math.MaxInt64} }

// Size is the length of the content in bytes. Unless that is below 1 KiB, it is math.MaxInt64 until the end was met.
func (r *Reader) Size() int64 {
	_, _ = r.ReadAt(make([]byte, headBytes), 0) // the error comes again when the content is read
	return r.size
}

// Damage says why the content ends early, once that end was met; else nil.
func (r *Reader) Damage() error { return r.damage }

// Rest gives up the memory and the place of the streams.
func (r *Reader) Rest() { r.front, r.back = nil, nil }

// ReadAt implements io.ReaderAt. The content of a damaged file ends at the damage.
func (r *Reader) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < int64(len(r.head)) {
		n = copy(p, r.head[offset:])
	}
	for n < len(p) {
		at := offset + int64(n)
		if at >= r.size {
			return n, io.EOF
		}
		if s := r.streamBefore(at); at < s.end() {
			n += copy(p[n:], s.kept[at-s.start:])
		} else if err := r.advance(s); err != nil {
			r.Rest()
			return n, err
		}
	}
	return n, nil
}

func (r *Reader) streamBefore(offset int64) *stream {
	if r.front == nil {
		r.front = &stream{}
	}
	if r.front.start <= offset {
		return r.front
	}
	if r.back == nil || r.back.start > offset {
		r.back = &stream{}
	}
	return r.back
}

// advance unpacks some more. Its errors are those of the file system and of Interrupted.
func (r *Reader) advance(s *stream) error {
	if r.Interrupted != nil {
		if err := r.Interrupted(); err != nil {
			return err
		}
	}
	err := s.read(r.from)
	if s.start == 0 && len(r.head) < min(len(s.kept), headBytes) {
		r.head = slices.Clone(s.kept[:min(len(s.kept), headBytes)])
	}
	if _, system := errors.AsType[*fs.PathError](err); err == nil || system {
		return err
	}
	if r.size, s.decoder = s.end(), nil; err != io.EOF {
		r.damage = fmt.Errorf("it cannot be unpacked beyond byte %d of its content (%w); test it with gzip -t or zstd -t, and put a whole copy in its place", r.size, err)
	}
	return nil
}

// stream is one pass over the content.
type stream struct {
	decoder io.Reader
	start   int64 // offset of kept
	kept    []byte
}

func (s *stream) end() int64 { return s.start + int64(len(s.kept)) }

func (s *stream) read(from io.ReaderAt) (err error) {
	if s.decoder == nil {
		if s.decoder, err = newDecoder(from); err != nil {
			return err
		}
	}
	if len(s.kept) >= 2*window {
		s.start, s.kept = s.start+window, s.kept[:copy(s.kept, s.kept[window:])]
	} else if len(s.kept) == cap(s.kept) {
		s.kept = append(make([]byte, 0, max(2*len(s.kept), 4*headBytes)), s.kept...)
	}
	n, err := s.decoder.Read(s.kept[len(s.kept):cap(s.kept)])
	s.kept = s.kept[:len(s.kept)+n]
	return err
}

func newDecoder(from io.ReaderAt) (io.Reader, error) {
	packed := bufio.NewReaderSize(io.NewSectionReader(from, 0, math.MaxInt64), 64<<10)
	if begins(from, gzipMagic) {
		z, err := gzip.NewReader(packed)
		return members{z, packed}, err
	}
	// Without concurrency the decoder starts no goroutine.
	return zstd.NewReader(packed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxZstdWindow))
}

// members reads the members of a gzip file. Zeros behind one are padding to a block size, as for the gzip command.
type members struct {
	one    *gzip.Reader
	packed *bufio.Reader
}

// Read implements io.Reader.
func (m members) Read(p []byte) (int, error) {
	m.one.Multistream(false)
	n, err := m.one.Read(p)
	if err != io.EOF {
		return n, err
	}
	for {
		next, err := m.packed.Peek(1)
		if err != nil {
			return n, err
		}
		if next[0] != 0 {
			if err = m.one.Reset(m.packed); err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return n, err
		}
		_, _ = m.packed.Discard(1) // it is buffered
	}
}
