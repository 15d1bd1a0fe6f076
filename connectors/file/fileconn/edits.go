// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"bytes"
	"io"
	"slices"

	"github.com/nervix-go/nervix/plugins/fileroot"
)

// A position verifies only the bytes near it, so it still applies after an earlier edit that keeps the
// length. To report such an edit, the identity of a file has a checksum of its body: the bytes that
// preceded the range of the last position's checksum when the file was opened.

// maxBodyBytes bounds the bytes that are checksummed when a file is opened or a glob is scanned.
const maxBodyBytes = 32 << 20

const (
	editedGap   = "%s: the file was edited before line %d and is not read again; " + fileroot.RewrittenGap
	replacedWhy = "the file was replaced by an edited copy"
)

// checksumBody returns the body of f, up to limit bytes, and whether the known body was delivered and
// has changed since. position is the offset up to which f was delivered. If f cannot be compared,
// known is returned; reading the file then reports any error.
func checksumBody(f *input, known rawPrefix, position, limit int64) (body rawPrefix, edited bool) {
	if f.packed() {
		return rawPrefix{}, false
	}
	info, err := f.Stat()
	if err != nil || known.Size > limit {
		return known, false
	}
	size := min(checkedFrom(info.Size()), limit)
	if size == 0 && known.Size == 0 {
		return known, false
	}
	if _, err := io.Copy(&body, io.NewSectionReader(f, 0, known.Size)); err != nil {
		return known, false
	}
	edited = body != known && position >= known.Size
	if size <= body.Size || startsLike(io.NewSectionReader(f, size-1, 1), []byte{0}) {
		return body, edited // a writer may still fill trailing NUL bytes
	}
	_, _ = io.Copy(&body, io.NewSectionReader(f, body.Size, size-body.Size)) // a shorter body is valid too
	return body, edited
}

// checkBody sets the body of the file in which a source begins, and reports an edit of the stored one.
func (s *single) checkBody(b *beginning, storedIdentity []byte) {
	var stored identity
	if b.at.end > 0 {
		stored, _ = parseIdentity(storedIdentity) // the position applies, so it is valid
	}
	body, edited := checksumBody(b.file, stored.body, b.at.end, maxBodyBytes)
	if edited {
		b.gaps.add(editedGap, s.path, b.at.line)
	}
	if body.Size > 0 && b.id.hashed < hashedBytes { // it was small when it was first read
		if grown, err := identityOf(b.file, hashedBytes); err == nil {
			b.id = grown
		}
	}
	b.id.body = body
}

// checkBody returns the body of a member's file, and reports an edit. A followed file that has grown is
// not checked, because that would read it at every poll.
func (s *scan) checkBody(m *member, f *input, now stamp, sameInode bool) rawPrefix {
	if s.whole || sameInode && m.seen.valid && (now == m.seen || now.size != m.seen.size) {
		return m.id.body
	}
	body, edited := checksumBody(f, m.id.body, m.last.end, maxBodyBytes-s.checksummed)
	if edited {
		s.gaps.add(editedGap, m.path, m.last.line)
	}
	s.checksummed += body.Size
	return body
}

// editedInPlace reports whether a followed file was written without growing, and its body has changed.
func (t *tail) editedInPlace(f *input, now stamp) bool {
	before := t.idle
	t.idle = now
	if now == before || before.valid && now.size != before.size {
		return false
	}
	_, edited := checksumBody(f, t.id.body, t.last, t.id.body.Size)
	return edited
}

// hasEditedCopy reports whether old was deleted, and the file that has its name repeats one of its first
// lines. That distinguishes a file that an editor has saved from a log that was begun again.
func (d folder) hasEditedCopy(old *input, name string) bool {
	if n, err := links(old.raw); err != nil || n > 0 {
		return false
	}
	f, _, err := d.open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	earlier := firstLines(old)
	return slices.ContainsFunc(firstLines(f), func(line string) bool { return slices.Contains(earlier, line) })
}

// firstLines returns the lines of the first block of a file that are not blank.
func firstLines(f *input) (lines []string) {
	head := make([]byte, checkLead)
	n, _ := f.ReadAt(head, 0) // a short file has fewer lines
	for line := range bytes.Lines(head[:n]) {
		if text := bytes.TrimSpace(line); len(text) > 0 {
			lines = append(lines, string(text))
		}
	}
	return lines
}
