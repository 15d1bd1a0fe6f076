// SPDX-License-Identifier: Apache-2.0

package unpack

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"testing"
)

const gzipMagic, zstdMagic = "\x1f\x8b", "\x28\xb5\x2f\xfd"

func gzipped(text []byte) []byte {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.NoCompression)
	_, _ = z.Write(text)
	_ = z.Close()
	return b.Bytes()
}

type counted struct {
	io.ReaderAt
	bytes int
}

func (c *counted) ReadAt(p []byte, offset int64) (int, error) {
	c.bytes += len(p)
	return c.ReaderAt.ReadAt(p, offset)
}

func TestTwoReadersFarApartTakeOnePassEach(t *testing.T) {
	text, got := make([]byte, 6*window), make([]byte, 300_001)
	for at := 0; at < len(text); at += 64 {
		binary.LittleEndian.PutUint32(text[at:], uint32(at))
	}
	file := &counted{ReaderAt: bytes.NewReader(gzipped(text))}
	r := New(file)
	for front := 0; front < len(text); front += len(got) {
		for _, at := range []int{front, front / 3} {
			n, err := r.ReadAt(got, int64(at))
			if !bytes.Equal(got[:n], text[at:min(at+len(got), len(text))]) || (err == io.EOF) != (n < len(got)) {
				t.Fatalf("at %d: %d bytes, %v", at, n, err)
			}
		}
	}
	if file.bytes > 2*len(text) || cap(r.front.kept) > 2*window || r.Size() != int64(len(text)) || r.Damage() != nil {
		t.Errorf("%d bytes read, %d kept, size %d, %v", file.bytes, cap(r.front.kept), r.Size(), r.Damage())
	}
}

func FuzzSecondPassGivesTheSame(f *testing.F) {
	f.Add(gzipped(bytes.Repeat([]byte("line\n"), 300)))
	f.Add([]byte(zstdMagic + "\x20\x02\x11\x00\x00a\n"))
	f.Fuzz(func(t *testing.T, file []byte) {
		r := New(bytes.NewReader(file))
		first, _ := io.ReadAll(io.NewSectionReader(r, 0, 1<<16))
		r.Rest()
		if second, err := io.ReadAll(io.NewSectionReader(r, 0, 1<<16)); err != nil || !bytes.Equal(first, second) {
			t.Fatalf("%d bytes, then %d: %v", len(first), len(second), err)
		}
	})
}

func TestZerosBehindGzipAreNoDamage(t *testing.T) {
	two := string(gzipped([]byte("a"))) + string(gzipped([]byte("b")))
	for behind, sound := range map[string]bool{"": true, "\x00": true, string(make([]byte, 512)): true, "\x00x": false, gzipMagic: false} {
		r := New(bytes.NewReader([]byte(two + behind)))
		if got, _ := io.ReadAll(io.NewSectionReader(r, 0, 9)); string(got) != "ab" || (r.Damage() == nil) != sound {
			t.Errorf("before %q: %q, %v", behind, got, r.Damage())
		}
	}
}

func TestInterruptionIsNoDamage(t *testing.T) {
	file := &counted{ReaderAt: bytes.NewReader(gzipped(make([]byte, window)))}
	r := New(file)
	r.Interrupted = func() error {
		if file.bytes > 0 {
			return io.ErrClosedPipe
		}
		return nil
	}
	if _, err := r.ReadAt(make([]byte, 1), window-1); err != io.ErrClosedPipe || file.bytes > window/2 || r.Damage() != nil {
		t.Errorf("%v after %d bytes, damage %v", err, file.bytes, r.Damage())
	}
}
