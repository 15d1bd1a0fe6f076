// SPDX-License-Identifier: Apache-2.0

package nested

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/expr/builtin"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// Aggregate returns the function that applies an aggregate of package sqlagg to the elements of a list.
// For histogram, an element is a struct of a key and the value by which that is ordered.
func Aggregate(name string, parameters []string, element types.Type) (*Function, error) {
	call := sqlagg.Call{Function: name, Args: []int{0}, Parameters: parameters}
	columns := []types.Type{element}
	paired := name == "histogram" && len(element.Members) == 2
	if paired {
		call.Order = []sqlagg.SortKey{{Column: 1}}
		columns = childTypes(element)
	}
	bound, err := sqlagg.Bind(call, columns, sqlagg.Growing)
	if err != nil {
		return nil, err
	}
	f := &Function{Name: "list_" + name, Parameters: "[_]", Result: "_?"}
	f.Type = func([]types.Type) types.Type { return bound.Type }
	f.Run = func(c *Call) {
		if c.aggregation == nil {
			c.aggregation = newAggregation(bound, c.Args[0].column.children[0], paired)
		}
		c.aggregation.compute(c)
	}
	if element.Scalar == types.F64 && (name == "sum" || name == "avg") {
		f.Run = func(c *Call) { sumInOrder(c, name == "avg") }
	}
	return f, nil
}

// sumInOrder rounds after each addition, as DuckDB does. The sums of package sqlagg are exact instead,
// because the rows of a group have no order.
func sumInOrder(c *Call, average bool) {
	c.Spend(c.Args[0].Size())
	var sum, count float64
	for _, element := range c.Args[0].elements {
		if !element.IsNull() {
			sum += arrow.GetData[float64](element.bytes())[0]
			count++
		}
	}
	if average {
		sum /= count
	}
	if count > 0 {
		appendFloat(c.Out, sum)
	}
}

// An aggregation computes an aggregate for the lists of one column.
type aggregation struct {
	*sqlagg.Aggregate
	input       *sqlagg.Input
	accumulator *sqlagg.Accumulator
	decoder     *rowcodec.Decoder
	buffer      []byte
}

func newAggregation(bound *sqlagg.Aggregate, elements *Column, paired bool) *aggregation {
	a := &aggregation{
		Aggregate: bound, input: bound.NewInput(), accumulator: bound.NewAccumulator(nil),
		decoder: rowcodec.NewDecoder([]arrow.DataType{bound.Type.Arrow()}),
	}
	values := borrow(elements.data)
	if pairs, ok := values.(*array.Struct); ok && paired {
		a.input.Reset([]arrow.Array{pairs.Field(0), pairs.Field(1)})
	} else {
		a.input.Reset([]arrow.Array{values})
	}
	return a
}

func (a *aggregation) compute(c *Call) {
	list := c.Args[0]
	c.allocate(4 * list.Size())
	if !a.Bounded() {
		c.allocate(2 * entryBytes * list.Len())
	}
	a.accumulator.Reset()
	for i, end := list.span(); i < end; i++ {
		a.buffer = a.input.AppendItem(a.buffer[:0], i)
		a.accumulator.Add(a.buffer)
		c.Spend(entryBytes + len(a.buffer))
	}

	// After an empty bitmap of nulls, the result is a row that the decoder can read.
	row, err := a.accumulator.AppendResult(append(a.buffer[:0], 0))
	switch {
	case err != nil, len(row) == 1:
	case a.Type.Scalar.Numeric():
		c.Out.appendBytes(row[1:])
	default:
		_, err = a.decoder.Append(row)
		if err == nil {
			c.Out.Append(View(a.decoder.Finish(memory.NewGoAllocator())[0].Data(), a.Type).At(0))
		}
	}
	if err != nil {
		c.Defect = &builtin.Defect{Overflow: true, Text: err.Error()}
	}
}
