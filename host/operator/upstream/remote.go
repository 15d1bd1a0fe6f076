// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"maps"
	"slices"
	"sync"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// A producer in another shard is polled. Its last answer stands in for it, which is safe although it
// is late: a producer's time and floors cover only rows that are already in the state downstream.
//
// Questions and answers are sent between nodes as JSON.

// forgetRounds is the number of polls after which a stream that no operator asks about is dropped.
const forgetRounds = 1000

// Question asks for the state of one producer.
type Question struct {
	Task ident.Task
	// Idle has the IDLE TIMEOUT of each operator that reads the progress.
	Idle    []origin.Idleness `json:",omitempty"`
	Streams []origin.Stream   `json:",omitempty"`
	// Causes asks for the records that advanced some event times.
	Causes []CauseQuery `json:",omitempty"`
	// Siblings has the assignments of the other subtasks of the producer, as far as they are known.
	Siblings []Assignment `json:",omitempty"`
}

// Answer is the state of a producer. The zero value says that it does not run.
type Answer struct {
	// Progress corresponds to Question.Idle.
	Progress []origin.Progress `json:",omitempty"`
	// Loaded is set if the producer knows its streams. Floors then has those among Question.Streams.
	Loaded bool                     `json:",omitempty"`
	Floors map[origin.Stream]uint64 `json:",omitempty"`

	// Assignments is set for a subtask of an ingestor whose partitions are numbered.
	Assignments []Assignment `json:",omitempty"`

	Lapses                    Lapses `json:",omitempty"`
	LapsePending, Unsequenced bool   `json:",omitempty"`
	// Lag is set if the producer is an ingestor, even if its rows are not tracked.
	Lag origin.Lag `json:",omitempty"`
	// Missed has an entry for each window processor downstream of an ingestor, by storage name.
	Missed map[ident.Name]Missed `json:",omitempty"`
	// Causes corresponds to Question.Causes. An unknown record is empty.
	Causes []string `json:",omitempty"`
}

// remote stands in for a producer in another shard.
type remote struct {
	mu       sync.Mutex
	progress map[origin.Idleness]origin.Progress
	streams  map[origin.Stream]*remoteStream
	last     Answer
	causes   []remoteCause // the most recent last
}

type remoteStream struct {
	floor uint64
	// answered is set once the producer has said whether the stream is its own. It was asked after the
	// stream had been seen here, so a stream that it does not know has ended or is another's.
	answered, own bool
	age           int // polls since an operator asked
}

func newRemote() *remote {
	return &remote{progress: make(map[origin.Idleness]origin.Progress), streams: make(map[origin.Stream]*remoteStream)}
}

func (r *remote) progressFor(task ident.Task, idle origin.Idleness) origin.Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, asked := r.progress[idle]; !asked {
		r.progress[idle] = origin.Progress{HeldBy: string(task.Name)}
	}
	return r.progress[idle]
}

func (r *remote) floor(stream origin.Stream) (floor uint64, ok, loaded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.streams[stream]
	if s == nil {
		s = &remoteStream{}
		r.streams[stream] = s
	}
	s.age = 0
	return s.floor, s.own, s.answered
}

func (r *remote) answer() Answer {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

// Remote returns the last answer of a producer in another shard. ok is false if there is none.
func (h *Hub) Remote(task ident.Task) (_ Answer, ok bool) {
	r := h.current().remotes[task]
	if r == nil {
		return Answer{}, false
	}
	a := r.answer()
	return a, a.Loaded
}

// Remotes returns the producers in other shards that the hub must learn about.
func (h *Hub) Remotes() []ident.Task { return slices.Collect(maps.Keys(h.current().remotes)) }

// Ask returns what the operators need to know about one of Remotes.
func (h *Hub) Ask(task ident.Task) Question {
	q, r := Question{Task: task}, h.current().remotes[task]
	if r == nil {
		return q
	}
	q.Siblings = h.current().siblingAssignments(task)
	r.mu.Lock()
	defer r.mu.Unlock()
	q.Idle = slices.Collect(maps.Keys(r.progress))
	q.Causes = r.pendingCauses()
	for stream, s := range r.streams {
		if s.age++; s.age > forgetRounds {
			delete(r.streams, stream)
		} else if s.own || !s.answered {
			q.Streams = append(q.Streams, stream)
		}
	}
	return q
}

// Answer returns the state of a producer of this execution at domain time now.
func (h *Hub) Answer(q Question, now int64) (a Answer) {
	s := h.current()
	if s.Ingestors[q.Task.Ref] && s.LagOf != nil {
		a.Lag = s.LagOf(q.Task)
	}
	a.Missed = s.missedOf(q.Task)
	source := s.sources[q.Task]
	if source == nil && s.outputs.At(q.Task) == nil {
		return a
	}
	if source != nil {
		source.follow(q.Siblings)
		a.Assignments = source.assignments()
	}
	for _, idle := range q.Idle {
		a.Progress = append(a.Progress, s.progress(q.Task, now, idle))
	}
	_, _, a.Loaded = s.floor(q.Task, 0)
	a.Floors = make(map[origin.Stream]uint64)
	for _, stream := range q.Streams {
		if floor, ok, _ := s.floor(q.Task, stream); ok {
			a.Floors[stream] = floor
		}
	}
	if source != nil {
		a.Lapses, a.LapsePending, a.Unsequenced = source.Lapses(), source.lapsePending(), source.Unsequenced()
		for _, query := range q.Causes {
			a.Causes = append(a.Causes, source.cause(query))
		}
	}
	return a
}

// Learn applies the answer to a question, or the zero Answer if the producer cannot be reached. Such a
// producer holds the watermark and does not count as idle. Learn reports whether the producer has
// advanced other than with the clock.
func (h *Hub) Learn(q Question, a Answer) (advanced bool) {
	r := h.current().remotes[q.Task]
	if r == nil {
		return false
	}
	r.mu.Lock()
	changed := a.LapsePending != r.last.LapsePending
	for i, idle := range q.Idle {
		old := r.progress[idle]
		p := origin.Progress{Time: old.Time, Known: old.Known, HeldBy: string(q.Task.Name)}
		if i < len(a.Progress) {
			p = a.Progress[i]
		}
		r.progress[idle], changed = p, changed || p != old
		advanced = advanced || p != old && !(p.Ticking && old.Ticking)
	}
	for _, stream := range q.Streams {
		if s := r.streams[stream]; s != nil && a.Loaded {
			floor, own := a.Floors[stream]
			advanced = advanced || !s.answered || own != s.own || floor != s.floor
			s.floor, s.own, s.answered = floor, own, true
		}
	}
	advanced = r.learnCauses(q.Causes, a.Causes) || advanced
	reassigned := !slices.Equal(a.Assignments, r.last.Assignments)
	r.last = a
	r.mu.Unlock()
	if reassigned {
		h.current().shareAssignments(q.Task.Ref)
	}
	if changed || advanced || reassigned {
		h.changed(q.Task.Ref)
	}
	return advanced
}
