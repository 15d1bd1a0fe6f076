// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"bytes"
	"slices"

	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/types"
)

var mapFunctions = []Function{
	{Name: "sql_struct", Parameters: "STRUCT? _?...", Result: "_", Run: makeStruct, Type: structType},
	{Name: "sql_map", Parameters: "[STRING] [T]", Result: "{T}", Run: makeMap},
	{Name: "sql_map_with_values", Parameters: "{_} [T]", Result: "{T}", Run: replaceValues},
	{Name: "sql_map_entries", Parameters: "{_}", Result: "_", Run: concat, Type: entriesType},
	{Name: "sql_map_extract", Parameters: "{T} STRING?", Result: "[T]", Run: extractByKey},
	{Name: "sql_map_concat", Parameters: "{T}?...", Result: "{T}?", Run: concatMaps},
	{Name: "sql_cardinality", Parameters: "{_}", Result: "I64", Run: cardinality},
}

var (
	nullKey      = &builtin.Defect{Text: "a key is null"}
	duplicateKey = &builtin.Defect{Text: "a key occurs twice"}
)

// structType is the type of the first argument, if the others are its members.
func structType(args []types.Type) types.Type {
	if !slices.EqualFunc(childTypes(args[0]), args[1:], types.Type.Equal) {
		return types.Type{}
	}
	return args[0]
}

func makeStruct(c *Call) {
	for i, member := range c.Out.children {
		member.Append(c.Args[i+1])
	}
	c.Out.End()
}

func cardinality(c *Call) { c.Out.AppendInt(c.Args[0].Len()) }

func entriesType(args []types.Type) types.Type { return types.ListOf(args[0].Entry()) }

// appendKey adds an entry to the incomplete map. The caller appends its value to the result.
func (b *Builder) appendKey(key []byte) *Builder {
	entries := b.Elements()
	entries.children[0].appendBytes(key)
	entries.End()
	return entries.children[1]
}

// requireUnique adds a key to a set, and fails the row if it is there already.
func (c *Call) requireUnique(seen map[string]bool, key []byte) {
	if seen[string(key)] {
		c.Defect = duplicateKey
	}
	seen[c.retain(key)] = true
}

func makeMap(c *Call) {
	keys, values := c.Args[0], c.Args[1]
	if keys.Len() != values.Len() {
		c.Defect = differentLengths
		return
	}
	seen := map[string]bool{}
	for i, key := range keys.elements {
		if key.IsNull() {
			c.Defect = nullKey
			return
		}
		c.requireUnique(seen, key.bytes())
		c.Out.appendKey(key.bytes()).Append(values.At(i))
	}
	c.Out.End()
}

// replaceValues does not check the keys, because a decoded map may repeat one.
func replaceValues(c *Call) {
	for i, entry := range c.Args[0].elements {
		c.Out.appendKey(entry.member(0).bytes()).Append(c.Args[1].At(i))
	}
	c.Out.End()
}

// extractByKey returns a list with the value of the last entry that has a key, or an empty list.
func extractByKey(c *Call) {
	entries, key := c.Args[0], c.Args[1]
	c.Spend(entries.Size())
	for i := entries.Len() - 1; i >= 0 && !key.IsNull(); i-- {
		if entry := entries.At(i); bytes.Equal(entry.member(0).bytes(), key.bytes()) {
			c.Out.Elements().Append(entry.member(1))
			break
		}
	}
	c.Out.End()
}

// concatMaps keeps the first position and the last value of each key. It is null if all maps are.
func concatMaps(c *Call) {
	var entries []Value
	positions, found := map[string]int{}, false
	for _, arg := range c.Args {
		found = found || !arg.IsNull()
		for _, entry := range arg.elements {
			key := c.retain(entry.member(0).bytes())
			if i, ok := positions[key]; ok {
				entries[i] = entry
				continue
			}
			positions[key] = len(entries)
			entries = append(entries, entry)
		}
	}
	for _, entry := range entries {
		c.Out.Elements().Append(entry)
	}
	if found {
		c.Out.End()
	}
}
