// SPDX-License-Identifier: Apache-2.0

package fileconn

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nervix-go/nervix/plugins/sdk"
)

// parking describes a member whose file is out of reach. Its position stays stored, in an unnamed
// partition, and applies again when the file matches again. The zero value means not parked.
type parking struct {
	reason parkReason
	since  int64 // Unix nanoseconds
}

// parkReason is stored in the top byte of the identity's hash length, which makes version 0.2
// ignore the partition.
type parkReason byte

const (
	excluded   parkReason = iota + 1 // the path or glob was edited
	dirMissing                       // its directory does not exist
	removed                          // its directory exists without it, as an empty mount point does
)

const (
	parkReasonOffset = 19
	// keepRemoved is how long the position of a removed file is kept.
	keepRemoved = 30 * 24 * time.Hour
	// maxRemembered bounds active and parked members together. The margin lets the host see new
	// partitions before it has processed all evictions.
	maxRemembered = sdk.MaxPartitions * 9 / 10
)

// park adds m to the parked members. A zero tag means that only its inode can identify it.
func (s *scan) park(m *member, reason parkReason, tag pathTag) {
	s.release(m)
	*m = member{
		reader: reader{last: m.last}, id: m.id, age: m.age, sealed: m.sealed, unverified: m.unverified,
		parking: parking{reason, s.began},
	}
	m.id.tag = tag
	s.parked, s.changed = append(s.parked, m), append(s.changed, m)
}

// parkExcluded parks the members whose names are outside the path, and returns the rest of astray.
func (s *scan) parkExcluded(astray []*member) []*member {
	for _, m := range astray {
		if !s.covers(m.name) {
			s.park(m, excluded, tagOf(m.name))
		}
	}
	s.members = slices.DeleteFunc(s.members, (*member).isParked)
	return slices.DeleteFunc(astray, (*member).isParked)
}

func (m *member) isParked() bool { return m.parking.reason != 0 }

// parkDeparted parks a finished member if its file may come back, and reports whether it did.
func (s *scan) parkDeparted(m *member) bool {
	_, replaced := s.matching.named(m.name)
	_, err := os.Stat(s.root.Path(filepath.Dir(m.name)))
	switch deleted := m.file != nil && !m.linked(); {
	case m.last.end == 0 || m.overwritten() || deleted || replaced && m.lost():
		return false
	case replaced || m.found.name != "":
		s.park(m, removed, 0)
	case err != nil:
		s.park(m, dirMissing, tagOf(m.name))
	default:
		s.park(m, removed, tagOf(m.name))
	}
	return true
}

// unpark reactivates the parked members that an unclaimed file points to. It returns astray plus
// those whose own file is not in place, for example because it was rotated meanwhile.
func (s *scan) unpark(astray []*member) []*member {
	if len(s.parked) == 0 || len(s.claimed) == len(s.matching.byInode) {
		return astray
	}
	free := make(map[pathTag]beside)
	for _, one := range s.matching.all {
		if !s.claimed[one.inode()] {
			free[tagOf(one.name)] = one
		}
	}
	for _, m := range astray {
		delete(free, tagOf(m.name))
	}
	s.parked = slices.DeleteFunc(s.parked, func(m *member) bool {
		one, ok := s.matching.byInode[m.inode()]
		if !ok || s.claimed[one.inode()] || !s.returned(m, one) {
			if one, ok = free[m.id.tag]; !ok || !s.returned(m, one) {
				return false
			}
		}
		if s.enlist(m, one.name); !s.inPlace(m) {
			astray = append(astray, m)
		}
		return true
	})
	slices.SortFunc(s.members, func(a, b *member) int { return cmp.Compare(a.last.partition, b.last.partition) })
	return astray
}

// returned reports whether a file may be that of a parked member or its successor by rotation.
// A file that was removed and created again is new input, even if its content is the same.
func (s *scan) returned(m *member, one beside) bool {
	f, info, err := s.look(one)
	if err != nil {
		return false
	}
	defer f.Close()
	id, _ := identityOf(f, 0) // claim reports errors
	if same := id.inode(m.id); same || m.id.tag != tagOf(one.name) || len(one.name) > maxName {
		return same && len(one.name) <= maxName
	}
	if m.parking.reason != removed || id.born == 0 || age(id.born, info) < m.parking.since-int64(clockGrain) {
		return true
	}
	old, ok := s.neighbours(one.name).byInode[m.inode()]
	return ok && folder{root: s.root, name: one.name}.rotated(old.name)
}

// enlist makes m an active member under a name.
func (s *scan) enlist(m *member, name string) {
	s.call(m, name)
	m.parking, m.id.tag, m.home = parking{}, 0, folder{root: s.root, name: name}.home().name
	s.members, s.changed = append(s.members, m), append(s.changed, m)
}

// evict drops expired positions, and the oldest ones if new files need their space.
func (s *scan) evict() {
	excess := len(s.parked) + len(s.members) + len(s.matching.byInode) - len(s.claimed) - maxRemembered
	s.parked = slices.DeleteFunc(s.parked, func(m *member) bool {
		expired := m.parking.reason == removed && s.began-m.parking.since > int64(keepRemoved)
		if !expired && (excess <= 0 || m.parking.since == s.began) {
			return false
		}
		s.evicted, excess = append(s.evicted, m.last.partition), excess-1
		return true
	})
}
