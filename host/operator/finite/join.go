// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"context"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// The sides of a join, which are also the indexes of its inputs.
const left, right = 0, 1

var sideRecords = [...]expr.RecordID{left: expr.RecordLeft, right: expr.RecordRight}

// immediateRows is the number of probing rows that never wait in a lookupBlock.
const immediateRows = 1 << 16

// joinOperation names ON in failures.
const joinOperation = "join_on"

// Join returns the constructor for a joiner, or nil if only its machine can compute it.
func Join(plan *model.Joiner) Constructor {
	weighted := plan.Sides[left].Weighted() || plan.Sides[right].Weighted()
	if weighted || plan.EventTime || plan.AsOf || plan.Current || len(plan.Inputs) != 2 {
		return nil
	}
	// The machine of such a semi or anti join merges equal right rows. Without that, a key with many rows on both
	// sides would take quadratic time.
	if plan.Residual != nil && plan.Type.FiltersLeft() {
		return nil
	}
	return func(host Host) Operator { return &join{plan: plan, host: host} }
}

// A join is the Operator of a hash join. It stores its first input, and the rows of the second probe that.
//
// Results begin as pairs of row indexes, whose columns are gathered when they are returned. A probing batch
// passes through these steps, for a bounded number of pairs at a time:
//
//  1. Each row is paired with the stored rows that have its key. These are the candidates.
//  2. The residual, if there is one, removes some of them.
//  3. In an outer join, the probing rows that have no pair left are paired with the null row.
//
// The results are thus in the order of the probing rows. The stored rows that are results by themselves follow
// at the end. A semi or anti join makes no pairs: it only tests whether the key of a left row exists on the right.
type join struct {
	plan *model.Joiner
	host Host
	// storedSide is valid after the first call of Add or End. ended counts the inputs that have ended.
	storedSide, ended int
	table             joinTable
	// matched is nil unless stored rows can be results by themselves. It has an element for each stored key in
	// a semi or anti join, and otherwise for each row. nextStored is the first row that Next has not visited.
	matched    []bool
	nextStored int

	// block has the next batches of the second input. blockFound means that their keys have been looked up.
	// probedRows counts all rows of that input.
	block      lookupBlock
	blockFound bool
	probedRows int

	// probing is the current batch of the second input, or nil. keys has the number of each row's key, or NoKey.
	probing arrow.RecordBatch
	keys    []int32
	// The candidates of the rows before nextRow were made, and nextCandidate of those of that row. The rows before
	// nextUnpaired have their results.
	nextRow, nextCandidate, nextUnpaired int

	// pending has the results that were not returned yet. It is a part of one of the buffers.
	pending                pairs
	candidates, withPadded pairs
	mask                   []byte
}

// pairs has the indexes of rows of each side. A side without indexes is null.
type pairs struct{ probing, stored []int32 }

func (p *pairs) len() int { return max(len(p.probing), len(p.stored)) }
func (p *pairs) reset()   { p.probing, p.stored = p.probing[:0], p.stored[:0] }

func (p *pairs) add(probing, stored int32) {
	p.probing, p.stored = append(p.probing, probing), append(p.stored, stored)
}

// cut splits the pairs after the first n.
func (p *pairs) cut(n int) (head, rest pairs) {
	probing, stored := min(n, len(p.probing)), min(n, len(p.stored))
	return pairs{p.probing[:probing], p.stored[:stored]}, pairs{p.probing[probing:], p.stored[stored:]}
}

// selectStoredSide must precede each use of the table while no input has ended.
func (j *join) selectStoredSide(side int) {
	if j.table.store.schema == nil {
		j.storedSide = side
		j.table.store = newRowStore(j.plan.Sides[side].Values.Arrow())
		j.table.onlyKeys = side == right && j.plan.Type.FiltersLeft()
	}
}

func (j *join) Add(_ context.Context, input int, rows arrow.RecordBatch) error {
	n := int(rows.NumRows())
	if j.ended == 0 {
		j.selectStoredSide(input)
		if err := j.host.ResizeState(j.table.bytesWith(n)); err != nil {
			return err
		}
	}
	bench := j.host.BeginRows(n)
	defer bench.End()
	bench.Env.Columns[sideRecords[input]] = rows.Columns()
	var keys stateful.Keys
	keys.Eval(&bench.Env, j.plan.Sides[input].Keys, joinOperation)
	defer keys.Release()
	if keys.Failed != nil {
		return &RowError{keys.Failed[slices.Min(slices.Collect(maps.Keys(keys.Failed)))]}
	}
	if j.ended > 0 {
		return j.addProbing(rows, keys.Columns)
	}
	if err := j.table.add(rows, keys.Columns); err != nil {
		return err
	}
	return j.host.ResizeState(j.table.bytesWith(0))
}

// addProbing looks up the keys of a batch, or adds it to j.block. The first rows never wait there, because a LIMIT may
// need no more.
func (j *join) addProbing(rows arrow.RecordBatch, keys []arrow.Array) error {
	table := &j.table.keys
	j.probedRows += int(rows.NumRows())
	if j.probedRows < immediateRows || !suitsLookupBlock(table) {
		numbers := resized(j.keys, int(rows.NumRows()))
		table.Find(keys, numbers)
		j.beginProbing(lookupBatch{rows, keys, numbers})
		return nil
	}
	if j.block.add(table, rows, keys) {
		j.findBlock()
	}
	return j.host.ResizeBuffers(j.block.bytes)
}

func (j *join) findBlock() {
	j.block.find(&j.table.keys)
	j.blockFound = true
}

// hasProbingRows reports whether some rows that were looked up lack their candidates. It moves to the next batch
// of j.block if necessary.
func (j *join) hasProbingRows() bool {
	if j.nextRow == len(j.keys) && j.blockFound {
		var next lookupBatch
		next, j.blockFound = j.block.take()
		j.beginProbing(next)
	}
	return j.nextRow < len(j.keys)
}

// beginProbing makes a batch that was looked up the current one.
func (j *join) beginProbing(b lookupBatch) {
	j.probing, j.keys = b.rows, b.numbers
	j.nextRow, j.nextCandidate, j.nextUnpaired = 0, 0, 0
	for i, column := range b.keys {
		if j.plan.NullSafe[i] || column.NullN() == 0 {
			continue
		}
		for row := range j.keys {
			if column.IsNull(row) {
				j.keys[row] = NoKey
			}
		}
	}
}

func (j *join) End(_ context.Context, input int) error {
	j.ended++
	if j.ended > 1 {
		j.findBlock()
		return nil
	}
	j.selectStoredSide(input)
	if j.plan.Type.FiltersLeft() {
		j.table.finish(false)
		if input == left {
			j.matched = make([]bool, j.table.keys.Len())
		}
	} else {
		j.table.finish(j.plan.Sides[1-input].Outer)
		j.table.indexRows()
		if j.plan.Sides[input].Outer {
			j.matched = make([]bool, j.table.len)
		}
	}
	return j.host.ResizeState(j.table.bytesWith(0))
}

func (j *join) Next() (*stateful.Result, error) {
	var err error
	switch {
	case j.pending.len() > 0:
	case !j.hasProbingRows():
		if j.ended < 2 || j.nextStored == j.table.len || j.matched == nil {
			return nil, nil
		}
		j.selectStoredRows()
	case j.plan.Type.FiltersLeft():
		j.testKeys()
	default:
		err = j.pairRows()
	}
	if err != nil || j.pending.len() == 0 {
		return &stateful.Result{}, err
	}
	var head pairs
	head, j.pending = j.pending.cut(j.fittingPairs(j.pending))
	result := newResult(head.len())
	j.gather(&result.Columns, head)
	return result, nil
}

// testKeys completes the probing batch of a semi or anti join.
func (j *join) testKeys() {
	j.candidates.reset()
	for row, key := range j.keys {
		if j.storedSide == left && key != NoKey {
			j.matched[key] = true
		} else if j.storedSide == right && (key != NoKey) == (j.plan.Type == ast.SemiJoin) {
			j.candidates.probing = append(j.candidates.probing, int32(row))
		}
	}
	j.pending, j.nextRow = j.candidates, len(j.keys)
}

// selectStoredRows makes the next stored rows pending that are results by themselves.
func (j *join) selectStoredRows() {
	j.candidates.reset()
	for ; j.nextStored < j.table.len && j.candidates.len() < resultRows; j.nextStored++ {
		at := j.nextStored
		if j.plan.Type.FiltersLeft() {
			at = int(j.table.numbers[at])
		}
		if j.matched[at] == (j.plan.Type == ast.SemiJoin) {
			j.candidates.stored = append(j.candidates.stored, int32(j.nextStored))
		}
	}
	j.pending = j.candidates
}

// pairRows makes the results of the next candidates pending.
func (j *join) pairRows() error {
	j.findCandidates()
	if j.plan.Residual != nil {
		if err := j.applyResidual(); err != nil {
			return err
		}
	}
	if j.matched != nil {
		for _, row := range j.candidates.stored {
			j.matched[row] = true
		}
	}
	j.pending = j.candidates
	if j.plan.Sides[1-j.storedSide].Outer {
		j.addPadded()
	}
	return nil
}

// findCandidates replaces the candidates with up to resultRows further ones.
func (j *join) findCandidates() {
	found := &j.candidates
	found.reset()
	if j.table.hasUniqueKeys() { // the number of a key is then the index of its row
		end := min(j.nextRow+resultRows, len(j.keys))
		for row := j.nextRow; row < end; row++ {
			if j.keys[row] != NoKey {
				found.add(int32(row), j.keys[row])
			}
		}
		j.nextRow = end
		return
	}
	for ; j.nextRow < len(j.keys); j.nextRow++ {
		if j.keys[j.nextRow] == NoKey {
			continue
		}
		for _, row := range j.table.rowsOf(j.keys[j.nextRow])[j.nextCandidate:] {
			if len(found.stored) == resultRows {
				return
			}
			found.add(int32(j.nextRow), row)
			j.nextCandidate++
		}
		j.nextCandidate = 0
	}
}

// applyResidual removes the candidates that do not satisfy the residual.
func (j *join) applyResidual() error {
	rest := j.candidates
	j.candidates.reset() // the kept pairs overwrite those that were tested
	for rest.len() > 0 {
		var head pairs
		head, rest = rest.cut(j.fittingPairs(rest))
		if err := j.evaluateResidual(head); err != nil {
			return err
		}
		for i := range head.len() {
			if bitutil.BitIsSet(j.mask, i) {
				j.candidates.add(head.probing[i], head.stored[i])
			}
		}
	}
	return nil
}

// evaluateResidual sets j.mask for some pairs.
func (j *join) evaluateResidual(p pairs) error {
	bench := j.host.BeginRows(p.len())
	defer bench.End()
	j.gather(&bench.Env.Columns, p)
	var failed *expr.Failures
	j.mask, failed = j.plan.Residual.EvalMask(&bench.Env, j.mask)
	if failed.Len() > 0 {
		return &RowError{runtime.FromPredicate(nil, joinOperation, j.plan.Residual.Reads(), failed)[0]}
	}
	return nil
}

// addPadded inserts the probing rows without a match among the pending pairs.
func (j *join) addPadded() {
	j.withPadded.reset()
	padUntil := func(end int) {
		for ; j.nextUnpaired < end; j.nextUnpaired++ {
			j.withPadded.add(int32(j.nextUnpaired), j.table.nullRow())
		}
	}
	for i, row := range j.pending.probing {
		padUntil(int(row))
		j.withPadded.add(row, j.pending.stored[i])
		j.nextUnpaired = int(row) + 1
	}
	padUntil(j.nextRow)
	j.pending = j.withPadded
}

// fittingPairs returns how many of the leading pairs fit in one result. That is at least one.
func (j *join) fittingPairs(p pairs) int {
	n := min(p.len(), resultRows)
	for ; n > 1; n /= 2 {
		head, _ := p.cut(n)
		if chosenBytes(j.probing, head.probing)+chosenBytes(j.table.rows, head.stored) <= resultBytes {
			break
		}
	}
	return n
}

func chosenBytes(record arrow.RecordBatch, rows []int32) int64 {
	if len(rows) == 0 {
		return 0
	}
	return batch.Piece{Record: record, Rows: viewAs[uint32](rows)}.Bytes()
}

// gather sets the records of both sides to the values of some pairs.
func (j *join) gather(records *[expr.RecordCount][]arrow.Array, p pairs) {
	records[sideRecords[j.storedSide]] = j.gatherSide(j.storedSide, j.table.rows, p.stored, p.len())
	records[sideRecords[1-j.storedSide]] = j.gatherSide(1-j.storedSide, j.probing, p.probing, p.len())
}

// gatherSide returns the chosen rows of a record, or count nulls if none are chosen.
func (j *join) gatherSide(side int, record arrow.RecordBatch, rows []int32, count int) []arrow.Array {
	if len(rows) > 0 && side != j.storedSide && areConsecutive(rows) { // as in a join on a foreign key
		return sliceColumns(record.Columns(), int(rows[0]), int(rows[0])+count)
	}
	fields := j.plan.Sides[side].Values.Fields()
	columns := make([]arrow.Array, len(fields))
	for i, field := range fields {
		if len(rows) == 0 {
			columns[i] = expr.Nulls(memory.DefaultAllocator, field.Type, count)
		} else {
			columns[i] = batch.TakeColumn(record.Column(i), rows, memory.DefaultAllocator)
		}
	}
	return columns
}

// areConsecutive reports whether each index follows the one before it.
func areConsecutive(rows []int32) bool {
	for i, row := range rows {
		if row != rows[0]+int32(i) {
			return false
		}
	}
	return true
}
