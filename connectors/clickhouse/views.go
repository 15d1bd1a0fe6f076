// SPDX-License-Identifier: Apache-2.0

package clickhouse

import (
	"context"
	"errors"
	"fmt"
)

// An insert is not atomic across a table and its materialized views. The table stores the block, and then
// one view after another. If a view fails, the table and the earlier views keep the block, and the later
// views never get it. Repeating the insert adds the rows again wherever the token is not remembered.

// deliver sends the payloads [from, to) as the insert t.unconfirmed. It returns nil once the table has
// them, and sets t.doubt if the table or its views may then have too few or too many rows.
func (t *attempt) deliver(ctx context.Context, from, to int) error {
	insert := &t.unconfirmed
	if insert.viewError != nil {
		return t.resolveViewError(ctx, from, to)
	}
	if insert.mayBeStored {
		graph, err := t.readViewGraph(ctx, t.plan.settings)
		if err != nil {
			return err
		}
		if !graph.deduplicates {
			t.doubt = "an insert was repeated after its response was lost, so rows may count twice; " + deduplicationAdvice
		}
	}
	settings := t.insertSettings(insert.token)
	insert.delayedCommits = settings.Has(delayedStreamsSetting)
	err := t.send(ctx, from, to, settings)
	if isException(err, "MEMORY_LIMIT_EXCEEDED") {
		t.lacksMemory = true
	}
	if e, ok := errors.AsType[*exception](err); ok && e.inView {
		insert.viewError, insert.failedDefinitions = e, ""
		return t.resolveViewError(ctx, from, to)
	}
	insert.mayBeStored = insert.mayBeStored || isOutcomeUnknown(err)
	return err
}

const deduplicationAdvice = "to make retries harmless, set non_replicated_deduplication_window on the table and " +
	"the targets of its views, and grant SHOW TABLES ON *.*"

// resolveViewError finishes an insert that has failed in a materialized view. After an error, the next
// attempt continues here, unless repeating the insert is known to be harmless.
func (t *attempt) resolveViewError(ctx context.Context, from, to int) error {
	insert := &t.unconfirmed
	failure := insert.viewError

	// A view that also fails without rows has failed before the table got any. Only empty inserts are sent
	// until it is repaired.
	if err := t.insertNothing(ctx); err != nil {
		insert.failedAtStart = insert.failedAtStart || isException(err, failure.name)
		return err
	}
	graph, err := t.readViewGraph(ctx, t.plan.settings)
	if err != nil {
		return err
	}
	harmless := graph.deduplicates
	if insert.failedAtStart || harmless && failure.isServerCondition() {
		insert.viewError, insert.failedAtStart = nil, false
		return failure
	}
	if t.plan.discardsRows {
		return t.resolveWithoutTable(graph)
	}

	// The view has received these rows, so the table has stored them.
	if !harmless && failure.followsTableCommit() && failure.view != "" && !t.plan.distributed {
		t.doubt = "the table has stored an insert that its materialized views may lack: " + failure.Error() +
			"; correct the view, and fill all views again from the table"
		return nil
	}

	// Either a repeat is harmless and completes the other views, or the table may lack the rows.
	settings := t.insertSettings(insert.token)
	settings.Set(ignoreViewErrorsSetting, "1")
	err = t.send(ctx, from, to, settings)
	if e, ok := errors.AsType[*exception](err); ok && e.view == "" {
		e.inView = false // the message has only quoted a value
	}
	switch {
	case err != nil:
		return err
	case harmless:
		t.doubt = "a materialized view lacks the rows of an insert: " + failure.Error() +
			"; correct the view, and fill it again from the table"
	default:
		t.doubt = "an insert was repeated once, so rows may count twice and a materialized view may lack them: " +
			failure.Error() + "; " + deduplicationAdvice
	}
	return nil
}

// resolveWithoutTable is resolveViewError for a table with the engine Null. No view could be filled from
// it later, so the insert must not be acknowledged. It returns the error of this attempt, and clears
// viewError if the next attempt may repeat the insert.
func (t *attempt) resolveWithoutTable(graph viewGraph) error {
	insert := &t.unconfirmed
	failure := insert.viewError

	// A single target has stored nothing, so the insert can be split like one into that table.
	if graph.singleTarget && (!graph.failsBetweenPartitions || insert.delayedCommits) {
		insert.viewError = nil
		ofTarget := *failure
		ofTarget.inView = false
		if failure.view != "" && isRowError(&ofTarget) {
			return &ofTarget
		}
		return failure
	}

	// Other targets or partitions may have the rows. Unless they deduplicate, each repeat adds the rows
	// again, so it needs a reason to succeed: a changed definition or, once, the end of a condition of the
	// server.
	corrected := insert.failedDefinitions != "" && insert.failedDefinitions != graph.definitions
	insert.failedDefinitions = graph.definitions
	switch {
	case graph.deduplicates:
		insert.viewError = nil
	case corrected, failure.isServerCondition() && !insert.repeated:
		insert.viewError, insert.repeated = nil, true
		t.doubt = "an insert was repeated, so rows may count twice in materialized views: " + failure.Error() +
			"; " + deduplicationAdvice
	}
	reason := "other views may already have them, or are hidden without SHOW TABLES ON *.*"
	if graph.singleTarget {
		reason = "some partitions may already have them; to avoid that, lower MAX BATCH SIZE and let the user set " +
			delayedStreamsSetting
	}
	return fmt.Errorf("%w; the table stores no rows, so they wait until you alter the view or restart the domain: %s",
		failure, reason)
}
