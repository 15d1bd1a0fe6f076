// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

func TestOperatorsLearnWhenAllNodesAreUpgraded(t *testing.T) {
	bubble(t, func(n *node) {
		n.close()
		n.open()
		mixed := *n.state
		mixed.Version = registry.CurrentVersion - 1
		mixed.Nodes = map[ident.Node]registry.Node{self: mixed.Nodes[self], 2: {ID: 2}}
		n.state = &mixed
		n.must(install(n.e, nil, n.state))
		if !n.e.upgrading.Load() {
			t.Fatal("a mixed cluster counts as upgraded")
		}
		n.must(n.apply(&registry.RaiseVersion{Version: registry.CurrentVersion}))
		if n.e.upgrading.Load() || n.store.Format() != state.FormatVersion {
			t.Errorf("after the upgrade: upgrading %t, format %d", n.e.upgrading.Load(), n.store.Format())
		}
	})
}
