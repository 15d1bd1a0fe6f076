// SPDX-License-Identifier: Apache-2.0

package marks

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Recounted returns an update for each view or emitter whose rows may count twice. after has the definitions
// after the change.
//
// That is so if a view keeps its state while an NSPL ingestor delivers records to it again. A table that is
// read again resets or corrects its views, but not the state of a WASM processor on the way to them.
func Recounted(
	d *registry.Domain, after catalog.Catalog, recounts []model.SourceChange,
) (updates []registry.MarkUpdate) {
	isWritten := func(ingestor ident.Ref) bool { return !ast.IsGenerated(after.Find(ingestor)) }
	marked := map[ident.Ref]bool{}
	mark := func(ref ident.Ref, cause string) {
		if ref.Kind != ident.KindView && ref.Kind != ident.KindEmitter || marked[ref] {
			return
		}
		marked[ref] = true
		event := loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}
		updates = append(updates, registry.MarkUpdate{
			Origin: New(d, after).own(ref).object, Update: loss.Update{Op: loss.Add, Event: event},
		})
	}
	for _, c := range recounts {
		view := after.Declared(c.Ref)
		if view.Kind != ident.KindView || marked[view] {
			continue
		}
		if slices.ContainsFunc(model.IngestorsAbove(after, c.Ref), isWritten) {
			mark(view, "rows may count twice, because "+c.Recount)
		}
	}
	for _, c := range recounts {
		if ast.StateOf(c.Ref.Kind) != ast.Checkpoints {
			continue
		}
		processor := c.Ref.Kind.String() + " " + string(c.Ref.Name)
		for _, reader := range model.LossTargets(after, c.Ref) {
			mark(reader, "rows may count twice in the state of "+processor+", because "+c.Recount)
		}
	}
	return updates
}
