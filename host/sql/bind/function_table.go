// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// functionTable binds the call of a CREATE FUNCTION.
func (b *Binder) functionTable(call *ast.FunctionTable, around enclosing) *scope {
	def, ok := b.find(ident.KindFunction, call.Name.Text).(*ast.CreateFunction)
	if !ok {
		b.FailAt(call.Name.Span, fault.SQLUnsupported, "the table function "+strings.ToUpper(call.Name.Text)+" is not supported",
			"use UNNEST(list), range, generate_series, TUMBLE, HOP, CUMULATE or SESSION, or define it with CREATE FUNCTION")
	}
	if b.env.AdHoc != nil {
		b.FailAt(call.Name.Span, fault.SQLUnsupported, "the function "+call.Name.Text+" can be called only in a view",
			"its guests keep state between rows; create a MATERIALIZED VIEW, and select from that")
	}
	b.dependOn(ident.Ref{Kind: ident.KindFunction, Name: def.DefName()})
	input := b.from(call.Input, around)
	node := &plan.Function{Place: b.step(), Input: input.node, Definition: def, Changes: call.Changes}
	converter := b.guestTypesOf(call, input)
	node.Arguments = converter.guestArguments(call, input)
	node.Partition = b.scalarClause("PARTITION BY", input).expressions(call.PartitionBy)
	if !plan.OuterColumns(node).Empty() {
		b.Fail(fault.SQLUnsupported, "the input of a function cannot depend on an outer query",
			"call the function on all rows, with PARTITION BY, and join its results")
	}
	if slices.ContainsFunc(node.Partition, (*plan.Expr).ReadsNoColumn) {
		b.Warn(fault.SQLType, "a constant after PARTITION BY is part of the key, not an argument of "+call.Name.Text,
			"to pass it to the guest, write name => value")
	}
	return converter.guestResults(call, node)
}

func (b *Binder) functionArgument(argument ast.FunctionArgument, input *scope) *plan.Expr {
	return typed(b.scalarClause("the arguments of a function", input).expressions([]*ast.SQLExpr{argument.Value})[0])
}

// guestTypesOf returns the conversions that a call has chosen.
func (b *Binder) guestTypesOf(call *ast.FunctionTable, input *scope) guestTypes {
	converter := guestTypes{Binder: b}
	for _, argument := range call.Arguments {
		if !strings.EqualFold(argument.Name.Text, losslessOption) {
			continue
		}
		value := b.functionArgument(argument, input)
		converter.lossless = value.IsBool(true)
		if !converter.lossless && !value.IsBool(false) {
			b.FailAt(argument.Value.Span, fault.SQLType, losslessOption+" must be true or false",
				"write "+losslessOption+" => true")
		}
	}
	return converter
}

// guestArguments returns the fields that a guest gets: the operation of a change, the columns of the input,
// and the named arguments.
func (b guestTypes) guestArguments(call *ast.FunctionTable, input *scope) []plan.Field {
	var outputs []plan.Output
	var values []*plan.Expr
	add := func(name string, value *plan.Expr) {
		outputs = append(outputs, plan.Output{Name: name, Column: b.NewColumn(name, value.Type), Span: b.Span()})
		values = append(values, value)
	}
	if call.Changes {
		add(string(ast.OpField), plan.String("insert"))
	}
	for _, column := range input.starColumns("") {
		value := typed(column.value)
		// An INTEGER has 32 bits in a writable table, but 64 in RETURNS TABLE, to which a guest may pass it.
		if call.Changes && value.Is(types.I32) {
			value = b.Cast(value, plan.TypeOf(types.I64))
		}
		b.toGuest(column.name, value, add)
	}
	for _, argument := range call.Arguments {
		if !strings.EqualFold(argument.Name.Text, losslessOption) {
			b.toGuest(argument.Name.Text, b.functionArgument(argument, input), add)
		}
	}
	fields := b.PublicFields(outputs)
	for i, value := range values {
		fields[i].Value = value
	}
	return fields
}

// guestResults sets the fields that the guest of a call writes, and returns the declared columns.
func (b guestTypes) guestResults(call *ast.FunctionTable, node *plan.Function) *scope {
	sensitive := anySensitive(plan.Exprs(node)) // a guest can put anything that it has seen into any result
	var results []plan.Output
	read := func(name string, t plan.Type) *plan.Expr {
		// A guest can pass a column on only to one that agrees with it in being optional.
		t.Optional = t.Optional && !slices.ContainsFunc(node.Arguments, func(f plan.Field) bool {
			return f.SQLName() == name && f.Type.Equal(t.Type) && !f.Type.Optional
		})
		column := b.NewColumn(name, t)
		node.Columns = append(node.Columns, column)
		results = append(results, plan.Output{Name: name, Column: column, Span: call.Name.Span})
		return plan.Read(column)
	}

	s := &scope{node: node}
	for _, declared := range node.Definition.Columns {
		t := plan.Type{Type: declared.Type, Optional: !declared.NotNull, Sensitive: declared.Sensitive || sensitive}
		if declared.Zoned {
			t.Logical = plan.Instant
		}
		value := b.fromGuest(declared.Name.Text, t, read)
		if declared.JSON {
			value = b.Cast(value, plan.Type{Type: declared.Type, Logical: plan.JSON})
		}
		if b.Dialect.Postgres {
			value = b.declaredValue(declared, value)
		}
		s.bindings = b.appendColumn(s.bindings, binding{table: call.Name.Text, name: declared.Name.Text, value: value})
	}
	node.Results = b.PublicFields(results)
	return s
}
