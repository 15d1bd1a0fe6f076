// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A Request has what the caller of a check knows about views beside the statements.
type Request struct {
	// Lost names the views of a pending change whose replay has not found all records, with the reasons.
	Lost map[ident.Name]string
	// Unverified means that the old generations are dropped before any replay can be compared with them.
	Unverified bool
	// Repairs looks up the marks of a view for REFRESH MATERIALIZED VIEW. If nil, no view is marked.
	Repairs func(view ident.Ref) Repair
	// Discard makes REFRESH MATERIALIZED VIEW begin a generation with ast.ViewChanges.Discarded.
	Discard bool
	// Watermarks, if set, lets a changed view continue at the event time of its old generation.
	Watermarks WatermarkReader
	// Restoration, if set, gives the table or view of the statements the state that it had at a restore point.
	Restoration *Restoration
}

// A Planner chooses the generations of the views in one change. It remembers what the statements ask
// for, but holds no catalog. It belongs to one goroutine.
type Planner struct {
	// Request must not change after the first call of a method that takes a Domain.
	Request

	// strict has an entry for each table, view or function with a statement of its own; see NoteStatement.
	strict map[ident.Ref]bool
	// refreshed has the views that REFRESH MATERIALIZED VIEW rebuilds.
	refreshed map[ident.Ref]bool
	// ending has the outcomes of the pending changes that end, by their references. discards means that
	// none of them is adopted.
	ending   map[string]ast.EndedGeneration
	discards bool
	// adopted has the pending generations that the statements are to arrive at.
	adopted map[ident.Ref]*ast.PendingGeneration
	// hidden has the definitions that EndPending has changed or removed, as they were.
	hidden []ast.Definition
}

// NewPlanner returns the planner for a change.
func NewPlanner() *Planner {
	return &Planner{
		strict:    map[ident.Ref]bool{},
		refreshed: map[ident.Ref]bool{},
		ending:    map[string]ast.EndedGeneration{},
		adopted:   map[ident.Ref]*ast.PendingGeneration{},
	}
}

// NoteStatement records that a statement creates a view, adds columns to a table, or rebinds a function.
// If it is strict, a loss in that object, or in a view that follows it, is an error; see IsStrict.
func (p *Planner) NoteStatement(ref ident.Ref, strict bool) { p.strict[ref] = strict }

// HasStatement reports whether a statement has created, extended or refreshed a table or view.
func (p *Planner) HasStatement(ref ident.Ref) bool {
	_, noted := p.strict[ref]
	return noted
}

// Compile returns the parts of a view of d.After, whose inputs must have been compiled. The view keeps
// its generation if its state remains valid, and otherwise starts a new one. rewound lists the
// ingestors that must start at their oldest record; it can include some of plans that were not chosen.
func (p *Planner) Compile(d Domain, view *ast.CreateView) (out *Outcome, rewound []ident.Ref) {
	c := &compilation{Domain: d, planner: p}
	out = c.compileView(d.After.Ref(view), view)
	if c.adopted != nil { // the ingestors of a pending generation continue
		return out, nil
	}
	return out, c.rewound
}

// compilation is one call of Planner.Compile.
type compilation struct {
	Domain
	planner *Planner
	// adopted is set once it is clear that the view switches to this pending generation. The compiler
	// must then get the inputs that it got for the staging, so that it generates the same parts.
	adopted *ast.PendingGeneration
	rewound []ident.Ref
	// formerFields is set only by withOldNames.
	formerFields sqlapi.FormerFields
}

func (c *compilation) compileView(ref ident.Ref, view *ast.CreateView) *Outcome {
	old, _ := c.Before.Find(ref).(*ast.CreateView)
	if r := c.planner.Restoration; r != nil && r.As == ref.Name {
		return c.restoreView(ref, view)
	}
	if old == nil {
		out := c.newGeneration(view, 1)
		c.notePastChanges(view, out)
		c.noteExpiredRows(view, out)
		return out
	}
	if out := c.stillComputed(old, view); out != nil {
		return out
	}
	if c.planner.refreshed[ref] {
		return c.nextGeneration(ref, old, withProductsOf(old, asWritten(view)), "it is refreshed")
	}
	view = withProductsOf(old, view)
	if out := c.continueView(ref, old, view); out != nil {
		return out
	}
	reason := cmp.Or(c.changedInput(ref, old, nil), "a table or relay that it reads changes")
	if !sameQuery(old, view) {
		reason = "its query changes"
	} else if !view.IsUncorrected() && c.isOutdated(old) {
		reason = "an earlier release has misread its query"
	}
	return c.nextGeneration(ref, old, view, reason)
}

// hasEarlierRows is HasBeenRead as the generation sees it. An adopted one may itself have been the
// first reader, so its records decide.
func (c *compilation) hasEarlierRows(ref ident.Ref) bool {
	if c.adopted != nil && c.adopted.Plan != ast.PlanKeep {
		staged := c.adopted.Compiled
		return slices.Contains(slices.Concat(staged.Replayed, staged.Missed), astutil.ObjectOf(ref))
	}
	return c.HasBeenRead(ref)
}

// newSerial returns the serial of a new generation. An adopted one keeps that of its staging.
func (c *compilation) newSerial() int {
	if c.adopted != nil {
		return c.adopted.Serial
	}
	return c.NextSerial()
}
