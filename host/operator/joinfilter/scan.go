// SPDX-License-Identifier: Apache-2.0

package joinfilter

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/bounds"
)

// A Scan belongs to one reader of a table. It is safe for concurrent use.
type Scan struct {
	table  *table
	filter *expr.Program
	// requires is set before the table is read. Keys of later tables come first, as they are more selective.
	requires []requirement

	mu       sync.Mutex // guards the builders
	collects []*keys
}

// keys has the values of a field in the rows that a scan passes.
type keys struct {
	field   int
	builder bounds.KeySetBuilder
	// all is nil until the table is complete.
	all atomic.Pointer[bounds.Range]
}

// A requirement restricts a field to the keys of another scan.
type requirement struct {
	field int
	among *keys
}

func (t transfer) connect() {
	from, to := t.from.scan, t.to.scan
	i := slices.IndexFunc(from.collects, func(k *keys) bool { return k.field == t.from.field })
	if i < 0 {
		i = len(from.collects)
		from.collects = append(from.collects, &keys{field: t.from.field})
	}
	to.requires = slices.Insert(to.requires, 0, requirement{t.to.field, from.collects[i]})
}

// ranges returns the requirements whose keys are complete.
func (s *Scan) ranges() (ranges []bounds.Range) {
	for _, required := range s.requires {
		if all := required.among.all.Load(); all != nil {
			r := *all
			r.Field = required.field
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// Select takes the rows of a record that have passed the reader's own filter, and returns those that may have a
// match. It overwrites rows. In both lists, nil means all rows.
func (s *Scan) Select(record arrow.RecordBatch, rows []uint32) []uint32 {
	if rows == nil {
		rows = make([]uint32, record.NumRows())
		for i := range rows {
			rows[i] = uint32(i)
		}
	}
	for _, r := range s.ranges() {
		rows = r.Select(record.Column(r.Field), rows)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.collects {
		k.builder.Add(record.Column(k.field), rows)
	}
	if len(rows) == int(record.NumRows()) {
		return nil
	}
	return rows
}

// finish frees the builders, and publishes their keys if they are complete.
func (s *Scan) finish(complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range s.collects {
		all := k.builder.Finish()
		if complete {
			k.all.Store(&all)
		}
	}
}
