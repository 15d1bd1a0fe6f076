// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A dialectDifference is syntax that DuckDB's dialect and PostgreSQL both accept, with different results.
type dialectDifference struct {
	// markers are in lower case. A statement without any of them is not inspected, which is the usual case.
	markers []string
	// matches tests a node of ast.InspectSQL.
	matches func(node any, columns inputColumns) bool
	message string
}

var dialectDifferences = [...]dialectDifference{
	{[]string{`\`}, isEscapedLike, `a backslash in LIKE is an ordinary character; add ESCAPE '\'`},
	{[]string{"/"}, isIntegerDivision, "dividing integers with / gives a fraction; write // to truncate it"},
	{[]string{"numeric", "decimal"}, isBareNumeric, "NUMERIC rounds to 3 decimal places; write NUMERIC(p,s)"},
	{[]string{"char"}, isCastWithLength, "a cast to VARCHAR(n) does not shorten text; use left"},
	{[]string{"format"}, isPercentFormat, "format does not replace %s; use printf"},
	{[]string{"similar"}, isSimilarWithWildcard, "% and _ are ordinary characters in SIMILAR TO; write .* and ."},
	{[]string{"desc"}, sortsNullsLast, "DESC sorts nulls last; add NULLS FIRST or NULLS LAST"},
}

// warnOfDifferences warns, in DuckDB's dialect, of what PostgreSQL reads differently. A session gets each
// warning once.
func (s *session) warnOfDifferences(ctx context.Context, stmt ast.Statement, text string) {
	if !s.options.Postgres || s.isPostgres() {
		return
	}
	text = strings.ToLower(text)
	occurs := func(marker string) bool { return strings.Contains(text, marker) }
	var candidates []int
	for i, difference := range dialectDifferences {
		if !s.warned[i] && slices.ContainsFunc(difference.markers, occurs) {
			candidates = append(candidates, i)
		}
	}
	if len(candidates) == 0 {
		return
	}

	columns := s.inputColumnsOf(ctx, stmt)
	var found [len(dialectDifferences)]bool
	visitSQLNodes(stmt, func(node any) {
		for _, i := range candidates {
			found[i] = found[i] || dialectDifferences[i].matches(node, columns)
		}
	})
	for _, i := range candidates {
		if found[i] {
			s.warned[i] = true
			s.notice(fault.SQLUnsupported, "unlike in PostgreSQL, "+dialectDifferences[i].message)
		}
	}
}

// warnOfSourceTypes sends exec.Plan.Warning, which may be zero. A session gets it once for each table.
func (s *session) warnOfSourceTypes(w fault.Warning) {
	if w.Message == "" || slices.Contains(s.retypedTables, w.Relation) {
		return
	}
	s.retypedTables = append(s.retypedTables, w.Relation)
	s.notice(w.Code, w.Message)
}

// visitSQLNodes visits the relations, sort keys and compound expressions in a statement, and the columns
// that it declares.
func visitSQLNodes(stmt ast.Statement, visit func(node any)) {
	filter := func(node any) bool {
		switch node := node.(type) {
		case *ast.SQLExpr:
			if node.Kind != ast.SQLCall && len(node.Args) == 0 && node.Query == nil {
				return false
			}
			visit(node)
		case *ast.FromItem, *ast.Target, *ast.SortKey, *ast.TableColumn:
			visit(node)
		}
		return true
	}
	// Other statements have parts of NSPL, which InspectSQL cannot visit.
	switch stmt := stmt.(type) {
	case *ast.QueryStatement, *ast.Insert, *ast.Update, *ast.Delete, *ast.Subscribe:
		inspectStatement(stmt, filter)
	case *ast.Copy:
		visitSQLNodes(stmt.Source, visit)
	case *ast.CreateView:
		ast.InspectSQL(stmt.Query, filter)
	case *ast.CreateTable:
		ast.InspectSQL(stmt.Columns, filter)
		ast.InspectSQL(stmt.Checks, filter)
	case *ast.Alter:
		for _, op := range stmt.Ops {
			if added, ok := op.Value.(ast.AddedColumn); ok {
				ast.InspectSQL(&added, filter)
			}
		}
	}
}

// inputColumns has the columns of the relations that a statement names, by their lower-case names. It
// ignores scopes, so it lacks the columns that a subquery computes.
type inputColumns map[string]inputColumn

// An inputColumn has the properties that all columns of one name share. Only those of tables count as
// nullable, because most aggregates in views could be null and never are.
type inputColumn struct{ integer, nullable bool }

func (s *session) inputColumnsOf(ctx context.Context, stmt ast.Statement) inputColumns {
	at, err := s.currentRevision(ctx, ident.RightConnect)
	if err != nil { // the statement reports it, unless it needs no relation
		return nil
	}
	definitions, columns := at.graph.Catalog(), inputColumns{}
	if s.usesDraft() {
		definitions = s.draftAt(at).Catalog
	}
	add := func(name string, c inputColumn) {
		name = strings.ToLower(name)
		if other, known := columns[name]; known {
			c = inputColumn{integer: c.integer && other.integer, nullable: c.nullable && other.nullable}
		}
		columns[name] = c
	}
	var relations []ident.Name
	visitSQLNodes(stmt, func(node any) {
		switch node := node.(type) {
		case *ast.FromItem:
			relations = append(relations, definitions.InputName(node))
		case *ast.Target:
			relations = append(relations, node.Name)
		}
	})
	for _, relation := range relations {
		table, isTable := definitions.Relation(relation).(*ast.CreateTable)
		if !isTable {
			for _, field := range definitions.RelayFields(relation) {
				add(string(field.Name.Name), inputColumn{integer: field.Type.Scalar.Integer()})
			}
			continue
		}
		for _, c := range table.Columns {
			namesColumn := func(key ast.SQLName) bool { return strings.EqualFold(key.Text, c.Name.Text) }
			nullable := !c.NotNull && !slices.ContainsFunc(table.Key, namesColumn)
			add(c.Name.Text, inputColumn{integer: c.Type.Scalar.Integer(), nullable: nullable})
		}
	}
	return columns
}

// find returns the zero value unless e is a known column.
func (columns inputColumns) find(e *ast.SQLExpr) inputColumn {
	if e == nil || e.Kind != ast.SQLColumn {
		return inputColumn{}
	}
	return columns[strings.ToLower(e.Names[len(e.Names)-1].Text)]
}

// isInteger reports whether an expression is known to be an integer.
func (columns inputColumns) isInteger(e *ast.SQLExpr) bool {
	isArithmetic := e.Kind == ast.SQLOperator && slices.Contains([]string{"+", "-", "*", "%", "negate"}, e.Text)
	switch {
	case e.Kind == ast.SQLNumber:
		return !strings.ContainsAny(e.Text, ".eE")
	case e.Kind == ast.SQLCast:
		return e.Type.Scalar.Integer()
	case e.IsCall("count", "length"):
		return true
	case isArithmetic, e.IsCall("sum", "min", "max", "abs", "coalesce", "nullif"):
		return !slices.ContainsFunc(e.Args, func(arg *ast.SQLExpr) bool { return !columns.isInteger(arg) })
	}
	return columns.find(e).integer
}

// binaryOperator returns an empty op unless node is an operator with two operands.
func binaryOperator(node any) (op string, x, y *ast.SQLExpr) {
	if e, ok := node.(*ast.SQLExpr); ok && e.Kind == ast.SQLOperator && len(e.Args) == 2 {
		return e.Text, e.Args[0], e.Args[1]
	}
	return "", nil, nil
}

func isEscapedLike(node any, _ inputColumns) bool {
	op, _, pattern := binaryOperator(node)
	return (strings.HasSuffix(op, "like") || strings.Contains(op, "~~")) && strings.Contains(pattern.Text, `\`)
}

func isSimilarWithWildcard(node any, _ inputColumns) bool {
	op, _, pattern := binaryOperator(node)
	return op == "similar to" && pattern.Kind == ast.SQLString && strings.ContainsAny(pattern.Text, "%_")
}

func isIntegerDivision(node any, columns inputColumns) bool {
	op, x, y := binaryOperator(node)
	return op == "/" && columns.isInteger(x) && (y.Kind == ast.SQLParameter || columns.isInteger(y))
}

func isBareNumeric(node any, _ inputColumns) bool {
	switch node := node.(type) {
	case *ast.SQLExpr:
		return slices.Contains(node.TypeNames, "NUMERIC")
	case *ast.TableColumn:
		return slices.Contains(node.TypeNames, "NUMERIC")
	}
	return false
}

func isCastWithLength(node any, _ inputColumns) bool {
	e, ok := node.(*ast.SQLExpr)
	return ok && e.Kind == ast.SQLCast && e.Spelling.HasLength && e.Type.Scalar == types.String
}

func isPercentFormat(node any, _ inputColumns) bool {
	e, _ := node.(*ast.SQLExpr)
	return e.IsCall("format") && len(e.Args) > 1 && strings.Contains(e.Args[0].Text, "%s")
}

func sortsNullsLast(node any, columns inputColumns) bool {
	key, ok := node.(*ast.SortKey)
	return ok && key.Descending && !key.NullsFirst && !key.NullsLast && columns.find(key.Expr).nullable
}
