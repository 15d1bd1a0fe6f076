// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/writelog"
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
	return &session{Service: &Service{config: Config{Control: plane}}}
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

func TestUnknownHolderHasEndedOnlyIfAQuorumConfirmsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plane := &flakyControl{failures: 2, failure: fault.Diagnostics{{Code: fault.ControlUnavailable}}}
		_, err := sessionOf(plane).awaitFence(t.Context(), writelog.Outcome{Fence: ident.Reference{1}}, "t")
		require.NoError(t, err)
		require.Equal(t, plane.calls, 3)
	})
}
