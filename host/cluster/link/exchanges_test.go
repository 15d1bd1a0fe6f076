// SPDX-License-Identifier: Apache-2.0

package link_test

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/link/linktest"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/test/kit/require"
)

// req: M-010 half: the outcomes of streams
func TestStreamsAreCountedByOutcome(t *testing.T) {
	simulate(t, func(t *testing.T, c *linktest.Cluster) {
		a, b := c.Start(1), c.Start(2)
		operation := func(name string) peer.Operation { return peer.Operation{Name: name, Class: peer.Bulk} }
		b.Handle(operation("ok"), func(context.Context, peer.Caller, peer.Stream) { time.Sleep(time.Second) })
		b.Handle(operation("reset"), func(_ context.Context, _ peer.Caller, s peer.Stream) { s.Close() })
		for _, name := range []string{"deadline", "canceled", "lost"} {
			b.Handle(operation(name), func(ctx context.Context, _ peer.Caller, _ peer.Stream) { <-ctx.Done() })
		}
		for _, outcome := range []string{"ok", "reset", "unsupported", "deadline", "canceled", "lost"} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			s, err := a.Open(ctx, 2, operation(outcome))
			require.NoError(t, err)
			kind := link.ExchangeKind{Class: peer.Bulk, Operation: outcome, Outcome: link.OutcomeOpen}
			during := a.Exchanges()[kind].Count
			switch outcome {
			case "canceled":
				cancel()
			case "lost":
				a.Close()
			}
			_, _ = io.ReadAll(s)
			s.Close()
			cancel()
			synctest.Wait()
			after := a.Exchanges()[kind].Count
			kind.Outcome = outcome
			if x := a.Exchanges()[kind]; during != 1 || after != 0 || x.Count != 1 || outcome == "ok" && x.Duration < time.Second {
				t.Errorf("%s: %d open, then %v", outcome, during, a.Exchanges())
			}
		}
		if x := b.Exchanges()[link.ExchangeKind{Class: peer.Bulk, Operation: "ok", Incoming: true, Outcome: "ok"}]; x.Count != 1 {
			t.Error(b.Exchanges())
		}
	})
}
