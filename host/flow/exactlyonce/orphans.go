// SPDX-License-Identifier: Apache-2.0

package exactlyonce

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/flow/origin"
)

// An Orphan is a commit whose outcome was unknown when the parallelism changed. Its rows can be
// redelivered to any subtask, so each gets a copy, and leaves its sink closed until all are resolved:
//
//  1. Subtask 0 opens the sink under the identity of the orphan's subtask. If that still has the
//     token Previous, it commits Fence. Either way, the commit can no longer take effect afterwards.
//  2. Subtask 0 stores the token that the sink then has, and keeps it until the next rescale.
//  3. The other subtasks ask subtask 0 for it.
//
// The token therefore stays as it is until the outcome is durable.
type Orphan struct {
	Subtask                 int
	Previous, Intent, Fence Token
}

// Resolution is the stored outcome of an Orphan. It is sent between nodes.
type Resolution struct {
	Intent []byte
	// Final is the sink's token at step 2.
	Final []byte
}

// storedOrphan is a subtask's copy of an Orphan.
type storedOrphan struct {
	Orphan
	resolved bool
	final    Token
	intended []*origin.Set // by input; empty once resolved
}

// orphanIntent turns the intent of a subtask into an orphan.
func (s *state) orphanIntent(subtask int) {
	competitor := s.intent.fields()
	competitor.random++
	fence := cmp.Or(s.fence, competitor.token())
	s.orphans = append(s.orphans, storedOrphan{
		Orphan:   Orphan{Subtask: subtask, Previous: s.token, Intent: s.intent, Fence: fence},
		intended: s.intended,
	})
	s.intended = newSets(len(s.inputs))
}

// findOrphan returns the orphan with an intent, or nil.
func (s *state) findOrphan(intent Token) *storedOrphan {
	i := slices.IndexFunc(s.orphans, func(o storedOrphan) bool { return o.Intent == intent })
	if i < 0 {
		return nil
	}
	return &s.orphans[i]
}

// resolve applies the outcome of one of s.orphans. It reports false if the token does not tell it.
func (s *state) resolve(o *storedOrphan, final Token) (known bool) {
	if final == o.Intent {
		for i, set := range o.intended {
			s.applied[i].Union(set)
		}
	}
	known = final == o.Intent || final == o.Fence
	if known && s.token == o.Previous { // this subtask has the identity of the orphan's
		s.token = final
	}
	o.resolved, o.final, o.intended = true, final, newSets(len(s.inputs))
	return known
}

// passOrphans adds the orphans that s has not resolved to those of union, for a rescale. If first,
// the state of subtask 0, has their outcome, it is applied to s. They are kept even then, because a
// crash may leave the subtask with its unresolved copy.
func (s *state) passOrphans(union, first *state) {
	for i := range s.orphans {
		o := &s.orphans[i]
		if o.resolved {
			continue
		}
		if original := first.findOrphan(o.Intent); original != nil && original.resolved {
			s.resolve(o, original.final)
		}
		if union.findOrphan(o.Intent) == nil {
			union.orphans = append(union.orphans, *o)
		}
	}
}

// Orphans returns the unresolved orphans. SinkOpened must not be called while there are any.
func (m *Machine) Orphans() (unresolved []Orphan) {
	for _, o := range m.orphans {
		if !o.resolved {
			unresolved = append(unresolved, o.Orphan)
		}
	}
	return unresolved
}

// Resolve records the outcomes of all orphans. One that is missing or has a foreign token is a lapse,
// and its rows are written again.
func (m *Machine) Resolve(resolutions []Resolution) {
	for _, o := range m.Orphans() {
		var final Token
		i := slices.IndexFunc(resolutions, func(r Resolution) bool { return Token(r.Intent) == o.Intent })
		if i >= 0 {
			final = Token(resolutions[i].Final)
		}
		if !m.resolve(m.findOrphan(o.Intent), final) {
			m.NoteLapse(LapseSink)
		}
		m.changed = true
	}
}

// Resolutions returns the outcomes of all orphans. ok is false until they are durable.
func (m *Machine) Resolutions() (resolutions []Resolution, ok bool) {
	if m.storedOrphans {
		return nil, false
	}
	for _, o := range m.orphans {
		resolutions = append(resolutions, Resolution{Intent: []byte(o.Intent), Final: []byte(o.final)})
	}
	return resolutions, true
}

// hasOrphans reports whether any orphan is unresolved.
func (s *state) hasOrphans() bool {
	return slices.ContainsFunc(s.orphans, func(o storedOrphan) bool { return !o.resolved })
}
