// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"strings"
)

// Format returns a plan as a tree, with one line for each node.
func Format(q *Query) string { return Printer{}.Query(q) }

// A Printer prints plans. The zero value shows expressions as the compiler sees them.
type Printer struct {
	// Written shows an expression as the user wrote it, where that is known.
	Written bool
	// Exact adds the type to each part of an expression, so that only equal expressions print alike.
	Exact bool
	// Name returns the name of a column. If it is nil, Query numbers the columns that share a name.
	Name func(*Column) string
	// Note, if not nil, returns a text to print behind a node, or "".
	Note func(Node) string
}

// Query returns the outputs of q and the tree of its nodes. A shared input appears below its first reader.
func (p Printer) Query(q *Query) string {
	if p.Name == nil {
		p.Name = UniqueNames(q.Root)
	}
	var outputs []string
	for _, output := range q.Outputs {
		if !output.Hidden {
			outputs = append(outputs, alias(p.name(output.Column), output.Name))
		}
	}
	tree := treeWriter{Printer: p, shared: map[Node]int{}}
	fmt.Fprintf(&tree, "Select %s%s\n", strings.Join(outputs, ", "), p.order(q.Order))
	tree.write([]Node{q.Root}, "")
	return tree.String()
}

// UniqueNames returns names that tell the columns of a plan apart: k, k#2, k#3 and so on.
func UniqueNames(root Node) func(*Column) string {
	names := map[*Column]string{}
	counts := map[string]int{}
	name := func(column *Column) string {
		if names[column] == "" {
			counts[column.Name]++
			names[column] = strings.TrimSuffix(fmt.Sprint(column.Name, "#", counts[column.Name]), "#1")
		}
		return names[column]
	}
	for _, n := range Nodes(root) {
		for _, column := range Defined(n) {
			name(column)
		}
	}
	return name
}

type treeWriter struct {
	Printer
	strings.Builder
	// shared numbers the inputs of Share nodes.
	shared map[Node]int
}

func (w *treeWriter) write(nodes []Node, indent string) {
	for i, n := range nodes {
		line := w.Node(n)
		inputs := Inputs(n)
		if share, ok := n.(*Share); ok {
			if w.shared[share.Input] != 0 {
				inputs = nil
			} else {
				w.shared[share.Input] = len(w.shared) + 1
			}
			line += fmt.Sprintf(" FROM shared plan %d", w.shared[share.Input])
		}
		if w.Note != nil && w.Note(n) != "" {
			line += "  [" + w.Note(n) + "]"
		}
		if i < len(nodes)-1 {
			w.WriteString(indent + "├ " + line + "\n")
			w.write(inputs, indent+"│ ")
		} else {
			w.WriteString(indent + "└ " + line + "\n")
			w.write(inputs, indent+"  ")
		}
	}
}

func (p Printer) name(column *Column) string {
	if p.Name == nil {
		return column.Name
	}
	return p.Name(column)
}

func alias(value, name string) string {
	if value == name {
		return name
	}
	return value + " AS " + name
}

// clause returns keywords and a list with a leading space, or "" if the list is empty.
func clause[T any](keywords string, list []T, format func(T) string) string {
	return when(len(list) > 0, strings.TrimSuffix(" "+keywords, " ")+" "+commas(list, format))
}

func commas[T any](list []T, format func(T) string) string {
	return strings.Join(mapAll(list, format), ", ")
}

func when(condition bool, text string) string {
	if !condition {
		return ""
	}
	return text
}
