// SPDX-License-Identifier: Apache-2.0

package marks

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// AbandonedRows returns an update for each emitter whose input is reset or replaced by a change, while its
// sink stays the same. The new input sends no deletes for the rows of the old one.
func AbandonedRows(d *registry.Domain, before, after catalog.Catalog) (updates []registry.MarkUpdate) {
	if d.Generation == 0 || !before.HasSQL() {
		return nil
	}
	old, next := New(d, before), New(d, after)
	for def := range before.OfKind(ident.KindEmitter) {
		from, wasKeyed := model.KeyedSinkOf(before, def)
		if !wasKeyed || generations.IsCorrected(before, after, def.(*ast.CreateEmitter)) {
			continue
		}
		to, isKeyed := model.KeyedSinkOf(after, after.FindStored(ident.KindEmitter, def.Head().StoredAs()))
		if isKeyed && from.Destination == to.Destination && old.own(from.Input).object != next.own(to.Input).object {
			emitter := old.own(before.Ref(def)).object
			updates = append(updates, registry.SurplusRows(emitter, "from before its input was reset or replaced"))
		}
	}
	return updates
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
