// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

// Some changes of an updating view succeed only in a certain order, or only together: rows pass on or
// exchange unique values, or refer to each other. After the first failure of an attempt, the sink asks
// the server which of its changes depend on each other. It writes each such group atomically, by the
// first of these methods that works:
//
//  1. In the order of the dependencies, in one statement, with deferrable constraints deferred.
//  2. Likewise, after one row of each cycle has been updated to a temporary value.
//  3. By deleting and inserting the rows in one statement, if no trigger or foreign key reacts to that.
//
// The other changes are written or rejected one by one. The host retries rejected changes together, so
// the parts of a group meet even if they first arrive in different attempts.

// jointTime bounds the search for the groups that can be written.
const jointTime = 2 * time.Second

// try runs f under a savepoint, and reports whether it has succeeded. An error of the server only rolls
// f back. The changes then take the ordinary path, which reports their errors.
func (t *transaction) try(ctx context.Context, f func() error) (ok bool, _ error) {
	if err := t.exec(ctx, "SAVEPOINT trial"); err != nil {
		return false, err
	}
	err := f()
	switch {
	case err == nil:
		return true, t.exec(ctx, "RELEASE trial")
	case sqlState(err) != "":
		return false, t.exec(ctx, "ROLLBACK TO trial; RELEASE trial")
	}
	return false, err
}

// writeJointly writes the groups among rows, and adds their rows to t.writtenJointly. It must run at the
// savepoint "chunk", which it advances.
func (t *transaction) writeJointly(ctx context.Context, rows []int32) (err error) {
	if t.plan.joint == nil {
		t.plan.joint, err = t.target.planJoint(ctx, t.conn, t.plan)
	}
	j := t.plan.joint
	if err != nil || len(j.Indexes)+len(j.SelfReferences) == 0 || len(rows) < 2 {
		return err
	}
	j.nullKeys = t.hasNullKey(rows...)
	var dependencies []dependency
	ok, err := t.try(ctx, func() (err error) {
		dependencies, err = t.dependencies(ctx, rows)
		return err
	})
	if err != nil {
		return err
	}
	t.dependenciesUnknown = !ok

	// All upserts of a group go into one statement, at whose end foreign keys are checked.
	together := *t.plan
	together.single, together.defers = false, false
	t.writer.plan = &together
	defer func() { t.writer.plan = t.plan }()
	if err := t.writeGroups(ctx, groupChanges(dependencies), osclock.After(jointTime)); err != nil {
		return err
	}
	if err := t.writeGroups(ctx, t.successorGroups(dependencies), osclock.After(jointTime)); err != nil {
		return err
	}
	return t.exec(ctx, "RELEASE chunk; SAVEPOINT chunk")
}

func (t *transaction) dependencies(ctx context.Context, rows []int32) (all []dependency, _ error) {
	result := t.conn.ExecParams(ctx, t.plan.joint.dependenciesSQL(), t.writer.arrays(rows), nil, allBinary, nil)
	for result.NextRow() {
		number := func(column int) int {
			n, _ := strconv.Atoi(string(result.Values()[column]))
			return n
		}
		d := dependency{row: rows[number(0)-1], on: noChange, cause: number(2)}
		if n := number(1); n > 0 {
			d.on = rows[n-1]
		}
		if d.row != d.on && t.deleted(int(d.row)) == (d.cause == hasChild) {
			all = append(all, d)
		}
	}
	_, err := result.Close()
	return all, err
}

// writeGroups writes all groups at once, and bisects them if that fails.
func (t *transaction) writeGroups(ctx context.Context, groups []changeGroup, deadline osclock.Deadline) error {
	if len(groups) == 0 || deadline.Left() <= 0 {
		return nil
	}
	var all changeGroup
	for _, g := range groups {
		all.rows = append(all.rows, g.rows...)
		all.cycles = append(all.cycles, g.cycles...)
	}
	ok, err := t.writeGroup(ctx, all)
	if ok || err != nil || len(groups) == 1 {
		return err
	}
	half := len(groups) / 2
	if err := t.writeGroups(ctx, groups[:half], deadline); err != nil {
		return err
	}
	return t.writeGroups(ctx, groups[half:], deadline)
}

// writeGroup tries the three methods, and reports whether one has worked.
func (t *transaction) writeGroup(ctx context.Context, g changeGroup) (ok bool, err error) {
	preparations := []func() error{func() error { return nil }}
	if len(g.cycles) > 0 {
		// A temporary value may not free the entry of an expression, or be one that the group needs.
		preparations = append(preparations,
			func() error { return t.breakCycles(ctx, g.cycles, false) },
			func() error { return t.breakCycles(ctx, g.cycles, true) })
	}
	if len(g.cycles) > 0 && t.plan.joint.Replaceable {
		preparations = append(preparations, func() error { return t.replaceRows(ctx, g.rows) })
	}
	for i := 0; i < len(preparations) && !ok && err == nil; i++ {
		ok, err = t.try(ctx, func() error { return t.writeDeferred(ctx, g.rows, preparations[i]) })
	}
	if !ok {
		return false, err
	}
	if t.writtenJointly == nil {
		t.writtenJointly = make(map[int32]bool, len(g.rows))
	}
	for _, row := range g.rows {
		t.writtenJointly[row] = true
		delete(t.rejected, int(row))
	}
	return true, err
}

// writeDeferred calls prepare and writes rows in order. Deferrable constraints are checked at the end.
func (t *transaction) writeDeferred(ctx context.Context, rows []int32, prepare func() error) error {
	if err := t.exec(ctx, "SET CONSTRAINTS ALL DEFERRED"); err != nil {
		return err
	}
	if err := prepare(); err != nil {
		return err
	}
	size := len(rows)
	if t.hasNullKey(rows...) { // their statements keep no order
		size = 1
	}
	for chunk := range slices.Chunk(rows, size) {
		if err := t.writeChunk(ctx, chunk); err != nil {
			return err
		}
	}
	return t.exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE")
}

// breakCycles assigns temporary values to the rows that the dependencies wait for, as far as the table
// accepts any. reversed tries the alternatives in the opposite order.
func (t *transaction) breakCycles(ctx context.Context, cycles []dependency, reversed bool) error {
	holders := map[int][]int32{} // by index
	for _, d := range cycles {
		if d.cause >= 0 {
			holders[d.cause] = append(holders[d.cause], d.on)
		}
	}
	for _, index := range slices.Sorted(maps.Keys(holders)) {
		arrays := t.writer.arrays(holders[index])
		alternatives := t.plan.joint.releaseSQL(t.plan.joint.Indexes[index])
		if reversed {
			slices.Reverse(alternatives)
		}
		for _, sql := range alternatives {
			ok, err := t.try(ctx, func() error { return t.conn.ExecParams(ctx, sql, arrays, nil, allBinary, nil).Read().Err })
			if err != nil {
				return err
			}
			if ok {
				break
			}
		}
	}
	return nil
}

// replaceRows applies the changes of the rows that exist by method 3.
func (t *transaction) replaceRows(ctx context.Context, rows []int32) error {
	upserts, err := t.deleteByKey(ctx, rows)
	if err != nil || len(upserts) == 0 {
		return err
	}
	return t.conn.ExecParams(ctx, t.plan.joint.replaceSQL(), t.writer.arrays(upserts), nil, allBinary, nil).Read().Err
}
