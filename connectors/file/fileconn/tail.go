// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// How a followed file is watched.
const (
	// pollEvery is the pause between two looks at a file that does not grow.
	pollEvery = 50 * time.Millisecond
	// lateFor is how long a renamed file must not have grown before it counts as complete although somebody may still write it.
	lateFor = 2 * time.Second
)

// tail watches a followed file: whether it grew, and whether the path still names it.
type tail struct {
	folder
	now  func() vtime.Mono
	wait func(context.Context, time.Duration) error
	// unwritten says that nobody has the file open for writing.
	unwritten func(*os.File) bool

	id    identity
	head  []byte // what the file begins with, of its first 1 KiB as much as it had
	last  int64  // end of the last line that was delivered
	safe  int64  // end of the last line that is settled and durable
	since int64  // when the file was opened, ns of UTC
	// searched is the state of the empty file in which copies of it were last looked for.
	searched stamp
	// idle is the state in which the file was last seen with all its records acknowledged.
	idle    stamp
	absence absence
	// absent is why the path cannot be read, or ""; reported is what the host was last told.
	absent, reported string

	// renamed says that the path named another file at the last look; since then, or since it grew last, the file is quiet.
	renamed bool
	quiet   vtime.Mono
}

func (t *tail) begin(f *input, id identity, at place) error {
	t.id, t.last, t.safe, t.since = id, at.end, at.end, osclock.UTC().NS()
	return t.keepHead(f)
}

// keepHead reads how the file begins, until its first 1 KiB is known.
func (t *tail) keepHead(f *input) error {
	if len(t.head) == hashedBytes {
		return nil
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	head, err := headOf(f, min(f.size(info), hashedBytes))
	if err == nil {
		t.head = head
	}
	return unlessShort(err) // that it was cut meanwhile shows at the next look
}

// fate is what one look at a file that was read to its end says.
type fate uint8

const (
	unchanged fate = iota
	grown
	known    // grown so far that its identity can cover more of it, or edited in place
	shorter  // or written anew
	complete // renamed, and nobody writes it any more
)

// look tells what has become of the file, of which readTo bytes were read.
func (t *tail) look(f *input, readTo int64) (fate, error) {
	mine, err := f.Stat()
	if err != nil {
		return unchanged, err
	}
	if f.size(mine) < readTo || !startsLike(f, t.head) {
		return shorter, nil
	}
	there, err := os.Stat(t.root.Path(t.name))
	t.absent = t.absence.observe(!missing(err), t.now())
	switch {
	case f.size(mine) > readTo:
		t.quiet = t.now()
		return grown, t.keepHead(f)
	case t.id.hashed < hashedBytes && readTo >= hashedBytes && t.safe >= t.last: // else it would have to wait for deliveries that are under way
		return known, nil
	case t.safe >= t.last && t.editedInPlace(f, stampOf(mine)):
		return known, nil
	case errors.Is(err, fs.ErrNotExist), err == nil && os.SameFile(mine, there): // a path that is missing is between two names
		t.renamed = false
		return unchanged, nil
	case !t.renamed:
		t.renamed, t.quiet = true, t.now()
	}
	if !t.unwritten(f.raw) && t.now().Sub(t.quiet) < lateFor {
		return unchanged, nil
	}
	// The writer may have appended between the first look and the end of its writing.
	if mine, err = f.Stat(); err != nil || f.size(mine) != readTo {
		t.quiet = t.now()
		return unchanged, err // the next look tells
	}
	return complete, nil
}

// follow is Read of a followed file. It waits at the end of it; io.EOF says that the source is to be opened again: at the next file, or at this one.
func (s *single) follow(ctx context.Context, b *sdk.Batch) error {
	for {
		empty := len(s.tail.head) == 0
		what, err := s.tail.look(s.file, s.lines.readTo())
		if err != nil {
			return err
		}
		if what == shorter {
			return s.cut()
		}
		s.lateWrites.check(&s.gaps, s.now(), func(in inode) bool { return in == inode{s.tail.id.dev, s.tail.id.ino} })
		if s.gaps.report(b) {
			return nil
		}
		if t := s.tail; t.absent != t.reported {
			t.reported = t.absent
			b.UnreadHarmless(s.name, t.absent)
			return nil
		}
		if empty && s.tail.missedCopy(s.file) {
			return io.EOF
		}
		if s.lines.reserve().used(s.file) && s.seek(&s.lines, s.file) != nil {
			return s.cut()
		}
		// Half a last line is delivered only if nothing can complete it.
		s.lines.tail = what != complete || s.replaced() || s.file.damage() != nil
		s.lines.again()
		counted := s.counted
		err = s.fill(&s.lines, b)
		s.tail.last = s.last.end
		switch {
		case errors.Is(err, errRewritten): // since the look, or further back than it sees
			return s.cut()
		case errors.Is(err, errEncoding): // reopening detects the format
			return io.EOF
		case !errors.Is(err, io.EOF):
			return err
		case what == complete:
			edited := s.tail.hasEditedCopy(s.file, s.tail.name)
			s.seen.tell(s.path, ending{id: s.tail.id, size: s.lines.readTo(), last: s.tail.last, edited: edited})
			s.lateWrites.watch(s.file, s.path, s.lines.readTo(), s.now())
			return io.EOF
		case b.Rows() > 0 || s.counted > counted:
			s.reportEnd(b)
			return nil
		case what == known:
			return io.EOF
		case what == grown:
			continue
		case s.reportEnd(b):
			return nil
		}
		if err := s.tail.wait(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// replaced says that the file is gone and the one at the path holds what it did, as after rsync: half a last line goes on there.
func (s *single) replaced() bool {
	if n, err := links(s.file.raw); err != nil || n > 0 {
		return false
	}
	f, _, err := s.tail.open(s.tail.name)
	if err != nil {
		return false
	}
	defer f.Close()
	return continues(f, s.file)
}

// missedCopy says that a file that was empty has been written, copied and cut between two looks.
func (t *tail) missedCopy(f *input) bool {
	info, err := f.Stat()
	if err != nil || t.id.emptied == 0 || stampOf(info) == t.searched {
		return false
	}
	t.searched = stampOf(info)
	home := t.home()
	all, err := home.snapshot()
	if err != nil {
		return errors.Is(err, errChanging)
	}
	copies, err := home.unseen(all, t.id.emptied, f)
	return len(copies) > 0 || errors.Is(err, errChanging)
}

// cut ends the part of a file that no longer holds what was read. Unless only undelivered bytes are gone, the next opening is told: by then the
// file may have the same text again.
func (s *single) cut() error {
	if fits, _ := s.tail.id.fits(s.file, s.last); !fits || !s.last.checked {
		s.seen.tell(s.path, ending{id: s.tail.id, shorter: true, head: s.tail.head, since: s.tail.since})
	}
	return io.EOF
}
