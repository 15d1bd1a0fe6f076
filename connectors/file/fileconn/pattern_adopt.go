// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"os"
	"slices"

	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// adoptedMark is the identity of an unnamed partition that marks the ingestor's single position as
// obsolete. The host stores it atomically with the partition that took over that position.
const adoptedMark = "adopted"

// predecessor returns the position stored by single, as a member without name or number, or nil.
func (p *pattern) predecessor(r sdk.SourceRequest) *member {
	id, ok := parseIdentity(r.Identity)
	if !ok || p.adopted != 0 {
		return nil
	}
	m := &member{id: id, age: id.born}
	m.last, _ = parsePosition(r.Position)
	return m
}

// isLiteral reports whether the path names one file. A path that looks like a glob does if a file
// has exactly that name, or had it when it was last read.
func (d folder) isLiteral(previous *member) bool {
	if info, err := os.Stat(d.root.Path(d.name)); !fileroot.IsGlob(d.name) || err == nil && !info.IsDir() {
		return true
	}
	return previous != nil && (previous.id.tag == tagOf(d.name) || d.rotatedSince(0))
}

// rotatedSince reports whether a rotated file of the path was modified at or after a Unix time in
// nanoseconds.
func (d folder) rotatedSince(since int64) bool {
	home := d.home()
	all, _ := home.list() // an unreadable directory has no usable rotated files
	return slices.ContainsFunc(all, func(one beside) bool {
		return one.info.ModTime().UnixNano() >= since && home.rotated(one.name)
	})
}

// outgrows reports whether a literal path needs more than one position: the path was edited, or a
// finite source must read rotated files first. current is the file at the path, or nil.
func (p *pattern) outgrows(previous *member, current *input) bool {
	if previous == nil {
		return false
	}
	id := previous.id
	edited := id.tag != 0 && id.tag != tagOf(p.name)
	if p.follow && !edited {
		return false
	}
	if current != nil {
		now, _ := identityOf(current, 0) // single reports errors
		if fits, _ := id.fits(current, previous.last); fits && id.telling(previous.last) && (now.inode(id) || !edited) {
			return false
		}
	}
	return edited || p.rotatedSince(id.emptied) || current != nil && p.leftBeside(previous)
}

// leftBeside reports whether the file of m is in the path's directory under another name and still
// matters: it has unread data, or its position has no tag, so the path may have been edited.
func (d folder) leftBeside(m *member) bool {
	all, _ := d.home().list() // single reports errors
	return m.last.end > 0 && slices.ContainsFunc(all, func(one beside) bool {
		return !one.current && one.inode() == m.inode() && (m.id.tag == 0 || one.info.Size() > m.last.end) && d.holds(one, m)
	})
}

// holds reports whether a file contains what m has read.
func (d folder) holds(one beside, m *member) bool {
	f, _, err := d.look(one)
	if err != nil {
		return false
	}
	defer f.Close()
	fits, _ := m.id.fits(f, m.last)
	return fits
}

// adopt takes over the position stored by single. If its file is not among the matches, it is parked.
func (s *scan) adopt(m *member) {
	s.adopted = s.nextNumber()
	// Version 0.2 kept both kinds of position without recording which was newer. It used partitions
	// for these paths. WHOLE cannot resume inside a file.
	if s.whole || m.id.tag == 0 && len(s.members) > 0 && (!s.literal || packedName(s.name)) {
		return
	}
	name := s.nameOf(m)
	s.members = slices.DeleteFunc(s.members, func(old *member) bool { return old.name == name || old.id.inode(m.id) })
	if m.last.partition = s.nextNumber(); name == "" {
		s.park(m, excluded, m.id.tag)
	} else {
		s.enlist(m, name)
	}
}

// nameOf returns the matching name under which single read m, or "".
func (s *scan) nameOf(m *member) string {
	if s.literal && (m.id.tag == 0 || m.id.tag == tagOf(s.name)) {
		return s.name
	}
	for _, one := range s.matching.all {
		if m.id.tag == tagOf(one.name) {
			return one.name
		}
	}
	// Without a tag, or with only one candidate, content decides: the file may have been copied
	// or rotated.
	if _, found := s.matching.byInode[m.inode()]; found || m.last.end == 0 || m.id.tag != 0 && !s.literal {
		return ""
	}
	for _, one := range s.matching.all[:min(len(s.matching.all), openedAtOnce)] {
		holds := func(file beside) bool { return s.holds(file, m) }
		// The checksums cover only part of a file. A file under another name and inode could differ
		// elsewhere, so it inherits the position only if the old name is unknown.
		if m.id.tag == 0 && holds(one) ||
			slices.ContainsFunc(s.neighbours(one.name).rotations(folder{root: s.root, name: one.name}), holds) {
			return one.name
		}
	}
	return ""
}
