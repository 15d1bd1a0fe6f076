// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The changes of different keys arrive in any order, so a row can claim a unique value that another row
// gives up only later, or in exchange. The sink cannot wait for that change, which the host may send only
// after this one is acknowledged. Nor can it delete the other row, which may be valid. Instead:
//
//  1. If a chunk violates a unique index, the old rows of its keys are deleted. That breaks every cycle.
//  2. Its new rows are inserted. Those that still conflict go to the table nervix_pending.
//  3. Each transaction ends by moving the pending rows that now fit.
//
// A key's latest row is thus in exactly one of the two tables, and none stays pending once the view
// satisfies the index. The host is told which rows wait, so that it shows and retries them. Tables
// whose rows must not be deleted use writeJointly instead.

// pendingLogInterval separates the warnings about pending rows.
const pendingLogInterval = time.Minute

// pendingPlan has the statements for the pending rows of one target table.
type pendingPlan struct {
	// table is quoted, and rows is the FROM and WHERE clause of the target's rows in it.
	table, rows string
	// lockSQL returns whether the table is available. Its lock makes parallel emitters take turns, so that
	// each sees the pending rows of the others.
	lockSQL string
	// insertSQL and storeSQL take the arrays of all columns, and discardSQL and findSQL those of the
	// key. findSQL returns the positions of the keys that are pending.
	insertSQL, storeSQL, discardSQL, findSQL string
	retrySQL                                 string
}

// quoteText returns a string literal, whatever standard_conforming_strings is.
func quoteText(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, `'`, `''`).Replace(text) + "'"
}

// planPending builds the statements. A pending row is a JSON object with the text of each column.
func (t *target) planPending(p *plan) *pendingPlan {
	casts, from := unnest(p.columns)
	var names, texts, stored, isWritten, isMoved, isChanged []string
	var key []column
	for i, c := range p.columns {
		names = append(names, quoteText(c.name))
		texts = append(texts, casts[i]+"::text")
		stored = append(stored, "(p.columns->>"+names[i]+")::"+c.typ.name)
		if slices.Contains(p.viewKey, i) {
			key = append(key, c)
			isWritten = append(isWritten, c.sameKey("t."+quote(c.name), "v."+casts[i]))
			isMoved = append(isMoved, c.sameKey("t."+quote(c.name), stored[i]))
		}
	}
	keyCasts, keyFrom := unnestNumbered(key)
	for n, i := range p.viewKey {
		isChanged = append(isChanged, key[n].sameKey(stored[i], "v."+keyCasts[n]))
	}
	exists := func(from string, conditions []string) string {
		return "EXISTS (SELECT FROM " + from + " WHERE " + strings.Join(conditions, " AND ") + ")"
	}
	insert := func(values []string, from string) string {
		return t.insert("SELECT "+strings.Join(values, ", ")+from) + " ON CONFLICT DO NOTHING"
	}
	id := quoteText(t.table) + "::regclass"
	rows := " FROM " + t.pendingTable + " p WHERE p.target = " + id
	return &pendingPlan{
		table: t.pendingTable,
		rows:  rows,
		lockSQL: fmt.Sprintf("SELECT pg_catalog.pg_advisory_xact_lock(%d, %s::oid::int); "+
			"SELECT pg_catalog.has_table_privilege(pg_catalog.to_regclass(%s), 'SELECT')",
			lockKey("pending rows")>>32, id, quoteText(t.pendingTable)),
		insertSQL: insert(casts, " FROM "+from),
		storeSQL: fmt.Sprintf("INSERT INTO %s SELECT %s, pg_catalog.jsonb_object(ARRAY[%s], ARRAY[%s]) FROM %s WHERE NOT %s",
			t.pendingTable, id, strings.Join(names, ", "), strings.Join(texts, ", "), from, exists(t.table+" t", isWritten)),
		discardSQL: "DELETE" + rows + " AND " + exists(keyFrom, isChanged),
		findSQL: "SELECT v.n FROM " + keyFrom + " WHERE EXISTS (SELECT" + rows + " AND " +
			strings.Join(isChanged, " AND ") + ")",
		retrySQL: insert(stored, rows) + "; DELETE" + rows + " AND " + exists(t.table+" t", isMoved),
	}
}

// queryValue returns the first value of the last of some statements, which must yield a row.
func (t *transaction) queryValue(ctx context.Context, sql string) (string, error) {
	results, err := t.conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return "", err
	}
	return string(results[len(results)-1].Rows[0][0]), nil
}

// lockPending takes the lock for the rest of the transaction, and sets t.hasPending.
func (t *transaction) lockPending(ctx context.Context) error {
	p := t.plan.pending
	if p == nil {
		return nil
	}
	available, err := t.queryValue(ctx, p.lockSQL)
	if available != "t" {
		return err
	}
	found, err := t.queryValue(ctx, "SELECT EXISTS (SELECT"+p.rows+")")
	t.hasPending = found == "t"
	return err
}

// discardPending removes the pending rows that newer changes replace.
func (t *transaction) discardPending(ctx context.Context, rows []int32) error {
	if !t.hasPending {
		return nil
	}
	return t.conn.ExecParams(ctx, t.plan.pending.discardSQL, t.keyArrays(rows), nil, allBinary, nil).Read().Err
}

// needsReinsert reports whether reinsertChunk resolves the error of a chunk.
func (t *transaction) needsReinsert(err error, rows []int32) bool {
	code := sqlState(err)
	return t.careful && t.plan.reinserts && !t.plan.security.Active &&
		(code == duplicateKey || code == exclusionViolation) && !t.hasNullKey(rows...)
}

// reinsertChunk rolls back a failed chunk, and applies it by steps 1 and 2.
func (t *transaction) reinsertChunk(ctx context.Context, rows []int32) error {
	if err := t.exec(ctx, "ROLLBACK TO chunk"); err != nil {
		return err
	}
	if err := t.discardPending(ctx, rows); err != nil {
		return err
	}
	deleted := t.conn.ExecParams(ctx, t.plan.deleteSQL, t.keyArrays(rows), nil, allBinary, nil).Read()
	if deleted.Err != nil {
		return deleted.Err
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(row int32) bool { return t.deleted(int(row)) })
	arrays := t.writer.arrays(rows)
	inserted := t.conn.ExecParams(ctx, t.plan.pending.insertSQL, arrays, nil, allBinary, nil).Read()
	if inserted.Err != nil || inserted.CommandTag.RowsAffected() == int64(len(rows)) {
		return inserted.Err
	}
	return t.storePending(ctx, arrays)
}

// storePending adds the rows whose keys the target lacks to the pending table, which it creates if
// necessary. Its errors are never those of a row, so the emitter retries.
func (t *transaction) storePending(ctx context.Context, arrays [][]byte) error {
	p := t.plan.pending
	// Without a replica identity, a publication for all tables would forbid deletes.
	create := fmt.Sprintf("CREATE TABLE %s (target regclass NOT NULL, columns jsonb NOT NULL, "+
		"id bigint GENERATED ALWAYS AS IDENTITY, PRIMARY KEY (target, id))", p.table)
	// The session's own settings may round floats, or print ambiguous time zones.
	const exactText = "SET LOCAL extra_float_digits = 3; SET LOCAL DateStyle = ISO; "
	available, err := t.queryValue(ctx, exactText+p.lockSQL)
	if err == nil && available != "t" {
		err = t.exec(ctx, create)
		if err == nil { // it holds rows of tables that may have fewer readers than the default
			err = t.makePrivate(ctx, p.table)
		}
	}
	if err == nil {
		err = t.conn.ExecParams(ctx, p.storeSQL, arrays, nil, allBinary, nil).Read().Err
	}
	if err != nil {
		return fmt.Errorf("cannot store rows that wait for a unique value of %s: %s; run %s, "+
			"and grant SELECT, INSERT and DELETE on it", t.target.table, cause(err), create)
	}
	t.hasPending, t.storedPending = true, true
	return nil
}

// reportPending rejects those of the written rows that are still pending, with descriptor.Deferred.
func (t *transaction) reportPending(ctx context.Context, rows []int32) error {
	rows = slices.DeleteFunc(slices.Clone(rows), func(row int32) bool {
		return t.rejected[int(row)] != "" || t.deleted(int(row))
	})
	found := t.conn.ExecParams(ctx, t.plan.pending.findSQL, t.keyArrays(rows), nil, allBinary, nil).Read()
	for _, position := range found.Rows {
		n, _ := strconv.Atoi(string(position[0]))
		t.reject(int(rows[n-1]), descriptor.Deferred)
	}
	return found.Err
}

// retryPending is step 3. It warns if rows stay pending.
func (t *transaction) retryPending(ctx context.Context) error {
	if !t.hasPending {
		return nil
	}
	p := t.plan.pending
	// A row that violates a newer constraint must not stop the others. The host retries each by itself.
	if _, err := t.try(ctx, func() error { return t.exec(ctx, p.retrySQL) }); err != nil {
		return err
	}
	count, err := t.queryValue(ctx, "SELECT count(*)"+p.rows)
	if err != nil {
		return err
	}
	rows, _ := strconv.Atoi(count)
	switch {
	case rows == 0 && t.warnedOfPending:
		t.warnedOfPending = false
		t.log.Info("all pending rows are written", "table", t.target.table)
	case rows > 0 && (!t.warnedOfPending || t.nextPendingWarning.Left() <= 0):
		t.warnedOfPending, t.nextPendingWarning = true, osclock.After(pendingLogInterval)
		t.log.Warn("rows wait in nervix_pending until other rows give up their unique values; "+
			"if they stay, the source has duplicates", "table", t.target.table, "rows", rows)
	}
	return nil
}
