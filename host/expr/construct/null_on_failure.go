// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/bitutil"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// NullOnFailure returns a copy of the plan in which a failing assignment to one of the marked fields gives
// null, and keeps its row. fields is by index in the target, and must mark only optional ones.
func (p *Plan) NullOnFailure(fields []bool) *Plan {
	tolerant := *p
	tolerant.steps = slices.Clone(p.steps)
	for i, s := range p.steps {
		tolerant.steps[i].nullable = fields[s.field]
	}
	return &tolerant
}

// FailOnNull returns a copy of the plan in which a row fails if it is null in one of the listed fields of
// the target.
func (p *Plan) FailOnNull(required []int) *Plan {
	fields := slices.Clone(p.target.Fields())
	for _, field := range required {
		fields[field].Optional = false
	}
	strict := *p
	strict.target = types.NewSchema(p.target.Name(), fields)
	return &strict
}

// ReadsOf returns the paths, such as "input.id", that the assignments to each field of the target read.
func (p *Plan) ReadsOf() [][]string {
	reads := make([][]string, p.target.Len())
	for _, s := range p.steps {
		if s.program != nil {
			reads[s.field] = append(reads[s.field], s.program.Reads()...)
		}
	}
	return reads
}

// tolerate adds failures to o.Nulled. It returns those for which the node is at fault, because their rows
// can succeed when they are redelivered.
func (o *Outcome) tolerate(failed *expr.Failures, what Failure) *expr.Failures {
	transient, label := new(expr.Failures), what.Reason
	for _, row := range failed.Rows {
		if row.Kind == expr.Unavailable {
			transient.Rows = append(transient.Rows, row)
			continue
		}
		what.Row, what.Kind, what.Reason = row.Row, row.Kind, label+row.Text
		o.Nulled = append(o.Nulled, what)
	}
	return transient
}

// trimNulled removes the rows that are not kept from o.Nulled.
func (o *Outcome) trimNulled() {
	o.Nulled = slices.DeleteFunc(o.Nulled, func(f Failure) bool { return !bitutil.BitIsSet(o.Keep, f.Row) })
}
