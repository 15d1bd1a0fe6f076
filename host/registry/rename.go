// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
)

// StorageRef returns the reference under which the state of an object is stored. It stays the same when
// the object is renamed. d may be nil.
func (d *Domain) StorageRef(ref ident.Ref) ident.Ref {
	if d == nil {
		return ref
	}
	if def := d.Definitions.At(Key{ref.Kind, ref.Name}); def != nil {
		ref.Name = def.StoredAs()
	}
	return ref
}

// FindStored returns the definition of a kind that has a storage name, or nil. d may be nil.
func (d *Domain) FindStored(kind ident.Kind, storageName ident.Name) *Definition {
	if d == nil {
		return nil
	}
	name := cmp.Or(d.renamed.At(Key{kind, storageName}), storageName)
	def := d.Definitions.At(Key{kind, name})
	if def == nil || def.StoredAs() != storageName {
		return nil
	}
	return def
}

// Renamed yields the definitions of a kind whose names differ from their storage names.
func (d *Domain) Renamed(kind ident.Kind) iter.Seq[*Definition] {
	return func(yield func(*Definition) bool) {
		for stored, name := range d.renamed.From(Key{Kind: kind}) {
			if stored.Kind != kind || !yield(d.Definitions.At(Key{kind, name})) {
				return
			}
		}
	}
}

// ShardsOfStored is ShardsOf for a reference with a storage name.
func (d *Domain) ShardsOfStored(ref ident.Ref) []ident.Shard {
	if def := d.FindStored(ref.Kind, ref.Name); def != nil {
		return d.ShardsOf(def.Key)
	}
	return onlyShardZero
}

// ShardOfStoredTask is ShardOfTask for a task with a storage name.
func (d *Domain) ShardOfStoredTask(t ident.Task) ident.Shard {
	return shardAt(d.ShardsOfStored(t.Ref), int(t.Subtask.Index))
}

// StoredAs returns the storage name.
func (def *Definition) StoredAs() ident.Name { return cmp.Or(def.StorageName, def.Key.Name) }

// rename moves each definition that a put stores under a new name, with all that d records for it. The
// moves are simultaneous, so names may be swapped. d is private to the caller, but its maps are not.
func (d *Domain) rename(puts []Put, at ident.Revision) {
	moves := map[Key]Key{}
	var moved []*Definition
	for _, p := range puts {
		old := d.FindStored(p.Key.Kind, cmp.Or(p.StorageName, p.Key.Name))
		if old != nil && old.Key != p.Key {
			def := *old
			def.Key, def.StorageName = p.Key, p.StorageName
			moves[old.Key] = p.Key
			moved = append(moved, &def)
		}
	}
	if len(moves) == 0 {
		return
	}
	for from, to := range moves {
		d.undefine(from)
		if _, vacated := moves[to]; !vacated && d.Layout.Has(to) { // the entry of a dropped object
			d.LayoutChanged = at
		}
	}
	for _, def := range moved {
		d.Define(def)
	}
	d.Layout = moveKeys(d.Layout, moves)
	d.lifetimes = moveKeys(d.lifetimes, moves)
	d.Partitions = moveIngestors(d.Partitions, moves)
	d.Claims = moveIngestors(d.Claims, moves)
	for shard, o := range d.Shards() {
		d.SetShard(shard, o.withRenamed(moves))
	}
}

// moveKeys returns m with the values of the old keys under the new ones.
func moveKeys[V any](m sorted.Map[Key, V], moves map[Key]Key) sorted.Map[Key, V] {
	next := m
	for from, to := range moves {
		next = next.Without(from).Without(to)
	}
	for from, to := range moves {
		if value, ok := m.Get(from); ok {
			next = next.With(to, value)
		}
	}
	return next
}

// moveIngestors is moveKeys for a map by the names of ingestors. It does not modify m.
func moveIngestors[V any](m map[ident.Name]V, moves map[Key]Key) map[ident.Name]V {
	next := maps.Clone(m)
	for from, to := range moves {
		if from.Kind == ident.KindIngestor {
			delete(next, from.Name)
			delete(next, to.Name)
		}
	}
	for from, to := range moves {
		if value, ok := m[from.Name]; ok && from.Kind == ident.KindIngestor {
			next[to.Name] = value
		}
	}
	return next
}

// withRenamed returns o, or a copy whose record of the last recovery has the new names.
func (o *Ownership) withRenamed(moves map[Key]Key) *Ownership {
	if len(o.Recovered) == 0 {
		return o
	}
	next := *o
	next.Recovered = slices.Clone(o.Recovered)
	for i, outcome := range next.Recovered {
		next.Recovered[i].Key = cmp.Or(moves[outcome.Key], outcome.Key)
	}
	return &next
}
