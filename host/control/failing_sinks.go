// SPDX-License-Identifier: Apache-2.0

package control

import (
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
)

// A pause drains emitters, which only their sinks can empty. This file keeps a failing sink from
// delaying other operators for long.

const (
	// maxPauseAttempts bounds how often a pause begins while the sinks that it drops fail one after another.
	maxPauseAttempts = 8
	// failingDrainTimeout replaces DrainTimeout beside a failing sink. Such a pause is usually in vain, and it
	// delays the views and any statement that would repair the sink.
	failingDrainTimeout = 10 * time.Second
)

// pauseBesideFailingSinks repeats pauseFor while it gives up early for an emitter that the step drops.
// The next pause does without that emitter, or waits for it before it pauses anything.
func (ld *Leader) pauseBesideFailingSinks(
	d *registry.Domain, s planner.Step,
) (resume func(), warnings []registry.Notice, err error) {
	s.ReportUnwritten = !s.Deferrable
	for range maxPauseAttempts {
		resume, err = ld.pauseFor(d, s, false)
		cause := fault.CauseOf(err)
		if cause == operator.SinkUnwritten {
			warnings = warningNotices(unwrittenWarning(err))
			s.ReportUnwritten = false
		} else if s.Deferrable || cause != operator.SinkFailing {
			break
		}
	}
	return resume, warnings, err
}

// unwrittenWarning returns the warning for a step that drops a failing emitter. err is that of the
// pause which has found it.
func unwrittenWarning(err error) string {
	reason := "a sink was failing or too slow"
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Subject.Kind == ident.KindEmitter {
		reason = "the sink of " + object(f.Subject.Kind, f.Subject.Name) + " was failing"
	}
	return "the dropped emitters may not have written their last changes, because " + reason
}

// emitterStatus is part of the description of an emitter.
type emitterStatus struct {
	TransientError string `json:"transient_error"`
	Detail         string
}

// retrying reports whether the sink has an error.
func (s emitterStatus) retrying() bool { return s.TransientError != "" }

// stalled reports whether the sink has an error, or has not answered a write for unusually long.
func (s emitterStatus) stalled() bool { return s.retrying() || s.Detail == operator.SinkSilent }

// findEmitter returns the name of an emitter whose status matches, or "" if none does. If an owner
// does not report a status, it returns that emitter and the error.
func (ld *Leader) findEmitter(d *registry.Domain, matches func(emitterStatus) bool) (ident.Name, error) {
	for key := range d.OfKind(ident.KindEmitter) {
		status, err := statusOf[emitterStatus](ld.ctx, ld.core, key.In(d.Name))
		if fault.CodeOf(err) == fault.ResolveUnknown { // the owner has no such operator to drain
			continue
		}
		if err != nil || matches(status) {
			return key.Name, err
		}
	}
	return "", nil
}

// mayHaveFailingSink reports whether some emitter of a domain is retrying, or has an unknown status.
func (ld *Leader) mayHaveFailingSink(d *registry.Domain) bool {
	name, _ := ld.findEmitter(d, emitterStatus.retrying)
	return name != ""
}

// checkSinksAnswer returns an error unless all sinks of a domain are known to work. A change of
// parallelism drains whole shards, so it would pause the other views until it timed out.
func (ld *Leader) checkSinksAnswer(d *registry.Domain) error {
	name, err := ld.findEmitter(d, emitterStatus.stalled)
	if name == "" {
		return nil
	}
	obstacle, cause := operator.SinkFailingText, operator.SinkFailing
	hint := "repair that sink first, keep the PARALLELISM, or STOP the domain to change it"
	if err != nil {
		obstacle, cause = "its status is unknown: "+fromError(fault.StageApply, fault.NodeFailed, err)[0].Message, ""
		hint = "run the statement again once SHOW CLUSTER STATUS shows its owner as available"
	}
	bad := diagnostic(fault.StageApply, fault.DomainBusy,
		"the change of PARALLELISM must drain "+object(ident.KindEmitter, name)+", but "+obstacle+"; nothing was changed")
	bad.Cause, bad.Hint = cause, hint
	return fault.Diagnostics{bad}
}
