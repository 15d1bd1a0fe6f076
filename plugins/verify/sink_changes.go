// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// changedRows is how many rows checkChanges updates, how many it deletes, and how many it leaves alone.
const changedRows = 5

// change makes a record update or delete the row of an earlier one.
type change struct {
	of      int // the number of the earlier record, which is its key
	deletes bool
}

// changeChecks returns the check of Traits.Changes, if the descriptor declares upserts.
func (s *sink) changeChecks() []check {
	if s.descriptor.Sink == nil || s.traits().Changes != descriptor.ChangesUpserted {
		return nil
	}
	return []check{{traitPrefix + "changes", "upserts replace rows, and deletes remove them", "", s.checkChanges}}
}

// upsertOptions returns the sink's options with those that a node adds for a view with a key.
func (s *sink) upsertOptions() map[string]string {
	options := maps.Clone(s.Sink)
	columns, _ := json.Marshal([]string{s.Key}) // strings always encode
	options["on_conflict"], options["conflict_columns"] = "update", string(columns)
	return options
}

// keyOf returns the value of the column Config.Key for a record. It contains no marker.
func (s *sink) keyOf(record int) string {
	if s.changes == nil {
		// Without upserts, a retry may write a record twice, which must not violate the primary key.
		return fmt.Sprintf("%s/%d/%d", s.id, record, s.attempt)
	}
	if c, isChange := s.changes[record]; isChange {
		record = c.of
	}
	return fmt.Sprintf("%s/%d", s.id, record)
}

// checkChanges inserts rows, updates and deletes some, and compares the table with what should remain.
func (s *sink) checkChanges(ctx context.Context) error {
	if s.Key == "" || !s.descriptor.Sink.AnyValues {
		return notApplicable("unchecked; set key to the primary key of the sink's table, a text column")
	}
	s.changes = map[int]change{}
	defer func() { s.changes = nil }()
	if err := s.open(ctx); err != nil {
		return err
	}
	first := s.next
	if err := s.write(ctx, 3*changedRows, "inserted"); err != nil {
		return err
	}

	// Three attempts follow: the updates, the deletes, and the same deletes again, as after a crash.
	stale := map[int]string{} // the records that must be gone, and what it means if they are not
	for i := range changedRows {
		updated, deleted := first+i, first+changedRows+i
		s.changes[s.next+i] = change{of: updated}
		stale[updated] = "a row keeps its old value after an upsert"
		stale[deleted] = "a deleted row is still there"
		for _, n := range []int{s.next + changedRows + i, s.next + 2*changedRows + i} {
			s.changes[n] = change{of: deleted, deletes: true}
			stale[n] = "a delete was written as a row"
		}
	}
	for range 3 {
		if err := s.write(ctx, changedRows, "changed"); err != nil {
			return err
		}
	}

	// When a later record is visible, so are the changes.
	if err := s.write(ctx, 1, "last"); err != nil {
		return err
	}
	s.delivered = slices.DeleteFunc(s.delivered, func(n int) bool { return stale[n] != "" })
	if err := s.awaitOutput(ctx); err != nil {
		return err
	}
	for _, n := range s.numbers(s.output) {
		if stale[n] != "" {
			return fmt.Errorf("%s (record %d)", stale[n], n)
		}
	}
	return s.close(ctx)
}
