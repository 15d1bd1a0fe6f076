// SPDX-License-Identifier: Apache-2.0

package members

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// staleDetector has noticed only the failure of one node.
type staleDetector struct {
	peer.Liveness
	down ident.Node
}

func (d staleDetector) Health(n ident.Node) peer.Health { return peer.Health{Up: n != d.down} }

// countingLog counts proposals without applying them.
type countingLog struct {
	Log
	proposals int
}

func (l *countingLog) Propose(context.Context, []byte) (registry.Result, error) {
	l.proposals++
	return registry.Result{}, nil
}

func TestDropFormerNeedsAResponseFromTheOtherCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, mesh := founded(), peertest.New(t)
		m.start(2, 1, "b:1")
		m.start(3, 1, "c:1")
		shard := registry.Ownership{Node: 3, Replicas: []registry.Replica{{Node: 2, Complete: true}}}
		m.state.Domains = map[ident.Domain]*registry.Domain{"d": {Name: "d", Generation: 1, Ownership: shard}}
		log := &countingLog{Log: m}
		c := &Controller{self: 1, log: log, network: mesh.Start(1), logger: slog.New(slog.DiscardHandler)}

		err := c.DropFormer(t.Context(), m.state, "b:1", staleDetector{down: 2})
		if log.proposals != 0 || err == nil || !strings.Contains(err.Error(), "DROP NODE n2") {
			t.Fatalf("while the owner is dead: %d proposals, %v", log.proposals, err)
		}

		pingRequest.Serve(mesh.Start(3), func(context.Context, peer.Caller, struct{}) (pong, error) {
			return pong{}, nil
		})
		err = c.DropFormer(t.Context(), m.state, "b:1", staleDetector{down: 2})
		if log.proposals != 1 || err != nil {
			t.Fatalf("once it runs: %d proposals, %v", log.proposals, err)
		}
	})
}
