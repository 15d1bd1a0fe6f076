// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// Sortable is a Machine whose entries are ordered by a key of their input rows, so that it applies
// rows fastest in that order.
type Sortable interface {
	// SortOrder returns all rows of a batch in the order of that key; see KeyOrder. The order affects
	// only the speed, so a row whose key cannot be computed may be anywhere.
	SortOrder(s *Step, in *Input) []uint32
}

// KeyOrder returns the indexes from 0 to count in the order in which a machine stores the keys of
// their rows. Equal keys keep their order. Index i stands for rows[i], or for row i if rows is nil.
func KeyOrder(columns []arrow.Array, count int, rows []uint32) []uint32 {
	var fields rowcodec.Encoder
	fields.Reset(columns)
	keys, bounds := make([]byte, 0, (count+2)*WordSize), make([]int, count+1)
	for i := range count {
		row := i
		if rows != nil {
			row = int(rows[i])
		}
		keys = ShortenKey(fields.AppendShortKey(keys, row), len(keys))
		bounds[i+1] = len(keys)
	}
	return keyed.KeyOrder(keys, bounds)
}

// A block of a loadQueue ends at either limit, but has at least one row.
const (
	loadBlockRows  = 256
	loadBlockBytes = 128 << 10
)

// The second byte of a block's subkey.
const (
	sortedBlock = iota
	unsortedBlock
)

// A loadQueue has rows that a unit has acknowledged but not applied, and returns them in the order in
// which its state is stored: by branch, and then by the key of a Sortable.
//
// Rows are added in unsorted blocks. When take meets those, it sorts as many as fit in memory. It returns
// the first rows at once, and stores any others as sorted blocks, which it returns next. If a branch has
// more rows than fit, it is traversed several times. Every row that is not applied is in exactly one
// block, so the queue needs no recovery.
//
// The blocks are in tableLoadQueue, in the branches of their rows. A subkey is
//
//	^side:u8 unsorted:u8 step:u64 counter:u32
//
// The side is inverted so that a join gets its right rows first; an outer join would otherwise pad its
// left rows only to retract them. A value is the number of rows as a uvarint, and a block of rowcodec
// with all columns of the input.
type loadQueue struct {
	// branches lists some that may have blocks. It is filled again when it is empty.
	branches []keyed.Branch
	// takenFrom is where the rows that take has returned last belong in the queue.
	takenFrom []byte

	// decoders has one for each schema, and decoder is that of the rows being taken. All are empty between
	// two calls.
	decoders map[*arrow.Schema]*rowcodec.Decoder
	decoder  *rowcodec.Decoder

	fields        rowcodec.Encoder
	counter       uint32
	rows          []uint32
	subkey, value []byte
}

// loadLimits bounds one call of loadQueue.take.
type loadLimits struct {
	// rows is the number after which a batch gets no further block.
	rows int
	// sortBytes is the size after which no further block is sorted, whether encoded or in memory.
	sortBytes int
}

func loadQueueSide(subkey []byte) model.Side { return model.Side(^subkey[0]) }

// add stores the rows of an input of one side.
func (q *loadQueue) add(s *Step, side model.Side, in *Input) {
	q.fields.Reset(in.Batch.Record.Columns())
	defer q.fields.Reset(nil)
	var branch keyed.Branch
	q.rows = q.rows[:0]
	for r := range in.Ranges(loadBlockRows) {
		if r.Branch != branch {
			q.putBlocks(s, branch, side, unsortedBlock, q.rows)
			branch, q.rows = r.Branch, q.rows[:0]
		}
		for row := r.From; row < r.To; row++ {
			q.rows = append(q.rows, uint32(row))
		}
	}
	q.putBlocks(s, branch, side, unsortedBlock, q.rows)
}

// putBlocks stores ascending rows of q.fields.
func (q *loadQueue) putBlocks(s *Step, b keyed.Branch, side model.Side, kind byte, rows []uint32) {
	for len(rows) > 0 {
		n := min(len(rows), loadBlockRows)
		for n > 1 && q.fields.Bytes(int(rows[0]), int(rows[n-1])+1) > loadBlockBytes {
			n /= 2
		}
		q.subkey = q.appendNextSubkey(q.subkey[:0], s, side, kind)
		q.putBlock(s, b, q.subkey, rows[:n])
		rows = rows[n:]
	}
}

func (q *loadQueue) appendNextSubkey(dst []byte, s *Step, side model.Side, kind byte) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, ^byte(side), kind), s.Number)
	dst = binary.BigEndian.AppendUint32(dst, q.counter)
	q.counter++
	return dst
}

func (q *loadQueue) putBlock(s *Step, b keyed.Branch, subkey []byte, rows []uint32) {
	q.value = q.fields.AppendBlockOf(binary.AppendUvarint(q.value[:0], uint64(len(rows))), rows)
	s.State.Put(b, tableLoadQueue, subkey, q.value)
	keyed.ReleaseScratch(&q.value)
}

// putBack returns rows of the last batch of take to the head of the queue.
func (q *loadQueue) putBack(s *Step, in *Input) {
	q.fields.Reset(in.Batch.Record.Columns())
	defer q.fields.Reset(nil)
	q.rows = q.rows[:0]
	for row := range in.All() {
		q.rows = append(q.rows, uint32(row))
	}

	// A step can return a part of the rows, and a further one the rest.
	for {
		if _, used := s.State.Get(in.Branches[0], tableLoadQueue, q.takenFrom); !used {
			break
		}
		q.takenFrom = append(q.takenFrom, 0)
	}
	q.putBlock(s, in.Branches[0], q.takenFrom, q.rows)
}

// take removes the next rows, which belong to one branch and input. The caller owns the batch. It is
// nil if the queue has to be asked again.
func (q *loadQueue) take(s *Step, plan *model.Node, machine Sortable, limits loadLimits) (input int, _ *batch.Batch) {
	b, found := q.findHead(s)
	if !found {
		return 0, nil
	}
	side := loadQueueSide(q.takenFrom)
	input = slices.IndexFunc(plan.Inputs, func(in model.Input) bool { return in.Side == side })
	if input < 0 || len(q.takenFrom) < 2 {
		s.Err = ErrMalformed
		return 0, nil
	}
	schema := plan.Inputs[input].Relay.Schema.Arrow()
	if q.takenFrom[1] == sortedBlock {
		return input, q.removeBlocks(s, b, schema, limits.rows, maxTakenBytes)
	}

	maxRows := limits.sortBytes / (sortOverhead + WordSize*schema.NumFields())
	rows := q.removeBlocks(s, b, schema, maxRows, limits.sortBytes)
	if rows == nil {
		return 0, nil
	}
	defer rows.Settle()
	defer q.fields.Reset(nil)
	s.Bench.Begin(rows.Record, rows.Groups, s.Now)
	in := Input{Index: input, Batch: rows, Branches: []keyed.Branch{b}}
	order := machine.SortOrder(s, &in)

	// The first rows need no block. They only get a subkey before those of the others, for putBack.
	q.fields.Reset(rows.Record.Columns())
	count := q.countFirstRows(order, limits.rows)
	first := q.copyRows(s, order[:count])
	q.counter = 0 // it must not wrap among sorted blocks
	q.takenFrom = q.appendNextSubkey(q.takenFrom[:0], s, side, sortedBlock)
	q.putSorted(s, b, side, order[count:])
	if s.Err != nil {
		releaseColumns(first)
		return 0, nil
	}
	return input, newQueuedBatch(s, b, schema, first, count)
}

// sortOverhead is about the bytes that sorting takes for a row, beside its columns.
const sortOverhead = 48

// findHead returns the branch of the next block, and sets q.takenFrom to its subkey.
func (q *loadQueue) findHead(s *Step) (_ keyed.Branch, found bool) {
	if len(q.branches) == 0 {
		q.branches = slices.Sorted(s.State.Branches)
	}
	for ; len(q.branches) > 0; q.branches = q.branches[1:] {
		s.State.ScanKeys(q.branches[0], tableLoadQueue, nil, func(subkey, _ []byte) bool {
			q.takenFrom, found = append(q.takenFrom[:0], subkey...), len(subkey) > 0
			return false
		})
		if found {
			return q.branches[0], true
		}
	}
	return 0, false
}

// removeBlocks removes the block at q.takenFrom, and those of its side and kind that follow, until it
// has reached a limit. It returns their rows, or sets s.Err and returns nil.
func (q *loadQueue) removeBlocks(s *Step, b keyed.Branch, schema *arrow.Schema, maxRows, maxBytes int) *batch.Batch {
	if q.decoders == nil {
		q.decoders = make(map[*arrow.Schema]*rowcodec.Decoder)
	}
	if q.decoders[schema] == nil {
		q.decoders[schema] = rowcodec.NewSchemaDecoder(schema)
	}
	q.decoder = q.decoders[schema]
	decoder := q.decoder
	end := PrefixEnd(bytes.Clone(q.takenFrom[:2]))
	s.Scan(b, tableLoadQueue, nil, end, false, func(subkey, value []byte) bool {
		r := ValueReader{Rest: value}
		rows := r.Uvarint()
		if r.Failed || rows > rowcodec.MaxBlockRows {
			s.Err = ErrMalformed
			return false
		}
		if _, err := decoder.AppendBlock(r.Rest, int(rows)); err != nil {
			s.Err = err
			return false
		}
		s.State.Delete(b, tableLoadQueue, subkey)
		return decoder.Len() < maxRows && decoder.Bytes() < maxBytes
	})
	count := decoder.Len()
	if s.Err != nil || count == 0 {
		return nil
	}
	return newQueuedBatch(s, b, schema, decoder.Finish(s.Bench.Alloc()), count)
}

// newQueuedBatch returns a batch of rows that were stored without their event times. It takes
// ownership of the columns.
func newQueuedBatch(s *Step, b keyed.Branch, schema *arrow.Schema, columns []arrow.Array, rows int) *batch.Batch {
	defer releaseColumns(columns)
	record := array.NewRecordBatch(schema, columns, int64(rows))
	times := slices.Repeat([]int64{s.Now.NS()}, rows)
	return batch.New(record, s.State.Key(b), lineage.Lineage{}, times, times)
}

// countFirstRows returns how many rows of q.fields form a batch if they are taken in an order. That is at
// least one.
func (q *loadQueue) countFirstRows(order []uint32, maxRows int) int {
	count := min(len(order), maxRows)
	if q.fields.Bytes(0, len(order)) <= maxTakenBytes {
		return count
	}
	size := 0
	for i, row := range order[:count] {
		size += q.fields.Bytes(int(row), int(row)+1)
		if size >= maxTakenBytes {
			return i + 1
		}
	}
	return count
}

// copyRows returns the columns of some rows of q.fields, which the caller releases. It returns nil if it
// sets s.Err.
func (q *loadQueue) copyRows(s *Step, rows []uint32) []arrow.Array {
	if err := q.decoder.CopyRows(&q.fields, rows); err != nil {
		s.Err = err
		return nil
	}
	return q.decoder.Finish(s.Bench.Alloc())
}

// putSorted stores rows of q.fields as sorted blocks. It overwrites rows, and resets q.fields.
func (q *loadQueue) putSorted(s *Step, b keyed.Branch, side model.Side, rows []uint32) {
	if len(rows) == 0 {
		return
	}
	// A block has ascending rows, so they are copied in their new order first.
	columns := q.copyRows(s, rows)
	defer releaseColumns(columns)
	if s.Err != nil {
		return
	}
	q.fields.Reset(columns)
	defer q.fields.Reset(nil)
	for i := range rows {
		rows[i] = uint32(i)
	}
	q.putBlocks(s, b, side, sortedBlock, rows)
}

func releaseColumns(columns []arrow.Array) {
	for _, c := range columns {
		c.Release()
	}
}
