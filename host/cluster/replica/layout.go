// SPDX-License-Identifier: Apache-2.0

package replica

import (
	"iter"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Layout divides a domain into shards. It is implemented and documented by *registry.Domain.
type Layout interface {
	Shards() iter.Seq2[ident.Shard, *registry.Ownership]
	Shard(ident.Shard) *registry.Ownership
	ShardOf(registry.Key) ident.Shard
}

// Layout returns the layout by which the state of d is replicated.
func (c *Copies) Layout(d *registry.Domain) Layout {
	if c.config.Layout != nil {
		return c.config.Layout(d)
	}
	return d
}
