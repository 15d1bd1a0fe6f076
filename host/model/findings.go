// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// finding is a diagnostic with the change it is reported at; stored when there is none.
type finding struct {
	change int
	// subject is the object that has the error; zero if the change itself has.
	subject ident.Ref
	fault.Diagnostic
}

type findings []finding

// sorted returns the diagnostics by change and place, and beside each the index of its change.
func (f findings) sorted() (fault.Diagnostics, []int) {
	list := slices.Clone(f)
	slices.SortStableFunc(list, func(a, b finding) int {
		return cmp.Or(cmp.Compare(a.change, b.change), cmp.Compare(a.Span.Offset, b.Span.Offset), cmp.Compare(a.Code, b.Code), cmp.Compare(a.Message, b.Message))
	})
	list = slices.CompactFunc(list, func(a, b finding) bool {
		return a.change == b.change && a.Span == b.Span && a.Code == b.Code && a.Message == b.Message
	})
	var diagnostics fault.Diagnostics
	var at []int
	for _, one := range list {
		diagnostics = append(diagnostics, one.Diagnostic)
		at = append(at, one.change)
	}
	return diagnostics, at
}

// atChange reports an error at a place of a change.
func (c *candidate) atChange(change int, d fault.Diagnostic) {
	c.found = append(c.found, finding{change: change, Diagnostic: d})
}

// report reports an error of one definition. An error of a stored definition has no place in the
// submitted text: it is reported at the change that caused it, with the stored object related.
type report struct {
	c *candidate
	e *entry
	// failed is set if an error was reported.
	failed bool
}

// at reports an error. An empty hint takes that of the catalogue.
func (r *report) at(stage fault.Stage, code fault.Code, span fault.Span, message, hint string, related ...ident.Ref) {
	if hint == "" {
		hint = fault.Lookup(code).Hint
	}
	d := fault.At(stage, code, span, message, hint)
	d.Related = related
	r.add(d)
}

// nameAt is at with the code fault.SQLName and one of its causes.
func (r *report) nameAt(stage fault.Stage, cause fault.Cause, span fault.Span, message, hint string, related ...ident.Ref) {
	if hint == "" {
		hint = fault.Lookup(fault.SQLName).Hint
	}
	d := fault.At(stage, fault.SQLName, span, message, hint).WithCause(cause)
	d.Related = related
	r.add(d)
}

// check is at for the stage check.
func (r *report) check(code fault.Code, span fault.Span, message string, related ...ident.Ref) {
	r.at(fault.StageCheck, code, span, message, "", related...)
}

// all reports the errors that the checker of expressions found in a part of the definition.
func (r *report) all(list fault.Diagnostics) {
	for _, d := range list {
		r.add(d)
	}
}

func (r *report) add(d fault.Diagnostic) {
	r.failed = true
	if owner, restated := r.forOwner(d); owner != nil {
		r, d = owner, restated
	}
	if r.e.origin != stored {
		r.c.found = append(r.c.found, finding{r.e.origin, r.e.ref, d})
		return
	}
	d.Message = object(r.e.ref) + ": " + d.Message
	d.Related = append([]ident.Ref{r.e.ref}, d.Related...)
	change, ok := r.c.cause(r.e.ref)
	if !ok {
		d.Located, d.Span, change = false, fault.Span{}, stored
	} else if r.inAlter(d.Span) {
		change = r.c.touched[r.e.ref]
	} else {
		d.Located, d.Span = true, nameSpan(r.c.changes[change])
	}
	r.c.found = append(r.c.found, finding{change, r.e.ref, d})
}

// warn records a warning about a submitted definition. A check that would reject a program that a
// released version accepts must warn instead. Stored definitions were warned about when submitted.
func (r *report) warn(d fault.Diagnostic) {
	if ast.OwnerOf(r.e.def).Kind == ident.KindView { // the advice would be about NSPL that the user cannot edit
		return
	}
	if owner, restated := r.forOwner(d); owner != nil {
		r, d = owner, restated
	}
	if r.e.origin != stored && !r.c.early {
		r.c.warnings = append(r.c.warnings, finding{r.e.origin, r.e.ref, d})
	} else if r.inAlter(d.Span) && !r.c.early {
		r.c.warnings = append(r.c.warnings, finding{r.c.touched[r.e.ref], r.e.ref, d})
	}
}

// inAlter reports whether span points into the ALTER that last changed the definition.
func (r *report) inAlter(span fault.Span) bool { return r.e.altered && span.Offset > 0 }

// name reports an error at the definition's name.
func (r *report) name() fault.Span { return r.e.def.Head().Name.Span }

// suggestion is the hint for a name that does not exist: the nearest of the names there are, in words; empty when nothing is near.
func suggestion(word string, candidates []string) string {
	sorted := slices.Clone(candidates)
	slices.Sort(sorted)
	if near := expr.Suggest(word, sorted); near != "" {
		return "did you mean `" + near + "`?"
	}
	return ""
}
