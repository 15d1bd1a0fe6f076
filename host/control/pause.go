// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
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

// pausedStep is a step whose operators are drained. Only its own Mutation may be committed, since that
// retires emitters.
type pausedStep struct {
	planner.Step
	// resume is as in pauseFor.
	resume  func()
	notices []registry.Notice
}

// quiesce prepares a step for its commit. It retires the emitters whose sinks still need them, drains the
// operators that the step affects, and takes a restore point of what it drops or loses. After an error nothing is paused.
// lockTimeout is as in Request.
func (ld *Leader) quiesce(d *registry.Domain, s planner.Step, lockTimeout time.Duration) (pausedStep, error) {
	if ld.cfg.PlannedLosses != nil {
		ld.cfg.PlannedLosses(d, s.Losses())
	}
	if s.NeedsDrain() && s.DrainTimeout == 0 && blocksWrites(d, s) {
		s.DrainTimeout = writeDrainTimeout
	}

	stillBehind := ld.awaitViewsOfDropped(d, s)
	s.PassedRows = ld.passedRows(d, s)

	// The pause depends on which emitters retire, but can itself make one queue its rows, or find another
	// that must retire. It is then repeated. That ends, because the list only grows.
	seen := ld.observeStranded(d, s, nil)
	if seen.rejection != nil {
		return pausedStep{}, seen.rejection
	}
	for {
		queued := seen.queued
		retiring, err := s.Retiring(queued)
		if err != nil {
			return pausedStep{}, err
		}
		resume, err := ld.pauseWithin(d, retiring, lockTimeout)
		if name := emitterToRetire(s, err); name != "" && !slices.Contains(queued, name) {
			seen.queued = append(seen.queued, name)
		} else if s.NeedsDrain() && err == nil {
			seen = ld.observeStranded(d, s, queued)
		}
		if len(seen.queued) > len(queued) {
			if err == nil {
				resume()
			}
			continue
		}
		if err != nil {
			return pausedStep{}, explainDrain(err)
		}

		queued = slices.Concat(queued, ld.rekeyedWithQueues(retiring, queued))
		notices := slices.Concat(stillBehind, seen.warnings, retirementNotices(retiring, queued), ld.redeliveryNotices(s))
		for _, notice := range notices {
			ld.cfg.Logger.Warn("an emitter has not written all its rows", "domain", d.Name, "detail", notice.Text)
		}
		notices = append(notices, ld.pointBeforeChange(d, s)...)
		notices = append(notices, lateNotices(s)...)
		return pausedStep{Step: retiring, resume: resume, notices: notices}, nil
	}
}

// emitterToRetire returns the storage name of the emitter for which the pause of a step has failed with
// operator.RetirementNeeded. It returns "" for any other error, and for nil.
func emitterToRetire(s planner.Step, err error) ident.Name {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok || fault.CauseOf(err) != operator.RetirementNeeded {
		return ""
	}
	if def, ok := s.Before.Catalog.Find(f.Subject).(*ast.CreateEmitter); ok {
		return def.StoredAs()
	}
	return ""
}

// explainDrain adds to a drainError that its step was rejected. It returns any other error as it is.
func explainDrain(err error) error {
	if !errors.As(err, new(drainError)) {
		return err
	}
	bad := fromError(fault.StageApply, fault.DomainBusy, err)
	bad[0].Message += "; nothing was changed"
	bad[0].Hint = "fix what blocks the operator, or STOP the domain to change it (nervix apply --restart)"
	if fault.CauseOf(err) == operator.SinkFailing {
		bad[0].Hint = "repair the sink, or drop the emitter first"
	}
	return bad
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
// unknown. s must have its Retirement. requireSinks is as in operator.Change.
func (ld *Leader) pauseFor(
	ctx context.Context, d *registry.Domain, s planner.Step, requireSinks bool,
) (resume func(), err error) {
	if !s.NeedsDrain() {
		return func() {}, nil
	}
	change := operator.Change{Domain: d.Name, Level: s.Level, Objects: s.Replaced(), Modules: s.Modules()}
	change.RequireSinks = requireSinks
	change.CorrectsSinks = model.ReliesOnPause(s.Before.Catalog, s.Retirement.Catalog)
	change.Timeout = s.DrainTimeout
	change.Puts = s.Mutation(d, GrammarVersion).Puts
	for _, key := range change.Objects {
		if err := unfinishedReset(d, key.In(d.Name)); err != nil {
			return nil, err
		}
	}
	release, err := ld.members.Quiesce(ctx, change)
	for fault.CauseOf(err) == operator.StillStarting && ctx.Err() == nil {
		release, err = ld.members.Quiesce(ctx, change)
	}
	if fault.Has(err, fault.DomainBusy) {
		return nil, drainError{err}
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
