// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// lookupInterval is the least time between two rounds of lookups, and lookupTimeout bounds one lookup.
	lookupInterval = 5 * time.Second
	lookupTimeout  = 10 * time.Second
	// lookupPauseFactor times the duration of a round is the least pause after it. Lookups delay Read, so
	// they get at most about 5% of the time.
	lookupPauseFactor = 20

	missingTableReason = "the source has no such table; it was dropped or renamed, or its name is misspelled"
)

// missingTables finds the tables that were dropped, or whose names are misspelled. A Reader sees no
// change in either, and the host describes only the tables of mirrors regularly.
//
// Each other table is looked up with Connector.Describe every lookupInterval. If the Reader sets a
// catalog hash and all tables are present, that happens only when the hash changes. A table has two states:
//
//   - It is present at first, and becomes missing when Describe omits it. It is then reported as
//     unread, which marks it, and keeps its rows.
//   - It becomes present when Describe has it again. It then gets a snapshot, which replaces its rows
//     and clears the mark.
//
// The state is stored with the checkpoint, so a table that returns during a restart gets its snapshot too.
type missingTables struct {
	// describe is nil if the connector has no Describe.
	describe func(context.Context, DescribeRequest) (descriptor.Catalog, error)
	// watched has the tables that a SQL table outside a mirror follows.
	watched []*Table
	due     time.Time
	// confirmedHash is the catalog hash of the last round, if that has found all tables present.
	confirmedHash string
}

// lookUpTables runs a round of lookups if one is due. It is called between two calls of Read, because
// Describe may need a lock that the Reader holds.
func (o *Output) lookUpTables() {
	m, hash := &o.tables.missing, o.tables.catalogHash
	if m.describe == nil || len(m.watched) == 0 || hash != "" && hash == m.confirmedHash {
		return
	}
	start := time.Now()
	if start.Before(m.due) {
		return
	}
	m.confirmedHash = hash
	for _, t := range m.watched {
		if t.unread != "" && t.unread != missingTableReason { // the Reader has marked the table itself
			m.confirmedHash = ""
			continue
		}
		exists, err := m.exists(o.ctx, o.request, t.name)
		if err == nil {
			t.setMissing(!exists)
		}
		if err != nil || !exists {
			m.confirmedHash = ""
		}
		if errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	m.due = time.Now().Add(max(lookupInterval, lookupPauseFactor*time.Since(start)))
}

// setMissing applies the result of a lookup. All rows so far must have a checkpoint.
func (t *Table) setMissing(missing bool) {
	if missing {
		t.ReportUnread(missingTableReason)
	}
	if missing == t.missing {
		return
	}
	if !missing {
		t.ReportUnread("")
		t.RequestSnapshot()
	}

	// An idle Reader may write no checkpoint, so the last one is repeated with the new state.
	t.missing, t.out.tables.changed = missing, true
	_ = t.out.Checkpoint(t.out.cursor) // Output keeps the error
}

// exists asks Describe for one table. Some connectors answer with an error if they lack it, so after an
// error the list of all tables decides.
func (m *missingTables) exists(ctx context.Context, source *SourceRequest, table string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	request := DescribeRequest{Client: source.Client, Options: maps.Clone(source.Options), Environment: source.Environment}
	delete(request.Options, descriptor.TablesOption)
	request.Options[descriptor.TableOption] = table
	catalog, err := m.describe(ctx, request)
	if err == nil {
		return len(catalog.Tables) > 0, nil
	}
	if ctx.Err() != nil {
		return false, ctx.Err()
	}

	delete(request.Options, descriptor.TableOption)
	catalog, err = m.describe(ctx, request)
	isWanted := func(t descriptor.SourceTable) bool { return t.Source == table || t.Name == table }
	return slices.ContainsFunc(catalog.Tables, isWanted), err
}
