// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"encoding/json"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A complete snapshot repairs the losses from before its beginning. The ingestor records the beginning
// before it routes any later row, so a loss within the snapshot is never taken for an earlier one. It
// records the end once that row and all before it are acknowledged, and so are stored in the table.

func (i *instance) capturesTables() bool { return i.plan.Source.CapturesTables() }

// snapshotRepairs reports whether each table that a gap concerns has SNAPSHOT.
func (i *instance) snapshotRepairs(gap connector.Gap) bool {
	var tables []descriptor.CapturedTable
	if json.Unmarshal([]byte(i.plan.Source.Options[descriptor.TablesOption]), &tables) != nil {
		return false
	}
	if table := i.tableOf(gap); table != allTables && table < len(tables) {
		return tables[table].Snapshot
	}
	return !slices.ContainsFunc(tables, func(t descriptor.CapturedTable) bool { return !t.Snapshot })
}

// findSnapshots handles the decoded rows that begin or end a snapshot.
func (g *group) findSnapshots(d codec.Decoded) {
	i := g.i
	if i.config.Losses == nil || d.Len() == 0 || !i.capturesTables() {
		return
	}
	column := func(name string) []int64 {
		index, _ := i.plan.Codec.Schema.Index(identName(name))
		return d.Columns[index].(*array.Int64).Values()
	}
	for n, op := range column(descriptor.ChangeOp) {
		if op == descriptor.OpBeginSnapshot || op == descriptor.OpEndSnapshot {
			g.noteSnapshot(op, i.tableNumbered(int(column(descriptor.ChangeTable)[n])), int(d.Rows[n]))
		}
	}
}

func (g *group) noteSnapshot(op int64, table, row int) {
	state, token := &g.i.losses, g.tokens[row-g.first]
	if state.snapshotEnds == nil {
		state.snapshotEnds = make(map[int]uint64)
		state.snapshotBegins = make(map[int]int)
	}
	switch {
	case ack.Attempt(token) > 0: // a redelivery is out of order
	case op == descriptor.OpEndSnapshot:
		state.snapshotEnds[table] = ack.Arrival(token)
	case slices.Contains(g.laterGaps, table), slices.Contains(g.laterGaps, allTables):
		// The mark has a gap already that this snapshot does not repair.
	default:
		delete(state.snapshotEnds, table) // that end would also clear the losses between the two snapshots
		state.snapshotBegins[table] = row
		g.i.recordLoss(table, loss.Update{Op: loss.BeginSnapshot})
	}
}

// recordRepairs records the end of each snapshot that the position has passed.
func (i *instance) recordRepairs() {
	for table, arrival := range i.losses.snapshotEnds {
		if arrival < i.window.FirstArrival() {
			delete(i.losses.snapshotEnds, table)
			i.recordLoss(table, loss.Update{Op: loss.EndSnapshot})
		}
	}
}
