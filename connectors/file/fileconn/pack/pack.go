// SPDX-License-Identifier: Apache-2.0

// Package pack appends to gzip and zstd files.
//
// Both formats allow a file to be a sequence of independent, checksummed members (zstd calls them
// frames). A writer that appends whole members leaves a valid file after every write, and a crash
// can damage only the last one.
package pack

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

// Format encodes and verifies members. It is not safe for concurrent use.
type Format struct {
	// Name is "gzip" or "zstd".
	Name string
	// Encode returns text as one member, which is valid until the next call.
	Encode func(text []byte) []byte

	magic string
	// verify returns the length of the intact member at the start of r, and decodes it into text.
	verify func(r *io.SectionReader, text io.Writer) (int64, error)
}

// ForPath returns the format that a file name asks for, or nil for plain text.
func ForPath(path string) *Format {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".gz", ".gzip":
		var buf bytes.Buffer
		w := gzip.NewWriter(&buf)
		return &Format{Name: "gzip", magic: "\x1f\x8b\x08", verify: verifyGzip, Encode: func(text []byte) []byte {
			buf.Reset()
			w.Reset(&buf)
			_, _ = w.Write(text) // writing to memory cannot fail
			_ = w.Close()
			return buf.Bytes()
		}}
	case ".zst", ".zstd":
		var buf []byte
		w, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true), zstd.WithWindowSize(1<<20))
		return &Format{Name: "zstd", magic: "\x28\xb5\x2f\xfd", verify: verifyZstd, Encode: func(text []byte) []byte {
			buf = w.EncodeAll(text, buf[:0])
			return buf
		}}
	}
	return nil
}

// Matches reports whether a file is empty or starts in this format.
func (f *Format) Matches(r io.ReaderAt) (bool, error) {
	head := make([]byte, len(f.magic))
	n, err := r.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return false, err
	}
	skippable := f.Name == "zstd" && head[0]&0xf0 == 0x50 && string(head[1:]) == "\x2a\x4d\x18"
	return skippable || strings.HasPrefix(f.magic, string(head[:n])), nil
}

// LastEnd returns the end offset of the last intact member within [from, size), or 0 if there is
// none. It searches backwards, so its cost depends on the last members and not on the file.
// midLine reports that the member's text lacks a final newline.
func (f *Format) LastEnd(r io.ReaderAt, from, size int64) (_ int64, midLine bool, _ error) {
	const window = 64 << 10
	buf := make([]byte, window+len(f.magic))
	for end := size; end > from; end -= window {
		start := max(from, end-window)
		part := buf[:min(size, end+int64(len(f.magic)-1))-start] // a magic number may span two windows
		if _, err := r.ReadAt(part, start); err != nil {
			return 0, false, err
		}
		for i := bytes.LastIndex(part, []byte(f.magic)); i >= 0; i = bytes.LastIndex(part[:i], []byte(f.magic)) {
			at, last := start+int64(i), lastByte('\n')
			n, err := f.verify(io.NewSectionReader(r, at, size-at), &last)
			if err == nil {
				return at + n, last != '\n', nil
			}
			if _, unreadable := errors.AsType[*fs.PathError](err); unreadable {
				return 0, false, err // an I/O error says nothing about the member
			}
		}
	}
	return 0, false, nil
}

// lastByte keeps the last byte that is written to it.
type lastByte byte

// Write implements io.Writer.
func (b *lastByte) Write(p []byte) (int, error) {
	if len(p) > 0 {
		*b = lastByte(p[len(p)-1])
	}
	return len(p), nil
}

func verifyGzip(r *io.SectionReader, text io.Writer) (int64, error) {
	buffered := bufio.NewReaderSize(r, 64<<10)
	z, err := gzip.NewReader(buffered)
	if err != nil {
		return 0, err
	}
	z.Multistream(false)
	if _, err := io.Copy(text, struct{ io.Reader }{z}); err != nil {
		return 0, err
	}
	n, err := r.Seek(0, io.SeekCurrent)
	return n - int64(buffered.Buffered()), err
}

// verifyZstd walks the block headers (RFC 8878, 3.1.1.2), because the decoder does not tell where a
// frame ends. Skippable frames that follow count as part of the member.
func verifyZstd(r *io.SectionReader, text io.Writer) (int64, error) {
	h, err := zstdHeader(r, 0)
	if err != nil {
		return 0, err
	}
	n := int64(h.HeaderSize)
	for last := false; !last; {
		var b [3]byte
		if _, err := r.ReadAt(b[:], n); err != nil {
			return 0, err
		}
		size := (int64(b[0]) | int64(b[1])<<8 | int64(b[2])<<16) >> 3
		if runLength := b[0]>>1&3 == 1; runLength {
			size = 1
		}
		n, last = n+3+size, b[0]&1 == 1
	}
	if h.HasCheckSum {
		n += 4
	}
	if n > r.Size() {
		return 0, io.ErrUnexpectedEOF
	}
	z, err := zstd.NewReader(io.NewSectionReader(r, 0, n), zstd.WithDecoderConcurrency(1))
	if err != nil {
		return 0, err
	}
	defer z.Close()
	if _, err := z.WriteTo(text); err != nil {
		return 0, err
	}
	for {
		h, err := zstdHeader(r, n)
		next := n + int64(h.HeaderSize) + int64(h.SkippableSize)
		if err != nil || !h.Skippable || next > r.Size() {
			return n, nil
		}
		n = next
	}
}

func zstdHeader(r io.ReaderAt, offset int64) (h zstd.Header, err error) {
	var b [zstd.HeaderMaxSize]byte
	n, err := r.ReadAt(b[:], offset)
	if err == nil || err == io.EOF {
		err = h.Decode(b[:n])
	}
	return h, err
}
