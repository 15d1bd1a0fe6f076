// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"maps"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// followers has the operators that need notifications; see origin.Upstream.Follow.
type followers struct {
	mu sync.Mutex
	// partitions has no zeros.
	partitions map[ident.Ref]int
}

func (v *view) Follow(change int) {
	f, ref := &v.hub.followers, v.operator.Ref
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.partitions == nil {
		f.partitions = make(map[ident.Ref]int)
	}
	f.partitions[ref] += change
	if f.partitions[ref] == 0 {
		delete(f.partitions, ref)
	}
}

func (f *followers) all() []ident.Ref {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Keys(f.partitions))
}

// notifyFollowers notifies at least the followers downstream. It visits either all followers or all
// operators downstream, whichever are fewer. The write log has every view downstream, and a commit must
// not cost as much as their number.
func (v *view) notifyFollowers() {
	f, n := &v.hub.followers, v.neighbors()
	listeners := n.downstream()
	f.mu.Lock()
	if len(f.partitions)*followerCost < len(listeners) {
		listeners = nil
		for ref := range f.partitions {
			if feed := n.state.ByOperator.At(ref); feed != nil && feed.Above[v.operator.Ref] {
				listeners = append(listeners, n.state.listeners.At(ref)...)
			}
		}
	}
	f.mu.Unlock()
	notifyAll(listeners)
}

// followerCost is about how many listeners can be notified in the time that it takes to look up one.
const followerCost = 8
