// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// Hub connects the stateful operators of one execution to what feeds them. The zero value is ready to
// use. It is safe for concurrent use.
type Hub struct {
	// Streams is shared with the other executions of the domain. It is optional if there are none, and
	// must be set before the hub is used.
	Streams *Streams
	// Now returns the time in nanoseconds, on a clock that also advances while the machine sleeps. Only Tick
	// requires it. It must be set before the hub is used.
	Now func() int64
	// Skew is the SKEW of a paced domain in nanoseconds, or 0. It must be set before the hub is used.
	Skew uint64

	followers followers
	resolved  resolvedViews

	final  atomic.Bool
	health health
	// state is replaced, under mu, and never modified. No lock is held while operators are called.
	state atomic.Pointer[hubState]
	mu    sync.Mutex
}

type hubState struct {
	Feeds
	sources   map[ident.Task]*Source
	all       []*Source // the values of sources
	outputs   hashtrie.Map[ident.Task, origin.Output]
	remotes   map[ident.Task]*remote
	listeners hashtrie.Map[ident.Ref, []*listener]
	feedIndex
	// missed has, by the storage name of a window processor and by local ingestor, what NoteWindows has recorded.
	missed map[ident.Name]map[ident.Task]Missed
}

// Feeds describes the graph to a Hub.
type Feeds struct {
	// ByOperator has the feed of each stateful operator of the execution.
	ByOperator model.Feeds
	// Tasks returns the subtasks of an operator. An operator is fed by all subtasks of its producers, so
	// that its watermark does not depend on their parallelism.
	Tasks func(ident.Ref) []ident.Task
	// Ingestors has the ingestors of all shards.
	Ingestors map[ident.Ref]bool
	// Windowed is model.Graph.WindowedRelays.
	Windowed map[ident.Name]bool
	// Tables is model.Graph.TimedTables.
	Tables map[ident.Name]model.TimedTable
	// Local reports whether the execution runs a subtask.
	Local func(ident.Task) bool
	// Stopped has the subtasks of the previous graph that have stopped, even if they are replaced.
	Stopped []ident.Task
	// LagOf returns the lag of a local subtask of an ingestor. It must not wait.
	LagOf func(ident.Task) origin.Lag
	// SameTasks declares that Tasks and Local answer as before for the operators of the previous graph
	// that remain. The hub then does not visit the feeds that both graphs share.
	SameTasks bool
}

type listener struct {
	operator ident.Ref
	notify   func()
}

var emptyState hubState

func (h *Hub) current() *hubState {
	if s := h.state.Load(); s != nil {
		return s
	}
	return &emptyState
}

// edit replaces the state with a modified shallow copy.
func (h *Hub) edit(f func(*hubState)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	next := *h.current()
	f(&next)
	next.all = slices.Collect(maps.Values(next.sources))
	h.state.Store(&next)
}

// change is edit, and notifies every operator.
func (h *Hub) change(f func(*hubState)) {
	h.edit(f)
	for _, listeners := range h.current().listeners.All() {
		notifyAll(listeners)
	}
}

// SetFeeds switches to a new graph, and forgets the sources and outputs that have stopped. It notifies the
// followers, and the operators whose feed has changed.
func (h *Hub) SetFeeds(f Feeds) {
	before := h.current().ByOperator
	h.edit(func(s *hubState) {
		previous := s.ByOperator
		if !f.SameTasks || len(s.remotes) > 0 { // each graph gets new remotes
			previous, s.feedIndex = model.Feeds{}, feedIndex{}
		}
		remotes := make(map[ident.Task]*remote)
		s.feedIndex = s.feedIndex.next(previous, f.ByOperator, func(ref ident.Ref) []ident.Task {
			tasks := f.Tasks(ref)
			for _, task := range tasks {
				if remotes[task] == nil && !f.Local(task) {
					remotes[task] = newRemote()
				}
			}
			return tasks
		})
		s.Feeds, s.remotes, s.sources = f, remotes, maps.Clone(s.sources)
		for _, task := range f.Stopped {
			delete(s.sources, task)
			s.outputs.Delete(task)
		}
	})
	h.resolved.forget()

	listeners := h.current().listeners
	for _, operator := range slices.AppendSeq(h.followers.all(), hashtrie.Changed(before, f.ByOperator)) {
		notifyAll(listeners.At(operator))
	}
}

// AddSource returns a new source for an ingestor.
func (h *Hub) AddSource(ingestor ident.Task, c Config) *Source {
	var source *Source
	source = NewSource(c, func() {
		if c.Shared && !c.Claims && source.reassigned.Swap(false) {
			h.current().shareAssignments(ingestor.Ref)
		}
		h.changed(ingestor.Ref)
	})
	source.shared, source.hub, source.ingestor = h.Streams, h, ingestor.Name
	h.change(func(s *hubState) {
		sources := map[ident.Task]*Source{}
		maps.Copy(sources, s.sources)
		sources[ingestor] = source
		s.sources = sources
	})
	return source
}

// Source returns the source of an ingestor, or nil.
func (h *Hub) Source(ingestor ident.Task) *Source { return h.current().sources[ingestor] }

// Feed returns the feed of an operator in the current graph, or nil.
func (h *Hub) Feed(operator ident.Ref) *model.Feed { return h.current().ByOperator.At(operator) }

// changed notifies the operators downstream of one.
func (h *Hub) changed(ref ident.Ref) {
	notifyAll(h.current().listenersBelow(ref))
}

// Finish declares that finished sources will not be read again, so that all waits in time must end.
func (h *Hub) Finish() {
	if !h.final.Swap(true) {
		h.change(func(*hubState) {})
	}
}

// Finished reports whether every operator that stores rows has emitted them after Finish. It ignores
// those that an endless source feeds.
func (h *Hub) Finished(now int64) bool {
	s := h.current()
	for ref, feed := range s.ByOperator.All() {
		if !feed.Stores || !feed.Finite {
			continue
		}
		for _, task := range s.Tasks(ref) {
			if s.Local(task) && !s.progress(task, now, origin.Idleness{}).Final {
				return false
			}
		}
	}
	return true
}

// Upstream returns the view of an operator.
func (h *Hub) Upstream(operator ident.Task) origin.Upstream { return &view{hub: h, operator: operator} }

// view implements origin.Upstream.
type view struct {
	hub      *Hub
	operator ident.Task
	resolved atomic.Pointer[neighbors]
	// reachableAt is the Hub.Now from which CaughtUp has found all sources reachable, or 0.
	reachableAt atomic.Int64
}

// progress returns the progress of one producer.
func (s *hubState) progress(task ident.Task, now int64, idle origin.Idleness) origin.Progress {
	if source := s.sources[task]; source != nil {
		p := source.tableProgress(s.Tables[task.Name], now, idle)
		if idle.WithPhase {
			p.Phase = source.phase(now, p.Final, s.lag(task))
		}
		return p
	} else if output := s.outputs.At(task); output != nil {
		return output.Progress(now, idle)
	} else if r := s.remotes[task]; r != nil {
		idle.Memo = nil
		return r.progressFor(task, idle)
	}
	return origin.Progress{HeldBy: string(task.Name)}
}

// progressMemo has the answers within one call of Progress, by the feed of the asking operator. Each
// subtask asks all subtasks of its producers, so without it, each level of the graph would multiply the work.
type progressMemo map[*model.Feed][]progressAnswer

type progressAnswer struct {
	input    int
	idle     origin.Idleness // without its Memo
	progress origin.Progress
}

// floor returns the floor of a stream if it is one of a producer's. loaded is false while that is unknown.
func (s *hubState) floor(task ident.Task, stream origin.Stream) (floor uint64, ok, loaded bool) {
	if source := s.sources[task]; source != nil {
		return source.floor(stream)
	} else if output := s.outputs.At(task); output != nil {
		floor, ok = output.Floor(stream)
		return floor, ok, true
	} else if r := s.remotes[task]; r != nil {
		return r.floor(stream)
	}
	return 0, false, false
}

// allInputs stands for the index of every input.
const allInputs = -1

func (v *view) Progress(now int64, idle origin.Idleness) origin.Progress {
	return v.InputProgress(allInputs, now, idle)
}

func (v *view) InputProgress(input int, now int64, idle origin.Idleness) origin.Progress {
	n := v.neighbors()
	feed := n.feed
	if feed == nil || input >= len(feed.InputProducers) {
		return origin.Progress{}
	}
	memo, ok := idle.Memo.(progressMemo)
	if !ok {
		return v.combine(n, input, now, idle)
	}
	question := idle
	question.Memo = nil
	for _, answer := range memo[feed] {
		if answer.input == input && answer.idle == question {
			return answer.progress
		}
	}
	p := v.combine(n, input, now, idle)
	memo[feed] = append(memo[feed], progressAnswer{input, question, p})
	return p
}

// combine merges the progress of the producers of an input.
func (v *view) combine(n *neighbors, input int, now int64, idle origin.Idleness) origin.Progress {
	feed := n.feed
	if idle.Memo == nil && len(n.producers) > 1 {
		idle.Memo = progressMemo{}
	}
	merged, final := noProducers, v.hub.final.Load()
	phase := origin.Exhausted
	for i, task := range n.producers {
		if input != allInputs && !slices.Contains(feed.InputProducers[input], task.Ref) {
			continue
		}
		p := n.progress(i, now, idle)
		if idle.WithPhase && feed.Endless[task.Ref] {
			p.Phase = origin.Streaming
		}
		if idle.Lasting && feed.Inexact != "" { // rows can be in flight after their acknowledgement
			p.Phase = min(p.Phase, origin.Streaming)
		}
		phase = min(phase, p.Phase)
		// A generator never finishes, but must not keep a run alive.
		final = final && (p.Final || feed.Endless[task.Ref])
		merged = mergeTimes(merged, p)
	}
	merged.Final = final
	if idle.WithPhase {
		merged.Phase = phase
	}
	return merged
}

func (v *view) Floor(stream origin.Stream) uint64 {
	s := v.hub.current()
	feed := s.ByOperator.At(v.operator.Ref)
	if feed == nil {
		return 0
	}
	otherwise := uint64(origin.Ended)
	for _, task := range s.producers.At(v.operator.Ref) {
		if floor, ok, loaded := s.floor(task, stream); ok {
			if v.hub.Streams != nil {
				v.hub.Streams.Raise(stream, floor)
			}
			return floor
		} else if !loaded && !feed.Endless[task.Ref] {
			otherwise = 0
		}
	}
	return otherwise
}

func (v *view) Abandoned(o origin.Origin) bool {
	if v.hub.Streams != nil {
		return v.hub.Streams.Abandoned().covers(o)
	}
	s := v.hub.current()
	for _, source := range s.all {
		if source.isAbandoned(o) {
			return true
		}
	}
	return false
}

func (v *view) Identifies(input int) bool {
	feed := v.hub.current().ByOperator.At(v.operator.Ref)
	return feed != nil && input < len(feed.Identifies) && feed.Identifies[input]
}

func (v *view) LapsePending() bool {
	s := v.hub.current()
	if len(s.sources)+len(s.remotes) == 0 {
		return false
	}
	return slices.ContainsFunc(s.producers.At(v.operator.Ref), func(task ident.Task) bool {
		source, r := s.sources[task], s.remotes[task]
		return source != nil && source.lapsePending() || r != nil && r.answer().LapsePending
	})
}

func (v *view) Notify(f func()) (stop func()) {
	l := &listener{v.operator.Ref, f}
	v.hub.edit(func(s *hubState) {
		s.listeners.Set(l.operator, append(slices.Clip(s.listeners.At(l.operator)), l))
	})
	return func() {
		v.hub.edit(func(s *hubState) {
			rest := slices.DeleteFunc(slices.Clone(s.listeners.At(l.operator)), func(other *listener) bool { return other == l })
			if len(rest) == 0 {
				s.listeners.Delete(l.operator)
			} else {
				s.listeners.Set(l.operator, rest)
			}
		})
	}
}

func (v *view) Publish(output origin.Output) (changed func()) {
	v.hub.edit(func(s *hubState) { s.outputs.Set(v.operator, output) })
	v.hub.changed(v.operator.Ref)
	return v.notifyFollowers
}
