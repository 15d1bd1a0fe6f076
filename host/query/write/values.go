// SPDX-License-Identifier: Apache-2.0

package write

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// Drivers send thousands of rows in one VALUES list. Compiling each value would be slow, and exceed the
// limits of a query. So literals are converted directly, and the parameters of a column share one plan.

// expressionsPerQuery is how many of the other values are compiled together.
const expressionsPerQuery = 128

// valueList is the plan of the VALUES of an INSERT.
type valueList struct {
	rows int
	// cells has the values row by row.
	cells []cell
	// queries have one row each. Their columns are the computed values, in order.
	queries []*exec.Plan
	// generated has, for each identity column, the indexes of its cells with DEFAULT.
	generated map[int][]int
}

// cell is one value. It is computed by a query if it is neither a constant nor a parameter.
type cell struct {
	constant arrow.Array
	// parameter counts from 1. Unless conversion is nil, the argument is passed to it as $1.
	parameter  int
	conversion *exec.Plan
}

// parameterPlan converts parameters that have the same declared type, casts and column.
type parameterPlan struct {
	inferred   query.Column
	conversion *exec.Plan
}

func (p *planner) planValues(rows [][]*ast.SQLExpr) {
	list := &valueList{rows: len(rows), generated: map[int][]int{}}
	plans := map[string]parameterPlan{}
	var computed []*ast.SQLExpr
	var computedColumns []int
	for _, row := range rows {
		for i, e := range row {
			column := p.columns[i]
			if e.IsDefault() && p.target.definition.Columns[column].Identity != nil {
				list.generated[column] = append(list.generated[column], len(list.cells))
			}
			e = p.orDefault(e, column)
			c := cell{constant: p.constant(e, column)}
			if c.constant == nil {
				c = p.parameterCell(p.assignment(e, column), plans)
			}
			if c == (cell{}) {
				computed = append(computed, p.assignment(e, column))
				computedColumns = append(computedColumns, column)
			}
			list.cells = append(list.cells, c)
		}
	}
	for from := 0; from < len(computed); from += expressionsPerQuery {
		to := min(from+expressionsPerQuery, len(computed))
		list.queries = append(list.queries, p.compileValues(computed[from:to], computedColumns[from:to], nil, nil, nil))
	}
	p.values = list
}

// constant returns the value of a literal for a column. It returns nil if only the compiler can tell
// the value, or has to report an error.
func (p *planner) constant(e *ast.SQLExpr, column int) arrow.Array {
	t := p.target.fields[column].Type
	text, spelling := e.Text, p.target.definition.Columns[column].Spelling
	if e.Kind == ast.SQLOperator && e.Text == "negate" && e.Args[0].Kind == ast.SQLNumber {
		e = e.Args[0]
		text = "-" + e.Text
	}
	switch {
	case e.Kind == ast.SQLNull:
		return nulls(t, 1)
	case refinesType(p.target.definition.Columns[column].TypeNames):
		return nil
	case p.dialect.Postgres && spelling.HasLength && (len(text) > spelling.Length || spelling.Name != ""):
		return nil
	case p.dialect.LiteralZone != "" && t.Has(types.Datetime):
		return nil
	case p.isBareNumeric(column) && !holdsDigits(t, text):
		return nil
	case e.Kind == ast.SQLString && (p.postgres || t.Scalar == types.String):
	case e.Kind == ast.SQLNumber && (t.Scalar.Numeric() || t.Scalar == types.Decimal):
	case e.Kind == ast.SQLBool && t.Scalar == types.Bool:
	default:
		return nil
	}
	value, err := pgtypes.Style(p.dialect).ParseText(t, cmp.Or(p.refinedOID(column), pgtypes.OID(t)), text)
	if err != nil {
		return nil
	}
	value.NullN() // Arrow caches the count on first use, which concurrent executions would race for
	return value
}

// holdsDigits reports whether t is a DECIMAL that would not round a number.
func holdsDigits(t types.Type, number string) bool {
	wider, err := pgtypes.Widen(t, pgtypes.NumericOID, pgtypes.Text, []byte(number))
	return t.Scalar == types.Decimal && err == nil && wider.Equal(t)
}

// parameterCell returns the zero cell unless e is a parameter inside casts. It caches its plans.
func (p *planner) parameterCell(e *ast.SQLExpr, plans map[string]parameterPlan) cell {
	var casts []*ast.SQLExpr
	for ; e.Kind == ast.SQLCast; e = e.Args[0] {
		casts = append(casts, e)
	}
	if e.Kind != ast.SQLParameter || p.err != nil {
		return cell{}
	}
	n, _ := strconv.Atoi(e.Text) // the parser has checked it
	declared := p.parameters[n-1]
	key := fmt.Sprintln(declared.Type, declared.OID)
	for _, cast := range casts {
		key += fmt.Sprintln(cast.Text, cast.Type, cast.TypeNames, cast.Spelling)
	}
	plan, ok := plans[key]
	if !ok {
		plan = p.planParameter(casts, declared)
		plans[key] = plan
	}
	p.parameters[n-1] = plan.inferred
	return cell{parameter: n, conversion: plan.conversion}
}

// planParameter plans the casts of a parameter, which are listed from the outside in.
func (p *planner) planParameter(casts []*ast.SQLExpr, declared query.Column) parameterPlan {
	inferred := declared
	if inferred.Type.Scalar == types.Invalid {
		inferred.Type, inferred.MayBeBytes = casts[0].Type, false
	}
	converts := func(cast *ast.SQLExpr) bool {
		return !cast.Type.Equal(inferred.Type) || p.refines(cast) ||
			p.dialect.Postgres && (cast.Type.Has(types.Datetime) || cast.Text != exec.AssignmentCast || declared.OID != 0) ||
			sqlapi.IsBareNumeric(cast.Type, cast.TypeNames)
	}
	if !slices.ContainsFunc(casts, converts) {
		return parameterPlan{inferred: inferred}
	}
	e := &ast.SQLExpr{Node: casts[0].Node, Kind: ast.SQLParameter, Text: "1"}
	for _, cast := range slices.Backward(casts) {
		outer := *cast
		outer.Args = []*ast.SQLExpr{e}
		e = &outer
	}
	q := p.selectQuery(selectItems([]*ast.SQLExpr{e}), nil, nil)
	q.With = nil
	options := exec.Options{Postgres: p.postgres, Dialect: p.dialect, Declared: []query.Column{declared}}
	plan, err := p.executor.Prepare(p.graph, q, options)
	if err != nil {
		p.err = err
		return parameterPlan{}
	}
	return parameterPlan{inferred: plan.Parameters()[0], conversion: plan}
}

// insertValues evaluates and inserts the rows of a VALUES list.
func (x *execution) insertValues() error {
	var computed []arrow.Array
	for _, plan := range x.values.queries {
		columns, err := x.oneRow(plan, x.arguments)
		if err != nil {
			return err
		}
		computed = append(computed, columns...)
	}

	// Each cell becomes an array of one value. The computed ones are in the order of their cells.
	values := make([]arrow.Array, len(x.values.cells))
	for i, c := range x.values.cells {
		switch {
		case c.constant != nil:
			values[i] = c.constant
		case c.parameter == 0:
			values[i], computed = computed[0], computed[1:]
		case c.conversion == nil:
			values[i] = x.arguments[c.parameter-1]
		default:
			columns, err := x.oneRow(c.conversion, x.arguments[c.parameter-1:c.parameter])
			if err != nil {
				return err
			}
			values[i] = columns[0]
		}
	}
	if err := x.fillGeneratedCells(values); err != nil {
		return err
	}
	if x.values.rows == 1 {
		return x.insert(values, 1)
	}
	rows := newRowList(pick(x.table.fields, x.columns), x.file)
	for row := range slices.Chunk(values, len(x.columns)) {
		converted, err := convertArrays(row, rows.fields)
		if err != nil {
			return err
		}
		if err := rows.addAll(converted, 1); err != nil {
			return err
		}
	}
	return each(x.ctx, rows.reader(), x.insert)
}

// oneRow returns the columns of a query that must have exactly one row.
func (x *execution) oneRow(plan *exec.Plan, arguments query.Arguments) (row []arrow.Array, _ error) {
	rows, err := plan.Run(x.snapshot, arguments)
	if err != nil {
		return nil, err
	}
	total := 0
	err = each(x.ctx, rows, func(columns []arrow.Array, n int) error {
		row = columns
		total += n
		return nil
	})
	if err == nil && total != 1 {
		err = query.NewError(fault.QueryCardinality, "an expression of VALUES does not have exactly one value",
			"use INSERT ... SELECT")
	}
	return row, err
}
