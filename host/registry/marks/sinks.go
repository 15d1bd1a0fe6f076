// SPDX-License-Identifier: Apache-2.0

package marks

import (
	"cmp"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// AbandonedRows returns an update for each emitter whose input is reset or replaced by a change, while its
// sink may be the same. The new input sends no deletes for the rows of the old one.
func AbandonedRows(d *registry.Domain, before, after catalog.Catalog) (updates []registry.MarkUpdate) {
	if d.Generation == 0 || !before.HasSQL() {
		return nil
	}
	old, next := New(d, before), New(d, after)
	for def := range before.OfKind(ident.KindEmitter) {
		from, wasKeyed := model.KeyedSinkOf(before, def)
		if !wasKeyed || retired.Is(def) || generations.IsCorrected(before, after, def.(*ast.CreateEmitter)) {
			continue
		}
		for _, writer := range nextWriters(before, after, def.(*ast.CreateEmitter)) {
			to, isKeyed := model.KeyedSinkOf(after, writer)
			if !isKeyed || old.own(from.Input).object == next.own(to.Input).object {
				continue
			}
			created := loss.Object{Kind: ident.KindEmitter, Name: writer.StoredAs()}
			emitter := cmp.Or(next.own(after.Ref(writer)).object, created)
			updates = append(updates, registry.SurplusRows(emitter, "from before its input was reset or replaced"))
		}
	}
	return updates
}

// nextWriters returns the emitters that may continue with the table or topic of one after a change: that
// emitter itself, or else those that the change creates.
func nextWriters(before, after catalog.Catalog, old *ast.CreateEmitter) (writers []*ast.CreateEmitter) {
	kept, _ := after.FindStored(ident.KindEmitter, old.StoredAs()).(*ast.CreateEmitter)
	if kept != nil && slices.Equal(sinkid.Destination(before, old), sinkid.Destination(after, kept)) {
		return []*ast.CreateEmitter{kept}
	}
	for def := range after.OfKind(ident.KindEmitter) {
		next, client := def.(*ast.CreateEmitter), after.Client(def)
		moved := next == kept || before.FindStored(ident.KindEmitter, next.StoredAs()) == nil
		// A mirror compares its copies by itself.
		sameSystem := next.MemberOf == "" && client != nil && client.Type == before.Client(old).Type
		if moved && sameSystem && sinkid.MayCoincide(old, next) {
			writers = append(writers, next)
		}
	}
	return writers
}

// UncorrectedSinks returns an update for each emitter that a change would have corrected, had the sink taken the
// last changes of the old generation. It includes those that miss the last changes of a table.
func UncorrectedSinks(d *registry.Domain, before, after catalog.Catalog) (updates []registry.MarkUpdate) {
	old := New(d, before)
	for def := range before.OfKind(ident.KindEmitter) {
		if generations.IsCorrected(before, after, def.(*ast.CreateEmitter)) {
			emitter := old.own(before.Ref(def)).object
			updates = append(updates, registry.SurplusRows(emitter, "from before its view was changed, or lack some"))
		} else if model.LosesStoredChanges(before, after, def.(*ast.CreateEmitter)) {
			emitter := old.own(before.Ref(def)).object
			updates = append(updates, registry.SurplusRows(emitter, "from before its table was changed, or lack some"))
		}
	}
	return updates
}

// RestoredSinks returns an update for each emitter of a restored domain that may have written keys which
// the backup lacks.
func RestoredSinks(definitions catalog.Catalog) (updates []registry.MarkUpdate) {
	for def := range definitions.OfKind(ident.KindEmitter) {
		if _, keyed := model.KeyedSinkOf(definitions, def); keyed {
			emitter := loss.Object{Kind: ident.KindEmitter, Name: def.Head().StoredAs()}
			updates = append(updates, registry.SurplusRows(emitter, "that the restored backup lacks"))
		}
	}
	return updates
}

// OfRetired returns the updates that pass the marks of the retired emitters which a change drops to their
// successors. Unless they have delivered their rows, the sinks may also keep deleted rows, which marks
// the emitters that now write there.
func OfRetired(
	d *registry.Domain, before catalog.Catalog, change *model.Candidate, delivered bool,
) (updates []registry.MarkUpdate) {
	for _, ref := range change.Drops {
		def := before.Find(ref)
		if !retired.Is(def) {
			continue
		}
		successor := retired.SuccessorOf(before, def.Head().StoredAs())
		old := New(d, before)
		if successor == nil {
			for _, other := range model.ConcurrentWriters(before, def.(*ast.CreateEmitter)) {
				which := "that are outdated, if the dropped EMITTER " + string(retired.RecordOf(def).Name) +
					" wrote to the same server"
				updates = append(updates, registry.SurplusRows(old.own(before.Ref(other)).object, which))
			}
			if !delivered && retired.RecordOf(def).Table != "" {
				emitter := def.(*ast.CreateEmitter)
				which := "whose deletes were discarded with the dropped EMITTER " + string(retired.RecordOf(def).Name)
				for _, other := range model.Waiters(before, emitter) {
					updates = append(updates, registry.SurplusRows(old.own(before.Ref(other)).object, which))
				}
			}
			continue
		}
		marked, own := old.own(before.Ref(successor)).object, old.own(ref)
		updates = append(updates, own.addWithCause(marked, own.Cause)...)
		continues := retired.ReaderName(successor.Head().StoredAs()) == retired.ReaderName(def.Head().StoredAs())
		switch {
		case delivered:
		case model.IsObsolete(before, def.(*ast.CreateEmitter)):
			// A backfill deletes nothing, and the new destination may be the old one under another name.
			if _, keyed := model.KeyedSinkOf(before, successor); keyed {
				which := "whose deletes were discarded with EMITTER " + string(ref.Name) + ", unless it was empty then"
				updates = append(updates, registry.SurplusRows(marked, which))
			}
		case continues:
			cause := "the queue of EMITTER " + string(ref.Name) + " was discarded, so the sink may lack its changes"
			update := loss.Update{Op: loss.Add, Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}}
			updates = append(updates, registry.MarkUpdate{Origin: marked, Update: update})
		case retired.RecordOf(def).Table != "":
			updates = append(updates, registry.SurplusRows(marked, "from before its view got another key"))
		}
	}
	return updates
}

// MissedDeletes returns an update for each emitter that a change creates for the table or topic of a dropped one
// which is still writing its queue. Neither sends the deletes between the drop and this change.
func MissedDeletes(before, after catalog.Catalog) (updates []registry.MarkUpdate) {
	if !before.HasRenamed() { // then no emitter is retired
		return nil
	}
	for _, old := range retired.Emitters(after) {
		record := retired.RecordOf(old)
		if record.Table == "" || retired.SuccessorOf(before, old.StoredAs()) != nil {
			continue
		}
		replacements := model.Replacements(after, old) // OfRetired marks these
		for _, def := range model.Waiters(after, old) {
			_, keyed := model.KeyedSinkOf(after, def)
			created := before.FindStored(ident.KindEmitter, def.Head().StoredAs()) == nil
			// A mirror compares its copies by itself.
			if !keyed || !created || def.Head().MemberOf != "" || slices.Contains(replacements, def) {
				continue
			}
			emitter := loss.Object{Kind: ident.KindEmitter, Name: def.Head().StoredAs()}
			which := "that were deleted between the drop of EMITTER " + string(record.Name) + " and the creation of this one"
			updates = append(updates, registry.SurplusRows(emitter, which))
		}
	}
	return updates
}
