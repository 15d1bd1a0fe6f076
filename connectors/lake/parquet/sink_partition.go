// SPDX-License-Identifier: Apache-2.0

package parquet

import (
	"cmp"
	"context"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/compute"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// concurrentFiles is how many partitions are stored at once, so that their fsyncs or requests overlap.
const concurrentFiles = 16

// partitioningSink is a sink that also serves PARTITION BY. An encoder or an array for each partition
// would take far more memory than the host counts for few rows. So it stages whole columns, and has
// its sink encode one partition after another at a commit.
type partitioningSink struct {
	sink
	part string // begins the name of each file; empty without PARTITION BY

	// chunks has the staged arrays of each column, and length their rows in all.
	chunks [][]arrow.Array
	length int32
	// rows has the numbers of the staged rows that are not encoded yet, by directory.
	rows map[string]*[]int32
}

// Open implements sdk.Sink.
func (s *partitioningSink) Open(ctx context.Context, r sdk.SinkRequest) error {
	if r.Partitioned() {
		r.Values = r.Values[:len(r.Values)-1]
		s.part = "part-" + r.Options[descriptor.Subtask] + "-"
		s.unstage(len(r.Values))
	}
	return s.sink.Open(ctx, r)
}

func (s *partitioningSink) unstage(columns int) {
	s.chunks, s.length, s.rows = make([][]arrow.Array, columns), 0, map[string]*[]int32{}
}

// Publish implements sdk.Sink.
func (s *partitioningSink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	if s.part == "" {
		return s.sink.Publish(ctx, p, a)
	}
	for i := range s.chunks {
		own, err := array.Concatenate([]arrow.Array{s.stored(i, p.Value(i))}, memory.DefaultAllocator) // a copy
		if err != nil {
			return encodingFailure(err)
		}
		s.chunks[i] = append(s.chunks[i], own)
	}
	directories := p.Value(len(s.chunks)).(*array.String)
	for row := range p.Len() {
		rows := s.rows[directories.Value(row)]
		if rows == nil {
			rows = new([]int32)
			s.rows[strings.Clone(directories.Value(row))] = rows
		}
		*rows = append(*rows, s.length)
		s.length++
	}
	a.AllDelivered(p)
	return nil
}

// Commit implements sdk.Stager. The files that a failed commit has left are stored first, so no two
// concurrent ones are in the same directory.
func (s *partitioningSink) Commit(ctx context.Context) error {
	if s.part == "" {
		return s.sink.Commit(ctx)
	}
	if err := s.storeSealed(ctx); err != nil {
		return err
	}
	for directory, rows := range s.rows {
		if err := s.encode(ctx, *rows); err != nil {
			return err
		}
		delete(s.rows, directory)
		if err := s.seal(directory + "/" + s.part); err != nil {
			return err
		}
		if len(s.sealed) < concurrentFiles {
			continue
		}
		if err := s.storeSealed(ctx); err != nil {
			return err
		}
	}
	s.unstage(len(s.chunks))
	return s.storeSealed(ctx)
}

// encode writes some staged rows to the sink's file. The first call joins the chunks of each column.
func (s *partitioningSink) encode(ctx context.Context, rows []int32) error {
	numbers := array.NewInt32Builder(memory.DefaultAllocator)
	numbers.AppendValues(rows, nil)
	indexes := numbers.NewArray()
	columns := make([]arrow.Array, len(s.chunks))
	for i, chunks := range s.chunks {
		if len(chunks) > 1 {
			joined, err := array.Concatenate(chunks, memory.DefaultAllocator)
			if err != nil {
				return encodingFailure(err)
			}
			s.chunks[i] = []arrow.Array{joined}
		}
		taken, err := compute.TakeArray(context.WithoutCancel(ctx), s.chunks[i][0], indexes)
		if err != nil {
			return encodingFailure(err)
		}
		columns[i] = taken
	}
	return s.write(columns)
}

// storeSealed stores all sealed files at once, and keeps those that fail.
func (s *partitioningSink) storeSealed(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	files, failures := s.sealed, make([]error, len(s.sealed))
	var group sync.WaitGroup
	for i, f := range files {
		group.Go(func() { failures[i] = s.store.put(ctx, f.suffix, f.data.Bytes()) })
	}
	group.Wait()
	s.sealed = nil
	for i, err := range failures {
		if err != nil {
			s.sealed = append(s.sealed, files[i])
		}
	}
	return cmp.Or(failures...)
}
