// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
)

const defineHint = "a condition can read the current row, PREV(x), and the first row of the match as FIRST(x)"

// matching is a MATCH_RECOGNIZE that is being bound.
type matching struct {
	*Binder
	node  *plan.Match
	input *scope
	// row binds expressions over a single row. It ignores the variables that qualify their columns.
	row *clause
	// occurrences counts the places of each variable in the pattern.
	occurrences map[string]int
}

// matchRecognize binds MATCH_RECOGNIZE.
func (b *Binder) matchRecognize(written *ast.MatchRecognize, around enclosing) *scope {
	input := b.from(written.Input, around)
	node := &plan.Match{Place: b.step(), Input: input.node, Pattern: written.Pattern, Overlapping: written.Overlapping}
	m := &matching{Binder: b, node: node, input: input, occurrences: map[string]int{}}
	m.declareVariables(written.Pattern)
	m.row = m.clause("MATCH_RECOGNIZE", func(e *ast.SQLExpr) *plan.Expr {
		if e.Kind != ast.SQLColumn || m.qualifier(e) == "" {
			return nil
		}
		return m.row.column(e.Names[1:])
	})
	node.Order = m.row.plainOrder(written.OrderBy)
	node.Within = m.row.duration(written.Within)
	m.defineVariables(written.Define)

	// The result has the keys of the partition, followed by the measures.
	s := &scope{node: node}
	for i, e := range written.PartitionBy {
		column := m.row.named(e)
		key := b.define(cmp.Or(column.name, "col"+strconv.Itoa(i+1)), column.value)
		node.Partition = append(node.Partition, key)
		s.bindings = b.appendColumn(s.bindings, binding{name: key.Column.Name, value: plan.Read(key.Column)})
	}
	measures := m.clause("MEASURES", m.measure)
	for _, item := range written.Measures {
		s.bindings = b.appendColumn(s.bindings, binding{name: item.Alias.Text, value: measures.expression(item.Expr)})
	}
	if len(s.bindings) == 0 {
		b.Fail(fault.SQLName, "MATCH_RECOGNIZE has no columns", "add MEASURES, such as COUNT(*) AS n")
	}
	b.materialize(s, needsOwnStep)
	s.numberRepeatedNames()
	return s
}

func (m *matching) clause(name string, intercept func(*ast.SQLExpr) *plan.Expr) *clause {
	c := m.scalarClause(name, m.input)
	c.intercept = intercept
	return c
}

// declareVariables adds the variables of a pattern, each of which matches any row until it is defined.
func (m *matching) declareVariables(p *ast.Pattern) {
	for _, part := range p.Parts {
		m.declareVariables(part)
	}
	if p.Variable == "" {
		return
	}
	m.occurrences[p.Variable]++
	if m.occurrences[p.Variable] == 1 {
		m.node.Variables = append(m.node.Variables, plan.PatternVariable{Name: p.Variable, Condition: plan.Bool(true)})
	}
}

func (m *matching) defineVariables(items []ast.SelectItem) {
	defined := map[string]bool{}
	for _, item := range items {
		name := item.Alias.Text
		i := slices.IndexFunc(m.node.Variables, func(v plan.PatternVariable) bool { return v.Name == name })
		if i < 0 {
			m.FailAt(item.Alias.Span, fault.SQLName, "the pattern has no variable `"+name+"`",
				scalar.Alternatives("variables", name, slices.Sorted(maps.Keys(m.occurrences))))
		}
		if defined[name] {
			m.FailAt(item.Alias.Span, fault.SQLName, "DEFINE names `"+name+"` twice", "join the conditions with AND")
		}
		defined[name] = true
		c := m.clause("DEFINE", func(e *ast.SQLExpr) *plan.Expr { return m.navigate(name, e) })
		m.node.Variables[i].Condition = c.condition(item.Expr)
	}
}

// qualifier returns the variable v of `v.column` or `v.*`, and otherwise "".
func (m *matching) qualifier(e *ast.SQLExpr) string {
	var name string
	if e.Kind == ast.SQLColumn && len(e.Names) > 1 {
		name = e.Names[0].Text
	} else if e.Kind == ast.SQLStar && e.Star.Of != nil && isBareName(e.Star.Of) {
		name = e.Star.Of.Names[0].Text
	}
	if m.occurrences[name] == 0 {
		return ""
	}
	return name
}

// variableOf returns the variable whose rows an expression reads, or "" for all rows.
func (m *matching) variableOf(e *ast.SQLExpr) (variable string) {
	inspectParts(e, func(part *ast.SQLExpr) bool {
		name := m.qualifier(part)
		if name != "" && variable != "" && name != variable {
			m.FailAt(part.Span, fault.SQLUnsupported, "`"+sqlText(e)+"` reads the rows of two variables",
				"write one call for each")
		}
		variable = cmp.Or(name, variable)
		return true
	})
	return variable
}

// leads reports whether each match begins with a variable, and whether that is then its only row.
func (m *matching) leads(variable string) (first, only bool) {
	only = m.occurrences[variable] == 1
	for p := m.node.Pattern; p.Min > 0 && !(p.Alternatives && len(p.Parts) > 1); p = p.Parts[0] {
		only = only && p.Max == 1
		if len(p.Parts) == 0 {
			return p.Variable == variable, p.Variable == variable && only
		}
	}
	return false, false
}

// navigate binds a part of the condition of a variable if it chooses a row, and otherwise returns nil.
func (m *matching) navigate(defined string, e *ast.SQLExpr) *plan.Expr {
	isCall := e.IsCall("prev", "next", "first", "last") || e.Kind == ast.SQLCall && scalar.IsAggregate(e.Text)
	if !isCall && (e.Kind != ast.SQLColumn || m.qualifier(e) == "") {
		return nil
	}
	operand := e
	if len(e.Args) > 0 {
		operand = e.Args[0]
	}
	variable := m.variableOf(e)
	current := variable == "" || variable == defined
	first, only := m.leads(variable)
	latest := !isCall || e.IsCall("last") && len(e.Args) == 1
	switch {
	case latest && current:
		return m.row.expression(operand)
	case latest && only, e.IsCall("first") && len(e.Args) == 1 && (first || variable == ""):
		return m.navigation(operand, 0)
	case e.IsCall("prev") && current && len(e.Args) == 1:
		return m.navigation(operand, 1)
	case e.IsCall("prev") && current && len(e.Args) == 2:
		back := m.row.expression(e.Args[1])
		if !back.IsInteger() || back.Int < 0 {
			m.Fail(fault.SQLType, "the distance of PREV must be a constant number of rows", "write PREV(x, 2), for example")
		}
		if back.Int == 0 {
			return m.row.expression(operand)
		}
		return m.navigation(operand, back.Int)
	}
	m.Fail(fault.SQLUnsupported, "`"+sqlText(e)+"` is not supported in the condition of `"+defined+"`", defineHint)
	return nil
}

// navigation returns the value of e in another row. back is as in plan.Navigation.
func (m *matching) navigation(e *ast.SQLExpr, back int64) *plan.Expr {
	value := typed(m.row.expression(e))
	for _, old := range m.node.Navigations {
		if old.Back == back && old.Value.Equal(value) {
			return plan.Read(old.Column).TypedAs(value.Type)
		}
	}
	definition := plan.Definition{Column: m.NewColumn(value.ColumnName(), value.Type.OrNull(), value), Value: value}
	m.node.Navigations = append(m.node.Navigations, plan.Navigation{Definition: definition, Back: back})
	return plan.Read(definition.Column)
}

// measure binds a part of a measure if it reads the rows of the match, and otherwise returns nil. A column
// outside an aggregate stands for its last value.
func (m *matching) measure(e *ast.SQLExpr) *plan.Expr {
	add := func(call *plan.Call) *plan.Expr {
		m.node.Measures = append(m.node.Measures, plan.Measure{Variable: m.variableOf(e), Call: call})
		return plan.Read(call.Result)
	}
	choose := func(function string, operand *ast.SQLExpr) *plan.Expr {
		value := typed(m.row.expression(operand))
		result := m.NewColumn(value.ColumnName(), value.Type.OrNull(), value)
		return add(&plan.Call{Function: function, Args: []*plan.Expr{value}, Result: result, SQL: sqlText(e), Span: m.Span()})
	}
	switch {
	case e.Kind == ast.SQLPosition, e.Kind == ast.SQLColumn && (m.qualifier(e) != "" || m.row.knows(e.Names)):
		return choose("last", e)
	case e.Kind != ast.SQLCall || e.Over != nil:
	case e.IsCall("first", "last") && len(e.Args) == 1 && e.Filter == nil && e.OrderBy == nil && !e.IgnoreNulls:
		return choose(e.Text, e.Args[0])
	case e.IsCall("first", "last", "prev", "next", "classifier", "match_number", "match_rowtime"):
		m.Fail(fault.SQLUnsupported, "`"+sqlText(e)+"` is not supported in MEASURES", "use FIRST(x), LAST(x) or an aggregate")
	case scalar.IsAggregate(e.Text):
		return m.Aggregate(m.row.writtenCall(e), add)
	}
	return nil
}
