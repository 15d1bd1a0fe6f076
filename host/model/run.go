// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Run is a model run that is still being written. Each addition costs what it concerns, however long the run is. It gives early answers;
// what is stored is decided by CheckChanges over the finished run. It belongs to one goroutine.
type Run struct {
	c *candidate
	// suspects had an error when they were last looked at, oldest first. Only the first is looked at again.
	suspects  []ident.Ref
	suspected map[ident.Ref]bool
	// redefined is the index of the last change for which ast.Redefines holds, or 0.
	redefined int
}

// NewRun begins a run over a sound base.
func NewRun(base catalog.Catalog, options ...Option) *Run {
	c := newCandidate(base, options)
	c.early = true
	return &Run{c: c, suspected: make(map[ident.Ref]bool)}
}

// Catalog has the definitions after the changes so far.
func (r *Run) Catalog() catalog.Catalog { return r.c.now }

// ExtendBase adds a definition that was committed after the run began. No change so far may concern it.
func (r *Run) ExtendBase(def ast.Definition) {
	r.c.committed = r.c.committed.With(def)
	r.c.base = r.c.base.With(def)
	r.c.now = r.c.now.With(def)
}

// MemoryGrowth is Candidate.MemoryGrowth for the changes so far.
func (r *Run) MemoryGrowth() int64 { return r.c.memory.total }

// Add appends changes and reports the errors that no later change can fix; after one, the run is of
// no further use. Of the result, only Existed and Notices of these changes are set, and At, which
// counts from the first change of the run.
func (r *Run) Add(changes []ast.Statement) (result Candidate, refused fault.Diagnostics) {
	r.c.found, r.c.hints = nil, maxHints
	for i, change := range changes {
		if ast.Redefines(change) {
			r.redefined = len(r.c.changes) + i
		}
	}
	result.Existed, result.Notices = r.c.apply(changes)
	r.c.hints = 0 // a name that is missing may still come
	if r.c.chargeMemory() {
		build(r.c, r.c.affected())
	}
	slices.SortStableFunc(r.c.found, func(a, b finding) int { return cmp.Compare(a.change, b.change) })
	var final findings
	for _, f := range r.c.found {
		// The views over a renamed column are replaced next, one by one. That includes those that the run has created.
		awaitsReplacement := f.subject.Kind == ident.KindView && f.change < r.redefined
		if !mendable(f.Diagnostic) && !awaitsReplacement {
			final = append(final, f)
		} else if !r.suspected[f.subject] {
			r.suspects, r.suspected[f.subject] = append(r.suspects, f.subject), true
		}
	}
	refused, result.At = final.sorted()
	return result, refused
}

// mendable reports whether an error involves other objects, so that another statement may fix it.
func mendable(d fault.Diagnostic) bool {
	return d.Code == fault.ResolveUnknown || d.Code != fault.ObjectExists && len(d.Related) > 0
}

// Levels yields what the last Add touched, with the pause that the whole run needs for it.
func (r *Run) Levels(yield func(ident.Ref, Level) bool) {
	for _, ref := range r.c.recent {
		if !yield(ref, r.c.level(ref, r.c.effect(ref))) {
			return
		}
	}
}

// Lack is the message of the oldest error that is not fixed yet; empty if the run is complete.
func (r *Run) Lack() string {
	for ; len(r.suspects) > 0; r.suspects = r.suspects[1:] {
		objects := r.suspects[:1]
		if r.c.entry(objects[0]) == nil {
			objects = few(r.c.now.Referrers(objects[0]))
		}
		r.c.found = nil
		build(r.c, objects)
		if left, _ := r.c.found.sorted(); len(left) > 0 {
			return left[0].Message
		}
		delete(r.suspected, r.suspects[0])
	}
	return ""
}
