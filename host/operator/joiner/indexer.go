// SPDX-License-Identifier: Apache-2.0

package joiner

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

const (
	// Searching a block for some keys costs a small fraction of indexing it. So a batch of up to
	// maxSearchedKeys rows has only the blocks with its keys indexed. After maxSearches of those in a key
	// group, all are, which keeps the total work linear.
	maxSearchedKeys = 8192
	maxSearches     = 6
	// idleRows is the number of rows after which an idle step ends, because input may be waiting.
	idleRows = 16384
)

// indexer is the working memory for moving runs to their pages. Before a row probes, all rows of the other
// side that have its key are moved. The rest follow when the operator is idle.
type indexer struct {
	// searches counts, by side and key group, the searches since all runs were last indexed.
	searches [2][keyed.Groups]uint8
	// prepared has, by key group, the branch that is ready for the current input.
	prepared [keyed.Groups]keyed.Branch
	// wanted has the keys of the current input, with sorted hashes, from the first search on.
	wanted keyFilter
	// moved counts the rows of this step.
	moved int

	keys, fields [2]blockColumns // by side
	hashes       []uint32
	matches      []int64
	lookups      keyed.KeyList
	value, row   []byte
}

func (x *indexer) endInput() {
	clear(x.prepared[:])
	x.wanted = keyFilter{}
}

func (x *indexer) isWanted(hash uint32) bool {
	if !x.wanted.mayHave(hash) {
		return false
	}
	_, found := slices.BinarySearch(x.wanted.hashes, hash)
	return found
}

// blockColumns encodes the rows of some columns of a stored block.
type blockColumns struct {
	rowcodec.Encoder
	decoder *rowcodec.Decoder
	arrays  []arrow.Array
}

// load decodes the columns at the start of value, and returns the bytes after them. It sets s.Err if they
// are malformed. The caller must call release.
func (c *blockColumns) load(s *stateful.Step, value []byte, rows int) (rest []byte) {
	rest, err := c.decoder.AppendBlock(value, rows)
	if err != nil {
		s.Err = err
	}
	if !c.decoder.Lend(&c.Encoder) {
		c.arrays = c.decoder.Finish(s.Bench.Alloc())
		c.Reset(c.arrays)
	}
	return rest
}

func (c *blockColumns) release() {
	for _, column := range c.arrays {
		column.Release()
	}
	c.arrays = nil
	c.Reset(nil)
	c.decoder.Reset()
}

// indexForInput indexes the runs of a branch that the current input may match. If it reports that the step
// must end, some may remain.
func (j *hashJoin) indexForInput(s *stateful.Step, b keyed.Branch) (yielded bool) {
	x, side := &j.indexer, j.other()
	if x.prepared[b.Group()] == b || s.State.(*keyed.Tables).Count(unindexedTables[side]) == 0 {
		return false
	}
	x.prepared[b.Group()] = b
	searches := &x.searches[side][b.Group()]
	if len(j.hashes) > maxSearchedKeys || *searches == maxSearches {
		yielded = j.indexRuns(s, b, side, false)
		if !yielded {
			*searches = 0
		}
		return yielded
	}
	*searches++
	if !x.wanted.known() {
		x.wanted.reset()
		for _, hash := range j.hashes {
			x.wanted.add(hash)
		}
		slices.Sort(x.wanted.hashes)
	}
	return j.indexRuns(s, b, side, true)
}

// indexWhenIdle indexes some runs if the step is idle, and asks for such a step while there are any. Pages
// are larger than runs, so it stops before they would spill.
func (j *hashJoin) indexWhenIdle(s *stateful.Step) {
	state := s.State.(*keyed.Tables)
	j.indexer.moved = 0
	for side := range right + 1 {
		if state.Count(unindexedTables[side]) == 0 {
			continue
		}
		if !s.Idle {
			s.WantsIdle = true
			continue
		}
		if !state.HasRoom() || j.hasFinished(s, right-side) {
			continue
		}
		j.run.streak[side] = 0
		for b := range state.Branches {
			if j.indexRuns(s, b, side, false) {
				s.WantsIdle = true
				return
			}
		}
	}
}

// indexRuns moves the runs of one side of a branch to their pages, and reports whether the step must end.
// With search, it skips the blocks without a wanted key.
func (j *hashJoin) indexRuns(s *stateful.Step, b keyed.Branch, side keyed.Table, search bool) (yielded bool) {
	x, runs := &j.indexer, unindexedTables[side]
	s.Scan(b, runs, nil, nil, false, func(subkey, value []byte) bool {
		if len(subkey) == runKeySize {
			x.value = append(x.value[:0], value...)
			j.indexRows(s, b, side, x.value)
		} else if !j.indexBlock(s, b, side, value, search) {
			return s.Err == nil
		}
		s.State.Delete(b, runs, subkey)
		yielded = s.ShouldYield() || s.Idle && x.moved >= idleRows
		return !yielded
	})
	return yielded
}

func (j *hashJoin) indexRows(s *stateful.Step, b keyed.Branch, side keyed.Table, rest []byte) {
	for len(rest) > 0 {
		var key, fields []byte
		key, rest = stateful.CutSized(rest)
		fields, rest = stateful.CutSized(rest)
		matches, size := binary.Uvarint(rest)
		rest = rest[size:]
		j.tables[side].insert(s.State, b, key, &storedRow{matches: int64(matches), weight: 1, fields: fields}, false)
		j.indexer.moved++
	}
}

// indexBlock copies the rows of a block to their pages, and reports whether it has. It sets s.Err if the
// block is malformed.
func (j *hashJoin) indexBlock(s *stateful.Step, b keyed.Branch, side keyed.Table, value []byte, search bool) bool {
	x := &j.indexer
	keys, fields := &x.keys[side], &x.fields[side]
	if keys.decoder == nil {
		var types []arrow.DataType
		for _, key := range j.plan.Sides[side].Keys {
			types = append(types, key.Type().Arrow())
		}
		keys.decoder = rowcodec.NewDecoder(types)
		fields.decoder = rowcodec.NewSchemaDecoder(j.plan.Sides[side].Values.Arrow())
	}

	// Malformed matches leave no rows, which load rejects.
	rows, size := binary.Uvarint(value)
	x.matches, value, _ = rowcodec.Unpack(x.matches[:0], value[max(size, 0):], int(rows))
	value = keys.load(s, value, len(x.matches))
	defer keys.release()
	if s.Err != nil {
		return false
	}
	x.hashes = keys.Hashes(x.hashes, len(x.matches))
	if search && !slices.ContainsFunc(x.hashes, x.isWanted) {
		return false
	}
	fields.load(s, value, len(x.matches))
	defer fields.release()
	if s.Err == nil {
		j.insertBlock(s, b, side)
	}
	return s.Err == nil
}

// insertBlock adds the loaded block to the pages. Consecutive rows with one key write their page once.
func (j *hashJoin) insertBlock(s *stateful.Step, b keyed.Branch, side keyed.Table) {
	x, table, state := &j.indexer, &j.tables[side], s.State.(*keyed.Tables)
	x.lookups.Reset(side)
	for row := range x.hashes {
		prefix := x.lookups.Begin(b)
		x.lookups.End(stateful.ShortenKey(x.keys[side].AppendShortKey(prefix, row), len(prefix)))
	}
	for _, hash := range x.hashes {
		j.filters[side].add(hash)
	}
	keyOf := func(row int) []byte {
		_, key := x.lookups.At(row)
		return key
	}
	uncounted := side == right && j.plan.Type.FiltersLeft()
	if uncounted {
		j.warmCopies(s, b)
	}
	p := probe{branch: b, storedRow: storedRow{weight: 1}}
	for row := 0; row < len(x.hashes); {
		first, key := row, keyOf(row)
		head, found := state.GetAt(&x.lookups, first)
		if !found {
			head = make([]byte, pageHeader)
		}
		table.head = append(table.head[:0], head...)
		for ; row < len(x.hashes) && x.hashes[row] == x.hashes[first] && bytes.Equal(keyOf(row), key); row++ {
			x.row = x.fields[side].AppendRow(x.row[:0], row)
			p.fields, p.matches = x.row, x.matches[row]
			if uncounted && j.countCopies(s, &p) == 0 {
				s.Held--
			} else {
				table.appendRow(state, b, key, &p.storedRow)
			}
		}
		if table.head.rows() > 0 {
			copy(state.ResizeAt(&x.lookups, first, len(table.head)), table.head)
		}
	}
	x.moved += len(x.hashes)
}

// warmCopies loads the counts of the rows of the loaded right block into the CPU cache. Encoding each row twice
// costs less than waiting for one cache miss after another.
func (j *hashJoin) warmCopies(s *stateful.Step, b keyed.Branch) {
	x := &j.indexer
	for row := range x.hashes {
		x.row = x.fields[right].AppendRow(x.row[:0], row)
		j.from = appendIdentity(j.from[:0], x.row)
		s.State.Hint(b, rightCounts, j.from)
	}
	s.State.Warm()
}
