// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// A key of a view can contain nulls, as the group of GROUP BY can. ON CONFLICT finds such a row only
// under NULLS NOT DISTINCT, so it is updated, and inserted if it is missing. The emitter's advisory lock
// keeps other writers of the key out. IS NOT DISTINCT FROM would use no index, so each combination of
// null columns has its own statements.

// hasNullKey reports whether the key of any of the rows contains a null.
func (t *transaction) hasNullKey(rows ...int32) bool {
	for _, i := range t.plan.viewKey {
		f := &t.writer.fields[i]
		if f.valid != nil && slices.ContainsFunc(rows, func(row int32) bool { return f.null(int(row)) }) {
			return true
		}
	}
	return false
}

// writeNullKeys applies the changes whose key contains a null, and returns the others.
func (t *transaction) writeNullKeys(ctx context.Context, rows []int32) (others []int32, _ error) {
	if !t.hasNullKey(rows...) {
		return rows, nil
	}

	// Group the changes by their operation and their null key columns.
	groups := map[string][]int32{}
	for _, row := range rows {
		if !t.hasNullKey(row) {
			others = append(others, row)
			continue
		}
		shape := []byte("upsert") // sorts after the deletes
		if t.deleted(int(row)) {
			shape = []byte("delete")
		}
		for _, i := range t.plan.viewKey {
			if t.writer.fields[i].null(int(row)) {
				shape = append(shape, quote(t.plan.columns[i].name)...)
			}
		}
		groups[string(shape)] = append(groups[string(shape)], row)
	}

	for _, group := range groups {
		if !t.plan.security.Active || !t.deleted(int(group[0])) {
			continue
		}
		m := t.matchNullKeys(group)
		if err := t.doubtDeletes(ctx, group, "SELECT "+m.storedRows(), m.arrays); err != nil {
			return nil, err
		}
	}

	// Send all groups in one round trip. Deletes go first, because they can free unique values.
	return others, t.execWithoutCascade(ctx, func(statements *pgconn.Batch) {
		if t.writer.plan.defers {
			statements.ExecParams("SET CONSTRAINTS ALL DEFERRED", nil, nil, nil, nil)
		}
		for _, shape := range slices.Sorted(maps.Keys(groups)) {
			t.queueNullKeys(statements, groups[shape])
		}
		if t.writer.plan.defers {
			statements.ExecParams("SET CONSTRAINTS ALL IMMEDIATE", nil, nil, nil, nil)
		}
	})
}

// nullKeyMatch has the parts of the statements for rows with the same operation and null key columns.
type nullKeyMatch struct {
	// table is the target as t, and from the changes as v. where pairs their rows.
	table, from, where string
	casts, assignments []string
	arrays             [][]byte
}

// storedRows returns the FROM and WHERE clause of the target's rows that have one of the keys.
func (m nullKeyMatch) storedRows() string { return "FROM " + m.table + ", " + m.from + m.where }

// matchNullKeys returns arrays that are valid until the writer is used again.
func (t *transaction) matchNullKeys(rows []int32) nullKeyMatch {
	first := int(rows[0])
	var sent []int // a delete sends only its key
	var columns []column
	var arrays [][]byte
	for i, array := range t.writer.arrays(rows) {
		if !t.deleted(first) || slices.Contains(t.plan.viewKey, i) {
			sent = append(sent, i)
			columns = append(columns, t.plan.columns[i])
			arrays = append(arrays, array)
		}
	}

	// The first row shows which key columns are null in all of them.
	casts, from := unnest(columns)
	var conditions, assignments []string
	for n, c := range columns {
		switch {
		case !slices.Contains(t.plan.viewKey, sent[n]):
			assignments = append(assignments, quote(c.name)+" = v."+casts[n])
		case t.writer.fields[sent[n]].null(first):
			conditions = append(conditions, "t."+quote(c.name)+" IS NULL")
		default:
			conditions = append(conditions, c.sameKey("t."+quote(c.name), "v."+casts[n]))
		}
	}
	return nullKeyMatch{
		table: t.target.table + " AS t", from: from, where: " WHERE " + strings.Join(conditions, " AND "),
		casts: casts, assignments: assignments, arrays: arrays,
	}
}

// queueNullKeys adds the statements for rows that have the same operation and null key columns.
func (t *transaction) queueNullKeys(statements *pgconn.Batch, rows []int32) {
	m := t.matchNullKeys(rows)
	queue := func(sql string) { statements.ExecParams(sql, m.arrays, nil, allBinary, nil) }
	if t.deleted(int(rows[0])) {
		queue("DELETE FROM " + m.table + " USING " + m.from + m.where)
		if t.plan.security.verifiesDeletes() {
			queue("SELECT " + m.storedRows())
		}
		return
	}

	// An upsert updates the rows that exist, and then inserts the others.
	if len(m.assignments) > 0 {
		if t.plan.security.Active {
			queue(unlockableSQL(m.storedRows()))
		}
		queue("UPDATE " + m.table + " SET " + strings.Join(m.assignments, ", ") + " FROM " + m.from + m.where)
	}
	missing := " WHERE NOT EXISTS (SELECT FROM " + m.table + m.where + ")"
	queue(t.target.insert("SELECT "+strings.Join(m.casts, ", ")+" FROM "+m.from+missing) + t.plan.returning())
}
