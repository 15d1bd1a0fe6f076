// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// An operand is the index of a byte string that is stored with each row. It holds what one call needs
// of the row, so that evaluating the call decodes no columns.
type operand int

const noOperand operand = -1

// nthPart returns part n of a sequence that stateful.AppendSized wrote.
func nthPart(parts []byte, n int) (part []byte) {
	for range n + 1 {
		part, parts = stateful.CutSized(parts)
	}
	return part
}

// operandSet encodes the operands of input rows. Their order is part of the stored format.
type operandSet struct {
	encoders []operandEncoder
	scratch  []byte
}

type operandEncoder struct {
	reset  func(columns []arrow.Array)
	append func(dst []byte, row int) []byte
}

func (o *operandSet) add(e operandEncoder) operand {
	o.encoders = append(o.encoders, e)
	return operand(len(o.encoders) - 1)
}

// addValue adds a field as a value of rowcodec, which is empty for a null. It ignores model.NoField.
func (o *operandSet) addValue(field int) operand {
	if field == model.NoField {
		return noOperand
	}
	var encoder rowcodec.Encoder
	var encoded []byte
	return o.add(operandEncoder{
		reset: func(columns []arrow.Array) {
			if columns != nil {
				columns = columns[field : field+1]
			}
			encoder.Reset(columns)
		},
		append: func(dst []byte, row int) []byte {
			encoded = encoder.AppendRow(encoded[:0], row)
			return append(dst, encoded[1:]...) // without the bitmap of nulls
		},
	})
}

// addSortKey adds a key whose bytes sort as the fields do.
func (o *operandSet) addSortKey(fields ...model.SortField) operand {
	encoder := stateful.NewOrderEncoder(fields)
	return o.add(operandEncoder{encoder.Reset, encoder.Append})
}

// isNullKey reports whether the sort key of one field stands for null.
func isNullKey(key []byte) bool { return key[0] == 0 || key[0] == 0xff }

// addItem adds what an accumulator takes for a row.
func (o *operandSet) addItem(a *sqlagg.Aggregate) operand {
	in := a.NewInput()
	return o.add(operandEncoder{in.Reset, in.AppendItem})
}

// reset borrows the columns of an input. reset(nil) drops them.
func (o *operandSet) reset(columns []arrow.Array) {
	for _, e := range o.encoders {
		e.reset(columns)
	}
}

// appendRow appends all operands of a row, each with its length.
func (o *operandSet) appendRow(dst []byte, row int) []byte {
	for _, e := range o.encoders {
		o.scratch = e.append(o.scratch[:0], row)
		dst = stateful.AppendSized(dst, o.scratch)
	}
	return dst
}

// A rowCount is an integer argument: an operand, or else a constant.
type rowCount struct {
	operand  operand
	constant int
}

func (o *operandSet) addCount(c model.RowCount) rowCount {
	return rowCount{o.addValue(c.Field), limitCount(c.Constant)}
}

// limitCount keeps sums of counts and positions from overflowing. No partition has so many rows.
func limitCount(n int64) int { return int(min(max(n, math.MinInt/4), math.MaxInt/4)) }

func (c rowCount) varies() bool { return c.operand != noOperand }

// of returns the count of a row, or 0 and false if it is null.
func (c rowCount) of(row *storedRow) (n int, ok bool) {
	if !c.varies() {
		return c.constant, true
	}
	value := row.operand(c.operand)
	if len(value) == 0 {
		return 0, false
	}
	return limitCount(stateful.Word(value, 0)), true
}
