// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"cmp"
	"encoding/binary"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// While rows are stored in runs, and matching them changes nothing on the other side, consecutive rows
// of a branch are joined and stored column by column. None of them is encoded as a row.
//
// The subkey of such a run ends with blockSuffix. Its value has the number of rows as a uvarint, their
// packed matches, and a block of rowcodec with the columns of the key and of the fields.
const (
	blockSuffix = 1
	// A block of fewer rows would be larger than they are.
	minBlockRows = 4
	maxBlockRows = 256
)

// rowRange is the input rows in [from, to), which have one branch.
type rowRange struct {
	branch   keyed.Branch
	from, to int
}

// blockScratch is the working memory of joinBlock.
type blockScratch struct {
	lookups keyed.KeyList
	results []stateful.InputRow
	matches []int64
	columns []byte
}

// joinsBlocks reports whether joinBlock applies to the current input.
func (j *hashJoin) joinsBlocks() bool {
	return j.run.enabled && j.residual == nil && !j.tables[j.other()].matches && j.keys.Failed == nil &&
		!j.plan.Type.FiltersLeft()
}

// joinBlock joins and stores rows. It returns false, without any effect, if one has a null key or if
// their results may be too large for one round.
func (j *hashJoin) joinBlock(s *stateful.Step, r rowRange, eventTimes []int64) bool {
	block := &j.block
	defer func() { clear(block.results) }() // they would keep spilled pages in memory
	block.lookups.Reset(j.other())
	for row := r.from; row < r.to; row++ {
		if j.hasNullKey(row) {
			return false
		}
		block.lookups.End(j.appendKey(block.lookups.Begin(r.branch), row))
	}
	block.columns = j.keys.AppendBlock(block.columns[:0], r.from, r.to)
	block.columns = j.fields.AppendBlock(block.columns, r.from, r.to)
	if len(block.columns) > roundBytes/maxPageRows || !j.matchBlock(s, r, eventTimes) {
		return false
	}
	j.out.AddInput(s, r.branch, int(j.side), &j.fields, block.results)
	s.Held += int64(r.to - r.from)

	j.flushRun(s)
	value := binary.AppendUvarint(j.run.value, uint64(r.to-r.from))
	value = append(rowcodec.AppendPacked(value, block.matches), block.columns...)
	j.run.subkey = append(j.nextRunKey(s), blockSuffix)
	s.State.Put(r.branch, unindexedTables[j.side], j.run.subkey, value)
	j.run.value = value[:0]
	return true
}

// matchBlock sets the results and matches of j.block. The results refer to the stored pages.
func (j *hashJoin) matchBlock(s *stateful.Step, r rowRange, eventTimes []int64) (fits bool) {
	block, state := &j.block, s.State.(*keyed.Tables)
	format, outer := j.tables[j.other()].rowFormat, j.plan.Sides[j.side].Outer
	block.results, block.matches = block.results[:0], block.matches[:0]
	var stored storedRow
	size := 0
	for row := r.from; row < r.to; row++ {
		head, ok := state.GetAt(&block.lookups, row-r.from)
		size += len(head)
		if size > roundBytes || ok && page(head).overflow() > 0 {
			return false
		}
		var matches int64
		for offset := pageHeader; offset < len(head); {
			offset = format.read(head, offset, &stored)
			matches += stored.weight
			block.results = append(block.results,
				stateful.InputRow{Row: uint32(row), EventTime: eventTimes[row], Weight: stored.weight, Other: stored.fields})
		}
		if outer && matches <= 0 {
			block.results = append(block.results, stateful.InputRow{Row: uint32(row), EventTime: eventTimes[row], Weight: 1})
		}
		block.matches = append(block.matches, matches)
	}
	return true
}

// indexBlock moves the rows of a block of the other side to their pages.
func (j *hashJoin) indexBlock(s *stateful.Step, b keyed.Branch, value []byte) error {
	side := &j.plan.Sides[j.other()]
	var types []arrow.DataType
	for _, key := range side.Keys {
		types = append(types, key.Type().Arrow())
	}
	for _, f := range side.Values.Fields() {
		types = append(types, f.Type.Arrow())
	}
	decoder := rowcodec.NewDecoder(types)
	rows, size := binary.Uvarint(value)
	matches, value, matchesErr := rowcodec.Unpack(nil, value[max(size, 0):], int(rows))
	_, columnsErr := decoder.AppendBlock(value, int(rows))
	if err := cmp.Or(matchesErr, columnsErr); err != nil {
		return err
	}
	columns := decoder.Finish(memory.DefaultAllocator) // left to the garbage collector
	var keys, fields rowcodec.Encoder
	keys.Reset(columns[:len(side.Keys)])
	fields.Reset(columns[len(side.Keys):])
	var key []byte
	stored := storedRow{weight: 1}
	for row := range matches {
		key = stateful.ShortenKey(keys.AppendShortKey(key[:0], row), 0)
		stored.fields = fields.AppendRow(stored.fields[:0], row)
		stored.matches = matches[row]
		j.tables[j.other()].insert(s.State, b, key, &stored)
	}
	return nil
}
