// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/internal/simd"
)

const (
	// chunk is the read size: large enough to amortize the system call, small enough for the cache.
	chunk = 256 << 10
	// history is how many consumed bytes stay buffered, which covers a position's checksum.
	history = checkBlock + checkLead
	newline = '\n'
)

var bom = []byte("\xef\xbb\xbf")

// errRewritten reports that the file no longer contains what was last read from it.
var errRewritten = errors.New("the file was truncated or overwritten")

// lines splits a file into records using one buffer. An oversized record is skipped without being
// kept, so memory stays near the limit plus two chunks for any content.
type lines struct {
	f     io.ReaderAt
	split framing.Splitter

	buf      []byte // buf[:from] is history, buf[from:to] is unread, buf[to:] is free
	from, to int
	at       int64  // file offset of buf[from]
	check    uint32 // checksum of a position that ends at `at`
	written  int64  // offset after the last byte read that is not NUL
	eof      bool
	// tail makes next wait for the rest of an unfinished last record instead of returning it.
	tail bool
	// irregular is the offset of the last record that was not an ordinary line.
	irregular int64
	// sums is the result of advanceLines.
	sums []uint32
}

// line is one record of the file, or a gap of NUL bytes. text is valid until the next call.
type line struct {
	text    []byte
	tooLong bool
	unended bool // the file ends inside the record
	// truncated is unended for a binary record, whose text is then no payload.
	truncated bool
	// continued is framing.Record.Continued.
	continued bool
	// content is false if there is nothing to deliver.
	content bool
	first   int64 // number of its first line; place has that of its last
	place   place
}

// blank reports whether there is nothing to deliver.
func (l line) blank() bool { return !l.content }

// seek moves to just after a position, reusing the buffer. It returns errRewritten if the file does
// not match the position.
func (l *lines) seek(f io.ReaderAt, after position) error {
	if len(l.buf) != 2*chunk {
		l.buf = make([]byte, 2*chunk)
	}
	before := l.buf[:after.end-checkedFrom(after.end)]
	n, err := f.ReadAt(before, checkedFrom(after.end))
	if err = unlessShort(err); err != nil {
		return err
	}
	*l = lines{
		f: f, split: l.split, buf: l.buf, from: n, to: n,
		at: after.end, written: after.end, irregular: after.end, check: crc32.Checksum(before, castagnoli),
	}
	l.resume(after.line)
	if n < len(before) || after.checked && after.check != l.check && !after.coversAll(f) {
		return errRewritten
	}
	return nil
}

// readTo is the offset up to which the file was read.
func (l *lines) readTo() int64 { return l.at + int64(l.to-l.from) }

// reserve is a run of NUL bytes at the end of a file. With mmap or NFS, text can replace it without
// a change of size or modification time.
type reserve struct{ start, end int64 }

func (l *lines) reserve() reserve { return reserve{l.written, l.readTo()} }

// used reports whether text has replaced the start of the run.
func (r reserve) used(f io.ReaderAt) bool {
	if r.start == r.end {
		return false
	}
	var first [1]byte
	n, _ := f.ReadAt(first[:], r.start)
	return n == 1 && first[0] != 0
}

// advance consumes n bytes and updates the checksum.
func (l *lines) advance(n int) {
	before := l.at
	l.from += n
	l.at += int64(n)
	if before^l.at >= checkBlock { // another block
		l.check, n = 0, int(l.at-checkedFrom(l.at))
	}
	l.check = crc32.Update(l.check, castagnoli, l.buf[l.from-n:l.from])
}

// advanceLines consumes the lines that end at the given distances, and returns the checksum after each.
// The result is valid until the next call.
func (l *lines) advanceLines(ends []int32) []uint32 {
	l.sums = slices.Grow(l.sums[:0], len(ends))[:len(ends)]
	var relative [256]int32
	for i, done := 0, int32(0); i < len(ends); {
		// Within a block, each checksum continues the one before.
		n, room := 0, int32(checkBlock-l.at&(checkBlock-1))
		for ; simd.Enabled && n < len(relative) && i+n < len(ends) && ends[i+n]-done < room; n++ {
			relative[n] = ends[i+n] - done
		}
		if n = simd.PrefixChecksums(l.sums[i:], l.buf[l.from:], relative[:n], l.check); n > 0 {
			size := relative[n-1]
			l.from, l.at, l.check = l.from+int(size), l.at+int64(size), l.sums[i+n-1]
		} else {
			l.advance(int(ends[i] - done))
			l.sums[i], n = l.check, 1
		}
		i += n
		done = ends[i-1]
	}
	return l.sums
}

// resume aligns the splitter after bytes were consumed without it.
func (l *lines) resume(line int64) {
	var previous byte
	if l.from > 0 {
		previous = l.buf[l.from-1]
	}
	l.split.Resume(line, previous)
}

// next returns the next record, blank or not, or io.EOF. After a call of again, it reads whatever
// has been appended since.
func (l *lines) next() (line, error) {
	for {
		if l.from < l.to && l.buf[l.from] == 0 && !l.split.Skipping() && !l.split.Kind.Binary() {
			start := l.at
			began := l.passGap()
			if l.resume(l.split.Line()); began {
				return line{place: place{start, l.at, l.split.Line()}}, nil
			}
		}
		input := framing.More
		if l.eof && l.tail {
			input = framing.Paused
		} else if l.eof {
			input = framing.Ended
		}
		size, r := l.split.Next(l.buf[l.from:l.to], input)
		switch l.advance(size); {
		case r != nil:
			at := place{l.at - r.Size, l.at, l.split.Line()}
			return line{r.Text, r.TooLong, r.Unfinished, r.Truncated, r.Continued, !r.Blank, r.Line, at}, nil
		case size > 0:
		case l.eof:
			return line{}, io.EOF
		default:
			if err := l.fill(); err != nil {
				return line{}, err
			}
		}
	}
}

// passGap consumes leading NUL bytes, which a writer leaves when it continues at its old offset in
// a truncated file. began is false for the remainder of a gap that exceeds the buffer.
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

// ahead returns unread bytes from which the caller may take ordinary lines in bulk. The caller
// copies lines before it checks them, so the result is short just after an irregular record and
// grows from there. That keeps the wasted work proportional to the useful work.
func (l *lines) ahead() []byte {
	if !l.split.AtLine() {
		l.irregular = l.at
		return nil
	}
	return l.buf[l.from:][:min(int64(l.to-l.from), 2*(l.at-l.irregular))]
}

// again clears the end-of-file state, because the file may have grown.
func (l *lines) again() { l.eof = false }

// fill appends a chunk to the buffer, which grows as long as a record within the limit needs it.
func (l *lines) fill() error {
	if drop := l.from - history; drop > 0 {
		l.from, l.to = history, copy(l.buf, l.buf[drop:l.to])
	}
	if len(l.buf)-l.to < chunk+checkLead {
		grown := make([]byte, min(2*len(l.buf), l.split.Longest()+2*chunk))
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
	if l.at == 0 && n > 0 && l.split.Kind != framing.Avro { // a container is always converted
		return checkEncoding(l.f, l.split.Kind)
	}
	return nil
}

// seam rereads the end of the buffer into room and compares, so that a chunk of an overwritten file
// is never joined to old content.
func (l *lines) seam(room []byte) error {
	had := l.buf[max(0, l.to-checkLead):l.to]
	n, err := l.f.ReadAt(room[:len(had)], l.readTo()-int64(len(had)))
	if err = unlessShort(err); err == nil && !bytes.Equal(room[:n], had) {
		return errRewritten
	}
	return err
}
