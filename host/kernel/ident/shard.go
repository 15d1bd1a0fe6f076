// SPDX-License-Identifier: Apache-2.0

package ident

// Shard numbers the units of ownership within a domain. Shard 0 holds every operator that is not
// assigned to another shard.
type Shard uint8

// ShardID identifies a shard in a cluster.
type ShardID struct {
	Domain Domain
	Shard  Shard
}
