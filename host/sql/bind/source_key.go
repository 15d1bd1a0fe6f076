// SPDX-License-Identifier: Apache-2.0

package bind

import (
	"math/big"
	"regexp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// keys returns what to compare in place of some values. ordering is false for a test of equality.
func (c sourceComparer) keys(ordering bool, values ...*plan.Expr) []*plan.Expr {
	if areWrittenRows(values) {
		return c.mapMembers(values, func(members []*plan.Expr) []*plan.Expr { return c.keys(ordering, members...) })
	}
	origin := c.originOf(values...)
	if origin == nil || slices.ContainsFunc(values, func(x *plan.Expr) bool { return !holdsText(x) }) {
		c.checkUnfollowed(values, ordering)
		return values
	}
	c.checkEnumConstants(origin, values)
	if ordering && isOpaque(origin) {
		c.rejectTextOrder(origin)
	}
	if !ordering && origin.Comparison != descriptor.CompareUUID && c.lookupKeys[origin] {
		return values
	}
	if origin.Comparison == descriptor.CompareOpaque && !ordering {
		c.checkUnfollowed(values, ordering)
	}
	c.checkCollation(origin, ordering)
	return c.keysLike(origin, ordering, values)
}

// keysLike returns the keys of texts, or of lists of them, under the comparison of origin.
func (c sourceComparer) keysLike(origin *descriptor.SourceColumn, ordering bool, values []*plan.Expr) []*plan.Expr {
	keyOf := func(x *plan.Expr) *plan.Expr {
		switch kind := origin.Comparison; {
		case kind == descriptor.CompareNumber:
			x = c.numberKey(x)
		case kind == descriptor.CompareInterval:
			x = c.intervalKey(x)
		case kind == descriptor.CompareUUID && x.Op == plan.OpLiteral && x.Text != strings.ToLower(x.Text):
			x = plan.String(strings.ToLower(x.Text))
		case kind == descriptor.CompareEnum && ordering:
			x = c.enumKey(x, origin)
		case kind == descriptor.ComparePadded:
			x = c.withoutPadding(x)
		default:
			return x
		}
		c.checkKeySize(x)
		return c.Fold(x)
	}
	keys := slices.Clone(values)
	for i, x := range values {
		keys[i] = c.mapElements(x, keyOf)
	}
	if values[0].Type.IsList() && len(keys) > 1 && keys[1].Type.IsList() && !slices.Equal(keys, values) {
		return c.Unify(keys...)
	}
	return keys
}

// checkKeySize stops nested comparisons, each of which repeats its operands, from growing without bound.
func (b *Binder) checkKeySize(key *plan.Expr) {
	const maxParts = 20_000
	if key.Exceeds(maxParts) {
		b.Fail(fault.SQLUnsupported, "this expression nests too many comparisons of inferred columns",
			"cast the columns, or compute a part in a subquery")
	}
}

// sortKey returns what to sort by in place of a value.
func (c sourceComparer) sortKey(value *plan.Expr) *plan.Expr {
	if origin := c.originOf(value); origin != nil && origin.Labels != nil && value.Is(types.String) {
		return c.enumKey(value, origin)
	}
	return c.keys(true, value)[0]
}

var comparisonOperators = []string{
	"=", "<>", "!=", "<", "<=", ">", ">=", "between", "in", "is distinct from", "is not distinct from",
}

// typedSourceOperands lets an operator compare a source's number or interval, which is a VARCHAR, with
// values that have such a type. It returns any other operands as they are.
func (b *Binder) typedSourceOperands(op string, operands []*plan.Expr) []*plan.Expr {
	if op == "simple case" && len(b.sourceColumns) > 0 {
		return b.typedCaseOperands(operands)
	}
	op, quantified := strings.CutPrefix(op, "any ")
	if len(b.sourceColumns) == 0 || !slices.Contains(comparisonOperators, op) || quantified && !operands[1].Type.IsList() {
		return operands
	}
	if areWrittenRows(operands) {
		return b.mapMembers(operands, func(members []*plan.Expr) []*plan.Expr { return b.typedSourceOperands(op, members) })
	}
	var texts []*plan.Expr
	var hasExact, hasFloat, hasInterval bool
	for _, x := range operands {
		switch scalar := x.Type.Leaf(); {
		case scalar == types.String:
			texts = append(texts, x)
		case x.Op != plan.OpNull:
			hasExact = hasExact || scalar.Integer() || scalar == types.Decimal
			hasFloat = hasFloat || scalar.Float()
			hasInterval = hasInterval || scalar == types.Interval
		}
	}
	c := b.sourceTracer()
	origin := c.originOf(texts...)
	if origin == nil {
		return operands
	}
	if origin.Comparison == compareMixed && (hasExact || hasInterval) { // the implicit cast would hide the origin
		b.newSourceComparer().warnOfText(origin)
	}

	// ANY becomes a lambda, in which the elements of a constant list no longer count as constants.
	// A query that runs once keeps its equality, which may look up a key.
	mayLookUp := op == "=" && b.env.AdHoc != nil
	if quantified && len(texts) == len(operands) && !isText(origin) && !mayLookUp {
		return c.keysLike(origin, slices.Contains([]string{"<", "<=", ">", ">="}, op), operands)
	}

	convert := func(x *plan.Expr) *plan.Expr {
		switch kind := origin.Comparison; {
		case kind == descriptor.CompareNumber && hasFloat:
			x = b.Cast(x, plan.TypeOf(types.F64))
		case kind == descriptor.CompareNumber && hasExact:
			x = c.numberKey(b.Cast(x, plan.TypeOf(types.String)))
		case kind == descriptor.CompareInterval && hasInterval && x.Is(types.String):
			x = c.intervalKey(x)
		}
		b.checkKeySize(x)
		return b.Fold(x)
	}
	converted := slices.Clone(operands)
	for i, x := range operands {
		converted[i] = b.mapElements(x, convert)
	}
	return converted
}

// typedCaseOperands is typedSourceOperands for the subject of CASE, its pairs of WHEN and THEN, and its ELSE.
func (b *Binder) typedCaseOperands(operands []*plan.Expr) []*plan.Expr {
	compared := []*plan.Expr{operands[0]}
	for i := 1; i+1 < len(operands); i += 2 {
		compared = append(compared, operands[i])
	}
	compared = b.typedSourceOperands("in", compared)
	operands = slices.Clone(operands)
	operands[0] = compared[0]
	for i, when := range compared[1:] {
		operands[1+2*i] = when
	}
	return operands
}

// callWithSources applies a function of either dialect through call, to arguments that may be a source's values.
func (b *Binder) callWithSources(call func(string, ...*plan.Expr) *plan.Expr, name string, args []*plan.Expr) *plan.Expr {
	if name == "nullif" && len(args) == 2 {
		keys := b.typedSourceOperands("=", args)
		if !slices.EqualFunc(keys, args, (*plan.Expr).Equal) {
			return plan.Case(b.Operator("=", keys...), plan.Null(args[0].Type), args[0])
		}
	}
	if len(b.sourceColumns) > 0 && (name == "coalesce" || name == "ifnull") {
		args = b.numbersAsText(args)
	}
	return call(name, b.unpaddedArguments(name, args)...)
}

// numbersAsText casts the integers and decimals among some values to text, if the others are a source's numbers.
func (b *Binder) numbersAsText(values []*plan.Expr) []*plan.Expr {
	origin := b.sourceTracer().originOf(slices.DeleteFunc(slices.Clone(values), isExactNumber)...)
	if origin == nil || origin.Comparison != descriptor.CompareNumber {
		return values
	}
	values = slices.Clone(values)
	for i, value := range values {
		if isExactNumber(value) {
			values[i] = b.Fold(b.PostgresCast(value, plan.TypeOf(types.String), 0, false)) // it prints 0.5, not .5
		}
	}
	return values
}

// textFunctions are the functions and operators for which PostgreSQL casts a char(n) to text. Others,
// such as LIKE and concat, see its padding.
var textFunctions = strings.Fields(`|| btrim char_length character_length initcap left length lower lpad ltrim md5 overlay
	position regexp_replace repeat replace reverse right rpad rtrim split_part starts_with strpos substr substring
	translate trim upper`)

// unpaddedArguments removes the padding of each char(n) of a source, if the function is among textFunctions.
func (b *Binder) unpaddedArguments(function string, args []*plan.Expr) []*plan.Expr {
	if len(b.sourceColumns) == 0 || !slices.Contains(textFunctions, function) {
		return args
	}
	args = slices.Clone(args)
	for i, arg := range args {
		origin := b.sourceTracer().ownOrigin(arg)
		if origin != nil && origin.Comparison == descriptor.ComparePadded && arg.Is(types.String) {
			args[i] = b.withoutPadding(arg)
		}
	}
	return args
}

func (b *Binder) withoutPadding(x *plan.Expr) *plan.Expr {
	return b.Function("rtrim", x, plan.String(" "))
}

func (c sourceComparer) intervalKey(x *plan.Expr) *plan.Expr {
	x = c.Function("regexp_replace", x, plan.String(`mons?\b`), plan.String("months"))
	return c.Cast(c.Function("replace", x, plan.String("+"), plan.String("")), plan.TypeOf(types.Interval))
}

var (
	finiteNumber   = regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d{1,3})?$`)
	specialNumbers = map[string]string{
		"nan": "NaN", "inf": "Infinity", "infinity": "Infinity", "-inf": "-Infinity", "-infinity": "-Infinity",
	}
)

// sourceNumber returns a constant as a source would print it.
func (c sourceComparer) sourceNumber(written string) string {
	text := strings.ToLower(strings.TrimSpace(written))
	if special := specialNumbers[strings.TrimPrefix(text, "+")]; special != "" {
		return special
	}
	var number big.Rat
	if !finiteNumber.MatchString(text) || number.UnmarshalText([]byte(text)) != nil {
		c.Fail(fault.SQLType, "'"+written+"' is not a number, but the column is one in its source",
			"to compare its text, append || '' to the column")
	}
	decimals, _ := number.FloatPrec()
	return number.FloatString(decimals)
}

// numberKey returns a text that sorts like a decimal of any size: a class, the number of digits before
// the point, and the digits. In a negative number, the last two are complemented.
func (c sourceComparer) numberKey(x *plan.Expr) *plan.Expr {
	text := plan.String
	if x.Op == plan.OpLiteral {
		x = text(c.sourceNumber(x.Text))
	}
	whole := c.Function("ltrim", c.Function("split_part", x, text("."), plan.Integer(1)), text("+-0"))
	fraction := c.Function("rtrim", c.Function("split_part", x, text("."), plan.Integer(2)), text("0"))
	width := c.Operator("+", c.Function("length", whole), plan.Integer(1_000_000))
	magnitude := c.Operator("||", c.Cast(width, plan.TypeOf(types.String)), whole, fraction)
	complement := c.Function("translate", magnitude, text("0123456789"), text("9876543210"))
	return plan.Case(
		c.Function("starts_with", x, text("-Infinity")), text("0"),
		c.Function("starts_with", x, text("Infinity")), text("3"),
		c.Function("starts_with", x, text("NaN")), text("4"),
		c.Function("starts_with", x, text("-")), c.Operator("||", text("1"), complement, text("~")),
		c.Operator("||", text("2"), magnitude))
}

// enumKey returns the position of a label. A row with a label that the source has added since fails,
// which marks the view.
func (c sourceComparer) enumKey(x *plan.Expr, enum *descriptor.SourceColumn) *plan.Expr {
	if x.Op == plan.OpEnum {
		x = x.Args[0]
	}
	if x.Op == plan.OpLiteral && !slices.Contains(enum.Labels, x.Text) {
		c.Fail(fault.SQLType, "the enum `"+enum.Name+"` has no label '"+x.Text+"'",
			"its labels are "+strings.Join(enum.Labels, ", "))
	}
	var labels []*plan.Expr
	for _, label := range enum.Labels {
		labels = append(labels, plan.String(label))
	}
	position := plan.NotNull(c.Function("list_position", c.Operator("list", labels...), x))
	return plan.OnlyIf(plan.IsNotNull(x), position.With(func(e *plan.Expr) { e.Fallible = true }))
}

// checkCollation warns once for each column whose collation affects a comparison. origin may be nil.
func (c sourceComparer) checkCollation(origin *descriptor.SourceColumn, ordering bool) {
	if origin == nil || c.warned[origin] || c.env.AdHoc != nil {
		return
	}
	if origin.Comparison == compareMixed || origin.Comparison == descriptor.CompareOpaque && ordering {
		c.warnOfText(origin)
	}
	if origin.Comparison == descriptor.CompareInsensitive || origin.Comparison == descriptor.CompareCollated && ordering {
		c.warned[origin] = true
		c.Warn(fault.SQLSource, "the source compares `"+origin.Name+"` by its collation, but the view compares its bytes",
			"to ignore case, apply lower() to both sides; to keep the bytes without this warning, append || ''")
	}
}

// checkUnfollowed warns if values without a common origin have one of their own, or nest one.
func (c sourceComparer) checkUnfollowed(values []*plan.Expr, ordering bool) {
	for _, value := range values {
		origin := c.originOf(value)
		if ordering {
			c.rejectTextOrder(origin)
		}
		if origin != nil && !isText(origin) && (ordering || origin.Labels == nil) {
			c.warnOfText(origin)
		} else if value.Type.IsNested() && !isKernel(value, "sql_list_transform") {
			c.checkUnfollowed(value.Args, ordering)
		}
	}
}

// warnOfText warns once for each column that a view compares as text, unlike its source.
func (c sourceComparer) warnOfText(origin *descriptor.SourceColumn) {
	if c.warned[origin] || c.env.AdHoc != nil {
		return
	}
	c.warned[origin] = true
	c.Warn(fault.SQLSource, "the source compares `"+origin.Name+"` by its value, but here the view compares its text",
		"cast it to another type; to keep the text without this warning, append || ''")
}
