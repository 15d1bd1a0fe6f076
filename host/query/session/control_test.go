// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/test/kit/require"
)

// flakyControl is an empty control plane whose first calls fail.
type flakyControl struct {
	Control
	failures, calls int
	failure         fault.Diagnostics
}

func (c *flakyControl) State() *registry.State { return registry.NewState() }

func (c *flakyControl) ConfirmedState(context.Context) (*registry.State, error) {
	if c.calls++; c.calls <= c.failures {
		return nil, c.failure
	}
	return c.State(), nil
}

func (c *flakyControl) Execute(context.Context, control.Request) control.Outcome {
	if c.calls++; c.calls <= c.failures {
		return control.Outcome{Disposition: control.Failed, Diagnostics: c.failure}
	}
	return control.Outcome{Disposition: control.Completed}
}

func sessionOf(plane Control) *session {
	return &session{Service: &Service{config: Config{Control: plane}}, settings: defaultSettings}
}

func TestBusyDomainIsRetriedUnlessItsDrainTimedOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for cause, wantCalls := range map[fault.Cause]int{"": 3, fault.DrainTimedOut: 1} {
			busy := fault.Diagnostic{Stage: fault.StageApply, Code: fault.DomainBusy, Cause: cause}
			plane := &flakyControl{failures: 2, failure: fault.Diagnostics{busy}}
			_, err := sessionOf(plane).send(t.Context(), "DROP VIEW v")
			require.Equal(t, plane.calls, wantCalls)
			require.Equal(t, err == nil, cause == "")
		}
	})
}

func TestChangeWaitsAsLongAsAnotherRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const attempts = 5000 // they take longer than busyWait
		for stage, succeeds := range map[fault.Stage]bool{fault.StageAdmit: true, fault.StageApply: false} {
			plane := &flakyControl{failures: attempts, failure: fault.Diagnostics{{Stage: stage, Code: fault.DomainBusy}}}
			_, err := sessionOf(plane).send(t.Context(), "DROP VIEW v")
			require.Equal(t, err == nil, succeeds)
		}
	})
}

func TestUnknownHolderHasEndedOnlyIfAQuorumConfirmsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane := &flakyControl{failures: 2, failure: fault.Diagnostics{{Code: fault.ControlUnavailable}}}
		s := sessionOf(plane)
		_, err := s.awaitFence(t.Context(), new(s.newLockWait()), writelog.Outcome{Fence: ident.Reference{1}}, "t")
		require.NoError(t, err)
		require.Equal(t, plane.calls, 3)
	})
}

// staleControl is a control plane whose local state is empty, unlike that of its quorum.
type staleControl struct {
	flakyControl
	confirmed *registry.State
}

func (c *staleControl) ConfirmedState(context.Context) (*registry.State, error) {
	return c.confirmed, nil
}

func TestHolderThatOnlyTheQuorumKnowsKeepsItsFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := osclock.UTC()
		holder := ident.NewReference(now.UnixMilli(), [10]byte{1})
		state := registry.NewState()
		for _, cmd := range []*registry.Command{
			{UTC: now, Body: &registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()}},
			{UTC: now, Body: &registry.CreateDomain{Name: "d"}},
			{UTC: now, Reference: holder, User: "ann", Domain: "d", Body: &registry.BeginTransaction{}},
		} {
			next, result, err := registry.Apply(state, state.Revision+1, cmd)
			require.NoError(t, err)
			require.Equal(t, result.Outcome.Failed(), false)
			state = next
		}

		s := sessionOf(&staleControl{confirmed: state})
		_, err := s.awaitFence(t.Context(), new(s.newLockWait()), writelog.Outcome{Fence: holder}, "t")
		failure, ok := errors.AsType[*query.Error](err)
		require.Equal(t, ok, true)
		require.Equal(t, fault.CodeOf(failure.Diagnostics), fault.WriteConflict)

		s.settings = withLockTimeout
		_, err = s.awaitFence(t.Context(), new(s.newLockWait()), writelog.Outcome{Fence: holder}, "t")
		require.Equal(t, codeOf(err), fault.LockTimeout)

		s.txn.hasMarker = true
		_, err = s.awaitFence(t.Context(), new(s.newLockWait()), writelog.Outcome{Fence: holder}, "t")
		require.Equal(t, codeOf(err), fault.LockDeadlock)
	})
}

var withLockTimeout = newSettings(nil, map[string]string{"lock_timeout": "1s"}, nil)

func TestLockTimeoutEndsTheWaitForAChangeUnlessWritesAreCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy := fault.Diagnostics{{Stage: fault.StageAdmit, Code: fault.DomainBusy}}
		s := sessionOf(&flakyControl{failures: 100, failure: busy})
		s.settings = withLockTimeout
		_, err := s.send(t.Context(), "DROP VIEW v")
		require.Equal(t, codeOf(err), fault.LockTimeout)

		s.txn.mustFinish = true
		_, err = s.send(t.Context(), "COMMIT")
		require.NoError(t, err)
	})
}

func TestReversalHasATimeLimitOnlyAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		running, stop := context.WithCancel(t.Context())
		ctx, cancel := NewService(Config{Running: running}).untilShutdown()
		defer cancel()
		require.Equal(t, osclock.Wait(ctx, busyWait), nil)
		stop()
		require.Equal(t, osclock.Wait(ctx, cleanUpTimeout/2), nil)
		<-ctx.Done()
	})
}
