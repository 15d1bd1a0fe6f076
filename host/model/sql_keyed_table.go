// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// compileKeyedTable compiles a table with a key unless it is unchanged. compileCaptures adds the ingestor of
// a captured table later.
func (c *candidate) compileKeyedTable(ref ident.Ref, table *ast.CreateTable) *generations.Outcome {
	old, _ := c.base.Find(ref).(*ast.CreateTable)
	if errs := c.checkCaptured(table); errs != nil {
		return &generations.Outcome{Errors: errs}
	}
	out := c.tableParts(ref, old, table)
	compiled := out.Compiled
	if compiled == nil {
		return out
	}
	if table.Captured() && table.Parallelism.Count() > 1 {
		out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLUnsupported, table.Parallelism.Span,
			"PARALLELISM has no effect on a "+cmp.Or(c.now.Client(table).Traits().SystemName, "captured")+
				" table, whose changes are applied in order", "set it on the views"))
	}
	if old != nil {
		out.Reset = c.keyedResetReason(old, table)
	}
	if old != nil && len(generations.AddedColumns(old, table)) > 0 { // makes the source take another snapshot
		compiled.Serial = c.sqlDomain().NextSerial()
		if out.Reset == "" && !sqlparts.TakesSnapshot(table) && sqlparts.CanRewind(c.now, table) && c.allStarts() > 0 {
			out.Warnings = append(out.Warnings, fault.At(fault.StagePlan, fault.SQLHistory, table.Name.Span,
				"the stored rows of "+object(ref)+" are null in the new columns until they next change",
				"if earlier records have these fields, RESET INGESTOR "+string(ref.Name)+" reads them again"))
		}
	}
	if slices.Contains(c.refreshes.resnapshots, ref) || mirrors.ChangesSourceTypes(old, table) {
		compiled.Serial = c.sqlDomain().NextSerial()
	}
	if old == nil || out.Reset != "" {
		*compiled = ast.Compiled{
			Generation: compiled.Generation + 1, Layout: compiled.Layout, Serial: c.sqlDomain().NextSerial(), Uses: compiled.Uses,
		}
		ingestor := c.ref(ident.KindIngestor, ref.Name)
		if c.base.Find(ingestor) != nil && sqlparts.CanRewind(c.now, table) {
			c.resets = append(c.resets, ingestor)
		}
	}
	if out.Reset != "" {
		c.resets = append(c.resets, c.ref(ident.KindResultTable, ref.Name+ast.RowsSuffix))
	}
	return out
}

// keyedResetReason returns why a table with a key loses its rows, or "". One with SNAPSHOT keeps them where
// it can: its source then reads the table again, and readers get only the differences.
func (c *candidate) keyedResetReason(old, next *ast.CreateTable) string {
	ingestor := c.ref(ident.KindIngestor, next.DefName())
	added := generations.AddedColumns(old, next)
	sourceTable := func(t *ast.CreateTable) string { return t.Source.Options.Texts()[descriptor.TableOption] }
	switch {
	case old.Writable:
		return recreatedReason
	case c.sql.sourceResets[c.now.Ref(next)] != "":
		return c.sql.sourceResets[c.now.Ref(next)]
	case astutil.Shape(old.Key) != astutil.Shape(next.Key):
		return "its key changes"
	case generations.ChangesValues(old, next),
		c.sqlDomain().ChangesFunction(append(c.base.PartDefinitions(c.base.Ref(old)), old)):
		return "a column changes"
	case slices.ContainsFunc(added, func(column ast.TableColumn) bool { return column.NotNull || column.Computed != nil }):
		return "its rows lack a new column"
	case sqlparts.TakesSnapshot(next):
		return ""
	case c.replacesSource(old, next), sourceTable(old) != sourceTable(next):
		return "its source is replaced"
	case sqlparts.CanRewind(c.now, next) &&
		(len(added) > 0 && !c.entry(c.now.Ref(next)).altered || old.Decode.Format != next.Decode.Format),
		sqlparts.CanRewind(c.now, next) && old.Decode.Debezium != next.Decode.Debezium:
		return "its records must be decoded again"
	case slices.Contains(c.resets, ingestor) && !next.Captured(): // another table of the slot is read again
		return "its ingestor is reset"
	}
	return ""
}

// recordSerial keeps the highest serial so far in the ast.Compiled.LastSerial of one table.
func (c *candidate) recordSerial() {
	last, changesTable := 0, false
	for ref := range c.sql.outcomes {
		last = max(last, astutil.CompiledOf(c.now.Find(ref)).Serial)
	}
	for ref := range c.touched {
		if pending := generations.PendingOf(c.now.Find(ref)); pending != nil {
			last = max(last, pending.Compiled.Serial)
		}
		changesTable = changesTable || ref.Kind == ident.KindTable
	}
	if changesTable { // the one with the record may be gone
		last = max(last, c.base.LastTableSerial())
	}
	if last <= c.now.LastTableSerial() {
		return
	}
	for table := range c.now.OfKind(ident.KindTable) {
		ref, compiled := c.now.Ref(table), astutil.CompiledOf(table)
		if ast.AsKeyedTable(table) == nil || table.Head().Compiled == nil {
			continue
		}
		compiled.LastSerial = last
		c.setCompiled(c.entry(ref), &compiled)
		if _, touched := c.touched[ref]; !touched {
			c.touched[ref] = len(c.changes) - 1
		}
		return
	}
}

// replicationSlot identifies the captured tables of a domain that share an ingestor.
type replicationSlot struct {
	client ident.Name
	// name is descriptor.SlotOption. Without one, options has those that the tables must agree in.
	name, options string
}

// capturedSlot returns the slot of a captured table, and otherwise zero. def may be nil.
func capturedSlot(def ast.Definition) replicationSlot {
	table := ast.AsKeyedTable(def)
	if table == nil || !table.Captured() {
		return replicationSlot{}
	}
	options := sharedOptions(table)
	slot := replicationSlot{client: table.Source.Client.Name, name: options[descriptor.SlotOption]}
	if slot.name == "" && len(options) > 0 {
		slot.options = fmt.Sprintf("%q", options)
	}
	return slot
}

// sharedOptions returns the options of a captured table that its ingestor gets.
func sharedOptions(table *ast.CreateTable) map[string]string {
	options := table.Source.Options.Texts()
	delete(options, descriptor.TableOption)
	delete(options, descriptor.SnapshotOption)
	return options
}

// tablesOf returns the tables that share a slot, by name. The zero slot has none.
func tablesOf(definitions catalog.Catalog, slot replicationSlot) (tables []*ast.CreateTable) {
	for ref := range definitions.TablesWithSource() {
		def := definitions.Find(ref)
		if slot.client != "" && capturedSlot(def) == slot {
			tables = append(tables, def.(*ast.CreateTable))
		}
	}
	return tables
}

// checkCaptured rejects a captured table if its connector cannot capture, or if another table reads its slot
// with other options. A Run skips the latter check, because its later statements may change the other table.
func (c *candidate) checkCaptured(table *ast.CreateTable) fault.Diagnostics {
	client := c.now.Client(table)
	if table.Source.Form == "" && table.Captured() && client.Terms() != nil && !client.Traits().Captures {
		return missingDecode(table)
	}
	own := sharedOptions(table)
	for _, other := range tablesOf(c.now, capturedSlot(table)) {
		theirs := sharedOptions(other)
		for _, key := range slices.Concat(slices.Sorted(maps.Keys(own)), slices.Sorted(maps.Keys(theirs))) {
			if own[key] != theirs[key] && !c.early {
				return fault.Diagnostics{fault.At(fault.StageCheck, fault.ModelOption, table.Source.Span,
					"TABLE "+string(other.DefName())+" reads the same slot with another "+key,
					"read both source tables with one "+key+", or use another slot")}
			}
		}
	}
	return nil
}

// missingDecode is the error for a table FROM PLUGIN that has no DECODE, although its connector needs one.
func missingDecode(table *ast.CreateTable) fault.Diagnostics {
	return infer.SourceError(table.Source.Span,
		"the table needs DECODE, because the connector of CLIENT "+string(table.Source.Client.Name)+" does not capture tables",
		"name the format after the source, as in DECODE JSON")
}

// compileCaptures updates the ingestors of all slots if a table is among the changed objects.
func (c *candidate) compileCaptures(changed []ident.Ref) {
	if !slices.ContainsFunc(changed, func(ref ident.Ref) bool { return ref.Kind == ident.KindTable }) {
		return
	}
	done := map[replicationSlot]bool{{}: true}
	for table := range c.now.TablesWithSource() {
		slot := capturedSlot(c.now.Find(table))
		if !done[slot] && !c.sql.restored[table] {
			done[slot] = true
			c.compileCapture(slot)
		}
	}
}

// compileCapture assigns to one table of a slot the ingestor that feeds them all. The table that had it keeps it,
// and with it the position. Otherwise the new ingestor takes a snapshot of each table.
func (c *candidate) compileCapture(slot replicationSlot) {
	tables := slices.DeleteFunc(tablesOf(c.now, slot), func(t *ast.CreateTable) bool {
		return c.sql.failed[c.now.Ref(t)] || t.Compiled == nil
	})
	change := -1
	for _, t := range slices.Concat(tables, tablesOf(c.base, slot)) {
		if i, touched := c.touched[c.now.Ref(t)]; touched {
			change = max(change, i)
		}
	}
	if len(tables) == 0 || change < 0 || c.keepsCapture(slot, tables) {
		return
	}
	owner := max(0, slices.IndexFunc(tables, func(t *ast.CreateTable) bool {
		return c.base.Find(c.ref(ident.KindIngestor, t.DefName())) != nil
	}))
	tables[0], tables[owner] = tables[owner], tables[0]
	env, _ := c.sqlCompiler().Environment(c.now)
	definitions, errs := c.sqlCompiler().API().CompileCapture(tables, env)
	for _, t := range tables {
		if t.Compiled.Layout == nil {
			c.keepFormerValues(t, definitions)
		}
	}
	shared := sqlparts.OwnedBy(tables[0], definitions)
	if errs == nil {
		errs = c.nameConflict(c.entry(c.now.Ref(tables[0])), shared)
	}
	if errs != nil {
		errs[0].Span = nameSpan(c.changes[change])
		c.atChange(change, errs[0])
		return
	}
	for _, t := range tables {
		ref := c.now.Ref(t)
		parts := slices.DeleteFunc(c.now.PartDefinitions(ref), func(part ast.Definition) bool {
			return part.DefKind() == ident.KindIngestor || part.DefName() == ref.Name+"__source"
		})
		c.setParts(change, c.entry(ref), append(parts, shared...))
		shared = nil
	}
	c.touch(change, c.now.Ref(tables[0]))
}

// keepsCapture reports whether the stored ingestor of a slot still fits, because its tables are as in the base.
func (c *candidate) keepsCapture(slot replicationSlot, tables []*ast.CreateTable) bool {
	return slices.EqualFunc(tablesOf(c.base, slot), tables, func(old, next *ast.CreateTable) bool {
		ingestor := c.ref(ident.KindIngestor, next.DefName())
		before, after := c.base.Find(ingestor), c.now.Find(ingestor)
		return astutil.Equivalent(old, next) && astutil.CompiledOf(old).Serial == astutil.CompiledOf(next).Serial &&
			astutil.Shape(&before) == astutil.Shape(&after) && c.sqlDomain().Unchanged(c.now.Dependencies(next))
	})
}

// AbandonedSlots returns a warning for each replication slot that ingestors read before a change and not
// after it.
func AbandonedSlots(before, after catalog.Catalog) (warnings []string) {
	kept := slotsOf(after)
	for _, slot := range slotsOf(before) {
		client := before.Find(ident.Ref{Kind: ident.KindClient, Name: slot.client}).(*ast.CreateClient)
		// The client may have been replaced with one for the same server.
		if slices.ContainsFunc(kept, func(k replicationSlot) bool {
			return k == slot || k.name == slot.name && !slices.Contains(slotsOf(before), k)
		}) {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("the replication slot '%s' is left behind on the server of CLIENT %s, "+
			"which keeps its log until you %s", slot.name, slot.client,
			strings.ReplaceAll(client.Traits().SlotCleanup, "{slot}", slot.name)))
	}
	return warnings
}

// AbandonedSlots is the function of that name for the changes. before has the ingestors whose slots count.
func (c *Candidate) AbandonedSlots(before catalog.Catalog) []string {
	isIngestor := func(ref ident.Ref) bool { return ref.Kind == ident.KindIngestor && c.base.Find(ref) != nil }
	if !slices.ContainsFunc(c.baseDrops, isIngestor) &&
		!slices.ContainsFunc(c.Puts, func(p Put) bool { return isIngestor(p.Ref) }) {
		return nil
	}
	return AbandonedSlots(before, c.Catalog)
}

func slotsOf(definitions catalog.Catalog) (slots []replicationSlot) {
	for def := range definitions.OfKind(ident.KindIngestor) {
		source := def.(*ast.CreateIngestor).Source
		name := source.Options.Find(descriptor.SlotOption)
		if name != nil && definitions.Client(def).Traits().SlotCleanup != "" {
			slots = append(slots, replicationSlot{client: source.Client.Name, name: name.Text})
		}
	}
	return slots
}
