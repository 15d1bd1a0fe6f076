// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/node/nodetest"
	"github.com/nervix-go/nervix/host/node/wasmproc"
)

// A guest that is saving when its execution panics stores nothing, and neither do the totals.
func TestNothingIsStoredAfterAPanic(t *testing.T) {
	bubble(t, func(n *node) {
		n.source("probes", item("a", 1))
		n.define(short)
		n.must(n.startDomain(false))
		x := n.e.execution(nodetest.Domain)
		slot := (&guestCheckpoints{Checkpoints: n.e.config.Checkpoints, x: x}).Open(wasmproc.StateKey{Domain: x.domain, Processor: "p"})
		_, _, _ = slot.Load(func(wasmproc.Saved, error) {})
		pass(500 * time.Millisecond)
		n.must(slot.Begin())
		x.guarded(func() { panic("an invariant") })
		slot.Capture([]byte("state"))
		_, err := slot.Persist(func(error) {})
		pass(time.Minute)
		if store := n.e.config.Store; !fault.Has(err, fault.DomainPanicked) || store.CheckpointBytes() != 0 || store.GetTraffic(ident.ShardID{Domain: x.domain}) != nil {
			t.Errorf("%v; stored %d bytes of state and %v", err, store.CheckpointBytes(), store.GetTraffic(ident.ShardID{Domain: x.domain}))
		}
	})
}
