// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"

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

// minLargeRows is the size of the largest table below which a plan stays as it is written.
const minLargeRows = 1 << 14

// An estimator guesses numbers of rows from the sizes of tables. It assumes that a join matches a foreign key with
// a key. If neither is declared, that is the column of the smallest table among those that are equated.
type estimator struct {
	*rewriter
	rowsOf map[plan.Node]float64
	// tableRows has the size of the table of each scanned column.
	tableRows map[*plan.Column]float64
	// smaller leads from a column to an equated one in a smaller table.
	smaller map[*plan.Column]*plan.Column
	// unique has the scanned columns that are the whole key of their table.
	unique plan.ColumnSet
}

// estimateFiles returns nil unless all sources of a plan are files of known sizes, and one is large.
func (r *rewriter) estimateFiles(nodes []plan.Node) *estimator {
	if r.TableBytes == nil {
		return nil
	}
	return newEstimator(r, nodes, func(source *plan.Source) float64 {
		if source.Table == nil {
			return 0
		}
		return float64(r.TableBytes(source.Name)) / bytesPerRow
	})
}

// estimateStored returns nil unless all sources of a plan are updating tables or views that have rows, and
// one is large. It may ask other nodes, so a rule should first check that it can use the result.
func (r *rewriter) estimateStored(nodes []plan.Node) *estimator {
	isStream := func(n plan.Node) bool {
		scan, ok := n.(*plan.Scan)
		return ok && !scan.Source.Weighted
	}
	if r.StoredRows == nil || slices.ContainsFunc(nodes, isStream) {
		return nil
	}
	return newEstimator(r, nodes, func(source *plan.Source) float64 { return float64(r.StoredRows(source.Name)) })
}

// newEstimator returns nil if sourceRows returns 0 for a source, or none is large.
func newEstimator(r *rewriter, nodes []plan.Node, sourceRows func(*plan.Source) float64) *estimator {
	e := &estimator{
		rewriter: r, rowsOf: map[plan.Node]float64{}, tableRows: map[*plan.Column]float64{},
		smaller: map[*plan.Column]*plan.Column{},
	}
	sizes, large := map[ident.Name]float64{}, false
	for _, n := range nodes {
		switch n := n.(type) {
		case *plan.Scan:
			name := n.Source.Name
			if sizes[name] == 0 {
				sizes[name] = sourceRows(n.Source)
			}
			if sizes[name] == 0 {
				return nil
			}
			large = large || sizes[name] >= minLargeRows
			e.rowsOf[n] = max(sizes[name], 1)
			for _, column := range n.Columns {
				e.tableRows[column] = e.rowsOf[n]
			}
			if key := n.Source.Key; len(key) == 1 && n.Columns[key[0]] != nil {
				e.unique = e.unique.With(n.Columns[key[0]])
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

// isJoinedByKey reports whether each row of the other side of a join matches at most one row of side.
func (r *rewriter) isJoinedByKey(join *plan.Join, side plan.Node) bool {
	var equated plan.ColumnSet
	own := r.Columns(side)
	for _, condition := range join.On {
		x, op, _, _ := condition.Comparison(func(x, y *plan.Expr) bool { return own.Covers(x) && !own.ReadBy(y) })
		if op.IsEquality() && x.WithoutWidening().Op == plan.OpColumn {
			equated = equated.WithReads(x)
		}
	}
	return r.IsKeyOfJoins(side, equated)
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

// distinctValues returns the estimated number of values in a scanned column.
func (e *estimator) distinctValues(column *plan.Column) float64 {
	if e.unique.Has(column) {
		return e.tableRows[column]
	}
	return e.tableRows[e.keyOf(column)]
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
			values := max(e.distinctValues(pair[0]), e.distinctValues(pair[1]))
			keys *= values
			maxKeys = max(maxKeys, values, min(e.tableRows[pair[0]], e.tableRows[pair[1]]))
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
