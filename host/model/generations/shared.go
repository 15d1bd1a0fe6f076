// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// sharedViews returns ast.Compiled.Shared for the parts of a view.
func sharedViews(definitions catalog.Catalog, view *ast.CreateView, parts []ast.Definition) (views []ast.Object) {
	for _, part := range parts {
		owner := ast.OwnerOf(sqlparts.FeedReadBy(definitions, part))
		if owner.Name != "" && owner.Name != view.DefName() && !slices.Contains(views, owner) {
			views = append(views, owner)
		}
	}
	return views
}

// followSharedViews returns parts with which an unchanged view keeps its state, although stored views that it
// reads have new result tables. It returns nil if the view must be computed again.
//
// Each operator that read an old table is retired, so that the table retracts its rows. A copy of the operator
// gets the rows of the new table. The view is loading until both have ended, and then emits the difference.
func (c *compilation) followSharedViews(ref ident.Ref, old, view *ast.CreateView) *Outcome {
	compiled := astutil.CompiledOf(old)
	isReplaced := c.planner.HasStatement(ref) && !sameQuery(old, view) // PinColumns changes only the text
	if isReplaced || c.movedColumnsOf(old) != nil || !c.plansAlike(old, view) {
		return nil
	}
	out := &Outcome{Compiled: &compiled}
	serial := c.newSerial()
	for _, part := range c.Before.PartDefinitions(ref) {
		if part.Head().Generated.Parallel && old.Parallelism.Above != view.Parallelism.Above {
			part = astutil.WithParallelism(part, view.Parallelism)
		}
		before := sqlparts.FeedReadBy(c.Before, part)
		if before == nil || part.Head().Generated.Retired || ast.OwnerOf(before).Name == ref.Name {
			out.Parts = append(out.Parts, part)
			continue
		}
		after := c.After.ResultTable(ast.OwnerOf(before).Name)
		if after == nil {
			return nil
		}
		if after.DefName() == before.DefName() {
			out.Parts = append(out.Parts, part)
			continue
		}
		feed := sqlapi.FeedOf(c.After, after)
		if !canMoveReader(part, sqlapi.FeedOf(c.Before, before), feed) {
			return nil
		}
		retired := astutil.Clone(part)
		retired.Head().Generated.Retired = true
		out.Parts = append(out.Parts, retired, movedReader(part, feed.Relay, serial))
	}
	c.followTables(out.Parts)
	return out
}

// plansAlike reports whether a view would get the same plan before and after the changes, apart from the names of
// the feeds that it reads.
func (c *compilation) plansAlike(old, view *ast.CreateView) bool {
	compiled := astutil.CompiledOf(old)
	replayed := func(table ident.Ref) bool { return slices.Contains(compiled.Replayed, astutil.ObjectOf(table)) }
	next := c.withOldNames(c.movedColumnsOf(old)).planText(c.After, view, compiled.Generation, replayed)
	return len(next) > 0 && maps.Equal(c.planText(c.Before, old, compiled.Generation, replayed), next)
}

// planText returns the computation of a plan without the names of the feeds that it reads. It is empty if the view
// does not compile.
func (c *compilation) planText(
	definitions catalog.Catalog, view *ast.CreateView, generation int, wantsReplay func(ident.Ref) bool,
) map[ident.Ref]string {
	out := c.plan(definitions, view, generation, wantsReplay)
	parts := out.Parts
	if out.Compiled != nil && out.Compiled.Computed { // its parts have only its columns
		texts := c.computation(parts)
		texts[c.After.Ref(view)] = out.Explain()
		return texts
	}
	for _, part := range parts {
		if operator := sqlparts.FeedReadBy(definitions, part); operator != nil {
			ast.ProcessorOf(part).Inputs.From[0].Relay.Name = ast.OwnerOf(operator).Name
		}
	}
	return c.computation(parts)
}

// canMoveReader reports whether one feed can retract its rows from a reader, and another has all the fields that
// it reads.
func canMoveReader(reader ast.Definition, from, to sqlapi.Feed) bool {
	fits := from.Weighted && to.Weighted && from.Readers == to.Readers
	astutil.EachStruct(reader, func(node any) {
		path, ok := node.(*ast.Path)
		if !ok || path.Scope != ast.ScopeInput {
			return
		}
		before, after := slices.Index(from.Results, path.Field.Name), slices.Index(to.Results, path.Field.Name)
		if before >= 0 && (after < 0 || astutil.Shape(from.Columns[before]) != astutil.Shape(to.Columns[after])) {
			fits = false
		}
	})
	return fits
}

// movedReader returns a new operator that does the work of another, with the rows of another feed.
func movedReader(reader ast.Definition, relay ident.Name, serial int) ast.Definition {
	const suffix = "_r"
	moved := astutil.Clone(reader)
	name := strings.TrimSuffix(string(reader.DefName()), suffix+strconv.Itoa(sqlparts.ReaderSerial(reader)))
	*moved.Head() = ast.Create{
		Name: ast.Ident{Name: ident.Name(name + suffix + strconv.Itoa(serial))}, Generated: moved.Head().Generated,
	}
	ast.ProcessorOf(moved).Inputs.From[0].Relay.Name = relay
	setSerial(sqlparts.SerialTest(moved), serial)
	return moved
}
