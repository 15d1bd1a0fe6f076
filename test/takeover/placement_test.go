// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/nodes"
)

func TestFailbackAndRebalanceRepeatNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts processes")
	}
	t.Parallel()
	c := startCluster(t, 3, func(number int, o *nodes.Options) {
		o.Flags = append(o.Flags, fmt.Sprintf("--failure-timeout=%ds", number))
	})
	c.do("ALTER CLUSTER SET REBALANCE AFTER 500ms")
	// A node whose first attempt to commit its timeout failed retries in the background.
	nodes.Eventually(t, "the status shows the longest timeout and the failback delay", func() bool {
		return strings.Contains(c.do("SHOW CLUSTER STATUS"), `"failure_timeout_ms":3000,"rebalance_after_ms":500`)
	})
	c.heals()
	flows := []*flow{c.countingFlow("a", 8), c.flow("b"), c.flow("c")}
	home := c.owner("a").Name
	c.smoothly("failback", flows, func() {
		c.Node(home).Stop()
		c.restart(c.Node(home))
		nodes.Eventually(t, "the domain returns", func() bool { return c.owner("a").Name == home })
	})
	c.smoothly("REBALANCE", flows, func() {
		c.do("DRAIN NODE " + home)
		c.do("UNCORDON NODE " + home)
		if report := c.do("REBALANCE"); !strings.Contains(report, `"to":"`+home+`"`) {
			t.Error(report)
		}
	})
}
