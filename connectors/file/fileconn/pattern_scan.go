// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/connectors/file/fileconn/unpack"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// scan is one poll of a pattern. A file belongs to at most one member, however many names it has.
type scan struct {
	*pattern
	matching listing
	claimed  map[inode]bool
	// folders are those that were searched for rotated files.
	folders map[string]listing
	// began is in Unix nanoseconds. late reports that the source was closed or stalled before.
	began       int64
	late        bool
	wereEmpty   []emptyMember
	listingTook time.Duration
	// freePacked are the compressed files that match and were no member's before.
	freePacked []beside
	// assigned counts the matching files whose subtask is known or has been asked for.
	assigned int
	// checksummed counts the bytes of bodies, toward maxBodyBytes.
	checksummed int64
}

func (p *pattern) newScan() (s *scan, err error) {
	p.unread = make(map[string]string)
	p.harmless = make(map[string]bool)
	s = &scan{pattern: p, claimed: make(map[inode]bool, len(p.members)), folders: make(map[string]listing)}
	s.began, s.late = osclock.UTC().NS(), p.told == nil || osclock.Mono().Sub(p.nextScan) > heldUp
	start := osclock.Mono()
	if p.literal {
		s.matching = listingOf(p.root, []string{p.name}, os.Stat, s.leaveOut)
	} else {
		s.matching, err = matches(p.root, p.name, p.glob, s.leaveOut)
	}
	s.listingTook = min(osclock.Mono().Sub(start), time.Second)
	return s, err
}

// leaveOut records why a file is skipped. The next scan retries it.
func (s *scan) leaveOut(name string, why error) {
	if !s.follow || !errors.Is(why, errChanging) {
		s.unread[name] = withoutPath(why).Error()
		s.harmless[name] = errors.Is(why, fileroot.ErrPrivate)
		s.incomplete = s.incomplete || !s.follow && !s.harmless[name]
	}
}

// obscured reports whether a name or one of its parent directories is unreadable. Its position is
// kept in that case.
func (s *scan) obscured(name string) bool {
	for ; name != filepath.Dir(name); name = filepath.Dir(name) {
		if s.unread[name] != "" {
			return true
		}
	}
	return false
}

// run assigns files to existing members, strongest evidence first, and creates members for the
// rest.
func (s *scan) run() {
	astray := slices.DeleteFunc(slices.Clone(s.members), s.inPlace)
	astray = s.unpark(s.parkExcluded(astray))
	s.evict()
	astray = slices.DeleteFunc(astray, func(m *member) bool { return !s.renamed(m) && s.renumbered(m) })
	for _, one := range s.matching.all {
		if packedName(one.name) && !s.claimed[one.inode()] {
			s.freePacked = append(s.freePacked, one)
		}
	}
	for _, m := range astray {
		s.depart(m)
	}
	if s.follow || !s.whole {
		for _, m := range astray {
			s.admitRepaired(m)
			s.between(m)
		}
		s.catchUp(astray)
		s.scanned.began = s.began
	}
	for _, one := range s.matching.all {
		if s.claimed[one.inode()] || s.beingPacked(one) {
			continue
		}
		if m := (&member{}); s.admit(m, one) {
			s.matched(m, one)
		}
	}
	s.lateWrites.check(&s.gaps, s.now(), func(in inode) bool { return s.claimed[in] })
	s.retire()
	for _, m := range s.members {
		if m.damage != nil {
			s.leaveOut(m.name, m.damage)
		}
	}
	if reason := s.absence.observe(len(s.matching.all) > 0, s.now()); reason != "" && s.unread[s.name] == "" {
		s.unread[s.name] = reason
		s.harmless[s.name] = true
	}
	s.reportDangling()
	s.reportAlternatives()
	s.enqueue()
	s.nextScan = osclock.Mono().Add(pollEvery + max(time.Duration(len(s.matching.all))*pollPerFile, listingShare*s.listingTook))
}

// beingPacked reports whether an archive is skipped because its uncompressed twin is followed.
func (s *scan) beingPacked(one beside) bool {
	plain, packed := unpack.PlainName(one.name)
	if !packed || !s.follow {
		return false
	}
	_, twin := s.matching.named(plain)
	if twin {
		s.unread[one.name] = "it is taken for a compressed copy of " + plain + " as long as that is there"
		s.harmless[one.name] = true
	}
	return twin
}

// inPlace reports whether a member's file still matches, under any name.
func (s *scan) inPlace(m *member) bool {
	one, ok := s.matching.named(m.name)
	if !ok && s.obscured(m.name) {
		return true
	}
	if !ok || one.inode() != m.inode() {
		one, ok = s.matching.byInode[m.inode()]
	}
	if !ok || s.claimed[one.inode()] {
		return false
	}
	if m.file != nil && m.reserve.used(m.file) {
		m.seen = stamp{}
	}
	if one.name == m.name && m.departure == nil && stampOf(one.info) == m.seen {
		s.claimed[one.inode()] = true
		return true
	}
	return s.claimMatching(m, one, one.name == m.name)
}

// renumbered reports whether a member's name has its content under another device or inode number.
func (s *scan) renumbered(m *member) bool {
	one, ok := s.matching.named(m.name)
	return ok && !s.claimed[one.inode()] && !m.overwritten() && m.departure == nil && s.claimMatching(m, one, true)
}

// claimMatching is claim for a matching file. An unreadable file stays with the member.
func (s *scan) claimMatching(m *member, one beside, byContent bool) bool {
	ok, err := s.claim(m, one, byContent)
	if err != nil {
		s.leaveOut(one.name, err)
		s.claimed[one.inode()], m.seen, m.due = true, stamp{}, false
	} else if ok {
		s.matched(m, one)
	}
	return ok || err != nil
}

// claim assigns a file to a member if it contains what the member has read. Unless byContent is
// set, the inode must be the same too.
func (s *scan) claim(m *member, one beside, byContent bool) (ok bool, err error) {
	f, info, err := s.look(one)
	if err != nil {
		return false, err
	}
	m.useCheckpoints(f)
	id, err := identityOf(f, min(f.size(info), hashedBytes))
	same := id.inode(m.id)
	untouched := same && stampOf(info) == m.seen
	switch {
	case err != nil:
		err = cmp.Or(unlessShort(err), errChanging) // it was cut just now
	case m.last.partition == 0: // it is being admitted
		ok = true
	case f.packed() && (untouched || id == m.id && m.finished(stampOf(info))): // comparing would unpack it up to the position
		ok = true
	case same || byContent && m.id.telling(m.last):
		if ok, err = m.id.fits(f, m.last); ok {
			ok, err = m.unverified.startOf(f)
			same = same || !ok && one.name == m.name // a repaired archive counts as overwritten
		}
	}
	if ok && !m.last.checked {
		err = checkEncoding(f, s.framing)
	}
	if !ok || err != nil {
		if same && err == nil {
			s.overwrite(m)
		}
		return false, errors.Join(err, f.Close())
	}
	id.body = s.checkBody(m, f, stampOf(info), same)
	if id != m.id {
		m.sealed = seal{}
		if m.id.emptied != 0 && m.last.end == 0 {
			s.wereEmpty = append(s.wereEmpty, emptyMember{m, m.id.emptied})
		}
		s.changed = append(s.changed, m)
	}
	m.id, m.age, m.found, s.claimed[one.inode()] = id, age(id.born, info), one, true
	m.compressed = f.compressed
	s.note(m, f, stampOf(info))
	if same && m.file != nil && (untouched || !m.file.packed() && !f.packed()) {
		return true, f.Close() // a turn under way goes on with the one that is open
	}
	s.hold(m, f)
	s.rest(m)
	return true, nil
}

// note makes a member due if its file has changed.
func (s *scan) note(m *member, f *input, now stamp) {
	if now == m.seen {
		return
	}
	m.seen, m.due, m.damage, m.touched = now, now.size > m.last.end, nil, s.now()
	m.superseded = false
	if f.packed() && m.finished(now) {
		m.due = false
	} else if f.packed() {
		m.due = !endsAt(f, m.last.end) || f.damage() != nil
		if m.seal(f) {
			s.changed = append(s.changed, m)
		}
	}
	if m.departure != nil {
		m.departure.quiet = s.now()
	}
}

// overwrite detaches a member from its file, which has other content now.
func (s *scan) overwrite(m *member) {
	s.release(m)
	m.id.ino, m.found = 0, beside{}
	s.changed = append(s.changed, m)
}

// matched notes under which name a member matches.
func (s *scan) matched(m *member, one beside) {
	m.departure, m.written = nil, m.seen.modified
	if home := (folder{root: s.root, name: one.name}).home().name; (one.name != m.name || home != m.home) && len(one.name) <= maxName {
		s.call(m, one.name)
		m.home = home
		s.changed = append(s.changed, m)
	}
}

// admit makes m the member of a file that is read from its beginning.
func (s *scan) admit(m *member, one beside) bool {
	var err error
	switch {
	case len(one.name) > maxName:
		err = fmt.Errorf("its path below the root is longer than %d bytes; choose a root that is closer to it", maxName)
	case len(s.members)+len(s.parked) >= sdk.MaxPartitions-2: // lastScan and adoptedMark
		err = errTooMany
	default:
		_, err = s.claim(m, one, true)
	}
	if err != nil {
		s.leaveOut(one.name, err)
		return false
	}
	m.last.partition = s.nextNumber()
	s.members = append(s.members, m)
	return true
}

// ripe reports whether a file can be read. Archives and WHOLE files wait for their writer to
// finish.
func (s *scan) ripe(m *member) bool {
	if !s.follow || !s.whole && !m.compressed || m.departure != nil && m.departure.complete || s.reach(m) != nil {
		return true
	}
	defer s.rest(m)
	done := unwritten(m.file.raw) || s.now().Sub(m.touched) >= lateFor
	info, err := m.file.Stat()
	return err != nil || done && stampOf(info) == m.seen
}

// enqueue queues the due members that are ripe. Successive files of one name wait for their predecessor
// to be complete.
func (s *scan) enqueue() {
	var due []*member
	waiting := make(map[string]bool)
	for _, departed := range []bool{true, false} {
		for _, m := range s.members {
			if departed != (m.departure != nil) {
				continue
			}
			if m.due && !m.queued && !waiting[m.name] {
				due = append(due, m)
			}
			if departed && !m.departure.complete {
				waiting[m.name] = true
			}
		}
	}
	if s.order.byTime {
		due = s.sortByTime(due)
	} else {
		slices.SortStableFunc(due, func(a, b *member) int { return strings.Compare(a.name, b.name) })
	}
	s.checkDivided(due)
	for _, m := range due {
		if s.ripe(m) {
			m.queued = true
			s.queue = append(s.queue, m)
		} else if s.order.byTime {
			return // the later files must not overtake it
		}
	}
}
