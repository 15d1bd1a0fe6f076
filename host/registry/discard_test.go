// SPDX-License-Identifier: Apache-2.0

package registry_test

import (
	"slices"
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

func (w *world) discard(n ident.Node, verified ...ident.Node) *registry.DiscardCopies {
	return &registry.DiscardCopies{Node: n, Incarnation: w.state.Nodes[n].Incarnation + 1, Verified: verified}
}

func TestDiscardCopies(t *testing.T) {
	for name, c := range map[string]struct{ owner, damaged, intact ident.Node }{
		"replica":          {1, 2, 1},
		"owner":            {1, 1, 2},
		"former owner":     {2, 1, 2},
		"recovering owner": {2, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := replicatedWorld(t)
			w.ends(registry.Applied, &registry.RaiseVersion{Version: registry.CurrentVersion})
			if c.owner == 2 {
				w.once(w.reassignment(2, 0, 3))
			}
			before := w.ownership()
			w.ends(registry.Stale, w.discard(c.damaged, c.damaged, 3)) // n3 has no complete copy
			discard := w.discard(c.damaged, c.intact)
			w.ends(registry.Applied, discard)

			o := w.ownership()
			if !slices.Equal(o.Holders(), []ident.Node{c.intact}) || o.Owner() != c.owner || o.Keepers.Copies != 1 {
				t.Errorf("the ownership is %+v", o)
			}
			if newEpoch := o.OwnerEpoch > before.OwnerEpoch; newEpoch != (c.damaged == c.owner) {
				t.Errorf("epoch %d follows %d", o.OwnerEpoch, before.OwnerEpoch)
			}
			w.ends(registry.Stale, &registry.CompleteReplica{
				Domain: "d", OwnerEpoch: before.OwnerEpoch, Node: c.damaged, Since: before.Replica(c.damaged).Since,
			})
			w.ends(registry.Stale, w.discard(c.intact, c.damaged)) // it is the last copy
			w.starts(c.damaged)
			w.ends(registry.Stale, discard)
		})
	}
}
