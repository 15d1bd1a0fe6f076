// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/storage/extsort"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

const (
	// A finite operator takes about stateBytesPerRow for a row beside its values, and stateBytesPerField for each
	// field of its results.
	stateBytesPerRow   = 32
	stateBytesPerField = 16
	// Buckets are combined up to this fraction of partitionBytes, so that their state stays in the CPU cache.
	combinedBucketsDivisor = 8
)

// A bucketedCursor computes a finite operator whose state does not fit in memory. It has three phases:
//
//  1. It divides the rows of each input among buckets on disk, by the hash of their key.
//  2. It runs a new finite operator for each range of small buckets. A join stores the side that is smaller in those.
//  3. It passes the buckets that are too large for that to computeBySorting. Such a bucket has a very frequent key,
//     unless the input is about a thousand times the size of a partition.
type bucketedCursor struct {
	run    *run
	stage  *sqlapi.Stage
	plan   *operatorPlan
	inputs []cursor

	// divided has the rows of each input. It is nil before the first call of next.
	divided []*bucketedRows
	// nextBucket is the first that phase 2 has not visited. large has those that it has left out.
	nextBucket int
	large      []extsort.BucketRange
	// current is nil between two operators.
	current cursor
}

func (c *bucketedCursor) next() (arrow.RecordBatch, error) {
	if c.divided == nil {
		for input := range c.inputs {
			if err := c.divide(input); err != nil {
				return nil, err
			}
		}
	}
	for {
		if c.current == nil {
			c.current = c.nextOperator()
		}
		if c.current == nil {
			break
		}
		rows, err := c.run.pull(c.current)
		if rows != nil || err != nil {
			return rows, err
		}
		c.current = nil
	}
	for _, input := range c.divided {
		input.memory.reset()
		c.run.releaseDisk(input.bytes)
		input.bytes = 0
	}
	return nil, nil
}

// divide reads all rows of an input, and appends them to c.divided.
func (c *bucketedCursor) divide(input int) error {
	b := &bucketedRows{
		run: c.run, schema: c.stage.Inputs[input].Schema.Arrow(),
		rowOverhead: stateBytesPerRow + c.plan.spec.EntryBytes + stateBytesPerField*int64(len(c.stage.Schema.Fields())),
	}
	b.buckets.Limit = int(c.run.sorterBytes())
	b.memory = c.run.manageSorter(&b.buckets)
	b.memory.reading = true // the index of each run is in memory from the start
	c.divided = append(c.divided, b)
	for {
		rows, err := c.run.pull(c.inputs[input])
		if err != nil {
			return err
		}
		if rows == nil {
			break
		}
		if err := b.add(rows, c.run.hashKeys(c.plan, input, rows, b.count)); err != nil {
			return err
		}
	}
	if err := b.buckets.Spill(); err != nil {
		return spillError(err)
	}
	return b.memory.update()
}

// nextOperator returns the cursor for the next buckets, or nil if there are none.
func (c *bucketedCursor) nextOperator() cursor {
	for c.nextBucket < extsort.BucketCount {
		buckets, stateBytes := c.combineBuckets()
		c.nextBucket = buckets.To
		smallest := slices.Min(stateBytes)
		if smallest > c.run.partitionBytes() {
			c.large = append(c.large, buckets)
			continue
		}
		order := []int{0}
		if len(c.inputs) > 1 {
			stored := slices.Index(stateBytes, smallest)
			order = []int{stored, 1 - stored}
		}
		return &operatorCursor{run: c.run, stage: c.stage, plan: c.plan, inputs: c.read(buckets), unread: order}
	}
	if c.large == nil {
		return nil
	}
	inputs := c.read(c.large...)
	c.large = nil
	return c.run.computeBySorting(c.stage, inputs)
}

// combineBuckets returns one or more buckets from c.nextBucket on, and the state that each input would take for them.
func (c *bucketedCursor) combineBuckets() (buckets extsort.BucketRange, stateBytes []int64) {
	buckets = extsort.BucketRange{From: c.nextBucket, To: c.nextBucket}
	stateBytes = make([]int64, len(c.divided))
	for ; buckets.To < extsort.BucketCount; buckets.To++ {
		extended := slices.Clone(stateBytes)
		for i, input := range c.divided {
			extended[i] += input.bucketStateBytes[buckets.To]
		}
		if buckets.To > buckets.From && slices.Min(extended) > c.run.partitionBytes()/combinedBucketsDivisor {
			break
		}
		stateBytes = extended
	}
	return buckets, stateBytes
}

// read returns a cursor for each input, over the rows in some buckets.
func (c *bucketedCursor) read(ranges ...extsort.BucketRange) []cursor {
	inputs := make([]cursor, len(c.divided))
	for i, input := range c.divided {
		nextRow := input.buckets.Read(ranges)
		inputs[i] = c.run.decoded(input.schema, func() ([]byte, error) {
			row, err := nextRow()
			if err != nil {
				return nil, spillError(err)
			}
			return row, nil
		})
	}
	return inputs
}

// bucketedRows has the rows of one input, divided by the leading bits of the hash of their key.
type bucketedRows struct {
	run     *run
	schema  *arrow.Schema
	buckets extsort.Buckets
	memory  *sorterMemory
	// count and bytes describe all rows.
	count, bytes int64
	// bucketStateBytes estimates the memory of an operator that stores the rows of each bucket. Each row counts
	// with its size and rowOverhead.
	bucketStateBytes [extsort.BucketCount]int64
	rowOverhead      int64
}

func (b *bucketedRows) add(rows arrow.RecordBatch, hashes []uint64) error {
	var encoder rowcodec.Encoder
	encoder.Reset(rows.Columns())
	var data []byte
	var added int64
	for row, hash := range hashes {
		bucket := int(hash >> (64 - extsort.BucketBits))
		data = encoder.AppendRow(data[:0], row)
		if err := b.buckets.Add(bucket, data); err != nil {
			return spillError(err)
		}
		added += int64(len(data))
		b.bucketStateBytes[bucket] += int64(len(data)) + b.rowOverhead
	}
	b.count += int64(len(hashes))
	b.bytes += added
	if err := b.run.reserveDisk(added); err != nil {
		return err
	}
	return b.memory.update()
}
