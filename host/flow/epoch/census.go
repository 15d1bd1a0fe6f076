// SPDX-License-Identifier: Apache-2.0

package epoch

import (
	"maps"

	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// census counts the operators of a group, so that a Successor need visit only those that have changed. It is
// immutable, and the zero value is that of an empty group.
type census struct {
	tables    int
	operators map[levelShard]int // has no zeros
}

type levelShard struct {
	level int
	shard ident.Shard
}

// next returns the census of after, given that c is that of before.
func (c census) next(before, after *Group) census {
	operators := make(map[levelShard]int, len(c.operators))
	maps.Copy(operators, c.operators)
	count := func(op Operator, change int) {
		if op.Table != "" {
			c.tables += change
		}
		for _, shard := range op.Shards {
			operators[levelShard{op.Level, shard}] += change
		}
	}
	for name := range hashtrie.Changed(before.Operators, after.Operators) {
		count(before.Operators.At(name), -1)
		count(after.Operators.At(name), 1)
	}
	maps.DeleteFunc(operators, func(_ levelShard, n int) bool { return n == 0 })
	return census{c.tables, operators}
}

// levels returns the shards that have operators of each level, in ascending order.
func (c census) levels() map[int][]ident.Shard {
	levels := make(map[int][]ident.Shard)
	for at := range c.operators {
		levels[at.level] = union(levels[at.level], []ident.Shard{at.shard})
	}
	return levels
}
