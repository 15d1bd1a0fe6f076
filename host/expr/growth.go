// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"github.com/nervix-go/nervix/host/kernel/types"
)

// RowFloor is the bytes that a row weighs beside its text, so that constants and printed numbers have a share in Growth.
const RowFloor = 64

// maxWork is the most text of one evaluation, intermediate results included. Nodes cut batches by Growth, so that a row that comes near
// it is evaluated alone.
const maxWork = 4 * types.MaxPayload

// Growth estimates from above the text that a program makes, as multiples of the longest text column that it reads plus RowFloor a row.
type Growth struct {
	// Result is the size of its value, Work that of everything that it computes.
	Result, Work float64
}

// Growth is known from the expression alone. A nil program has none.
func (p *Program) Growth() Growth {
	if p == nil {
		return Growth{}
	}
	return p.growth
}

// ReadsRecord says whether the program reads a text of the record.
func (p *Program) ReadsRecord(r RecordID) bool { return p.textRecords[r] }

// weigh gives the size of a value whose operands have the size c.growth.Result together, and counts its work.
func (c *checker) weigh(v operand) float64 {
	c.terms++
	if c.terms > manyTerms { // each term keeps a column until the evaluation ends
		c.growth.Work += 8.0 / RowFloor
	}
	if v.bad || v.null || !textual(v.typ.Scalar) && !v.typ.IsNested() {
		return 0
	}
	size := max(c.growth.Result, 1)
	switch x := v.node.(type) {
	case *reference:
		return 1
	case *parameter:
		return x.size
	case *binding: // its body is counted already
		return size
	case *concat:
		if x.separated {
			size *= 1 + float64(len(x.args))/rarity
		}
	case *call:
		if v.typ.IsNested() { // each argument takes a batch.Span, and a number becomes part of the value
			size += float64(len(x.args)) / 2
		}
		size = min(size*max(x.factor, 1), maxWork)
	case *lookup, *guestCall: // the length of the value is unrelated to that of the arguments
		size = max(size, rarity)
	case *constant:
		return float64(len(x.col.text)) / RowFloor
	}
	if v.typ.Scalar == types.Array || v.typ.Scalar == types.Struct { // a null takes this much too
		size = max(size, float64(v.typ.FixedBytes())/RowFloor)
	}
	c.growth.Work += size
	return size
}

const (
	// manyTerms is the size of an expression beyond which its numbers count as work too.
	manyTerms = 256
	// unknownFactor stands for a count or a length that only the row knows.
	unknownFactor = 256
	// rarity discounts text that is put in at matches: nested replacements would otherwise be worked row by row. Nodes cut batches to a
	// sixteenth of maxWork, which leaves room for a match at every place.
	rarity = 8
)

// grownBy marks a function whose text is multiplied by an argument: a count, or a text that is put in many times.
func grownBy(argument int, k kernel) kernel {
	return func(s site) node {
		switch by, known := s.args[argument].(*constant); {
		case !known:
			s.factor = unknownFactor
		case textual(by.col.kind):
			s.factor = 1 + float64(len(by.col.text))/rarity
		default:
			s.factor, _ = constantNumber(by)
		}
		return k(s)
	}
}

// grown marks a function whose result is up to factor times as long as its argument.
func grown(factor float64, k kernel) kernel {
	return func(s site) node {
		s.factor = factor
		return k(s)
	}
}

// textLimit is the most bytes that the next text column may have.
func (r *run) textLimit() int {
	left := max(maxWork-r.env.TextHeld-r.made, 0)
	if r.env.TextLimit > 0 {
		return min(r.env.TextLimit, left)
	}
	return left
}

// exhausted fails the selected rows, because their text has no room.
func (r *run) exhausted(sel []byte, text string) column {
	out := r.nulls(types.String)
	r.reject(&out, sel, 0, Overflow, text)
	return out
}
