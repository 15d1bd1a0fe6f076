// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/storage/keyed/rowcodec"
)

// outcome is what a function made of a structure.
type outcome uint8

const (
	present outcome = iota
	null
	overflow
	// tooLarge is an overflow of the limit on collected values.
	tooLarge
)

// resultFunc appends the value of a function in the encoding of rowcodec. It appends nothing for a
// null, and a placeholder for an overflow, which may be a null if the result is optional.
type resultFunc func(dst, contents []byte) ([]byte, outcome)

// finite returns an F64 result. NaN and the infinities are overflows, and their own placeholders.
func finite(dst []byte, v float64) ([]byte, outcome) {
	switch {
	case math.IsNaN(v):
		return appendWord(dst, math.Float64bits(math.NaN())), overflow
	case math.IsInf(v, 0):
		return appendWord(dst, math.Float64bits(v)), overflow
	}
	return appendWord(dst, math.Float64bits(v)), present
}

// An Output collects the results of windows as the columns of expr.RecordWindow. It is not safe for
// concurrent use.
type Output struct {
	set     *Set
	decoder *rowcodec.Decoder
	bitmap  int
	row     []byte
	// overflows is indexed by route, and nil if there is none.
	overflows [][]Overflow
}

// Overflow is a window whose aggregate does not fit its type.
type Overflow struct {
	Row int
	// Text names the call and the type.
	Text string
}

// NewOutput returns an empty Output.
func (s *Set) NewOutput() *Output {
	columns := []arrow.DataType{types.TimestampNS, types.TimestampNS, types.Bool.Arrow()}
	for _, c := range s.calls {
		columns = append(columns, c.ref.Type.Arrow())
	}
	return &Output{set: s, decoder: rowcodec.NewDecoder(columns), bitmap: (len(columns) + 7) / 8}
}

// Append adds the row of a window. It fails only if a column would exceed 2 GiB, or the state is not
// one of this Set.
func (o *Output) Append(start, end int64, partial bool, state []byte) error {
	row := append(o.row[:0], make([]byte, o.bitmap)...)
	row = append(appendWord(appendWord(row, uint64(start)), uint64(end)), byte(bit(partial)))
	for _, c := range o.set.calls {
		var result outcome
		before := len(row)
		row, result = c.result(row, o.set.contents(state, c.part))
		if len(row) == before {
			row[c.ref.Column/8] |= 1 << (c.ref.Column % 8)
		}
		if result >= overflow {
			o.overflowed(c, result)
		}
	}
	o.row = row
	_, err := o.decoder.Append(row)
	return err
}

func (o *Output) overflowed(c *call, result outcome) {
	if o.overflows == nil {
		o.overflows = make([][]Overflow, o.set.routes)
	}
	row, text := o.decoder.Len(), c.written+" does not fit "+c.ref.Type.String()
	if kind := c.ref.Type.Scalar; kind.Numeric() && kind.Bits() < 64 { // only sums have such a type
		text += "; convert the argument to a 64-bit type with AS"
	}
	if result == tooLarge {
		text = c.written + " " + sqlagg.ErrTooLarge.Error()
	}
	for _, route := range c.routes {
		if list := o.overflows[route]; len(list) == 0 || list[len(list)-1].Row != row {
			o.overflows[route] = append(list, Overflow{row, text})
		}
	}
}

// Len returns the number of rows.
func (o *Output) Len() int { return o.decoder.Len() }

// Bytes returns the approximate size of the rows.
func (o *Output) Bytes() int { return o.decoder.Bytes() }

// Finish returns the columns, which the caller releases, and empties the Output. overflows lists by
// route the rows that the route cannot construct; it is nil if there are none.
func (o *Output) Finish(alloc memory.Allocator) (columns []arrow.Array, overflows [][]Overflow) {
	overflows, o.overflows = o.overflows, nil
	return o.decoder.Finish(alloc), overflows
}
