// SPDX-License-Identifier: Apache-2.0

package state

import (
	"encoding/binary"
	"maps"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Mark is what a node of a cluster remembers about its copy of the state of a domain. It is stored as it is declared.
type Mark struct {
	// Seen is the newest committed revision by which the node has acted on the copy. A node that replays its log must not act by an older one.
	Seen ident.Revision
	// Filled says that the copy had everything at some time, and was not dropped since.
	Filled bool
	// Positions stamps the positions and the traffic of the domain as a whole.
	Positions Stamp
}

const markVersion = 1

func markKey(d ident.Domain) []byte { return appendName([]byte{byte(spaceMarks), markVersion}, d) }

// PutMark replaces the mark of a domain; the zero value deletes it. It does not wait for the disk.
func (s *Store) PutMark(domain ident.Domain, m Mark) Ticket {
	return s.accept(func(r *round) error { return s.putMarkLocked(r, domain, m) })
}

func (s *Store) putMarkLocked(r *round, domain ident.Domain, m Mark) error {
	if err := checkName(domain); err != nil {
		return err
	}
	if m == (Mark{}) {
		delete(s.mu.marks, domain)
		r.put(markKey(domain), nil)
		return nil
	}
	value, err := binary.Append(nil, binary.LittleEndian, m)
	if err == nil {
		s.raiseLocked(r, formatCopies)
		s.mu.marks[domain] = m
		r.put(markKey(domain), value)
	}
	return err
}

// Marks gives the newest accepted mark of every domain that has one.
func (s *Store) Marks() map[ident.Domain]Mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.mu.marks)
}

func (s *Store) loadMark(key, value []byte) error {
	var domain ident.Domain
	var m Mark
	_, named := cutNames(key[min(2, len(key)):], &domain)
	if n, err := binary.Decode(value, binary.LittleEndian, &m); !named || err != nil || n != len(value) {
		return damaged(s.dir, "the mark of a domain is unreadable", nil)
	}
	s.mu.marks[domain] = m
	return nil
}
