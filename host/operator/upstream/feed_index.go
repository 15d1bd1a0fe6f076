// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// feedIndex has what a hub derives from the feeds of a graph. It is immutable, and the zero value is the
// index of no feeds.
type feedIndex struct {
	// By stateful operator.
	producers     map[ident.Ref][]ident.Task
	peers         map[ident.Ref][][]ident.Task
	expirySources map[ident.Ref][]expirySource
	// below is the inverse of model.Feed.Above. Its lists have no order.
	below map[ident.Ref][]ident.Ref
}

// next returns the index of after, given that x is that of before. It calls tasksOf for the operators
// that the new and changed feeds name.
func (x feedIndex) next(before, after map[ident.Ref]*model.Feed, tasksOf func(ident.Ref) []ident.Task) feedIndex {
	changed := changedFeeds(before, after)
	if len(changed) == 0 {
		return x
	}
	x = feedIndex{writable(x.producers), writable(x.peers), writable(x.expirySources), writable(x.below)}

	// Remove the changed operators. Each list that is about to change is copied once.
	copied := make(map[ident.Ref]bool)
	for operator := range changed {
		delete(x.producers, operator)
		delete(x.peers, operator)
		delete(x.expirySources, operator)
		for _, feed := range []*model.Feed{before[operator], after[operator]} {
			if feed != nil {
				maps.Copy(copied, feed.Above)
			}
		}
	}
	for above := range copied {
		x.below[above] = slices.DeleteFunc(slices.Clone(x.below[above]), func(ref ident.Ref) bool { return changed[ref] })
		if len(x.below[above]) == 0 {
			delete(x.below, above)
		}
	}

	for operator := range changed {
		if feed := after[operator]; feed != nil {
			x.add(operator, feed, tasksOf)
		}
	}
	return x
}

func (x feedIndex) add(operator ident.Ref, feed *model.Feed, tasksOf func(ident.Ref) []ident.Task) {
	for above := range feed.Above {
		x.below[above] = append(x.below[above], operator)
	}
	for _, refs := range feed.Peers {
		var tasks []ident.Task
		for _, ref := range refs {
			tasks = append(tasks, tasksOf(ref)...)
		}
		x.peers[operator] = append(x.peers[operator], tasks)
	}
	for _, ref := range feed.Producers {
		x.producers[operator] = append(x.producers[operator], tasksOf(ref)...)
	}
	for ref, mayWait := range feed.ExpirySources { // these include the sources of its lapses
		for _, task := range tasksOf(ref) {
			x.expirySources[operator] = append(x.expirySources[operator], expirySource{task, mayWait})
		}
	}
}

// changedFeeds returns the operators that gain, lose or change their feed.
func changedFeeds(before, after map[ident.Ref]*model.Feed) map[ident.Ref]bool {
	changed := make(map[ident.Ref]bool)
	remaining := 0
	for operator, feed := range after {
		old, existed := before[operator]
		if existed {
			remaining++
		}
		if old != feed {
			changed[operator] = true
		}
	}
	if remaining == len(before) {
		return changed
	}
	for operator := range before {
		if after[operator] == nil {
			changed[operator] = true
		}
	}
	return changed
}

// writable returns a copy of m that is never nil.
func writable[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return make(map[K]V)
	}
	return maps.Clone(m)
}
