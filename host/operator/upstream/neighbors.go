// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"sync"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// neighbors has what one operator looks up in a hubState. Progress passes through every operator of a
// plan after each step, and finding them by name would take most of that time.
type neighbors struct {
	state     *hubState
	feed      *model.Feed
	producers []ident.Task
	// outputs has an entry for each producer, which is nil unless that is a local stateful operator.
	outputs []origin.Output
	// downstream returns the listeners of all operators that this one feeds, also through others.
	downstream func() []*listener
}

// neighbors returns those of the operator in the current state of the hub.
func (v *view) neighbors() *neighbors {
	s := v.hub.current()
	if n := v.resolved.Load(); n != nil && n.state == s {
		return n
	}
	ref := v.operator.Ref
	n := &neighbors{
		state: s, feed: s.ByOperator.At(ref), producers: s.producers.At(ref),
		downstream: sync.OnceValue(func() []*listener { return s.listenersBelow(ref) }),
	}
	n.outputs = make([]origin.Output, len(n.producers))
	for i, task := range n.producers {
		if s.sources[task] == nil {
			n.outputs[i] = s.outputs.At(task)
		}
	}
	if v.resolved.Swap(n) == nil {
		v.hub.resolved.add(v)
	}
	return n
}

// resolvedViews has the views that have cached their neighbors. An idle operator would retain the graph of
// that time, so the next graph clears those caches.
type resolvedViews struct {
	mu    sync.Mutex
	views []*view
}

func (r *resolvedViews) add(v *view) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.views = append(r.views, v)
}

func (r *resolvedViews) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range r.views {
		v.resolved.Store(nil)
	}
	r.views = nil
}

// progress returns the progress of the producer at an index.
func (n *neighbors) progress(producer int, now int64, idle origin.Idleness) origin.Progress {
	if output := n.outputs[producer]; output != nil {
		return output.Progress(now, idle)
	}
	return n.state.progress(n.producers[producer], now, idle)
}

func (s *hubState) listenersBelow(ref ident.Ref) (below []*listener) {
	for operator := range s.below.At(ref).Keys() {
		below = append(below, s.listeners.At(operator)...)
	}
	return below
}

func notifyAll(listeners []*listener) {
	for _, l := range listeners {
		l.notify()
	}
}
