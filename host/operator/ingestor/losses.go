// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// allTables stands for every table of a slot, where a function takes the index of a table's route.
const allTables = -1

// losses is what an instance needs to mark its table or view as incomplete. Only the lane uses it.
type losses struct {
	// pending counts the updates that are not durable. Nothing is saved meanwhile, because the source
	// reports a loss again only if it resumes before it.
	pending int
	// snapshotEnds has, by table, the arrival of an OpEndSnapshot that is not acknowledged yet.
	snapshotEnds map[int]uint64
	// snapshotBegins has, by table, the last row of the current group that is an OpBeginSnapshot.
	snapshotBegins map[int]int
	// nextIDs has, for the rows of the current group that have a loss, the ID of their next one.
	nextIDs map[int]uint64
	unread  unreadInput
	// missingFields has, for each field that some input lacks, Config.ChangedAt as of its last mark.
	missingFields map[string]int64
}

// recordLoss updates the mark of a table of the slot, or of the ingestor's only table or view. For an
// NSPL ingestor, table selects a route, and the views behind that are marked.
func (i *instance) recordLoss(table int, u loss.Update) {
	if i.config.Losses == nil {
		return
	}
	if table == allTables && i.sharedByTables() {
		for table := range i.routes {
			i.recordLoss(table, u)
		}
		return
	}
	ref := i.routeOwner(table)
	if table != allTables && !ast.IsGenerated(i.plan.Node.Definition) {
		ref = i.plan.Routes[table].Relay.Ref
	}
	i.recordLossOf(ref, u)
}

// recordLossOf is runtime.LossRecorder.Record. No position is saved until the update is durable.
func (i *instance) recordLossOf(ref ident.Ref, u loss.Update) {
	durable := lanes.Func(func(l *lanes.Lane) {
		i.losses.pending--
		if !i.closed {
			i.advance(l)
			i.save()
		}
	})
	u.IDs = slices.Clone(u.IDs)
	wait := i.config.Losses.Record(ref, u, func() { i.lane.Post(durable) })
	if wait {
		i.losses.pending++
	}
}

// tableNumbered returns the table that has a value of descriptor.ChangeTable.
func (i *instance) tableNumbered(number int) int {
	switch {
	case !i.sharedByTables():
		return 0
	case number < 1 || number > len(i.routes):
		return allTables
	}
	return number - 1
}

// tableOf returns the table that a gap concerns, which may be allTables.
func (i *instance) tableOf(gap connector.Gap) int {
	if gap.Table == 0 {
		return allTables
	}
	return i.tableNumbered(gap.Table)
}

// markMissed records input that was never read, or was read twice.
func (i *instance) markMissed(gap connector.Gap) {
	if i.config.Losses == nil {
		return
	}
	u := loss.Update{Op: loss.Add, Event: loss.Event{Kind: loss.MissedChange, Count: max(gap.Records, 1), Cause: gap.Reason}}
	if gap.Cause == connector.GapRewritten {
		u = SourceChange(gap.Reason)
	} else if gap.Records == 0 { // a source may repeat it whenever it is opened
		u.IDs = []uint64{xxh3.HashString(gap.Reason)}
	}
	table := i.tableOf(gap)
	i.recordLoss(table, u)
	for n := range i.gate.held.spans {
		in := &i.gate.held.spans[n].in
		in.laterGaps = append(in.laterGaps, table)
	}
	for n := range i.queue {
		i.queue[n].laterGaps = append(i.queue[n].laterGaps, table)
	}
}

// markRestart records that a file or object is read again, although its rows were delivered before.
func (i *instance) markRestart(s connector.SourceStatus) {
	traits := i.plan.Source.Traits
	if s.Restarted && s.Detail != "" && traits.Replayable && !traits.Handover && len(i.position) > 0 {
		i.recordLoss(allTables, SourceChange("the source is read again: "+s.Detail))
	}
}

// SourceChange returns the update that marks a table whose input was rewritten. The source, the
// ingestor and `nervixd sql` may each notice the same rewrite, so all of these updates count as one.
func SourceChange(cause string) loss.Update {
	return loss.Update{
		Op:    loss.Add,
		Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause},
		IDs:   []uint64{xxh3.HashString(sourceChanged)},
	}
}

const sourceChanged = "the source has changed or was rewound, so rows may be missing or count twice"

// markSkipped records failed rows that will not be redelivered. Its arguments are those of report.
func (g *group) markSkipped(failures []runtime.Failure, src runtime.Source, only *route, rows []int32) {
	faults := cmp.Or(only, g.i.routes[runtime.ReportingRoute(g.i.plan.Routes)]).faults
	if g.i.config.Losses == nil || faults.ExpectsFailures() || !faults.Skips(failures) && g.i.plan.Mode.Ack {
		return
	}
	sourceRows := make([]int, len(failures))
	for n, f := range failures {
		sourceRows[n] = int(f.Row)
		if rows != nil {
			sourceRows[n] = int(rows[f.Row])
		}
	}
	table := g.i.tableNumbered(slices.Index(g.i.routes, only) + 1)
	if !ast.IsGenerated(g.i.plan.Node.Definition) {
		table = slices.Index(g.i.routes, only) // allTables if it is nil
	}
	g.markRows(table, loss.SkippedRow, sourceRows, func(n int) string {
		cause := faults.Cause(failures[n], src)
		if g.i.capturesTables() {
			return strings.Replace(cause, codec.NotATime, codec.NotATime+distantKeyAdvice, 1)
		}
		return cause
	})
}

// distantKeyAdvice follows codec.NotATime for a change that a captured table has skipped. Only a key or a
// NOT NULL column causes that, since any other becomes null.
const distantKeyAdvice = " in the years 1678 to 2261; for other years, declare the column as VARCHAR, " +
	"or have the connector of a mirror describe it as VARCHAR"

// markUnmatched records the payloads in which the codec's selector has found nothing.
func (i *instance) markUnmatched(selector string, payloads int) {
	if i.plan.Routes[0].Policy.Kind != model.PolicyIgnore {
		event := loss.Event{Kind: loss.SkippedRow, Count: uint64(payloads), Cause: selector + ": " + unmatchedReason}
		i.recordLoss(allTables, loss.Update{Op: loss.Add, Event: event})
	}
}

// markFailedColumns records the casts and computed columns of a message that have failed and are null.
func (g *group) markFailedColumns(failures []construct.Failure, m *message) {
	var nulled []codec.Reject
	for _, f := range failures {
		nulled = append(nulled, codec.Reject{Row: m.rows[f.Row], Text: f.Reason})
	}
	slices.SortStableFunc(nulled, func(a, b codec.Reject) int { return cmp.Compare(a.Row, b.Row) })
	g.markNulled(nulled)
}

// markNulled records the values that were replaced by null, given in the order of their payloads.
func (g *group) markNulled(nulled []codec.Reject) {
	if len(nulled) == 0 || g.i.config.Losses == nil {
		return
	}
	byTable := make(map[int][]codec.Reject)
	for _, r := range nulled {
		table := 0
		if g.i.sharedByTables() {
			table = g.i.tableNumbered(tableNumber(g.payloads().Value(int(r.Row))))
		}
		byTable[table] = append(byTable[table], r)
	}
	for table, values := range byTable {
		rows := make([]int, len(values))
		for n, r := range values {
			rows[n] = int(r.Row)
		}
		g.markRows(table, loss.NulledValue, rows, func(n int) string {
			if g.i.capturesTables() && bytes.Contains(g.payloads().Value(rows[n]), []byte(descriptor.OversizedValue)) {
				return g.locate(rows[n], g.place(rows[n])) + "a value makes its row longer than the payload limit"
			}
			columnPrefix := fmt.Sprintf("t%d_%.40s_", table+1, g.i.routeOwner(max(table, 0)).Name)
			return g.locate(rows[n], g.place(rows[n])) + strings.Replace(values[n].Text, columnPrefix, "", 1)
		})
	}
}

// markRows records one loss for each element of rows, which are ascending rows of the source batch.
func (g *group) markRows(table int, kind loss.Kind, rows []int, cause func(n int) string) {
	earlier, _ := slices.BinarySearch(rows, g.i.losses.snapshotBegins[table])
	if earlier > 0 {
		event := loss.Event{Kind: kind, Count: uint64(earlier), Cause: cause(0)}
		g.i.recordLoss(table, loss.Update{Op: loss.AddEarlier, Event: event})
	}
	recent := rows[earlier:]
	if len(recent) == 0 {
		return
	}
	u := loss.Update{Op: loss.Add, Event: loss.Event{Kind: kind, Count: uint64(len(recent)), Cause: cause(earlier)}}
	if g.i.tracking.status.Sequence != "" { // other sources reuse their positions
		for _, row := range recent[:min(len(recent), loss.ExactCount)] {
			u.IDs = append(u.IDs, g.nextLossID(row))
		}
	}
	g.i.recordLoss(table, u)
}

// nextLossID identifies a loss in a row of the source batch. A redelivery of the row gets the same IDs.
func (g *group) nextLossID(row int) uint64 {
	state := &g.i.losses
	id, known := state.nextIDs[row]
	if !known {
		// A change of a captured table has another position in each session, but its payload is unique.
		payload := g.payloads().Value(row)
		id = xxh3.HashSeed(payload, xxh3.HashString(g.partition(row)))
		if !g.i.capturesTables() || len(payload) == 0 {
			id = xxh3.HashSeed(g.batch.Column(connector.SourcePosition).(*array.Binary).Value(row), id)
		}
	}
	if state.nextIDs == nil {
		state.nextIDs = make(map[int]uint64)
	}
	state.nextIDs[row] = id + 1
	return id
}
