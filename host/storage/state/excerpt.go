// SPDX-License-Identifier: Apache-2.0

package state

import (
	"bytes"
)

// Selection selects among the positions and traffic of a shard.
type Selection struct {
	// All selects every position and the traffic.
	All       bool
	Traffic   bool
	Positions []PositionKey
}

// Excerpt returns a consistent snapshot of the selected positions and traffic, for another store's
// CopyExcerpt. The records have no stamps. A record without a value is a deletion.
func (s *Store) Excerpt(scope Scope, of Selection) (all []Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if of.All || of.Traffic {
		key := shardKey(spaceTraffic, scope.ShardID)
		value, _ := encodeTraffic(s.mu.traffic[scope.ShardID]) // it was encoded when it was accepted
		all = append(all, Record{Key: key, Value: value})
	}
	if of.All {
		of.Positions = s.positionKeysLocked(scope)
	}
	return append(all, s.positionRecordsLocked(scope, of.Positions)...)
}

// positionRecordsLocked returns the part of an excerpt for some positions.
func (s *Store) positionRecordsLocked(scope Scope, keys []PositionKey) (all []Record) {
	for _, k := range keys {
		id := k.id()
		known := s.mu.positions[id]
		if known == nil || !scope.containsPositions(id) || known.epoch != k.Epoch {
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

func (s *Store) positionKeysLocked(scope Scope) (keys []PositionKey) {
	for id, known := range s.mu.positions {
		if !scope.containsPositions(id) {
			continue
		}
		for instance := range known.at {
			keys = append(keys, PositionKey{id.domain, id.ingestor, known.epoch, instance, id.subtask})
		}
	}
	return keys
}

// CopyExcerpt atomically stores an excerpt and the shard's mark. If whole is set, it first deletes
// the shard's positions and traffic. A record that is malformed or outside the scope rejects the
// entire call. The records are copied.
func (s *Store) CopyExcerpt(scope Scope, excerpt []Record, whole bool, m Mark) Ticket {
	writes := make([]func(*round), len(excerpt))
	for i, r := range excerpt {
		if writes[i] = s.prepareCopy(scope, bytes.Clone(r.Key), append([]byte(nil), r.Value...)); writes[i] == nil {
			return Ticket{rejected: misuse("a malformed copy of the positions of " + string(scope.Domain))}
		}
	}
	return s.accept(func(r *round) error {
		if err := s.putMarkLocked(r, scope.ShardID, m); err != nil {
			return err
		}
		if whole {
			s.deleteShardLocked(r, scope)
		}
		for _, write := range writes {
			write(r)
		}
		return nil
	})
}

func (s *Store) deleteShardLocked(r *round, scope Scope) {
	s.deleteTrafficLocked(r, scope.ShardID)
	for id := range s.mu.positions {
		if scope.containsPositions(id) {
			s.deletePositionsLocked(r, id)
		}
	}
}

// prepareCopy validates one record of an excerpt and returns a function that applies it under the
// store's lock. It returns nil if the record is malformed or outside the scope.
func (s *Store) prepareCopy(scope Scope, key, value []byte) func(*round) {
	if bytes.Equal(key, shardKey(spaceTraffic, scope.ShardID)) {
		traffic, ok := decodeTraffic(value)
		if !ok {
			return nil
		}
		return func(r *round) {
			s.mu.traffic[scope.ShardID] = traffic
			r.put(key, value)
		}
	}
	k, named := parsePositionKey(key)
	p, _, found := decodePosition(value)
	if !named || !scope.containsPositions(k.id()) || !found && value != nil {
		return nil
	}
	return func(r *round) {
		known, err := s.progressLocked(r, k)
		if err != nil {
			return // a later epoch has superseded it
		}
		known.at[k.Instance] = p
		if !found {
			delete(known.at, k.Instance)
		}
		r.put(key, value)
	}
}
