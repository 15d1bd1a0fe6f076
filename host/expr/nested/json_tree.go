// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// jsonTableFunctions return the rows of a table function as a list.
var jsonTableFunctions = []Function{
	{Name: "sql_json_each", Parameters: "STRING STRING", Result: "_?", Run: jsonRows(false), Type: jsonRowsType, Expands: true},
	{Name: "sql_json_tree", Parameters: "STRING STRING", Result: "_?", Run: jsonRows(true), Type: jsonRowsType, Expands: true},
}

func jsonRowsType([]types.Type) types.Type {
	text, number := types.Of(types.String), types.Of(types.I64)
	return types.ListOf(types.StructOf([]types.Member{
		{Name: "key", Type: text}, {Name: "value", Type: text}, {Name: "type", Type: text}, {Name: "atom", Type: text},
		{Name: "id", Type: number}, {Name: "parent", Type: number},
		{Name: "fullkey", Type: text}, {Name: "path", Type: text},
	}...))
}

// A jsonNode is a value with its place in a document.
type jsonNode struct {
	value json
	// id counts the keys and values that begin before it.
	id int
	// parent is nil, and key has no meaning, for the value at which the function starts.
	parent    *jsonNode
	key, path string
}

var (
	plainKey   = regexp.MustCompile(`^[A-Za-z]\w*$`)
	keyQuoting = strings.NewReplacer(`"`, `\"`, `\`, `\\`)
)

func quotedStep(key string) string { return `."` + keyQuoting.Replace(key) + `"` }

// jsonRows lists the parts of the value at a path or, if recursive, that value and all inside it.
func jsonRows(recursive bool) func(*Call) {
	return func(c *Call) {
		doc, path := c.parse(c.Args[0]), c.Args[1].bytes()
		start := jsonNode{value: c.find(doc, c.parsePath(path, false)), path: c.retain(path)}
		if start.value == nil {
			return
		}
		start.id = c.countBefore(doc, start.value)
		if len(path) > 0 && path[0] != '$' && path[0] != '/' {
			start.path = "$" + quotedStep(start.path)
		}
		if recursive || !start.value.IsObject() && !start.value.IsArray() {
			c.appendNode(&start, recursive)
		}
		c.appendChildren(&start, recursive)
		c.Out.End()
	}
}

// countBefore counts the keys and values in v, including v, that begin before target. Both are slices
// of one document, so the greater capacity begins earlier. For a nil target, it counts all.
func (c *Call) countBefore(v, target json) int {
	if cap(v) <= cap(target) {
		return 0
	}
	count := 1
	for key, part := range c.parts(v) {
		count += c.countBefore(key, target) + c.countBefore(part, target)
	}
	return count
}

func (c *Call) appendChildren(parent *jsonNode, recursive bool) {
	index, id := 0, parent.id+1
	for key, value := range c.parts(parent.value) {
		child := jsonNode{value: value, id: id, parent: parent, key: strconv.Itoa(index)}
		step := "[" + child.key + "]"
		if key != nil {
			child.id++
			child.key = c.retainKey(key)
			step = "." + child.key
			if !plainKey.MatchString(child.key) {
				step = quotedStep(child.key)
			}
		}
		child.path = parent.path + step
		c.appendNode(&child, recursive)
		if recursive {
			c.appendChildren(&child, true)
		}
		index++
		id = child.id + c.countBefore(value, nil)
	}
}

func (c *Call) appendNode(n *jsonNode, withParentID bool) {
	row := c.Out.Elements()
	member := func(name string) *Builder { return row.memberNamed([]byte(name)) }
	appendJSON(c, member("value"), n.value)
	appendJSONType(c, member("type"), n.value)
	if !n.value.IsNull() && !n.value.IsObject() && !n.value.IsArray() {
		appendJSON(c, member("atom"), n.value)
	}
	member("id").AppendInt(n.id)
	member("fullkey").appendBytes([]byte(n.path))
	container := n
	if n.parent != nil {
		container = n.parent
		member("key").appendBytes([]byte(n.key))
		if withParentID {
			member("parent").AppendInt(container.id)
		}
	}
	member("path").appendBytes([]byte(container.path))
	row.padMembers()
	row.End()
}
