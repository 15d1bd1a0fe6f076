// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/registry"
)

// historyCode ends the reason of a gap that a replay has found when it began.
const historyCode = " [" + string(fault.SQLHistory) + "]"

func isLoading(p describe.Part) bool {
	status := p.Seen.Epoch
	return p.Seen.Starting || status == nil || status.Epoch == 0 || status.Consistency == epoch.Loading || status.Blocked
}

func isHandingOver(p describe.Part) bool { return p.Seen.State != nil && p.Seen.State.HandingOver }

// handoverStatus returns "" if a view has no retired parts, and otherwise whether they are still needed.
func handoverStatus(parts []describe.Part) string {
	retiring := func(p describe.Part) bool {
		withdraws := p.Plan.Ref.Kind == ident.KindResultTable && model.PlanOf[model.ResultTable](p.Plan).Handover.Withdraws
		return withdraws || ast.IsRetired(p.Plan.Definition)
	}
	if !slices.ContainsFunc(parts, retiring) {
		return ""
	}
	for _, p := range parts {
		def := p.Plan.Definition
		if p.Plan.Ref.Kind == ident.KindResultTable && !ast.IsPending(def) && (isLoading(p) || isHandingOver(p)) {
			return "running"
		}
	}
	return control.HandoverDone
}

// pendingChange returns the progress of a view's pending generation, or nil if it has none. parts has the
// operators of all its generations.
func (i *Inspector) pendingChange(
	ctx context.Context, d *registry.Domain, graph *model.Graph, view *ast.CreateView, parts []describe.Part,
) *describe.PendingChange {
	pending := generations.PendingOf(view)
	if pending == nil {
		return nil
	}
	change := new(describe.PendingChange)
	if d.Status != registry.Running || d.Flushing {
		change.Waiting = "the domain is stopped"
		return change
	}
	var replays []*model.Ingestor
	for _, p := range parts {
		isPending := ast.IsPending(p.Plan.Definition)
		switch {
		case p.Plan.Ref.Kind == ident.KindIngestor && isPending:
			replays = append(replays, model.PlanOf[model.Ingestor](p.Plan))
			for _, edge := range p.Seen.Traffic.Sent {
				change.Read += edge.Total
			}
		case p.Plan.Ref.Kind != ident.KindResultTable:
		case isPending && isLoading(p):
			change.Waiting = cmp.Or(cmp.Or(p.Seen.Epoch, new(epoch.Status)).Detail, "it is loading")
		case p.Seen.Starting || isHandingOver(p):
			change.Waiting = cmp.Or(change.Waiting, "it is comparing its rows with those of its sinks")
		}
		if p.Plan.Ref.Kind == ident.KindResultTable && isPending && p.Seen.State != nil {
			change.Rows = p.Seen.State.Rows
		}
	}
	for _, replay := range replays {
		seen, _ := i.gather(ctx, d, describe.Query{Kind: ident.KindIngestor, Name: replay.Ref.Name, Coverage: true})
		if missing := seen.Coverage.Missing; missing != "" { // there is nothing to wait for
			table := sqlparts.TableOf(graph.Catalog(), replay.Definition)
			return &describe.PendingChange{Lost: "TABLE " + string(table) + " cannot be read again: " + missing}
		}
		if !isOpen(seen) { // a gap is reported just after that, so it takes a later observation
			change.Waiting = cmp.Or(change.Waiting, "its source is being opened")
		} else if pending.Plan == ast.PlanRebuild {
			i.checkReplay(ctx, d, graph, replay, change)
		}
	}
	change.Waiting = model.InUserTerms(graph.Catalog(), change.Waiting)
	return change
}

func isOpen(seen describe.Observation) bool {
	source := seen.Ingestor
	return !seen.Coverage.Unknown && source != nil && (source.Ready || source.Status == describe.StatusFinished)
}

// checkReplay compares a pending ingestor with the one that has read its table for the old generation.
func (i *Inspector) checkReplay(
	ctx context.Context, d *registry.Domain, graph *model.Graph, replay *model.Ingestor, change *describe.PendingChange,
) {
	definitions := graph.Catalog()
	view, table := definitions.Declared(replay.Ref), sqlparts.TableOf(definitions, replay.Definition)
	observe := func(name ident.Name) (_ describe.Coverage, finished bool) {
		seen, err := i.gather(ctx, d, describe.Query{Kind: ident.KindIngestor, Name: name, Coverage: true})
		if err != nil || !isOpen(seen) {
			change.Waiting = cmp.Or(change.Waiting, "the source of TABLE "+string(table)+" is not open")
			return describe.Coverage{Unknown: true}, false
		}
		seen.Coverage.Gap = seen.Ingestor.Gaps.Last
		return seen.Coverage, seen.Ingestor.Status == describe.StatusFinished && seen.Ingestor.Unresolved == 0
	}
	// Kept aggregates can have several readers of one table.
	for _, old := range model.IngestorsAbove(definitions, ident.Ref{Domain: d.Name, Kind: ident.KindRelay, Name: view.Name}) {
		if sqlparts.TableOf(definitions, definitions.Find(old).(*ast.CreateIngestor)) != table {
			continue
		}
		c := replayComparison{table: table, columnar: replay.Codec.Columnar, log: replay.Source.Traits.Handover}
		c.before, _ = observe(old.Name)
		c.replayed, c.finished = observe(replay.Ref.Name)
		c.after, _ = observe(old.Name)
		key := registry.Key{Kind: view.Kind, Name: view.Name}
		gap := cmp.Or(c.replayed.Gap, missedChanges(d, d.PendingMarkObject(key))) // the mark comes later, but is durable
		c.gap = strings.TrimSuffix(gap, historyCode)
		marked := d.MarkObject(key)
		if _, own := generations.MarkedPart(definitions, old); own {
			marked = d.PartMarkObject(registry.Key{Kind: old.Kind, Name: old.Name})
		}
		c.hadGap = ast.IsPrivate(definitions.Find(old)) && strings.HasSuffix(missedChanges(d, marked), historyCode)
		if !c.before.Unknown && !c.replayed.Unknown && !c.after.Unknown {
			c.addTo(change)
		}
	}
}

// missedChanges returns the first cause in the mark of an object if that has missed input, and otherwise "".
func missedChanges(d *registry.Domain, object loss.Object) string {
	for _, mark := range d.Marks {
		missed := mark.Earlier.Plus(mark.Recent) // unread files may yet be read
		if mark.Origin == object && mark.Reader == (loss.Object{}) && missed.MissedChanges > 0 {
			return missed.Cause
		}
	}
	return ""
}

// replayComparison decides whether a replay has found all that an old generation has read.
type replayComparison struct {
	table ident.Name
	// log means that offsets count records. columnar means that those of two readers cannot be compared.
	log, columnar bool
	// before and after are the coverage of the old reader before and after replayed was observed.
	before, replayed, after describe.Coverage
	// finished means that the replay has read all of a finite source.
	finished bool
	// gap is what the source has told the replay about missing input. hadGap means that the old reader was such a
	// replay too, so that it may never have had that input.
	gap    string
	hadGap bool
}

func byKey(c describe.Coverage) map[string]describe.PartitionCoverage {
	partitions := make(map[string]describe.PartitionCoverage, len(c.Partitions))
	for _, p := range c.Partitions {
		if p.End >= partitions[p.Key].End {
			partitions[p.Key] = p
		}
	}
	return partitions
}

func (c *replayComparison) addTo(change *describe.PendingChange) {
	replayed, after := byKey(c.replayed), byKey(c.after)
	counted := c.log && len(c.before.Partitions) > 0
	var lost string
	for _, old := range c.before.Partitions {
		counted = counted && old.Counted
		p, found := replayed[old.Key]
		latest, name := after[old.Key], fmt.Sprintf("TABLE %s, %s", c.table, old.Name)

		// Offsets without a record only accumulate, so a reader that is behind cannot have passed more of them.
		// The number can be negative if the offsets have begun again.
		skipped, skippedBefore := int64(p.End-p.Records), int64(latest.End-latest.Records)
		skipsMore := p.Counted && latest.Counted && skipped > skippedBefore
		switch {
		case old.End == 0 && old.Records == 0:
		case skipsMore && (p.End <= latest.End || p.Records < latest.Records):
			lost = fmt.Sprintf("%s has lost at least %d of the %d records that were read",
				name, min(uint64(skipped-skippedBefore), latest.Records-p.Records), latest.Records)
		case skipsMore: // they may lie beyond the old reader
			change.Behind = append(change.Behind, name)
		case p.End >= old.End, c.columnar && (p.AtEnd || c.finished):
		case !found || p.AtEnd || c.finished:
			change.Short = append(change.Short, fmt.Sprintf("%s now ends at offset %d", name, p.End))
			if c.gap != "" && found && p.End == 0 && c.log {
				lost = name + " has lost the records that were read"
			}
		default:
			change.Behind = append(change.Behind, name)
		}
	}

	// The old reader no longer lists a file that is gone. Only a gap shows that loss, and a source reports it after
	// it has opened, but before its first record.
	hasRead := func(p describe.PartitionCoverage) bool { return p.End > 0 || p.AtEnd }
	if c.before.HasHistory && c.gap == "" && !c.finished && !slices.ContainsFunc(c.replayed.Partitions, hasRead) {
		change.Short = append(change.Short, fmt.Sprintf("TABLE %s now ends at offset 0", c.table))
	}
	if c.gap != "" && !counted && (c.log || !c.hadGap || c.after.Discarded) {
		lost = "TABLE " + string(c.table) + " has lost input: " + c.gap
	}
	change.Lost = cmp.Or(change.Lost, lost)
}
