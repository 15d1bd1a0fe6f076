// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"slices"

	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
)

// transactionMarks holds the places at which the rows so far are no consistent state of the source.
type transactionMarks struct {
	// continued has a pair (from, to) for each run of marked rows in the batch.
	continued []uint32
	// loading has the tables whose snapshot runs as far as the host knows, and loaded those of them
	// whose snapshot ends with the batch.
	loading map[uint32]bool
	loaded  []uint32
}

// Continued reports that the transaction of the row that was added last has more rows. Views show
// none of them until the transaction ends, which it does with the next unmarked row or with
// [Batch.CaughtUp]. That row may be one of [Batch.Progress]. Source.Reject need not repeat the mark.
//
// A source that resumes inside a transaction must mark all rows before the end of that transaction.
func (b *Batch) Continued() {
	m, rows := &b.marks, uint32(b.Rows())
	last := len(m.continued) - 1
	switch {
	case rows == 0:
	case last > 0 && m.continued[last] >= rows-1:
		m.continued[last] = rows
	default:
		m.continued = append(m.continued, rows-1, rows)
	}
}

// Loading reports whether the source is reading the existing rows of a table. Queries of its views
// wait meanwhile. Tables are numbered from 1, and 0 stands for the whole source.
//
// The beginning takes effect before the rows of the batch, and the end after them. After each Open,
// a source must report its unfinished snapshots again, at the latest with its first row.
//
// If a Replayable source starts without a position, or is Restarted with a Detail, and reports table 0
// before its first row, then the end deletes all other keys; see SourceRequest.Changes. The SDK adds a row
// for each bound. It does not do that for a source with Sequence, partitions, StoresPositions or a [Failer],
// which can send descriptor.BeginSnapshot and descriptor.EndSnapshot itself.
func (b *Batch) Loading(table int, running bool) {
	if table == 0 {
		b.bounds.noteLoading(b, running)
	}
	m, number := &b.marks, uint32(table)
	m.loaded = slices.DeleteFunc(m.loaded, func(other uint32) bool { return other == number })
	switch {
	case running && !m.loading[number]:
		if m.loading == nil {
			m.loading = make(map[uint32]bool)
		}
		m.loading[number] = true
		n := b.note()
		n.Loading = append(n.Loading, number)
	case !running && m.loading[number]:
		m.loaded = append(m.loaded, number)
	}
}

// describe adds the marks to the notices that precede and follow the rows of the batch.
func (m *transactionMarks) describe(before, after *pluginv1.Notice) {
	before.Continued = m.continued
	after.Loaded = m.loaded
	for _, number := range m.loaded {
		delete(m.loading, number)
	}
	m.loaded = nil
}
