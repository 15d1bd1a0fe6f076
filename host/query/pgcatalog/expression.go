// SPDX-License-Identifier: Apache-2.0

package pgcatalog

import (
	"math"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query/pgcatalog/syntax"
)

func (b *binder) bind(e *syntax.Expr, s *scope) *expr {
	bound := b.bindByKind(e, s)
	if (bound.typ.class == floatClass || bound.typ == wholeNumericType) && e.Kind != syntax.Column {
		b.x.computesFractions = true
	}
	return bound
}

func (b *binder) bindByKind(e *syntax.Expr, s *scope) *expr {
	b.countSteps(1)
	p := s.projection
	if p != nil && slices.ContainsFunc(p.groupBy, func(key *syntax.Expr) bool { return b.equivalent(e, key, s) }) {
		// The columns inside a grouping expression need not be grouped themselves.
		s = s.withoutProjection()
	}
	switch e.Kind {
	case syntax.Null:
		return literal(unknownType, nil)
	case syntax.Boolean:
		return literal(boolType, e.Name == "true")
	case syntax.String:
		return literal(unknownType, e.Name)
	case syntax.Number:
		return b.bindNumber(e.Name)
	case syntax.Parameter:
		n := int(mustInt(e.Name))
		return &expr{typ: b.parameters[n-1], parameter: n, constant: true, eval: func() value { return b.x.arguments[n-1] }}
	case syntax.Column:
		column, owner := b.resolve(e, s)
		b.noteReads(column.reads...)
		if owner.projection != nil {
			owner.projection.noteColumn(column, e)
		}
		return column
	case syntax.Call, syntax.Keyword:
		return b.bindCall(e, s)
	case syntax.Operator:
		return b.bindOperator(e, b.bindAll(e.Args, s))
	case syntax.And, syntax.Or:
		operands := mapSlice(e.Args, func(arg *syntax.Expr) *expr { return b.bindAs(boolType, arg, s) })
		return &expr{typ: boolType, eval: func() value {
			return combine(e.Kind == syntax.Or, operands, func(operand *expr) value { return operand.eval() })
		}}
	case syntax.Not:
		return unary(boolType, b.bindAs(boolType, e.Args[0], s), func(v value) value { return !v.(bool) })
	case syntax.Same:
		args := b.bindAll(e.Args, s)
		b.unify(e.Span, args)
		return &expr{typ: boolType, eval: func() value { return compare(args[0].eval(), args[1].eval()) == 0 }}
	case syntax.Between:
		return b.bindBetween(e, s)
	case syntax.In, syntax.Any, syntax.All:
		return b.bindQuantified(e, s)
	case syntax.Case, syntax.SimpleCase:
		return b.bindCase(e, s)
	case syntax.Cast:
		return b.bindCast(e, s)
	case syntax.Subquery, syntax.Exists:
		return b.bindSubquery(e, s)
	case syntax.Array:
		return b.bindArray(e, s)
	case syntax.Row:
		members := b.bindAll(e.Args, s)
		return b.listOf(rowType(typesOf(members), e.Span), members)
	case syntax.Subscript:
		return b.bindSubscript(e, s)
	case syntax.Field:
		record := b.bind(e.Args[0], s)
		i := slices.IndexFunc(record.typ.fields, func(f field) bool { return f.name == e.Name })
		if i < 0 {
			failAt(e.Span, fault.QueryColumn, "type %s has no field %q", record.typ, e.Name)
		}
		return unary(record.typ.fields[i].typ, record, func(v value) value { return v.(*list).items[i] })
	default:
		failAt(e.Span, fault.SQLUnsupported, "catalog queries support * only as an element of a select list")
		return nil
	}
}

func (b *binder) bindAll(list []*syntax.Expr, s *scope) []*expr {
	return mapSlice(list, func(e *syntax.Expr) *expr { return b.bind(e, s) })
}

// bindAs binds an expression that must convert implicitly to t.
func (b *binder) bindAs(t *pgType, e *syntax.Expr, s *scope) *expr {
	bound := b.bind(e, s)
	if commonType(bound.typ, t) == nil {
		failAt(e.Span, fault.SQLType, "the argument must have type %s, not %s", t, bound.typ)
	}
	return b.convert(bound, t)
}

// bindTracked is like bind, but sets the field reads of the result.
func (b *binder) bindTracked(e *syntax.Expr, s *scope) *expr {
	reads := b.trackReads()
	bound := *b.bind(e, s)
	bound.reads = reads()
	return &bound
}

// unary applies a function to an operand unless that is null.
func unary(t *pgType, operand *expr, apply func(value) value) *expr {
	return &expr{typ: t, eval: func() value {
		if v := operand.eval(); v != nil {
			return apply(v)
		}
		return nil
	}}
}

// combine is OR in three-valued logic if decisive is true, and otherwise AND.
func combine[T any](decisive bool, operands []T, test func(T) value) value {
	var result value = !decisive
	for _, operand := range operands {
		switch test(operand) {
		case decisive:
			return decisive
		case nil:
			result = nil
		}
	}
	return result
}

func (b *binder) bindNumber(digits string) *expr {
	n, err := strconv.ParseInt(digits, 10, 64)
	switch {
	case err != nil:
		return literal(numericType, b.x.parseValue(digits, numericType))
	case n > math.MaxInt32:
		return literal(int8Type, n)
	}
	return literal(int4Type, n)
}

func (b *binder) bindBetween(e *syntax.Expr, s *scope) *expr {
	args := b.bindAll(e.Args, s)
	b.unify(e.Span, args)
	return unary(boolType, args[0], func(v value) value {
		low, high := args[1].eval(), args[2].eval()
		if low != nil && compare(v, low) < 0 || compare(v, high) > 0 {
			return false
		}
		return valueIf(low != nil && high != nil, true)
	})
}

func (b *binder) bindCase(e *syntax.Expr, s *scope) *expr {
	// tests[0] is the operand. Without one, the conditions are compared with true.
	args := b.bindAll(e.Args, s)
	tests := []*expr{literal(boolType, true)}
	if e.Kind == syntax.SimpleCase {
		tests[0], args = args[0], args[1:]
	}
	var results []*expr
	for ; len(args) > 1; args = args[2:] {
		tests, results = append(tests, args[0]), append(results, args[1])
	}
	results = append(results, args[0])
	b.unify(e.Span, tests)
	return &expr{typ: b.unify(e.Span, results), eval: func() value {
		operand := tests[0].eval()
		for i, test := range tests[1:] {
			if operand != nil && compare(operand, test.eval()) == 0 {
				return results[i].eval()
			}
		}
		return results[len(results)-1].eval()
	}}
}

// informationSchemaTypes maps the domains of information_schema to their base types.
var informationSchemaTypes = map[string]string{
	"sql_identifier": "name", "character_data": "varchar", "yes_or_no": "varchar", "cardinal_number": "int4",
}

func (b *binder) bindCast(e *syntax.Expr, s *scope) *expr {
	t := typesByName[e.Name]
	if e.Qualifier == informationSchema {
		t = typesByName[informationSchemaTypes[e.Name]]
	}
	if t == nil {
		failAt(e.Span, fault.QuerySetting, "type %q does not exist", e.Name)
	}
	operand := b.bind(e.Args[0], s)
	if !castable(operand.typ, t) {
		failAt(e.Span, fault.SQLType, "cannot cast type %s to %s", operand.typ, t)
	}
	result := b.convert(operand, t)
	if len(e.Args) == 1 {
		return result
	}
	if t.name != "varchar" || e.Args[1].Kind != syntax.Number {
		failAt(e.Span, fault.SQLUnsupported, "catalog queries support a type modifier only as varchar(n)")
	}
	length := b.bindAs(int4Type, e.Args[1], s)
	return unary(t, result, func(v value) value { return substring(v.(string), 1, 1+length.eval().(int64)) })
}

func (b *binder) listOf(t *pgType, items []*expr) *expr {
	return b.foldIfConstant(&expr{typ: t, eval: func() value { return b.x.computed(newList(evalAll(items))) }}, items...)
}

func rowType(members []*pgType, span fault.Span) *pgType {
	if len(members) > maxArguments {
		failAt(span, fault.QueryLimit, "a row in a catalog query has more than %d members", maxArguments)
	}
	fields := make([]field, len(members))
	for i, t := range members {
		if t.class == recordClass || t.class == arrayClass {
			failAt(span, fault.SQLUnsupported, "catalog queries do not support type %s inside a row", t)
		}
		fields[i] = field{"f" + strconv.Itoa(i+1), t}
	}
	return recordOf(fields...)
}

func (b *binder) bindArray(e *syntax.Expr, s *scope) *expr {
	if e.Query != nil {
		element, items := b.bindQueryItems(e, s)
		return &expr{typ: arrayOf(element, e.Span), eval: items}
	}
	items := b.bindAll(e.Args, s)
	return b.listOf(arrayOf(b.unify(e.Span, items), e.Span), items)
}

func (b *binder) bindSubscript(e *syntax.Expr, s *scope) *expr {
	operand := b.bind(e.Args[0], s)
	if operand.typ.class != arrayClass {
		failAt(e.Span, fault.SQLType, "type %s does not support subscripts", operand.typ)
	}
	lower := b.bindAs(int4Type, e.Args[1], s)
	if len(e.Args) == 2 {
		return unary(operand.typ.element, operand, func(v value) value {
			array := v.(*list)
			i, ok := lower.eval().(int64)
			if !ok || i < array.first || i > array.last() {
				return nil
			}
			return array.items[i-array.first]
		})
	}
	upper := b.bindAs(int4Type, e.Args[2], s)
	return unary(operand.typ.element.array, operand, func(v value) value {
		array, low, high := v.(*list), lower.eval(), upper.eval()
		if low == nil || high == nil {
			return nil
		}
		start, end := max(low.(int64), array.first), min(high.(int64), array.last())
		if start > end {
			return newList(nil)
		}
		return b.x.computed(newList(slices.Clone(array.items[start-array.first : end-array.first+1])))
	})
}
