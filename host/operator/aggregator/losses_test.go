// SPDX-License-Identifier: Apache-2.0

package aggregator_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/test/kit/require"
)

// lossy loses every batch.
type lossy struct{ stateful.Machine }

func (m lossy) Rows(s *stateful.Step, _ *stateful.Input) {
	s.Losses = append(s.Losses, loss.Event{Kind: loss.MissedChange, Count: 2, Cause: "test"})
}

// slowRecorder counts losses once they are durable.
type slowRecorder struct{ durable atomic.Uint64 }

func (r *slowRecorder) Record(_ ident.Ref, u loss.Update, durable func()) bool {
	time.AfterFunc(50*time.Millisecond, func() {
		r.durable.Add(u.Count)
		durable()
	})
	return true
}

func TestRowsAreAcknowledgedAfterTheirMark(t *testing.T) {
	h := start(t, "n I64", "UNBRANCHED", "GROUP BY n", "n I64", 0)
	newMachine := h.Spec.New
	h.Spec.New = func() stateful.Machine { return lossy{newMachine()} }
	h.Restart(1)
	var recorder slowRecorder
	h.Op.Losses = &recorder
	h.Feed(0, statefultest.Row{Values: "1"})
	require.Equal(t, recorder.durable.Load(), 2)
}
