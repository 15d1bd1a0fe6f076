// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"encoding/binary"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/storage/extsort"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// A query that runs out of memory before its first result starts again over the same snapshot, with
// its largest operator partitioned; see bucketedCursor. If a single key is still too large, it gets a machine,
// which spills to a stateLog. A query that fits in memory thus pays nothing, and one that does not restarts at
// most once for each operator.

const (
	// A partition, and the buffer of each input, takes this fraction of the query's memory, up to a limit.
	partitionDivisor  = 8
	maxPartitionBytes = 16 << 20
	// smallPartitionBytes is the size of a partition once the node has refused memory.
	smallPartitionBytes = 512 << 10
	// An operator with less than this fraction of the memory in use is not worth a restart.
	restartDivisor = 16
	// hashPrefixBytes is the size of the hash and the sequence number before each spilled row.
	hashPrefixBytes = 16
)

// restartPartitioned prepares another attempt after an error, and reports whether that can help.
func (r *run) restartPartitioned() bool {
	if r.hasOutput || !r.restartFrom(attempt{}) {
		return false
	}
	r.profile.resetStages(nil)
	return true
}

// restartFrom is restartPartitioned for the cursors that were opened since the attempt was copied to
// start. No other cursor may have run since.
func (r *run) restartFrom(start attempt) bool {
	largest := r.largestSince(&start)
	if !r.outOfMemory || largest == nil {
		return false
	}
	r.releaseSince(start)
	r.profile.noteRestart(largest.stage)
	r.partitioned = append(r.partitioned, largest.stage)
	return true
}

// largestSince returns the operator that a restart from start would partition, or nil if none is worth that.
func (r *run) largestSince(start *attempt) *operatorCursor {
	candidates := r.partitionable[len(start.partitionable):]
	if len(candidates) == 0 {
		return nil
	}
	largest := slices.MaxFunc(candidates, func(a, b *operatorCursor) int {
		return cmp.Compare(a.heldBytes(), b.heldBytes())
	})
	if largest.heldBytes() < (r.held-r.buffered)/restartDivisor {
		return nil
	}
	return largest
}

// restartPoint returns the attempt to which the next restart would return.
func (r *run) restartPoint() *attempt { return cmp.Or(r.inputStart, new(attempt)) }

// restartFreesMemory reports whether errRestart would lead to a restart, and one that is worth its time.
func (r *run) restartFreesMemory() bool {
	if r.hasOutput && (r.inputStart == nil || r.sharesState()) {
		return false
	}
	largest := r.largestSince(r.restartPoint())
	return largest != nil && largest.heldBytes() >= minRestartBytes
}

// sharesState reports whether an input of UNION ALL may have changed what the other cursors use.
func (r *run) sharesState() bool {
	return len(r.spools) > 0 || len(r.fixpoints) > 0 || r.activeSort != nil
}

// openRestartable opens an input of UNION ALL at its first use. The query may have returned rows of
// earlier inputs by then, so this input restarts alone if it runs out of memory before its own first row.
func (r *run) openRestartable(stage *sqlapi.Stage) cursor {
	var input cursor
	return cursorFunc(func() (arrow.RecordBatch, error) {
		if input != nil {
			return input.next()
		}
		if !r.hasOutput {
			input = r.open(stage)
			return input.next()
		}
		outer, start := r.inputStart, r.attempt
		r.inputStart = &start
		defer func() { r.inputStart = outer }()
		for {
			input = r.open(stage)
			rows, err := input.next()
			if err == nil || r.sharesState() || !r.restartFrom(start) {
				return rows, err
			}
			r.profile.resetStages(stage)
		}
	})
}

// keyFields returns the input fields by which an aggregator or ranker divides its rows.
func (p *operatorPlan) keyFields() []int {
	if aggregator := model.PlanOf[model.Aggregator](p.node); aggregator != nil {
		return aggregator.GroupBy
	}
	if ranker := model.PlanOf[model.Ranker](p.node); ranker != nil {
		return ranker.Partition
	}
	return nil
}

// hasKey reports whether the operator treats the rows of each key apart from the others.
func (p *operatorPlan) hasKey() bool {
	if join := model.PlanOf[model.Joiner](p.node); join != nil {
		return len(join.Sides[left].Keys) > 0
	}
	return len(p.keyFields()) > 0
}

// hasOneGroup reports whether the operator is an aggregator without a key, which has a result even
// without input.
func (p *operatorPlan) hasOneGroup() bool {
	return model.PlanOf[model.Aggregator](p.node) != nil && len(p.keyFields()) == 0
}

// computeBySorting returns a cursor that sorts the inputs of an operator on disk. That takes little memory even if
// one key has all rows.
func (r *run) computeBySorting(stage *sqlapi.Stage, inputs []cursor) cursor {
	plan := r.plan.operators[stage]
	if top := plan.sortedRanker(); top != nil && top.Limit > 0 {
		return r.sortedTop(stage, inputs)
	}
	if plan.suitsSortedWindow() {
		return r.sortedWindow(stage, inputs)
	}
	return &partitionedCursor{run: r, stage: stage, plan: plan, inputs: inputs}
}

// A partitionedCursor sorts the inputs of an operator on disk by the hash of their key, and runs a new machine for
// each range of hashes. A range ends when its machine is full, so no estimate of the total size is needed. It cannot
// end within a key, so the machine may spill to a stateLog.
type partitionedCursor struct {
	run    *run
	stage  *sqlapi.Stage
	plan   *operatorPlan
	inputs []cursor

	// sorted has the rows of each input. order has their indexes, starting with the one that the machine
	// stores. Both are nil before the first call of next.
	sorted []*hashedRows
	order  []int
	// current is nil between two partitions.
	current *operatorCursor
}

func (c *partitionedCursor) next() (arrow.RecordBatch, error) {
	if c.sorted == nil {
		if err := c.sortInputs(); err != nil {
			return nil, err
		}
	}
	for c.current != nil || slices.ContainsFunc(c.sorted, (*hashedRows).hasMore) {
		if c.current == nil {
			c.current = c.nextPartition()
		}
		rows, err := c.current.next()
		if rows != nil || err != nil {
			return rows, err
		}
		c.current = nil
	}
	return nil, nil
}

// sorterBytes returns the most that the sorter of an operator keeps in memory.
func (r *run) sorterBytes() int64 { return min(r.memoryLimit()/partitionDivisor, maxPartitionBytes) }

// partitionBytes returns the size of the state at which a partition ends.
func (r *run) partitionBytes() int64 {
	if r.grant.refused {
		return min(r.sorterBytes(), smallPartitionBytes)
	}
	return r.sorterBytes()
}

// sortInputs reads all inputs, and sets sorted and order.
func (c *partitionedCursor) sortInputs() error {
	for i, input := range c.inputs {
		sorted := &hashedRows{run: c.run, schema: c.stage.Inputs[i].Schema.Arrow()}
		if ranker := c.plan.sortedRanker(); ranker != nil {
			sorted.order = newRankOrder(ranker)
		}
		sorted.sorter.Limit = int(c.run.sorterBytes())
		sorted.memory = c.run.manageSorter(&sorted.sorter)
		c.sorted = append(c.sorted, sorted)
		hashKeys := func(rows arrow.RecordBatch) []uint64 { return c.run.hashKeys(c.plan, i, rows, sorted.count) }
		if err := sorted.load(input, hashKeys); err != nil {
			return err
		}
	}
	switch join := model.PlanOf[model.Joiner](c.plan.node); {
	case join == nil:
		c.order = []int{0}
	case !join.AsOf && c.sorted[left].bytes < c.sorted[right].bytes:
		c.order = []int{left, right}
	default:
		c.order = []int{right, left}
	}
	return nil
}

// hashKeys returns a hash for each row of an input. It encodes keys as the machines do, so the rows
// that those take for equal share a partition. The operator reports a key that fails. earlierRows counts
// the rows of that input before these.
func (r *run) hashKeys(plan *operatorPlan, input int, rows arrow.RecordBatch, earlierRows int64) []uint64 {
	var keys stateful.Keys
	defer keys.Release()
	join := model.PlanOf[model.Joiner](plan.node)
	if join != nil {
		bench := r.bench()
		bench.BeginRows(int(rows.NumRows()), nil, r.now)
		defer bench.End()
		env := bench.Env
		env.Columns[expr.RecordLeft], env.Columns[expr.RecordRight] = rows.Columns(), rows.Columns()
		keys.Eval(&env, join.Sides[input].Keys, "ON")
	} else {
		var columns []arrow.Array
		for _, field := range plan.keyFields() {
			columns = append(columns, rows.Column(field))
		}
		keys.Reset(columns)
	}
	hashes := make([]uint64, rows.NumRows())
	var key []byte
	for row := range hashes {
		key = keys.AppendShortKey(key[:0], row)
		if join != nil && matchesNothing(join, keys.Columns, row) { // spread these over all partitions
			key = binary.AppendVarint(key, earlierRows+int64(row))
		}
		hashes[row] = xxh3.Hash(key)
	}
	return hashes
}

// matchesNothing reports whether a null in its key keeps a row from joining any other.
func matchesNothing(join *model.Joiner, keys []arrow.Array, row int) bool {
	for i, column := range keys {
		if !join.NullSafe[i] && column.IsNull(row) {
			return true
		}
	}
	return false
}

// nextPartition returns a cursor for the next range of hashes. The stored input decides where that
// ends. The last range also has all remaining rows of the other input.
func (c *partitionedCursor) nextPartition() *operatorCursor {
	partition := &operatorCursor{
		run: c.run, stage: c.stage, plan: c.plan, inputs: make([]cursor, len(c.sorted)), unread: c.order,
		log: c.run.newStateLog(c.plan),
	}
	stored := c.sorted[c.order[0]]
	lastHash := stored.hash
	partition.inputs[c.order[0]] = stored.takeWhile(func(hash uint64) bool {
		if partition.heldBytes() < c.run.partitionBytes() {
			lastHash = hash
		}
		return hash == lastHash
	})
	for _, probed := range c.order[1:] {
		inRange := func(hash uint64) bool { return hash <= lastHash || !stored.hasMore() }
		partition.inputs[probed] = c.sorted[probed].takeWhile(inRange)
	}
	return partition
}

// hashedRows has the rows of one input, ordered by the hash of their key and then by arrival.
type hashedRows struct {
	run    *run
	schema *arrow.Schema
	sorter extsort.Sorter
	memory *sorterMemory
	// order, unless it is nil, takes precedence over arrival. A ranker then reads its state sequentially.
	order *rankOrder
	// count and bytes describe all rows.
	count, bytes int64

	// head is the next row with its prefix, or nil at the end. hash is that of head.
	head []byte
	hash uint64
}

// load reads all rows of an input, and moves to the first.
func (h *hashedRows) load(input cursor, hashKeys func(arrow.RecordBatch) []uint64) error {
	for {
		rows, err := h.run.pull(input)
		if err != nil {
			return err
		}
		if rows == nil {
			break
		}
		if err := h.add(rows, hashKeys(rows)); err != nil {
			return err
		}
	}
	if err := h.memory.beginReading(); err != nil {
		return err
	}
	return h.advance()
}

func (h *hashedRows) add(rows arrow.RecordBatch, hashes []uint64) error {
	var encoder rowcodec.Encoder
	encoder.Reset(rows.Columns())
	if h.order != nil {
		h.order.reset(rows)
	}
	var key, data []byte
	before := h.bytes
	for row, hash := range hashes {
		data = binary.BigEndian.AppendUint64(data[:0], hash)
		data = binary.BigEndian.AppendUint64(data, uint64(h.count))
		data = encoder.AppendRow(data, row)
		if h.order != nil {
			key = h.order.append(binary.BigEndian.AppendUint64(key[:0], hash), row)
		}
		if err := h.sorter.Add(key, data); err != nil {
			return spillError(err)
		}
		h.count++
		h.bytes += int64(len(key) + len(data))
	}
	if err := h.run.reserveDisk(h.bytes - before); err != nil {
		return err
	}
	return h.memory.update()
}

func (h *hashedRows) hasMore() bool { return h.head != nil }

// advance moves to the next row.
func (h *hashedRows) advance() (err error) {
	h.head, err = h.sorter.Next()
	if err == io.EOF {
		h.memory.reset()
		return nil
	}
	if err != nil {
		return spillError(err)
	}
	h.hash = binary.BigEndian.Uint64(h.head)
	return nil
}

// takeWhile returns a cursor that removes the rows before the first whose hash is not accepted.
func (h *hashedRows) takeWhile(accept func(hash uint64) bool) cursor {
	var row []byte
	ended := false
	return h.run.decoded(h.schema, func() ([]byte, error) {
		ended = ended || !h.hasMore() || !accept(h.hash)
		if ended {
			return nil, io.EOF
		}
		row = append(row[:0], h.head[hashPrefixBytes:]...)
		return row, h.advance()
	})
}
