// SPDX-License-Identifier: Apache-2.0

package extsort

import (
	"fmt"
	"io"
)

// BucketBits is the number of bits in the number of a bucket.
const (
	BucketBits  = 10
	BucketCount = 1 << BucketBits
)

// Buckets divides rows among BucketCount buckets on disk. It costs much less than a Sorter, because it compares no
// rows and merges no runs.
//
// Rows collect in memory up to Limit, and are then written as one run, in the order of their buckets. Consecutive
// buckets are therefore one range of bytes in each run:
//
//	run 0: | 0 0 | 1 | 2 2 2 |
//	run 1: | 0 | 1 1 1 | 2 |
//
// The rows of one bucket keep the order of their arrival. A Buckets is not safe for concurrent use.
type Buckets struct {
	// Limit is the memory, in bytes, at which the rows move to a file in the temporary directory. It and any one
	// row must together be below 4 GiB.
	Limit int

	// Row i in memory is data[rows[i].start:rows[i+1].start].
	data []byte
	rows []bucketedRow

	file runFile
	runs []*bucketedRun
	// longest is the size of the longest row.
	longest int
}

type bucketedRow struct {
	start  uint32
	bucket uint16
}

// bucketedRowBytes is the size of a bucketedRow, and of its place in the order of a run.
const bucketedRowBytes = 8 + 4

// A bucketedRun has the rows of bucket i at the bytes [starts[i], starts[i+1]) after offset.
type bucketedRun struct {
	offset int64
	starts [BucketCount + 1]uint32
}

const bucketedRunBytes = 8 + 4*(BucketCount+1)

// Size returns the bytes of memory that Spill would free.
func (b *Buckets) Size() int { return cap(b.data) + cap(b.rows)*bucketedRowBytes }

// MergeBytes returns the memory that is needed to locate and read the rows on disk, or 0 if there are none.
func (b *Buckets) MergeBytes() int {
	if len(b.runs) == 0 {
		return 0
	}
	return len(b.runs)*bucketedRunBytes + b.bufferBytes() + b.longest
}

func (b *Buckets) bufferBytes() int { return segment{length: b.file.size}.bufferBytes() }

// Add copies a row to a bucket.
func (b *Buckets) Add(bucket int, row []byte) error {
	b.rows = append(b.rows, bucketedRow{uint32(len(b.data)), uint16(bucket)})
	b.data = append(b.data, row...)
	if len(b.data)+len(b.rows)*bucketedRowBytes < b.Limit {
		return nil
	}
	if len(row) > b.Limit/4 { // the memory for such a row is not worth keeping
		return b.Spill()
	}
	return b.writeRun()
}

// Spill moves the rows in memory to disk, and frees that memory.
func (b *Buckets) Spill() error {
	err := b.writeRun()
	b.data, b.rows = nil, nil
	return err
}

// writeRun moves the rows in memory to a new run.
func (b *Buckets) writeRun() error {
	if len(b.rows) == 0 {
		return nil
	}
	order, ends := b.orderByBucket()
	run := &bucketedRun{offset: b.file.size}
	written, err := b.file.Append(func(yield func(key, row []byte) bool) {
		start := 0
		for bucket, end := range ends {
			for _, index := range order[start:end] {
				if !yield(nil, b.row(int(index))) {
					return
				}
			}
			start = end
			run.starts[bucket+1] = uint32(b.file.size - run.offset)
		}
	})
	b.data, b.rows = b.data[:0], b.rows[:0]
	if err != nil {
		return fmt.Errorf("cannot divide the rows on disk (TMPDIR sets the directory): %w", err)
	}
	b.runs = append(b.runs, run)
	b.longest = max(b.longest, written.longest)
	return nil
}

// orderByBucket returns the indexes of the rows in memory, ordered by bucket, and where each bucket ends among them.
func (b *Buckets) orderByBucket() (order []uint32, ends *[BucketCount]int) {
	// An element of ends is first the size of its bucket, then its start, and at last its end.
	ends = new([BucketCount]int)
	for _, row := range b.rows {
		ends[row.bucket]++
	}
	start := 0
	for bucket, size := range ends {
		ends[bucket] = start
		start += size
	}
	order = make([]uint32, len(b.rows))
	for index, row := range b.rows {
		order[ends[row.bucket]] = uint32(index)
		ends[row.bucket]++
	}
	return order, ends
}

func (b *Buckets) row(index int) []byte {
	if index+1 == len(b.rows) {
		return b.data[b.rows[index].start:]
	}
	return b.data[b.rows[index].start:b.rows[index+1].start]
}

// A BucketRange has the buckets [From, To).
type BucketRange struct{ From, To int }

// Read returns a function that returns the next row in some ranges, and io.EOF from the end on. Each row is valid
// until the next call. It omits the rows in memory, so call Spill first.
func (b *Buckets) Read(ranges []BucketRange) func() ([]byte, error) {
	reader := b.file.Open(segment{length: b.file.size})
	reader.seek(&b.file, segment{})
	nextRun := 0
	return func() ([]byte, error) {
		for {
			row, _, err := reader.Next()
			if err != io.EOF { //nolint:errorlint // a truncated record is not the end
				return row, err
			}
			if nextRun == len(b.runs) && len(ranges) > 0 {
				nextRun, ranges = 0, ranges[1:]
			}
			if len(ranges) == 0 || len(b.runs) == 0 {
				return nil, io.EOF
			}
			run := b.runs[nextRun]
			nextRun++
			from, to := int64(run.starts[ranges[0].From]), int64(run.starts[ranges[0].To])
			reader.seek(&b.file, segment{offset: run.offset + from, length: to - from})
		}
	}
}

// Reset discards the rows and their file. It must follow the last use.
func (b *Buckets) Reset() {
	b.file.Close()
	*b = Buckets{Limit: b.Limit}
}
