// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
)

// SortedRows is the input of WindowCalls: rows in the order of a ranker, numbered from 0. It reads them in batches
// as they are needed, and keeps each batch until Discard passes it.
type SortedRows struct {
	// read returns the batch that starts at end. It is nil if all rows are in memory from the start.
	read func() (*SortedBatch, error)
	// batches has the rows before end that were not discarded. count is the number of all rows.
	batches    []*SortedBatch
	end, count int
}

// A SortedBatch has consecutive rows of SortedRows.
type SortedBatch struct {
	// First is the number of its first row.
	First   int
	Columns []arrow.Array
	// Boundaries has the boundary before each row.
	Boundaries []Boundary
}

// End returns the number of the row after the batch.
func (b *SortedBatch) End() int { return b.First + len(b.Boundaries) }

// sortedRowsOf returns rows that are all in memory.
func sortedRowsOf(columns []arrow.Array, boundaries []Boundary) *SortedRows {
	all := &SortedBatch{Columns: columns, Boundaries: boundaries}
	return &SortedRows{batches: []*SortedBatch{all}, end: all.End(), count: all.End()}
}

// BatchOf returns the batch with a row, or nil beyond the last one. The row must not have been discarded.
func (s *SortedRows) BatchOf(row int) (*SortedBatch, error) {
	if row >= s.count {
		return nil, nil
	}
	for row >= s.end {
		next, err := s.read()
		if err != nil {
			return nil, err
		}
		s.batches, s.end = append(s.batches, next), next.End()
	}
	at, _ := slices.BinarySearchFunc(s.batches, row+1, func(b *SortedBatch, end int) int { return b.End() - end })
	return s.batches[at], nil
}

// Discard declares that the rows before one are no longer needed.
func (s *SortedRows) Discard(row int) {
	for len(s.batches) > 0 && s.batches[0].End() <= row {
		s.batches[0], s.batches = nil, s.batches[1:]
	}
}

// PartitionSize returns the number of rows in the partition that starts at a row. Unless all rows are in memory,
// it takes them for one partition.
func (s *SortedRows) PartitionSize(first int) int {
	if s.read == nil {
		if others := slices.Index(s.batches[0].Boundaries[first+1:], FirstOfPartition); others >= 0 {
			return 1 + others
		}
	}
	return s.count - first
}
