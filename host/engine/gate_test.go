// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
)

// The stored rows for a new emitter pass a relay on a node that installs the change late.
func TestStoredRowsWaitForALateNode(t *testing.T) {
	onThreeNodes(t, func(c *trio) {
		src := c.source("probes")
		c.spread(short[:strings.Index(short, "CREATE EMITTER")], nil)
		c.do(c.plannedMutation("CREATE VIEW totals AS SELECT bed, COUNT(*) AS n FROM outs GROUP BY bed"))
		c.do(c.plannedMutation("CREATE EMITTER early FROM totals TO FILE files PATH 'early' ENCODE JSON"))
		c.move(places{"totals": {2}, "early": {2}})
		src.Add(item("a", 1))
		pass(5 * time.Second)
		c.describe(2, "DESCRIBE EMITTER early", "published: 1")

		m := c.plannedMutation("CREATE EMITTER added FROM totals TO FILE files PATH 'added' ENCODE JSON")
		d := c.domain()
		change := operator.Change{Domain: d.Name, Level: model.LevelEntityPause, Puts: m.Puts, Layout: d.LayoutChanged}
		var resume [3]func()
		c.must(c.each([]ident.Node{1, 2}, func(e *Engine) (err error) {
			resume[e.config.Node], err = e.Quiesce(context.Background(), change)
			return err
		}))

		late, before := c.engines[2], c.state
		c.engines[2] = c.engines[3]
		c.do(m)
		resume[1]()
		pass(5 * time.Second)
		c.engines[2] = late
		c.must(install(late, before, c.state))
		resume[2]()
		pass(5 * time.Second)
		c.describe(1, "DESCRIBE EMITTER added", "published: 1")
	})
}
