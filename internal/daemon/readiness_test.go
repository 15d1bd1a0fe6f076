// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/internal/daemon/member"
)

func TestReadinessWaitsForReplicasOnce(t *testing.T) {
	var r readiness
	var publish func(*registry.State)
	r.watchReplicas(func(f func(*registry.State)) func() {
		publish = f
		return nil
	})
	for i, step := range []struct{ complete, ready bool }{{false, false}, {true, true}, {false, true}} {
		shard := registry.Ownership{Replicas: []registry.Replica{{Node: 2, Complete: step.complete}}}
		publish(&registry.State{
			Nodes:   map[ident.Node]registry.Node{1: {}, 2: {}, 3: {}},
			Domains: map[ident.Domain]*registry.Domain{"d": {Ownership: shard}},
		})
		if err := r.checkReplicas(); (err == nil) != step.ready {
			t.Errorf("step %d: got %v, want ready=%t", i, err, step.ready)
		}
	}
}

func TestUnderreplicatedChecksEveryShard(t *testing.T) {
	const dropped = 4
	shard := func(owner, replica ident.Node, complete bool) *registry.Ownership {
		return &registry.Ownership{Node: owner, Replicas: []registry.Replica{{Node: replica, Complete: complete}}}
	}
	for name, c := range map[string]struct {
		shard *registry.Ownership
		want  int
	}{
		"complete":        {shard(2, 3, true), 0},
		"incomplete":      {shard(2, 3, false), 1},
		"dropped replica": {shard(2, dropped, true), 1},
		"dropped owner":   {shard(dropped, 3, true), 1},
	} {
		d := &registry.Domain{Ownership: *shard(1, 2, true)}
		d.SetShard(1, c.shard)
		d.SetShard(2, c.shard)
		got := member.Underreplicated(&registry.State{
			Nodes: map[ident.Node]registry.Node{1: {}, 2: {}, 3: {}}, LastNode: dropped,
			Domains: map[ident.Domain]*registry.Domain{"d": d},
		})
		if got != c.want {
			t.Errorf("%s: got %d domains, want %d", name, got, c.want)
		}
	}
}
