// SPDX-License-Identifier: Apache-2.0

package members

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

func TestTheVersionRisesOnlyWhenEveryMemberReportsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, mesh := founded(), peertest.New(t)
		m.start(2, 1, "b:1")
		m.start(3, 1, "c:1")
		c := &Controller{self: 1, log: m, network: mesh.Start(1), logger: slog.New(slog.DiscardHandler)}
		settings := c.NewSettings(peer.Caller{Node: 1, Incarnation: 1}, registry.Digest{7}, 5*time.Second)
		var version atomic.Uint32
		start := func(n ident.Node) {
			pingRequest.Serve(mesh.Start(n), func(context.Context, peer.Caller, struct{}) (pong, error) {
				return pong{registry.ClusterVersion(version.Load())}, nil
			})
		}
		expect := func(err error, code fault.Code, text string) {
			t.Helper()
			if !fault.Has(err, code) || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %s with %q", err, code, text)
			}
		}

		expect(c.CheckUpgraded(t.Context()), fault.ClusterUpgradePending, "upgraded; unreachable: n2, n3")
		start(2)
		expect(c.CheckRollingUpgrade(t.Context()), fault.ClusterUpgradeUnsupported, "runs on n2;")
		version.Store(uint32(registry.CurrentVersion - 1))
		if err := c.CheckRollingUpgrade(t.Context()); err != nil {
			t.Error(err)
		}
		expect(c.CheckUpgraded(t.Context()), fault.ClusterUpgradePending, "not upgraded: n2; unreachable: n3")
		settings.Sync(t.Context())
		if s := m.state; s.Upgraded() || s.FailureTimeout() != 5*time.Second || s.Nodes[1].LinkKey != (registry.Digest{7}) {
			t.Errorf("in a mixed cluster: version %d, %+v", s.Version, s.Nodes[1])
		}
		if m.state.Version != previousVersion {
			t.Errorf("version %d lets n3 return with a release that is too old", m.state.Version)
		}
		old := Application{Ticket: m.invite().Ticket, Link: "d:1", Version: registry.CurrentVersion - 1}
		_, err := Admit(t.Context(), m, old)
		expect(err, fault.ClusterInvite, "older")

		// A statement waits for a member that is still starting, and then raises the version itself.
		version.Store(uint32(registry.CurrentVersion))
		time.AfterFunc(startGrace/2, func() { start(3) })
		if err := c.CheckUpgraded(t.Context()); err != nil || !m.state.Upgraded() {
			t.Errorf("version %d: %v", m.state.Version, err)
		}
	})
}

func TestCheckKey(t *testing.T) {
	s := &registry.State{LastNode: 3, Nodes: map[ident.Node]registry.Node{1: {LinkKey: registry.Digest{1}}, 2: {}}}
	for _, c := range []struct {
		node               ident.Node
		key                byte
		upToDate, accepted bool
	}{
		{1, 1, true, true},
		{1, 3, false, false},
		{2, 2, true, true},   // has not registered a key yet
		{3, 3, false, false}, // dropped
		{4, 3, true, false},
		{4, 4, false, true},
	} {
		if err := CheckKey(s, c.upToDate, c.node, registry.Digest{c.key}); (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
