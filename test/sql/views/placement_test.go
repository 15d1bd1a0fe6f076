// SPDX-License-Identifier: Apache-2.0

package views

import (
	"strings"
	"testing"

	"github.com/nervix-go/nervix/test/kit/nodes"
)

func TestPlacementAndMetricsNameTheView(t *testing.T) {
	t.Parallel()
	w := nodes.NewWorkspace(t)
	cluster := nodes.StartCluster(t, 3, nodes.Options{Root: w.Dir})
	w.Node = cluster.Nodes[0]
	w.Append("in", order("ann", 1))
	w.Apply(shop)
	w.AwaitRows("out", 1)

	moved := w.Exec("d", "RELOCATE VIEW totals ONTO NODE n3 IGNORE PREFERENCES")
	shows(t, moved, "kind=view name=totals")
	nodes.Equal(t, strings.Count(moved, "kind="), 1)
	shows(t, w.Exec("d", "DESCRIBE VIEW totals"), "owners: n3\n")
	status := w.Exec("d", "SHOW CLUSTER STATUS")
	shows(t, status, "kind=table name=orders", "kind=view name=totals owner=n3")
	nodes.Equal(t, strings.Count(status, "name=totals"), 1)

	w.Append("in", order("ann", 2))
	awaitTotals(t, w.Path("out"), map[string]int{"ann": 3})
	const labels = `domain="d",kind="VIEW",name="totals",node="n3"}`
	shows(t, cluster.Node("n3").Get("/metrics"), "nervix_state_keys{"+labels,
		`nervix_messages_total{direction="in",`+labels+" 1\n", `nervix_messages_total{direction="out",`+labels+" 1\n")
	session := w.Node.DialDomain("d")
	shows(t, session.Do("DRAIN NODE n3").Data, `"kind":"view","name":"totals"`)

	w.Exec("d", "CREATE PLACEMENT near FROM orders TO totals REQUIRE COLOCATION")
	shows(t, w.Exec("d", "DESCRIBE PLACEMENT near"), "witness=orders,totals ")
	w.Exec("d", "ALTER VIEW totals RENAME TO sums")
	shows(t, w.Exec("d", "DESCRIBE PLACEMENT near"), "witness=orders,sums ")
	nodes.Contains(t, session.Refused("CREATE PLACEMENT p FROM sums__1_2 TO saver NEUTRAL"), "cannot be placed")
}
