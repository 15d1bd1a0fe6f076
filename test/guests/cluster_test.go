// SPDX-License-Identifier: Apache-2.0

package guests

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/test/nodes"
)

// owner waits until the puppet is described from a node that runs.
func (a *arena) owner(c *nodes.Cluster) (owner *nodes.Node) {
	a.t.Helper()
	nodes.Eventually(a.t, "the processor has an owner", func() bool {
		var d struct{ Owner string }
		out, err := a.Try("DESCRIBE WASM PROCESSOR puppet FORMAT JSON")
		if err != nil || json.Unmarshal([]byte(out.Data), &d) != nil || d.Owner == "" {
			return false
		}
		owner = c.Node(d.Owner)
		return owner.Running()
	})
	return owner
}

// One owner after another is killed while rows flow, and its successor as soon as it has put a few out. As in TestKillsWhileGuestsCount a row is
// given when all earlier ones of its bed are acknowledged, so its count must be beyond theirs. One bed has a row before and after all that.
func TestOwnersAreKilledWhileGuestsCount(t *testing.T) {
	// req: W-135, W-222, W-224, H-034
	t.Parallel()
	const beds, ahead = 8, 400
	kills := 3
	if os.Getenv("NERVIX_SOAK") != "" {
		kills = 30
	}
	c := nodes.StartCluster(t, 3, nodes.Options{})
	w := &world{t: t, node: c.Nodes[0], root: c.Root}
	a := w.arena(t, "counting", arenaOptions{follow: true, window: beds, files: []file{{"puppet.wasm", wat(t, puppet())}}})
	a.define(processor{name: "puppet", file: "puppet.wasm"}.text(), "START;")
	a.feed(item{bed: "idle"})
	flow := func() {
		from := len(a.came("out"))
		for range ahead {
			a.feed(item{bed: strconv.Itoa(a.rows % beds)})
		}
		nodes.Eventually(t, "rows come out", func() bool { return len(a.came("out")) > from+4*beds })
	}
	for range kills {
		owner := a.owner(c)
		a.Session = c.Others(owner)[0].Dial()
		a.Use(a.domain)
		flow()
		time.Sleep(rand.N(5 * time.Millisecond))
		owner.Kill()
		a.owner(c)
		c.Restart(owner)
	}
	a.feed(item{bed: "idle"})
	nodes.Eventually(t, "every row is acknowledged", func() bool {
		i, err := a.TryIngestor("feed", 5*time.Second)
		return err == nil && i.Position.Line == int64(a.rows)
	})
	if status := a.Do("SHOW CLUSTER STATUS").Text; !strings.Contains(status, "outcome=recovered") {
		t.Error(status)
	}
	last := make([]int, a.rows+1) // by row, the count of its last delivery
	for _, s := range a.came("out") {
		before := 0
		if s.ID == a.rows {
			before = last[1]
		} else if s.ID > beds+1 {
			before = last[s.ID-beds]
		}
		if last[s.ID] = s.N; s.N <= before {
			t.Fatalf("row %d of bed %s was counted as %d, the row before it as %d", s.ID, s.Bed, s.N, before)
		}
	}
	if row := slices.Index(last[1:], 0); row >= 0 {
		t.Errorf("row %d was never counted", row+1)
	}
	if repeated := len(a.came("out")) - a.rows; repeated > ahead/4*kills { // leases may lapse by themselves, but no source begins anew
		t.Errorf("%d rows were repeated", repeated)
	}
}
