// SPDX-License-Identifier: Apache-2.0

package write

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/exec"
)

// orDefault returns the default of a column if value is the word DEFAULT, and otherwise value.
func (p *planner) orDefault(value *ast.SQLExpr, column int) *ast.SQLExpr {
	if stored := p.target.definition.Columns[column].Default; stored != nil && value.IsDefault() {
		return stored
	}
	return value
}

// planConstraints sets the plans for omitted and generated columns, and for the CHECK constraints.
func (p *planner) planConstraints() {
	t := p.target
	var values []*ast.SQLExpr
	for i, column := range t.definition.Columns {
		if column.Default != nil && p.command != updateCommand && !slices.Contains(p.columns, i) {
			p.defaulted = append(p.defaulted, i)
			values = append(values, p.assignment(column.Default, i))
		}
	}
	if values != nil {
		p.defaults = p.compileForRows("defaults "+fmt.Sprint(p.defaulted), values)
	}
	p.planGenerated()
	values = nil
	for _, check := range t.definition.Checks {
		values = append(values, &ast.SQLExpr{Kind: ast.SQLOperator, Text: "not", Args: []*ast.SQLExpr{check.Condition}})
	}
	if values != nil {
		p.checks = p.compileForRows("checks", values)
	}
}

// compileForRows prepares expressions of the table's definition over its new rows. All statements
// share the plan, which purpose identifies within the table. The cache tells tables apart by their IDs,
// because the staged and temporary tables of several sessions can show the same name.
func (p *planner) compileForRows(purpose string, values []*ast.SQLExpr) (plan *exec.Plan) {
	if p.err != nil {
		return nil
	}
	from := &ast.FromItem{Name: ast.SQLName{Text: string(inputName)}}
	q := &ast.Query{Selects: []*ast.Select{{Items: selectItems(values), From: from}}}
	dialect := p.dialect
	dialect.ExactProducts = true // otherwise a stored constraint could reject rows that it has accepted
	plan, p.err = p.executor.Prepare(p.graph, q, exec.Options{
		Postgres: p.postgres, Dialect: dialect, ForWrite: true, Inputs: inputs(p.target.fields),
		Layouts: p.inputLayouts(false), CacheKey: "\x00" + purpose + " of " + p.target.ID,
	})
	return plan
}

// evaluateForRows returns the result of a plan of compileForRows, given all columns of some rows.
func (x *execution) evaluateForRows(plan *exec.Plan, columns []arrow.Array) ([]arrow.Array, error) {
	input := &inputRelation{fields: x.table.fields, open: func(wanted []int) query.Rows {
		return rowsOf(newRecord(pick(columns, wanted), columns[0].Len()))
	}}
	pieces := make([][]arrow.Array, len(plan.Columns()))
	err := x.query(plan, input, func(results []arrow.Array, _ int) error {
		for i, result := range results {
			pieces[i] = append(pieces[i], result)
		}
		return nil
	})
	results := make([]arrow.Array, len(pieces))
	for i := 0; i < len(pieces) && err == nil; i++ {
		results[i], err = array.Concatenate(pieces[i], memory.DefaultAllocator)
	}
	if _, located := errors.AsType[*query.Error](err); located { // its position is not in the statement
		d := query.Diagnose(err)[0]
		return nil, query.NewError(d.Code, d.Message, d.Hint)
	}
	return results, err
}

// fillDefaults replaces the omitted columns that have a default or an identity.
func (x *execution) fillDefaults(columns []arrow.Array) error {
	if err := x.fillIdentities(columns); err != nil || x.defaults == nil {
		return err
	}
	values, err := x.evaluateForRows(x.defaults, columns)
	for i, value := range values {
		columns[x.defaulted[i]] = value
	}
	return err
}

// enforceChecks fails if a CHECK is false for a row. Null passes.
func (x *execution) enforceChecks(columns []arrow.Array) error {
	if x.checks == nil {
		return nil
	}
	violations, err := x.evaluateForRows(x.checks, columns)
	if err != nil {
		return err
	}
	for i, check := range x.table.definition.Checks {
		violated := violations[i].(*array.Boolean)
		for row := range violated.Len() {
			if violated.IsValid(row) && violated.Value(row) {
				name := cmp.Or(check.Name, "CHECK ("+check.Text+")")
				return query.NewError(fault.WriteCheck, "a row of "+x.table.String()+" violates the constraint "+name,
					fault.Lookup(fault.WriteCheck).Hint)
			}
		}
	}
	return nil
}
