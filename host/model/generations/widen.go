// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A view that only filters and projects has the same rows after it gains a column. The views over it
// can then keep their state, whether they read its relay or have a copy of its plan.

// widenedView returns a generation of such a view that does not replay its table, because a replay
// would reset the views that read its relay. It returns nil if the usual plans apply.
func (c *compilation) widenedView(ref ident.Ref, old, view *ast.CreateView, generation int) *Outcome {
	if !c.onlyAddsColumns(old, view) || !onlyProjects(c.Before.PartDefinitions(ref)) || !c.avoidsReplay(ref) {
		return nil
	}
	if c.continueView(ref, old, astutil.WithParallelism(old, view.Parallelism)) == nil {
		return nil // its input changes too
	}
	out := c.plan(c.After, view, generation, func(ident.Ref) bool { return false })
	if out.Compiled == nil || out.Compiled.Serial > 0 || !onlyProjects(out.Parts) {
		return nil
	}
	before := astutil.CompiledOf(old)
	out.Compiled.Missed = before.Missed
	out.Compiled.FirstGeneration = cmp.Or(before.FirstGeneration, before.Generation)
	out.Change = ViewChange{Ref: ref, Plan: ast.PlanKeep, Text: "it only gains columns, which its later rows have"}
	return out
}

// avoidsReplay reports whether other views read the relay of a view, and their state matters more than
// a replay. Its sinks get all rows again unless that has proved to lose history.
func (c *compilation) avoidsReplay(view ident.Ref) bool {
	relay := c.ref(ident.KindRelay, view.Name)
	hasViews := false
	for _, ref := range c.Before.AllDownstream(relay) {
		reader := c.Before.Declared(ref)
		if reader.Kind != ident.KindView || reader == view {
			continue
		}
		if c.planner.Lost[reader.Name] != "" {
			return true
		}
		hasViews = true
	}
	for reader := range c.After.Downstream(relay) {
		if !ast.IsGenerated(c.After.Find(reader)) {
			return false
		}
	}
	return hasViews
}

// copiesWidenedView reports whether input is a view without state that only gains columns, and whose
// rows do not reach a reader, which has its own copy of the plan.
func (c *compilation) copiesWidenedView(reader, input ident.Ref) bool {
	old, _ := c.Before.Find(input).(*ast.CreateView)
	view, _ := c.After.Find(input).(*ast.CreateView)
	if old == nil || view == nil || !c.onlyAddsColumns(old, view) || hasState(c.Before.PartDefinitions(input)) {
		return false
	}
	below := c.Before.AllDownstream(c.ref(ident.KindRelay, input.Name))
	return !slices.ContainsFunc(below, func(ref ident.Ref) bool { return c.Before.Declared(ref) == reader })
}

// onlyProjects reports whether all operators among some parts are junctions or reingestors.
func onlyProjects(parts []ast.Definition) bool {
	return !slices.ContainsFunc(parts, func(part ast.Definition) bool {
		_, projects := part.(*ast.CreateProcessor)
		return part.DefKind().Operator() && !projects
	})
}

// onlyAddsColumns reports whether view is old with further items in its select list.
func (c *compilation) onlyAddsColumns(old, view *ast.CreateView) bool {
	before := old.Query.Selects[0].Items
	if len(view.Query.Selects[0].Items) <= len(before) || view.Query.Columns != nil { // those name results by position
		return false
	}
	fields := c.Before.RelayFields(old.DefName())
	isAdded := func(item ast.SelectItem) bool {
		text := astutil.Shape(item)
		sameItem := func(other ast.SelectItem) bool { return astutil.Shape(other) == text }
		sameName := func(f ast.FieldDecl) bool { return strings.EqualFold(string(f.Name.Name), item.Alias.Text) }
		return !slices.ContainsFunc(fields, sameName) && !slices.ContainsFunc(before, sameItem)
	}
	narrowed := astutil.Clone(view)
	first := narrowed.Query.Selects[0]
	first.Items = slices.DeleteFunc(first.Items, isAdded)
	return sameQuery(old, narrowed)
}
