// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"unicode/utf8"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var listFunctions = []Function{
	{Name: "sql_list", Parameters: "T?...", Result: "[T]", Run: makeList},
	{Name: "sql_cast_to_array", Parameters: "[T] I64 BOOL", Result: "[T]?", Run: requireLength},
	{Name: "sql_list_extract", Parameters: "[T] I64", Result: "T?", Run: extract},
	{Name: "sql_list_slice", Parameters: "[T] I64 I64 I64", Result: "<T>", Run: slice},
	{Name: "sql_string_slice", Parameters: "STRING I64 I64", Result: "STRING", Run: sliceString},
	{Name: "sql_blob_slice", Parameters: "BYTES I64 I64", Result: "BYTES", Run: sliceBlob},
	{Name: "sql_list_concat", Parameters: "[T]?...", Result: "<T>", Run: concat},
	{Name: "sql_flatten", Parameters: "[[T]]", Result: "[T]", Run: flatten},
	{Name: "sql_list_select", Parameters: "[T] [I64]", Result: "[T]", Run: selectIndexes, Expands: true},
	{Name: "sql_list_where", Parameters: "[T] [BOOL]", Result: "[T]", Run: selectMask},
	{Name: "sql_list_zip", Parameters: "BOOL? [_]?...", Result: "_", Run: zip, Type: zipType},
	{Name: "sql_list_resize", Parameters: "[T] I64? T?", Result: "[T]", Run: resize, Expands: true},
	{Name: "sql_list_repeat", Parameters: "[T] I64", Result: "<T>", Run: repeat, Expands: true},
	{Name: "sql_range", Parameters: "I64 I64 I64 BOOL", Result: "[I64]", Run: integerRange, Expands: true},
	{Name: "sql_array_to_string", Parameters: "[STRING] STRING", Result: "STRING?", Run: join},
}

var (
	wrongLength  = &builtin.Defect{Unparsable: true, Text: "the list does not have the length of the array"}
	zeroStep     = &builtin.Defect{Text: "the step is zero"}
	nullSelector = &builtin.Defect{Text: "the second list has a null element"}
	negativeSize = &builtin.Defect{Text: "the size is negative"}
)

func makeList(c *Call) {
	for _, arg := range c.Args {
		c.Out.Elements().Append(arg)
	}
	c.Out.End()
}

// requireLength copies a list of the given length. If its third argument is true, others give null.
func requireLength(c *Call) {
	if c.Args[0].Len() == c.Args[1].int() {
		c.Out.Append(c.Args[0])
	} else if !c.Args[2].IsTrue() {
		c.Defect = wrongLength
	}
}

// fromStart converts a position that counts from the end if it is negative. Both count from 1.
func fromStart(position, length int) int {
	if position < 0 {
		return position + length + 1
	}
	return position
}

func extract(c *Call) {
	list := c.Args[0]
	c.Out.Append(list.At(fromStart(c.Args[1].int(), list.Len()) - 1))
}

// bounds returns the indexes [from, to) for two inclusive positions.
func bounds(first, last Value, length int) (from, to int) {
	from = min(max(fromStart(first.int(), length)-1, 0), length)
	return from, min(max(fromStart(last.int(), length), from), length)
}

func slice(c *Call) {
	list, step := c.Args[0], c.Args[3].int()
	from, to := bounds(c.Args[1], c.Args[2], list.Len())
	if step == 0 && from < to {
		c.Defect = zeroStep
		return
	}
	start := from
	if step < 0 {
		from, to = bounds(c.Args[2], c.Args[1], list.Len())
		start = to - 1
	}
	for i := start; from <= i && i < to; i += step {
		c.Out.Elements().Append(list.At(i))
	}
	c.Out.End()
}

func sliceString(c *Call) {
	text := c.Args[0].bytes()
	c.Spend(len(text))
	from, to := bounds(c.Args[1], c.Args[2], utf8.RuneCount(text))
	c.Out.appendBytes(builtin.Substr(text, int64(from+1), int64(to-from)))
}

func sliceBlob(c *Call) {
	blob := c.Args[0].bytes()
	from, to := bounds(c.Args[1], c.Args[2], len(blob))
	c.Out.appendBytes(blob[from:to])
}

func concat(c *Call) {
	for _, list := range c.Args {
		c.Out.appendElements(list)
	}
	c.Out.End()
}

func flatten(c *Call) {
	c.Spend(c.Args[0].Len())
	for _, list := range c.Args[0].elements {
		c.Out.appendElements(list)
	}
	c.Out.End()
}

func selectIndexes(c *Call) {
	for _, position := range c.Args[1].elements {
		if position.IsNull() {
			c.Defect = nullSelector
			return
		}
		c.Out.Elements().Append(c.Args[0].At(position.int() - 1))
	}
	c.Out.End()
}

func selectMask(c *Call) {
	c.Spend(c.Args[1].Len())
	for i, selected := range c.Args[1].elements {
		if selected.IsNull() {
			c.Defect = nullSelector
			return
		}
		if selected.IsTrue() {
			c.Out.Elements().Append(c.Args[0].At(i))
		}
	}
	c.Out.End()
}

func zipType(args []types.Type) types.Type {
	var members []types.Member
	for i, list := range args[1:] {
		members = append(members, types.Member{Name: types.TupleMemberName(i), Type: list.Item()})
	}
	return types.ListOf(types.StructOf(members...))
}

// zip pads the lists to the longest or, if its first argument is true, cuts them to the shortest.
func zip(c *Call) {
	lists := c.Args[1:]
	count := lists[0].Len()
	for _, list := range lists {
		if c.Args[0].IsTrue() {
			count = min(count, list.Len())
		} else {
			count = max(count, list.Len())
		}
	}
	tuples := c.Out.Elements()
	for i := range count {
		for k, list := range lists {
			tuples.children[k].Append(list.At(i))
		}
		tuples.End()
	}
	c.Out.End()
}

func resize(c *Call) {
	list, size, padding := c.Args[0], 0, c.Args[2]
	if !c.Args[1].IsNull() {
		size = c.Args[1].int()
	}
	if size < 0 {
		c.Defect = negativeSize
		return
	}
	kept := min(size, list.Len())
	if !c.fitsRepeated(uint64(size-kept), max(padding.Size(), c.Out.Elements().width)) {
		return
	}
	for i := range kept {
		c.Out.Elements().Append(list.At(i))
	}
	for range size - kept {
		c.Out.Elements().Append(padding)
	}
	c.Out.End()
}

func repeat(c *Call) {
	list, count := c.Args[0], c.Args[1].int()
	if list.Len() > 0 && count > 0 && c.fitsRepeated(uint64(count), list.Size()) {
		for range count {
			c.Out.appendElements(list)
		}
	}
	c.Out.End()
}

// integerRange takes a start, a stop, a step, and whether the stop is included.
func integerRange(c *Call) {
	start, stop, step, inclusive := c.Args[0].int(), c.Args[1].int(), c.Args[2].int(), c.Args[3].IsTrue()
	if step > 0 && start < stop || step < 0 && start > stop || step != 0 && start == stop && inclusive {
		// The distance between two integers always fits in an unsigned one.
		distance, stride := uint64(stop-start), uint64(step)
		if step < 0 {
			distance, stride = -distance, -stride
		}
		if !inclusive {
			distance--
		}
		if !c.fitsRepeated(distance/stride, 8) {
			return
		}
		for i := range int(distance/stride) + 1 {
			c.Out.Elements().AppendInt(start + i*step)
		}
	}
	c.Out.End()
}

// join is null for a list that has only nulls, and the empty string for an empty one.
func join(c *Call) {
	list, found := c.Args[0], false
	c.Spend(list.Len())
	for _, element := range list.elements {
		if element.IsNull() {
			continue
		}
		if found {
			c.write(c.Args[1].bytes()...)
		}
		c.write(element.bytes()...)
		found = true
	}
	if found || list.Len() == 0 {
		c.flush(c.Out)
	}
}
