// SPDX-License-Identifier: Apache-2.0

package model

import (
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Key builds the concrete branch that `WHERE (field = literal, ..)` of DESCRIBE RELAY names: every
// key field exactly once. Each value is written as SHOW RELAY prints it. Errors without a place of
// their own are reported at span, the name of the relay. No message repeats a value.
func (r *Relay) Key(bindings []ast.Binding, span fault.Span) (*batch.Key, fault.Diagnostics) {
	if r.Branch == nil {
		return nil, fault.Diagnostics{keyFault(span, object(r.Ref)+" is UNBRANCHED: it has no branches to describe", "leave out WHERE")}
	}
	return r.Branch.key(bindings, span)
}

func (b *Branch) key(bindings []ast.Binding, span fault.Span) (*batch.Key, fault.Diagnostics) {
	schema := b.Schema
	var faults fault.Diagnostics
	bound := make([]*ast.Binding, schema.Len())
	for i := range bindings {
		one := &bindings[i]
		column, ok := schema.Index(one.Field.Name)
		switch {
		case !ok:
			faults = append(faults, keyFault(one.Field.Span, "BRANCH "+string(b.Ref.Name)+" has no key field "+string(one.Field.Name), expr.FieldHint(one.Field.Name, schema)))
		case bound[column] != nil:
			faults = append(faults, keyFault(one.Field.Span, "key field "+string(one.Field.Name)+" is bound twice", ""))
		default:
			bound[column] = one
		}
	}
	builder := array.NewRecordBuilder(memory.DefaultAllocator, schema.Arrow())
	defer builder.Release()
	for i, one := range bound {
		field := schema.Field(i)
		if one == nil {
			faults = append(faults, keyFault(span, "key field "+string(field.Name)+" is not bound", ""))
			continue
		}
		if problem := appendBinding(builder.Field(i), field, one); problem != "" {
			faults = append(faults, keyFault(one.Value.Span, "key field "+string(field.Name)+" "+problem,
				"numbers, strings, RFC 3339 times in quotes, TRUE, FALSE, and NULL for optional fields"))
		}
	}
	if len(faults) > 0 {
		return nil, faults
	}
	record := builder.NewRecordBatch()
	defer record.Release()
	form := batch.NewKeyForm(b.StorageName(), schema)
	return form.Key(string(form.AppendText(nil, record.Columns(), 0)), record.Columns(), 0), nil
}

func keyFault(span fault.Span, message, hint string) fault.Diagnostic {
	if hint == "" {
		hint = "give each key field exactly one value"
	}
	return fault.At(fault.StageCheck, fault.ModelKey, span, message, hint)
}

// appendBinding appends the value of one binding to its column; problem says why it does not fit.
func appendBinding(column array.Builder, field types.Field, b *ast.Binding) (problem string) {
	misfit := "is " + field.Type.String() + " and cannot take this value"
	if b.Value.Kind == ast.LiteralNull {
		if !field.Optional {
			return "is not optional and cannot be NULL"
		}
		column.AppendNull()
		return ""
	}
	switch scalar := field.Type.Scalar; {
	case scalar.Integer():
		if b.Value.Kind != ast.LiteralInt {
			return misfit
		}
		return appendInteger(column, scalar, b)
	case scalar.Float():
		return appendFloat(column, scalar, b)
	case scalar == types.Decimal:
		return appendDecimal(column.(*array.Decimal128Builder), field.Type, b)
	case b.Negative:
		return misfit
	case scalar == types.String && b.Value.Kind == ast.LiteralString:
		column.(*array.StringBuilder).Append(b.Value.Text)
	case scalar == types.Bool && b.Value.Kind == ast.LiteralBool:
		column.(*array.BooleanBuilder).Append(b.Value.Bool)
	case scalar == types.Datetime && b.Value.Kind == ast.LiteralString:
		ns, flaw := vtime.Parse([]byte(b.Value.Text))
		if flaw != vtime.Sound {
			return "is DATETIME and needs an RFC 3339 time"
		}
		column.(*array.TimestampBuilder).Append(arrow.Timestamp(ns))
	default:
		return misfit
	}
	return ""
}

// appendDecimal appends a number, which may be in quotes, if the type holds it without rounding.
func appendDecimal(column *array.Decimal128Builder, t types.Type, b *ast.Binding) (problem string) {
	precision, scale := t.Digits()
	_, fraction, _ := strings.Cut(b.Value.Text, ".")
	v, err := decimal.Parse([]byte(b.Value.Text), precision, scale)
	if err != nil || len(strings.TrimRight(fraction, "0")) > scale {
		return "is " + t.String() + " and cannot take this value"
	}
	if b.Negative {
		v = v.Neg()
	}
	column.Append(decimal128.New(v.Hi, v.Lo))
	return ""
}

// appendFloat appends a number, or one of the strings that stand for NaN and the infinities.
func appendFloat(column array.Builder, scalar types.Scalar, b *ast.Binding) (problem string) {
	text := b.Value.Text
	switch b.Value.Kind {
	case ast.LiteralInt:
		text = strconv.FormatUint(b.Value.Int, 10)
	case ast.LiteralFloat:
	default:
		if b.Value.Kind != ast.LiteralString || text != "NaN" && text != "Infinity" && text != "-Infinity" {
			return "is " + scalar.String() + " and needs a number, 'NaN', 'Infinity' or '-Infinity'"
		}
	}
	if b.Negative {
		text = "-" + text
	}
	if column.AppendValueFromString(text) != nil {
		return "is " + scalar.String() + " and the number is out of its range"
	}
	return ""
}

// appendInteger appends an integer of the column's width.
func appendInteger(column array.Builder, scalar types.Scalar, b *ast.Binding) (problem string) {
	text := strconv.FormatUint(b.Value.Int, 10)
	if b.Negative {
		text = "-" + text
	}
	_, err := strconv.ParseInt(text, 10, scalar.Bits())
	if !scalar.Signed() {
		_, err = strconv.ParseUint(strings.TrimPrefix(text, "-"), 10, scalar.Bits())
		if b.Negative && b.Value.Int != 0 {
			return "is " + scalar.String() + " and cannot be negative"
		}
		text = strings.TrimPrefix(text, "-")
	}
	if err != nil {
		return "is " + scalar.String() + " and the number is out of its range"
	}
	if err := column.AppendValueFromString(text); err != nil {
		return "is " + scalar.String() + " and the number is out of its range"
	}
	return ""
}
