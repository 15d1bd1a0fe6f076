// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"errors"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model/mirrors"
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

// pendingSource is the loss.Ongoing.Source of a pending change. It is stored.
const pendingSource = 0x70656e64696e67

func isPending(mark loss.Mark) bool {
	return slices.ContainsFunc(mark.Unread, func(u loss.Ongoing) bool { return u.Source == pendingSource })
}

// setPending marks the table or its emitter until it is called with an empty cause.
func (t *table) setPending(kind ident.Kind, cause string) error {
	mark := t.currentMark(kind)
	if isPending(mark) == (cause != "") {
		return nil
	}
	return t.updateMark(mark, loss.Update{Op: loss.SetUnread, Source: pendingSource, Event: loss.Event{Cause: cause}})
}

// MarkPending marks the tables of a mirror that have a pending change, for as long as they have it.
func (v *Verifier) MarkPending(mirror ident.Ref) error {
	d, graph, err := v.runningDomain(mirror.Domain)
	if err != nil {
		return err
	}
	def := graph.Catalog().Find(mirror)
	if def == nil || def.Head().Mirror == nil || len(def.Head().Mirror.Pending)+len(d.Marks) == 0 {
		return nil
	}
	causes := map[string]string{}
	for _, pending := range def.Head().Mirror.Pending {
		causes[pending.Table] = "a change of its source is pending: " + pending.Reason
	}
	for _, member := range mirrors.Tables(graph.Catalog(), mirror.Name) {
		t := table{Verifier: v, domain: d, ref: graph.Catalog().Ref(member)}
		err = errors.Join(err, t.setPending(ident.KindTable, causes[mirrors.SourceTableName(*member.Inferred)]))
	}
	return err
}
