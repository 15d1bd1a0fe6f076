// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"bytes"

	"github.com/nervix-go/nervix/host/kernel/types"
)

// RowFloor is the bytes that a row weighs beside its text, so that constants and printed numbers have a share in Growth.
const RowFloor = 64

// maxWork is Limits.Work on a large node.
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
		c.underestimate = 1
		return 0
	}
	if v.computedBytes > 0 {
		c.underestimate = 1
		return float64(v.computedBytes) / RowFloor
	}
	size := max(c.growth.Result, 1)
	switch x := v.node.(type) {
	case *reference, variable:
		return 1
	case *parameter:
		return x.size
	case *binding, *let: // its body is counted already
		return size
	case *concat:
		if x.separated {
			size *= 1 + float64(len(x.args))/rarity
			c.underestimate *= min(float64(len(x.args)), rarity)
		}
	case *call:
		if v.typ.IsNested() { // each argument takes a batch.Span, and a number becomes part of the value
			size += float64(len(x.args)) / 2
		}
		size = min(size*max(x.factor, 1), maxWork)
		c.underestimate *= max(x.worstFactor/max(x.factor, 1), 1)
	case *lookup, *guestCall: // the length of the value is unrelated to that of the arguments
		size = max(size, rarity)
	case *constant:
		c.underestimate = 1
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
	// rarity discounts text that is put in at matches, since most places do not match.
	rarity = 8
	// batchSlack is how many times Limits.Batch exceeds the text for which operators cut their batches.
	batchSlack = 4
	// fewRowsWork makes operators take at most batchSlack rows at once. So many always fit in Limits.Batch.
	fewRowsWork = types.MaxPayload / batchSlack / batchSlack / RowFloor
	// columnFactor is the worst factor of a replacement that is not a constant. It cuts batches to
	// about as many bytes, so no replacement in a batch of several rows is longer.
	columnFactor = 8 << 10
)

// finalGrowth returns the growth of the whole expression. If intermediate results exceed the estimate, the
// evaluation divides its rows. That does not help with the result, so for it the worst case counts.
func (c *checker) finalGrowth() Growth {
	g := c.growth
	if c.underestimate > batchSlack {
		g.Work = max(g.Work, min(max(g.Result, 1)*c.underestimate/batchSlack, fewRowsWork))
	}
	return g
}

// grownBy marks a function whose text is multiplied by an argument: a count, or a text that is put in many times.
func grownBy(argument int, k kernel) kernel {
	return func(s site) node {
		by, known := s.args[argument].(*constant)
		switch isText := textual(s.types[argument].Scalar); {
		case known && isText:
			s.factor = 1 + float64(len(by.col.text))/rarity
			s.worstFactor = s.replacementFactor(by.col.text)
		case known:
			s.factor, _ = constantNumber(by)
		case isText, smallCount(s.args[argument]):
			s.factor, s.worstFactor = unknownFactor, columnFactor
		default:
			s.factor, s.worstFactor = unknownFactor, types.MaxPayload
		}
		return k(s)
	}
}

// smallCount reports whether the magnitude of an integer is at most about the length of a field, plus a
// short constant. Such a count enlarges text no more than a replacement from a column does.
func smallCount(count node) bool {
	switch x := count.(type) {
	case *constant:
		value, _ := constantNumber(x)
		return max(value, -value) <= unknownFactor
	case *call:
		if x.name != "length" && x.name != "char_length" {
			return false
		}
		_, isField := x.args[0].(*reference)
		return isField
	case *arith[int64]:
		// One operand of a sum must be constant, so that it cannot add up many lengths.
		_, constantA := x.a.(*constant)
		_, constantB := x.b.(*constant)
		shifted := (x.op == opAdd || x.op == opSub) && (constantA || constantB)
		return (x.op == opRem || shifted && smallCount(x.a)) && smallCount(x.b)
	}
	return false
}

// replacementFactor returns by how much a call multiplies its text if it inserts replacement wherever it can.
func (s *site) replacementFactor(replacement []byte) float64 {
	shortestMatch, references := 0, 0
	if s.pattern != nil {
		shortestMatch, references = s.pattern.ShortestMatch(), bytes.Count(replacement, []byte("$"))
		if s.sql {
			references = bytes.Count(replacement, []byte(`\`)) - bytes.Count(replacement, []byte(`\\`))
		}
	} else if s.name == "replace" {
		from, _ := constantText(s.args[1])
		shortestMatch = len(from)
	}
	if shortestMatch == 0 {
		return float64(1 + len(replacement))
	}
	return float64(references) + float64(len(replacement)-2*references)/float64(shortestMatch)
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
	left := max(r.mem.limits.Work-r.made, 0)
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
