// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"context"
	"math"
	"math/bits"
	"runtime"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// A Boundary says how a sorted row differs from the one before it.
type Boundary uint8

// The boundaries.
const (
	// Peer means that both rows have the same partition and the same values of ORDER BY.
	Peer Boundary = iota
	// FirstPeer means that they differ in ORDER BY, but not in their partition.
	FirstPeer
	// FirstOfPartition also marks the first of all rows.
	FirstOfPartition
)

const (
	// sortBytesPerRow is what a sort allocates beside encoded keys: two items, the end of a key, and its results.
	sortBytesPerRow = 16 + 16 + 8 + 4 + 1
	// maxInsertionRows is the length up to which a run is sorted by insertion.
	maxInsertionRows = 24
	// A radix pass has at most 1<<maxRadixBits buckets.
	maxRadixBits = 11
	// minParallelRows is the length from which the buckets of a run are sorted on all cores.
	minParallelRows = 1 << 16
)

// A sorter orders rows as a ranker's machine does: by their partition, then by ORDER BY, and then by their other
// fields. Rows that are equal in all of them keep their order.
//
// It is a radix sort that starts at the most significant digit. All rows begin in one run. A run is sorted by one
// 64-bit word of each row, and the rows with equal words become a run that is sorted by the next word. For example,
// with PARTITION BY a ORDER BY b, the column b is read once for each partition, and the other columns only for
// peers. The places at which runs split are the boundaries of partitions and peers, so no rows are compared again.
type sorter struct {
	ctx     context.Context
	columns []arrow.Array
	levels  []sortLevel
	// partitionLevels counts the leading levels, which are those of PARTITION BY.
	partitionLevels int
	// limit is the number of leading rows of each partition whose order matters.
	limit int

	// These have an element for each row. A run uses only its own part of them.
	items, scratch []sortItem
	boundaries     []Boundary
}

// A sortItem stands for a row. key is an index into the encodedKeys of its run, if that has any.
type sortItem struct {
	word     uint64
	row, key int32
}

// A sortRun is items[from:to], which are equal in all levels before its own.
type sortRun struct {
	from, to, level int
	// stop is the index from which the order does not matter.
	stop int
	// keys is nil unless the level has an encoder. offset is then the end of the words in each key.
	keys   *encodedKeys
	offset int
}

// sortRows returns the indexes of at least one row in sorted order, and the boundary before each of them. In a plan
// with a limit, the rows beyond it may be in any order, and may lack the boundaries among them.
func sortRows(ctx context.Context, plan *model.Ranker, columns []arrow.Array, rows int) ([]int32, []Boundary, error) {
	s := &sorter{ctx: ctx, columns: columns, limit: rows}
	if plan.Limit > 0 && plan.Ranking != model.DenseRank {
		s.limit = int(min(plan.Limit, int64(rows)))
	}
	s.addLevels(plan)
	s.items, s.boundaries = make([]sortItem, rows), make([]Boundary, rows)
	if rows > maxInsertionRows {
		s.scratch = make([]sortItem, rows)
	}
	for i := range s.items {
		s.items[i].row = int32(i)
	}
	s.boundaries[0] = FirstOfPartition
	s.newWorker(runtime.GOMAXPROCS(0)).sortByLevel(sortRun{to: rows, stop: rows})

	order := make([]int32, rows)
	for i, item := range s.items {
		order[i] = item.row
	}
	return order, s.boundaries, context.Cause(ctx)
}

func (s *sorter) addLevels(plan *model.Ranker) {
	keys := slices.Clone(plan.Partition)
	for _, field := range plan.Partition {
		key := model.SortField{Field: field, NullsFirst: true}
		s.levels = appendLevels(s.levels, s.columns[field], key, FirstOfPartition)
	}
	s.partitionLevels = len(s.levels)
	for _, key := range plan.Order {
		s.levels = appendLevels(s.levels, s.columns[key.Field], key, FirstPeer)
		keys = append(keys, key.Field)
	}
	newTieBreaker := func() stateful.OrderEncoder { return stateful.NewTieBreaker(plan.Rows.Values, keys...) }
	s.levels = append(s.levels, sortLevel{newEncoder: newTieBreaker, boundary: Peer})
}

// A sortWorker sorts runs on one goroutine.
type sortWorker struct {
	*sorter
	// cores is the number of goroutines among which it may divide a long run.
	cores int
	// keys has an element for each level, which is nil unless that has an encoder.
	keys []*encodedKeys
}

// newWorker must not be called concurrently, because an Arrow column counts its nulls on first use.
func (s *sorter) newWorker(cores int) *sortWorker {
	w := &sortWorker{sorter: s, cores: cores, keys: make([]*encodedKeys, len(s.levels))}
	for i, level := range s.levels {
		if level.newEncoder != nil {
			w.keys[i] = &encodedKeys{encoder: level.newEncoder()}
			w.keys[i].encoder.Reset(s.columns)
		}
	}
	return w
}

// sortByLevel sorts a run by its level and all later ones.
func (w *sortWorker) sortByLevel(run sortRun) {
	if run.level == w.partitionLevels {
		run.stop = run.from + w.limit
	}
	items := w.items[run.from:run.to]
	run.keys = w.keys[run.level]
	if run.keys == nil {
		w.levels[run.level].loadWords(items)
	} else {
		run.keys.encode(items)
		run.offset = run.keys.loadWords(items, 0)
	}
	w.sortByWords(run)
}

// sortEqualWords continues with a run whose words are equal.
func (w *sortWorker) sortEqualWords(run sortRun) {
	items := w.items[run.from:run.to]
	if run.keys != nil && len(run.keys.of(items[0])) > run.offset {
		run.offset = run.keys.loadWords(items, run.offset)
		w.sortByWords(run)
	} else if run.level+1 < len(w.levels) {
		run.level++
		w.sortByLevel(run)
	}
}

// sortByWords sorts a run whose words are loaded, by those and all that follow.
func (w *sortWorker) sortByWords(run sortRun) {
	items := w.items[run.from:run.to]
	if len(items) <= maxInsertionRows {
		w.sortByInsertion(run)
		return
	}
	low, high := uint64(math.MaxUint64), uint64(0)
	for i := range items {
		low, high = min(low, items[i].word), max(high, items[i].word)
	}
	if low == high {
		w.sortEqualWords(run)
	} else if len(items) < 1<<maxRadixBits || w.ctx.Err() == nil {
		w.sortByRadix(run, low, high)
	}
}

func (w *sortWorker) sortByInsertion(run sortRun) {
	items := w.items[run.from:run.to]
	for i := 1; i < len(items); i++ {
		item, at := items[i], i
		for ; at > 0 && items[at-1].word > item.word; at-- {
			items[at] = items[at-1]
		}
		items[at] = item
	}
	end, boundary := run.to, w.levels[run.level].boundary
	for run.from < min(end, run.stop) {
		word := w.items[run.from].word
		run.to = run.from + 1
		for run.to < end && w.items[run.to].word == word {
			run.to++
		}
		if run.to < end {
			w.boundaries[run.to] = boundary
		}
		if run.to-run.from > 1 {
			w.sortEqualWords(run)
		}
		run.from = run.to
	}
}

// sortByRadix divides a run into buckets by the leading bits of its words, which lie between low and high. It then
// sorts each bucket.
func (w *sortWorker) sortByRadix(run sortRun, low, high uint64) {
	items, scratch := w.items[run.from:run.to], w.scratch[run.from:run.to]
	radixBits := min(bits.Len(uint(len(items))), maxRadixBits)
	shift := max(bits.Len64(high-low)-radixBits, 0) & 63
	var few [256]int32
	ends := resized(few[:], int((high-low)>>shift)+1)

	// An element of ends is first the size of its bucket, then its start, and at last its end.
	for i := range items {
		ends[(items[i].word-low)>>shift]++
	}
	var start int32
	for bucket, size := range ends {
		if size > 0 && start > 0 {
			w.boundaries[run.from+int(start)] = w.levels[run.level].boundary
		}
		ends[bucket] = start
		start += size
	}
	for _, item := range items {
		next := &ends[(item.word-low)>>shift]
		scratch[*next] = item
		*next++
	}
	copy(items, scratch)

	if w.cores > 1 && len(items) >= minParallelRows {
		w.sortBucketsInParallel(run, slices.Clone(ends))
		return
	}
	for bucket := range ends {
		w.sortBucket(run, ends, bucket)
	}
}

// sortBucket sorts one of the buckets of a run, whose ends count from its start.
func (w *sortWorker) sortBucket(run sortRun, ends []int32, bucket int) {
	run.to = run.from + int(ends[bucket])
	if bucket > 0 {
		run.from += int(ends[bucket-1])
	}
	if run.to-run.from > 1 && run.from < run.stop {
		w.sortByWords(run)
	}
}

// sortBucketsInParallel returns when all buckets are sorted.
func (w *sortWorker) sortBucketsInParallel(run sortRun, ends []int32) {
	workers := make([]*sortWorker, w.cores)
	for i := range workers {
		workers[i] = w.newWorker(1)
	}
	inParallel(w.cores, len(ends), func(worker, bucket int) { workers[worker].sortBucket(run, ends, bucket) })
}
