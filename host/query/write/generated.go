// SPDX-License-Identifier: Apache-2.0

package write

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A generated column is computed for each new row, after its other columns have their values and types. Until then
// it is null, or has the value of the old row.

func (t *table) generatedColumns() (columns []int) {
	for i := range t.definition.Columns {
		if t.definition.Columns[i].Generated != nil {
			columns = append(columns, i)
		}
	}
	return columns
}

// planGenerated sets the plan for the generated columns.
func (p *planner) planGenerated() {
	var values []*ast.SQLExpr
	for _, i := range p.target.generatedColumns() {
		values = append(values, p.assignment(p.target.definition.Columns[i].Generated, i))
	}
	if values == nil {
		return
	}

	// The value of a row must not depend on the session that writes it.
	dialect := p.dialect
	p.dialect.Zone, p.dialect.LiteralZone = "", ""
	p.generated = p.compileForRows("generated", values)
	p.dialect = dialect
}

// fillGenerated replaces the generated columns of some rows.
func (x *execution) fillGenerated(columns []arrow.Array) error {
	if x.generated == nil {
		return nil
	}
	generated := x.table.generatedColumns()
	if err := x.checkNulls(columns, generated); err != nil { // the plan relies on NOT NULL
		return err
	}
	values, err := x.evaluateForRows(x.generated, columns)
	if err != nil {
		return err
	}
	values, err = convertArrays(values, pick(x.table.fields, generated))
	for i, value := range values {
		columns[generated[i]] = value
	}
	return err
}

// checkNotGenerated rejects a value for a generated column.
func (p *planner) checkNotGenerated(column int, span fault.Span) {
	if c := p.target.definition.Columns[column]; c.Generated != nil {
		p.fail(span, fault.WriteGenerated, "the column `"+c.Name.Text+"` is generated, so it takes no value",
			"omit the column, or write DEFAULT")
	}
}

// copiedColumns returns those of a COPY, which without a list are all that take a value.
func (p *planner) copiedColumns(s *ast.Copy) []int {
	columns := p.resolveColumns(s.Columns)
	if s.Columns == nil {
		isGenerated := func(column int) bool { return p.target.definition.Columns[column].Generated != nil }
		columns = slices.DeleteFunc(slices.Clone(columns), isGenerated)
	}
	for _, column := range columns {
		p.checkNotGenerated(column, s.Table.Span)
	}
	return columns
}
