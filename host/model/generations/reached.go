// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The records of a table do not show all the time that has passed in a view: idle timeouts advance it too, and
// records are deleted. A new generation therefore records how far the old one had come. Its replays continue from
// there once they have read all records, so the windows that were closed close again at once.

// WatermarkReader returns the watermark of an operator in nanoseconds. ok is false if it is unknown.
type WatermarkReader func(operator ident.Ref) (ns int64, ok bool)

// reachedTimes returns ast.ViewChanges.Reached for the next generation of a view. A time must be observed before
// the replay begins, which then finds all the records that have led to it.
func (c *compilation) reachedTimes(view ident.Ref, next *ast.Compiled) map[ident.Name]int64 {
	if c.adopted != nil {
		return c.adopted.Compiled.Reached
	}
	if len(next.Replayed) == 0 || c.planner.Watermarks == nil {
		return nil
	}

	// The slowest operator of each table counts, so no row becomes late that the old generation would accept.
	earlier := astutil.CompiledOf(c.Before.Find(view)).Reached
	reached, unknown := map[ident.Name]int64{}, map[ident.Name]bool{}
	for _, part := range c.Before.PartDefinitions(view) {
		if !astutil.UsesWatermark(part) || ast.IsRetired(part) {
			continue
		}
		watermark, observed := c.planner.Watermarks(c.Before.Ref(part))
		for _, table := range c.watermarkTables(c.Before.Ref(part)) {
			at, known := earlier[table] // the old generation may never have run
			if observed {
				at = watermark + int64(astutil.LatenessOf(part).Value())
				known = true
			}
			if least, found := reached[table]; !found || at < least {
				reached[table] = at
			}
			unknown[table] = unknown[table] || !known
		}
	}
	maps.DeleteFunc(reached, func(table ident.Name, _ int64) bool { return unknown[table] })
	if len(reached) == 0 {
		return nil
	}
	return reached
}

// watermarkTables returns the storage names of the endless tables from which an operator of the base gets its
// watermark directly.
func (c *compilation) watermarkTables(operator ident.Ref) (tables []ident.Name) {
	catalog.Closure([]ident.Ref{operator}, func(ref ident.Ref, add func(ident.Ref)) {
		def := c.Before.Find(ref)
		if ref != operator && astutil.UsesWatermark(def) {
			return
		}
		if ingestor, ok := def.(*ast.CreateIngestor); ok && ast.IsGenerated(def) {
			table := c.Before.Find(c.ref(ident.KindTable, sqlparts.TableOf(c.Before, ingestor)))
			if table != nil && sqlparts.Endless(c.Before, table.DefName()) {
				tables = append(tables, table.Head().StoredAs())
			}
		}
		for next := range c.Before.Upstream(ref) {
			add(next)
		}
	})
	return tables
}

// ReplayTime is the event time at which a replay continues once it has read all records.
type ReplayTime struct {
	// Reached is in nanoseconds, and valid if Known is set.
	Reached int64
	Known   bool
	// MayBeEmpty means that the view has kept the results of records that may all be gone.
	MayBeEmpty bool
}

// ReplayTimeOf returns the zero value unless an ingestor replays a table for a changed view.
func ReplayTimeOf(definitions catalog.Catalog, ingestor *ast.CreateIngestor, table *ast.CreateTable) ReplayTime {
	compiled := astutil.CompiledOf(definitions.Find(ast.OwnerOf(ingestor).In("")))
	if ast.IsPending(ingestor) && compiled.Pending != nil {
		compiled = compiled.Pending.Compiled
	}
	reached, known := compiled.Reached[table.StoredAs()]
	return ReplayTime{Reached: reached, Known: known, MayBeEmpty: slices.ContainsFunc(compiled.Retained, isAdded)}
}
