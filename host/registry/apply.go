// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Apply gives the state after the command at log index at. s is not changed. An error means that the command is corrupt or that entries
// arrive out of order: the replica must halt.
func Apply(s *State, at ident.Revision, c *Command) (*State, Result, error) {
	if at <= s.Revision {
		return s, Result{}, corrupt(fmt.Sprintf("entry %d arrived at revision %d", at, s.Revision))
	}
	if c == nil || c.Body == nil {
		return s, Result{}, corrupt("a command without body")
	}
	next := s.advance(c)
	next.Revision = at
	res, settled := next.settleReference(c)
	if !settled {
		next, res = next.applyStep(c)
		next = next.record(c, &res)
		next.trackOldTimeout(s)
	}
	res.Revision = at
	return next, res, nil
}

func corrupt(detail string) error {
	return fault.New(fault.ControlCorrupt, "registry.Apply", ident.Ref{}, detail, nil)
}

// settleReference answers commands whose reference decides everything.
func (s *State) settleReference(c *Command) (Result, bool) {
	if _, bootstrap := c.Body.(*Bootstrap); s.Cluster == "" && !bootstrap {
		return refused(fault.ControlBootstrap, "the cluster state is not set up yet"), true
	}
	if c.Reference.IsZero() {
		return Result{}, false
	}
	if res, known := s.Recall(c.Reference, c.User, c.Domain, c.Digest); known {
		return res, true
	}
	res, ok := s.admitReference(c)
	return res, !ok
}

// applyStep applies the body and, when it took effect, moves the transaction it is a step of and settles what it concludes.
func (s *State) applyStep(c *Command) (*State, Result) {
	if c.Step != nil {
		if res, ok := s.admitStep(c.Step); !ok {
			return s, res
		}
	}
	if b, ok := c.Body.(*MutateModels); ok && (b.Partial || b.Earlier > 0) {
		return s.applyPart(c, b)
	}
	next, res := c.Body.apply(s, c)
	if res.Verdict == Stale || res.Verdict == Refused {
		return s, res
	}
	if c.Step != nil {
		next = next.advanceTransaction(c.Step)
	}
	return next.conclude(c.Concludes), res
}

// record keeps the outcome under the reference. A stale command is planned again under the same reference, so it leaves none.
func (s *State) record(c *Command, res *Result) *State {
	if res.Verdict == Applied || res.Verdict == Kept {
		if res.Outcome.Text == "" {
			res.Outcome.Text, res.Outcome.Notices, res.Outcome.Data = c.Text, c.Notices, c.Data
		}
		res.Pending = c.Pending && !res.Outcome.Failed()
	}
	if c.Reference.IsZero() || res.Verdict == Stale || res.Verdict == Refused && transient(res.Outcome.Code) {
		return s
	}
	next := *s
	next.makeRoom() // an entry of an earlier format has been refused if there is none
	next.executions = next.executions.with(c.Reference, &Execution{
		Reference: c.Reference, Owner: c.User, Domain: c.Domain, Digest: c.Digest, Revision: s.Revision, Pending: res.Pending, Outcome: res.Outcome,
	})
	return &next
}

// transient refusals say "not now": a repetition under the same reference may succeed, so they are not kept. The list is part of the
// state machine; it does not follow the catalogue of codes, which may change between versions.
func transient(code fault.Code) bool {
	switch code {
	case fault.DomainBusy, fault.TransactionOpenLimit, fault.TransactionPosition, fault.TransactionIdle, fault.ControlStateFull:
		return true
	default:
		return false
	}
}

// Conclude and ObserveClock have only the effects that every command has.
func (*Conclude) apply(s *State, _ *Command) (*State, Result)     { return s, applied() }
func (*ObserveClock) apply(s *State, _ *Command) (*State, Result) { return s, applied() }
