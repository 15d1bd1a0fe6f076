// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/connectors/file/fileconn/unpack"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/fileroot/rotation"
)

// neighbours lists the directory in which a file is rotated, once per scan.
func (s *scan) neighbours(home string) listing {
	dir := filepath.Dir(home)
	l, ok := s.folders[dir]
	if !ok {
		names, err := s.root.Names(dir)
		if err != nil && !missing(err) {
			s.leaveOut(dir, err)
		}
		for i, name := range names {
			names[i] = filepath.Join(dir, name)
		}
		l = listingOf(s.root, names, os.Lstat, s.leaveOut)
		s.folders[dir] = l
	}
	return l
}

// renamed reports whether a member's file exists under a name that does not match.
func (s *scan) renamed(m *member) bool {
	m.found = beside{}
	if one, ok := s.neighbours(m.home).byInode[m.inode()]; ok && s.claimRotated(m, one, false) {
		return true
	}
	return m.linked()
}

// linked reports whether a member's file is open and not deleted.
func (m *member) linked() bool {
	if m.file == nil {
		return false
	}
	n, err := links(m.file.raw)
	return err == nil && n > 0
}

// claimRotated is claim of a file that need not match.
func (s *scan) claimRotated(m *member, one beside, byContent bool) bool {
	if s.claimed[one.inode()] {
		return false
	}
	ok, err := s.claim(m, one, byContent)
	if err != nil {
		s.missed(m, one, err)
	}
	return ok
}

// missed records that a rotated file was unreadable.
func (s *scan) missed(m *member, one beside, why error) {
	s.leaveOut(one.name, why)
	if errors.Is(why, errChanging) && m.departure != nil {
		m.departure.calm = 0
	}
}

// depart tracks a member whose file no longer matches. If the file is gone, its content may survive
// in a copytruncate copy or a restored rotation.
func (s *scan) depart(m *member) {
	if m.departure == nil {
		m.departure = &departure{quiet: s.now()}
	}
	d, rotations := m.departure, s.neighbours(m.home).rotations(folder{root: s.root, name: m.home})
	if d.calm++; !slices.EqualFunc(d.rotations, rotations, func(a, b beside) bool { return a.name == b.name && a.inode() == b.inode() }) {
		d.calm = 1
	}
	d.rotations = rotations
	if m.found.name == "" && m.damage != nil && m.unsettled == 0 && !m.queued {
		s.release(m) // an intact copy may have replaced it
	}
	if m.found.name == "" && m.file != nil {
		info, err := m.file.Stat()
		if fits, _ := m.id.fits(m.file, m.last); err == nil && fits {
			s.claimed[m.inode()] = true
			s.note(m, m.file, stampOf(info))
		} else {
			s.overwrite(m)
		}
	}
	for _, one := range slices.Backward(rotations) {
		if m.lost() && s.claimRotated(m, one, true) && s.matching.has(one) {
			s.matched(m, s.matching.byInode[one.inode()])
			return
		}
	}
	if m.found.name == "" && s.compressed(m, rotations) && s.matching.has(m.found) {
		s.matched(m, s.matching.byInode[m.inode()])
		return
	}
	s.checkComplete(m)
}

// compressed moves a member whose file was removed or left the directory to its compressed or
// decompressed copy, so that the copy is not read as new.
func (s *scan) compressed(m *member, rotations []beside) bool {
	moved := m.linked()
	if moved && beingWritten(m.file.raw) {
		return false
	}
	if m.file != nil && !m.id.telling(m.last) { // it was empty when it had a name
		if id, err := identityOf(m.file, min(m.seen.size, hashedBytes)); err == nil {
			m.id = id
		}
	}
	kin := func(one beside) bool { return packedName(one.name) && filepath.Dir(one.name) == filepath.Dir(m.home) }
	takes := func(one beside) bool { return (!moved || s.holdsRest(m, one)) && s.claimRotated(m, one, true) }
	claims := func(one beside) bool { return kin(one) && takes(one) }
	if plain, packed := unpack.PlainName(m.name); packed {
		if one, ok := s.matching.named(plain); ok && takes(one) {
			return true
		}
	}
	return slices.ContainsFunc(rotations, claims) || slices.ContainsFunc(s.freePacked, claims)
}

// holdsRest reports whether a possible copy is long enough to have the unread part of a member's open
// file. Otherwise switching to it would lose that part.
func (s *scan) holdsRest(m *member, one beside) bool {
	if m.file.packed() { // its length is unknown until it has been read
		return !m.due
	}
	if s.claimed[one.inode()] {
		return false
	}
	f, _, err := s.look(one)
	if err != nil {
		return false
	}
	defer f.Close()
	if fits, _ := m.id.fits(f, m.last); !fits {
		return false
	}
	n, _ := f.ReadAt(make([]byte, 1), m.seen.size-1)
	return n == 1
}

func (m *member) lost() bool { return m.file == nil && m.found.name == "" }

// checkComplete decides whether a departed member is complete: no process has it open for writing, or it
// has been idle for lateFor. Idleness counts only once the file is replaced or removed, because its
// writer may not know of the rotation yet.
func (s *scan) checkComplete(m *member) {
	d := m.departure
	if !s.follow {
		d.complete = true
		return
	}
	if s.reach(m) != nil {
		d.complete = m.lost() && d.sure()
		return
	}
	defer s.rest(m)
	_, succeeded := s.matching.named(m.name)
	complete := unwritten(m.file.raw) || s.now().Sub(d.quiet) >= lateFor && (succeeded || !m.linked())
	if complete && !d.complete {
		m.due = true // for a last line without its end, and for what came since it was looked at
	}
	d.complete = complete
	if !m.last.checked && checkEncoding(m.file, s.framing) != nil {
		m.due = false // it was left out while it matched
	}
}

// between admits the files that succeeded a member and were rotated before any scan saw them.
func (s *scan) between(m *member) {
	if m.departure == nil || m.age == 0 || m.overwritten() {
		return
	}
	home := folder{root: s.root, name: m.home}
	var younger []opened
	for _, one := range m.departure.rotations {
		old := one.info.ModTime().UnixNano() < max(m.age, m.written) && !home.namesDecide(m.found.name, one.name)
		if s.claimed[one.inode()] || s.matching.has(one) || old {
			continue
		}
		// Without evidence of rotation, "export-2.json" is unrelated to a replaced "export.json".
		if !s.follow && !s.wasRotated(m) && !strings.HasPrefix(one.name, m.home) {
			continue
		}
		f, info, err := s.look(one)
		if err != nil {
			s.missed(m, one, err)
			continue
		}
		o := opened{beside: one, age: age(birth(f.raw), info)}
		id, _ := identityOf(f, 0) // admitRotated reports errors
		_ = f.Close()
		finished := func(old *member) bool { return old.id.tag == 0 && old.id.inode(id) }
		if home.follows(o, m.found.name, m.age) && !slices.ContainsFunc(s.parked, finished) {
			younger = append(younger, o)
		}
	}
	home.oldestFirst(younger)
	for _, o := range younger {
		if !s.admitRotated(m.name, m.home, o.beside) && s.unread[o.name] == "" {
			m.departure.calm = 0
		}
	}
}

// admitRotated makes a departed member of a file that had a name once.
func (s *scan) admitRotated(name, home string, one beside) bool {
	m := &member{home: home, departure: &departure{}}
	s.call(m, name)
	ok := s.admit(m, one)
	if ok {
		s.checkComplete(m)
	}
	return ok
}

// retire parks or forgets departed members that are fully acknowledged. Members of one name retire
// in order; otherwise an older one would readmit the file of a forgotten newer one.
func (s *scan) retire() {
	staying := make(map[string]bool)
	s.members = slices.DeleteFunc(s.members, func(m *member) bool {
		if m.departure == nil {
			return false
		}
		if s.pending(m, staying[m.name]) {
			staying[m.name] = true
			return false
		}
		s.reportDeparture(m)
		if s.follow && !s.whole {
			s.lateWrites.watch(m.file, m.path, m.seen.size, s.now())
		}
		if !s.parkDeparted(m) {
			s.release(m)
			s.retired = append(s.retired, m.last.partition)
		}
		return true
	})
}

// reportDeparture reports what a retiring member leaves unread, or has delivered and no longer holds.
func (s *scan) reportDeparture(m *member) {
	const overwritten = "a file was truncated or overwritten and is read from its beginning"
	_, replaced := s.matching.named(m.name)
	unread := m.seen.size > m.last.end
	switch {
	case m.overwritten() && !s.whole && (s.follow || unread):
		s.gaps.add("%s: %s; it may have had unread records after line %d, and %s",
			m.path, overwritten, m.last.line, fileroot.RewrittenGap)
	case m.overwritten() && !s.whole && m.last.end > 0:
		s.gaps.add("%s: %s; %s", m.path, overwritten, fileroot.RewrittenGap)
	case m.overwritten(): // under WHOLE, each version of a file is a record
		s.log.Warn(overwritten, "path", m.path)
	case !s.follow && m.due && m.found.name != "":
		s.unread[m.found.name] = fmt.Sprintf("%s was renamed to this name, which does not match and is not a rotation; "+
			"what follows line %d is not read", m.name, m.last.line)
	case s.follow && m.lost() && (m.due || !m.seen.valid), !s.follow && unread:
		s.gaps.add("%s: a file disappeared and may have had unread records after line %d", m.path, m.last.line)
	case s.follow && !s.whole && m.file != nil && !s.isRotatedCopy(m) && s.hasEditedCopy(m.file, m.name):
		s.gaps.add("%s: %s; %s", m.path, replacedWhy, fileroot.RewrittenGap)
	case !s.follow && !s.whole && replaced && m.lost() && !s.isRotatedArchive(m):
		s.gaps.add("%s: a file disappeared after line %d and another has its name; %s",
			m.path, m.last.line, fileroot.RewrittenGap)
	}
}

// isRotatedArchive reports whether a member has a name such as app.log.4.gz beside app.log. Rotation
// gives that name to the next archive when it deletes the oldest.
func (s *scan) isRotatedArchive(m *member) bool { return packedName(m.name) && s.isRotatedCopy(m) }

// isRotatedCopy is like isRotatedArchive, but the file need not be compressed.
func (s *scan) isRotatedCopy(m *member) bool {
	_, rotated := rotation.Original(m.name, func(name string) bool {
		_, exists := s.neighbours(m.home).named(name)
		return exists
	})
	return rotated
}

// pending reports whether a departed member must be kept. older says that one of the same name is.
func (s *scan) pending(m *member, older bool) bool {
	d := m.departure
	switch {
	case s.follow && m.damage != nil && s.wasRotated(m):
		return true // it stays listed until it is repaired or removed
	case s.follow:
		return older || !d.complete || !d.sure() || m.due && !m.lost() || m.queued || m.unsettled > 0
	case slices.ContainsFunc(d.rotations, func(one beside) bool { return s.unread[one.name] != "" }):
		return m.lost() || s.wasRotated(m) // the next run tries that rotated file again
	}
	return s.wasRotated(m) && (older || m.due || s.mayGrow(m))
}

// wasRotated reports whether a finite source must finish a departed member: it has a rotation name,
// or a successor and a name with a date in any position. A file that was moved aside under any other
// name, such as "a.json.bad", is no longer input.
func (s *scan) wasRotated(m *member) bool {
	if s.whole || m.found.name == "" {
		return false
	}
	_, succeeded := s.matching.named(m.name)
	stem, _, _ := strings.Cut(filepath.Base(m.home), ".")
	dated := year.MatchString(filepath.Base(m.found.name)) && !year.MatchString(filepath.Base(m.home))
	return succeeded && dated && strings.Contains(filepath.Base(m.found.name), stem) ||
		folder{root: s.root, name: m.home}.rotated(m.found.name)
}

var year = regexp.MustCompile(`20[0-9][0-9]`)

// mayGrow reports whether a writer may still have the member's file open.
func (s *scan) mayGrow(m *member) bool {
	defer s.rest(m)
	return !m.compressed && s.reach(m) == nil && !unwritten(m.file.raw)
}
