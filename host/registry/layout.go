// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"iter"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/sorted"
)

// MaxShards is the greatest number of shards in a domain.
const MaxShards = 256

// Layout assigns operators and relays to shards. An entry has either one shard, which holds all
// subtasks, or one shard for each subtask. Whatever has no entry is in shard 0.
type Layout = sorted.Map[Key, []ident.Shard]

// Member is the entry of one operator or relay in a Layout.
type Member struct {
	Key    Key
	Shards []ident.Shard
}

var onlyShardZero = []ident.Shard{0}

// ShardsOf returns the entry of an operator or relay in the layout. The caller must not modify it.
func (d *Domain) ShardsOf(k Key) []ident.Shard {
	if shards := d.Layout.At(k); shards != nil {
		return shards
	}
	return onlyShardZero
}

// ShardOf returns the shard that holds an operator or relay, or its first subtask.
func (d *Domain) ShardOf(k Key) ident.Shard { return d.ShardsOf(k)[0] }

// ShardOfTask returns the shard that holds a subtask.
func (d *Domain) ShardOfTask(t ident.Task) ident.Shard {
	return shardAt(d.ShardsOf(Key{t.Kind, t.Name}), int(t.Subtask.Index))
}

// shardAt accepts any subtask, because state of an earlier parallelism may still be stored.
func shardAt(entry []ident.Shard, subtask int) ident.Shard { return entry[subtask%len(entry)] }

// OwnerOf returns the node that runs a subtask.
func (d *Domain) OwnerOf(t ident.Task) ident.Node { return d.Shard(d.ShardOfTask(t)).Owner() }

// Split reports whether the domain has more than one shard.
func (d *Domain) Split() bool { return len(d.further) > 0 }

// Shards yields the shards of the domain and their ownership, in ascending order. The caller must not
// modify an ownership.
func (d *Domain) Shards() iter.Seq2[ident.Shard, *Ownership] {
	return func(yield func(ident.Shard, *Ownership) bool) {
		if !yield(0, &d.Ownership) {
			return
		}
		for i, o := range d.further {
			if o != nil && !yield(ident.Shard(i+1), o) {
				return
			}
		}
	}
}

// Shard returns the ownership of a shard, or nil if the domain has no such shard.
func (d *Domain) Shard(s ident.Shard) *Ownership {
	switch {
	case s == 0:
		return &d.Ownership
	case int(s) <= len(d.further):
		return d.further[s-1]
	}
	return nil
}

// SetShard sets the ownership of a shard in a domain that nobody else sees yet. nil removes a shard
// other than 0.
func (d *Domain) SetShard(s ident.Shard, o *Ownership) {
	if s == 0 {
		d.Ownership = *o
		return
	}
	all := make([]*Ownership, max(len(d.further), int(s)))
	copy(all, d.further)
	all[s-1] = o
	for len(all) > 0 && all[len(all)-1] == nil {
		all = all[:len(all)-1]
	}
	d.further = all
	if len(all) == 0 {
		d.further = nil
	}
}

// Owners returns the nodes that own a shard of the domain, in ascending order.
func (d *Domain) Owners() (nodes []ident.Node) {
	for _, o := range d.Shards() {
		nodes = append(nodes, o.Owner())
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// OwnedBy reports whether a node owns a shard of the domain.
func (d *Domain) OwnedBy(n ident.Node) bool {
	for _, o := range d.Shards() {
		if o.Owner() == n {
			return true
		}
	}
	return false
}

// LatestEpoch returns the greatest ownership epoch of the domain's shards.
func (d *Domain) LatestEpoch() (latest ident.Revision) {
	for _, o := range d.Shards() {
		latest = max(latest, o.OwnerEpoch)
	}
	return latest
}

// place stores an entry in its shortest form. d is private to the caller.
func (d *Domain) place(m Member) {
	shards := m.Shards
	if slices.Min(shards) == slices.Max(shards) {
		shards = shards[:1]
	}
	if slices.Equal(shards, onlyShardZero) {
		d.Layout = d.Layout.Without(m.Key)
	} else {
		d.Layout = d.Layout.With(m.Key, shards)
	}
}

// placeCreated adds the entries of members that a revision creates. They have no state yet, so their
// shards need no new ownership epoch. If one of those has ended since the command was planned, the member
// stays in shard 0. d is private to the caller.
func (d *Domain) placeCreated(list []Assignment, at ident.Revision) {
	ended := func(s ident.Shard) bool { return d.Shard(s) == nil }
	for _, a := range list {
		def := d.Definitions.At(a.Key)
		if len(a.SubtaskShards) == 0 || def == nil || def.Created != at || slices.ContainsFunc(a.SubtaskShards, ended) {
			continue
		}
		if len(a.SubtaskShards) == d.Parallelism(a.Key) {
			d.place(Member{Key: a.Key, Shards: a.SubtaskShards})
			d.LayoutChanged = at
		}
	}
}

// unplace removes the entries of dropped definitions. One that was created again keeps its place. d is
// private to the caller.
func (d *Domain) unplace(dropped []Key, at ident.Revision) {
	for _, k := range dropped {
		if d.Layout.Has(k) && !d.Definitions.Has(k) {
			d.Layout, d.LayoutChanged = d.Layout.Without(k), at
		}
	}
	if d.LayoutChanged == at {
		d.removeEmptyShards()
	}
}

// layoutFits reports whether each entry with several shards has one for each subtask. The parallelism of
// an operator can change only while one shard holds all its state.
func (d *Domain) layoutFits() bool {
	for k, shards := range d.Layout.All() {
		if len(shards) > 1 && len(shards) != d.Parallelism(k) {
			return false
		}
	}
	return true
}

// usedShards reports for each number whether the layout needs that shard.
func (d *Domain) usedShards() (used [MaxShards]bool) {
	used[0] = true
	for _, shards := range d.Layout.All() {
		for _, s := range shards {
			used[s] = true
		}
	}
	return used
}

func (d *Domain) removeEmptyShards() {
	used := d.usedShards()
	for s := range d.Shards() {
		if !used[s] {
			d.SetShard(s, nil)
		}
	}
}
