// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// Missed describes the rows that ingestors had read before a window processor joined the execution. A
// processor that starts without state has not counted them.
type Missed struct {
	// Latest is their greatest event time, or origin.NoTime.
	Latest int64
	// Untimed reports that there were rows whose event times are not known, because no operator with
	// state was downstream.
	Untimed bool `json:",omitempty"`
}

// Reached returns the greatest event time that the source has read, acknowledged or not, or origin.NoTime.
// The lanes must not run meanwhile.
func (s *Source) Reached() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	latest := s.greatest
	for _, r := range s.readers {
		for _, a := range r.assignments {
			if a.reading != nil {
				latest = max(latest, a.reading.head.Time)
			}
		}
	}
	return latest
}

// NoteWindows records what each window processor that is new to the hub has missed of the local
// ingestors. read returns what a subtask of an ingestor has read so far. The call must follow
// SetFeeds, while no ingestor can read.
func (h *Hub) NoteWindows(graph *model.Graph, read func(ident.Task) Missed) {
	s, feeds := h.current(), graph.Feeds()
	missed := make(map[ident.Name]map[ident.Task]Missed)
	for _, window := range model.Plans[model.Window](graph) {
		name := window.StorageName()
		if noted, ok := s.missed[name]; ok {
			missed[name] = noted
			continue
		}
		missed[name] = make(map[ident.Task]Missed)
		for above := range feeds.At(window.Ref).Above {
			if !s.Ingestors[above] {
				continue
			}
			for _, task := range s.Tasks(above) {
				if s.Local(task) {
					missed[name][task] = read(task)
				}
			}
		}
	}
	h.edit(func(s *hubState) { s.missed = missed })
}

// Missed returns what a window processor has missed of all its ingestors. complete is false while one in
// another shard has not answered.
func (h *Hub) Missed(window ident.Ref, storageName ident.Name) (all Missed, complete bool) {
	s := h.current()
	local, complete := s.missed[storageName]
	all.Latest = origin.NoTime
	add := func(m Missed) { all = Missed{max(all.Latest, m.Latest), all.Untimed || m.Untimed} }
	for _, m := range local {
		add(m)
	}
	for _, source := range s.expirySources.At(window) {
		if r := s.remotes[source.task]; r != nil {
			m, answered := r.answer().Missed[storageName]
			if answered {
				add(m)
			}
			complete = complete && answered
		}
	}
	return all, complete
}

// missedOf returns Answer.Missed for a local subtask.
func (s *hubState) missedOf(task ident.Task) (byWindow map[ident.Name]Missed) {
	for window, byTask := range s.missed {
		m, ok := byTask[task]
		if !ok {
			continue
		}
		if byWindow == nil {
			byWindow = make(map[ident.Name]Missed)
		}
		byWindow[window] = m
	}
	return byWindow
}
