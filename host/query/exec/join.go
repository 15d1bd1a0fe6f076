// SPDX-License-Identifier: Apache-2.0

package exec

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// The inputs of a join.
const left, right = 0, 1

// maxLookupRows is the size of a side up to which the other is looked up instead of scanned.
const maxLookupRows = 4096

// A lookup describes a side of a join that reads a relation, and needs only the rows that have a match.
type lookup struct {
	scan *scanCursor
	// fields are fields of the relation. They must equal the columns of the other side with the indexes in columns.
	fields, columns []int
}

// chooseStoredSide returns the side of a join that its operator gets first, and so must store. The rows of the
// other pass through it. There are no statistics, so it reads ahead on both sides until one ends.
func (c *operatorCursor) chooseStoredSide(join *model.Joiner) (int, error) {
	var sides [2]*spool
	var lookups [2]*lookup
	for i, input := range c.inputs {
		lookups[i] = c.findLookup(join, i)
		sides[i] = &spool{run: c.run, input: input, readers: 1}
		c.inputs[i] = sides[i].newReader()
	}
	c.readAhead = sides[:]

	// If either side can be looked up, the one with conditions of its own is likely to be the smaller.
	target := right
	if lookups[right] == nil || lookups[left] != nil && lookups[right].conditions() > lookups[left].conditions() {
		target = left
	}
	if lookups[target] != nil {
		if err := lookups[target].restrict(sides[1-target]); err != nil {
			return 0, err
		}
	}
	if join.AsOf { // a later right row would replace results
		return right, nil
	}

	// Storing the left side costs more if its rows are also withheld.
	leftCost := int64(1)
	if c.stage.Retracts {
		leftCost = 4
	}
	for {
		smaller := right
		if leftCost*sides[left].bytes < sides[right].bytes {
			smaller = left
		}
		if sides[smaller].ended {
			return smaller, nil
		}
		if sides[left].bytes+sides[right].bytes > c.run.memoryLimit()/2 {
			break
		}
		if err := sides[smaller].readAhead(); err != nil {
			return 0, err
		}
	}
	if sides[left].ended && !sides[right].ended {
		return left, nil
	}
	return right, nil
}

// findLookup returns nil unless the equalities of a join let one side use its key or an index.
func (c *operatorCursor) findLookup(join *model.Joiner, side int) *lookup {
	input, ok := unmeasured(c.inputs[side]).(*projection)
	if !ok || join.Sides[side].Outer || side == left && join.Type == ast.AntiJoin {
		return nil
	}
	scan, ok := unmeasured(input.input).(*scanCursor)
	if !ok {
		return nil
	}

	l, relation := &lookup{scan: scan}, scan.plan.Relation
	for _, condition := range join.Index {
		columns, ok := equatedColumns(join, condition)
		if !ok {
			continue
		}
		value := input.stage.Values[columns[side]]
		if value.Program != nil && !value.Widened {
			continue
		}
		field, _ := relation.Schema.Index(scan.plan.Fields[value.Field])
		if relation.Schema.Field(field).Type.IsScalar() {
			l.fields, l.columns = append(l.fields, field), append(l.columns, columns[1-side])
		}
	}
	constrained := func(field int) bool {
		return slices.ContainsFunc(scan.plan.Constraints, func(c sqlapi.Constraint) bool { return c.Field == field })
	}
	if !slices.ContainsFunc(l.fields, func(field int) bool { return relation.Orders(field, constrained) }) {
		return nil
	}
	return l
}

// equatedColumns matches `left.a = right.b`, and returns the index of each field in its side.
func equatedColumns(join *model.Joiner, condition ast.Expr) (columns [2]int, ok bool) {
	equality, ok := condition.(*ast.Binary)
	if !ok {
		return columns, false
	}
	for side, operand := range []ast.Expr{equality.X, equality.Y} {
		path, ok := operand.(*ast.Path)
		if ok {
			columns[side], ok = join.Sides[side].Values.Index(path.Field.Name)
		}
		if !ok {
			return columns, false
		}
	}
	return columns, true
}

// conditions scores the conditions that the relation has without the join.
func (l *lookup) conditions() int {
	score := 2 * len(l.scan.plan.Constraints)
	if l.scan.plan.Filter != nil {
		score++
	}
	return score
}

// restrict limits the scan to the keys of the other side, if that is small.
func (l *lookup) restrict(other *spool) error {
	for !other.ended {
		if other.rows > maxLookupRows || other.bytes > other.run.memoryLimit()/4 {
			return nil
		}
		if err := other.readAhead(); err != nil {
			return err
		}
	}
	if other.rows == 0 {
		l.scan.started = true // with no pending scans
		return nil
	}
	for i, field := range l.fields {
		var columns []arrow.Array
		for _, b := range other.batches {
			columns = append(columns, b.rows.Column(l.columns[i]))
		}
		values := distinctValues(columns)
		if wide, ok := values.(*array.Int64); ok && l.scan.plan.Relation.Schema.Field(field).Type.Scalar == types.I32 {
			values = narrowKeys(wide)
		}
		l.scan.sets = append(l.scan.sets, valueSet{field, values})
	}
	return nil
}

// narrowKeys converts keys without nulls to 32 bits. It omits those that do not fit.
func narrowKeys(keys *array.Int64) arrow.Array {
	narrow := array.NewInt32Builder(memory.DefaultAllocator)
	for _, key := range keys.Int64Values() {
		if key == int64(int32(key)) {
			narrow.Append(int32(key))
		}
	}
	return narrow.NewArray()
}
