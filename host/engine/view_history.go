// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"errors"
	"slices"

	"github.com/nervix-go/nervix/host/engine/sourcepos"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// history returns connector.SourcePlan.History for the first subtask on this node of an ingestor that may
// have to read a table again, and nil for any other.
func (s site) history(plan *model.Ingestor) func() []connector.Partition {
	e, d, definitions := s.x.engine, s.domain, s.graph.Catalog()
	isCompacted := plan.Source.Traits.Handover && plan.Source.Options[descriptor.UpsertsOption] != ""
	if !ast.IsGenerated(plan.Definition) || !plan.Source.Traits.Replayable || isCompacted {
		return nil
	}
	local := func(t ident.Task) bool { return d.OwnerOf(t) == e.config.Node }
	if slices.IndexFunc(s.graph.Tasks(s.ref), local) != int(s.task.Subtask.Index) {
		return nil
	}
	table, task := sqlparts.TableOf(definitions, plan.Definition), s.task
	replaysFiles := sourcepos.HasHistory(plan) && ast.IsPrivate(plan.Definition)
	return func() []connector.Partition {
		history := e.positions.HistoryBeforeReset(d, task)
		if replaysFiles {
			history = append(history, e.positions.History(d, definitions, table, task)...)
		}
		return history
	}
}

// countsRecords reports whether an ingestor reads a log for a table. A log can lose records between those that it
// keeps, which only their number shows.
func countsRecords(plan *model.Ingestor) bool {
	return ast.IsGenerated(plan.Definition) && plan.Source.Traits.Replayable && plan.Source.Traits.Handover
}

// coverage describes what a subtask of an ingestor has read.
func (in inspection) coverage() (c describe.Coverage) {
	running := in.x.find(in.task)
	if running == nil {
		return describe.Coverage{Unknown: true}
	}
	refusal, ok := errors.AsType[*fault.Error](running.openError())
	if ok && refusal.Code == fault.PluginRefused && sourcepos.HasHistory(in.graph.Ingestor(in.task.Ref.Name)) {
		c.Missing = cmp.Or(refusal.Detail, refusal.Error())
	}
	if source := in.x.hub.Source(in.task); source != nil {
		for _, p := range source.Coverage() {
			c.Partitions = append(c.Partitions, describe.PartitionCoverage(p))
		}
	}
	key := sourcepos.SubtaskKey(in.d, in.task)
	c.HasHistory = sourcepos.HasHistory(in.graph.Ingestor(in.task.Ref.Name)) && in.e.positions.HasRead(key)
	c.Discarded = in.e.positions.HasDiscarded(key)
	return c
}
