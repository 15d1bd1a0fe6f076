// SPDX-License-Identifier: Apache-2.0

package finite

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/operator/stateful"
)

// GroupedOrder is stateful.KeyOrder for all rows, but is faster if keys repeat. The load of a view
// uses it to order its rows. It does not keep the columns.
//
// A KeyTable groups the rows, so only the first row of each group is encoded and sorted. For example,
// the keys "b", "a", "b" form two groups, and the order is 1, 0, 2.
func GroupedOrder(keys []arrow.Array, rows int) []uint32 {
	var table KeyTable
	numbers := make([]int32, rows)
	table.Insert(keys, numbers)
	firstRows := appendFirstRows(make([]uint32, 0, table.Len()), numbers, 0)

	// This is a counting sort. next has first the size of each group, and then the place of its next row.
	next := make([]uint32, len(firstRows))
	for _, group := range numbers {
		next[group]++
	}
	var start uint32
	for _, group := range stateful.KeyOrder(keys, len(firstRows), firstRows) {
		size := next[group]
		next[group] = start
		start += size
	}
	order := make([]uint32, rows)
	for row, group := range numbers {
		order[next[group]] = uint32(row)
		next[group]++
	}
	return order
}
