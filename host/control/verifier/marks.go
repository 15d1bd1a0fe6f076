// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"errors"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// ownMark returns the mark of the table or its emitter in a revision of the domain, which may be nil.
func (t *table) ownMark(d *registry.Domain, kind ident.Kind) loss.Mark {
	object := t.domain.MarkObject(registry.Key{Kind: kind, Name: t.ref.Name})
	for _, m := range cmp.Or(d, t.domain).Marks {
		if m.Origin == object && m.Reader == (loss.Object{}) {
			return m
		}
	}
	return loss.Mark{Origin: object}
}

func (t *table) currentMark(kind ident.Kind) loss.Mark {
	return t.ownMark(t.control.State().Domains[t.ref.Domain], kind)
}

func (t *table) updateMark(mark loss.Mark, updates ...loss.Update) error {
	command := &registry.UpdateMarks{Domain: t.ref.Domain}
	for _, u := range updates {
		command.Updates = append(command.Updates, registry.MarkUpdate{Origin: mark.Origin, Update: u})
	}
	return t.control.UpdateMarks(command)
}

// mark raises the losses of the table or its emitter to the number of rows that differ. Those may
// have been counted before.
func (t *table) mark(kind ident.Kind, rows uint64, cause string) error {
	mark := t.currentMark(kind)
	counted := mark.Earlier.Plus(mark.Recent).Count()
	if rows <= counted {
		return nil
	}
	cause += "; run VERIFY MIRROR " + string(t.def.MemberOf) + " REPAIR"
	event := loss.Event{Kind: loss.MissedChange, Count: rows - counted, Cause: cause}
	return t.updateMark(mark, loss.Update{Op: loss.Add, Event: event})
}

// clearMark clears a mark, unless it has got further losses since.
func (t *table) clearMark(earlier loss.Mark) error {
	current := t.currentMark(earlier.Origin.Kind)
	earlier.Unread, current.Unread = nil, nil // they stay
	if earlier.Total().Count() == 0 || earlier.Total() != current.Total() {
		return nil
	}
	return t.updateMark(earlier, loss.Update{Op: loss.BeginSnapshot}, loss.Update{Op: loss.EndSnapshot})
}

func (t *table) markDifferences(found *differences) error {
	return errors.Join(
		t.mark(ident.KindTable, found.stored, "the stored rows differ from the source"),
		t.mark(ident.KindEmitter, found.target, "the rows of the target differ from the source"))
}

// clearMarks clears the marks that a comparison of all sides has refuted.
func (t *table) clearMarks(found *differences) (err error) {
	// Text columns are equal to the source even where views get null.
	own := t.ownMark(found.marked, ident.KindTable)
	if t.canReadSource && found.stored == 0 && !(t.def.Inferred.HasTexts() && own.Total().NulledValues > 0) {
		err = t.clearMark(own)
	}
	if found.target == 0 && err == nil {
		err = t.clearMark(t.ownMark(found.marked, ident.KindEmitter))
	}
	return err
}

// The values of loss.Ongoing.Source for a pending change, and for a table that its mirror skips. They are stored.
const (
	pendingSource = 0x70656e64696e67
	skippedSource = 0x736b6970706564
)

func hasOngoing(mark loss.Mark, source uint64) bool {
	return slices.ContainsFunc(mark.Unread, func(u loss.Ongoing) bool { return u.Source == source })
}

// setPending marks the table or its emitter until it is called with an empty cause.
func (t *table) setPending(kind ident.Kind, cause string) error {
	return t.setOngoing(kind, pendingSource, cause)
}

func (t *table) setOngoing(kind ident.Kind, source uint64, cause string) error {
	mark := t.currentMark(kind)
	if hasOngoing(mark, source) == (cause != "") {
		return nil
	}
	return t.updateMark(mark, loss.Update{Op: loss.SetUnread, Source: source, Event: loss.Event{Cause: cause}})
}

// setSkipped marks the table until it is called with an empty cause, or the mark is acknowledged.
func (t *table) setSkipped(cause string) error {
	marked := &t.stateOf(t.ref).markedSkipped
	if cause != "" && marked.Load() {
		return nil
	}
	err := t.setOngoing(ident.KindTable, skippedSource, cause)
	marked.Store(cause != "" && err == nil)
	return err
}

// MarkPending marks the tables of a mirror that have a pending change, for as long as they have it. It likewise
// marks those that a mirror FROM PLUGIN skips, as after a drop. A source with a short form reports that itself.
func (v *Verifier) MarkPending(mirror ident.Ref) error {
	d, graph, err := v.runningDomain(mirror.Domain)
	if err != nil {
		return err
	}
	def, _ := graph.Catalog().Find(mirror).(*ast.CreateMirror)
	if def == nil || def.Mirror == nil || len(def.Mirror.Pending)+len(def.Mirror.Skipped)+len(d.Marks) == 0 {
		return nil
	}
	pending, skipped := map[string]string{}, map[string]string{}
	for _, t := range def.Mirror.Pending {
		pending[t.Table] = "a change of its source is pending: " + t.Reason
	}
	for _, t := range def.Mirror.Skipped {
		skipped[t.Table] = "its mirror skips its source table: " + t.Reason
	}
	for _, member := range mirrors.Tables(graph.Catalog(), mirror.Name) {
		t := table{Verifier: v, domain: d, ref: graph.Catalog().Ref(member)}
		name := mirrors.SourceTableName(*member.Inferred)
		err = errors.Join(err, t.setPending(ident.KindTable, pending[name]))
		if def.Source.Form == "" {
			err = errors.Join(err, t.setSkipped(skipped[name]))
		}
	}
	return err
}
