// SPDX-License-Identifier: Apache-2.0

package control

import (
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// DrainTimeout bounds the wait for operators to drain. After it the change is rejected.
	DrainTimeout = 60 * time.Second
	// writeDrainTimeout replaces it while clients wait for their commits, which fail after 30 s.
	writeDrainTimeout = 25 * time.Second
)

// quiesce is pauseFor for a step that is rejected if its operators do not drain. Its error says so.
func (ld *Leader) quiesce(d *registry.Domain, s planner.Step) (resume func(), warnings []registry.Notice, err error) {
	if s.NeedsDrain() && s.DrainTimeout == 0 && blocksWrites(d, s) {
		s.DrainTimeout = writeDrainTimeout
	}
	resume, err = ld.pauseFor(d, s, false)
	if err == nil {
		warnings = ld.unwrittenWarnings(d, s)
	}
	if errors.As(err, new(drainError)) {
		bad := fromError(fault.StageApply, fault.DomainBusy, err)
		bad[0].Message += "; nothing was changed"
		bad[0].Hint = "fix what blocks the operator, or STOP the domain to change it (nervix apply --restart)"
		return nil, nil, bad
	}
	return resume, warnings, err
}

// emitterStatus is part of the description of an emitter.
type emitterStatus struct {
	QueuedRows uint64 `json:"queued_rows"`
}

// unwrittenWarnings returns a warning if a step drops an emitter that has rows, after its pause if it has one.
func (ld *Leader) unwrittenWarnings(d *registry.Domain, s planner.Step) []registry.Notice {
	if d == nil || d.Generation == 0 {
		return nil
	}
	for def := range s.Before.Catalog.OfKind(ident.KindEmitter) {
		if s.After.Catalog.FindStored(ident.KindEmitter, def.Head().StoredAs()) != nil {
			continue
		}
		status, err := statusOf[emitterStatus](ld.ctx, ld.core, s.Before.Catalog.Ref(def))
		unknown := err != nil && s.NeedsDrain() && fault.CodeOf(err) != fault.ResolveUnknown
		if status.QueuedRows == 0 && !unknown {
			continue
		}
		ld.cfg.Logger.Warn("an emitter is dropped before its sink has all rows", "domain", d.Name,
			"emitter", def.DefName(), "rows", status.QueuedRows)
		return warningNotices("the dropped emitters may not have written their last changes, because the sink of " +
			object(ident.KindEmitter, def.DefName()) + " was failing or too slow")
	}
	return nil
}

// stagesView reports whether a step adds a pending generation.
func stagesView(s planner.Step) bool {
	return slices.ContainsFunc(s.Change.Puts, func(p model.Put) bool { return ast.IsPending(p.Definition) })
}

// blocksWrites reports whether the pause of a step may delay commits to writable tables. Those wait for the
// epochs of all views that read the tables.
func blocksWrites(d *registry.Domain, s planner.Step) bool {
	writeLog := registry.Key{Kind: ident.KindExpander, Name: ast.WriteLogName}
	if !d.Definitions.Has(writeLog) {
		return false
	}
	isSQL := func(k registry.Key) bool { return ast.IsSQL(k.Kind) || k == writeLog }
	return s.Level == model.LevelDomainPause || slices.ContainsFunc(s.Replaced(), isSQL)
}

// drainError is the error of operators that did not drain.
type drainError struct{ error }

func (e drainError) Unwrap() error { return e.error }

// pauseFor pauses and drains what a step affects. The caller must call resume once it is certain
// whether the step was committed. On shutdown resume does nothing, because the outcome is then
// unknown. requireSinks is as in operator.Change.
func (ld *Leader) pauseFor(d *registry.Domain, s planner.Step, requireSinks bool) (resume func(), err error) {
	if !s.NeedsDrain() {
		return func() {}, nil
	}
	change := operator.Change{Domain: d.Name, Level: s.Level, Objects: s.Replaced(), Modules: s.Modules()}
	change.RequireSinks = requireSinks
	change.CorrectsSinks = generations.CorrectsSinks(s.Before.Catalog, s.After.Catalog)
	change.Timeout = s.DrainTimeout
	change.Puts = s.Mutation(d, GrammarVersion).Puts
	for _, key := range change.Objects {
		if err := unfinishedReset(d, key.In(d.Name)); err != nil {
			return nil, err
		}
	}
	release, err := ld.members.Quiesce(ld.ctx, change)
	if fault.Has(err, fault.DomainBusy) {
		return nil, drainError{ld.withReleasedCause(err)}
	}
	if err != nil {
		return nil, err
	}
	return func() {
		if ld.ctx.Err() == nil {
			release()
		}
	}, nil
}
