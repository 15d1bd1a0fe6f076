// SPDX-License-Identifier: Apache-2.0

package plan

import "fmt"

// Validate returns an error if a plan lacks one of the properties that the package comment lists. Such
// an error is a bug in the compiler.
func (c *Context) Validate(q *Query) error {
	v := validator{Context: c, seen: map[Node]bool{}}
	v.node(q.Root, ColumnSet{})
	for _, output := range q.Outputs {
		v.reads(q.Root, Read(output.Column), c.Columns(q.Root))
	}
	return v.err
}

type validator struct {
	*Context
	seen map[Node]bool
	// defined has the columns of the nodes so far, and padded those that one of them pads with nulls.
	defined, padded ColumnSet
	err             error
}

// node checks n after its inputs. outer has the columns of the enclosing queries.
func (v *validator) node(n Node, outer ColumnSet) {
	if v.seen[n] {
		v.report(n, "it has two parents")
		return
	}
	v.seen[n] = true

	// Only the subquery of an Apply sees the columns of its sibling.
	available := outer
	for _, input := range Inputs(n) {
		switch n.(type) {
		case *Apply:
			v.node(input, available)
		case *Share:
			if !v.seen[input] {
				v.node(input, ColumnSet{})
			}
		default:
			v.node(input, outer)
		}
		available = available.Union(v.Columns(input))
	}
	if match, ok := n.(*Match); ok {
		available = available.With(Defined(match)...)
	}
	for _, e := range Exprs(n) {
		v.reads(n, e, available)
	}

	// The rest concerns the nodes above n.
	for _, column := range Defined(n) {
		if v.defined.Has(column) {
			v.report(n, column.Name+" is defined twice")
		}
	}
	v.defined = v.defined.With(Defined(n)...)
	v.padded = v.padded.Union(v.paddedBy(n))
}

func (v *validator) reads(n Node, e *Expr, available ColumnSet) {
	for _, column := range v.List(Reads(e)) {
		if !available.Has(column) {
			v.report(n, column.Name+" is not available")
		}
		if v.padded.Has(column) && !column.Type.Optional {
			v.report(n, column.Name+" is padded with nulls, but is not optional")
		}
	}
}

func (v *validator) report(n Node, problem string) {
	if v.err == nil {
		v.err = fmt.Errorf("%s: %s", Printer{}.Node(n), problem)
	}
}
