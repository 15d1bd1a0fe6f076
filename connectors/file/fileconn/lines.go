// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
)

const (
	// chunk is how much is read at once: large enough that the system call does not count, small enough for the cache.
	chunk = 256 << 10
	// history is how much stays in the buffer of what was read: all that a check covers.
	history = checkBlock + checkLead
	newline = '\n'
)

var bom = []byte("\xef\xbb\xbf")

// errRewritten says that the file no longer holds what was read last.
var errRewritten = errors.New("the file was cut or written anew")

// lines cuts a file into lines with one buffer. A line longer than limit is passed over without being kept, so memory stays near
// limit plus two chunks whatever the file holds.
type lines struct {
	f     io.ReaderAt
	limit int

	buf      []byte // buf[:from] is history; buf[from:to] is unread; buf[to:] is room
	from, to int
	at       int64  // offset of buf[from] in the file
	number   int64  // of the line before
	check    uint32 // of a position that ends at `at`
	written  int64  // offset behind the last byte read that is no NUL
	eof      bool
	// tail says that a last line without its end is awaited rather than cut.
	tail bool
	// passing says that the line in front, which began at start, is too long and being passed over.
	passing bool
	start   int64
}

// line is one line of the file, or a gap of NUL bytes before one. text is valid until the next call; it is nil when the line is too long.
type line struct {
	text    []byte
	tooLong bool
	// unended says that the file ends within it.
	unended bool
	place   place
}

// blank says that there is nothing to deliver.
func (l line) blank() bool { return !l.tooLong && len(bytes.TrimLeft(l.text, " \t\r\v\f")) == 0 }

// seek goes behind a position of a file, with the buffer that is there; errRewritten if the position does not stand in the file.
func (l *lines) seek(f io.ReaderAt, after position) error {
	if len(l.buf) != 2*chunk {
		l.buf = make([]byte, 2*chunk)
	}
	before := l.buf[:after.end-checkedFrom(after.end)]
	n, err := f.ReadAt(before, checkedFrom(after.end))
	if err = unlessShort(err); err != nil {
		return err
	}
	*l = lines{f: f, limit: l.limit, buf: l.buf, from: n, to: n, at: after.end, written: after.end, number: after.line, check: crc32.Checksum(before, castagnoli)}
	if n < len(before) || after.checked && after.check != l.check && !after.coversAll(f) {
		return errRewritten
	}
	return nil
}

// readTo is the offset up to which the file was read.
func (l *lines) readTo() int64 { return l.at + int64(l.to-l.from) }

// reserve is NUL bytes at the end of a file. Their text may come without a change of size or time: from a writer that maps the file, or over NFS.
type reserve struct{ start, end int64 }

func (l *lines) reserve() reserve { return reserve{l.written, l.readTo()} }

// used says that text stands at its start.
func (r reserve) used(f io.ReaderAt) bool {
	if r.start == r.end {
		return false
	}
	var first [1]byte
	n, _ := f.ReadAt(first[:], r.start)
	return n == 1 && first[0] != 0
}

// advance takes n unread bytes and carries the check on over them.
func (l *lines) advance(n int) {
	before := l.at
	l.from += n
	l.at += int64(n)
	if before^l.at >= checkBlock { // another block
		l.check, n = 0, int(l.at-checkedFrom(l.at))
	}
	l.check = crc32.Update(l.check, castagnoli, l.buf[l.from-n:l.from])
}

// next gives the next line, blank ones too; io.EOF after the last. A last line without its end counts, unless it is awaited: then io.EOF means
// for now, and again lets next look at the file once more.
func (l *lines) next() (line, error) {
	for searched := 0; !l.passing; {
		if l.from < l.to && l.buf[l.from] == 0 {
			if start := l.at; l.passGap() {
				return line{place: place{start, l.at, l.number}}, nil
			}
		}
		if i := bytes.IndexByte(l.buf[l.from+searched:l.to], newline); i >= 0 {
			if n := searched + i; !l.lateEnd(n) {
				return l.cut(n, n+1), nil
			}
			l.advance(searched + i + 1)
			searched = 0
			continue
		}
		searched = l.to - l.from
		switch {
		case searched > l.limit+len(bom)+1:
			l.passing, l.start = true, l.at
		case l.eof && (searched == 0 || l.tail):
			return line{}, io.EOF
		case l.eof:
			return l.cut(searched, searched), nil
		default:
			if err := l.fill(); err != nil {
				return line{}, err
			}
		}
	}
	return l.passOver()
}

// lateEnd says that the line of n bytes in front is only the end of one that was read before it had one.
func (l *lines) lateEnd(n int) bool {
	return (n == 0 || n == 1 && l.buf[l.from] == '\r') && l.from > 0 && l.buf[l.from-1] != newline && l.buf[l.from-1] != 0
}

// passGap takes the NUL bytes in front, which a writer leaves that goes on at its old offset in a file that was cut. began is false for the rest
// of a gap that is longer than the buffer.
func (l *lines) passGap() (began bool) {
	began = l.from == 0 || l.buf[l.from-1] != 0
	n := l.to - l.from - len(bytes.TrimLeft(l.buf[l.from:l.to], "\x00"))
	l.advance(n)
	if f, ok := l.f.(*input); ok && !f.packed() && n >= history && l.from == l.to { // the history is as true behind a hole as before it
		l.at = pastHole(f.raw, l.at)
		l.check = crc32.Checksum(l.buf[l.from-int(l.at-checkedFrom(l.at)):l.from], castagnoli)
	}
	return began
}

// ahead is the unread bytes of the buffer, for a caller that cuts lines itself. It is empty at the first line, which may have a byte order mark,
// and within a line that is passed over.
func (l *lines) ahead() []byte {
	if l.at == 0 || l.passing {
		return nil
	}
	return l.buf[l.from:l.to]
}

// cut takes a line of n bytes that ends, its end of line included, after size bytes.
func (l *lines) cut(n, size int) line {
	text := l.buf[l.from : l.from+n]
	l.number++
	out := line{place: place{l.at, l.at + int64(size), l.number}, unended: n == size}
	if l.at == 0 {
		text = bytes.TrimPrefix(text, bom)
	}
	if !out.unended {
		text = bytes.TrimSuffix(text, []byte{'\r'})
	}
	if out.tooLong = len(text) > l.limit; !out.tooLong {
		out.text = text
	}
	l.advance(size)
	return out
}

// again forgets that the file ended: it may have grown.
func (l *lines) again() { l.eof = false }

// passOver drops a line that is known to be too long.
func (l *lines) passOver() (line, error) {
	for {
		if i := bytes.IndexByte(l.buf[l.from:l.to], newline); i >= 0 {
			l.advance(i + 1)
			break
		}
		l.advance(l.to - l.from)
		if l.eof && l.tail {
			return line{}, io.EOF
		}
		if l.eof {
			break
		}
		if err := l.fill(); err != nil {
			return line{}, err
		}
	}
	l.number++
	l.passing = false
	return line{tooLong: true, unended: l.buf[l.from-1] != newline, place: place{l.start, l.at, l.number}}, nil
}

// fill reads a chunk behind what is there. The buffer grows while a line within the limit needs it.
func (l *lines) fill() error {
	if drop := l.from - history; drop > 0 {
		l.from, l.to = history, copy(l.buf, l.buf[drop:l.to])
	}
	if len(l.buf)-l.to < chunk+checkLead {
		grown := make([]byte, min(2*len(l.buf), l.limit+2*chunk))
		copy(grown, l.buf[:l.to])
		l.buf = grown
	}
	n, err := l.f.ReadAt(l.buf[l.to:l.to+chunk], l.readTo())
	if l.eof = err == io.EOF; err != nil && !l.eof {
		return err
	}
	if err := l.seam(l.buf[l.to+n:]); err != nil {
		return err
	}
	if text := bytes.TrimRight(l.buf[l.to:l.to+n], "\x00"); len(text) > 0 {
		l.written = l.readTo() + int64(len(text))
	}
	l.to += n
	if l.at == 0 && n > 0 {
		return checkEncoding(bytes.NewReader(l.buf[:l.to]))
	}
	return nil
}

// seam reads the last bytes of the buffer once more, into room: a chunk of a file that was written anew must not be joined to one of the old.
func (l *lines) seam(room []byte) error {
	had := l.buf[max(0, l.to-checkLead):l.to]
	n, err := l.f.ReadAt(room[:len(had)], l.readTo()-int64(len(had)))
	if err = unlessShort(err); err == nil && !bytes.Equal(room[:n], had) {
		return errRewritten
	}
	return err
}
