// SPDX-License-Identifier: Apache-2.0

package replica_test

import (
	"testing"
	"time"
)

func TestAReplicaWithAHungStoreAsksToBeReplaced(t *testing.T) {
	inCluster(t, 3, func(c *cluster) {
		owner, hung := c.own(), c.nodes[2]
		wantFull := func(after time.Duration, want bool) {
			c.t.Helper()
			pass(after)
			if hung.copies.Full() != want || c.nodes[1].copies.Full() {
				c.t.Fatalf("Full is %v on the replica and %v on the owner", hung.copies.Full(), c.nodes[1].copies.Full())
			}
		}
		c.ends(put(owner, "a", 1, "one"), "")
		hung.syncTime.Store(int64(time.Minute))
		done := put(owner, "b", 1, "two")
		wantFull(9*time.Second, false)
		wantFull(2*time.Second, true)

		c.assign(1, 2, 3) // the leader keeps a complete replica until its replacement is complete
		pass(time.Second)
		if !c.domain().Ownership.Replica(3).Complete {
			c.t.Fatal("the hung replica blocks its replacement")
		}
		c.assign(1, 3)
		c.ends(done, "")
		c.has(3, "a=one b=two")
		wantFull(40*time.Second, true)
		hung.syncTime.Store(0)
		wantFull(10*time.Second, false)
	})
}
