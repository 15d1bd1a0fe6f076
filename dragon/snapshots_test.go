// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/require"
)

// req: G-027 half: the wait ends with the caller's context; 30 s are not tried
// req: G-028 half: reads and replication are not tried
func TestCommandsWaitWhileTooMuchLogIsRetained(t *testing.T) {
	own := &registry.Command{UTC: osclock.UTC(), Body: &registry.Bootstrap{Cluster: "c", Limits: registry.DefaultLimits()}}
	users := stored.EncodeCommand(&registry.Command{
		UTC: own.UTC, Reference: ident.NewReference(own.UTC.UnixMilli(), [10]byte{1}), User: "ann", Body: &registry.BeginTransaction{},
	})
	stuck := &Log{ctx: t.Context(), machine: newMachine(nil)} // nobody takes its snapshots
	stuck.machine.bytes.Store(retainedBytes + 1)
	brief, cancel := context.WithCancel(t.Context())
	cancel()
	_, alone := stuck.Propose(brief, users)
	_, leading := stuck.ProposeIn(brief, 1, users)
	for _, err := range []error{alone, leading} {
		if !fault.Has(err, fault.ControlUnavailable) || !strings.Contains(err.Error(), "retains 1073741825 bytes") {
			t.Error(err)
		}
	}
	if err := stuck.awaitRoom(brief, stored.EncodeCommand(own)); err != nil {
		t.Error(err)
	}

	l, err := Open(Config{Dir: t.TempDir(), Cluster: "c", Node: 1, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer l.Close()
	ctx, cancel := osclock.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := l.Propose(ctx, stored.EncodeCommand(own)); err != nil {
		t.Fatal(err)
	}
	l.machine.bytes.Store(retainedBytes + 1)
	if _, err := l.Propose(ctx, users); err != nil {
		t.Errorf("no snapshot has made room: %v", err)
	}
}
