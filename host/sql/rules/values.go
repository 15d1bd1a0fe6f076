// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// maxListedValues bounds the length of one list of values. A list is built for each batch that reads it,
// and large expressions get small batches, so a single long list would take cubic time.
const maxListedValues = 128

// expandValues computes the rows of VALUES from the one row that an operator can emit without input.
//
//	Values (7), (9) AS x
//
// becomes
//
//	Project nth(list_of(7, 9), row) AS x
//	└ Series FROM 0 TO 2 EXCLUSIVE STEP 1 AS row
//	  └ Values ()
func expandValues(r *rewriter, n *plan.Values) plan.Node {
	var input plan.Node = plan.OneRow(n.Place)
	var row *plan.Expr
	if len(n.Rows) != 1 {
		series := r.repeat(input, plan.Integer(int64(len(n.Rows))), "row")
		input = series
		row = plan.Read(series.Item)
	}
	var columns []plan.Definition
	for i, column := range n.Columns {
		var values []*plan.Expr
		for _, written := range n.Rows {
			values = append(values, written[i])
		}
		columns = append(columns, plan.Definition{Column: column, Value: element(column.Type, values, row)})
	}
	return plan.Extend(input, columns...)
}

// element returns the value at an index from 0. A CASE chooses the list that has it.
func element(t plan.Type, values []*plan.Expr, index *plan.Expr) *plan.Expr {
	if len(values) <= maxListedValues {
		return listElement(t, values, index)
	}
	offset := plan.Operation(plan.OpMod, index.Type, index, plan.Integer(maxListedValues))
	var arms []*plan.Expr
	end := 0
	for list := range slices.Chunk(values, maxListedValues) {
		end += len(list)
		if end < len(values) {
			arms = append(arms, plan.Compare(plan.OpLt, index, plan.Integer(int64(end))))
		}
		arms = append(arms, listElement(t, list, offset))
	}
	return plan.Case(arms...)
}

// listElement is element for values that fit in one list.
func listElement(t plan.Type, values []*plan.Expr, index *plan.Expr) *plan.Expr {
	switch len(values) {
	case 0:
		return plan.Null(t)
	case 1:
		return values[0]
	}
	listType := plan.Type{Type: types.ListOf(t.Type), Sensitive: t.Sensitive}
	list := &plan.Expr{Op: plan.OpCall, Text: "list_of", Type: listType, Args: values}
	found := &plan.Expr{Op: plan.OpCall, Text: "nth", Type: t.OrNull(), Args: []*plan.Expr{list, index}}
	if t.Optional {
		return found
	}
	return plan.NotNull(found)
}
