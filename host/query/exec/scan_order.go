// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"cmp"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/rowsort"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// maxReorderedBytes bounds the rows that hideOrder keeps in memory.
const maxReorderedBytes = 16 << 20

// hasSensitiveOrder reports whether the order in which a relation is read can depend on a sensitive field.
func hasSensitiveOrder(r *sqlapi.Relation) bool {
	hasSensitive := func(fields []int) bool {
		return slices.ContainsFunc(fields, func(field int) bool { return r.Schema.Field(field).Sensitive })
	}
	return hasSensitive(r.Key) || slices.ContainsFunc(r.Indexes, hasSensitive)
}

// leadingFields returns the fields of a scan that are not sensitive, or nil if that is all of them. The
// scan of a write also has sensitive ones, and its order shows in RETURNING and in the written changes.
func leadingFields(scan *scanCursor) (fields []int) {
	schema := scan.plan.Relation.Schema
	for i, name := range scan.plan.Fields {
		field, ok := schema.Index(name)
		if ok && !schema.Field(field).Sensitive {
			fields = append(fields, i)
		}
	}
	if len(fields) == len(scan.plan.Fields) {
		return nil
	}
	return fields
}

// hideOrder sorts a scan by the fields that it reads, so that it does not tell which of two rows has
// the greater sensitive value.
func (r *run) hideOrder(scan *scanCursor) cursor {
	sorter := rowsort.New(int(min(maxReorderedBytes, r.memoryLimit()/8)))
	sorter.Leading = leadingFields(scan)
	memory := r.manageSorter(sorter)
	var bufferBytes int64
	return cursorFunc(func() (arrow.RecordBatch, error) {
		for scan != nil {
			rows, err := r.pull(scan)
			if err != nil {
				return nil, err
			}
			if rows == nil {
				scan = nil
				if err := memory.beginReading(); err != nil {
					return nil, err
				}
				break
			}
			if err := sorter.Add(rows, nil); err != nil {
				return nil, err
			}
			if err := memory.update(); err != nil {
				return nil, err
			}
		}
		rows, err := sorter.Next()
		if rows == nil {
			memory.reset()
			return nil, cmp.Or(err, r.resizeBuffer(&bufferBytes, 0))
		}
		return rows, cmp.Or(memory.update(), r.resizeBuffer(&bufferBytes, 2*batchBytes(rows)))
	})
}

// maxFirstRows is the number of sorted rows above which a full scan is likely to beat an index.
const maxFirstRows = 100_000

// openRoot opens the last stage. If the query only takes the first rows of a relation, it declares that to the store.
func (r *run) openRoot(w window) cursor {
	compiled := r.plan.compiled
	root := r.newProjection(compiled.Root)
	scan, ok := unmeasured(root.input).(*scanCursor)
	if !ok || len(compiled.Order) == 0 || w.offset+w.limit > maxFirstRows {
		return root
	}
	key := compiled.Order[0]
	value := compiled.Root.Values[key.Field]
	filtered := compiled.Root.Where != nil || scan.plan.Filter != nil
	if !filtered && !scan.plan.Relation.Supplied && value.Program == nil && !(key.Descending && key.NullsFirst) {
		scan.first = &query.FirstRows{Field: scan.plan.Fields[value.Field], Descending: key.Descending, Count: w.offset + w.limit}
	}
	return root
}

// scanExtremes replaces each scan of a range with one for each extreme, which can end after its first row.
func scanExtremes(scans []query.Scan, extremes []sqlapi.Extreme) (limited []query.Scan) {
	if len(extremes) == 0 {
		return scans
	}
	for _, scan := range scans {
		if scan.Keys != nil {
			limited = append(limited, scan)
			continue
		}
		for _, extreme := range extremes {
			scan.First = &query.FirstRows{Field: extreme.Field, Descending: extreme.Greatest, Count: 1}
			limited = append(limited, scan)
		}
	}
	return limited
}
