// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/registry"
)

// hashMap finds a hash map and loads it, whether or not its domain runs.
func (i *Inspector) hashMap(d *registry.Domain, graph *model.Graph, name ast.Ident) (*model.HashMap, *expr.Index, error) {
	plan := graph.HashMap(name.Name)
	if plan == nil {
		message := "HASH MAP " + string(name.Name) + " does not exist in domain " + string(d.Name)
		return nil, nil, fault.Diagnostics{fault.At(fault.StageResolve, fault.ResolveUnknown, name.Span, message, "")}
	}
	index, err := i.LoadHashMap(d, plan)
	return plan, index, err
}

func (i *Inspector) describeHashMap(d *registry.Domain, graph *model.Graph, stmt *ast.Describe) (control.Inspection, error) {
	plan, index, err := i.hashMap(d, graph, stmt.Name)
	if err != nil {
		return control.Inspection{}, err
	}
	return Render(describe.HashMap(plan, placement(d, plan.Ref), index.Len()), stmt.Format), nil
}

func (i *Inspector) lookup(d *registry.Domain, graph *model.Graph, stmt *ast.Lookup) (control.Inspection, error) {
	plan, index, err := i.hashMap(d, graph, stmt.Name)
	if err != nil {
		return control.Inspection{}, err
	}
	reject := func(code fault.Code, message string) (control.Inspection, error) {
		return control.Inspection{}, fault.Diagnostics{
			fault.At(fault.StageResolve, code, stmt.Key.Span, message, fault.Lookup(code).Hint),
		}
	}
	// The text converts as it would in an expression.
	keyType := plan.Table.Schema.Field(plan.Table.Key).Type
	text := &ast.Literal{Kind: ast.LiteralString, Text: stmt.Key.Value}
	checked, bad := expr.Check((*ast.TryCast)(ast.NewCast(text, keyType)), nil, expr.Options{Constant: true})
	if len(bad) > 0 {
		return control.Inspection{}, bad
	}
	key := expr.Compile(checked).Eval(&expr.Env{Rows: 1}).Array
	if key.IsNull(0) {
		return reject(fault.LookupKey, "this is not a valid key of type "+keyType.String())
	}
	row, ok := index.Find(key)
	if !ok {
		return reject(fault.LookupMissing, "HASH MAP "+string(plan.Ref.Name)+" has no entry for this key")
	}
	record := batch.AppendMaskedJSON(nil, plan.Table.Schema, index.Columns(), row)
	if stmt.Format == ast.FormatJSON {
		return control.Inspection{Text: string(record), JSON: record}, nil
	}
	return control.Inspection{Text: string(record)}, nil
}
