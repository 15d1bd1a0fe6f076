// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/aggregate"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// GroupingRules has what a grouping shares with the machine of an aggregator.
type GroupingRules struct {
	// Failure returns the failure of an aggregate whose argument reads some fields.
	Failure func(kind expr.Kind, text string, fields []string) runtime.Failure
	// OverflowText describes a result that does not fit its type.
	OverflowText func(*model.AggregatorCall) string
}

// Grouping returns the constructor for an aggregator, or nil if only its machine can compute it. That is so for
// the aggregates that store the values of a group, except for DISTINCT.
func Grouping(plan *model.Aggregator, rules GroupingRules) Constructor {
	storesValues := func(a model.Accumulator) bool {
		return a.Kind != model.ValueCount && (a.Kind != model.AppendOnly || a.Set.HasUnboundedSketch())
	}
	if plan.EventTime || plan.Rows.Weighted() || slices.ContainsFunc(plan.Accumulators, storesValues) {
		return nil
	}
	return func(host Host) Operator { return newGrouping(plan, rules, host) }
}

// A grouping is the Operator of an aggregator. A KeyTable numbers the groups, and each accumulator has an array
// with the state of each number. Results are in the order of the groups' first rows.
type grouping struct {
	plan  *model.Aggregator
	rules GroupingRules
	host  Host
	// table stays empty without GROUP BY. There is then one group, even without input.
	table  KeyTable
	groups int
	// sizes counts the rows of each group, if a call needs that.
	sizes        *counter
	accumulators []accumulator

	// keys has the keys of the groups in their order, and newKeys those that follow. keyBytes is the size of keys.
	keys     []keyBatch
	newKeys  *rowcodec.Decoder
	keyBytes int64

	// block has the batches that are not added yet. It is used if findsMost is set, which means that most rows of
	// the last batch had a known key. New keys are inserted on one core, to keep their order.
	block     lookupBlock
	findsMost bool

	// results is nil before End. emitted counts the groups that were returned, and emittedKeys those of keys[0].
	results              *rowcodec.Decoder
	emitted, emittedKeys int

	// The fields below are working memory.
	batch     groupedBatch
	encoder   rowcodec.Encoder
	firstRows []uint32
	row       []byte
	// missingRows and missingNumbers belong to insertMissing.
	missingRows, missingNumbers []int32
}

// A lookupBlock pays if at most one in maxMissDivisor rows has a new key, which is looked up twice.
const maxMissDivisor = 4

// A keyBatch has the keys of consecutive groups.
type keyBatch struct {
	columns []arrow.Array
	rows    int
}

func newGrouping(plan *model.Aggregator, rules GroupingRules, host Host) *grouping {
	g := &grouping{plan: plan, rules: rules, host: host, newKeys: newDecoder(plan.Result.Fields()[:len(plan.GroupBy)])}
	if slices.ContainsFunc(plan.Calls, func(call model.AggregatorCall) bool { return call.Accumulator == model.NoField }) {
		g.sizes = &counter{field: model.NoField}
	}
	for _, a := range plan.Accumulators {
		g.accumulators = append(g.accumulators, newAccumulator(a, len(plan.GroupBy) > 0))
	}
	if g.sizes != nil {
		g.accumulators = append(g.accumulators, g.sizes)
	}
	if len(plan.GroupBy) == 0 {
		g.groups = 1
	}
	return g
}

// reserve reports the memory that the state takes with g.groups groups. It includes what the hash tables
// allocate if each of so many further rows has a new key.
func (g *grouping) reserve(newKeys, newValues int) error {
	bytes := g.table.BytesWith(newKeys) + g.keyBytes + 2*int64(g.newKeys.Bytes()) + g.block.bytes
	for _, a := range g.accumulators {
		bytes += a.bytes(g.groups, newValues)
	}
	return g.host.ResizeState(bytes)
}

func (g *grouping) Add(_ context.Context, _ int, rows arrow.RecordBatch) error {
	if !g.findsMost || !suitsLookupBlock(&g.table) {
		return g.addBatch(rows, nil)
	}
	if g.block.add(&g.table, rows, stateful.SelectColumns(rows.Columns(), g.plan.GroupBy)) {
		return g.addBlock()
	}
	return g.reserve(0, 0)
}

// addBlock adds the batches of g.block, and empties it.
func (g *grouping) addBlock() error {
	g.block.find(&g.table)
	for b, ok := g.block.take(); ok; b, ok = g.block.take() {
		if err := g.addBatch(b.rows, b.numbers); err != nil {
			return err
		}
	}
	return nil
}

// addBatch adds rows to their groups. found is nil, or has the result of an earlier KeyTable.Find for them.
func (g *grouping) addBatch(rows arrow.RecordBatch, found []int32) error {
	n := int(rows.NumRows())
	g.batch.reset(rows.Columns(), n)
	if len(g.plan.GroupBy) > 0 {
		if err := g.numberGroups(n, found); err != nil {
			return err
		}
	}
	if err := g.reserve(0, n); err != nil {
		return err
	}
	g.batch.groups = g.groups

	bench := g.host.BeginRows(n)
	defer bench.End()
	bench.Env.Columns[expr.RecordInput] = g.batch.columns
	g.batch.env = &bench.Env
	for _, a := range g.accumulators {
		if err := a.add(&g.batch, g.batch.allRows()); err != nil {
			return err
		}
	}
	if f := g.batch.failure; f != nil {
		return &RowError{g.rules.Failure(f.Kind, f.Text, f.Fields)}
	}
	return g.reserve(0, 0)
}

// numberGroups sets the numbers of g.batch, and stores the keys of new groups.
func (g *grouping) numberGroups(rows int, found []int32) error {
	if g.groups+rows > MaxKeys {
		return ErrTooLarge
	}
	if err := g.reserve(rows, 0); err != nil {
		return err
	}
	keys := stateful.SelectColumns(g.batch.columns, g.plan.GroupBy)
	if found == nil {
		g.table.Insert(keys, g.batch.numbers)
	} else {
		copy(g.batch.numbers, found)
		g.insertMissing(keys)
	}
	if g.table.Len() == g.groups {
		g.findsMost = true
		return nil
	}
	g.findsMost = countFrom(g.batch.numbers, g.groups) <= rows/maxMissDivisor
	g.firstRows = appendFirstRows(g.firstRows[:0], g.batch.numbers, g.groups)
	g.groups = g.table.Len()
	g.encoder.Reset(keys)
	defer g.encoder.Reset(nil)
	if err := g.newKeys.CopyRows(&g.encoder, g.firstRows); err != nil {
		return err
	}
	if g.newKeys.Len() >= resultRows || g.newKeys.Bytes() >= resultBytes {
		g.finishKeys()
	}
	return nil
}

// countFrom returns how many numbers are at least first.
func countFrom(numbers []int32, first int) (count int) {
	for _, number := range numbers {
		count += int(bit(int(number) >= first))
	}
	return count
}

// insertMissing numbers the rows of g.batch that have NoKey.
func (g *grouping) insertMissing(keys []arrow.Array) {
	rows := g.missingRows[:0]
	for row, number := range g.batch.numbers {
		if number == NoKey {
			rows = append(rows, int32(row))
		}
	}
	g.missingRows, g.missingNumbers = rows, resized(g.missingNumbers, len(rows))
	if len(rows) == 0 {
		return
	}
	missing := make([]arrow.Array, len(keys))
	for i, column := range keys {
		missing[i] = batch.TakeColumn(column, rows, memory.DefaultAllocator)
	}
	g.table.Insert(missing, g.missingNumbers)
	for i, row := range rows {
		g.batch.numbers[row] = g.missingNumbers[i]
	}
}

// appendFirstRows appends the first row of each key that KeyTable.Insert has added to a table of known keys.
func appendFirstRows(rows []uint32, numbers []int32, known int) []uint32 {
	next := int32(known)
	for row, number := range numbers {
		if number == next {
			rows = append(rows, uint32(row))
			next++
		}
	}
	return rows
}

// finishKeys moves g.newKeys to g.keys.
func (g *grouping) finishKeys() {
	rows := g.newKeys.Len()
	columns := g.newKeys.Finish(memory.DefaultAllocator)
	g.keys = append(g.keys, keyBatch{columns, rows})
	g.keyBytes += bytesOf(columns, 0, rows)
}

func (g *grouping) End(context.Context, int) error {
	if err := g.addBlock(); err != nil {
		return err
	}
	if len(g.plan.GroupBy) == 0 {
		g.keys = []keyBatch{{rows: 1}}
	} else if g.newKeys.Len() > 0 {
		g.finishKeys()
	}
	g.table, g.batch = KeyTable{}, groupedBatch{}
	if err := g.reserve(0, 0); err != nil {
		return err
	}
	for _, a := range g.accumulators {
		a.end(g.groups)
	}
	g.results = newDecoder(g.plan.Result.Fields()[len(g.plan.GroupBy):][:len(g.plan.Calls)])
	return g.reserve(0, 0)
}

func (g *grouping) Next() (*stateful.Result, error) {
	if g.results == nil || len(g.keys) == 0 {
		return nil, nil
	}
	keys, from := g.keys[0], g.emittedKeys
	rows := fittingRows(keys.columns, from, keys.rows)
	for len(g.plan.Calls) > 0 && g.results.Len() < rows {
		if err := g.appendResults(g.emitted + g.results.Len()); err != nil {
			return nil, err
		}
		if g.results.Bytes() >= resultBytes {
			rows = g.results.Len()
		}
	}
	g.emitted += rows
	g.emittedKeys += rows
	if g.emittedKeys == keys.rows {
		g.keys, g.emittedKeys = g.keys[1:], 0
	}
	return newResult(rows, sliceColumns(keys.columns, from, from+rows), g.results.Finish(memory.DefaultAllocator)), nil
}

// appendResults appends the results of a group to g.results.
func (g *grouping) appendResults(group int) error {
	row := append(g.row[:0], make([]byte, (len(g.plan.Calls)+7)/8)...) // the bitmap of nulls
	for i := range g.plan.Calls {
		call, before := &g.plan.Calls[i], len(row)
		var source accumulator = g.sizes
		if call.Accumulator != model.NoField {
			source = g.accumulators[call.Accumulator]
		}
		var fits bool
		row, fits = source.appendResult(row, group, &call.Use)
		if !fits {
			return &RowError{g.rules.Failure(expr.Overflow, g.rules.OverflowText(call), nil)}
		}
		if len(row) == before {
			row[i/8] |= 1 << (i % 8)
		}
	}
	g.row = row
	_, err := g.results.Append(row)
	return err
}

// A groupedBatch is an input batch of a grouping.
type groupedBatch struct {
	columns []arrow.Array
	env     *expr.Env
	// numbers has the group of each row, and groups counts all groups so far.
	numbers []int32
	groups  int
	// failure is that of the first row that an aggregate has rejected, or nil.
	failure *aggregate.Failure

	// indexes has the numbers from 0, and times only zeros. Both are at least as long as the batch.
	indexes []uint32
	times   []int64
}

// reset starts a batch whose rows are all in group 0.
func (b *groupedBatch) reset(columns []arrow.Array, rows int) {
	b.columns, b.numbers = columns, resized(b.numbers, rows)
	clear(b.numbers)
	if rows >= len(b.indexes) {
		b.indexes, b.times = make([]uint32, rows+1), make([]int64, rows)
		for i := range b.indexes {
			b.indexes[i] = uint32(i)
		}
	}
}

func (b *groupedBatch) allRows() []uint32 { return b.indexes[:len(b.numbers)] }
