// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/engine/sourcepos"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// upstream returns the view that a stateful operator has of what feeds it.
func (s site) upstream() origin.Upstream { return s.x.hub.Upstream(s.task) }

// connectUpstream switches the hub to a new topology, and makes the ingestors that now feed a stateful
// operator track their rows. An ingestor keeps tracking until it is stopped. The lanes must not run
// meanwhile, and no new operator may have been opened. replaced is as in topologyChange.
func (x *execution) connectUpstream(previous, next *topology, replaced []*component) error {
	feeds := next.graph.Feeds()
	if next.domain.Split() {
		for ref := range feeds.Keys() {
			if !next.byRef.Has(ref) {
				feeds.Delete(ref)
			}
		}
	}
	ingestors := make(map[ident.Ref]bool)
	for _, plan := range model.Plans[model.Ingestor](next.graph) {
		ingestors[plan.Ref] = true
	}
	var stopped []ident.Task
	for _, old := range replaced {
		if c := next.find(old.task); c == nil || c.instance != old.instance {
			stopped = append(stopped, old.task)
		}
	}
	oldPlans, _ := model.Difference(previous.whole.Plans, next.whole.Plans)
	rescales := slices.ContainsFunc(oldPlans, func(old *model.Node) bool {
		plan := next.whole.ByRef(old.Ref)
		return plan != nil && plan.Parallelism != old.Parallelism
	})
	x.hub.SetFeeds(upstream.Feeds{
		ByOperator: feeds, Ingestors: ingestors, Tasks: next.graph.Tasks, Local: next.holds,
		Windowed: next.graph.WindowedRelays(), Tables: next.graph.TimedTables(),
		LagOf:   func(task ident.Task) origin.Lag { return x.lagOf(next.find(task)) },
		Stopped: stopped, SameTasks: next.unmoved && !rescales,
	})
	if err := x.trackIngestors(next, trackedIngestors(next.graph)); err != nil {
		return err
	}
	x.noteWindows(next)
	return nil
}

// trackedIngestors returns the ingestors that feed a stateful operator of a graph.
func trackedIngestors(graph *model.Graph) map[ident.Ref]bool {
	tracked := make(map[ident.Ref]bool)
	if len(graph.OfKind(ident.KindIngestor)) == 0 {
		return tracked
	}
	for _, feed := range graph.Feeds().All() {
		for _, ref := range feed.Producers {
			if ref.Kind == ident.KindIngestor {
				tracked[ref] = true
			}
		}
	}
	return tracked
}

// hasExternalStreams reports whether an ingestor has stored floors of a source that stores its own
// positions. It must stay tracked even if it feeds no keyed state. Otherwise a rewind would go unnoticed,
// and an operator that is added later would skip the rows below those floors.
func hasExternalStreams(c *component) bool {
	records, err := positionsOf(c).LoadRecords()
	return err == nil && upstream.HasExternalStreams(records) // the ingestor's start reports an error
}

// trackingTimeout is how long a change waits for the rows in flight of ingestors that begin to track.
const trackingTimeout = 2 * time.Second

// awaitUntracked holds the ingestors that feed keyed state only after the change, and waits for their
// rows in flight, which have no origins. A slow sink must not fail such a change, so it gives up after
// trackingTimeout. DESCRIBE then reports that counting is not exact.
func (p *pause) awaitUntracked(ctx context.Context, change shardChange) {
	x, t := change.x, change.from
	var sources []*component
	for ref := range trackedIngestors(change.to) {
		for _, c := range t.byRef.At(ref) {
			plan := t.graph.Ingestor(ref.Name)
			if plan == nil || x.hub.Source(c.task) != nil {
				continue
			}
			// Under the other modes of ON QUIESCE, a pause can drop or reject rows.
			suspends := plan.Quiesce.Mode == "" || plan.Quiesce.Mode == descriptor.Suspend
			if suspends && plan.Mode.Ack && x.engine.sequenced(plan) {
				sources = append(sources, c)
				p.hold(c, runtime.Hold{Level: runtime.NoNewRows, Reason: runtime.ForChange})
			}
		}
	}
	ctx, cancel := osclock.WithTimeout(ctx, trackingTimeout)
	defer cancel()
	path := t.downstream(sources)
	poll(ctx, func() bool {
		for _, c := range path {
			c.op.Flush()
		}
		return !anyBusy(sources)
	})
}

// sequenced reports whether the connector of an ingestor numbers its records.
func (e *Engine) sequenced(plan *model.Ingestor) bool {
	return e.config.Sequenced != nil && e.config.Sequenced(plan.Source.Kind)
}

// counting returns the reason why an operator with keyed state may count a row more than once, or may
// have done so. It returns "" if the operator counts exactly.
func (in inspection) counting(ref ident.Ref) string {
	feed := in.graph.Feeds().At(ref)
	if feed == nil {
		return ""
	}
	reason := feed.Inexact
	for _, plan := range model.Plans[model.Ingestor](in.graph) {
		if reason == "" && feed.Above[plan.Ref] {
			reason = in.countingOf(plan)
		}
	}
	reason = cmp.Or(reason, in.d.History(keyOf(ref)).Inexact)
	for _, above := range slices.SortedFunc(maps.Keys(feed.Above), catalog.CompareRefs) {
		reason = cmp.Or(reason, in.d.History(keyOf(above)).Inexact)
	}
	return reason
}

// countingOf returns the reason why the rows of an ingestor are not counted exactly, or "".
func (in inspection) countingOf(plan *model.Ingestor) string {
	var lapses upstream.Lapses
	var unsequenced, live bool
	if in.x != nil {
		for _, task := range in.graph.Tasks(plan.Ref) {
			if source := in.x.hub.Source(task); source != nil {
				lapses |= source.Lapses()
				unsequenced = unsequenced || source.Unsequenced()
				live = true
			} else if answer, ok := in.x.hub.Remote(task); ok {
				lapses |= answer.Lapses
				unsequenced = unsequenced || answer.Unsequenced
				live = true
			}
		}
	}
	var err error
	if !live {
		lapses, err = in.storedLapses(plan.Ref)
	}
	name := "ingestor " + string(plan.Ref.Name)
	gap := lapses&upstream.Gap != 0
	switch {
	case !plan.Mode.Ack:
		return name + " uses NO_ACK, so a crash can also lose rows"
	case !in.e.sequenced(plan), unsequenced:
		return "the source of " + name + " does not number its records"
	case err != nil:
		return "the positions of " + name + " cannot be read"
	case gap && plan.Source.Options["group"] == "":
		return "the source of " + name + " has lost input"
	case lapses&upstream.Changed != 0 && plan.Source.Traits.Handover && plan.Source.Options["group"] != "":
		return "the source of " + name + " has changed or was rewound, or its consumer group has skipped rows"
	case lapses&upstream.Changed != 0:
		return "the source of " + name + " has changed or was rewound"
	case lapses&upstream.Unnumbered != 0:
		return "some rows of " + name + " had no origins"
	}
	return ""
}

// storedLapses covers the subtasks of an ingestor whose positions this node has.
func (in inspection) storedLapses(ref ident.Ref) (all upstream.Lapses, _ error) {
	for _, task := range in.graph.Tasks(ref) {
		stored := in.e.positions.Reader(sourcepos.SubtaskKey(in.d, task))
		records, err := stored.LoadRecords()
		if err != nil {
			return 0, err
		}
		lapses, err := upstream.StoredLapses(records)
		if err != nil {
			return 0, err
		}
		all |= lapses
	}
	return all, nil
}

// Finish declares that finished sources will not be read again. Stateful operators downstream of them
// then end their waits in time, upstream first. It reports whether all have emitted their results.
func (e *Engine) Finish() (finished bool) {
	finished = true
	e.eachHealthy(func(x *execution) {
		x.hub.Finish()
		now, _ := x.clock.Now()
		finished = finished && x.hub.Finished(now.NS())
	})
	return finished
}
