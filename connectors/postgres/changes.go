// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// The rows of an updating view are upserted or deleted by the conflict columns. The host has at most one
// change of a key in flight, so the order within an attempt does not matter.

// planDeletes sets the fields of p that concern an updating view.
func (t *target) planDeletes(p *plan) {
	var key []column
	for i, c := range p.columns {
		if slices.Contains(t.keyNames, c.name) {
			p.viewKey, key = append(p.viewKey, i), append(key, c)
		}
	}
	p.deleteSQL = "DELETE FROM " + t.table
	if len(key) == 0 {
		return
	}
	conditions, from := unnest(key)
	for i, c := range key {
		conditions[i] = c.sameKey("t."+quote(c.name), "v."+conditions[i])
	}
	p.deleteSQL += " AS t USING " + from + " WHERE " + strings.Join(conditions, " AND ")
	p.findSQL = "SELECT FROM " + t.table + " AS t, " + from + " WHERE " + strings.Join(conditions, " AND ")
}

// deleted reports whether a row is a delete of an updating view.
func (t *transaction) deleted(row int) bool {
	return t.target.updating && t.payloads.Value(len(t.target.values)).(*array.Boolean).Value(row)
}

// validateValue rejects the rows whose value i cannot be sent. A delete sends only its key, and is
// skipped if the table cannot have that key.
func (t *transaction) validateValue(i int) {
	c, values, inKey := t.plan.columns[i], t.payloads.Value(i), slices.Contains(t.plan.viewKey, i)
	invalid := func(row int, reason string) {
		switch {
		case c.nullsInvalid && !t.deleted(row):
			if t.nulled == nil {
				t.nulled = map[int]string{}
			}
			t.nulled[row] = descriptor.Nulled + reason
		case !t.deleted(row):
			t.reject(row, reason)
		case inKey && t.skipped == nil:
			t.skipped = map[int]bool{row: true}
		case inKey:
			t.skipped[row] = true
		}
	}
	c.validate(values, invalid)
	switch {
	case inKey:
		t.validateKey(i, invalid)
	case t.target.updating && t.target.createsTable: // the source's column may have become wider
		t.rejectCutTexts(i)
	}
}

// writeChunk inserts rows, or applies them if they are changes.
func (t *transaction) writeChunk(ctx context.Context, rows []int32) (err error) {
	if err := t.discardPending(ctx, rows); err != nil {
		return err
	}
	rows, err = t.writeNullKeys(ctx, rows)
	switch {
	case err != nil, !t.target.updating:
	case len(t.plan.viewKey) == 0:
		rows, err = t.deleteOnlyRow(ctx, rows)
	default:
		rows, err = t.deleteByKey(ctx, rows)
	}
	if err != nil || len(rows) == 0 {
		return err
	}
	if loaded, err := t.bulkLoad(ctx, rows); loaded || err != nil {
		return err
	}
	err = t.writer.write(ctx, t.conn, rows, t.target.keys)
	if err != nil || !t.plan.comparesSpellings {
		return err
	}
	return t.storeSkipped(ctx, rows)
}

// deleteByKey applies the deletes among rows, and returns the others.
func (t *transaction) deleteByKey(ctx context.Context, rows []int32) (upserts []int32, _ error) {
	var deletes []int32
	for _, row := range rows {
		if t.deleted(int(row)) {
			deletes = append(deletes, row)
		} else {
			upserts = append(upserts, row)
		}
	}
	if len(deletes) == 0 {
		return upserts, nil
	}
	keys := t.keyArrays(deletes)
	if err := t.doubtDeletes(ctx, deletes, t.plan.findSQL, keys); err != nil {
		return nil, err
	}
	return upserts, t.execWithoutCascade(ctx, func(statements *pgconn.Batch) {
		statements.ExecParams(t.plan.deleteSQL, keys, nil, allBinary, nil)
		if t.plan.security.verifiesDeletes() {
			statements.ExecParams(t.plan.findSQL, keys, nil, allBinary, nil)
		}
	})
}

// keyArrays returns the parameters of deleteSQL and findSQL.
func (t *transaction) keyArrays(rows []int32) (keys [][]byte) {
	arrays := t.writer.arrays(rows)
	for _, i := range t.plan.viewKey {
		keys = append(keys, arrays[i])
	}
	return keys
}

// deleteOnlyRow empties the table of a view with the empty key, and returns the row to insert, if any is
// left. It refuses a table with several rows, which cannot all be the view's.
func (t *transaction) deleteOnlyRow(ctx context.Context, rows []int32) ([]int32, error) {
	found := t.conn.ExecParams(ctx, "SELECT FROM "+t.target.table+" LIMIT 2", nil, nil, nil, nil).Read()
	if found.Err != nil {
		return nil, found.Err
	}
	if found.CommandTag.RowsAffected() > 1 {
		return nil, fmt.Errorf("the view has one row, but the table %s has several; use an empty table, "+
			"or add a constant column to VALUES and name it in ON CONFLICT", t.target.table)
	}
	rows = rows[len(rows)-1:]
	if t.deleted(int(rows[0])) || found.CommandTag.RowsAffected() > 0 { // the first row replaces none
		if err := t.doubtDeletes(ctx, rows, "SELECT FROM "+t.target.table, nil); err != nil {
			return nil, err
		}
	}
	deleted := t.conn.ExecParams(ctx, t.plan.deleteSQL, nil, nil, nil, nil).Read()
	switch {
	case deleted.Err != nil:
		return nil, deleted.Err
	case t.plan.security.verifiesDeletes() && deleted.CommandTag.RowsAffected() < found.CommandTag.RowsAffected():
		return nil, errRowSecurity
	case t.deleted(int(rows[0])):
		return nil, nil
	case t.plan.security.HidesRows:
		return nil, t.conn.ExecParams(ctx, t.plan.sql+t.plan.returning(), t.writer.arrays(rows), nil, allBinary, nil).Read().Err
	}
	return rows, nil
}
