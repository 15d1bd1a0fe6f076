// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"

	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
)

// tableOrder is the schedule of the first graph of an execution.
type tableOrder struct {
	decided  bool
	schedule *joinfilter.Schedule // nil if the tables are read together
}

// OrderTables lets the next domain that starts read its joined tables one after another. The domain must never
// have run, and neither its tables nor their readers may change while it runs.
func (e *Engine) OrderTables(inputs map[ident.Name]joinfilter.Input) { e.orderedTables.Store(&inputs) }

func (s site) schedule() *joinfilter.Schedule {
	order := &s.x.tableOrder
	if !order.decided {
		order.decided = true
		if inputs := s.x.engine.orderedTables.Swap(nil); inputs != nil {
			order.schedule = joinfilter.NewSchedule(s.graph, *inputs)
		}
	}
	if s.predecessor != nil {
		return nil
	}
	return order.schedule
}

// delayedStart returns nil unless an ingestor has to wait for its turn.
func (s site) delayedStart() *ingestor.DelayedStart {
	schedule := s.schedule()
	if !schedule.Has(s.ref.Name) {
		return nil
	}
	progress := func() joinfilter.Progress { return progressOf(s.ingestor()) }
	return &ingestor.DelayedStart{
		Await: func(ctx context.Context) (bounds.Condition, error) { return schedule.Await(ctx, s.ref.Name, progress) },
		Fail: func(err error) {
			s.x.fail(fault.New(fault.NodeFailed, "engine", s.ref, "it could not be started", err), "a table cannot be read")
		},
	}
}

func progressOf(in *ingestor.Ingestor) joinfilter.Progress {
	o := in.Observe()
	finished := o.Status == ingestor.Finished && o.Unresolved == 0
	switch {
	case finished && !in.Incomplete():
		return joinfilter.Complete
	case finished || o.Status == ingestor.Blocked:
		return joinfilter.Incomplete
	}
	return joinfilter.Reading
}
