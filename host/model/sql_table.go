// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// tableParts returns the stored parts of a table if it is unchanged, and otherwise compiles it. old may be nil.
// The outcome has the records of the old table, with the layout of the parts.
func (c *candidate) tableParts(ref ident.Ref, old, table *ast.CreateTable) *generations.Outcome {
	compiled := astutil.CompiledOf(c.base.Find(ref))
	stored := c.base.PartDefinitions(ref)
	if old != nil && astutil.Equivalent(old, table) && c.sqlDomain().Unchanged(c.now.Dependencies(old)) {
		return &generations.Outcome{Compiled: &compiled, Parts: stored}
	}
	env, lookups := c.sqlCompiler().Environment(c.now)
	env.Dialect.ExactProducts = old != nil && generations.KeepsExactProducts(old, table)
	env.NarrowColumns = c.narrowColumns(old, table)
	if old != nil && compiled.Layout == nil && !generations.ChangesValues(old, table) && !c.sqlDomain().ChangesFunction(stored) {
		env.Retained, _ = c.base.Find(c.ref(ident.KindSchema, ref.Name)).(*ast.CreateSchema)
	}
	plan, errs := c.sqlCompiler().API().CompileTable(table, env)
	if len(errs) > 0 {
		return &generations.Outcome{Errors: lookups.Relate(errs)}
	}
	compiled.Timing, compiled.Uses = plan.Timing, nil
	for _, used := range slices.SortedFunc(slices.Values(plan.Reads), catalog.CompareRefs) {
		compiled.Uses = append(compiled.Uses, astutil.ObjectOf(used))
	}
	if env.Retained == nil {
		compiled.Layout = plan.Layout
	} else {
		c.keepFormerValues(table, plan.Definitions)
	}
	return &generations.Outcome{Compiled: &compiled, Parts: sqlparts.OwnedBy(table, plan.Definitions)}
}

// compileTable compiles a table unless it is unchanged. Its ingestor keeps its name, and so its position.
func (c *candidate) compileTable(ref ident.Ref, table *ast.CreateTable) *generations.Outcome {
	old, _ := c.base.Find(ref).(*ast.CreateTable)
	out := c.tableParts(ref, old, table)
	compiled := out.Compiled
	if compiled == nil {
		return out
	}

	ingestor := c.ref(ident.KindIngestor, ref.Name)
	switch {
	case old == nil:
		compiled.Generation = 1
		if c.base.Find(ingestor) != nil { // the table takes the place and the position of an ingestor
			compiled.FirstRead = 1
		}
	case len(old.Key) > 0:
		out.Reset = "its key is removed"
	case c.replacesSource(old, table):
		out.Reset = "its source is replaced"
	case slices.Contains(c.resets, ingestor):
		out.Reset = "its ingestor is reset"
	case generations.ChangesValues(old, table) || c.sqlDomain().ChangesFunction(append(slices.Clip(out.Parts), old)):
		compiled.Generation++
	case old.Decode.Format != table.Decode.Format && sqlparts.CanReplay(c.now, ref): // the old format may have misread records
		compiled.Generation++
	}
	if out.Reset != "" {
		*compiled = ast.Compiled{
			Generation: compiled.Generation + 1, Layout: compiled.Layout, Timing: compiled.Timing, Uses: compiled.Uses,
		}
		if sqlparts.CanRewind(c.now, table) {
			c.resets = append(c.resets, ingestor, c.ref(ident.KindPacer, ref.Name+ast.PacerSuffix))
		}
	}
	return out
}

// replacesSource reports whether a table no longer reads all that it has read.
func (c *candidate) replacesSource(old, next *ast.CreateTable) bool {
	clients := c.base
	if old.Source.Client.Name == next.Source.Client.Name { // a client that is changed keeps the positions
		clients = c.now
	}
	before := sourceName(clients, &ast.CreateIngestor{Source: old.Source})
	return !covers(sourceName(c.now, &ast.CreateIngestor{Source: next.Source}), before)
}

// recordFirstReads updates FirstRead of the tables that gain or lose readers. It runs after all changes,
// so that the views of one transaction share the table's ingestor.
func (c *candidate) recordFirstReads() {
	if !c.now.HasSQL() {
		return
	}
	var names []ident.Name
	for ref := range c.touched {
		before, _ := catalog.RelaysOf(c.base.Find(ref))
		after, _ := catalog.RelaysOf(c.now.Find(ref))
		names = append(append(append(names, ref.Name), before...), after...)
	}
	for _, store := range letterStores(c.now) {
		names = append(names, ownerOfLetters(c.now, store).DefName())
	}
	for _, name := range names {
		ref := c.ref(ident.KindTable, name)
		e := c.entry(ref)
		if e == nil || c.sql.restored[ref] || c.sqlDomain().HasBeenRead(ref) || ast.AsKeyedTable(e.def) != nil {
			continue
		}
		compiled := astutil.CompiledOf(e.def)
		switch {
		case !c.now.NeedsRows(name):
			compiled.FirstRead = 0
		case c.running:
			compiled.FirstRead = c.allStarts()
		default:
			compiled.FirstRead = c.allStarts() + 1
		}
		if compiled.FirstRead != astutil.CompiledOf(e.def).FirstRead {
			c.setCompiled(e, &compiled)
			c.touched[ref] = len(c.changes) - 1
		}
	}
}
