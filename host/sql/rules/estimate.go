// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// The guesses from which sizes are estimated.
const (
	bytesPerRow  = 64
	rowsPerGroup = 10
	// These are the shares of the rows that pass an equality, and any other condition.
	equalShare = 0.1
	otherShare = 0.4
)

// An estimator guesses numbers of rows from the sizes of files. It assumes that a join matches a foreign key with
// the key of the smallest table among those whose columns are equated.
type estimator struct {
	*rewriter
	rowsOf map[plan.Node]float64
	// tableRows has the size of the table of each scanned column.
	tableRows map[*plan.Column]float64
	// smaller leads from a column to an equated one in a smaller table.
	smaller map[*plan.Column]*plan.Column
}

// newEstimator returns nil unless the sizes of all sources are known, and one has at least minBytes.
func newEstimator(r *rewriter, nodes []plan.Node, minBytes int64) *estimator {
	e := &estimator{r, map[plan.Node]float64{}, map[*plan.Column]float64{}, map[*plan.Column]*plan.Column{}}
	sizes, large := map[ident.Name]int64{}, false
	for _, n := range nodes {
		switch n := n.(type) {
		case *plan.Scan:
			name := n.Source.Name
			if sizes[name] == 0 && n.Source.Table != nil {
				sizes[name] = r.TableBytes(name)
			}
			if sizes[name] == 0 {
				return nil
			}
			large = large || sizes[name] >= minBytes
			e.rowsOf[n] = max(float64(sizes[name])/bytesPerRow, 1)
			for _, column := range n.Columns {
				e.tableRows[column] = e.rowsOf[n]
			}
		case *plan.Join:
			for _, condition := range n.On {
				e.equate(condition)
			}
		}
	}
	if !large {
		return nil
	}
	return e
}

// scannedPair returns the operands of an equality between two scanned columns.
func (e *estimator) scannedPair(condition *plan.Expr) (pair [2]*plan.Column, ok bool) {
	if !condition.Op.IsEquality() {
		return pair, false
	}
	for i, operand := range condition.Args {
		if operand.Op == plan.OpCast {
			operand = operand.Args[0]
		}
		if operand.Op != plan.OpColumn || e.tableRows[operand.Column] == 0 {
			return pair, false
		}
		pair[i] = operand.Column
	}
	return pair, true
}

func (e *estimator) equate(condition *plan.Expr) {
	pair, ok := e.scannedPair(condition)
	if !ok {
		return
	}
	x, y := e.keyOf(pair[0]), e.keyOf(pair[1])
	if e.tableRows[x] < e.tableRows[y] {
		x, y = y, x
	}
	if x != y {
		e.smaller[x] = y
	}
}

func (e *estimator) keyOf(column *plan.Column) *plan.Column {
	for e.smaller[column] != nil {
		column = e.smaller[column]
	}
	return column
}

// rows returns the estimated number of rows of a plan, which is at least 1.
func (e *estimator) rows(n plan.Node) (rows float64) {
	if known := e.rowsOf[n]; known > 0 {
		return known
	}
	for _, input := range plan.Inputs(n) {
		rows += e.rows(input)
	}
	switch n := n.(type) {
	case *plan.Filter:
		rows *= share(plan.And(n.Conditions...))
	case *plan.Aggregate:
		rows = rows / rowsPerGroup * float64(min(len(n.Keys), 1))
	case *plan.Join:
		rows = e.joinRows(n)
	}
	e.rowsOf[n] = max(rows, 1)
	return e.rowsOf[n]
}

func (e *estimator) joinRows(n *plan.Join) float64 {
	left, right := e.rows(n.Left), e.rows(n.Right)
	// A composite key has no more values than the smaller of its tables has rows.
	rows, keys, maxKeys := left*right, 1.0, 1.0
	for _, condition := range n.On {
		pair, scanned := e.scannedPair(condition)
		switch {
		case scanned:
			keys *= e.tableRows[e.keyOf(pair[0])]
			maxKeys = max(maxKeys, min(e.tableRows[pair[0]], e.tableRows[pair[1]]))
		case condition.Op.IsEquality():
			keys *= min(left, right)
			maxKeys = max(maxKeys, min(left, right))
		default:
			rows *= otherShare
		}
	}
	rows /= min(keys, maxKeys)
	switch n.Type {
	case ast.InnerJoin:
		return rows
	case ast.SemiJoin:
		return min(rows, left) * otherShare
	case ast.AntiJoin:
		return left
	}
	return max(rows, left)
}

// share returns the estimated share of the rows that pass a condition.
func share(condition *plan.Expr) (total float64) {
	switch condition.Op {
	case plan.OpEq:
		return equalShare
	case plan.OpAnd:
		total = 1
		for _, arg := range condition.Args {
			total *= share(arg)
		}
		return total
	case plan.OpOr:
		for _, arg := range condition.Args {
			total += share(arg)
		}
		return min(total, 1)
	}
	return otherShare
}
