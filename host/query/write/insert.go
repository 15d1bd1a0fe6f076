// SPDX-License-Identifier: Apache-2.0

package write

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/operator/writelog"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
)

// insert writes rows that have the supplied columns.
func (x *execution) insert(supplied []arrow.Array, n int) error {
	return x.inSlices(x.insertSlice, supplied, n)
}

func (x *execution) insertSlice(supplied []arrow.Array, n int) (err error) {
	t, op := x.table, writelog.Put
	columns := x.widen(supplied, x.columns, n)
	if err := x.fillDefaults(columns); err != nil {
		return err
	}
	columns, err = convertArrays(columns, t.fields)
	if err != nil {
		return err
	}
	if t.HiddenKey {
		op = writelog.PutNew
		columns[t.key[0]] = x.provisionalIDs(n)
	}
	if err := x.completeRows(columns); err != nil {
		return err
	}
	found, err := x.findConflicts(columns, n)

	// The rows are taken in their order, which RETURNING keeps.
	keys, rows := newEncoder(pick(columns, t.key)), newEncoder(columns)
	for i := 0; i < n && err == nil; i++ {
		key := keys.key(i)
		match, touched := x.conflictOf(found, key, i)
		isNew := !touched && !match.stored
		switch {
		case isNew && x.rejectsDuplicateKey && (x.touched(key) || found.keys.ofRow(i).stored):
			err = x.errDuplicate(columns, i)
		case isNew:
			row := rows.row(i)
			x.record(op, key, row)
			err = x.claimValues(found.uniques, i)
			x.count(row)
		case x.skipsDuplicates:
		case x.upsert == nil:
			err = x.errDuplicate(columns, i)
		case touched:
			err = query.NewError(fault.QueryCardinality, "ON CONFLICT DO UPDATE would change a row twice",
				"insert each key only once in a statement")
		case match.proposed != int32(i): // the condition has rejected an earlier row with this key
			err = x.insert(take(supplied, []int32{int32(i)}), 1)
		case match.update != nil:
			err = x.replace(match.update, match.updateRow)
		}
	}
	return cmp.Or(err, x.checkLimits())
}

// conflicts is what the table has for a batch of new rows.
type conflicts struct {
	// keys is for their keys. holders is for the UNIQUE constraint of DO UPDATE, if it names one.
	keys, holders lookup
	uniques       []uniqueValues
}

func (x *execution) findConflicts(columns []arrow.Array, n int) (found conflicts, err error) {
	found.uniques, err = x.lookUpUniques(columns)
	upsertByKey := x.upsert
	if err == nil && x.upsert != nil && x.rejectsDuplicateKey {
		upsertByKey = nil
		found.holders, err = x.upsertHolders(found.uniques, columns)
	}
	if err == nil && !x.table.HiddenKey {
		found.keys, err = x.lookUp(columns, n, upsertByKey)
	}
	return found, err
}

// conflictOf returns the stored row to which ON CONFLICT would apply for a new row, and reports whether
// the statement itself has written such a row.
func (x *execution) conflictOf(found conflicts, key []byte, row int) (match keyMatch, touched bool) {
	stored, touched := x.arbitrate(found.uniques, row)
	if x.rejectsDuplicateKey {
		match = found.holders.ofRow(row)
		match.stored = stored
		return match, touched
	}
	match = found.keys.ofRow(row)
	match.stored = match.stored || stored
	return match, touched || x.touched(key)
}

func (x *execution) provisionalIDs(n int) arrow.Array {
	ids := array.NewInt64Builder(memory.DefaultAllocator)
	ids.Reserve(n)
	for range n {
		ids.Append(firstProvisionalID + x.newRows)
		x.newRows++
	}
	return ids.NewArray()
}

// lookup has what the table has for the keys of a batch. The zero value stands for keys that are all new.
type lookup struct {
	byKey map[string]*keyMatch
	byRow []*keyMatch
}

type keyMatch struct {
	// proposed is the first row of the batch with the key, and stored is set if the table has one too.
	proposed int32
	stored   bool
	// update and updateRow locate the result of DO UPDATE for the two. update is nil if there is none.
	update    *updatedRows
	updateRow int
}

// newLookup returns a lookup without stored rows for n keys, and the first row with each key.
func newLookup(keyColumns []arrow.Array, n int) (_ lookup, distinct []int32) {
	l := lookup{byKey: make(map[string]*keyMatch, n), byRow: make([]*keyMatch, n)}
	keys, matches := newEncoder(keyColumns), make([]keyMatch, n)
	distinct = make([]int32, 0, n)
	var text strings.Builder // holds the keys of the map, which saves an allocation for each
	for i := range n {
		key := keys.key(i)
		l.byRow[i] = l.byKey[string(key)]
		if l.byRow[i] != nil {
			continue
		}
		text.Write(key)
		matches[i].proposed = int32(i)
		l.byRow[i] = &matches[i]
		l.byKey[text.String()[text.Len()-len(key):]] = &matches[i]
		distinct = append(distinct, int32(i))
	}
	return l, distinct
}

func (l lookup) ofRow(row int) keyMatch {
	if l.byRow == nil {
		return keyMatch{}
	}
	return *l.byRow[row]
}

// lookUp finds the stored rows that have the keys of n whole rows. Unless upsert is nil, it also
// evaluates that for each pair.
func (x *execution) lookUp(columns []arrow.Array, n int, upsert *exec.Plan) (lookup, error) {
	t := x.table
	keyColumns := pick(columns, t.key)

	// Ascending keys are distinct, so they need a lookup only if the table has one of them.
	var found lookup
	distinctKeys := keyColumns
	if !keysAscend(keyColumns, n) {
		var distinct []int32
		found, distinct = newLookup(keyColumns, n)
		distinctKeys = take(keyColumns, distinct)
	}

	wanted := t.key
	if upsert != nil {
		wanted = t.all
	}
	scan := query.Scan{Relation: t.name(), Fields: t.fieldNames(wanted), Keys: distinctKeys}
	rows, err := x.snapshot.Scan(x.ctx, scan)
	if err != nil {
		return lookup{}, err
	}
	err = each(x.ctx, rows, func(stored []arrow.Array, n int) error {
		if found.byKey == nil {
			found, _ = newLookup(keyColumns, keyColumns[0].Len())
		}
		storedKeys := stored
		if upsert != nil {
			storedKeys = pick(stored, t.key)
		}
		keys, proposed := newEncoder(storedKeys), make([]int32, n)
		for i := range n {
			match := found.byKey[string(keys.key(i))]
			match.stored = true
			proposed[i] = match.proposed
		}
		if upsert == nil {
			return nil
		}
		return x.evaluateUpsert(slices.Concat(stored, take(columns, proposed)), found)
	})
	return found, err
}

// keysAscend reports whether each of n keys is greater than the one before.
func keysAscend(keyColumns []arrow.Array, n int) bool {
	keys := newEncoder(keyColumns)
	var previous []byte
	for i := range n {
		key := keys.key(i)
		if bytes.Compare(key, previous) <= 0 {
			return false
		}
		previous = append(previous[:0], key...)
	}
	return true
}

// evaluateUpsert adds to found the results of DO UPDATE for pairs of a stored and a proposed row.
func (x *execution) evaluateUpsert(pairs []arrow.Array, found lookup) error {
	input := &inputRelation{fields: x.upsertInput, open: func(columns []int) query.Rows {
		return rowsOf(newRecord(pick(pairs, columns), pairs[0].Len()))
	}}
	size := 0
	return x.query(x.upsert, input, func(columns []arrow.Array, n int) error {
		u, err := x.newUpdatedRows(columns)
		if err != nil {
			return err
		}
		for i := range n {
			match := found.byKey[string(u.oldKeys.key(i))]
			match.update, match.updateRow = u, i
			size += len(u.rows.row(i))
		}
		return checkRowSize("the result of DO UPDATE for one batch of rows", size)
	})
}
