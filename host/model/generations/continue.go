// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// continueView returns parts with which a view keeps its generation and its state, or nil.
func (c *compilation) continueView(ref ident.Ref, old, view *ast.CreateView) (out *Outcome) {
	switch {
	case c.changedInput(ref, old, nil) == "":
		out = c.sameGeneration(ref, old, view)
	case c.Starts > 0 && c.changedInput(ref, old, astutil.CompiledOf(old).Shared) == "":
		out = c.followSharedViews(ref, old, view)
	}
	if out != nil {
		c.clearOutdatedStatements(old, out.Compiled)
	}
	return out
}

// stillComputed returns the new parts of a view that is computed when it is read, before and after the change.
// Otherwise it returns nil. Such a view has no state, so it keeps its generation. Its readers find out from their own
// plans whether the change concerns them.
func (c *compilation) stillComputed(old, view *ast.CreateView) *Outcome {
	if !ast.IsComputed(old) {
		return nil
	}
	out := c.plan(c.After, view, old.Compiled.Generation, c.hasEarlierRows)
	if out.Compiled == nil || !out.Compiled.Computed {
		return nil
	}
	if sameQuery(old, view) {
		out.Warnings = nil
	}
	return out
}

// changedInput returns the reason why the rows that a view has counted are outdated, or "". It ignores
// the new generations of some views.
func (c *compilation) changedInput(ref ident.Ref, old *ast.CreateView, ignored []ast.Object) string {
	if owner, ok := c.Restarted[ref]; ok {
		return object(owner) + " is reset"
	}
	for _, input := range c.After.Dependencies(old) {
		out := c.Outcomes[input]
		continues := out != nil && out.Change.Plan == ast.PlanKeep && out.Reset == ""
		if continues || slices.Contains(ignored, astutil.ObjectOf(input)) || c.copiesWidenedView(ref, input) {
			continue
		}
		if astutil.CompiledOf(c.Before.Find(input)).Generation != astutil.CompiledOf(c.After.Find(input)).Generation {
			return object(input) + " changes"
		}
	}
	if c.ChangesFunction([]ast.Definition{old}) || c.changesGuest(old) {
		return "a function that it calls changes"
	}
	return ""
}

func sameQuery(old, next *ast.CreateView) bool {
	return astutil.Equivalent(astutil.WithParallelism(old, next.Parallelism), next)
}

// sameGeneration returns parts that continue with the state of the old view, or nil if there are none.
func (c *compilation) sameGeneration(ref ident.Ref, old, view *ast.CreateView) *Outcome {
	compiled := astutil.CompiledOf(old)
	kept := &Outcome{Compiled: &compiled, Parts: c.Before.PartDefinitions(ref)}
	for i, part := range kept.Parts {
		if part.Head().Generated.Parallel && old.Parallelism.Above != view.Parallelism.Above {
			kept.Parts[i] = astutil.WithParallelism(part, view.Parallelism)
		}
	}
	corrects := !view.IsUncorrected() && c.isOutdated(old)
	moved := c.movedColumnsOf(old)
	if moved != nil {
		kept.Parts = c.followMovedColumns(old, view, kept.Parts, moved)
		if kept.Parts == nil {
			return nil
		}
	} else if sameQuery(old, view) && c.Unchanged(c.After.Dependencies(old)) && !corrects {
		return kept
	}

	replayed := func(table ident.Ref) bool { return slices.Contains(compiled.Replayed, astutil.ObjectOf(table)) }
	next := c.plan(c.After, view, compiled.Generation, replayed)
	// The private ingestors of two tables can differ in nothing but their sources, so the names must agree.
	if next.Compiled == nil || !slices.Equal(c.Before.InputNames(old), c.After.InputNames(view)) {
		return nil
	}
	if compiled.Computed || next.Compiled.Computed { // its parts do not show what it computes
		return nil
	}
	computation := c.computation(next.Parts)
	if maps.Equal(c.computation(kept.Parts), computation) {
		// The new parts take over the state, and with it the records of its history.
		next.Compiled.Missed = compiled.Missed
		next.Compiled.ViewChanges = compiled.ViewChanges
		next.Compiled.FirstGeneration = compiled.FirstGeneration
		next.Warnings = nil
		c.keepOriginalNames(next.Parts)
		return next
	}

	// Another version may have compiled the stored parts. They stay if the changes make no difference
	// to this compiler.
	if moved == nil { // otherwise followMovedColumns has compared the plans
		before := c.plan(c.Before, old, compiled.Generation, replayed)
		if !maps.Equal(c.computation(before.Parts), computation) && !c.ignoresAddedColumns(old, view) {
			return nil
		}
	}
	if compiled.Layout != nil {
		compiled.Layout = new(*compiled.Layout)
		compiled.Layout.Dialect = max(compiled.Layout.Dialect, next.Compiled.Layout.Dialect)
		compiled.Layout.Times = next.Compiled.Layout.Times
		compiled.Layout.Lateness = next.Compiled.Layout.Lateness
	}
	c.followTables(kept.Parts)
	c.followFunctions(kept.Parts)
	return kept
}

// followFunctions copies the current limits of table functions to the stored parts that call them.
func (c *compilation) followFunctions(parts []ast.Definition) {
	for i, part := range parts {
		function, ok := c.After.Find(c.ref(ident.KindFunction, ast.FunctionOf(part))).(*ast.CreateFunction)
		if !ok {
			continue
		}
		limits := function.Processor()
		withLimits := func(w ast.CreateWASM) ast.CreateWASM {
			w.MaxFuel, w.MaxMemory = limits.MaxFuel, limits.MaxMemory
			return w
		}
		switch part := part.(type) {
		case *ast.CreateWASM:
			parts[i] = new(withLimits(*part))
		case *ast.CreateInvoker:
			parts[i] = &ast.CreateInvoker{CreateWASM: withLimits(part.CreateWASM)}
		}
	}
}

// followTables updates the stored parts of a view that have the source or the parallelism of a table: the
// ingestor and relay that replay it, and the branch in which its subtasks aggregate their own rows.
func (c *compilation) followTables(parts []ast.Definition) {
	// tables maps the name of each such part to that of its table.
	tables := map[ident.Name]ident.Name{}
	for _, part := range parts {
		if ingestor, ok := part.(*ast.CreateIngestor); ok {
			tables[part.DefName()] = sqlparts.TableOf(c.Before, ingestor)
		}
	}
	for _, part := range parts {
		processor := ast.ProcessorOf(part)
		if processor == nil {
			continue
		}
		if target := processor.Routes[0].Branch; len(target.Set) == 1 && target.Set[0].Field.Name == ast.LocalKeyField {
			input := processor.Inputs.From[0].Relay.Name
			tables[target.Branch.Name] = cmp.Or(tables[input], input)
		}
	}
	for i, part := range parts {
		table, ok := c.After.Find(c.ref(ident.KindTable, tables[part.DefName()])).(*ast.CreateTable)
		paced := c.After.Find(c.ref(ident.KindPacer, part.DefName()+ast.PacerSuffix)) != nil
		if !ok || paced && part.DefKind() == ident.KindRelay { // a pacer has one subtask
			continue
		}
		parts[i] = astutil.WithParallelism(part, table.Parallelism)
		if ingestor, ok := parts[i].(*ast.CreateIngestor); ok {
			ingestor.Source = table.Source
		}
	}
}

// computation describes what parts compute. It omits what can change without affecting state.
func (c *compilation) computation(parts []ast.Definition) map[ident.Ref]string {
	definitions := c.After
	for _, part := range parts {
		definitions = definitions.With(part)
	}
	texts := make(map[ident.Ref]string, len(parts))
	for _, part := range parts {
		part = astutil.WithParallelism(defaults.Expand(definitions, part), ast.Parallelism{})
		if ingestor, ok := part.(*ast.CreateIngestor); ok {
			ingestor.Source = ast.Source{}
		}
		if guest, ok := part.(*ast.CreateInvoker); ok {
			guest.MaxFuel, guest.MaxMemory = ast.Uint{}, ast.Size{}
		}
		texts[c.After.Ref(part)] = print.Statement(part)
	}
	return texts
}

// ignoresAddedColumns reports whether the plans of a view before and after the changes differ only because
// its own ingestors would decode further columns. The stored ones can then stay as they are.
func (c *compilation) ignoresAddedColumns(old, view *ast.CreateView) bool {
	compiled := astutil.CompiledOf(old)
	if !slices.ContainsFunc(compiled.Replayed, func(t ast.Object) bool { return c.OnlyGainsColumns(t.In(c.After.Domain)) }) {
		return false
	}
	replayed := func(table ident.Ref) bool {
		return slices.Contains(compiled.Replayed, astutil.ObjectOf(table)) && !c.OnlyGainsColumns(table)
	}
	before := c.plan(c.Before, old, compiled.Generation, replayed)
	after := c.plan(c.After, view, compiled.Generation, replayed)
	return after.Compiled != nil && maps.Equal(c.computation(before.Parts), c.computation(after.Parts))
}
