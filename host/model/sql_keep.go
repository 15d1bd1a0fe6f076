// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// keepState compiles a generation of a view that is computed from the state of the old one, or returns nil if that
// is impossible. Its parts are the old operators up to those that hold this state, followed by new ones. With
// acceptLoss, they can include an aggregator for added aggregates; see ast.Compiled.Partial.
func (c *candidate) keepState(ref ident.Ref, old, view *ast.CreateView, generation int, acceptLoss bool) *sqlOutcome {
	// The state counts only if the old query could continue with it after the other changes.
	if old.Compiled == nil || !slices.ContainsFunc(partsOf(c.base, ref), hasKeyedState) || c.testsClockOnce(ref, old) {
		return nil
	}
	continued := c.continueView(ref, old, withParallelism(old, view.Parallelism))
	if continued == nil {
		return nil
	}
	stored := c.base
	for _, part := range continued.parts {
		stored = stored.With(part)
	}

	operators := c.retainable(stored, ref, old, continued.compiled.Retained)
	keep := &sqlapi.Keep{Catalog: stored, Operators: operators, AddAggregates: acceptLoss}
	out := c.newGenerationFrom(view, generation, keep)
	if out.compiled == nil {
		return nil
	}
	// An append-only view that stores nothing can pass on only its later rows.
	if resultTableOf(stored, ref.Name) == nil && (view.Materialized || out.compiled.Updating) {
		return nil
	}

	retained := c.retainedParts(stored, ref, keep.Operators, out)
	c.inheritRecords(out, old, view, keep.Operators, retained)
	out.parts = append(retained, out.parts...)
	out.compiled.Shared = sharedViews(c.now, view, out.parts)
	return out
}

// testsClockOnce reports whether release 0.4 has compiled a view with a condition that it tests only when a row
// arrives, but that follows the clock today. The state of such a view is not that of its query.
func (c *candidate) testsClockOnce(ref ident.Ref, view *ast.CreateView) bool {
	if view.Compiled.Layout != nil {
		return false
	}
	env, _ := c.viewEnvironment(c.base, view, 1)
	plan, _, _ := c.sqlCompiler().CompileView(view, env)
	return plan != nil && countClockBounds(plan.Definitions) > countClockBounds(partsOf(c.base, ref))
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
func (c *candidate) retainable(
	stored catalog.Catalog, ref ident.Ref, old *ast.CreateView, inherited []ast.Retained,
) []ast.Retained {
	compiled := compiledOf(old)
	list := slices.Clone(inherited)
	joinsAdded := slices.ContainsFunc(list, func(r ast.Retained) bool { return isAdded(r) && r.Statement != "" })
	if joinsAdded && !compiled.Updating { // a closed window may be waiting in that join, which must therefore stay
		for i := range list {
			list[i].Statement = ""
		}
	}
	record := ast.Retained{
		Statement: print.Statement(old), Layout: c.layoutOf(c.base, ref), Missed: compiled.Missed, Partial: compiled.Partial,
		Lost: compiled.Lost,
	}
	last := writerOf(stored, ref.Name)
	for _, operator := range []ast.Definition{lastAggregation(stored, last), last} {
		if operator == nil {
			continue
		}
		record.Operator = objectOf(stored.Ref(operator))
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
			if !stateless || feedReadBy(definitions, operator) != nil {
				return nil
			}
		}
		operator = writerOf(definitions, ast.ProcessorOf(operator).Inputs.From[0].Relay.Name)
	}
	return nil
}

// retainedParts returns the old parts that a new generation needs. The operators that it reads get their feeds,
// and the one that has written the view's relay gets a private one.
func (c *candidate) retainedParts(
	stored catalog.Catalog, view ident.Ref, offered []ast.Retained, out *sqlOutcome,
) (parts []ast.Definition) {
	var roots []ident.Ref
	for _, i := range out.kept.Read {
		ref := offered[i].Operator.In(c.domain)
		roots = append(roots, ref)
		changed := []ast.Definition{cloneWithSpans(stored.Find(ref))}
		if sqlapi.HasFeed(changed[0]) {
			feed := feedOf(changed[0])
			feed.LastSerial = max(feed.LastSerial, out.compiled.Serial)
			feed.Emitters = nil // they move to the new result table
			changed = c.withFeed(stored, changed[0], feed)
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
			roots = append(roots, r.Operator.In(c.domain))
		}
	}
	closure(roots, func(ref ident.Ref, add func(ident.Ref)) {
		part := stored.Find(ref)
		if ast.OwnerOf(part) != objectOf(view) {
			return
		}
		parts = append(parts, part)
		for _, needed := range slices.AppendSeq(c.dependencies(part), stored.Upstream(ref)) {
			add(needed)
		}
	})
	return parts
}

// inheritRecords adds to the records of a new generation what holds for its retained parts.
func (c *candidate) inheritRecords(
	out *sqlOutcome, old, view *ast.CreateView, offered []ast.Retained, parts []ast.Definition,
) {
	before, compiled := compiledOf(old), out.compiled
	for _, r := range offered {
		if slices.ContainsFunc(parts, func(part ast.Definition) bool { return objectOf(c.now.Ref(part)) == r.Operator }) {
			compiled.Retained = append(compiled.Retained, r)
		}
	}
	if len(out.kept.AddedCalls) > 0 {
		compiled.Retained = append(compiled.Retained, ast.Retained{
			Operator: out.kept.Added, Statement: print.Statement(view), Missed: compiled.Missed, AddedCalls: out.kept.AddedCalls,
			Lost: c.sql.switching.lost[view.DefName()], Partial: out.kept.AddedSQL,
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
func (c *candidate) clearOutdatedStatements(view *ast.CreateView, compiled *ast.Compiled) {
	compiled.Retained = slices.Clone(compiled.Retained)
	for i, r := range compiled.Retained {
		tree, _ := parse.Statement(r.Statement)
		earlier, ok := tree.(*ast.CreateView)
		if !ok {
			continue
		}
		// The plans replay no table, because an ingestor would decode even the columns that are not read.
		earlier.Name = view.Name
		earlier.Compiled = &ast.Compiled{Generation: compiled.Generation}
		if !c.plansAlike(earlier, earlier) {
			compiled.Retained[i].Statement = ""
		}
	}
}

// retainedStatements renames what the earlier queries of a view name, in place.
func (r Renaming) retainedStatements(c catalog.Catalog, def ast.Definition) {
	retained := compiledOf(def).Retained
	for i := range retained {
		tree, _ := parse.Statement(retained[i].Statement)
		if view, ok := tree.(*ast.CreateView); ok {
			r.sql(c, view)
			retained[i].Statement = print.Statement(view)
		}
	}
}
