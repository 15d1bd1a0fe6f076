// SPDX-License-Identifier: Apache-2.0

// Package clickhouse is the sink that inserts rows into a ClickHouse table over HTTP.
//
// Each insert is one block of the Native format, in exactly the types of the table. The server therefore
// converts nothing, and stores nothing of a request that is cut short. Rows with a key go to a
// ReplacingMergeTree with a version that grows with each insert, so repeated and late inserts are
// harmless. Other rows, and materialized views, rely on a deduplication token that is reused when an
// insert is retried.
package clickhouse

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/nervix-go/nervix/connectors/database"
	"github.com/nervix-go/nervix/connectors/database/sinkrows"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// openTimeout is shorter than the host's own, so that the error names the server.
	openTimeout = 8 * time.Second
	// planLifetime bounds how long a widened column or a new engine goes unnoticed.
	planLifetime = 10 * time.Second
	// searchTime ends an attempt that is searching for rejected rows, once it has made progress.
	searchTime = time.Second
)

// Connector returns the ClickHouse connector.
func Connector() sdk.Connector {
	return sdk.Connector{
		Descriptor: bundled.ClickHouse(),
		Checksum:   checksumTable,
		Sink:       func() sdk.Sink { return new(sink) },
	}
}

type sink struct {
	client          *client
	schema          *sinkrows.Schema
	database, table string
	wanted          *descriptor.TargetTable // nil without CREATE IF MISSING

	plan        *plan // nil after an error
	planExpires osclock.Deadline
	// version is that of the last insert, or 0 until the greatest stored one has been read.
	version uint64
	// unconfirmed is the last insert if it has failed, because the server may have stored it.
	unconfirmed unconfirmedInsert
	// doubt, unless empty, says why the table or its views may have too few or too many rows. It marks the
	// emitter as incomplete with the next rows that are delivered.
	doubt string
	// lacksMemory means that an insert has exceeded a memory limit of the server.
	lacksMemory bool
}

// unconfirmedInsert is what the earlier attempts have learned about an insert.
type unconfirmedInsert struct {
	insertID
	// mayBeStored means that the outcome of some attempt is unknown.
	mayBeStored bool
	// viewError is the failure of a materialized view, until resolveViewError has dealt with it.
	// failedAtStart means that an insert without rows has failed in the same way.
	viewError     *exception
	failedAtStart bool
	// delayedCommits means that the last attempt had delayedStreamsSetting.
	delayedCommits bool
	// resolveWithoutTable sets these. failedDefinitions is viewGraph.definitions as of viewError, and
	// repeated means that it has allowed a repeat that is not harmless.
	failedDefinitions string
	repeated          bool
}

// insertID identifies an insert. The server ignores one whose token it has seen, whatever its rows are,
// and without a token it would ignore rows that merely equal earlier ones.
type insertID struct {
	firstPayload, lastPayload uint64
	payloads                  int
	token                     string
}

// Open implements sdk.Sink.
func (s *sink) Open(ctx context.Context, r sdk.SinkRequest) (err error) {
	if s.client, err = newClient(r); err != nil {
		return sdk.Definitive(err)
	}
	if s.schema, err = sinkrows.SchemaOf(r); err != nil {
		return err
	}
	if err := s.setTable(r.Options["table"]); err != nil {
		return err
	}
	s.wanted = r.Target
	ctx, cancel := osclock.WithTimeout(ctx, openTimeout)
	defer cancel()
	if err := database.Swap(ctx, swapper{s}, r); err != nil {
		return s.failure(err)
	}
	if err := s.refreshPlan(ctx, s.wanted != nil && r.Target.MayCreate); err != nil {
		return s.failure(err)
	}
	return s.failure(database.CopyDefinitions(ctx, swapper{s}, r))
}

// setTable sets s.database and s.table. Its error is definitive.
func (s *sink) setTable(name string) error {
	switch path := descriptor.SplitTableName(name); len(path) {
	case 1:
		s.database, s.table = s.client.database, path[0]
	case 2:
		s.database, s.table = path[0], path[1]
	default:
		return sdk.Definitive(errors.New("write the table as 'table' or 'database.table', " +
			"with double quotes around a name that has a dot"))
	}
	return nil
}

var _ sdk.RowChecker = (*sink)(nil)

// HasRows implements sdk.RowChecker.
func (s *sink) HasRows(ctx context.Context) (bool, error) {
	rows, err := query[struct {
		Found bool `json:"nervix_found"`
	}](ctx, s.client, "SELECT true AS nervix_found FROM "+s.quotedTable()+" FINAL LIMIT 1")
	if err != nil || len(rows) > 0 {
		return len(rows) > 0, s.failure(err)
	}
	hidden, err := s.hasHiddenRows(ctx)
	return hidden, s.failure(err)
}

// hasHiddenRows reports whether a row policy keeps rows from the user. The catalog counts them anyway, along
// with old versions and deleted rows.
func (s *sink) hasHiddenRows(ctx context.Context) (bool, error) {
	stored, err := query[struct {
		Rows uint64 `json:",string"`
	}](ctx, s.client, "SELECT toString(total_rows) AS Rows FROM system.tables WHERE total_rows > 0 AND database = "+
		quoteText(s.database)+" AND name = "+quoteText(s.table))
	if err != nil || len(stored) == 0 {
		return false, err
	}
	hidden, err := query[struct {
		Found bool `json:"nervix_found"`
	}](ctx, s.client, fmt.Sprintf("SELECT true AS nervix_found FROM %s HAVING count() < %d "+
		"SETTINGS final = 0, apply_deleted_mask = 0", s.quotedTable(), stored[0].Rows))
	if isException(err, "UNKNOWN_SETTING", "SETTING_CONSTRAINT_VIOLATION") {
		return true, nil
	}
	return len(hidden) > 0, err
}

// Close implements sdk.Sink.
func (s *sink) Close() error { return nil }

func (s *sink) quotedTable() string { return quoteName(s.database) + "." + quoteName(s.table) }

func (s *sink) refreshPlan(ctx context.Context, mayCreate bool) (err error) {
	if s.plan == nil || s.planExpires.Left() <= 0 {
		s.plan, err = s.loadPlan(ctx, mayCreate)
		s.planExpires = osclock.After(planLifetime)
	}
	return err
}

// failure adds the server and table to err, which may be nil. Most errors leave the sink open, because
// its successor would not know the unconfirmed token.
func (s *sink) failure(err error) error {
	if err == nil {
		return nil
	}
	s.plan = nil
	err = fmt.Errorf("ClickHouse at %s, table %s: %w", s.client.endpoint.Host, s.quotedTable(), err)
	if needsReopen(err) {
		return sdk.Reopen(err)
	}
	return err
}

// Publish implements sdk.Sink.
func (s *sink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	err := s.refreshPlan(ctx, false)
	if err == nil && s.schema.Keyed() && s.version == 0 {
		err = s.readVersion(ctx)
	}
	if err == nil {
		err = s.write(ctx, p, a)
	}
	return s.failure(err)
}

// readVersion continues from the greatest stored version, which a node with a faster clock may have written.
func (s *sink) readVersion(ctx context.Context) error {
	rows, err := queryWith[struct {
		Version uint64 `json:"nervix_version,string"`
	}](ctx, s.client, "SELECT toString(greatest(max("+quoteName(s.plan.version.Name)+"), 1)) AS nervix_version FROM "+
		s.quotedTable()+" SETTINGS final = 0", s.plan.readSettings)
	for _, row := range rows {
		s.version = row.Version
	}
	return err
}

// write inserts or rejects a prefix of p, usually all of it in one request.
//
// If the server rejects a range because of some row, the range is halved until that row stands alone, and
// doubles again with each success. Ranges are answered in order, so an insert with an unknown outcome
// is always the start of the next attempt, which repeats it with the same rows and token.
func (s *sink) write(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	t := newAttempt(s, p)
	size, end := p.Len(), t.outcomes.End()
	if u := s.unconfirmed; u.payloads > 0 && u.firstPayload == p.ID(0) {
		size = u.payloads
	}
	deadline := osclock.After(searchTime)
	for from := 0; from < end && (from == 0 || deadline.Left() > 0); {
		to := min(from+size, end)
		id := insertID{p.ID(from), p.ID(to - 1), to - from, s.unconfirmed.token}
		if id != s.unconfirmed.insertID {
			id.token = rand.Text()
			s.unconfirmed = unconfirmedInsert{insertID: id}
		}
		err := t.deliver(ctx, from, to)
		if isRowError(err) && !t.acceptsEmpty {
			// No row is rejected for an error that the table raises anyway.
			if err := t.insertNothing(ctx); err != nil {
				return err
			}
			t.acceptsEmpty = true
		}
		switch {
		case err == nil:
			size = min(2*size, end)
		case !isRowError(err):
			return err
		case to-from > 1:
			s.doubt = cmp.Or(s.doubt, s.splitDoubt(err))
			size = (to - from) / 2
			continue
		default:
			t.outcomes.Reject(from, err.Error())
		}
		s.unconfirmed = unconfirmedInsert{}
		t.answer(from, to, a)
		from = to
	}
	t.recycle()
	return nil
}

// answer reports the payloads [from, to). The first that was written carries the doubt, if there is one.
func (t *attempt) answer(from, to int, a *sdk.Answers) {
	for row := from; row < to && t.doubt != ""; row++ {
		if t.outcomes.Omitted(row) {
			continue
		}
		t.outcomes.Answer(from, row, a)
		a.Rejected(t.payloads.ID(row), t.payloads.ID(row), descriptor.Doubtful+t.doubt)
		from, t.doubt = row+1, ""
	}
	t.outcomes.Answer(from, to, a)
}
