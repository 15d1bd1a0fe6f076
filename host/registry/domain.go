// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/kernel/sorted"
)

// Pace says whether a domain has a clock of its own. The numbers are stored.
type Pace uint8

// The paces.
const (
	Unpaced Pace = 1
	Paced   Pace = 2
)

func (p Pace) String() string {
	if p == Paced {
		return "PACED"
	}
	return "UNPACED"
}

// Placement is the default placement policy of a domain. The numbers are stored.
type Placement uint8

// The placement policies.
const (
	PlacementNeutral           Placement = 1
	PlacementRequireColocation Placement = 2
	PlacementPreferColocation  Placement = 3
	PlacementSuggestSeparation Placement = 4
)

func (p Placement) String() string {
	switch p {
	case PlacementRequireColocation:
		return "REQUIRE COLOCATION"
	case PlacementPreferColocation:
		return "PREFER COLOCATION"
	case PlacementSuggestSeparation:
		return "SUGGEST SEPARATION"
	default:
		return "NEUTRAL"
	}
}

// Status is the committed lifecycle of a domain. The numbers are stored.
type Status uint8

// The lifecycles. The pause inside an alteration is not one.
const (
	Stopped Status = 1
	Running Status = 2
)

func (s Status) String() string {
	if s == Running {
		return "RUNNING"
	}
	return "STOPPED"
}

// Key names one definition inside a domain: a name is unique within its kind.
type Key struct {
	Kind ident.Kind
	Name ident.Name
}

// In is the key as a reference for diagnostics.
func (k Key) In(d ident.Domain) ident.Ref { return ident.Ref{Domain: d, Kind: k.Kind, Name: k.Name} }

// Compare is CompareKeys.
func (k Key) Compare(other Key) int { return CompareKeys(k, other) }

// CompareKeys orders keys by kind, then name.
func CompareKeys(a, b Key) int {
	if a.Kind != b.Kind {
		return cmp.Compare(a.Kind, b.Kind)
	}
	return strings.Compare(string(a.Name), string(b.Name))
}

// Definition is one stored model. It is immutable.
type Definition struct {
	Key          Key
	Text         string // canonical NSPL; SHOW CREATE prints exactly this
	Grammar      uint32 // version of the grammar that printed it
	Dependencies []Key  // what it references in its domain, ascending
	Descriptor   string // of a client: the terms of its connector when it was created, as JSON; empty in 10f396b
	Created      ident.Revision
	Changed      ident.Revision
	History      *History // may be nil or outdated; use Domain.History
	// Cleared is the revision that last deleted its keyed state while the domain was stopped, or 0.
	Cleared ident.Revision
	// StorageName is the name that the object's state is stored under, or empty if that is its name. It is
	// unique within a kind and never changes.
	StorageName ident.Name
	// Stateless is set for an emitter that is known to store nothing; see model.Candidate.EmitterStates.
	Stateless bool
	// TargetReused is the revision at which an emitter took up the target of an earlier one, or 0; see
	// TargetChanges.
	TargetReused ident.Revision
}

// Domain is the committed state of one domain. It is immutable; readers may not change its maps.
type Domain struct {
	Name      ident.Domain
	Text      string // canonical CREATE DOMAIN
	Grammar   uint32
	Pace      Pace
	Placement Placement
	// Pacing is set in a paced domain.
	Pacing clock.Pace
	Status Status
	// Mapping is set while a paced generation runs.
	Mapping clock.Mapping
	// Fence is who may produce the ticks of a paced domain. Its revisions begin at the domain's own, so that no report for an earlier domain
	// of the same name matches a later one.
	Fence clock.Fence
	// Generation counts the starts: LIST DOMAINS prints it as start_version.
	Generation ident.Generation
	// FailedStarts counts those of them that never became ready. 10f396b counted none.
	FailedStarts uint64
	// KeptStarts counts the starts that kept the entries of materialized relays.
	KeptStarts uint64
	// Flushing is set while a stopped domain runs without its sources, only to emit the state that a
	// change is about to reset.
	Flushing bool
	// Imported is set from a restore until the first start.
	Imported bool
	// Holds are in force until the domain is released. Unreleased is set from the restore of a copy until
	// then, or until it starts without a hold.
	Holds      []Hold
	Unreleased bool
	// Copies counts the owner and the replicas that REPLICAS asks for. It is 0 without that clause.
	Copies uint32
	// PositionEpoch names one life of the domain-owned source positions. START AT NOW sets it to its own revision, so that positions kept
	// under an earlier epoch are never read again, also when a domain is dropped and created under the same name.
	PositionEpoch uint64
	Seek          Seek
	// Partitions has the assignment of each ingestor whose instances divide partitions with stored positions.
	Partitions map[ident.Name]PartitionAssignment
	// Claims has the assignment of each parallel ingestor whose partitions have no numbers.
	Claims map[ident.Name]*Claims
	// Marks has the losses of tables, views and emitters. Some may be outdated; see CurrentMarks.
	Marks []loss.Mark
	// Grants has the privileges on its tables, views and schemas.
	Grants Grants
	// LoginRules apply to the sessions that select the domain.
	LoginRules ident.LoginRules
	// Model is the revision that last changed the definitions; a mutation names the one it was planned against.
	Model   ident.Revision
	Created ident.Revision
	Restore Restore
	// Reservation is the revision of the current ReserveState, or 0.
	Reservation ident.Revision
	// Committing is the transaction that holds the mutation fence; zero when none does.
	Committing  ident.Reference
	Definitions sorted.Map[Key, *Definition]
	// Ownership is that of shard 0; see Shards and Assignment.
	Ownership Ownership
	// Layout assigns operators and relays to shards. LayoutChanged is the revision of the last relocation
	// or other change to it, or 0.
	Layout        Layout
	LayoutChanged ident.Revision
	// Relocation is the one in progress, or nil. Relocated is the outcome of the last one.
	Relocation *Relocation
	Relocated  RelocationResult
	// Attempt counts how often all executions had to restart, because rows between two nodes may have been
	// lost. AttemptReason explains the last restart.
	Attempt       uint64
	AttemptReason string
	// Resources are the versions beside the definitions of kind RESOURCE: one entry for each, created and dropped with it.
	Resources map[ident.Name]*Resource
	Points    Points
	// PointSerial is 0 in a committed domain. It is set in one that was read from that restore point.
	PointSerial uint64

	further    []*Ownership                // of the shards from 1 on; nil where a number is unused
	lifetimes  sorted.Map[Key, *Lifetimes] // of the checkpointed operators that have left their first
	renamed    sorted.Map[Key, ident.Name] // by storage name, for the definitions whose name differs from it
	textBytes  uint64                      // of all definitions
	withLosses int                         // counts the definitions for which recordsLoss holds
}

// ClearingStarts counts the starts that cleared the materialized relays. Their entries are stored under
// this number.
func (d *Domain) ClearingStarts() uint64 { return uint64(d.Generation) - d.KeptStarts }

// Starts counts the successful starts of the domain, including those before its backup was taken.
func (d *Domain) Starts() uint64 {
	return uint64(d.Generation) - min(d.FailedStarts, uint64(d.Generation))
}

// HasRun reports whether a start of the domain has succeeded, here or before its backup was taken.
func (d *Domain) HasRun() bool { return d.Starts() > 0 }

// CanFlush reports whether the domain may run for a flush while it is stopped; see Flushing. An
// imported one may not, because its sinks may still belong to the domain that was backed up.
func (d *Domain) CanFlush() bool { return d.HasRun() && !d.Imported }

// Clock is what the committed state says about the clock of the domain.
func (d *Domain) Clock() clock.Lifecycle {
	return clock.Lifecycle{
		Domain: d.Name, Created: d.Created, Generation: d.Generation, Running: d.Status == Running, Paced: d.Pace == Paced, Pace: d.Pacing,
		Mapping: d.Mapping, Fence: d.Fence,
	}
}

// Keys lists the definitions, ascending by kind and name.
func (d *Domain) Keys() []Key {
	return slices.Collect(d.Definitions.Keys())
}

// Referrers lists the definitions that depend on k, ascending.
func (d *Domain) Referrers(k Key) []Key {
	var found []Key
	for key, def := range d.Definitions.All() {
		if slices.Contains(def.Dependencies, k) {
			found = append(found, key)
		}
	}
	return found
}

// OfKind yields the definitions of one kind, ascending by name, without looking at others.
func (d *Domain) OfKind(kind ident.Kind) iter.Seq2[Key, *Definition] {
	return func(yield func(Key, *Definition) bool) {
		for key, def := range d.Definitions.From(Key{Kind: kind}) {
			if key.Kind != kind || !yield(key, def) {
				return
			}
		}
	}
}

// Define enters a definition in a domain that nobody else sees yet.
func (d *Domain) Define(def *Definition) {
	d.undefine(def.Key)
	d.Definitions = d.Definitions.With(def.Key, def)
	if def.StorageName != "" {
		d.renamed = d.renamed.With(Key{def.Key.Kind, def.StorageName}, def.Key.Name)
	}
	d.textBytes += uint64(len(def.Text) + len(def.Descriptor))
	if def.recordsLoss() {
		d.withLosses++
	}
}

func (d *Domain) undefine(k Key) {
	if old := d.Definitions.At(k); old != nil {
		d.Definitions = d.Definitions.Without(k)
		d.renamed = d.renamed.Without(Key{k.Kind, old.StorageName})
		d.textBytes -= uint64(len(old.Text) + len(old.Descriptor))
		if old.recordsLoss() {
			d.withLosses--
		}
	}
}

// recordsLoss reports whether a definition is a table or view whose ast.Compiled lists missed or lost rows.
func (def *Definition) recordsLoss() bool {
	if def.Key.Kind != ident.KindView && def.Key.Kind != ident.KindTable {
		return false
	}
	return strings.Contains(def.Descriptor, `"missed":`) || strings.Contains(def.Descriptor, `"lost":`)
}

// RecordsLosses reports whether the definition of a table or view lists missed or lost rows.
func (d *Domain) RecordsLosses() bool { return d.withLosses > 0 }
