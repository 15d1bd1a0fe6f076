// SPDX-License-Identifier: Apache-2.0

package write

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
)

// firstProvisionalID exceeds the hidden keys that the log assigns.
const firstProvisionalID = 1 << 62

// maxReturnedBytes limits the result of RETURNING, which is kept until the statement has succeeded.
const maxReturnedBytes = 256 << 20

// maxWidenedBytes bounds the fixed-width values of a batch of whole rows.
const maxWidenedBytes = 8 << 20

// execution is one evaluation of a statement on its table.
//
// All its queries read the table as it was before the statement, because the changes go to layers of
// its own. As in standard SQL, keys need to be unique only at the end, so SET id = id + 1 works.
type execution struct {
	*Statement
	ctx context.Context
	// transaction provides the sequences, and committed lacks its writes.
	transaction *Transaction
	committed   query.Snapshot
	// snapshot includes the earlier writes of the transaction. epoch is that of the table.
	snapshot  query.Snapshot
	epoch     epoch.Number
	arguments query.Arguments
	drawn     func(sequence string, last int64)
	table     *table
	lines     rowLocator // nil except for COPY
	// These fields continue those of the Transaction.
	file         *spillFile
	earlier      buffer
	earlierBytes int
	earlierRows  int64
	newRows      int64
	large        largeRows

	// removed has the deleted keys, and written the new rows, which may take such a key.
	removed, written *layer
	// displaced has the keys of rows whose UNIQUE values other rows have taken.
	displaced *layer
	// moved has the updated rows whose key has changed, until placeMoved writes them.
	moved rowList
	// returned has the affected rows if there is RETURNING.
	returned rowList
	affected int64
	// overwritten is what the statement adds to that field of its buffer.
	overwritten int64
	// returnedLimit is the greatest size in bytes of the result of RETURNING.
	returnedLimit int
	// padding is by how much the recorded rows fall short of table.leastRowBytes.
	padding int
	// longestRow is the greatest size in bytes of a recorded row.
	longestRow int
	// viewsByColumn caches the results of countViewsWith.
	viewsByColumn map[int]int
}

// run evaluates the statement. input is set for COPY.
func (x *execution) run(input *batchList) (result query.Result, err error) {
	if input != nil {
		x.lines = input.lines
	}
	switch {
	case x.values != nil:
		err = x.insertValues()
	case x.command == updateCommand:
		err = x.query(x.source, nil, x.update)
	case x.command == deleteCommand:
		err = x.query(x.source, nil, x.delete)
	case x.command == restoreCommand:
		err = x.restore()
	case x.command == insertCommand:
		err = x.query(x.source, nil, x.insert)
	case x.source == nil:
		err = each(x.ctx, input.project(nil), x.insert)
	default:
		err = x.query(x.source, &inputRelation{fields: input.rest.fields, open: input.project}, x.insert)
	}
	if err == nil {
		moved := x.moved
		x.moved = rowList{}
		err = each(x.ctx, moved.reader(), x.placeMoved)
	}
	if err == nil {
		err = x.checkDisplaced()
	}
	if err == nil && x.returning != nil {
		result.Rows, err = x.evaluateReturning()
	}
	if err != nil {
		return query.Result{}, err
	}
	result.Command, result.Affected = x.command, x.affected
	return result, nil
}

// query visits the result of a plan. input has the rows of inputName, if the plan reads that.
func (x *execution) query(plan *exec.Plan, input *inputRelation, visit visitor) error {
	rows, err := plan.Run(inputSnapshot{x.snapshot, input}, x.arguments)
	if err != nil {
		return err
	}
	return each(x.ctx, rows, visit)
}

// size returns the bytes of the transaction with the changes so far.
func (x *execution) size() int {
	return x.earlierBytes + x.removed.size() + x.written.size() + x.moved.size() + x.padding
}

// checkLimits must follow each batch of changes. It may wait for memory, and also reports a failure of the
// spill file.
func (x *execution) checkLimits() error {
	err := x.file.grow(x.ctx, x.size(),
		&x.written.blockList, &x.removed.blockList, &x.displaced.blockList, &x.moved.blockList, &x.returned.blockList)
	return cmp.Or(err, checkRowCount(x.earlierRows+x.affected),
		checkRowSize("a row", x.longestRow), x.large.check(x.file.session), checkReturned(x.returned.size(), maxReturnedBytes))
}

// inSlices calls a visitor with so few rows at a time that widen can allocate their nulls.
func (x *execution) inSlices(visit visitor, columns []arrow.Array, n int) error {
	if err := checkRowSize("a row", x.table.leastRowBytes); err != nil {
		return err
	}
	limit := 1 + maxWidenedBytes/x.table.leastRowBytes
	if n <= limit {
		return visit(columns, n)
	}
	record := newRecord(columns, n)
	for start := 0; start < n; start += limit {
		end := min(start+limit, n)
		if err := visit(record.NewSlice(int64(start), int64(end)).Columns(), end-start); err != nil {
			return err
		}
	}
	return nil
}

// touched reports whether the statement has changed the row of a key.
func (x *execution) touched(key []byte) bool { return x.written.has(key) || x.removed.has(key) }

// record adds a change. If the transaction has changed the key before, the conflict check must still
// start from that read, and a row that the log has not numbered yet stays new. first reports that
// the transaction has not.
func (x *execution) record(op writelog.Op, key, row []byte) (first bool) {
	c := writelog.Change{Op: op, Read: x.epoch, Key: key, Row: row}
	x.padding += max(0, x.table.leastRowBytes-len(row))
	x.longestRow = max(x.longestRow, len(row))
	if len(row) > largeRowBytes && op != writelog.Delete {
		x.addLargeRow(row)
	}
	earlier, ok := x.earlier.get(key)
	if ok {
		c.Read = earlier.Read
	}
	switch {
	case earlier.Op != writelog.PutNew:
	case c.Deletes():
		c.Op = writelog.DeleteNew
	default:
		c.Op = writelog.PutNew
	}
	if c.Deletes() {
		x.removed.add(c)
	} else {
		x.written.add(c)
	}
	return !ok
}

// overwrite is record for a key that has a row.
func (x *execution) overwrite(op writelog.Op, key, row []byte) {
	first := x.record(op, key, row)
	if (first || x.earlier.locked) && !x.onlyLocks {
		x.overwritten++
	}
}

// count notes an affected row.
func (x *execution) count(row []byte) {
	x.affected++
	if x.returning != nil {
		x.returned.add(row)
	}
}

// widen returns all columns of the table, given some. The others are null.
func (x *execution) widen(given []arrow.Array, columns []int, n int) []arrow.Array {
	all := make([]arrow.Array, len(x.table.fields))
	for i, column := range columns {
		all[column] = given[i]
	}
	for i, f := range x.table.fields {
		if all[i] == nil {
			all[i] = nulls(f.Type, n)
		}
	}
	return all
}

// checkNulls enforces NOT NULL, except on some columns.
func (x *execution) checkNulls(columns []arrow.Array, except []int) error {
	for i, f := range x.table.fields {
		if !f.Optional && columns[i].NullN() > 0 && !slices.Contains(except, i) {
			return query.NewError(fault.WriteNull,
				"the column `"+f.External()+"` of "+x.table.String()+" cannot be null", "give it a value in every row")
		}
	}
	return nil
}

// completeRows computes the generated columns of new rows, and enforces NOT NULL and CHECK.
func (x *execution) completeRows(columns []arrow.Array) error {
	if err := x.fillGenerated(columns); err != nil {
		return err
	}
	if err := x.checkNulls(columns, nil); err != nil {
		return err
	}
	if err := checkTypes(columns, x.table.fields); err != nil {
		return err
	}
	return x.enforceChecks(columns)
}

// updatedRows is a batch of the source of an UPDATE.
type updatedRows struct {
	// oldKeyColumns are the columns of oldKeys. deletions encodes them as rows, and is nil until needed.
	oldKeyColumns                     []arrow.Array
	oldKeys, newKeys, rows, deletions *encoder
	uniques                           []uniqueValues
}

func (x *execution) newUpdatedRows(columns []arrow.Array) (*updatedRows, error) {
	old := columns[:len(x.table.key)]
	updated, err := convertArrays(columns[len(old):], x.table.fields)
	if err != nil {
		return nil, err
	}
	if err := x.completeRows(updated); err != nil {
		return nil, err
	}
	uniques, err := x.lookUpUniques(updated)
	return &updatedRows{
		oldKeyColumns: old, oldKeys: newEncoder(old), uniques: uniques,
		newKeys: newEncoder(pick(updated, x.table.key)), rows: newEncoder(updated),
	}, err
}

// update applies a batch of an UPDATE. If FROM matches a row several times, the first match counts.
func (x *execution) update(columns []arrow.Array, n int) error {
	u, err := x.newUpdatedRows(columns)
	if err != nil {
		return err
	}
	for i := range n {
		if x.touched(u.oldKeys.key(i)) {
			continue
		}
		if err := x.replace(u, i); err != nil {
			return err
		}
	}
	return x.checkLimits()
}

// replace applies one updated row.
func (x *execution) replace(u *updatedRows, i int) error {
	key, row := u.oldKeys.key(i), u.rows.row(i)
	x.count(row)
	if bytes.Equal(key, u.newKeys.key(i)) {
		x.overwrite(writelog.Put, key, row)
		return x.claimValues(u.uniques, i)
	}
	if u.deletions == nil {
		u.deletions = newEncoder(x.widen(u.oldKeyColumns, x.table.key, u.oldKeyColumns[0].Len()))
	}
	x.overwrite(writelog.Delete, key, u.deletions.row(i))
	x.moved.add(row)
	return x.claimValues(u.uniques, i)
}

// placeMoved writes updated rows under their new keys, which must be free by now.
func (x *execution) placeMoved(columns []arrow.Array, n int) error {
	found, err := x.lookUp(columns, n, nil)
	if err != nil {
		return err
	}
	keys, rows := newEncoder(pick(columns, x.table.key)), newEncoder(columns)
	for i := range n {
		key := keys.key(i)
		if x.written.has(key) || found.ofRow(i).stored && !x.removed.has(key) {
			return x.errDuplicate(columns, i)
		}
		x.record(writelog.Put, key, rows.row(i))
	}
	return x.checkLimits()
}

// delete applies a batch of a DELETE.
func (x *execution) delete(columns []arrow.Array, n int) error {
	return x.inSlices(x.deleteSlice, columns, n)
}

func (x *execution) deleteSlice(columns []arrow.Array, n int) error {
	keyColumns := columns[:len(x.table.key)]
	widened := x.widen(keyColumns, x.table.key, n)
	keys, deletions, rows := newEncoder(keyColumns), newEncoder(widened), newEncoder(columns[len(keyColumns):])
	for i := range n {
		if key := keys.key(i); !x.removed.has(key) {
			x.overwrite(writelog.Delete, key, deletions.row(i))
			x.count(rows.row(i))
		}
	}
	return cmp.Or(checkTypes(widened, x.table.fields), x.checkLimits())
}

// evaluateReturning computes the whole result, because an error in it must fail the statement.
func (x *execution) evaluateReturning() (query.Rows, error) {
	result := newBatchList(x.ctx, x.returning.Schema().Fields(), x.file.spillBytes)
	size := 0
	err := x.query(x.returning, x.returned.relation(), func(columns []arrow.Array, n int) error {
		size += int(batch.Piece{Record: newRecord(columns, n)}.Bytes())
		if err := checkReturned(size, x.returnedLimit); err != nil {
			return err
		}
		return result.add(x.ctx, columns, n)
	})
	if err != nil {
		result.release()
		return nil, err
	}
	return &returnedRows{Rows: result.project(nil), list: result}, nil
}
