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

// awaitSwitch completes the response to a statement whose change is pending. It waits, without any lock, until
// the change has ended or the domain is stopped. A retry of the statement waits in the same way.
func (ld *Leader) awaitSwitch(h call, a response) response {
	if !a.pending() {
		return a
	}
	if t, known := ld.State().Transaction(h.transaction); known {
		h.domain = t.Domain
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
	ctx, cancel := osclock.WithTimeout(ld.ctx, handoverWait)
	defer cancel()
	_ = ld.states.wait(ctx, func(*registry.State) bool { // the handover continues after the timeout
		now := ld.State().Domains[d.Name]
		if now == nil || now.Status != registry.Running {
			return true
		}
		at, _ := ld.preflight.Read(now) // as in pendingViews
		return len(retiringViews(at.Catalog)) == 0
	})
	return nil
}
