// SPDX-License-Identifier: Apache-2.0

package nested

import "bytes"

// A jsonReader appends something about the value at a path, which is nil if there is none.
type jsonReader func(c *Call, out *Builder, v json)

// jsonQueryFunctions declares three forms of each function with a path. That with the suffix _all
// takes wildcards, and that with _each a list of paths.
func jsonQueryFunctions() []Function {
	functions := []Function{
		{Name: "sql_json_valid", Parameters: "STRING", Result: "BOOL", Run: jsonValid},
		{Name: "sql_json_value", Parameters: "STRING STRING", Result: "STRING?", Run: jsonScalar},
		{Name: "sql_json_contains", Parameters: "STRING STRING", Result: "BOOL", Run: jsonContains},
		{Name: "sql_json_structure", Parameters: "STRING", Result: "STRING", Run: jsonStructure},
	}
	add := func(name, result, optional string, read jsonReader) {
		list := "[" + result + "]"
		functions = append(functions,
			Function{Name: name, Parameters: "STRING STRING", Result: result + optional, Run: read.one},
			Function{Name: name + "_all", Parameters: "STRING STRING", Result: list, Run: read.all},
			Function{Name: name + "_each", Parameters: "STRING [STRING]", Result: list, Run: read.each})
	}
	add("sql_json_extract", "STRING", "?", nullIfMissing(appendJSON))
	add("sql_json_extract_string", "STRING", "?", appendJSONText)
	add("sql_json_exists", "BOOL", "", func(_ *Call, out *Builder, v json) { out.appendBool(v != nil) })
	add("sql_json_type", "STRING", "?", nullIfMissing(appendJSONType))
	add("sql_json_keys", "[STRING]", "?", nullIfMissing(appendJSONKeys))
	add("sql_json_array_length", "I64", "?", nullIfMissing(appendJSONLength))
	return functions
}

func (read jsonReader) one(c *Call) {
	read(c, c.Out, c.find(c.parse(c.Args[0]), c.parsePath(c.Args[1].bytes(), false)))
}

func (read jsonReader) all(c *Call) {
	c.findAll(c.parse(c.Args[0]), c.parsePath(c.Args[1].bytes(), true), func(v json) { read(c, c.Out.Elements(), v) })
	c.Out.End()
}

func (read jsonReader) each(c *Call) {
	doc := c.parse(c.Args[0])
	for _, path := range c.Args[1].elements {
		if path.IsNull() {
			c.Defect = nullElement
			return
		}
		read(c, c.Out.Elements(), c.find(doc, c.parsePath(path.bytes(), false)))
	}
	c.Out.End()
}

func nullIfMissing(read jsonReader) jsonReader {
	return func(c *Call, out *Builder, v json) {
		if v == nil {
			out.AppendNull()
		} else {
			read(c, out, v)
		}
	}
}

func appendJSON(c *Call, out *Builder, v json) {
	c.writeJSON(v)
	c.flush(out)
}

// appendJSONText appends a string without its quotes, null as SQL's null, and other values as JSON.
func appendJSONText(c *Call, out *Builder, v json) {
	switch {
	case v.IsNull():
		out.AppendNull()
	case v.IsString():
		out.appendBytes(c.content(v))
	default:
		appendJSON(c, out, v)
	}
}

func appendJSONType(_ *Call, out *Builder, v json) { out.appendBytes([]byte(jsonType(v))) }

func appendJSONKeys(c *Call, out *Builder, v json) {
	if v.IsObject() {
		for key := range c.parts(v) {
			out.Elements().appendBytes(c.content(key))
		}
	}
	out.End()
}

func appendJSONLength(c *Call, out *Builder, v json) {
	if v.IsArray() {
		out.AppendInt(c.count(v))
	} else {
		out.AppendInt(0)
	}
}

// tryParse is parse, but malformed text does not fail the row. A document beyond the limits still
// does, because it may be valid.
func (c *Call) tryParse(arg Value) json {
	doc := c.parse(arg)
	if c.Defect != nil && c.Defect.Unparsable {
		c.Defect = nil
	}
	return doc
}

func jsonValid(c *Call) { c.Out.appendBool(c.tryParse(c.Args[0]) != nil) }

// jsonScalar is Flink's json_value. Errors give null by default, so both modes of a path are alike.
func jsonScalar(c *Call) {
	doc := c.tryParse(c.Args[0])
	v := c.find(doc, c.parsePath(TrimPathMode(c.Args[1].bytes()), false))
	if !v.IsObject() && !v.IsArray() {
		appendJSONText(c, c.Out, v)
	}
}

// TrimPathMode removes the word lax or strict before a path.
func TrimPathMode(path []byte) []byte {
	start := max(bytes.IndexByte(path, '$'), 0)
	mode := bytes.TrimSpace(path[:start])
	if bytes.EqualFold(mode, []byte("lax")) || bytes.EqualFold(mode, []byte("strict")) {
		return path[start:]
	}
	return path
}

func jsonContains(c *Call) {
	haystack, needle := c.parse(c.Args[0]), c.parse(c.Args[1])
	c.Out.appendBool(c.Defect == nil && c.containsAnywhere(haystack, needle))
}

func (c *Call) containsAnywhere(v, needle json) bool {
	return c.includes(v, needle) || c.anyPart(v, func(_, part json) bool { return c.containsAnywhere(part, needle) })
}

func (c *Call) anyPart(v json, match func(key, part json) bool) bool {
	for key, part := range c.parts(v) {
		if match(key, part) {
			return true
		}
	}
	return false
}

// includes reports whether v equals needle, apart from further members, further elements and their order.
func (c *Call) includes(v, needle json) bool {
	switch {
	case v.IsObject() && needle.IsObject():
		return !c.anyPart(needle, func(key, wanted json) bool {
			return !c.includes(c.child(v, &step{inObject: true, key: string(c.content(key))}), wanted)
		})
	case v.IsArray() && needle.IsArray():
		return !c.anyPart(needle, func(_, wanted json) bool {
			return !c.anyPart(v, func(_, element json) bool { return c.includes(element, wanted) })
		})
	}
	return c.equalJSON(v, needle)
}

// equalJSON compares the normalized texts of two values. A missing value equals none.
func (c *Call) equalJSON(x, y json) bool {
	if x == nil || y == nil || x.IsObject() != y.IsObject() || x.IsArray() != y.IsArray() {
		return false
	}
	c.Spend(len(x) + len(y))
	start := len(c.Text)
	c.writeSorted(x)
	middle := len(c.Text)
	c.writeSorted(y)
	equal := bytes.Equal(c.Text[start:middle], c.Text[middle:])
	c.Text = c.Text[:start]
	return equal
}

func jsonStructure(c *Call) {
	c.writeStructure([]json{c.parse(c.Args[0])})
	c.flush(c.Out)
}

// writeStructure describes the common type of some values.
func (c *Call) writeStructure(values []json) {
	// The parts of all values are grouped by key. Elements have the empty one.
	common := "NULL"
	var names []string
	parts := map[string][]json{}
	for _, v := range values {
		common = commonJSONType(common, jsonType(v))
		for key, part := range c.parts(v) {
			name := c.retainKey(key)
			if parts[name] == nil {
				names = append(names, name)
			}
			parts[name] = append(parts[name], part)
		}
	}
	switch {
	case common == "ARRAY":
		c.write('[')
		c.writeStructure(parts[""])
		c.write(']')
	case common != "OBJECT":
		c.writeJSONString([]byte(common))
	case names == nil:
		c.writeString(`"JSON"`)
	default:
		c.write('{')
		for _, name := range names {
			c.beginMember([]byte(name))
			c.writeStructure(parts[name])
		}
		c.write('}')
	}
}

// retainKey returns the name of a member, or "" for the nil key of an element.
func (c *Call) retainKey(key json) string {
	if key == nil {
		return c.retain(nil)
	}
	return c.retain(c.content(key))
}

var numericJSONTypes = map[string]bool{"UBIGINT": true, "BIGINT": true, "HUGEINT": true, "DOUBLE": true}

func commonJSONType(x, y string) string {
	switch {
	case x == y || y == "NULL":
		return x
	case x == "NULL":
		return y
	case !numericJSONTypes[x] || !numericJSONTypes[y]:
		return "JSON"
	case x == "DOUBLE" || y == "DOUBLE":
		return "DOUBLE"
	}
	return "HUGEINT"
}
