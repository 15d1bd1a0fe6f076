// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// keepState compiles a generation of a view that is computed from the state of the old one, or returns nil if that
// is impossible. Its parts are the old operators up to those that hold this state, followed by new ones. With
// acceptLoss, they can include an aggregator for added aggregates; see ast.Compiled.Partial.
func (c *compilation) keepState(ref ident.Ref, old, view *ast.CreateView, generation int, acceptLoss bool) *Outcome {
	// The state counts only if the old query could continue with it after the other changes.
	if old.Compiled == nil || !slices.ContainsFunc(c.Before.PartDefinitions(ref), hasKeyedState) || c.testsClockOnce(ref, old) {
		return nil
	}
	if c.isOutdated(old) { // its text no longer describes its state
		return nil
	}
	continued := c.continueView(ref, old, astutil.WithParallelism(old, view.Parallelism))
	if continued == nil {
		return nil
	}
	stored := c.Before
	for _, part := range continued.Parts {
		stored = stored.With(part)
	}

	operators := c.retainable(stored, ref, old, continued.Compiled.Retained)
	keep := &sqlapi.Keep{Catalog: stored, Operators: operators, AddAggregates: acceptLoss}
	out := c.newGenerationFrom(view, generation, keep)
	if out.Compiled == nil {
		return nil
	}
	// An append-only view that stores nothing can pass on only its later rows.
	if stored.ResultTable(ref.Name) == nil && (view.Materialized || out.Compiled.Updating) {
		return nil
	}

	if old.Compiled.Expired && out.Compiled.Updating { // its totals would lack the expired rows
		return nil
	}

	retained := c.retainedParts(stored, ref, keep.Operators, out)
	c.inheritRecords(out, old, view, keep.Operators, retained)
	out.Parts = append(retained, out.Parts...)
	out.Compiled.Shared = sharedViews(c.After, view, out.Parts)
	return out
}

// testsClockOnce reports whether release 0.4 has compiled a view with a condition that it tests only when a row
// arrives, but that follows the clock today. The state of such a view is not that of its query.
func (c *compilation) testsClockOnce(ref ident.Ref, view *ast.CreateView) bool {
	if view.Compiled.Layout != nil {
		return false
	}
	env, _ := c.ViewEnvironment(c.Before, view, 1)
	plan, _, _ := c.Compiler.API().CompileView(view, env)
	return plan != nil && countClockBounds(plan.Definitions) > countClockBounds(c.Before.PartDefinitions(ref))
}

// countClockBounds counts the clauses SINCE and UNTIL of the expirers among some parts.
func countClockBounds(parts []ast.Definition) (n int) {
	for _, part := range parts {
		expirer, ok := part.(*ast.CreateExpirer)
		if ok && expirer.Since != nil {
			n++
		}
		if ok && expirer.Until != nil {
			n++
		}
	}
	return n
}

func hasKeyedState(part ast.Definition) bool {
	return part.DefKind().Operator() && ast.StateOf(part.DefKind()).Keyed()
}

// retainable lists the operators of a view that a new query can be computed from. Earlier ones make more of the
// view's state unnecessary. inherited has those of its earlier generations.
func (c *compilation) retainable(
	stored catalog.Catalog, ref ident.Ref, old *ast.CreateView, inherited []ast.Retained,
) []ast.Retained {
	compiled := astutil.CompiledOf(old)
	list := slices.Clone(inherited)
	joinsAdded := slices.ContainsFunc(list, func(r ast.Retained) bool { return isAdded(r) && r.Statement != "" })
	if joinsAdded && !compiled.Updating { // a closed window may be waiting in that join, which must therefore stay
		for i := range list {
			list[i].Statement = ""
		}
	}
	record := ast.Retained{
		Statement: print.Statement(old), Layout: c.layoutOf(c.Before, ref), Missed: compiled.Missed, Partial: compiled.Partial,
		Lost: compiled.Lost,
	}
	last := stored.OnlyWriter(ref.Name)
	for _, operator := range []ast.Definition{lastAggregation(stored, last), last} {
		if operator == nil {
			continue
		}
		record.Operator = astutil.ObjectOf(stored.Ref(operator))
		if !slices.ContainsFunc(list, func(r ast.Retained) bool { return r.Operator == record.Operator }) {
			list = append(list, record)
		}
	}
	return list
}

// lastAggregation returns the nearest aggregator or window processor of the same view from which all rows of an
// operator come, or nil. One that forgets its closed windows is returned only if no state follows it.
func lastAggregation(definitions catalog.Catalog, operator ast.Definition) ast.Definition {
	owner, stateFollows := ast.OwnerOf(operator), false
	for operator != nil && ast.OwnerOf(operator) == owner {
		switch operator.DefKind() {
		case ident.KindAggregator, ident.KindWindow:
			if stateFollows && !sqlapi.HasFeed(operator) {
				return nil
			}
			return operator
		case ident.KindResultTable, ident.KindRanker, ident.KindExpirer:
			stateFollows = true
		default: // only a stateless step is passed, and what precedes a feed belongs to another query
			_, stateless := operator.(*ast.CreateProcessor)
			if !stateless || sqlparts.FeedReadBy(definitions, operator) != nil {
				return nil
			}
		}
		operator = definitions.OnlyWriter(ast.ProcessorOf(operator).Inputs.From[0].Relay.Name)
	}
	return nil
}

// retainedParts returns the old parts that a new generation needs. The operators that it reads get their feeds,
// and the one that has written the view's relay gets a private one.
func (c *compilation) retainedParts(
	stored catalog.Catalog, view ident.Ref, offered []ast.Retained, out *Outcome,
) (parts []ast.Definition) {
	// The roots are the operators that the new parts read. All that is upstream of them stays too.
	var roots []ident.Ref
	for _, i := range out.kept.Read {
		ref := offered[i].Operator.In(c.After.Domain)
		roots = append(roots, ref)
		changed := []ast.Definition{astutil.Clone(stored.Find(ref))}
		if sqlapi.HasFeed(changed[0]) {
			feed := sqlparts.FeedOf(changed[0])
			feed.LastSerial = max(feed.LastSerial, out.Compiled.Serial)
			feed.Emitters = nil // they move to the new result table
			changed = c.WithFeed(stored, changed[0], feed)
		}
		route := &ast.ProcessorOf(changed[len(changed)-1]).Routes[0]
		if route.To.Name == view.Name {
			route.To.Name = ref.Name + ast.ChangesSuffix
			changed = append(changed, relayLike(stored, view.Name, route.To.Name, sqlapi.RelayFields(stored, view.Name))...)
		}
		for _, def := range changed {
			stored = stored.With(def)
		}
	}

	// An added aggregate that is removed again is still computed, like any other.
	for _, r := range offered {
		if r.AddedCalls != nil {
			roots = append(roots, r.Operator.In(c.After.Domain))
		}
	}
	catalog.Closure(roots, func(ref ident.Ref, add func(ident.Ref)) {
		part := stored.Find(ref)
		if ast.OwnerOf(part) != astutil.ObjectOf(view) {
			return
		}
		parts = append(parts, part)
		for _, needed := range slices.AppendSeq(c.After.Dependencies(part), stored.Upstream(ref)) {
			add(needed)
		}
	})
	return parts
}

// inheritRecords adds to the records of a new generation what holds for its retained parts.
func (c *compilation) inheritRecords(
	out *Outcome, old, view *ast.CreateView, offered []ast.Retained, parts []ast.Definition,
) {
	before, compiled := astutil.CompiledOf(old), out.Compiled
	for _, r := range offered {
		isOperator := func(part ast.Definition) bool { return astutil.ObjectOf(c.After.Ref(part)) == r.Operator }
		if slices.ContainsFunc(parts, isOperator) {
			compiled.Retained = append(compiled.Retained, r)
		}
	}
	if len(out.kept.AddedCalls) > 0 {
		compiled.Retained = append(compiled.Retained, ast.Retained{
			Operator: out.kept.Added, Statement: print.Statement(view), Missed: compiled.Missed, AddedCalls: out.kept.AddedCalls,
			Lost: c.planner.Lost[view.DefName()], Partial: out.kept.AddedSQL,
		})
	}
	for _, i := range out.kept.Read {
		read := offered[i]
		if len(read.Partial) > 0 && len(out.kept.Partial) == 0 { // only the aggregates of the oldest remain
			read = offered[0]
		}
		compiled.Missed = unionOf(compiled.Missed, read.Missed)
		compiled.Lost = cmp.Or(compiled.Lost, read.Lost)
	}
	compiled.Uses = unionOf(before.Uses, compiled.Uses)
	compiled.Replayed = unionOf(before.Replayed, compiled.Replayed)
	compiled.PreAggregated = unionOf(before.PreAggregated, compiled.PreAggregated)
	compiled.FirstGeneration = cmp.Or(before.FirstGeneration, before.Generation)
	compiled.Partial = out.kept.Partial
}

// unionOf returns the elements of a, followed by those that only b has.
func unionOf[E comparable](a, b []E) []E {
	union := slices.Clone(a)
	for _, e := range b {
		if !slices.Contains(union, e) {
			union = append(union, e)
		}
	}
	return union
}

// clearOutdatedStatements clears those earlier queries of a view that the changes give another meaning, as a new
// column does to DISTINCT *. They no longer describe their operators, so no later query may be matched with them.
func (c *compilation) clearOutdatedStatements(view *ast.CreateView, compiled *ast.Compiled) {
	compiled.Retained = slices.Clone(compiled.Retained)
	for i, r := range compiled.Retained {
		tree, _ := parse.Statement(r.Statement)
		earlier, ok := tree.(*ast.CreateView)
		if !ok {
			continue
		}
		// The plans replay no table, because an ingestor would decode even the columns that are not read.
		earlier.Name = view.Name
		earlier.Compiled = &ast.Compiled{Generation: compiled.Generation, Layout: r.Layout, Uses: compiled.Uses}
		if !c.plansAlike(earlier, asWritten(earlier)) {
			compiled.Retained[i].Statement = ""
		}
	}
}
