// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"encoding/binary"
	"slices"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// While rows are stored in runs, consecutive rows of a branch are joined and stored column by column. Only
// those whose matches need more than copying are encoded as rows, and become probes.
//
// Sorted rows with weights are joined in the same way, but are stored in their pages.
//
// The subkey of a run of columns ends with blockSuffix. Its value has the number of rows as a uvarint,
// their packed matches, and a block of rowcodec with the columns of the key and of the fields.
const (
	blockSuffix = 1
	// A block of fewer rows would be larger than they are.
	minBlockRows = 4
	maxBlockRows = 256
	// maxUncountedBlocks bounds the blocks of the right side of a semi join, which keep equal rows apart.
	maxUncountedBlocks = 1 << 16
)

// blockScratch is the working memory of joinBlock.
type blockScratch struct {
	// lookups has the keys of candidates, the rows that the filter does not rule out.
	lookups    keyed.KeyList
	candidates []uint32
	results    []stateful.InputRow
	// joined and remaining divide the rows. matches has an element for each of joined.
	joined, remaining []uint32
	matches           []int64

	// keyChanges is empty unless the input goes to pages. It is then the result of rowcodec.Encoder.Changes.
	keyChanges []byte
	// keyStarts has the index in joined at which each key begins.
	keyStarts []int
	row       []byte
}

// findKeyChanges decides whether the blocks of an input go to pages. That pays if the rows of a key are adjacent.
func (j *hashJoin) findKeyChanges(in *stateful.Input) {
	block := &j.block
	block.keyChanges = block.keyChanges[:0]
	if in.Sorted && j.isSymmetric() && j.tables[j.side].weight && !j.countsCopies() {
		block.keyChanges = j.keys.Changes(block.keyChanges, in.Batch.Rows())
	}
}

// suitsBlock reports whether joinBlock applies to some rows of the current input.
func (j *hashJoin) suitsBlock(s *stateful.Step, r stateful.RowRange) bool {
	if !j.run.enabled && len(j.block.keyChanges) == 0 || r.To-r.From < minBlockRows || j.keys.Failed != nil {
		return false
	}
	if j.countsCopies() && s.State.(*keyed.Tables).Count(rightRuns) >= maxUncountedBlocks {
		return false
	}
	return j.keys.Bytes(r.From, r.To)+j.fields.Bytes(r.From, r.To) <= chunkBytes/maxPageRows
}

// pairsDirectly reports whether each stored row with the key of an input row yields a pair and nothing else.
func (j *hashJoin) pairsDirectly() bool {
	return j.residual == nil && !j.tables[j.other()].matches && !j.plan.Type.FiltersLeft()
}

// joinBlock joins and stores rows. It returns those that must become probes instead, which are valid until
// the next call.
func (j *hashJoin) joinBlock(s *stateful.Step, r stateful.RowRange, eventTimes []int64) (remaining []uint32) {
	block := &j.block
	j.findCandidates(r)
	j.matchBlock(s, r, eventTimes)
	j.out.AddInput(s, r.Branch, int(j.side), &j.fields, block.results)
	clear(block.results) // they would keep spilled pages in memory
	if j.discards || len(block.joined) == 0 {
		return block.remaining
	}
	if !j.run.enabled {
		j.insertJoined(s, r.Branch)
		return block.remaining
	}
	s.Held += int64(len(block.joined))
	j.flushRun(s)
	value := binary.AppendUvarint(j.run.value, uint64(len(block.joined)))
	value = rowcodec.AppendPacked(value, block.matches)
	value = j.keys.AppendBlockOf(value, block.joined)
	value = j.fields.AppendBlockOf(value, block.joined)
	j.run.subkey = append(j.nextRunKey(s), blockSuffix)
	s.State.Put(r.Branch, unindexedTables[j.side], j.run.subkey, value)
	j.run.value = value[:0]
	return block.remaining
}

// insertJoined adds the joined rows of j.block, which have weights, to their pages. Adjacent rows with one
// key read and write their page once.
func (j *hashJoin) insertJoined(s *stateful.Step, b keyed.Branch) {
	block, table, state := &j.block, &j.tables[j.side], s.State.(*keyed.Tables)
	block.lookups.Reset(j.side)
	block.keyStarts = block.keyStarts[:0]
	for i, row := range block.joined {
		if i == 0 || row != block.joined[i-1]+1 || block.keyChanges[row] != 0 {
			block.lookups.End(j.appendKey(block.lookups.Begin(b), int(row)))
			block.keyStarts = append(block.keyStarts, i)
			j.filters[j.side].add(j.hashes[row])
		}
	}
	block.keyStarts = append(block.keyStarts, len(block.joined))

	for k := range block.lookups.Len() {
		_, key := block.lookups.At(k)
		head, found := state.GetAt(&block.lookups, k)
		if !found {
			head = make([]byte, pageHeader)
		}
		table.head = append(table.head[:0], head...)
		for i := block.keyStarts[k]; i < block.keyStarts[k+1]; i++ {
			row := int(block.joined[i])
			block.row = j.fields.AppendRow(block.row[:0], row)
			table.insertWeighted(state, b, key, &storedRow{matches: block.matches[i], weight: j.weights[row], fields: block.row})
			s.Held += j.weights[row]
		}
		if table.head.isEmpty() {
			state.Delete(b, j.side, key)
		} else {
			copy(state.ResizeAt(&block.lookups, k, len(table.head)), table.head)
		}
	}
}

// findCandidates sets the candidates and lookups of j.block. Rows with a null key are among them.
func (j *hashJoin) findCandidates(r stateful.RowRange) {
	block := &j.block
	block.candidates = j.filters[j.other()].selectRows(block.candidates, j.hashes, r.From, r.To)
	if !j.keys.Dense() {
		for row := r.From; row < r.To; row++ {
			if j.hasNullKey(row) {
				block.candidates = append(block.candidates, uint32(row))
			}
		}
		slices.Sort(block.candidates)
		block.candidates = slices.Compact(block.candidates)
	}
	block.lookups.Reset(j.other())
	for _, row := range block.candidates {
		block.lookups.End(j.appendKey(block.lookups.Begin(r.Branch), int(row)))
	}
}

// matchBlock sets the other fields of j.block. The results refer to the stored pages.
func (j *hashJoin) matchBlock(s *stateful.Step, r stateful.RowRange, eventTimes []int64) {
	block, state := &j.block, s.State.(*keyed.Tables)
	format, direct, dense := j.tables[j.other()].rowFormat, j.pairsDirectly(), j.keys.Dense()
	padded := j.emitsAlone(j.side, false)
	block.results, block.remaining = block.results[:0], block.remaining[:0]
	joined := slices.Grow(block.joined[:0], maxBlockRows)[:maxBlockRows]
	matches := slices.Grow(block.matches[:0], maxBlockRows)[:maxBlockRows]
	var stored storedRow
	var count, next, size int
	for row := uint32(r.From); row < uint32(r.To); row++ {
		var weight int64
		ownWeight, isCandidate := j.weights.At(int(row)), next < len(block.candidates) && block.candidates[next] == row
		if isCandidate {
			next++
		}
		if ownWeight == 0 {
			continue
		}
		if isCandidate {
			head, found := state.GetAt(&block.lookups, next-1)
			size += len(head)
			if found && (!direct || size > chunkBytes || page(head).overflow() > 0) || !dense && j.hasNullKey(int(row)) {
				block.remaining = append(block.remaining, row)
				continue
			}
			for offset := pageHeader; offset < len(head); {
				offset = format.read(head, offset, &stored)
				weight += stored.weight
				block.results = append(block.results, stateful.InputRow{
					Row: row, EventTime: eventTimes[row], Weight: ownWeight * stored.weight, Other: stored.fields,
				})
			}
		}
		if padded && weight <= 0 {
			block.results = append(block.results, stateful.InputRow{Row: row, EventTime: eventTimes[row], Weight: ownWeight})
		}
		joined[count], matches[count] = row, weight
		count++
	}
	block.joined, block.matches = joined[:count], matches[:count]
}
