// SPDX-License-Identifier: Apache-2.0

package ranker

import (
	"bytes"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const errOffset argumentError = "the offset of a frame cannot be negative or null"

// A span is the rows of a page with the indexes in [from, to).
type span struct{ from, to int }

func (s span) len() int { return s.to - s.from }

// within returns the part of s that lies in outer.
func (s span) within(outer span) span {
	from := min(max(s.from, outer.from), outer.to)
	return span{from, min(max(s.to, from), outer.to)}
}

// frameRows is the rows of a frame in their order: those before the exclusion, the current row if only its
// ties are excluded, and those after the exclusion. Without an exclusion, only the first has rows.
type frameRows [3]span

// A frame finds the rows that a call reads.
type frame struct {
	start, end bound
	exclude    ast.FrameExclusion
}

// A bound is the start or end of a frame.
type bound struct {
	unit ast.FrameUnit
	kind ast.BoundKind
	// offset is that of ROWS and GROUPS.
	offset rowCount
	// key, limit and reach are the sort keys of RANGE; see model.FrameBound. With event time, keyTime,
	// limitTime and reachTime are their values.
	key, limit, reach             operand
	keyTime, limitTime, reachTime operand
	varies                        bool
}

func newFrame(plan *model.Ranker, f *model.Frame, operands *operandSet) *frame {
	return &frame{newBound(plan, f.Unit, f.Start, operands), newBound(plan, f.Unit, f.End, operands), f.Exclude}
}

func newBound(plan *model.Ranker, unit ast.FrameUnit, written model.FrameBound, operands *operandSet) bound {
	b := bound{unit: unit, kind: written.Kind, offset: operands.addCount(written.Offset), varies: written.Varies()}
	if written.Key == model.NoField {
		if unit == ast.FrameRange { // CURRENT ROW means the same for both
			b.unit = ast.FrameGroups
		}
		return b
	}
	add := func(field int) (sortKey, eventTime operand) {
		order := plan.Order[0]
		order.Field = field
		if f := plan.Rows.Values.Field(field); !plan.InTimeOrder || f.Type.Scalar != types.Datetime {
			field = model.NoField
		}
		return operands.addSortKey(order), operands.addValue(field)
	}
	b.key, b.keyTime = add(written.Key)
	b.limit, b.limitTime = add(written.Limit)
	b.reach, b.reachTime = b.limit, b.limitTime
	if !b.varies && written.Reach != written.Limit {
		b.reach, b.reachTime = add(written.Reach)
	}
	return b
}

// rows returns the frame of row i, without the rows before index first.
func (f *frame) rows(g *page, first, i int) (frameRows, error) {
	from, validStart := f.start.locate(g, i, false)
	to, validEnd := f.end.locate(g, i, true)
	if !validStart || !validEnd {
		return frameRows{}, errOffset
	}
	all := span{from, to}.within(span{first, len(g.rows)})
	if f.exclude == ast.ExcludeNoOthers {
		return frameRows{all}, nil
	}
	current := span{i, i + 1}.within(all)
	excluded := current
	if f.exclude != ast.ExcludeCurrentRow {
		excluded = span{g.groupStart(i, 0), g.groupStart(i, 1)}.within(all)
	}
	if f.exclude != ast.ExcludeTies {
		current = span{}
	}
	return frameRows{{all.from, excluded.from}, current, {excluded.to, all.to}}, nil
}

// locate returns the index of the first row at the bound of row i or, for an end, the index after the
// last. It can lie outside the page. A null offset of RANGE or GROUPS selects the row's peers.
func (b *bound) locate(g *page, i int, isEnd bool) (index int, valid bool) {
	direction, past := 1, 0
	if b.kind == ast.Preceding {
		direction = -1
	}
	if isEnd {
		past = 1
	}
	row := &g.rows[i]
	offset, present := b.offset.of(row)
	switch {
	case b.kind == ast.UnboundedPreceding:
		return 0, true
	case b.kind == ast.UnboundedFollowing:
		return len(g.rows), true
	case b.unit == ast.FrameRows:
		return i + direction*offset + past, present && offset >= 0
	case b.unit == ast.FrameGroups:
		return g.groupStart(i, direction*offset+past), offset >= 0
	}
	limit := row.operand(b.limit)
	if isNullKey(limit) {
		return g.groupStart(i, past), true
	}
	return g.search(b.key, limit, isEnd), bytes.Compare(limit, row.operand(b.key)) != -direction
}
