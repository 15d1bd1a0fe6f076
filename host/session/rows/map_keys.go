// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// checkMapKeys returns why a client's batch is refused, or "". Arrow allows a map to repeat a key, but
// lookups and comparisons rely on unique ones.
func checkMapKeys(record arrow.RecordBatch) string {
	var finder repeatedKeyFinder
	for i, column := range record.Columns() {
		if !containsMap(record.Schema().Field(i)) {
			continue
		}
		for row := range column.Len() {
			if finder.find(column, row) {
				return fmt.Sprintf("column %s has a MAP in which a key occurs twice; keep one entry for each key",
					record.ColumnName(i))
			}
		}
	}
	return ""
}

func containsMap(f arrow.Field) bool {
	nested, ok := f.Type.(arrow.NestedType)
	return ok && (nested.ID() == arrow.MAP || slices.ContainsFunc(nested.Fields(), containsMap))
}

// repeatedKeyFinder reuses one buffer for the keys of all maps.
type repeatedKeyFinder struct{ keys []string }

// find reports whether a value has a map with a repeated key, at any depth.
func (f *repeatedKeyFinder) find(column arrow.Array, row int) bool {
	if column.IsNull(row) {
		return false
	}
	if m, ok := column.(*array.Map); ok && f.repeatsKey(m, row) {
		return true
	}
	switch column := column.(type) {
	case *array.Struct:
		for i := range column.NumField() {
			if f.find(column.Field(i), row) {
				return true
			}
		}
	case array.ListLike: // includes maps
		start, end := column.ValueOffsets(row)
		for i := start; i < end; i++ {
			if f.find(column.ListValues(), int(i)) {
				return true
			}
		}
	}
	return false
}

func (f *repeatedKeyFinder) repeatsKey(m *array.Map, row int) bool {
	keys := m.Keys().(*array.String)
	start, end := m.ValueOffsets(row)
	f.keys = f.keys[:0]
	for i := start; i < end; i++ {
		f.keys = append(f.keys, keys.Value(int(i)))
	}
	slices.Sort(f.keys)
	return len(slices.Compact(f.keys)) < len(f.keys)
}
