// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"context"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/pgcatalog"
	"github.com/nervix-go/nervix/host/query/pgtypes"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

func (s *session) prepareTableAs(
	ctx context.Context, c *ast.CreateTableAs, written parsed, declared []query.Column,
) (*statement, error) {
	source, err := s.newPlanned(ctx, &ast.QueryStatement{Query: c.Query, Parameters: c.Interactive.Parameters}, "", declared)
	if err != nil {
		return nil, err
	}
	run := func(ctx context.Context, call query.Call) (query.Result, error) {
		if err := source.refresh(ctx); err != nil {
			return query.Result{}, err
		}
		draft, err := s.completeDraft(ctx)
		if err != nil {
			return query.Result{}, err
		}
		name, err := s.namesIn(draft.Catalog).New(c.Name, written.temporary)
		err = cmp.Or(err, s.namesIn(draft.Catalog).CheckSpelling(written.text, c.Name, name))
		switch {
		case err != nil:
		case draft.Catalog.Relation(name) == nil:
			head := ast.Create{Name: ast.Ident{Name: name}}
			head.Labels = head.Labels.With(ddl.NameLabel(parse.Spelling(written.text, c.Name)))
			return s.createTableAs(ctx, c, head, source.plan, call.Arguments)
		case !c.IfNotExists:
			err = query.NewError(fault.ObjectExists, "`"+string(c.Name.Name)+"` exists already", "")
		}
		return query.Result{Command: "CREATE TABLE AS"}, err
	}
	return &statement{parameters: source.parameters, run: run}, nil
}

// createTableAs stages and fills a table, and queues its rename. source is the plan of its query.
func (s *session) createTableAs(
	ctx context.Context, c *ast.CreateTableAs, head ast.Create, source plan, arguments query.Arguments,
) (query.Result, error) {
	if len(c.Columns) > len(source.columns) {
		return query.Result{}, query.NewError(fault.SyntaxUnexpected, "there are more names than columns", "remove some")
	}
	table := ast.CreateTable{Create: head, Columns: columnsOfResult(c, source.columns)}
	table.Text.Value = print.TableElements(&table)
	staged, err := s.createStaged(ctx, table, "")
	if err != nil {
		return query.Result{}, err
	}
	result := query.Result{Command: "CREATE TABLE AS"}
	if !c.NoData {
		insert := &ast.Insert{Write: ast.Write{Interactive: c.Interactive, Table: ast.Target{Name: staged}}, Query: c.Query}
		p, err := s.newPlanned(ctx, insert, "", source.parameters)
		if err == nil {
			result, err = p.execute(ctx, query.Call{Arguments: arguments})
		}
		if err != nil {
			return query.Result{}, err
		}
		result.Command = "SELECT"
	}
	if _, err := s.queue(ctx, ddl.Rename(staged, table.DefName())); err != nil {
		return query.Result{}, unlocated(err)
	}
	return result, nil
}

// columnsOfResult declares a column for each result. As in PostgreSQL, only a table's column or a cast
// limits the digits or the length of later values.
func columnsOfResult(c *ast.CreateTableAs, results []query.Column) (columns []ast.TableColumn) {
	casts := map[string]*ast.SQLExpr{}
	for _, item := range c.Query.Selects[0].Items {
		if item.Expr.Kind == ast.SQLCast && len(c.Query.Selects) == 1 {
			casts[item.Alias.Text] = item.Expr
		}
	}
	for i, result := range results {
		declared := result.Origin.Table != ""
		if cast := casts[result.Name]; cast != nil {
			declared = !sqlapi.IsBareNumeric(cast.Type, cast.TypeNames)
			result.Origin.Precision, result.Origin.HasPrecision = cast.TimePrecision()
			if cast.Type.Scalar == types.String && cast.Spelling.HasLength {
				result.OID, result.Origin.Length = cmp.Or(result.OID, pgtypes.VarcharOID), cast.Spelling.Length
			}
		}
		modifier := int32(-1)
		if declared && !result.Padded {
			modifier = pgtypes.ColumnModifier(result)
		}
		column := ast.TableColumn{Name: ast.SQLName{Text: result.Name}, Sensitive: result.Sensitive}
		column.TypeText = pgcatalog.TypeName(pgtypes.ColumnOID(result), modifier)
		if result.Enum != "" {
			column.TypeText = ddl.QualifiedName(result.Enum) + strings.Repeat("[]", result.Type.Depth())
		}
		if i < len(c.Columns) {
			column.Name = c.Columns[i]
		}
		columns = append(columns, column)
	}
	return columns
}
