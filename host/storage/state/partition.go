// SPDX-License-Identifier: Apache-2.0

package state

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Partition is the position of one partition of a source, such as one file of a glob. It is stored
// as a Position whose identity starts with the name.
type Partition struct {
	// Instance is 1 or more.
	Instance Instance
	// Name and Identity have at most MaxIdentityBytes-2 bytes together.
	Name            string
	Identity, Bytes []byte
	// Tracking is as in Position.
	Tracking []byte
}

// PutPartitions atomically stores copies of some partitions of an ingestor and deletes others. It
// ignores k.Instance and treats epochs as PutPosition does. There must be only one writer.
func (s *Store) PutPartitions(k PositionKey, changed []Partition, deleted []Instance) Ticket {
	positions := make([]Position, len(changed))
	for i, p := range changed {
		identity := append(binary.LittleEndian.AppendUint16(nil, uint16(len(p.Name))), p.Name...)
		positions[i] = Position{
			Identity: append(identity, p.Identity...), Bytes: slices.Clone(p.Bytes), Tracking: slices.Clone(p.Tracking),
		}
		if err := checkPosition(k, positions[i]); err != nil {
			return Ticket{rejected: err}
		}
	}
	if slices.Contains(deleted, 0) || slices.ContainsFunc(changed, func(p Partition) bool { return p.Instance == 0 }) {
		return Ticket{rejected: misuse("a partition with the number 0")}
	}
	return s.accept(func(r *round) error {
		known, err := s.progressLocked(r, k)
		if err != nil {
			return err
		}
		for i, p := range positions {
			k.Instance = changed[i].Instance
			p.Sequence = known.at[k.Instance].Sequence + 1
			known.at[k.Instance] = p
			r.put(k.bytes(), encodePosition(p))
		}
		for _, k.Instance = range deleted {
			delete(known.at, k.Instance)
			r.put(k.bytes(), nil)
		}
		return nil
	})
}

// GetPartition returns a copy of the newest accepted partition k.Instance, or the zero value.
func (s *Store) GetPartition(k PositionKey) (Partition, error) {
	p, found, err := s.GetPosition(k)
	if !found {
		return Partition{}, err
	}
	return s.partitionOf(k.Instance, p)
}

// partitionOf splits the name from the identity of a stored position. The result shares memory with p.
func (s *Store) partitionOf(instance Instance, p Position) (Partition, error) {
	name, identity, ok := cutPartitionName(p.Identity)
	if !ok {
		return Partition{}, damaged(s.dir, "the name of a partition is unreadable", nil)
	}
	return Partition{instance, name, identity, p.Bytes, p.Tracking}, nil
}

func cutPartitionName(stored []byte) (name string, identity []byte, ok bool) {
	if len(stored) < 2 || int(binary.LittleEndian.Uint16(stored)) > len(stored)-2 {
		return "", nil, false
	}
	end := 2 + int(binary.LittleEndian.Uint16(stored))
	return string(stored[2:end]), stored[end:], true
}

// PartitionName returns the name in the StoredPosition.Value of a partition, or "" if it is unreadable.
func PartitionName(value []byte) string {
	p, _, _ := decodePosition(value)
	name, _, _ := cutPartitionName(p.Identity)
	return name
}

// Partition decodes p. The position of a source without partitions has the instance 0 and no name. The
// result is empty if p is unreadable.
func (p StoredPosition) Partition() Partition {
	position, _, _ := decodePosition(p.Value)
	decoded := Partition{p.Key.Instance, "", position.Identity, position.Bytes, position.Tracking}
	if p.Key.Instance != 0 {
		decoded.Name, decoded.Identity, _ = cutPartitionName(position.Identity)
	}
	return decoded
}

// HasPosition reports whether a StoredPosition.Value has a position, and not only a name or tracking data.
func HasPosition(value []byte) bool {
	p, _, _ := decodePosition(value)
	return len(p.Bytes) > 0
}

// GetPartitions returns copies of the newest accepted partitions in k's epoch, ordered by instance.
func (s *Store) GetPartitions(k PositionKey) (all []Partition, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := s.mu.positions[k.id()]
	if err := s.unavailableLocked(); err != nil || known == nil || known.epoch != k.Epoch {
		return nil, err
	}
	for instance, p := range known.at {
		if instance == 0 {
			continue
		}
		partition, err := s.partitionOf(instance, p.clone())
		if err != nil {
			return nil, err
		}
		all = append(all, partition)
	}
	slices.SortFunc(all, func(a, b Partition) int { return cmp.Compare(a.Instance, b.Instance) })
	return all, nil
}
