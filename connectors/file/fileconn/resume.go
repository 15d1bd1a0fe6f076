// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/codec/framing"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// beginning is the file in which a source resumes, and the position.
type beginning struct {
	file *input
	id   identity
	at   position
	// restarted reports that the stored position does not apply to this file. why is set if that
	// deserves a warning.
	restarted bool
	why       string
	// gaps lists the rotated files that were passed over.
	gaps gapList
}

// attempts is how often the search is begun again because files were renamed meanwhile.
const attempts = 20

// resume finds the file to read next. It starts with the file that was being read, under whatever
// name that file now has in its directory. If that file is complete and fully read, its successor
// follows: the next newer rotated file, and finally the file that the path names.
func (d folder) resume(r sdk.SourceRequest, seen *endings, path string) (b beginning, err error) {
	s := search{folder: d, path: path, request: r}
	known, ok := parseIdentity(r.Identity)
	at, placed := parsePosition(r.Position)
	switch {
	case len(r.Identity) == 0:
		return s.current("", false)
	case !ok:
		return s.current(foreignIdentity, true)
	case !placed && len(r.Position) > 0:
		return s.current(foreignPosition, true)
	}
	s.id, s.at = known, at
	s.ended, s.endKnown = seen.of(path, known)
	for range attempts {
		attempt := s // it may take on the identity of a file that is gone by the next
		b, err = attempt.run()
		if err == nil {
			b.gaps = attempt.gaps
			return b, nil
		}
		_ = b.file.Close()
		if !errors.Is(err, errChanging) {
			break
		}
	}
	if s.endKnown && s.ended.shorter {
		seen.tell(path, s.ended) // for the next attempt
	}
	return beginning{}, err
}

// search is one search for the file to read after a position.
type search struct {
	folder
	path     string
	request  sdk.SourceRequest
	id       identity
	at       position
	ended    ending
	endKnown bool
	gaps     gapList
}

func (s *search) run() (beginning, error) {
	all, err := s.snapshot()
	if err != nil {
		return beginning{}, err
	}
	b, err := s.among(all)
	if err != nil || b.at.end > 0 {
		return b, err
	}
	// A file that was copied and cut since the snapshot would be begun without that copy.
	now, err := s.snapshot()
	other := func(one beside) bool { return s.counter(one.name) == "" }
	if err == nil && !sameFiles(slices.DeleteFunc(all, other), slices.DeleteFunc(now, other)) {
		err = errChanging
	}
	return b, err
}

func (s *search) among(all []beside) (beginning, error) {
	f, which, same, err := s.find(all)
	if err == nil && f == nil {
		f, which, err = s.renumbered(all)
		same = true
	}
	if err != nil {
		return beginning{}, err
	}
	if f == nil {
		why := ""
		if !s.endKnown || s.ended.shorter || s.at.end < s.ended.last {
			why = anotherFile + ", and the one that was read is gone"
		} else if s.ended.edited {
			why = replacedWhy
		}
		return s.after(all, s.id, why)
	}
	if s.id.emptied != 0 && s.at.end == 0 && which.current {
		if b, err := s.firstCopy(all, f); err != nil || b.file != nil {
			return b, errors.Join(err, f.Close())
		}
	}
	size := f.size(which.info)
	if !same || s.at.end > size || s.endKnown && s.ended.shorter {
		return s.rewritten(all, f, which)
	}
	if which.current {
		return s.goOn(f, size)
	}
	if left, err := anythingLeft(f, s.at); err != nil || left {
		return s.goOnOr(f, size, err)
	}
	if complete := f.packed() || s.endKnown && s.ended.size == size; !complete && !unwritten(f.raw) {
		return s.goOn(f, size)
	}
	b, err := s.after(all, s.id, "")
	if errors.Is(err, fs.ErrNotExist) { // the path is missing: it is waited for at the end of this file
		return s.goOn(f, size)
	}
	return b, errors.Join(err, f.Close())
}

// find opens the file that was read; same says that it still holds what was read. f is nil when the folder holds it no more.
func (s *search) find(all []beside) (f *input, which beside, same bool, err error) {
	for _, one := range all {
		if dev, ino := numbers(one.info); dev != s.id.dev || ino != s.id.ino {
			continue
		}
		f, info, err := s.look(one)
		if err != nil {
			return nil, one, false, s.named(one.name, err)
		}
		one.info = info
		if now, err := identityOf(f, 0); err != nil || !now.inode(s.id) {
			return nil, one, false, errors.Join(err, f.Close()) // a younger file with the inode of the old one
		}
		same, err := s.id.fits(f, s.at)
		return f, one, same, err
	}
	return nil, which, false, nil
}

// renumbered finds the file that was read by what it holds, when no file has its device and inode: at the path, compressed, or rotated while nobody looked. The
// search continues with that file's identity.
func (s *search) renumbered(all []beside) (*input, beside, error) {
	for _, one := range all {
		if !s.id.telling(s.at) || !one.current && (s.endKnown && !packedName(one.name) || !s.rotated(one.name)) {
			continue
		}
		f, info, err := s.look(one)
		if errors.Is(err, errChanging) {
			return nil, one, err
		} else if err != nil {
			continue
		}
		id, err := identityOf(f, min(f.size(info), hashedBytes))
		if fits, _ := s.id.fits(f, s.at); fits && err == nil {
			s.id, s.endKnown, one.info = id, false, info
			return f, one, nil
		}
		_ = f.Close()
	}
	return nil, beside{}, nil
}

// goOn reads on in the file that was read. Its identity may cover more bytes now.
func (s *search) goOn(f *input, size int64) (beginning, error) {
	id, err := identityOf(f, min(size, hashedBytes))
	return beginning{file: f, id: id, at: s.at}, err
}

func (s *search) goOnOr(f *input, size int64, err error) (beginning, error) {
	if err != nil {
		return beginning{}, errors.Join(err, f.Close())
	}
	return s.goOn(f, size)
}

// rewritten restarts a file that was cut or overwritten, unless rotation left a copy that holds the rest of what it held before.
func (s *search) rewritten(all []beside, f *input, which beside) (beginning, error) {
	why := errRewritten.Error()
	if s.at.end > f.size(which.info) {
		why = shorterThan(f.size(which.info), s.at.place)
	}
	copied, id, err := s.copied(all, which)
	if err != nil {
		return beginning{}, errors.Join(err, f.Close())
	}
	if copied == nil {
		if !s.endKnown {
			s.noteSkippedCopies(&s.gaps, all, s.id.born)
		}
		return s.start(f, why, true)
	}
	_ = f.Close()
	left, err := anythingLeft(copied, s.at)
	if err != nil || left {
		return beginning{file: copied, id: id, at: s.at}, err
	}
	b, err := s.after(all, id, "")
	return b, errors.Join(err, copied.Close())
}

// copied finds the copy that was made of a file before it was cut (copytruncate): it begins as the file did and holds what was read
// last. Of several the youngest.
func (s *search) copied(all []beside, of beside) (best *input, id identity, err error) {
	for _, one := range all {
		if !s.rotated(one.name) || os.SameFile(one.info, of.info) {
			continue
		}
		f, info, err := s.look(one)
		if errors.Is(err, errChanging) {
			return nil, id, errors.Join(err, best.Close())
		} else if err != nil {
			continue
		}
		mine, err := identityOf(f, min(f.size(info), hashedBytes))
		if err != nil || !s.looksCopied(f, mine.born) || best != nil && mine.born < id.born {
			_ = f.Close()
			continue
		}
		_ = best.Close()
		best, id = f, mine
	}
	return best, id, nil
}

// firstCopy begins the oldest copy that was made of a file since it was seen empty; none if there is none.
func (s *search) firstCopy(all []beside, of *input) (none beginning, err error) {
	copies, err := s.unseen(all, s.id.emptied, of)
	if errors.Is(err, errChanging) {
		return none, err
	} else if err != nil {
		s.gaps.add("%s: skipping an unreadable rotated file: %v", s.path, err)
	}
	if len(copies) == 0 {
		return none, nil
	}
	f, _, err := s.look(copies[0])
	if err != nil {
		return none, err
	}
	return s.start(f, "", true)
}

// clockGrain is how far the clock of a file system may lie behind that of the process.
const clockGrain = 20 * time.Millisecond

func (s *search) looksCopied(f *input, born int64) bool {
	if fits, _ := s.id.fits(f, s.at); !fits {
		return false
	}
	if s.endKnown && len(s.ended.head) > 0 {
		return startsLike(f, s.ended.head) && (born == 0 || born >= s.ended.since-int64(clockGrain))
	}
	return s.id.telling(s.at)
}

// after begins the successor of a file.
func (s *search) after(all []beside, id identity, why string) (beginning, error) {
	younger, err := s.younger(all, id)
	if err != nil {
		return beginning{}, err
	}
	for n, one := range younger {
		keep, err := one.current, error(nil)
		if !keep {
			keep, err = one.worthReading()
		}
		if err != nil || keep {
			closeAll(younger[n+1:])
			if err != nil {
				return beginning{}, errors.Join(err, one.f.Close())
			}
			return s.start(one.f, why, true)
		}
		_ = one.f.Close()
	}
	return s.current(why, true)
}

// errDamagedRotation reports that the next file to read is a damaged archive. Its position must
// outlive the move to its successor, so the source continues as a pattern.
var errDamagedRotation = errors.New("a rotated archive is damaged")

// opened is an open file of a snapshot.
type opened struct {
	beside
	f   *input
	age int64
}

func closeAll(files []opened) {
	for _, o := range files {
		_ = o.f.Close()
	}
}

// younger opens the files that had the path after the one with an identity, the oldest first. The clock of a file system stands still for some
// milliseconds; files of one such moment are in the order of their names.
func (s *search) younger(all []beside, than identity) (out []opened, err error) {
	if than.born == 0 {
		return nil, nil
	}
	mine, since := "", than.born
	for _, one := range all {
		if !one.current && !s.rotated(one.name) {
			continue
		}
		f, info, err := s.look(one)
		if err == nil && !one.current {
			if err = checkEncoding(f, s.framing); err != nil {
				_ = f.Close()
			}
		}
		if err != nil && (one.current || errors.Is(err, errChanging)) {
			closeAll(out)
			return nil, s.named(one.name, err)
		} else if err != nil {
			s.gaps.add("%s: skipping an unreadable rotated file: %v", s.root.Path(one.name), err)
			continue
		}
		one.info = info
		born := birth(f.raw)
		o := opened{one, f, age(born, info)}
		if dev, ino := numbers(info); (identity{dev: dev, ino: ino, born: born}).inode(than) {
			mine, since = one.name, o.age
			_ = f.Close()
			continue
		}
		out = append(out, o)
	}
	out = slices.DeleteFunc(out, func(o opened) bool {
		if s.follows(o, mine, since) {
			return false
		}
		_ = o.f.Close()
		return true
	})
	s.oldestFirst(out)
	return out, nil
}

// worthReading says whether a renamed file may hold lines: it is not blank for good.
func (o opened) worthReading() (bool, error) {
	left, err := anythingLeft(o.f, position{})
	return left || !o.f.packed() && !unwritten(o.f.raw), err
}

// current begins the file that the path names.
func (s *search) current(why string, restarted bool) (beginning, error) {
	f, _, err := s.open(s.name)
	if err != nil {
		return beginning{}, err
	}
	return s.start(f, why, restarted)
}

func (s *search) start(f *input, why string, restarted bool) (beginning, error) {
	info, err := f.Stat()
	if err != nil {
		return beginning{}, errors.Join(err, f.Close())
	}
	id, err := identityOf(f, min(f.size(info), hashedBytes))
	return beginning{file: f, id: id, restarted: restarted, why: why}, err
}

func (s *search) named(name string, err error) error {
	if name == s.name || errors.Is(err, errChanging) {
		return err
	}
	return fmt.Errorf("%s, which it was renamed to: %w", name, err)
}

// anythingLeft reports whether lines follow a position, counting an unfinished last one. It returns
// errDamagedRotation if it finds that f is damaged.
func anythingLeft(f *input, at position) (bool, error) {
	l := lines{split: framing.Splitter{Limit: chunk}}
	if !hostChecksEnd(f.framing) { // a header or an empty row is not something left
		l.split.Kind, l.split.Limit = f.framing, maxHeaderBytes
	}
	err := (&reader{last: at}).seek(&l, f)
	for err == nil {
		var one line
		if one, err = l.next(); err == nil && !one.blank() {
			break
		}
	}
	if f.damage() != nil {
		return false, errDamagedRotation
	}
	return err == nil, unlessShort(err)
}
