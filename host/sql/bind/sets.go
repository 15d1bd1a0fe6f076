// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// setOperations binds the SELECTs of a query that has several, and its ORDER BY.
func (b *Binder) setOperations(q *ast.Query, around enclosing) *scope {
	// Consecutive unions of one kind form one node, and their columns get one common type. So operands has
	// the result so far, followed by the SELECTs that are not yet combined with it.
	var operands []*scope
	var selected [][]binding
	for i, sel := range q.Selects {
		s := b.selectFrom(sel, nil, around)
		b.materialize(s, needsOwnStep)
		selected = append(selected, s.bindings)
		operands = append(operands, s)
		op := sel.Operator
		if want := len(operands[0].bindings); len(s.bindings) != want && !op.ByName {
			code := fault.SQLType
			if b.ReadsOnlyCatalog() {
				code = fault.SyntaxUnexpected
			}
			b.FailAt(sel.Span, code,
				fmt.Sprintf("this SELECT has %d columns, and the first one of the %s has %d",
					len(s.bindings), op.Keyword, want),
				"select the same number, with NULL for those that are missing")
		}
		continues := op.Keyword == "UNION" && i+1 < len(q.Selects) && q.Selects[i+1].Operator == op
		if i > 0 && !continues {
			operands = []*scope{b.combine(op, operands)}
		}
	}
	s := operands[0]
	c := b.newClause("ORDER BY", s, around)
	c.selected = s.bindings
	keys := slices.Clone(q.OrderBy)
	bySyntax := make([]listIndex[binding], len(selected))
	for i, key := range keys {
		if position := setPosition(q, selected, bySyntax, key.Expr); position > 0 {
			keys[i].Expr = &ast.SQLExpr{Node: key.Expr.Node, Kind: ast.SQLNumber, Text: strconv.Itoa(position)}
		}
	}
	s.order = c.orderBy(keys)
	c.complete(s)
	return s
}

// setPosition returns the position, counted from 1, at which some operand selects a name or an expression.
// It is 0 if none does. selected has the columns of each operand, and bySyntax their indexes.
func setPosition(q *ast.Query, selected [][]binding, bySyntax []listIndex[binding], e *ast.SQLExpr) int {
	if e == nil || e.Kind == ast.SQLNumber {
		return 0
	}
	for n, columns := range selected {
		if q.Selects[n].Operator.ByName {
			break
		}
		named := func(column binding) bool { return e.Kind == ast.SQLColumn && column.name == lastName(e).Text }
		byName := slices.IndexFunc(columns, named) + 1
		if byName > 0 && len(e.Names) == 1 {
			return byName
		}
		if position := cmp.Or(findSyntax(&bySyntax[n], columns, e)+1, byName); position > 0 {
			return position
		}
	}
	return 0
}

// combine applies one set operation. Only a union can have more than two operands.
func (b *Binder) combine(op ast.SetOperator, operands []*scope) *scope {
	if op.ByName {
		b.alignByName(operands)
	}
	union := &plan.Union{Place: b.step(), Values: make([][]*plan.Expr, len(operands))}
	for _, operand := range operands {
		union.Inputs = append(union.Inputs, operand.node)
	}
	addColumn := func(name string, valueOf func(operand int) *plan.Expr) *plan.Expr {
		column := b.addColumn(name, union.Values, valueOf, b.UnifyColumns)
		union.Columns = append(union.Columns, column)
		return plan.Read(column)
	}
	s := &scope{node: union}
	for i, first := range operands[0].bindings {
		restore := b.At(first.span)
		value := addColumn(first.name, func(n int) *plan.Expr { return operands[n].bindings[i].value })
		s.bindings = append(s.bindings, binding{name: first.name, value: value, span: first.span})
		restore()
	}

	lacksPosition := func(s *scope) bool { return s.sequence == nil || len(s.sequence) > 1 || len(s.order) > 0 }
	switch {
	case op.Keyword != "UNION":
		b.RequireGroupable(s.values()...)
		s.node = &plan.SetOperation{Union: *union, Except: op.Keyword == "EXCEPT", All: op.All}
		if !op.All {
			s.key = s.values()
		}
	case !op.All:
		b.newClause("UNION", s, enclosing{}).distinct(s)
	case !slices.ContainsFunc(operands, lacksPosition):
		// Generated rows keep their order, one operand after the other.
		operand := addColumn("operand", func(n int) *plan.Expr { return plan.Integer(int64(n)) })
		position := addColumn("position", func(n int) *plan.Expr {
			return cmp.Or(append(sortValues(operands[n].sequence), plan.Integer(1))...)
		})
		s.sequence = []plan.SortKey{{Value: operand}, {Value: position}}
	}
	return s
}

// addColumn appends a value to each row, converted by unify, and returns a column that can hold them all.
func (b *Binder) addColumn(
	name string, rows [][]*plan.Expr, valueOf func(row int) *plan.Expr, unify func(...*plan.Expr) []*plan.Expr,
) *plan.Column {
	values := make([]*plan.Expr, len(rows))
	for i := range rows {
		values[i] = valueOf(i)
	}
	if b.Dialect.Postgres {
		unify = b.PostgresUnify
	}
	values = unify(values...)
	for i, value := range values {
		rows[i] = append(rows[i], value)
	}
	return b.NewColumn(name, derivedType(typed(values[0]).Type, values...), values...)
}

// alignByName extends all operands to the same columns. Those that an operand lacks are null.
func (b *Binder) alignByName(operands []*scope) {
	var all []binding
	positions := map[string]int{}
	for _, s := range operands {
		for _, column := range s.bindings {
			if _, seen := positions[matchedName(column)]; !seen {
				positions[matchedName(column)] = len(all)
				if column.unnamed {
					column.name = "col" + strconv.Itoa(len(all)+1)
				}
				all = b.appendColumn(all, binding{name: column.name, value: b.Null(), span: column.span})
			}
		}
	}
	for _, s := range operands {
		b.spend(len(all))
		aligned := slices.Clone(all)
		for _, column := range s.bindings {
			i := positions[matchedName(column)]
			if aligned[i].value != all[i].value {
				b.FailAt(column.span, fault.SQLName, "UNION BY NAME finds two columns named `"+column.name+"`", "rename one")
			}
			aligned[i].value = column.value
		}
		s.bindings = aligned
	}
}

// matchedName returns the name by which UNION BY NAME matches a column. An expression without
// a name goes by its text, because its position means nothing.
func matchedName(column binding) string {
	if column.unnamed && column.syntax != nil {
		return strings.ToLower(sqlText(column.syntax))
	}
	return strings.ToLower(column.name)
}
