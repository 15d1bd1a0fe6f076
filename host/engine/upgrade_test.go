// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Release 0.3 reads neither segments nor digests of long keys.
func TestKeyedStateKeepsItsFormatUntilAllNodesAreUpgraded(t *testing.T) {
	bubble(t, func(n *node) {
		n.close()
		n.keyedMemory = 1 << 20 // 64 KiB of state are enough for a segment
		n.open()
		mixed := *n.state
		mixed.Version = registry.CurrentVersion - 1
		mixed.Nodes = map[ident.Node]registry.Node{self: mixed.Nodes[self], 2: {ID: 2}}
		n.state = &mixed
		n.must(install(n.e, nil, n.state))
		src := n.run(keyedGraph(fmt.Sprintf(`CREATE DEDUPLICATOR once FROM ins
			DEDUPLICATE ON concat(repeat('x', %d), input.n AS STRING) MAX TIME 1h TO outs`, 2*keyed.LongKeyBytes)))
		const keys, segmentFormat = 200, 7
		src.Add(bedRows(0, keys)...)
		pass(time.Second)
		described := n.show("DESCRIBE DEDUPLICATOR once;", fmt.Sprint("keys=", keys))
		size, err := strconv.Atoi(regexp.MustCompile(`state: .*? bytes=(\d+)`).FindStringSubmatch(described)[1])
		n.must(err)
		if size < keys*keyed.LongKeyBytes || n.store.Format() >= segmentFormat {
			t.Fatalf("during the upgrade: %d bytes in format %d", size, n.store.Format())
		}

		n.must(n.apply(&registry.RaiseVersion{Version: registry.CurrentVersion}))
		src.Add(bedRows(keys, 15*keys)...)
		pass(time.Minute)
		if n.store.Format() < segmentFormat {
			t.Errorf("after the upgrade: format %d", n.store.Format())
		}
	})
}
