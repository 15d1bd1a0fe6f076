// SPDX-License-Identifier: Apache-2.0

package plan

import "slices"

// Nodes returns each node of a plan once, after its inputs.
func Nodes(root Node) (nodes []Node) {
	Transform(root, collect(&nodes))
	return nodes
}

// Transform rewrites a plan from its leaves to its root. rewrite gets each node once, with inputs that
// are already rewritten, and returns that node or its replacement. Shared inputs stay shared.
func Transform(root Node, rewrite func(Node) Node) Node {
	done := map[Node]Node{}
	var visit func(Node) Node
	visit = func(n Node) Node {
		if done[n] == nil {
			done[n] = rewrite(MapInputs(n, visit))
		}
		return done[n]
	}
	return visit(root)
}

// MapInputs returns n with other inputs, or n itself if none changes.
func MapInputs(n Node, change func(Node) Node) Node {
	changed := false
	mapped := Mapper{Input: func(input Node) Node {
		replacement := change(input)
		changed = changed || replacement != input
		return replacement
	}}.Map(n)
	if !changed {
		return n
	}
	return mapped
}

// Where returns the rows of n for which all conditions are true.
func Where(n Node, conditions ...*Expr) Node {
	var parts []*Expr
	for _, condition := range conditions {
		parts = append(parts, condition.Conjuncts()...)
	}
	parts = slices.DeleteFunc(parts, func(part *Expr) bool { return part.IsBool(true) })
	if len(parts) == 0 {
		return n
	}
	return &Filter{Place: Place{n.Where()}, Input: n, Conditions: parts}
}

// Extend returns the rows of n with further columns.
func Extend(n Node, columns ...Definition) Node {
	if len(columns) == 0 {
		return n
	}
	return &Project{Place: Place{n.Where()}, Input: n, Columns: columns}
}
