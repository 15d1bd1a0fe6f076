// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"slices"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Operation is the word of error.operation for a failure of a construction.
type Operation string

// The operations of this package.
const (
	OpInherit    Operation = "inherit"
	OpSet        Operation = "set"
	OpRouteWhere Operation = "route_where"
	OpFinalize   Operation = "finalize"
	OpBranch     Operation = "branch"
)

// Plan is a checked and compiled construction: immutable and shared by all lanes.
type Plan struct {
	target *types.Schema
	// record is where the programs find the columns set so far: RecordOutput, or RecordTarget for keys and error records.
	record expr.RecordID
	steps  []step
	where  *expr.Program
	// paths are the fields of the failure of WHERE.
	paths []string
	// setOp is the operation of a failing assignment.
	setOp Operation
	// reads and assigned say, by field of the target, what a set-only plan reads before it sets it, and what it sets; nil
	// elsewhere.
	reads, assigned []bool
	// partial is set by Only.
	partial bool
}

// step sets one field: from an input column, from a program, or to null when both are absent.
type step struct {
	// index is the step's position in the whole construction.
	index   int
	field   int
	inherit bool
	input   int
	program *expr.Program
	// paths are the fields assigned and read, sorted, for error.fields.
	paths []string
	// label names the field in the message of a row that program fails.
	label string
	// nullable means that such a row continues with a null; see Plan.NullOnFailure.
	nullable bool
}

// Target is the schema the plan builds.
func (p *Plan) Target() *types.Schema { return p.target }

// Filtered reports whether the construction has a WHERE.
func (p *Plan) Filtered() bool { return p.where != nil }

// Only returns the part of a transforming route that computes one field, without the WHERE. Its outcome
// has nil columns for the fields that it does not need.
func (p *Plan) Only(field int) *Plan {
	part := &Plan{target: p.target, record: p.record, setOp: p.setOp, partial: true}
	pathOf := func(field int) string { return p.record.String() + "." + string(p.target.Field(field).Name) }
	needed := map[string]bool{pathOf(field): true}
	for _, s := range slices.Backward(p.steps) {
		if !needed[pathOf(s.field)] {
			continue
		}
		delete(needed, pathOf(s.field))
		part.steps = append(part.steps, s)
		if s.program != nil {
			for _, path := range s.program.Reads() {
				needed[path] = true
			}
		}
	}
	slices.Reverse(part.steps)
	return part
}

// WithCopy returns a plan that ends by replacing a field with a column of the input, which must have its type.
func (p *Plan) WithCopy(field, input int) *Plan {
	extended := *p
	extended.steps = append(slices.Clone(p.steps), step{index: len(p.steps), field: field, inherit: true, input: input})
	return &extended
}

// paths joins the assigned field with the fields read.
func paths(assigned string, reads []string) []string {
	out := append([]string{assigned}, reads...)
	slices.Sort(out)
	return slices.Compact(out)
}
