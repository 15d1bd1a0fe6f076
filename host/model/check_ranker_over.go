// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// WindowFunction is the function of a WindowCall.
type WindowFunction uint8

// The window functions.
const (
	WindowAggregate WindowFunction = iota
	WindowRowNumber
	WindowRank
	WindowDenseRank
	WindowPercentRank
	WindowCumeDist
	WindowNtile
	WindowLag
	WindowLead
	WindowFirstValue
	WindowLastValue
	WindowNthValue
)

// windowSignatures describes the calls of window functions. Those without a result type return a value
// of their first argument.
var windowSignatures = map[ident.Name]struct {
	function         WindowFunction
	minArgs, maxArgs int
	result           types.Scalar
}{
	"row_number":   {WindowRowNumber, 0, 0, types.I64},
	"rank":         {WindowRank, 0, 0, types.I64},
	"dense_rank":   {WindowDenseRank, 0, 0, types.I64},
	"percent_rank": {WindowPercentRank, 0, 0, types.F64},
	"cume_dist":    {WindowCumeDist, 0, 0, types.F64},
	"ntile":        {WindowNtile, 1, 1, types.I64},
	"lag":          {WindowLag, 2, 3, types.Invalid},
	"lead":         {WindowLead, 2, 3, types.Invalid},
	"first_value":  {WindowFirstValue, 1, 1, types.Invalid},
	"last_value":   {WindowLastValue, 1, 1, types.Invalid},
	"nth_value":    {WindowNthValue, 2, 2, types.Invalid},
}

// WindowCall is `over(function, option, ...)` in a ranker. Unused fields of the input are NoField.
type WindowCall struct {
	Function  WindowFunction
	Aggregate *sqlagg.Aggregate
	// Value is the field that the function returns, and Default replaces a row that lag or lead misses.
	Value, Default int
	// Count is the integer argument of ntile, lag, lead or nth_value. It is 1 for the other functions.
	Count       RowCount
	IgnoreNulls bool
	// Order sorts the frame for a function that is not an aggregate.
	Order []SortField
	// Frame is nil for the ranks, lag and lead, unless they have an Order.
	Frame *Frame
}

// RowCount is an I64 field or, if that is NoField, a constant.
type RowCount struct {
	Field    int
	Constant int64
}

// Frame selects the rows of a partition that a call reads.
type Frame struct {
	Unit       ast.FrameUnit
	Start, End FrameBound
	Exclude    ast.FrameExclusion
}

// FrameBound is the first or last row of a Frame.
type FrameBound struct {
	Kind ast.BoundKind
	// Offset is used by ROWS and GROUPS.
	Offset RowCount
	// Key, Limit and Reach are fields of one type, and are used by RANGE. Key sorts as ORDER BY does, and
	// Limit is its value at the bound. Reach is NoField, or lies at or beyond Limit and sorts as Key does.
	Key, Limit, Reach int
}

// Varies reports whether each row has an offset of its own.
func (b FrameBound) Varies() bool {
	return b.Offset.Field != NoField || b.Key != NoField && b.Reach == NoField
}

// Regular reports whether the frame has no gap, and moves forward with the current row.
func (f *Frame) Regular() bool {
	return f.Exclude == ast.ExcludeNoOthers && !f.Start.Varies() && !f.End.Varies()
}

// Slides reports whether the frame is regular, and rows leave it.
func (f *Frame) Slides() bool { return f.Regular() && f.Start.Kind != ast.UnboundedPreceding }

// callParts returns the name and arguments of x. Both are empty if it is not a call.
func callParts(x ast.Expr) (ident.Name, []ast.Expr) {
	if call, ok := x.(*ast.Call); ok {
		return call.Name.Name, call.Args
	}
	return "", nil
}

// spelledAs finds the value from 0 to last that a function name stands for.
func spelledAs[T interface {
	~uint8
	Function() string
}](name ident.Name, last T) (T, bool) {
	for value := range last + 1 {
		if value.Function() == string(name) {
			return value, true
		}
	}
	return 0, false
}

// expected reports a part of a ranker's clause that does not have the given form.
func (n *node) expected(x ast.Expr, form string) {
	n.r.at(fault.StageCheck, fault.ExprPlace, x.Where(), n.word()+" expects "+form+" here",
		"write the query as a view, which generates the ranker")
}

// windowCall checks `over(function, option, ...)`. The field of its result has no name yet.
func (n *node) windowCall(plan *Ranker, x ast.Expr) (call WindowCall, result types.Field) {
	name, args := callParts(x)
	if name != "over" || len(args) == 0 {
		n.expected(x, "over(function, option, ...)")
		return call, result
	}
	call = WindowCall{Value: NoField, Default: NoField, Count: RowCount{NoField, 1}}
	for _, option := range args[1:] {
		n.windowOption(plan, &call, option)
	}
	if sqlagg.IsCall(args[0]) {
		mode := sqlagg.Growing
		if call.Frame != nil && call.Frame.Slides() {
			mode = sqlagg.Sliding
		}
		call.Aggregate, result = n.rankerAggregate(plan.Rows.Values, args[0], mode)
	} else {
		result = n.windowFunction(plan.Rows.Values, &call, args[0])
	}

	sorted := len(call.Order) > 0
	framed := call.Function == WindowAggregate || call.Function >= WindowFirstValue || sorted
	switch {
	case n.r.failed:
	case framed && call.Frame == nil:
		n.expected(x, "a call with a frame")
	case !framed && call.Frame != nil:
		n.expected(x, "a call without a frame")
	case call.IgnoreNulls && call.Value == NoField:
		n.expected(x, "a call without ignore_nulls()")
	case sorted && (call.Function == WindowAggregate || call.Function == WindowDenseRank):
		n.expected(x, "a call without order_by()")
	}
	return call, result
}

// rankerAggregate checks a call of sql_aggregate.
func (n *node) rankerAggregate(values *types.Schema, x ast.Expr, mode sqlagg.Mode) (*sqlagg.Aggregate, types.Field) {
	sensitive := false
	call, err := sqlagg.Parse(x, func(arg ast.Expr) int {
		at := n.operand(values, arg, "COMPUTE")
		sensitive = sensitive || at != NoField && values.Field(at).Sensitive
		return at
	})
	if n.r.failed {
		return nil, types.Field{}
	}
	var bound *sqlagg.Aggregate
	if err == nil {
		columns := make([]types.Type, values.Len())
		for i, f := range values.Fields() {
			columns[i] = f.Type
		}
		bound, err = sqlagg.Bind(call, columns, mode)
	}
	if err != nil {
		n.r.at(fault.StageCheck, fault.ExprType, x.Where(), err.Error(), "")
		return nil, types.Field{}
	}
	return bound, types.Field{Type: bound.Type, Optional: bound.Optional, Sensitive: sensitive}
}

// windowFunction checks a function that is not an aggregate, and returns its result.
func (n *node) windowFunction(values *types.Schema, call *WindowCall, x ast.Expr) types.Field {
	name, args := callParts(x)
	signature, ok := windowSignatures[name]
	if !ok || len(args) < signature.minArgs || len(args) > signature.maxArgs {
		n.expected(x, "sql_aggregate or a window function, such as rank() or lag(field, 1),")
		return types.Field{}
	}
	call.Function = signature.function
	result := types.Field{Type: types.Of(signature.result), Optional: len(args) > 0}
	if signature.result == types.Invalid {
		call.Value = n.operand(values, args[0], "COMPUTE")
		args = args[1:]
	}
	if call.Value != NoField {
		result.Type = values.Field(call.Value).Type
	}
	if len(args) > 0 {
		call.Count = n.rowCount(values, args[0])
	}
	if len(args) > 1 && !n.r.failed {
		call.Default = n.operandOfType(values, args[1], result.Type)
	}
	for _, at := range []int{call.Value, call.Count.Field, call.Default} {
		result.Sensitive = result.Sensitive || at != NoField && values.Field(at).Sensitive
	}
	return result
}

func (n *node) operandOfType(values *types.Schema, x ast.Expr, want types.Type) int {
	at := n.operand(values, x, "COMPUTE")
	if at != NoField && !values.Field(at).Type.Equal(want) {
		n.expected(x, "a field of type "+want.String())
	}
	return at
}

func (n *node) rowCount(values *types.Schema, x ast.Expr) RowCount {
	if constant, err := strconv.ParseInt(print.Expr(x), 10, 64); err == nil {
		return RowCount{NoField, constant}
	}
	return RowCount{Field: n.operandOfType(values, x, types.Of(types.I64))}
}

// windowOption adds an argument of over() to call.
func (n *node) windowOption(plan *Ranker, call *WindowCall, x ast.Expr) {
	name, args := callParts(x)
	unit, isFrame := spelledAs(name, ast.FrameGroups)
	exclusion, isExclusion := spelledAs(name, ast.ExcludeTies)
	switch {
	case isFrame && len(args) == 2:
		start := n.frameBound(plan, unit, args[0])
		end := n.frameBound(plan, unit, args[1])
		if start.Kind > end.Kind || start.Kind == ast.UnboundedFollowing || end.Kind == ast.UnboundedPreceding {
			n.expected(x, "a frame that starts before its end")
		}
		call.Frame = &Frame{Unit: unit, Start: start, End: end}
	case isExclusion && len(args) == 0 && call.Frame != nil:
		call.Frame.Exclude = exclusion
	case name == "ignore_nulls" && len(args) == 0:
		call.IgnoreNulls = true
	case name == "order_by" && len(args) == 2:
		directions := []string{"'ASC'", "'DESC'", "'ASC NULLS FIRST'", "'DESC NULLS FIRST'"}
		direction := slices.Index(directions, print.Expr(args[1]))
		if direction < 0 {
			n.expected(args[1], "one of "+strings.Join(directions, ", "))
		}
		field := n.operand(plan.Rows.Values, args[0], "COMPUTE")
		call.Order = append(call.Order, SortField{Field: field, Descending: direction%2 == 1, NullsFirst: direction >= 2})
	default:
		n.expected(x, "a frame, its exclusion, ignore_nulls() or order_by(field, direction)")
	}
}

func (n *node) frameBound(plan *Ranker, unit ast.FrameUnit, x ast.Expr) FrameBound {
	values := plan.Rows.Values
	name, args := callParts(x)
	kind, ok := spelledAs(name, ast.UnboundedFollowing)
	hasOffset := kind == ast.Preceding || kind == ast.Following
	bound := FrameBound{Kind: kind, Offset: RowCount{Field: NoField}, Key: NoField, Limit: NoField, Reach: NoField}
	switch {
	case !ok || hasOffset != (len(args) > 0):
		n.expected(x, "partition_start(), preceding(offset), current_row(), following(offset) or partition_end()")
	case !hasOffset:
	case unit != ast.FrameRange:
		bound.Offset = n.rowCount(values, args[0])
		if len(args) > 1 || bound.Offset.Constant < 0 {
			n.expected(x, "one offset that is not negative")
		}
	case len(args) < 2 || len(args) > 3 || len(plan.Order) != 1:
		n.expected(x, "one field in ORDER BY, and "+string(name)+"(key, limit [, reach])")
	default:
		bound.Key = n.operand(values, args[0], "COMPUTE")
		if bound.Key == NoField {
			break
		}
		bound.Limit = n.operandOfType(values, args[1], values.Field(bound.Key).Type)
		if len(args) == 3 {
			bound.Reach = n.operandOfType(values, args[2], values.Field(bound.Key).Type)
		}
	}
	return bound
}
