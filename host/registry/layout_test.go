// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

func TestPlaceCreated(t *testing.T) {
	const now = 7
	key := Key{Kind: ident.KindIngestor, Name: "i"}
	for _, c := range []struct {
		name          string
		created       ident.Revision
		shards, want  []ident.Shard
		layoutChanged ident.Revision
	}{
		{"new member", now, []ident.Shard{0, 1}, []ident.Shard{0, 1}, now},
		{"member with state", now - 1, []ident.Shard{0, 1}, onlyShardZero, 0},
		{"ended shard", now, []ident.Shard{0, 2}, onlyShardZero, 0},
		{"other parallelism", now, []ident.Shard{0, 1, 1}, onlyShardZero, 0},
	} {
		var d Domain
		d.SetShard(1, &Ownership{})
		def := &Definition{Key: key, Text: "CREATE INGESTOR i PARALLELISM 2", Created: c.created}
		d.Definitions = d.Definitions.With(key, def)

		d.placeCreated([]Assignment{{Key: key, SubtaskShards: c.shards}}, now)
		if !slices.Equal(d.ShardsOf(key), c.want) || d.LayoutChanged != c.layoutChanged {
			t.Errorf("%s: shards %v since revision %d, want %v since %d",
				c.name, d.ShardsOf(key), d.LayoutChanged, c.want, c.layoutChanged)
		}
	}
}
