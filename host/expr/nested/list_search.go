// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/builtin"
)

// The functions in this file compare values by their keys, so they agree with grouping and sorting.
var searchFunctions = []Function{
	{Name: "sql_sort_key", Parameters: "_", Result: "BYTES", Run: sortKey},
	{Name: "sql_nested_greatest", Parameters: "T?...", Result: "T?", Run: extreme(1)},
	{Name: "sql_nested_least", Parameters: "T?...", Result: "T?", Run: extreme(-1)},
	{Name: "sql_list_contains", Parameters: "[T] T?", Result: "BOOL?", Run: contains},
	{Name: "sql_list_position", Parameters: "[T] T?", Result: "I64?", Run: position},
	{Name: "sql_list_any", Parameters: "[BOOL]?", Result: "BOOL?", Run: anyTrue},
	{Name: "sql_list_has_any", Parameters: "[T] [T]", Result: "BOOL", Run: hasAny},
	{Name: "sql_list_has_all", Parameters: "[T] [T]", Result: "BOOL", Run: hasAll},
	{Name: "sql_list_intersect", Parameters: "[T] [T]?", Result: "[T]", Run: intersect},
	{Name: "sql_list_distinct", Parameters: "[T]", Result: "[T]", Run: distinct},
	{Name: "sql_list_sort", Parameters: "[T] STRING STRING", Result: "[T]", Run: sortList},
	{Name: "sql_list_grade_up", Parameters: "[T] STRING STRING", Result: "[I64]", Run: gradeUp},
}

var unknownOrder = &builtin.Defect{Text: "the order must be 'ASC' or 'DESC', and then 'NULLS FIRST' or 'NULLS LAST'"}

// keyOf returns the key of v, which is empty for null. It is valid until the next call.
func (c *Call) keyOf(v Value) []byte {
	// A key has at most two marker bytes for each byte of a flat list.
	if size := 3 * v.Size(); size > cap(c.key) {
		size = max(size, 2*cap(c.key))
		c.Meter.Charge(size - cap(c.key))
		c.key = make([]byte, size)
	}
	c.key = v.appendKey(c.key[:0])
	c.Spend(entryBytes + len(c.key))
	return c.key
}

// retain copies text that is needed until the end of the row.
func (c *Call) retain(text []byte) string {
	c.allocate(entryBytes + len(text))
	return string(text)
}

func sortKey(c *Call) { c.Out.appendBytes(c.keyOf(c.Args[0])) }

func extreme(sign int) func(*Call) {
	return func(c *Call) {
		best, bestKey := Value{}, ""
		for _, arg := range c.Args {
			key := c.retain(c.keyOf(arg))
			if best.IsNull() || !arg.IsNull() && strings.Compare(key, bestKey) == sign {
				best, bestKey = arg, key
			}
		}
		c.Out.Append(best)
	}
}

// index returns the index of the first element that is not distinct from x, or -1.
func (c *Call) index(list, x Value) int {
	wanted := c.retain(c.keyOf(x))
	for i, element := range list.elements {
		if string(c.keyOf(element)) == wanted {
			return i
		}
	}
	return -1
}

// contains is null for a null value, unless the list is empty.
func contains(c *Call) {
	if list, x := c.Args[0], c.Args[1]; !x.IsNull() || list.Len() == 0 {
		c.Out.appendBool(c.index(list, x) >= 0)
	}
}

func position(c *Call) {
	if i := c.index(c.Args[0], c.Args[1]); i >= 0 {
		c.Out.AppendInt(i + 1)
	}
}

// anyTrue combines the elements with OR.
func anyTrue(c *Call) {
	c.Spend(c.Args[0].Len())
	found, unknown := false, false
	for _, element := range c.Args[0].elements {
		found = found || element.IsTrue()
		unknown = unknown || element.IsNull()
	}
	if found || !unknown {
		c.Out.appendBool(found)
	}
}

// keySet maps the key of each element that is not null to the index of its first occurrence.
func (c *Call) keySet(list Value) map[string]int {
	set := map[string]int{}
	for i, element := range list.elements {
		key := c.keyOf(element)
		if _, seen := set[string(key)]; !seen && !element.IsNull() {
			set[c.retain(key)] = i
		}
	}
	return set
}

// unmatched removes the elements of a list from a set of keys, and returns the number that remain.
func (c *Call) unmatched(set map[string]int, list Value) int {
	for _, element := range list.elements {
		delete(set, string(c.keyOf(element)))
	}
	return len(set)
}

func hasAny(c *Call) {
	wanted := c.keySet(c.Args[1])
	count := len(wanted)
	c.Out.appendBool(c.unmatched(wanted, c.Args[0]) < count)
}

func hasAll(c *Call) { c.Out.appendBool(c.unmatched(c.keySet(c.Args[1]), c.Args[0]) == 0) }

// intersect returns the common elements in the order of the longer list, as DuckDB does.
func intersect(c *Call) {
	shorter, longer := c.Args[0], c.Args[1]
	if shorter.Len() > longer.Len() {
		shorter, longer = longer, shorter
	}
	remaining := c.keySet(shorter)
	for _, element := range longer.elements {
		key := c.keyOf(element)
		if _, ok := remaining[string(key)]; ok {
			delete(remaining, string(key))
			c.Out.Elements().Append(element)
		}
	}
	c.Out.End()
}

// distinct returns the first occurrences in reverse. DuckDB's order is that of a hash table, which
// is the same unless keys collide.
func distinct(c *Call) {
	list := c.Args[0]
	firsts := c.keySet(list)
	for i := list.Len() - 1; i >= 0; i-- {
		if first, ok := firsts[string(c.keyOf(list.At(i)))]; ok && first == i {
			c.Out.Elements().Append(list.At(i))
		}
	}
	c.Out.End()
}

// The signs that the arguments of list_sort give to a comparison of keys. The key of null is the least.
var (
	directions = map[string]int{"ASC": 1, "ASCENDING": 1, "DEFAULT": 1, "DESC": -1, "DESCENDING": -1}
	nullOrders = map[string]int{"NULLS FIRST": 1, "NULLS_FIRST": 1, "NULLS LAST": -1, "NULLS_LAST": -1, "DEFAULT": -1}
)

// sortedIndexes sorts the first argument stably, as the other two specify.
func (c *Call) sortedIndexes() []int {
	direction := directions[strings.ToUpper(c.retain(c.Args[1].bytes()))]
	nullOrder := nullOrders[strings.ToUpper(c.retain(c.Args[2].bytes()))]
	if direction == 0 || nullOrder == 0 {
		c.Defect = unknownOrder
		return nil
	}
	var keys []string
	var indexes []int
	for i, element := range c.Args[0].elements {
		keys = append(keys, c.retain(c.keyOf(element)))
		indexes = append(indexes, i)
	}
	slices.SortFunc(indexes, func(i, j int) int {
		c.Spend(len(keys[i]))
		sign := direction
		if keys[i] == "" || keys[j] == "" {
			sign = nullOrder
		}
		return cmp.Or(sign*strings.Compare(keys[i], keys[j]), i-j)
	})
	return indexes
}

func sortList(c *Call) {
	for _, i := range c.sortedIndexes() {
		c.Out.Elements().Append(c.Args[0].At(i))
	}
	c.Out.End()
}

func gradeUp(c *Call) {
	for _, i := range c.sortedIndexes() {
		c.Out.Elements().AppendInt(i + 1)
	}
	c.Out.End()
}
