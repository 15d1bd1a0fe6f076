// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Selection names a part of what the first database has of a domain.
type Selection struct {
	// All is every position and the traffic.
	All       bool
	Traffic   bool
	Positions []PositionKey
}

// Excerpt gives the newest accepted positions and traffic of a domain as of one moment, for CopyExcerpt of another store. The records have no
// stamps, and no value where nothing is stored.
func (s *Store) Excerpt(domain ident.Domain, of Selection) (all []Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if of.All || of.Traffic {
		key := trafficKey(domain)
		value, _ := encodeTraffic(s.mu.traffic[string(key)]) // it was encoded when it was accepted
		all = append(all, Record{Key: key, Value: value})
	}
	if of.All {
		of.Positions = s.positionKeysLocked(domain)
	}
	for _, k := range of.Positions {
		known := s.mu.positions[ingestorID{domain, k.Ingestor}]
		if known == nil || known.epoch != k.Epoch {
			continue
		}
		r := Record{Key: k.bytes()}
		if p, found := known.at[k.Instance]; found {
			r.Value = encodePosition(p)
		}
		all = append(all, r)
	}
	return all
}

func (s *Store) positionKeysLocked(domain ident.Domain) (keys []PositionKey) {
	for id, known := range s.mu.positions {
		if id.domain != domain {
			continue
		}
		for instance := range known.at {
			keys = append(keys, PositionKey{domain, id.ingestor, known.epoch, instance})
		}
	}
	return keys
}

// CopyExcerpt stores an excerpt and the mark of its domain in one atomic write; with whole it replaces all positions and traffic of the domain.
// A malformed one changes nothing. It keeps no slice and does not wait for the disk.
func (s *Store) CopyExcerpt(domain ident.Domain, excerpt []Record, whole bool, m Mark) Ticket {
	writes := make([]func(*round), len(excerpt))
	for i, r := range excerpt {
		if writes[i] = s.copyOf(domain, bytes.Clone(r.Key), append([]byte(nil), r.Value...)); writes[i] == nil {
			return Ticket{refused: misuse("a malformed copy of the positions of " + string(domain))}
		}
	}
	return s.accept(func(r *round) error {
		if err := s.putMarkLocked(r, domain, m); err != nil {
			return err
		}
		if whole {
			s.deleteDomainLocked(r, domain)
		}
		for _, write := range writes {
			write(r)
		}
		return nil
	})
}

// copyOf gives what writes one record of an excerpt under the lock; nil if it is malformed or of another domain.
func (s *Store) copyOf(domain ident.Domain, key, value []byte) func(*round) {
	if bytes.Equal(key, trafficKey(domain)) {
		traffic, ok := decodeTraffic(value)
		if !ok {
			return nil
		}
		return func(r *round) {
			s.mu.traffic[string(key)] = traffic
			r.put(key, value)
		}
	}
	k, named := parsePositionKey(key)
	p, _, found := decodePosition(value)
	if !named || k.Domain != domain || !found && value != nil {
		return nil
	}
	return func(r *round) {
		known, err := s.progressLocked(r, k)
		if err != nil {
			return // its epoch is void
		}
		if known.at[k.Instance] = p; !found {
			delete(known.at, k.Instance)
		}
		r.put(key, value)
	}
}
