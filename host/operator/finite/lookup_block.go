// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
)

const (
	// minParallelKeys is the size of a KeyTable from which lookups mostly wait for memory, so that they take most
	// of an operator's time.
	minParallelKeys = 1 << 15
	// A lookupBlock is full at blockRowsPerCore rows for each core, or at maxBlockBytes.
	blockRowsPerCore = 1 << 13
	maxBlockBytes    = 8 << 20
	// A block also takes at most this fraction of the memory of its table, so an operator that spills needs little.
	blockDivisor = 4
	// taskRows is the number of keys that a goroutine looks up before it takes more.
	taskRows = 2048
)

// A lookupBlock collects batches, and then finds all their keys in a large KeyTable on all cores. One batch alone
// would take less time than waking those cores.
//
// An operator calls add until that reports a full block, then find, and then takes the batches in their order. So its
// results do not depend on the number of cores. The zero value is empty.
type lookupBlock struct {
	batches []lookupBatch
	// rows and bytes describe the batches that were added since the block was last empty.
	rows  int
	bytes int64
}

// A lookupBatch is a batch with its keys. After lookupBlock.find, numbers has the result of KeyTable.Find.
type lookupBatch struct {
	rows    arrow.RecordBatch
	keys    []arrow.Array
	numbers []int32
}

// suitsLookupBlock reports whether it pays to collect the lookups in a table. Goroutines cannot share nested keys,
// because the members of those count their nulls on first use.
func suitsLookupBlock(t *KeyTable) bool {
	return t.Len() >= minParallelKeys && !t.nested && runtime.GOMAXPROCS(0) > 1
}

// add keeps a batch and its keys, and reports whether the block is now full for lookups in t.
func (b *lookupBlock) add(t *KeyTable, rows arrow.RecordBatch, keys []arrow.Array) (full bool) {
	n := int(rows.NumRows())
	for _, column := range keys {
		column.Retain()
		column.NullN() // an Arrow column counts its nulls on first use, which is a write
	}
	b.batches = append(b.batches, lookupBatch{rows: rows, keys: append([]arrow.Array(nil), keys...), numbers: make([]int32, n)})
	b.rows += n
	b.bytes += bytesOf(rows.Columns(), 0, n) + bytesOf(keys, 0, n) + int64(4*n+arrayOverhead*(len(keys)+len(rows.Columns())))
	return b.rows >= blockRowsPerCore*runtime.GOMAXPROCS(0) || b.bytes >= min(maxBlockBytes, t.BytesWith(0)/blockDivisor)
}

// find sets the numbers of all batches.
func (b *lookupBlock) find(t *KeyTable) {
	type task struct {
		batch    *lookupBatch
		from, to int
	}
	var tasks []task
	for i := range b.batches {
		rows := len(b.batches[i].numbers)
		for from := 0; from < rows; from += taskRows {
			tasks = append(tasks, task{&b.batches[i], from, min(from+taskRows, rows)})
		}
	}
	inParallel(runtime.GOMAXPROCS(0), len(tasks), func(_, index int) {
		task := tasks[index]
		t.lookUp(task.batch.keys, task.from, task.batch.numbers[task.from:task.to], false)
	})
}

// take removes the first batch. It returns false if the block is empty.
func (b *lookupBlock) take() (first lookupBatch, ok bool) {
	if len(b.batches) == 0 {
		*b = lookupBlock{}
		return first, false
	}
	first = b.batches[0]
	b.batches[0], b.batches = lookupBatch{}, b.batches[1:]
	return first, true
}

// inParallel calls do for each task in [0, tasks) on up to so many goroutines, which it numbers from 0. The caller's is
// the first. A panic continues on the caller's goroutine.
func inParallel(workers, tasks int, do func(worker, task int)) {
	var taken atomic.Int64
	panics := make([]any, min(workers, tasks))
	work := func(worker int) {
		defer func() { panics[worker] = recover() }()
		for task := int(taken.Add(1)) - 1; task < tasks; task = int(taken.Add(1)) - 1 {
			do(worker, task)
		}
	}
	var group sync.WaitGroup
	for worker := 1; worker < len(panics); worker++ {
		group.Go(func() { work(worker) })
	}
	if tasks > 0 {
		work(0)
	}
	group.Wait()
	for _, value := range panics {
		if value != nil {
			panic(value)
		}
	}
}
