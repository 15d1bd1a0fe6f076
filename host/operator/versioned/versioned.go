// SPDX-License-Identifier: Apache-2.0

// Package versioned implements what all result tables share: row versions for the epochs that readers have
// pinned, passes that send changes to emitters, indexes, watchers, retention, and the handover of sinks
// to the next generation of a view.
//
// A kind of table is a Machine, which owns the format of its entries and keeps a History in each. This
// package decides when the machine sends what, as a stateful.Extension of each partition. The engine
// controls a running table through Table.
//
// The first route of an updating table carries passes. A pass sends each queued key once, with the row that
// it had in one published epoch. The next begins when all partitions have durably deleted this one from their
// outboxes, so a sink gets the changes of a key in order, also after a crash. Input never waits for a pass.
package versioned

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/feed"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// Machine is the logic of one kind of result table. If views can read it, it is also a feed.Source.
//
// Outside an epoch group, the table marks its keys like any stateful.Differ. EmitChange then sends the
// current row, and is called only while no change is in flight.
type Machine interface {
	stateful.Machine
	stateful.Differ
	// Attach is called before the first step. During each step, step describes it.
	Attach(step *Step)
	// Backfill sends each new emitter the rows that the others have. It is called for each new machine until
	// it is done, and no change is sent meanwhile. It must ask Step.MayBackfill before it sends a row.
	Backfill(s *stateful.Step) (done bool)
	// SendChange emits the difference between what was last sent for a queued key and its row in Step.Pass.
	// It must end with History.Sent or History.Postpone. The entry is missing if the state was reset.
	SendChange(s *stateful.Step, b keyed.Branch, key []byte)
	// QueueSkipped calls History.Unskip for the entry of a key, if there is one, and acts on the result.
	QueueSkipped(s *stateful.Step, b keyed.Branch, key []byte)
	// ExpireVersions calls History.Expire for the entry of a key, if there is one.
	ExpireVersions(s *stateful.Step, b keyed.Branch, key []byte)
	// ExpireRow deletes the current row of a key, which has outlived the table's retention.
	ExpireRow(s *stateful.Step, b keyed.Branch, key []byte)
}

// Spec returns the description of a result table for the driver. newDecoder reads the entries that the
// machines store. In backfillRecords, they store the progress of each backfill under its element of
// model.ResultTable.Backfills, before they send its emitter any change.
func Spec(
	plan *model.ResultTable, backfillRecords keyed.Table, newMachine func() Machine, newDecoder func() EntryDecoder,
) stateful.Spec {
	spec := stateful.RelationalSpec(&plan.Relational, func() stateful.Machine { return newMachine() })
	spec.StoresEpochs = true
	spec.Extension = &tableSpec{
		updating:     plan.Updating() || plan.Changes != nil,
		insertsOnly:  plan.Distinct,
		hasEmitters:  len(plan.Backfills) > 0 || plan.Handover.Active(),
		atomicPasses: plan.AtomicPasses,
		handover:     plan.Handover,
		feed:         feed.NewSpec(&plan.Relational),
		rowSchema:    plan.Rows.Values.Arrow(),
		layouts:      plan.Layouts,
		indexes:      plan.Indexes,
		retention:    plan.Retention,
		newDecoder:   newDecoder,

		backfills:       plan.Backfills,
		backfillRecords: backfillRecords,
	}
	return spec
}

// tableSpec is the stateful.ExtensionSpec of a result table.
type tableSpec struct {
	// updating means that the first route carries passes. It must not change live.
	updating bool
	// insertsOnly means that a key never changes after its insert.
	insertsOnly bool
	// hasEmitters means that emitters read the changes, and atomicPasses that one commits whole passes.
	hasEmitters, atomicPasses bool
	// handover is the part that a HandoverMachine has in a change of its view.
	handover model.TableHandover
	feed     feed.Spec

	rowSchema  *arrow.Schema
	layouts    *model.RowLayouts
	indexes    []model.StoredIndex
	retention  *model.Retention
	newDecoder func() EntryDecoder

	// backfills identifies the emitters, and backfillRecords is as in Spec.
	backfills       []string
	backfillRecords keyed.Table
}

// New implements stateful.ExtensionSpec.
func (s *tableSpec) New(c stateful.ExtensionConfig) (stateful.Extension, stateful.Tracker) {
	p := &partition{ExtensionConfig: c, spec: s, feed: feed.NewExtension(c.Driver)}
	p.lastPass.Store(uint64(Current))
	if !s.updating {
		return p, nil
	}
	return p, p
}

// Reconfigured implements stateful.ExtensionSpec. Any emitter may be new, and need a backfill.
func (s *tableSpec) Reconfigured(last stateful.ExtensionStatus) stateful.ExtensionStatus {
	work := *last.Work.(*pendingWork)
	work.backfill = true

	status := s.feed.Reconfigured(last)
	status.Transitioning = status.Transitioning || s.handover.Active()
	status.Work = &work
	return status
}

// BeforeConversion implements stateful.ExtensionSpec.
func (*tableSpec) BeforeConversion(state *keyed.Tables, b keyed.Branch) error {
	return invalidateIndexes(state, b)
}
