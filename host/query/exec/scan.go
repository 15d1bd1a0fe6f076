// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"io"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

const (
	// maxCombinedKeys bounds the keys that are looked up if several fields each have several values.
	maxCombinedKeys = 1 << 14
	// maxRangeScans is the number of values above which one full scan replaces a range scan for each.
	maxRangeScans = 64
	// openScanBytes is reserved for a scan with more than a few rows. The store charges for its smallest pages
	// without waiting, so this is what limits the number of open scans.
	openScanBytes = 16 << 10
)

// A valueSet has the values that a field of a relation may have. They are distinct and not null. A set of
// several values only saves work, and may be ignored.
type valueSet struct {
	field  int
	values arrow.Array
}

// A scanCursor reads a relation.
type scanCursor struct {
	run  *run
	plan *sqlapi.StoredScan
	// sets may be added to by a join, before the first call of next.
	sets []valueSet
	// first may be set likewise, if there is no filter.
	first *query.FirstRows

	started bool
	// pending has the scans that follow rows, which may be nil.
	pending []query.Scan
	rows    query.Rows
	// bufferBytes is openScanBytes once that is reserved.
	bufferBytes int64
}

func (c *scanCursor) next() (_ arrow.RecordBatch, err error) {
	if !c.started {
		c.started = true
		c.pending, err = c.scans()
		if err != nil {
			return nil, err
		}
		c.pending = scanExtremes(c.pending, c.plan.Extremes)
	}
	if c.plan.Relation.System && len(c.pending) > 0 {
		c.pending = nil
		return c.run.scanSystem(c.plan)
	}
	for c.rows != nil || len(c.pending) > 0 {
		if c.rows == nil {
			rows, err := c.run.scanRelation(c.run.ctx, c.pending[0])
			if err != nil {
				return nil, err
			}
			c.rows, c.pending = rows, c.pending[1:]
		}
		rows, err := c.rows.Next(c.run.ctx)
		if err == nil && c.bufferBytes == 0 && batchBytes(rows) > openScanBytes/2 {
			err = c.run.resizeBuffer(&c.bufferBytes, openScanBytes)
		}
		if err != io.EOF { //nolint:errorlint // a wrapped io.EOF is a broken connection
			return rows, err
		}
		c.close()
	}
	return nil, c.run.resizeBuffer(&c.bufferBytes, 0)
}

func (c *scanCursor) close() {
	if c.rows != nil {
		c.rows.Close()
		c.rows = nil
	}
}

// unconstrained returns the scan without keys and ranges.
func (c *scanCursor) unconstrained() query.Scan {
	scan := query.Scan{Relation: c.plan.Name, Fields: c.plan.Fields, Filter: c.plan.Filter}
	if len(c.plan.Arguments) > 0 {
		scan.Arguments = make(query.Arguments, slices.Max(c.plan.Arguments)+1)
		for _, i := range c.plan.Arguments {
			scan.Arguments[i] = c.run.arguments[i]
		}
	}
	return scan
}

// scans evaluates the constraints, and returns disjoint scans that together have the selected rows.
func (c *scanCursor) scans() ([]query.Scan, error) {
	if c.plan.Precondition != nil {
		holds, err := c.run.constant(c.plan.Precondition)
		if err != nil || holds.IsNull(0) || !holds.(*array.Boolean).Value(0) {
			return nil, err
		}
	}
	scan := c.unconstrained()
	for _, constraint := range c.plan.Constraints {
		values, err := c.constants(constraint.Values)
		switch {
		case err != nil:
			return nil, err
		case constraint.Op == ast.OpEq:
			c.sets = append(c.sets, valueSet{constraint.Field, values})
		case values.Len() > 0:
			scan.Ranges = append(scan.Ranges, c.rangeOf(constraint.Field, constraint.Op, values))
		case !constraint.Redundant:
			return nil, nil
		}
	}
	slices.SortFunc(c.sets, func(a, b valueSet) int { return a.values.Len() - b.values.Len() })
	if len(c.sets) > 0 && c.sets[0].values.Len() == 0 {
		return nil, nil
	}

	// A single value that is no part of the keys becomes a range.
	scan.Keys = c.takeKeys()
	if scan.Keys == nil {
		scan.First = c.first
	}
	var fixed []int
	for _, set := range c.sets {
		if set.values.Len() == 1 {
			scan.Ranges = append(scan.Ranges, c.rangeOf(set.field, ast.OpEq, set.values))
			fixed = append(fixed, set.field)
		}
	}

	// A few values that continue a prefix of the key or of an index each get a scan.
	isFixed := func(field int) bool { return slices.Contains(fixed, field) }
	for _, set := range c.sets {
		count := set.values.Len()
		if scan.Keys != nil || isFixed(set.field) || count > maxRangeScans || !c.plan.Relation.Orders(set.field, isFixed) {
			continue
		}
		scans := slices.Repeat([]query.Scan{scan}, count)
		for i := range scans {
			value := batch.TakeColumn(set.values, []int32{int32(i)}, memory.DefaultAllocator)
			scans[i].Ranges = append(slices.Clip(scan.Ranges), c.rangeOf(set.field, ast.OpEq, value))
		}
		return scans, nil
	}
	return []query.Scan{scan}, nil
}

func (c *scanCursor) rangeOf(field int, op ast.Op, bound arrow.Array) query.Range {
	r := query.Range{Field: c.plan.Relation.Schema.Field(field).Name, ExcludeLow: op == ast.OpGt, ExcludeHigh: op == ast.OpLt}
	if op != ast.OpLt && op != ast.OpLe {
		r.Low = bound
	}
	if op != ast.OpGt && op != ast.OpGe {
		r.High = bound
	}
	return r
}

// takeKeys removes the first set of each field of the key, and returns all combinations of their values. It
// returns nil, and removes nothing, if a field has no set or there are too many combinations.
func (c *scanCursor) takeKeys() (keys []arrow.Array) {
	find := func(field int) int {
		return slices.IndexFunc(c.sets, func(s valueSet) bool { return s.field == field })
	}
	count, limit := 1, maxCombinedKeys
	for _, field := range c.plan.Relation.Key {
		at := find(field)
		if at < 0 {
			return nil
		}
		count *= c.sets[at].values.Len()
		limit = max(limit, c.sets[at].values.Len())
		if count > limit {
			return nil
		}
	}

	// The number of a combination has a digit for each field.
	stride := 1
	for _, field := range c.plan.Relation.Key {
		at := find(field)
		values := c.sets[at].values
		c.sets = slices.Delete(c.sets, at, at+1)
		if values.Len() < count {
			indexes := make([]int32, count)
			for i := range indexes {
				indexes[i] = int32(i / stride % values.Len())
			}
			stride *= values.Len()
			values = batch.TakeColumn(values, indexes, memory.DefaultAllocator)
		}
		keys = append(keys, values)
	}
	return keys
}

// constants returns the values of a constraint in the form of a valueSet.
func (c *scanCursor) constants(values []*sqlapi.Value) (arrow.Array, error) {
	columns := make([]arrow.Array, len(values))
	for i, value := range values {
		column, err := c.run.constant(value)
		if err != nil {
			return nil, err
		}
		if list, ok := column.(array.ListLike); ok {
			from, to := list.ValueOffsets(0)
			column = array.NewSlice(list.ListValues(), from, to)
			if err := c.run.reserve((to - from) * mapEntryBytes); err != nil {
				return nil, err
			}
		}
		columns[i] = column
	}
	return distinctValues(columns), nil
}

// distinctValues returns the values of one or more columns of a type, without repetitions and nulls.
func distinctValues(columns []arrow.Array) arrow.Array {
	if only := columns[0]; len(columns) == 1 && only.Len() == 1 && only.IsValid(0) {
		return only
	}
	var encoder rowcodec.Encoder
	var key []byte
	var data []arrow.ArrayData
	var spans []batch.Span
	var keys strings.Builder // holds those of seen, which saves an allocation for each
	seen := make(map[string]bool, columns[0].Len())
	for i, column := range columns {
		data = append(data, column.Data())
		encoder.Reset(columns[i : i+1])
		for row := range column.Len() {
			key = encoder.AppendKey(key[:0], row)
			if column.IsValid(row) && !seen[string(key)] {
				keys.Write(key)
				seen[keys.String()[keys.Len()-len(key):]] = true
				spans = batch.AppendSpan(spans, i, row, row+1)
			}
		}
	}
	return batch.Splice(columns[0].DataType(), data, spans, memory.DefaultAllocator)
}
