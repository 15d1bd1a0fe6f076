// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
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
