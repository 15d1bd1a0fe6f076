// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"bytes"
	"slices"
	"strings"
)

var jsonEdits = []Function{
	{Name: "sql_json_pretty", Parameters: "STRING", Result: "STRING", Run: reformat((*Call).writePretty)},
	{Name: "sql_json_normalize", Parameters: "STRING", Result: "STRING", Run: reformat((*Call).writeSorted)},
	{Name: "sql_json_strip_nulls", Parameters: "STRING", Result: "STRING", Run: reformat((*Call).writeWithoutNulls)},
	{Name: "sql_json_merge_patch", Parameters: "STRING? STRING", Result: "STRING", Run: combine((*Call).writePatched)},
	{Name: "sql_json_deep_merge", Parameters: "STRING? STRING", Result: "STRING", Run: combine((*Call).writeMerged)},
	{Name: "sql_json_merge_patch_diff", Parameters: "STRING? STRING", Result: "STRING", Run: combine((*Call).writeDiff)},
	{Name: "sql_json_set", Parameters: "STRING STRING STRING", Result: "STRING", Run: assign(true, true)},
	{Name: "sql_json_insert", Parameters: "STRING STRING STRING", Result: "STRING", Run: assign(true, false)},
	{Name: "sql_json_replace", Parameters: "STRING STRING STRING", Result: "STRING", Run: assign(false, true)},
	{Name: "sql_json_remove", Parameters: "STRING STRING", Result: "STRING?", Run: remove},
}

func reformat(write func(*Call, json)) func(*Call) {
	return func(c *Call) {
		write(c, c.parse(c.Args[0]))
		c.flush(c.Out)
	}
}

func (c *Call) writePretty(v json) { c.writeIndented(v, "\n") }

// writeIndented writes each part on its own line. margin is the line break and indentation of v.
func (c *Call) writeIndented(v json, margin string) {
	if c.count(v) == 0 {
		c.writeJSON(v)
		return
	}
	inner := margin + "    "
	c.write(v[0])
	for key, value := range c.parts(v) {
		c.separate()
		c.writeString(inner)
		if key != nil {
			c.writeJSON(key)
			c.writeString(": ")
		}
		c.writeIndented(value, inner)
	}
	c.writeString(margin)
	c.write(v[len(v)-1])
}

// writeSorted orders the members of all objects by name.
func (c *Call) writeSorted(v json) {
	if !v.IsObject() {
		c.rewrite(v, func(_, element json) {
			c.separate()
			c.writeSorted(element)
		})
		return
	}
	type member struct {
		name  string
		value json
	}
	var members []member
	for key, value := range c.parts(v) {
		members = append(members, member{c.retainKey(key), value})
	}
	slices.SortStableFunc(members, func(a, b member) int { return strings.Compare(a.name, b.name) })
	c.write('{')
	for _, m := range members {
		c.beginMember([]byte(m.name))
		c.writeSorted(m.value)
	}
	c.write('}')
}

func (c *Call) writeWithoutNulls(v json) {
	c.rewrite(v, func(key, value json) {
		if key == nil || !value.IsNull() {
			c.beginPart(key)
			c.writeWithoutNulls(value)
		}
	})
}

// combine returns a function of two documents. If the first is not an object, the result is the second,
// with any members that are null.
func combine(write func(c *Call, x, y json)) func(*Call) {
	return func(c *Call) {
		x, y := c.parse(c.Args[0]), c.parse(c.Args[1])
		if x == nil || !x.IsObject() && y.IsObject() {
			c.writeJSON(y)
		} else {
			write(c, x, y)
		}
		c.flush(c.Out)
	}
}

// memberIndex returns a function that finds the first member of an object with a key, or nil.
func (c *Call) memberIndex(object json) func(key json) json {
	members := map[string]json{}
	for key, value := range c.parts(object) {
		if name := c.retainKey(key); members[name] == nil {
			members[name] = value
		}
	}
	return func(key json) json { return members[string(c.content(key))] }
}

// writePatched applies a merge patch of RFC 7396, in which null removes a member.
func (c *Call) writePatched(original, patch json) {
	if !patch.IsObject() {
		c.writeJSON(patch)
		return
	}
	if !original.IsObject() {
		original = nil
	}
	c.mergeObjects(original, patch, func(change json) bool { return change == nil }, c.writePatched)
}

// writeMerged is like writePatched, but null keeps the original.
func (c *Call) writeMerged(original, patch json) {
	switch {
	case original.IsObject() && patch.IsObject():
		c.mergeObjects(original, patch, json.IsNull, c.writeMerged)
	case patch.IsNull():
		c.writeJSON(original)
	default:
		c.writeJSON(patch)
	}
}

// mergeObjects writes the members that the patch keeps, followed by those that it sets.
func (c *Call) mergeObjects(original, patch json, keeps func(change json) bool, merge func(original, patch json)) {
	inOriginal, inPatch := c.memberIndex(original), c.memberIndex(patch)
	c.write('{')
	for key, value := range c.parts(original) {
		if keeps(inPatch(key)) {
			c.writeMember(key, value)
		}
	}
	for key, change := range c.parts(patch) {
		if !change.IsNull() {
			c.beginPart(key)
			merge(inOriginal(key), change)
		}
	}
	c.write('}')
}

// writeDiff writes the merge patch that turns one value into another.
func (c *Call) writeDiff(before, after json) {
	if !before.IsObject() || !after.IsObject() {
		c.writeJSON(after)
		return
	}
	inBefore, inAfter := c.memberIndex(before), c.memberIndex(after)
	c.write('{')
	for key := range c.parts(before) {
		if inAfter(key) == nil {
			c.writeMember(key, nil)
		}
	}
	for key, value := range c.parts(after) {
		if old := inBefore(key); !c.equalJSON(old, value) {
			c.beginPart(key)
			c.writeDiff(old, value)
		}
	}
	c.write('}')
}

// assign returns a function that stores a value at a path. The flags tell whether it does so where
// there is no value yet, and where there is one.
func assign(inserts, replaces bool) func(*Call) {
	return func(c *Call) {
		doc, path, value := c.parse(c.Args[0]), c.parsePath(c.Args[1].bytes(), false), c.parse(c.Args[2])
		exists := c.find(doc, path) != nil
		if exists && replaces || !exists && inserts && c.canCreate(doc, path) {
			c.writeEdited(doc, path, value)
		} else {
			c.writeJSON(doc)
		}
		c.flush(c.Out)
	}
}

func remove(c *Call) {
	doc, path := c.parse(c.Args[0]), c.parsePath(c.Args[1].bytes(), false)
	switch {
	case len(path) == 0:
		return
	case c.find(doc, path) == nil:
		c.writeJSON(doc)
	default:
		c.writeEdited(doc, path, nil)
	}
	c.flush(c.Out)
}

// container returns v or, if that is missing, the empty container that is created for the step.
func (s *step) container(v json) json {
	switch {
	case v != nil:
		return v
	case s.inObject:
		return json("{}")
	}
	return json("[]")
}

// canCreate reports whether a path can be completed by adding members and appending elements.
func (c *Call) canCreate(v json, path Path) bool {
	for _, s := range path {
		parent := s.container(v)
		v = c.child(parent, &s)
		if !s.appliesTo(parent) || v == nil && parent.IsArray() && s.index != afterLast && s.index != c.count(parent) {
			return false
		}
	}
	return true
}

// writeEdited writes v with a new value at a path that exists or can be created. nil removes the value.
func (c *Call) writeEdited(v json, path Path, value json) {
	if len(path) == 0 {
		c.writeJSON(value)
		return
	}
	s, last := &path[0], len(path) == 1
	v = s.container(v)
	target := c.child(v, s)
	c.write(v[0])
	for key, part := range c.parts(v) {
		switch isTarget := target != nil && &part[0] == &target[0]; {
		case isTarget && last && value == nil:
		case isTarget:
			c.beginPart(key)
			c.writeEdited(part, path[1:], value)
		case last && key != nil && bytes.Equal(c.content(key), []byte(s.key)): // a duplicate of the target
		default:
			c.writeMember(key, part)
		}
	}
	if target == nil {
		if v.IsObject() {
			c.beginMember([]byte(s.key))
		} else {
			c.separate()
		}
		c.writeEdited(nil, path[1:], value)
	}
	c.write(v[len(v)-1])
}
