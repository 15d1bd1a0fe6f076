// SPDX-License-Identifier: Apache-2.0

package feed

import (
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Spec is the stateful.ExtensionSpec of an operator whose machine is a Source. The operator needs it even
// without readers, because a live change can add the first.
type Spec struct {
	// HasReaders means that the machine has a Feed.
	HasReaders bool
}

// NewSpec returns the Spec of an operator.
func NewSpec(plan *model.Relational) Spec { return Spec{HasReaders: hasReaders(plan)} }

// New implements stateful.ExtensionSpec.
func (Spec) New(c stateful.ExtensionConfig) (stateful.Extension, stateful.Tracker) {
	return NewExtension(c.Driver), nil
}

// Reconfigured implements stateful.ExtensionSpec. Any reader may be new.
func (s Spec) Reconfigured(stateful.ExtensionStatus) stateful.ExtensionStatus {
	return stateful.ExtensionStatus{Loading: s.HasReaders, Transitioning: s.HasReaders}
}

// BeforeConversion implements stateful.ExtensionSpec. The ranges do not depend on the values.
func (Spec) BeforeConversion(*keyed.Tables, keyed.Branch) error { return nil }

// Extension is the stateful.Extension that runs the backfills and retractions of one partition.
type Extension struct {
	driver stateful.Driver
	// source is the current machine. feed is nil if that has no readers.
	source Source
	feed   *Feed
}

// NewExtension returns the extension of a partition.
func NewExtension(driver stateful.Driver) *Extension { return &Extension{driver: driver} }

// Restore implements stateful.Extension. Each machine loads the ranges in its first step.
func (*Extension) Restore(keyed.State, []uint8) error { return nil }

// Attach implements stateful.Extension.
func (e *Extension) Attach(_ stateful.ExtensionSpec, m stateful.Machine) {
	e.source, e.feed = nil, nil
	if source, ok := m.(Source); ok {
		e.source = source
		e.feed = source.Feed()
	}
}

// FollowEpoch implements stateful.Extension.
func (*Extension) FollowEpoch(*epoch.State) {}

// NextTask implements stateful.Extension. The readers of a backfill are loading, so it holds no epoch
// open. It leaves the lane to an epoch that closes, once it has had a step in that epoch.
func (e *Extension) NextTask(turn stateful.Turn, c stateful.Conditions) stateful.Task {
	if turn != stateful.AfterInput || !e.feed.hasUnfinished() || c.Draining {
		return stateful.Task{}
	}
	closing := c.Epoch != nil && c.Epoch.Phase != epoch.Open
	if closing && e.feed.steppedIn == c.Epoch.Epoch {
		return stateful.Task{}
	}
	if c.BlockingBytes >= stateful.BackgroundOutboxBytes(c.HasWriters) {
		e.driver.Flush(e.feed.plan.Route)
		return stateful.Task{}
	}
	return stateful.Task{Run: e.advance, Background: true}
}

// advance is one step of the backfills and retractions.
func (e *Extension) advance(s *stateful.Step) {
	e.feed.advance(s, e.source)
	if s.Epoch != nil {
		e.feed.steppedIn = s.Epoch.Epoch
	}
	// The readers are loading until an epoch is published.
	s.WantsEpoch = !e.feed.hasUnfinished()
}

// BeginStep implements stateful.Extension.
func (e *Extension) BeginStep(s *stateful.Step, _ stateful.Conditions) { e.feed.load(s) }

// EndStep implements stateful.Extension.
func (*Extension) EndStep(*stateful.Step) {}

// Status implements stateful.Extension. The operator is loading while some reader may lack rows, or have
// rows that are to be retracted.
func (e *Extension) Status(stateful.Conditions) stateful.ExtensionStatus {
	return stateful.ExtensionStatus{Loading: e.feed != nil && (!e.feed.loaded || e.feed.hasUnfinished())}
}

// Report implements stateful.Extension.
func (e *Extension) Report(r epoch.OperatorReport, _ stateful.Conditions) epoch.OperatorReport {
	if !r.Done {
		return r
	}
	for _, serial := range e.feed.loadingSerials() {
		r.Absences = append(r.Absences, epoch.Absence{Cause: epoch.Backfills, Reader: serial})
	}
	return r
}

// Close implements stateful.Extension.
func (e *Extension) Close() { e.source, e.feed = nil, nil }
