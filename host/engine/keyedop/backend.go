// SPDX-License-Identifier: Apache-2.0

// Package keyedop implements operator.Stateful and operator.Backend for the operators that package
// stateful runs. It connects them to the node's store and its replicas.
package keyedop

import (
	"context"
	"log/slog"
	"sync"

	"github.com/nervix-go/nervix/host/clock/fifo"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
)

// Backend builds the operators of one kind and deletes their state when it becomes unreachable.
type Backend struct {
	Kind ident.Kind
	// PerRun is set if every START without KEEP STATE clears the state.
	PerRun bool

	Node  ident.Node
	Store *state.Store
	// Standby replicates the store. It is nil on a node without peers.
	Standby *standby.Standby
	Log     *slog.Logger

	rescaling fifo.Mutex // held by Rescale
	// Reading must be locked around Read. An operator that opens its state waits for it.
	Reading RWMutex
	stopped struct {
		sync.Mutex
		states []*StoppedState
	}
	// Transient is set if Store is discarded with the process. unwritten then maps each keyed.ID to its
	// stateful.Config.Unwritten.
	Transient bool
	unwritten sync.Map
}

// generation returns the generation of an operator's state. It starts with the revision that created
// the operator or last cleared its state, and later generations sort after earlier ones. ok is
// false if d has no such operator. d may be nil.
func (b *Backend) generation(d *registry.Domain, ref ident.Ref) (generation string, ok bool) {
	if d == nil {
		return "", false
	}
	def := d.Definitions.At(registry.Key{Kind: ref.Kind, Name: ref.Name})
	if def == nil {
		return "", false
	}
	return b.generationOf(d, def), true
}

// generationOf is generation for a definition of d.
func (b *Backend) generationOf(d *registry.Domain, def *registry.Definition) string {
	generation := sortable(max(uint64(def.Created), uint64(def.Cleared), d.PositionEpoch))
	if b.PerRun {
		generation += "/" + sortable(d.ClearingStarts())
	}
	return generation
}

// id returns the ID of a subtask's state in d.
func (b *Backend) id(d *registry.Domain, ref ident.Ref, subtask uint8) keyed.ID {
	generation, _ := b.generation(d, ref)
	return keyed.ID{Ref: d.StorageRef(ref), Subtask: subtask, Generation: generation}
}

func sortable(n uint64) string { return operator.GenerationAt(ident.Revision(n)) }

// sweep deletes the state that is unreachable in s and in every later revision. A replica can hold
// state that was created after s.
func (b *Backend) sweep(s *registry.State, within func(ident.Ref) bool) {
	future := sortable(uint64(s.Revision) + 1)
	superseded := func(id keyed.ID) bool {
		d, current := s.Domains[id.Ref.Domain], future
		if d != nil && d.Reservation != 0 && id.Generation == operator.GenerationAt(d.Reservation) {
			return false
		}
		if def := d.FindStored(id.Ref.Kind, id.Ref.Name); def != nil {
			current = b.generationOf(d, def)
		}
		return id.Generation < current
	}
	selected := func(ref ident.Ref) bool { return ref.Kind == b.Kind && within(ref) }
	b.Store.SweepKeyedOf(selected, superseded, func(err error) {
		if err != nil {
			b.Log.Warn("unreachable state was not deleted; the next start of the node tries again", "error", err)
		}
	})
}

// Recover implements operator.Backend.
func (b *Backend) Recover(s *registry.State) { b.sweep(s, func(ident.Ref) bool { return true }) }

// Collect implements operator.Backend.
func (b *Backend) Collect(before *registry.Domain, next *registry.State, _ func(ident.Ref) operator.Stateful) {
	names, all := b.endedState(before, next.Domains[before.Name])
	if all || len(names) > 0 {
		b.sweep(next, func(ref ident.Ref) bool { return (all || names[ref.Name]) && ref.Domain == before.Name })
	}
}

// endedState returns the storage names of the operators whose state a revision may have made unreachable, or
// reports that this applies to all. after is nil if the domain was dropped.
func (b *Backend) endedState(before, after *registry.Domain) (names map[ident.Name]bool, all bool) {
	if after == nil || after.Created != before.Created || after.PositionEpoch != before.PositionEpoch ||
		after.ClearingStarts() != before.ClearingStarts() || after.Reservation != before.Reservation {
		return nil, true
	}
	names = make(map[ident.Name]bool)
	addsOrDrops := false
	for key := range sorted.Changed(before.Definitions, after.Definitions) {
		old, def := before.Definitions.At(key), after.Definitions.At(key)
		switch {
		case old == nil, def == nil && key.Kind != b.Kind:
			addsOrDrops = true
		case def == nil, def.Created != old.Created, def.Cleared != old.Cleared, def.StoredAs() != old.StoredAs():
			names[old.StoredAs()] = true
		}
	}

	// A replica can get the state of operators that no revision here has had, or get it after their drop.
	return names, b.Standby != nil && (len(names) > 0 || !addsOrDrops)
}

// Inspect implements operator.Backend. Only a running operator knows the size of its state.
func (b *Backend) Inspect(*registry.Domain, ident.Ref, *describe.Observation) {}

// Interrupt implements operator.Backend. The backend of WASM processors interrupts all guests.
func (b *Backend) Interrupt(context.Context) error { return nil }
