// SPDX-License-Identifier: Apache-2.0

package control

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// handoverWait is how long a statement waits after the switch for sinks and readers to be corrected.
const handoverWait = 5 * time.Second

// withOutcome corrects the notices that announce the rebuild of a view, if the replay has found a loss since.
func withOutcome(notices []registry.Notice, view ident.Name, ended *ast.EndedGeneration) []registry.Notice {
	if ended.Reason == "" && ended.Kept == "" {
		return notices
	}
	notices = slices.DeleteFunc(slices.Clone(notices), func(n registry.Notice) bool {
		withdrawn := n.Kind == registry.NoticeRebuild || n.Kind == registry.NoticeRepeat && !ended.Repeats
		return withdrawn && n.View == view
	})
	name := object(ident.KindView, view)
	if ended.Kept != "" {
		return append(notices, registry.Notice{Text: fmt.Sprintf("%s: %s (%s)", name, ast.PlanKeep, ended.Kept)})
	}
	return append(notices, warningNotice(fmt.Sprintf("%s: %s [%s]", name, ended.Reason, fault.SQLHistoryLost)))
}

// switchNotices names the queues that the switch of a pending change has retired or discarded. A new leader lacks
// it; the retired emitters and the marks remain.
type switchNotices struct {
	change  string
	notices []registry.Notice
}

// maxSwitchNotices bounds the switches that are remembered, since no client may be waiting for them.
const maxSwitchNotices = 64

// keepSwitchNotices replaces the notices of a change. It does nothing if change is empty.
func (ld *Leader) keepSwitchNotices(change string, notices []registry.Notice) {
	ld.mu.Lock()
	defer ld.mu.Unlock()
	list := slices.DeleteFunc(ld.mu.switches, func(s switchNotices) bool { return s.change == change })
	if change != "" && len(notices) > 0 {
		list = append(list, switchNotices{change, notices})
	}
	ld.mu.switches = list[max(len(list)-maxSwitchNotices, 0):]
}

func (ld *Leader) noticesOfSwitch(change string) []registry.Notice {
	ld.mu.Lock()
	defer ld.mu.Unlock()
	for _, s := range ld.mu.switches {
		if s.change == change {
			return s.notices
		}
	}
	return nil
}

// awaitSwitch completes the response to a statement whose change is pending. It waits, without any lock, until
// the change has ended or the domain is stopped. A retry of the statement waits in the same way.
// before is the revision at which the statement began.
func (ld *Leader) awaitSwitch(h call, before ident.Revision, a response) response {
	if t, known := ld.State().Transaction(h.transaction); known {
		h.domain = t.Domain
	}
	if !a.pending() {
		if a.ended && a.disposition() == Completed {
			ld.awaitReadingViews(h.domain, before)
		}
		return a
	}
	change := h.reference.String()
	var d *registry.Domain
	var pending bool
	err := ld.states.wait(ld.ctx, func(*registry.State) bool {
		d = ld.State().Domains[h.domain]
		pending = len(ld.pendingViews(d)[change]) > 0
		return !pending || d.Status != registry.Running
	})
	if err != nil {
		return uncertain("the node stopped before the views of the change had caught up")
	}
	if pending {
		return a
	}

	a.notices = slices.DeleteFunc(slices.Clone(a.notices), isPendingNotice)
	failure := diagnostic(fault.StageApply, fault.DomainSuperseded, "a newer change has cancelled it")
	var switched *registry.Definition
	at, _ := ld.preflight.Read(cmp.Or(d, &registry.Domain{Name: h.domain})) // as in pendingViews
	for view := range at.Catalog.OfKind(ident.KindView) {
		ended := view.Head().Compiled.Ended
		switch {
		case ended == nil || ended.Change != change:
		case ended.Code != "":
			failure.Code = ended.Code
			failure.Message, failure.Hint = splitHint(ended.Reason)
		default:
			switched = d.Definitions.At(registry.Key{Kind: ident.KindView, Name: view.DefName()})
			a.notices = withOutcome(a.notices, view.DefName(), ended)
		}
	}
	if switched == nil {
		if failure.Code == fault.DomainSuperseded {
			failure.Message, failure.Hint = "the change has not taken effect, because "+failure.Message, ""
		}
		return response{diagnostics: h.locate(fault.Diagnostics{failure}), ended: a.ended}
	}
	a.notices = append(a.notices, ld.noticesOfSwitch(change)...)
	if bad := ld.awaitHandover(d, switched.Changed); len(bad) > 0 {
		a.fail(h.locate(bad))
	}
	return a
}

// awaitHandover returns the errors of the sources and sinks that the switch at a revision has opened. If there
// are none, it briefly waits until nothing is left of the old generations.
func (ld *Leader) awaitHandover(d *registry.Domain, switched ident.Revision) fault.Diagnostics {
	_ = ld.members.Installed(ld.ctx, d.Name, switched) // fails only on shutdown
	var objects []registry.Key
	for key, def := range d.Definitions.All() {
		if def.Changed == switched {
			objects = append(objects, key)
		}
	}
	if bad := ld.awaitActivation(d.Name, objects); len(bad) > 0 {
		return bad
	}
	ld.awaitRetiring(d.Name, func(*registry.Domain, catalog.Catalog, ident.Ref) bool { return true })
	return nil
}

// awaitReadingViews briefly waits for the readers of the views that have switched since a revision. A
// transaction that replaces a table switches its views at once, but their readers keep the old rows until
// the handover.
func (ld *Leader) awaitReadingViews(domain ident.Domain, since ident.Revision) {
	ld.awaitRetiring(domain, func(d *registry.Domain, definitions catalog.Catalog, view ident.Ref) bool {
		stored := d.Definitions.At(registry.Key{Kind: view.Kind, Name: view.Name})
		isView := func(reader ident.Ref) bool { return reader.Kind == ident.KindView }
		readers := slices.Collect(definitions.Referrers(view))
		return stored != nil && stored.Changed > since && slices.ContainsFunc(readers, isView)
	})
}

// awaitRetiring waits up to handoverWait until awaited holds for none of the retiringViews of a domain.
func (ld *Leader) awaitRetiring(domain ident.Domain, awaited func(*registry.Domain, catalog.Catalog, ident.Ref) bool) {
	ctx, cancel := osclock.WithTimeout(ld.ctx, handoverWait)
	defer cancel()
	_ = ld.states.wait(ctx, func(*registry.State) bool { // the handover continues after the timeout
		d := ld.State().Domains[domain]
		if d == nil || d.Status != registry.Running {
			return true
		}
		at, _ := ld.preflight.Read(d) // as in pendingViews
		isAwaited := func(view ident.Ref) bool { return awaited(d, at.Catalog, view) }
		return !slices.ContainsFunc(retiringViews(at.Catalog), isAwaited)
	})
}
