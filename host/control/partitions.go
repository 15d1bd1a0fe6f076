// SPDX-License-Identifier: Apache-2.0

package control

import (
	"time"

	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// partitionsInterval is how often the observed partitions are compared with the committed ones.
const partitionsInterval = 250 * time.Millisecond

// PartitionObserver is an Installer that knows the partitions of the sources that run on its node.
type PartitionObserver interface {
	ObservedPartitions() []*registry.AssignPartitions
}

// assignPartitions has the leader commit each change to the partitions of a source, until shutdown.
// A proposal that fails is repeated in the next round, with what is observed then.
func (ag *Agent) assignPartitions(observer PartitionObserver) {
	osclock.Every(ag.ctx, partitionsInterval, func() {
		for _, b := range observer.ObservedPartitions() {
			if s := ag.State(); s.Upgraded() && b.Pending(s) {
				_, _ = ag.propose(ag.ctx, &registry.Command{Body: b})
			}
		}
	})
}
