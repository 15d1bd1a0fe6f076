// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/losses"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// countTimeout bounds how long a START or a DROP DOMAIN waits for the number of entries or rows that it erases.
const countTimeout = 5 * time.Second

// erasedBy returns the warnings about what a START is about to erase. It must be called before the
// START is committed. Relays that are known to be empty are left out.
func (ld *Leader) erasedBy(d *registry.Domain, s *ast.Start) (warnings []registry.Notice) {
	at, bad := ld.preflight.Read(d)
	if len(bad) > 0 || d.Status == registry.Running {
		return nil // the START is rejected
	}
	ctx, cancel := osclock.WithTimeout(ld.ctx, countTimeout)
	defer cancel()
	named := map[ident.Ref]bool{}
	for _, ref := range at.LossesOfStart(s).Operators(losses.Position, losses.Queue) {
		ref = at.Catalog.Declared(ref) // a view stands for all its operators
		if named[ref] {
			continue
		}
		named[ref] = true
		what := "the state"
		if ref.Kind == ident.KindRelay {
			entries, known := ld.countEntries(ctx, ref)
			switch {
			case !known:
				what = "all entries"
			case entries == 0:
				continue
			case entries == 1:
				what = "1 entry"
			default:
				what = fmt.Sprintf("%d entries", entries)
			}
		}
		text := "START erased " + what + " of " + object(ref.Kind, ref.Name)
		if !s.AtNow {
			text += "; " + at.RefillHint(ref)
		}
		warnings = append(warnings, warningNotice(text))
	}
	if s.AtNow && len(named) > 0 {
		warnings = append(warnings, warningNotices(model.StaleSinkWarnings(at.Catalog)...)...)
	}
	if s.AtNow && d.Generation > 0 {
		for emitter := range at.Catalog.ExactlyOnceEmitters() {
			text := "START erased the record of what " + object(emitter.Kind, emitter.Name) +
				" has written; it repeats the rows that are read again"
			warnings = append(warnings, warningNotice(text))
		}
	}
	return warnings
}

// countEntries asks the owners of a materialized relay how many entries it has.
func (ld *Leader) countEntries(ctx context.Context, relay ident.Ref) (n uint64, known bool) {
	show := &ast.ShowMaterialized{Name: ast.Ident{Name: relay.Name}, Format: ast.FormatJSON}
	var listing struct {
		Entries []struct{}
		Omitted uint64
	}
	if err := ld.askOwner(ctx, relay.Domain, show, &listing); err != nil {
		return 0, false
	}
	return uint64(len(listing.Entries)) + listing.Omitted, true
}

// logErased copies the result of erasedBy to the log, for clients that do not show responses.
func (ld *Leader) logErased(domain ident.Domain, warnings []registry.Notice) {
	for _, w := range warnings {
		ld.cfg.Logger.Info("stored state was erased", "domain", string(domain), "detail", w.Text)
	}
}

// abandonedSlots returns a warning for each replication slot that dropping a domain leaves behind.
func (ld *Leader) abandonedSlots(domain ident.Domain) []registry.Notice {
	d := ld.State().Domains[domain]
	if d == nil {
		return nil
	}
	at, bad := ld.preflight.Read(d)
	if len(bad) > 0 {
		return nil
	}
	return warningNotices(model.AbandonedSlots(planner.WithoutHeld(d, at.Catalog), catalog.New(domain, nil))...)
}

// unwrittenRows warns of each emitter of a stopped domain that has queued or rejected rows, which a drop of the
// domain discards. It omits those whose owners do not respond in time.
func (ld *Leader) unwrittenRows(domain ident.Domain) (warnings []registry.Notice) {
	d := ld.State().Domains[domain]
	if d == nil || d.Status == registry.Running || d.Generation == 0 {
		return nil
	}
	ctx, cancel := osclock.WithTimeout(ld.ctx, countTimeout)
	defer cancel()
	for key := range d.OfKind(ident.KindEmitter) {
		status, err := statusOf[emitterStatus](ctx, ld.core, key.In(domain))
		if rows := status.QueuedRows + status.Pending.Count; err == nil && rows > 0 {
			text := fmt.Sprintf("the unwritten rows of %s are discarded (rows: %d)", object(key.Kind, key.Name), rows)
			warnings = append(warnings, warningNotice(text))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return warnings
}
