// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/host/sql/scalar"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// translatePostgres binds the expressions that PostgreSQL's dialect reads in its own way. It returns
// nil for the others.
func (c *clause) translatePostgres(e *ast.SQLExpr) *plan.Expr {
	switch {
	case e.Kind == ast.SQLNumber:
		return c.PostgresNumber(e.Text)
	case e.Kind == ast.SQLParameter:
		number, _ := strconv.Atoi(e.Text)
		return c.PostgresParameter(number)
	case e.Kind == ast.SQLInterval:
		return c.postgresInterval(e)
	case e.Kind == ast.SQLCast && e.Spelling.Enum != "":
		text := c.PostgresCast(c.expression(e.Args[0]), castTarget(e), 0, e.Text == sqlapi.AssignmentCast)
		if e.Text == "try_cast" {
			c.RejectInPostgres("TRY_CAST to an enum", "test the text with IN")
		}
		return c.asEnum(text, e.Spelling.Enum, e.Text == sqlapi.AssignmentCast)
	case e.Kind == ast.SQLCast:
		return c.PostgresPrecision(c.postgresCast(e), e.Spelling)
	case e.Kind == ast.SQLOperator:
		return c.postgresOperator(e)
	case e.Kind == ast.SQLCall:
		return c.postgresCall(e)
	}
	return nil
}

// writtenOperator applies an operator with the meaning that it has in the dialect.
func (b *Binder) writtenOperator(op string, args ...*plan.Expr) *plan.Expr {
	args = b.typedSourceOperands(op, b.unpaddedArguments(op, args))
	if b.Dialect.Postgres {
		return b.PostgresOperator(op, args...)
	}
	return b.Operator(op, args...)
}

// writtenCondition converts a value to a condition as the dialect does.
func (b *Binder) writtenCondition(x *plan.Expr) *plan.Expr {
	if b.Dialect.Postgres {
		return b.PostgresCondition(x)
	}
	return b.Condition(x)
}

// endsInConcatenation reports whether the last operand of e is `a || b` without parentheses.
func endsInConcatenation(e *ast.SQLExpr) bool {
	last := e.Args[len(e.Args)-1]
	return last.Kind == ast.SQLOperator && last.Text == "||" && last.Span.Length > 0 && last.Span.End() == e.Span.End()
}

var endsInNumber = regexp.MustCompile(`(?:^|[\s\v@])[+-]?[\d.]+[\s\v]*$`)

// postgresInterval binds a literal. A unit after it applies to a last bare number, and drops the smaller fields.
func (c *clause) postgresInterval(e *ast.SQLExpr) *plan.Expr {
	value, text := e.Args[0], e.Args[0].Text
	if value.Kind != ast.SQLString {
		return nil
	}
	// With a range of units, PostgreSQL drops fractions and applies a sign to one field.
	inexactRange := value.Implied && (strings.Contains(text, ".") || strings.Contains(text, "ago"))
	if e.LooseUnit || inexactRange {
		c.RejectInPostgres("this form of an interval", "put the units into the string, as in INTERVAL '1.5 days'")
	}
	if endsInNumber.MatchString(text) {
		text += " " + e.Text
	}
	interval := c.PostgresCast(c.String(text), plan.TypeOf(types.Interval), 0, false)
	if e.Text == "" || e.Text == "second" {
		return interval
	}
	return c.PostgresFunction("date_trunc", c.String(e.Text), interval)
}

// matchesArray reports whether e is LIKE or a similar operator with ANY or ALL, which the parser takes for a call.
func matchesArray(e *ast.SQLExpr) bool {
	return e.Kind == ast.SQLOperator && len(e.Args) == 2 &&
		(strings.HasSuffix(e.Text, "like") || strings.Contains(e.Text, "~")) &&
		(e.Args[1].IsCall("any") || e.Args[1].IsCall("all")) && len(e.Args[1].Args) == 1
}

// matchArray binds such an operator. opposite exchanges ANY and ALL.
func (c *clause) matchArray(e *ast.SQLExpr, opposite bool) *plan.Expr {
	all := e.Args[1].IsCall("all") != opposite
	return c.PostgresMatchArray(e.Text, all, c.expression(e.Args[0]), c.expression(e.Args[1].Args[0]))
}

// intervalArguments returns those of make_interval in the order of its parameters.
func (c *clause) intervalArguments(e *ast.SQLExpr) []*plan.Expr {
	args := make([]*plan.Expr, len(scalar.IntervalParameters))
	for i, value := range c.expressions(e.Args) {
		if name := e.Names[i].Text; name != "" {
			i = slices.Index(scalar.IntervalParameters, name)
		}
		if i < 0 || i >= len(args) || args[i] != nil {
			c.Fail(fault.SQLType, "an argument of make_interval is unknown or repeated",
				"its parameters are "+strings.Join(scalar.IntervalParameters, ", "))
		}
		args[i] = value
	}
	for i := range args {
		args[i] = cmp.Or(args[i], c.PostgresNumber("0"))
	}
	return args
}

// castFunctions has the types whose names can be called.
var castFunctions = map[string]types.Scalar{
	"date": types.Date, "text": types.String, "bool": types.Bool, "int2": types.I16, "int4": types.I32, "int8": types.I64,
	"float4": types.F32, "float8": types.F64,
}

func (c *clause) postgresCast(e *ast.SQLExpr) *plan.Expr {
	to, operand := c.PostgresType(castTarget(e), e.TypeNames, e.Spelling), e.Args[0]
	if e.Text == "try_cast" {
		return c.Try(func() *plan.Expr { return c.PostgresCast(c.expression(operand), to, e.Spelling.Length, false) })
	}

	if isNowAsText(operand) && to.IsScalar() && to.Narrowed().Has(types.Datetime, types.Date, types.Time) {
		return c.PostgresCast(c.PostgresFunction("now"), to, 0, false)
	}
	if operand.Kind == ast.SQLNumber && to.Scalar.Float() { // it may have too many digits for a numeric
		return c.PostgresCast(c.String(operand.Text), to, 0, false)
	}

	// The type of ARRAY[..]::t[] applies to each element, before they need a common one.
	if e.Text == "cast" && to.IsList() && operand.Kind == ast.SQLOperator && operand.Text == "list" && operand.Args != nil {
		elements := c.expressions(operand.Args)
		for i, element := range elements {
			if !element.Type.IsList() {
				elements[i] = c.PostgresCast(element, to.Element(), e.Spelling.Length, false)
			}
		}
		return c.PostgresOperator("list", elements...)
	}
	if e.Text == sqlapi.KeyAssignmentCast {
		return c.AssignBareNumeric(c.expression(operand), to, scalar.RoundNothing)
	}
	if e.Text == sqlapi.AssignmentCast && to.Logical == plan.PaddedNumeric && findPart(operand, addsPlaces) != nil {
		return c.AssignBareNumeric(c.expression(operand), to, scalar.RoundComputed)
	}
	value := c.PostgresCast(c.expression(operand), to, e.Spelling.Length, e.Text == sqlapi.AssignmentCast)
	if e.Text == sqlapi.AssignmentCast { // a stored char(n) keeps its padding
		return value
	}
	return c.withoutOrigin(value)
}

// isNowAsText reports whether e is 'now'::text. Unlike the bare literal, PostgreSQL converts that at each use, so
// old databases have it in their defaults.
func isNowAsText(e *ast.SQLExpr) bool {
	return e.Kind == ast.SQLCast && e.Type.Scalar == types.String && e.Spelling == (ast.TypeSpelling{}) &&
		e.Args[0].Kind == ast.SQLString && strings.EqualFold(e.Args[0].Text, "now")
}

// addsPlaces reports whether the result of an operation can have more decimal places than its operands.
func addsPlaces(e *ast.SQLExpr) bool {
	return e.Kind == ast.SQLOperator && slices.Contains([]string{"*", "/", "^"}, e.Text) ||
		e.IsCall("pow", "power", "sqrt", "exp", "ln", "log", "log10")
}

// postgresOperator returns nil if the operands are bound as in DuckDB's dialect.
func (c *clause) postgresOperator(e *ast.SQLExpr) *plan.Expr {
	switch {
	case len(e.Args) == 0:
	case e.Text == "negate" && e.Args[0].Kind == ast.SQLNumber:
		return c.PostgresNumber("-" + e.Args[0].Text)
	case e.Text == "is null":
		return c.postgresNullTest(e.Args[0], false)
	case matchesArray(e):
		return c.matchArray(e, false)
	case e.Text == "not" && matchesArray(e.Args[0]) && e.Span.Offset == e.Args[0].Span.Offset:
		return c.Operator("not", c.matchArray(e.Args[0], true)) // NOT LIKE, unlike a leading NOT, applies to each pattern
	case e.NotNullTest:
		return c.postgresNullTest(e.Args[0].Args[0], true)
	case e.Args[0].IsCall("row"):
		return c.compareRows(e)
	case strings.Contains(e.Text, "~") && endsInConcatenation(e): // PostgreSQL would match first
		c.RejectInPostgres("|| after "+e.Text+" without parentheses", "write s "+e.Text+" (a || b)")
	}
	return nil
}

// postgresCall returns nil for the calls that need no entry in the dialect's table of scalar functions.
func (c *clause) postgresCall(e *ast.SQLExpr) *plan.Expr {
	if routine, call := c.findRoutine(e); routine != nil {
		return c.inlineRoutine(routine, call)
	}
	if inner := c.withoutQualifier(e, "duckdb"); inner != e {
		defer func(outer sqlapi.Dialect) { c.Dialect = outer }(c.Dialect)
		c.Dialect = sqlapi.Dialect{}
		return c.call(inner)
	}
	e = c.withoutSchema(e)
	name := postgresFunctionName(e)
	switch {
	case e.Over != nil, c.callsUserFunction(e), c.isSignal(e), len(e.Args) == 0 && c.sessionValue(name) != nil,
		c.isMonitoringCall(e), e.IsCall(wallClockFunctions...), c.callsCatalog(e),
		name == "current_setting" && c.isConstantSetting(e.Args),
		scalar.IsWindowFunction(name), e.IsCall("unnest"), strings.HasPrefix(name, ast.UDFPrefix):
		return nil
	case e.IsCall("grouping"):
		return c.Cast(c.call(e), plan.TypeOf(types.I32))
	case scalar.IsPostgresAggregate(name), scalar.IsAggregate(name):
		return c.aggregateOwner(e).aggregate(e)
	case name == "row" && len(e.Args) > 0 && c.ReadsOnlyCatalog():
		return c.namedCall("struct_pack", c.rowColumns(e))
	case name == "make_interval" && len(e.Names) == len(e.Args):
		return c.PostgresFunction(name, c.intervalArguments(e)...)
	case e.Names != nil || e.Distinct || e.Filter != nil || e.OrderBy != nil || e.IgnoreNulls:
		c.RejectInPostgres("this form of a call of "+name, "pass only arguments, by position")
	case len(e.Args) > 0 && isVariadicArray(e.Args[len(e.Args)-1]):
		last := len(e.Args) - 1
		return c.PostgresVariadic(name, c.expressions(slices.Concat(e.Args[:last], e.Args[last].Args))...)
	case scalar.ReturnsSet(name):
		return c.postgresSetValue(e)
	case name == "list_slice" && e.Callee.Text == "" && len(e.Args) == 3:
		args := c.expressions(e.Args)
		if e.Args[1].Span.Offset == e.Span.Offset && args[0].Type.Bounds != plan.FromOne { // the parser has supplied a 1
			args[1] = nil
		}
		if e.Args[2].Implied {
			args[2] = nil
		}
		return c.PostgresSlice(args[0], args[1], args[2])
	case castFunctions[name] != types.Invalid && len(e.Args) == 1:
		return c.withoutOrigin(c.PostgresCast(c.expression(e.Args[0]), plan.TypeOf(castFunctions[name]), 0, false))
	}
	return c.callWithSources(c.PostgresFunction, name, c.arguments(e))
}

// isVariadicArray reports whether an argument is `VARIADIC array`, which parses as a call.
func isVariadicArray(e *ast.SQLExpr) bool { return e.IsCall("variadic") && len(e.Args) == 1 }

// postgresForms has the name of each operator or special form that the parser reduces to a call.
var postgresForms = map[string]string{
	"json_extract": "->", "json_extract_string": "->>", "pow": "^", "date_part": "extract", "trim": "btrim",
}

func postgresFunctionName(e *ast.SQLExpr) string {
	if e.Callee.Text != "" {
		return e.Text
	}
	return cmp.Or(postgresForms[e.Text], e.Text)
}

// postgresSetValue binds a set-returning function outside FROM.
func (c *clause) postgresSetValue(e *ast.SQLExpr) *plan.Expr {
	inner := c.in(c.name, c.allowed)
	inner.unnestDepth++
	rows := c.PostgresFunction(e.Text, inner.expressions(e.Args)...)
	if c.allowed&allowUnnest == 0 || rows.Type.Item().Scalar == types.Struct {
		c.RejectInPostgres(e.Text+" in "+c.name, "call it in FROM")
	}
	return c.zipWith(c.unnestDepth, rows)
}

// postgresTableFunction adds the named columns of a set-returning function in FROM to s. It returns
// the value of a column that has no name of its own.
func (c *clause) postgresTableFunction(s *scope, e *ast.SQLExpr) (unnamed []*plan.Expr) {
	args := c.expressions(e.Args)
	if e.Text == "generate_series" {
		return []*plan.Expr{c.postgresSeries(s, args)}
	}
	row := c.zipWith(0, c.PostgresFunction(e.Text, args...))
	switch {
	case row.Is(types.Struct):
		s.bindings = c.members(row)
	case strings.Contains(e.Text, "_elements"):
		s.bindings = []binding{{name: "value", value: row, wholeRow: true}}
	default:
		return []*plan.Expr{row}
	}
	return nil
}

func (c *clause) postgresSeries(s *scope, args []*plan.Expr) *plan.Expr {
	if len(args) < 2 || len(args) > 3 {
		c.Fail(fault.SQLType, "generate_series takes two or three arguments", "write generate_series(start, stop [, step])")
	}
	instant := plan.Type{Type: types.Of(types.Datetime), Logical: plan.Instant}
	bounds := slices.Clone(args[:2])
	areUntyped := bounds[0].Type.Logical == plan.Untyped && bounds[1].Type.Logical == plan.Untyped
	if areUntyped && len(args) == 3 && args[2].Is(types.Interval) {
		bounds[0] = c.PostgresCast(bounds[0], instant, 0, false)
	}
	bounds = c.PostgresUnify(bounds...)
	t := plan.Type{Type: bounds[0].Type.Type, Logical: bounds[0].Type.Logical}
	if t.Scalar.Integer() {
		args = c.PostgresUnify(args...)
		return c.Cast(c.series(s, args, true), args[0].Type)
	}
	if len(args) == 2 || t.Scalar != types.Date && !t.Scalar.Timestamp() {
		c.RejectInPostgres("generate_series of these types", "pass integers, or two timestamps and an interval")
	}

	if t.Logical != plan.LocalTime { // dates count as timestamptz
		t = instant
	}
	step := c.PostgresCast(args[2], plan.TypeOf(types.Interval), 0, true)
	item := func(start, stop *plan.Expr) *plan.Expr { return c.series(s, []*plan.Expr{start, stop, step}, true) }
	return c.PostgresTimeSeries(c.PostgresCast(bounds[0], t, 0, false), c.PostgresCast(bounds[1], t, 0, false), step, item)
}

// addDependentKeys groups also by the columns that some values read, if GROUP BY has the primary
// key of their table in each of its sets.
func (c *clause) addDependentKeys(values []*plan.Expr) {
	isAlwaysKey := func(key int) bool {
		return key >= 0 && !slices.ContainsFunc(c.sets, func(set []int) bool { return !slices.Contains(set, key) })
	}
	ungrouped := map[*plan.Scan]bool{nil: true}
	for _, column := range c.from.bindings {
		if column.inPrimaryKey && !isAlwaysKey(c.keyIndex(column.value)) {
			ungrouped[column.keyedScan] = true
		}
	}
	read := plan.Reads(values...)
	for _, column := range c.from.bindings {
		if ungrouped[column.keyedScan] || !read.ReadBy(column.value) || c.keyIndex(column.value) >= 0 {
			continue
		}
		key := c.addKey(&c.grouping, column.value)
		for i := range c.sets {
			c.sets[i] = append(c.sets[i], key)
		}
	}
}
