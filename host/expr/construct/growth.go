// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// Growth estimates the text that the plan makes; Result is that of its longest field, and at least 1. A nil plan does no work.
func (p *Plan) Growth() expr.Growth {
	all := expr.Growth{Result: 1}
	if p == nil {
		return all
	}
	add := func(program *expr.Program) {
		g, scale := program.Growth(), 1.0
		if program != nil && program.ReadsRecord(p.record) {
			scale = all.Result
		}
		all.Work += scale * max(g.Work, g.Result) // a bare field or constant is copied when the row leaves
		all.Result = min(max(all.Result, scale*g.Result), math.MaxInt32)
	}
	for i := range p.steps {
		add(p.steps[i].program)
	}
	add(p.where)
	all.Work += float64(p.nullArrayBytes()) / expr.RowFloor
	if fields := p.target.Len(); fields > wideRecord {
		all.Work += float64(8*fields) / expr.RowFloor
	}
	return all
}

// wideRecord is the number of fields above which their fixed-size values count as growth.
const wideRecord = 256

// nullArrayBytes returns the size of the ARRAY fields that the plan may fill with nulls, which take as
// much memory as values.
func (p *Plan) nullArrayBytes() (total int) {
	for i, f := range p.target.Fields() {
		sets := func(s step) bool { return s.field == i && (s.inherit || s.program != nil) }
		if (f.Type.Scalar == types.Array || f.Type.Scalar == types.Struct) && !slices.ContainsFunc(p.steps, sets) {
			total += f.Type.FixedBytes()
		}
	}
	return total
}

// textBytes is the size of all values of a text or list column; 0 for any other, and for nil.
func textBytes(c arrow.Array) int {
	if c != nil && batch.IsNested(c.DataType()) {
		return batch.ValueBytes(c.Data(), 0, c.Len())
	}
	if text, ok := c.(array.BinaryLike); ok && c.Len() > 0 {
		return len(text.ValueBytes())
	}
	return 0
}

// replace sets a field and keeps count of the text of all fields.
func (o *Outcome) replace(field int, next arrow.Array) {
	old := o.Columns[field]
	o.text += textBytes(next) - textBytes(old)
	if old != nil {
		old.Release()
	}
	o.Columns[field] = next
}

// tooLong lists the rows whose fields would pass the payload limit together, if field became next.
func (o *Outcome) tooLong(field int, next arrow.Array) *expr.Failures {
	if more := textBytes(next); more == 0 || o.text+more <= types.MaxPayload {
		return nil
	}
	sizes := make([]int, o.rows)
	for i, c := range o.Columns {
		if i == field {
			c = next
		}
		if text, ok := c.(array.BinaryLike); ok {
			for row := range sizes {
				sizes[row] += text.ValueLen(row)
			}
		} else if c != nil && batch.IsNested(c.DataType()) {
			for row := range sizes {
				sizes[row] += batch.ValueBytes(c.Data(), row, row+1)
			}
		}
	}
	failed := &expr.Failures{}
	for row, size := range sizes {
		if size > types.MaxPayload {
			failed.Rows = append(failed.Rows, expr.Failure{Row: row, Kind: expr.Overflow, Text: "the row would be " + types.BeyondMaxPayload})
		}
	}
	return failed
}
