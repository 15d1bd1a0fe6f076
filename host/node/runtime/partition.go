// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/lanes"
)

// maxPartitions bounds the bundles of one flush: on a large machine more of them would only be smaller. Branches with state use all lanes still.
const maxPartitions = 8

// Partitions is the number of partitions of keys in this process.
func Partitions(exec *lanes.Executor) int { return min(exec.Len(), maxPartitions) }

// Partition is the partition of the keys of a bundle, 0 for unbranched rows. All keys of a bundle have the same, and a key has the same in
// every node, so the rows of a branch cannot overtake each other.
func Partition(exec *lanes.Executor, groups []batch.Group) int {
	if groups == nil {
		return 0
	}
	return partitionOf(groups[0].Hash, exec.Len())
}

func partitionOf(hash uint32, laneCount int) int {
	return laneIndex(hash, laneCount) & (maxPartitions - 1)
}

func laneIndex(hash uint32, laneCount int) int { return int(uint64(hash) * uint64(laneCount) >> 32) }
