// SPDX-License-Identifier: Apache-2.0

package functions

import (
	"crypto/rand"
	"fmt"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/sql/bind"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// An outcome is the result of an expression for one row.
type outcome struct {
	// Text is nil for null, and if there is an Error.
	Text  *string
	Error string
	// rejection is set if Nervix does not compile the expression.
	rejection fault.Code
}

func (o outcome) String() string {
	switch {
	case o.Error != "":
		return fmt.Sprintf("the error %.150q", o.Error)
	case o.Text == nil:
		return "NULL"
	}
	return fmt.Sprintf("%.150q", *o.Text)
}

// compile compiles an expression over some fields. It goes through the text of NSPL, as a stored plan does.
func compile(t testing.TB, expression string, fields []types.Field) (_ *expr.Program, errs fault.Diagnostics) {
	defer func() {
		if r := recover(); r != nil {
			panic(fmt.Sprintf("%s: %v", expression, r))
		}
	}()
	defer plan.Recover(&errs)
	statement, errs := parse.Statement("CREATE VIEW v AS SELECT " + expression + " AS result FROM t;")
	if len(errs) > 0 {
		return nil, errs
	}
	schema := types.NewSchema("t", append(slices.Clip(fields), types.Field{Name: "unused", Type: types.Of(types.I64)}))
	binder := bind.New(plan.NewContext(fault.Span{}), sqlapi.Environment{})
	query := binder.Scan(statement.(*ast.CreateView).Query, schema).Query
	computed := map[*plan.Column]*plan.Expr{}
	for _, node := range plan.Nodes(query.Root) {
		if project, ok := node.(*plan.Project); ok {
			for _, d := range project.Columns {
				computed[d.Column] = d.Value.Substitute(computed)
			}
		}
	}
	value := plan.Read(query.Outputs[0].Column).Substitute(computed)
	text := print.Expr(binder.NSPL(value, func(c *plan.Column) ast.Expr {
		return &ast.Path{Scope: ast.ScopeInput, Field: ast.Ident{Name: ident.Name(c.Name)}}
	}))

	var checked *expr.Checked
	tree, errs := parse.Expr(text)
	if len(errs) == 0 {
		checked, errs = expr.Check(tree, construct.FilterScope(construct.Records{Input: schema}), expr.Options{})
	}
	if len(errs) > 0 {
		t.Errorf("%s compiles to %s, which is invalid: %s", expression, text, errs[0].Message)
		return nil, errs
	}
	if !checked.Type.Equal(value.Type.Type) || checked.Optional && !value.Type.Optional ||
		checked.Sensitive && !value.Type.Sensitive {
		t.Errorf("%s compiles to %s, whose type differs from that in the plan", expression, text)
	}
	return expr.Compile(checked), nil
}

func run(program *expr.Program, columns []arrow.Array, rows int) expr.Result {
	env := &expr.Env{Rows: rows, Random: func(b []byte) { rand.Read(b) }}
	env.Columns[expr.RecordInput] = columns
	return program.Eval(env)
}

// A value is an evaluated constant.
type value struct {
	typ   types.Type
	array arrow.Array
}

var valueCache = map[string]value{}

func valueOf(t testing.TB, constant string) value {
	if v, ok := valueCache[constant]; ok {
		return v
	}
	program, errs := compile(t, constant, nil)
	if len(errs) > 0 {
		t.Fatalf("the value %s: %s", constant, errs[0].Message)
	}
	valueCache[constant] = value{program.Type(), run(program, nil, 1).Array}
	return valueCache[constant]
}

// evaluate computes a probe with Nervix.
func evaluate(t testing.TB, p probe) []outcome {
	var fields []types.Field
	var columns []arrow.Array
	for i, domain := range p.Domains {
		var parts []arrow.Array
		for _, row := range p.Rows {
			parts = append(parts, valueOf(t, domain[row[i]]).array)
		}
		column, err := array.Concatenate(parts, memory.DefaultAllocator)
		if err != nil {
			t.Fatalf("%s: %v", p.Expression, err)
		}
		columns = append(columns, column)
		fields = append(fields, types.Field{
			Name: ident.Name(columnName(i)), Type: valueOf(t, domain[0]).typ, Optional: column.NullN() > 0, Sensitive: i == 0,
		})
	}
	program, errs := compile(t, "CAST(("+p.Expression+") AS VARCHAR)", fields)
	if len(errs) > 0 {
		return slices.Repeat([]outcome{{Error: errs[0].Message, rejection: errs[0].Code}}, len(p.Rows))
	}
	result := run(program, columns, len(p.Rows))
	outcomes := make([]outcome, len(p.Rows))
	for row := range outcomes {
		if result.Array.IsValid(row) {
			outcomes[row].Text = new(result.Array.ValueStr(row))
		} else if !program.Optional() && !result.Failed.Failed(row) {
			t.Errorf("%s is null, but its type is not optional", p.instance(row))
		}
	}
	for i := range result.Failed.Len() {
		failure := result.Failed.Rows[i]
		outcomes[failure.Row].Error = failure.Text
	}
	return outcomes
}
