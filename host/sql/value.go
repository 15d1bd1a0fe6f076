// SPDX-License-Identifier: Apache-2.0

package sql

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/aggregate"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// valueType is the type of a value or column, with what SQL distinguishes beyond NSPL.
type valueType struct {
	typ                 types.Type
	optional, sensitive bool
	// date marks a DATETIME that is a DATE, and local one that is known to be a wall-clock time.
	date, local bool
}

// A column is produced by one relation, and is identified by its address.
type column struct {
	valueType
	// number orders the columns of a query by creation.
	number int
	// field is its name in private relays.
	field ident.Name
	// isCount marks the result of COUNT.
	isCount bool
}

// A value is an immutable, typed NSPL expression over columns.
type value struct {
	valueType
	// template is NSPL text in which @1, @2, ... stand for args. Without args it is literal text.
	template string
	args     []*value
	// column is set instead of template if the value only reads that column.
	column *column
	// id is equal for values with equal text.
	id int
	// size estimates the length of the text in bytes.
	size int

	// op is the SQL operator, or one of the constants below, for the values that the planner recognizes.
	op      string
	integer int64
	text    string
	// unit is set for an interval, which is an I64 count of it.
	unit intervalUnit

	// volatile means that the row alone does not determine the value. fallible means that ordinary data
	// can make it fail, so a preceding condition must be able to guard it.
	volatile, fallible bool
	// source is the SQL that computes the value, and reference the name by which it was read. Both may be nil.
	source, reference *ast.SQLExpr
}

// Values of value.op.
const (
	opNull    = "null"
	opInteger = "integer"  // the literal in value.integer
	opString  = "string"   // the literal in value.text
	opShift   = "shift"    // args[0] plus value.integer nanoseconds
	opToLocal = "to local" // args[0] as the wall-clock time of the zone args[1]
	opNow     = "now"
	opJSON    = "json" // JSON text, in which strings have quotes
)

var (
	boolType     = types.Of(types.Bool)
	integerType  = types.Of(types.I64)
	doubleType   = types.Of(types.F64)
	stringType   = types.Of(types.String)
	datetimeType = types.Of(types.Datetime)
)

// newColumn numbers the fields of each name separately. An unused column that is added to a table then
// changes no generated text, so its views keep their state.
func (c *compiler) newColumn(name string, t valueType) *column {
	c.columns++
	prefix := fmt.Sprintf("%.40s", fieldName(name))
	c.fieldCounts[prefix]++
	field := ident.Name(prefix + "_" + strconv.Itoa(c.fieldCounts[prefix]))
	return &column{valueType: t, number: c.columns, field: field}
}

// columnFor returns a new column that can hold v.
func (c *compiler) columnFor(v *value) *column {
	c.rejectInterval(v)
	if v.column != nil {
		field := string(v.column.field)
		return c.newColumn(field[:strings.LastIndexByte(field, '_')], v.valueType)
	}
	return c.newColumn("value", v.valueType)
}

func (c *compiler) read(col *column) *value {
	return &value{valueType: col.valueType, column: col, id: -col.number, size: len("input.") + len(col.field)}
}

// intern completes the fields of v that follow from its template and arguments.
func (c *compiler) intern(v *value) *value {
	key := []byte(v.template)
	for _, arg := range v.args {
		key = strconv.AppendInt(append(key, 0), int64(arg.id), 10)
	}
	if c.valueIDs[string(key)] == 0 {
		c.valueIDs[string(key)] = len(c.valueIDs) + 1
	}
	v.id = c.valueIDs[string(key)]
	v.size = len(v.template)
	v.expand(func(string) {}, func(i int) { v.size += v.args[i].size })
	if v.size > MaxExpressionBytes {
		c.fail(fault.SQLLimit, "the expression is too large", "compute parts of it in a subquery")
	}
	return v
}

// expand calls text for the literal parts of the template, and arg for each placeholder between them.
func (v *value) expand(text func(string), arg func(index int)) {
	rest := v.template
	for len(v.args) > 0 {
		before, after, found := strings.Cut(rest, "@")
		if !found {
			break
		}
		rest = strings.TrimLeft(after, "0123456789")
		number, _ := strconv.Atoi(after[:len(after)-len(rest)])
		text(before)
		arg(number - 1)
	}
	text(rest)
}

// render returns the NSPL text of v, given that of its columns.
func (v *value) render(columns map[*column]string) string {
	var b strings.Builder
	var write func(v *value)
	write = func(v *value) {
		if v.column != nil {
			b.WriteString(columns[v.column])
			return
		}
		v.expand(func(s string) { b.WriteString(s) }, func(i int) { write(v.args[i]) })
	}
	write(v)
	return b.String()
}

// apply returns the value of a template. Text from the user must be passed in args.
func (c *compiler) apply(template string, args ...*value) *value {
	v := &value{template: template, args: args}
	checked := c.check(v, false)
	v.valueType = valueType{typ: checked.Type, optional: checked.Optional, sensitive: checked.Sensitive}
	v.volatile = checked.Volatile
	// A time is a wall-clock time if all the times that it is computed from are.
	isTime := func(arg *value) bool { return arg.is(types.Datetime) && arg.op != opNull }
	v.local = v.is(types.Datetime) && slices.ContainsFunc(args, isTime)
	for _, arg := range args {
		v.volatile = v.volatile || arg.volatile
		v.fallible = v.fallible || arg.fallible
		v.local = v.local && (arg.local || arg.date || !isTime(arg))
	}
	return c.intern(v)
}

// check asks package expr for the type of v. Arguments other than literals are replaced with fields of
// their type, so that the cost does not depend on their size.
func (c *compiler) check(v *value, isAggregate bool) *expr.Checked {
	var b strings.Builder
	v.expand(func(s string) { b.WriteString(s) }, func(i int) {
		arg := v.args[i]
		c.rejectInterval(arg)
		if arg.isLiteral() {
			b.WriteString(arg.template)
		} else {
			fmt.Fprintf(&b, "input.a%d", i)
		}
	})
	var scope expr.Scope = argumentScope(v.args)
	if c.env.Extend != nil {
		scope = c.env.Extend(scope)
	}
	var options expr.Options
	if isAggregate {
		options.Window = aggregate.NewBuilder(scope, expr.Options{}).Set(0)
	}
	return c.checkText(b.String(), scope, options)
}

func (c *compiler) checkText(text string, scope expr.Scope, options expr.Options) *expr.Checked {
	tree, errs := parse.Expr(text)
	if len(errs) > 0 {
		c.fail(fault.SQLLimit, "the expression cannot be compiled: "+errs[0].Message, "compute parts of it in a view")
	}
	checked, errs := expr.Check(tree, scope, options)
	if len(errs) > 0 {
		c.fail(fault.SQLType, sqlTypeNames.Replace(errs[0].Message), cmp.Or(sqlTypeNames.Replace(errs[0].Hint), castHint))
	}
	return checked
}

// argumentScope resolves the fields a0, a1, ... to the types of its values.
type argumentScope []*value

// Resolve implements expr.Scope.
func (s argumentScope) Resolve(p *ast.Path) (expr.Ref, *fault.Diagnostic) {
	i, _ := strconv.Atoi(string(p.Field.Name[1:]))
	v := s[i]
	return expr.Ref{Column: i, Field: p.Field.Name, Type: v.typ, Optional: v.optional, Sensitive: v.sensitive}, nil
}

// call applies an NSPL function.
func (c *compiler) call(name string, args ...*value) *value {
	return c.apply(name+"("+placeholders(1, len(args))+")", args...)
}

// placeholders returns the list "@first, ..., @last".
func placeholders(first, last int) string {
	var list []string
	for i := first; i <= last; i++ {
		list = append(list, "@"+strconv.Itoa(i))
	}
	return strings.Join(list, ", ")
}

func (c *compiler) integer(n int64) *value {
	text := strconv.FormatInt(n, 10)
	if n == math.MinInt64 {
		text = "CAST('" + text + "' AS I64)"
	}
	return c.intern(&value{valueType: valueType{typ: integerType}, template: text, op: opInteger, integer: n})
}

func (c *compiler) string(s string) *value {
	return c.intern(&value{valueType: valueType{typ: stringType}, template: quote(s), op: opString, text: s})
}

// quote returns the NSPL literal of a string.
func quote(s string) string { return print.Expr(&ast.Literal{Kind: ast.LiteralString, Text: s}) }

func (v *value) is(s types.Scalar) bool { return v.typ.Scalar == s && v.unit == noUnit }

func (v *value) isLiteral() bool { return v.column == nil && len(v.args) == 0 && !v.volatile }

// with returns a modified copy of v. change must not alter its text.
func (v *value) with(change func(*value)) *value {
	clone := *v
	change(&clone)
	return &clone
}

// rewrite returns v with the results of replace in place of its outermost parts for which that is not nil.
func (c *compiler) rewrite(v *value, replace func(*value) *value) *value {
	if replacement := replace(v); replacement != nil {
		return replacement
	}
	if len(v.args) == 0 {
		return v
	}
	clone := *v
	clone.args = make([]*value, len(v.args))
	// A value that is volatile only through its arguments may cease to be.
	clone.volatile = v.volatile && !slices.ContainsFunc(v.args, isVolatile)
	for i, arg := range v.args {
		clone.args[i] = c.rewrite(arg, replace)
		clone.volatile = clone.volatile || clone.args[i].volatile
	}
	return c.intern(&clone)
}

func isVolatile(v *value) bool { return v.volatile }

// A columnSet is never modified once it has been passed on.
type columnSet map[*column]bool

// columnsOf returns the columns that the values read.
func columnsOf(values ...*value) columnSet { return columnSet{}.plus(values...) }

// plus returns s and the columns that the values read.
func (s columnSet) plus(values ...*value) columnSet {
	all := maps.Clone(s)
	var add func(values []*value)
	add = func(values []*value) {
		for _, v := range values {
			if v.column != nil {
				all[v.column] = true
			}
			add(v.args)
		}
	}
	add(values)
	return all
}

// covers reports whether v reads no other columns than those of s.
func (s columnSet) covers(v *value) bool {
	if v.column != nil {
		return s[v.column]
	}
	return !slices.ContainsFunc(v.args, func(arg *value) bool { return !s.covers(arg) })
}

// within returns the columns of s that a relation has.
func (s columnSet) within(r *relation) columnSet {
	common := maps.Clone(s)
	maps.DeleteFunc(common, func(col *column, _ bool) bool { return !r.columns[col] })
	return common
}

func (s columnSet) sorted() []*column {
	return slices.SortedFunc(maps.Keys(s), func(a, b *column) int { return a.number - b.number })
}

// readsNoColumn reports whether v is a constant, or depends only on volatile functions.
func (v *value) readsNoColumn() bool { return columnSet(nil).covers(v) }
