// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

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

// element returns the value at an index from 0. A list finds it in constant time, unlike a CASE.
func element(t plan.Type, values []*plan.Expr, index *plan.Expr) *plan.Expr {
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
