// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A binder translates the expressions of one SELECT.
type binder struct {
	*compiler
	from *scope
	// selected has the columns so far, whose names can be used where FROM has no such column.
	selected []binding
	// clause names the current clause in messages.
	clause string
	// grouping collects the aggregates, and windows the calls with OVER. Each is nil where they are not allowed.
	grouping *grouping
	windows  *[]*ranking
	// source has the decoded records of a table whose columns are being bound. It is nil in a query.
	source *stream
}

// in returns a binder for a clause that allows neither aggregates nor OVER.
func (b *binder) in(clause string) *binder {
	return &binder{compiler: b.compiler, from: b.from, selected: b.selected, clause: clause}
}

func (b *binder) condition(e *ast.SQLExpr) *value {
	defer b.at(e.Span)()
	return b.coerce(b.bind(e), boolType)
}

func (b *binder) bindAll(list []*ast.SQLExpr) []*value {
	values := make([]*value, len(list))
	for i, e := range list {
		values[i] = b.bind(e)
	}
	return values
}

func (b *binder) bind(e *ast.SQLExpr) *value {
	defer b.at(e.Span)()
	b.spend()
	var v *value
	switch e.Kind {
	case ast.SQLColumn:
		return b.column(e).with(func(v *value) { v.reference = b.located(e) })
	case ast.SQLNull:
		v = b.null(integerType)
	case ast.SQLBool:
		v = b.apply(e.Text)
	case ast.SQLNumber:
		v = b.number(e.Text)
	case ast.SQLString:
		v = b.string(e.Text)
	case ast.SQLInterval:
		v = b.interval(b.bind(e.Args[0]), e.Text)
	case ast.SQLCast:
		v = b.explicitCast(e)
	case ast.SQLOperator:
		if len(e.Args) == 0 {
			b.fail(fault.SQLType, "an empty list has no type", "to test for one, write len(list) = 0")
		}
		v = b.operator(e.Text, b.bindAll(operands(nil, e)))
	case ast.SQLCall:
		v = b.callOf(e)
	}
	return v.with(func(v *value) {
		v.source = b.located(e)
		v.reference = nil
	})
}

// operands appends the operands of e. A chain of one associative operator counts as a single operation.
func operands(list []*ast.SQLExpr, e *ast.SQLExpr) []*ast.SQLExpr {
	associative := e.Text == "and" || e.Text == "or" || e.Text == "||"
	for _, arg := range e.Args {
		if associative && arg.Kind == ast.SQLOperator && arg.Text == e.Text {
			list = operands(list, arg)
		} else {
			list = append(list, arg)
		}
	}
	return list
}

func (b *binder) explicitCast(e *ast.SQLExpr) *value {
	x := b.bind(e.Args[0])
	if e.Date {
		x = b.withoutTimeOfDay(x)
	}
	var result *value
	if e.Text == "try_cast" {
		result = b.convert(x, e.Type, "TRY_CAST")
	} else {
		result = b.cast(x, e.Type)
	}
	return result.with(func(v *value) {
		if v.isUntyped() || v.op == opToLocal {
			v.op = ""
		}
		v.fallible = v.fallible || e.Text == "cast" && !x.readsNoColumn()
		v.date = false
		v.local = e.WithoutZone
	})
}

// column resolves a dotted name: a column with or without its table, and then members.
func (b *binder) column(e *ast.SQLExpr) *value {
	if b.isMetadata(e) {
		return b.metadata(e, stringType)
	}
	names, bindings := e.Names, b.from.bindings
	var v *value
	if len(names) == 1 || b.lookUp(bindings, names[0].Text, names[1]) < 0 {
		v = b.unqualified(names[0])
	}
	if v == nil {
		var table string
		if len(names) > 1 {
			b.requireTable(bindings, names[0])
			table, names = names[0].Text, names[1:]
		}
		v = bindings[b.mustLookUp(bindings, table, names[0])].value
	}
	for _, member := range names[1:] {
		v = b.index(v, b.string(member.Text))
	}
	return v
}

// unqualified returns the column of FROM or else of SELECT that has a name, or nil. After GROUP BY, a
// selected column is preferred to one that is not grouped, as in `SUM(n) AS n .. HAVING n > 1`.
func (b *binder) unqualified(name ast.SQLName) *value {
	var input *value
	if i := b.lookUp(b.from.bindings, "", name); i >= 0 {
		input = b.from.bindings[i].value
	}
	if input != nil && !b.grouping.hides(input) {
		return input
	}
	i := b.lookUp(b.selected, "", name)
	if i < 0 {
		return input
	}
	v := b.selected[i].value
	if b.grouping == nil && !b.from.relation.columns.covers(v) {
		b.fail(fault.SQLGrouping, "`"+name.Text+"` is computed from several rows and cannot be used in "+b.clause,
			"filter aggregates with HAVING, and the results of OVER with QUALIFY")
	}
	return v
}

func (b *binder) callOf(e *ast.SQLExpr) *value {
	switch {
	case e.Over != nil:
		return b.windowCall(e)
	case aggregateNames[e.Text] != "":
		return b.aggregateCall(e)
	case unsupportedAggregates[e.Text] != "":
		b.fail(fault.SQLUnsupported, "the aggregate "+e.Text+" is not supported", unsupportedAggregates[e.Text])
	case isRankFunction(e.Text) || e.Text == "lag":
		b.fail(fault.SQLType, e.Text+" needs an OVER clause", "add OVER (PARTITION BY .. ORDER BY ..)")
	case e.Distinct || e.Filter != nil:
		b.fail(fault.SQLType, e.Text+" is not an aggregate, so it takes no DISTINCT or FILTER", "remove the clause")
	case e.Text == "row":
		b.fail(fault.SQLUnsupported, "a row of several values is not supported", "use each value separately")
	case e.Text == "unnest":
		return b.unnestInSelect(e)
	case e.Text == "read_header" || e.Text == "read_headers":
		return b.header(e)
	}
	args := slices.Clone(e.Args)
	if forms := functionForms[e.Text]; len(args) > 0 && forms != nil && strings.HasPrefix(forms[0].parameters, "u") {
		if unit := args[0]; unit.Kind == ast.SQLColumn { // as in TIMESTAMPDIFF(HOUR, a, b)
			args[0] = &ast.SQLExpr{Node: unit.Node, Kind: ast.SQLString, Text: lastName(unit).Text}
		}
	}
	return b.function(e.Text, b.bindAll(args)).with(func(v *value) { v.fallible = !v.readsNoColumn() })
}

// unnestInSelect treats `SELECT unnest(list)` as a join with UNNEST(list).
func (b *binder) unnestInSelect(e *ast.SQLExpr) *value {
	if b.clause != "SELECT" || len(e.Args) != 1 || b.grouping.unnest != nil {
		b.fail(fault.SQLUnsupported, "UNNEST is not supported here", unnestHint)
	}
	b.grouping.unnest = e
	return b.unnest(b.from, b.in("UNNEST").bind(e.Args[0]))
}

const unnestHint = "write FROM t CROSS JOIN UNNEST(list) AS u(x)"

// sqlText returns an expression as SQL for messages, without its FILTER or OVER clause.
func sqlText(e *ast.SQLExpr) string {
	var args []string
	for _, arg := range e.Args[:min(len(e.Args), 9)] {
		text := sqlText(arg)
		if e.Kind == ast.SQLOperator && arg.Kind == ast.SQLOperator {
			text = "(" + text + ")"
		}
		args = append(args, text)
	}
	if len(args) < len(e.Args) {
		args = append(args, "..")
	}
	keyword := strings.ToUpper(e.Text)
	switch e.Kind {
	case ast.SQLNull:
		return "NULL"
	case ast.SQLBool, ast.SQLNumber:
		return keyword
	case ast.SQLString:
		return "'" + strings.ReplaceAll(e.Text, "'", "''") + "'"
	case ast.SQLInterval:
		return "INTERVAL " + args[0] + " " + keyword
	case ast.SQLColumn:
		for _, name := range e.Names {
			args = append(args, name.Text)
		}
		return strings.Join(args, ".")
	case ast.SQLCast:
		if e.Date {
			return keyword + "(" + args[0] + " AS DATE)"
		}
		return keyword + "(" + args[0] + " AS " + typeName(e.Type) + ")"
	case ast.SQLCall:
		return e.Text + "(" + strings.Join(args, ", ") + ")"
	}
	return operatorText(keyword, args)
}

func operatorText(keyword string, args []string) string {
	switch keyword {
	case "NEGATE":
		return "-" + args[0]
	case "NOT":
		return "NOT " + args[0]
	case "IS NULL":
		return args[0] + " IS NULL"
	case "BETWEEN":
		return args[0] + " BETWEEN " + args[1] + " AND " + args[2]
	case "IN":
		return args[0] + " IN (" + strings.Join(args[1:], ", ") + ")"
	case "INDEX":
		return args[0] + "[" + args[1] + "]"
	case "LIST":
		return "[" + strings.Join(args, ", ") + "]"
	case "CASE":
		return "CASE WHEN " + args[0] + " THEN " + args[1] + " .. END"
	}
	return strings.Join(args, " "+keyword+" ")
}
