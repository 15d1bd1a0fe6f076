// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// feedIndex has what a hub derives from the feeds of a graph. It is immutable, and the zero value is the
// index of no feeds.
type feedIndex struct {
	// By stateful operator.
	producers     hashtrie.Map[ident.Ref, []ident.Task]
	peers         hashtrie.Map[ident.Ref, [][]ident.Task]
	expirySources hashtrie.Map[ident.Ref, []expirySource]
	// below is the inverse of model.Feed.Above.
	below hashtrie.Map[ident.Ref, hashtrie.Map[ident.Ref, bool]]
}

// next returns the index of after, given that x is that of before. It calls tasksOf for the operators
// that the new and changed feeds name.
func (x feedIndex) next(before, after model.Feeds, tasksOf func(ident.Ref) []ident.Task) feedIndex {
	for operator := range hashtrie.Changed(before, after) {
		old, feed := before.At(operator), after.At(operator)
		if old == feed {
			continue
		}
		if old != nil {
			x.remove(operator, old)
		}
		if feed != nil {
			x.add(operator, feed, tasksOf)
		}
	}
	return x
}

func (x *feedIndex) remove(operator ident.Ref, feed *model.Feed) {
	x.producers.Delete(operator)
	x.peers.Delete(operator)
	x.expirySources.Delete(operator)
	for above := range feed.Above {
		below := x.below.At(above)
		below.Delete(operator)
		if below.Len() == 0 {
			x.below.Delete(above)
		} else {
			x.below.Set(above, below)
		}
	}
}

func (x *feedIndex) add(operator ident.Ref, feed *model.Feed, tasksOf func(ident.Ref) []ident.Task) {
	for above := range feed.Above {
		below := x.below.At(above)
		below.Set(operator, true)
		x.below.Set(above, below)
	}
	for _, refs := range feed.Peers {
		var tasks []ident.Task
		for _, ref := range refs {
			tasks = append(tasks, tasksOf(ref)...)
		}
		x.peers.Set(operator, append(x.peers.At(operator), tasks))
	}

	var producers []ident.Task
	for _, ref := range feed.Producers {
		producers = append(producers, tasksOf(ref)...)
	}
	x.producers.Set(operator, producers)

	var sources []expirySource
	for ref, mayWait := range feed.ExpirySources { // these include the sources of its lapses
		for _, task := range tasksOf(ref) {
			sources = append(sources, expirySource{task, mayWait})
		}
	}
	if sources != nil {
		x.expirySources.Set(operator, sources)
	}
}
