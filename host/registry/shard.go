// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"iter"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Shards yields the shards of the domain and their ownership, in ascending order. No command splits
// a domain, so there is only shard 0. The caller must not modify an ownership.
func (d *Domain) Shards() iter.Seq2[ident.Shard, *Ownership] {
	return func(yield func(ident.Shard, *Ownership) bool) { yield(0, &d.Ownership) }
}

// Shard returns the ownership of a shard, or nil if the domain has no such shard.
func (d *Domain) Shard(s ident.Shard) *Ownership {
	if s != 0 {
		return nil
	}
	return &d.Ownership
}

// ShardOf returns the shard that holds an operator or relay.
func (d *Domain) ShardOf(Key) ident.Shard { return 0 }
