// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/model"
)

func TestJoinerKeepsItsRowsUntilItsConditionChanges(t *testing.T) {
	graph := replace(t, keyedGraph(`CREATE JOINER pairs LEFT FROM ins WHERE left.n < 10 RIGHT FROM ins WHERE right.n >= 10
TYPE INNER ON left.bed = right.bed TO outs SET bed = left.bed, n = left.n + right.n`), "TTL 10d", "TTL NONE")
	bubble(t, func(n *node) {
		src := n.run(graph, item("a", 1), item("a", 2))
		n.show("DESCRIBE JOINER pairs;", "left: ins", "right: ins", "type: INNER", "index: left.bed = right.bed", "rows=2")
		n.stopDomain()
		n.must(n.startDomain(false))
		src.Add(item("a", 10))
		pass(time.Second)
		n.wantResults(item("a", 11), item("a", 12))

		n.must(n.change(model.LevelEntityPause, replace(t, graph, " TO outs", " AND left.n < right.n TO outs")))
		src.Add(item("a", 20))
		pass(time.Second)
		n.wantResults(item("a", 11), item("a", 12))
	})
}
