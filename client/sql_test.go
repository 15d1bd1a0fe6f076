// SPDX-License-Identifier: Apache-2.0

package client

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/test/kit/require"
)

// TestAWriteRunsOnce loses the connection after a node has applied a write.
func TestAWriteRunsOnce(t *testing.T) {
	var applied atomic.Int32
	n := fakeWith(t, wire.SessionProtocol, func(s *fakeSession) {
		f, ok := s.next()
		if !ok {
			return
		}
		request := f.Body.(wire.CommandRequest)
		if request.FirstAttempt && applied.Add(1) == 1 {
			return
		}
		s.send(orderedLane, wire.ServerFrame{RequestID: f.RequestID, Body: wire.CommandOutcome{
			Disposition: wire.DispositionFailed, Reference: request.Reference,
			Diagnostics: fault.Diagnostics{{Stage: fault.StageAdmit, Code: fault.WriteRepeated, Message: "not run"}},
		}})
		s.linger()
	})
	_, err := n.dial(t, nil).Exec(t.Context(), "", "UPDATE t SET n = n + $1", 1)
	require.Equal(t, errors.Is(err, ErrUncertain), true)
	require.Equal(t, Code(err), string(fault.WriteUncertain))
	require.Equal(t, applied.Load(), 1)
}

// TestOldNodes checks that nothing is sent which a node without the feature would misread or not understand.
func TestOldNodes(t *testing.T) {
	n := fakeWith(t, wire.SessionProtocol, func(s *fakeSession) {
		if f, ok := s.next(); ok {
			t.Errorf("the node has received %+v", f.Body)
		}
	})
	c, ctx := n.dial(t, nil), t.Context()
	typed := Statement{Domain: "d", Text: "SELECT $1", Arguments: []any{1e-19}}
	_, run := c.Run(ctx, typed)
	_, stream := c.Stream(ctx, typed)
	_, returning := c.Stream(ctx, Statement{Domain: "d", Text: "DELETE FROM t RETURNING id"})
	_, begin := c.Begin(ctx, "d", RepeatableRead)
	_, appender := c.Append(ctx, "d", "t")
	for _, err := range []error{run, stream, returning, begin, appender} {
		require.Equal(t, Code(err), string(fault.SessionRowsUnsupported))
	}
}
