// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Seek records the newest START AT of a domain, for sources that can seek by time. It is zero if there
// was none.
type Seek struct {
	Revision ident.Revision
	At       vtime.Logical
}

// AssignPartitions reports the partitions that an ingestor has found at its source, and assigns them
// to its instances. It is stale unless the ingestor's definition and its shard's owner are current.
type AssignPartitions struct {
	Domain   ident.Domain
	Ingestor ident.Name
	// Changed is that of the ingestor's definition.
	Changed    ident.Revision
	OwnerEpoch ident.Revision
	Instances  uint32
	// Partitions ascend from 1.
	Partitions []uint32
}

// PartitionAssignment records which instance of an ingestor reads which partition. It is immutable.
type PartitionAssignment struct {
	Revision  ident.Revision
	Instances uint32
	// Partitions ascend by number.
	Partitions []AssignedPartition
}

// AssignedPartition is a partition, from 1, and its instance, from 0.
type AssignedPartition struct{ Number, Instance uint32 }

// Pending reports whether applying b to s would change an assignment.
func (b *AssignPartitions) Pending(s *State) bool { return b.verdict(s) == Applied }

func (b *AssignPartitions) verdict(s *State) Verdict {
	d := s.Domains[b.Domain]
	if d == nil || d.Shard(d.ShardOf(Key{ident.KindIngestor, b.Ingestor})).OwnerEpoch != b.OwnerEpoch {
		return Stale
	}
	if def := d.Definitions.At(Key{Kind: ident.KindIngestor, Name: b.Ingestor}); def == nil || def.Changed != b.Changed {
		return Stale
	}
	old := d.Partitions[b.Ingestor]
	same := func(p AssignedPartition, number uint32) bool { return p.Number == number }
	if old.Instances == b.Instances && slices.EqualFunc(old.Partitions, b.Partitions, same) {
		return Kept
	}
	return Applied
}

func (b *AssignPartitions) apply(s *State, _ *Command) (*State, Result) {
	switch b.verdict(s) {
	case Stale:
		return s, Result{Verdict: Stale}
	case Kept:
		return s, unchanged()
	}
	a := PartitionAssignment{Revision: s.Revision, Instances: b.Instances}
	for _, number := range b.Partitions {
		a.Partitions = append(a.Partitions, AssignedPartition{number, uint32(descriptor.InstanceOf(number, int(b.Instances)))})
	}
	next := *s.Domains[b.Domain]
	all := map[ident.Name]PartitionAssignment{}
	maps.Copy(all, next.Partitions)
	all[b.Ingestor], next.Partitions = a, all
	return s.withDomain(&next), applied()
}

// unassign discards the assignment of a dropped object. d is private to the caller, but its map is not.
func (d *Domain) unassign(k Key) {
	if _, ok := d.Partitions[k.Name]; ok && k.Kind == ident.KindIngestor {
		d.Partitions = maps.Clone(d.Partitions)
		delete(d.Partitions, k.Name)
		if len(d.Partitions) == 0 {
			d.Partitions = nil
		}
	}
}
