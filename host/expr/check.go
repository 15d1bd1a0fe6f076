// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"math"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Options restrict what an expression may hold at its place.
type Options struct {
	// Constant refuses fields, now and uuid_v7 (as in the DEFAULT of a dependency). The message names Place.
	Constant bool
	// Place names the clause in messages, for example `DEFAULT`.
	Place string
	// KeepConstants leaves constant subexpressions to the run time. Results are the same; tests prove it.
	KeepConstants bool
	// Want is the type of the field that receives the value, if any. A literal converts to
	// it if it fits. The caller still compares the types.
	Want types.Type
	// Narrow converts each WIDE_DATETIME in the result to a DATETIME.
	Narrow bool
	// KeepDates preserves the type of a field in an expression that only reads it, despite Ref.Midnight.
	KeepDates bool
	// Warn, if not nil, receives findings that do not make the expression invalid.
	Warn func(fault.Diagnostic)
	// Window resolves the aggregates and window functions of a window route. It is nil elsewhere.
	Window WindowCalls
}

// Checked is an expression that passed all checks.
type Checked struct {
	Type      types.Type
	Optional  bool
	Sensitive bool
	// Volatile says that the value is not decided by the row alone: it reads now or a random source.
	Volatile bool
	// Span is where the expression stands.
	Span fault.Span

	root   node
	reads  []Ref
	growth Growth
}

// Reads lists the fields the expression reads, each once.
func (c *Checked) Reads() []Ref { return c.reads }

// Check types an expression against a scope. It reports every defect it finds, each with its exact span; the *Checked is nil if there is
// one. Only literals and decimals convert implicitly.
func Check(e ast.Expr, scope Scope, opts Options) (*Checked, fault.Diagnostics) {
	c := &checker{scope: scope, opts: opts, root: e}
	v := c.expr(e)
	c.assign(&v, opts.Want)
	adaptDates(&v, opts.Want)
	if converted, ok := v.node.(*dateConversion); ok && opts.KeepDates {
		restoreDates(&v, converted.original.typ)
	}
	if opts.Narrow {
		adaptDates(&v, v.typ.Narrowed())
	}
	if v.null {
		c.report(v.span, fault.ExprNull, "NULL has no type here", "")
	} else if v.emptyVec {
		c.typed(v)
	}
	if len(c.faults) > 0 {
		return nil, c.faults
	}
	return &Checked{
		Type: v.typ, Optional: v.optional, Sensitive: v.sensitive, Volatile: c.volatile, Span: v.span,
		root: v.node, reads: c.reads, growth: c.finalGrowth(),
	}, nil
}

// CheckPredicate is Check for a WHERE clause, whose type must be BOOL. It may be optional, since
// null keeps no row, and it may be sensitive.
func CheckPredicate(e ast.Expr, scope Scope, opts Options) (*Checked, fault.Diagnostics) {
	checked, faults := Check(e, scope, opts)
	if len(faults) == 0 && checked.Type.Scalar != types.Bool {
		return nil, fault.Diagnostics{fault.At(fault.StageCheck, fault.ExprType, e.Where(),
			"the condition is "+checked.Type.String()+", not BOOL", "write a comparison, such as x > 0")}
	}
	return checked, faults
}

// Compile makes the program of a checked expression. A Checked is compiled once: the program owns its nodes.
func Compile(c *Checked) *Program {
	if p, ok := c.root.(interface{ markRoot() }); ok {
		p.markRoot()
	}
	reads := make([]string, len(c.reads))
	var texts [RecordCount]bool
	for i, r := range c.reads {
		texts[r.Record] = texts[r.Record] || textual(r.Type.Scalar) || r.Type.IsNested()
		reads[i] = r.Path()
	}
	slices.Sort(reads)
	return &Program{
		root: c.root, typ: c.Type, optional: c.Optional, sensitive: c.Sensitive,
		reads: slices.Compact(reads), refs: c.reads, growth: c.growth, textRecords: texts,
	}
}

// operand is a checked subexpression.
type operand struct {
	node      node
	typ       types.Type
	optional  bool
	sensitive bool
	// constant says that the value depends on nothing.
	constant bool
	// computedBytes is the length of a constant text that was too long to be folded, if that is known.
	computedBytes int
	// literal is set for a literal and for arithmetic on literals; see promote. An integer quotient
	// such as 9 / 5 does not count, because it has already lost its fraction.
	literal bool
	// spelling is the text of a literal with a point, from which a decimal takes its exact value.
	spelling string
	// null is the literal NULL, which has no type. bad was reported already and silences what depends on it.
	null, bad bool
	// emptyVec is vec() without a type. items are the elements of a list constructor.
	emptyVec bool
	items    []operand
	span     fault.Span
}

type checker struct {
	scope    Scope
	opts     Options
	root     ast.Expr // the expression that opts.Want applies to
	faults   fault.Diagnostics
	reads    []Ref
	volatile bool
	// inList is set while an element of IN is checked.
	inList bool
	// warned is the span of the latest warning.
	warned fault.Span
	// growth.Result sums the operands checked so far of the operation in work.
	growth Growth
	// underestimate is the factor by which those operands can exceed growth.Result in the worst case.
	underestimate float64
	// terms counts the operands that were weighed.
	terms int
	// slots is the number of slots that the enclosing calls of user-defined functions use.
	slots int
	// signaturesOnly leaves those calls uninlined. The result must not be run.
	signaturesOnly bool
	// lambda is the innermost lambda whose body is being checked, or nil.
	lambda *lambdaScope
}

func (c *checker) report(span fault.Span, code fault.Code, message, hint string) operand {
	stage := fault.StageCheck
	if code == fault.ExprFunction {
		stage = fault.StageResolve
	}
	if hint == "" {
		hint = fault.Lookup(code).Hint
	}
	c.faults = append(c.faults, fault.At(stage, code, span, message, hint))
	return operand{bad: true, span: span}
}

func (c *checker) expr(e ast.Expr) operand {
	siblings, underestimate := c.growth.Result, c.underestimate
	c.growth.Result, c.underestimate = 0, 1
	var want types.Type
	if e == c.root {
		want = c.opts.Want
	}
	var v operand
	switch e := e.(type) {
	case *ast.Literal:
		v = c.literal(e)
	case *ast.Path:
		v = c.path(e)
	case *ast.Call:
		v = c.windowOrCall(e, want)
	case *ast.Unary:
		v = c.unary(e)
	case *ast.Binary:
		v = c.binary(e)
	case *ast.Cast:
		v = c.cast(e.X, e.Type(), e.ToSpan, false)
	case *ast.TryCast:
		v = c.cast(e.X, e.Type(), e.ToSpan, true)
	case *ast.If:
		v = c.choice(nil, []ast.When{{Match: e.Cond, Then: e.Then}}, e.Else, "IF", want)
	case *ast.Case:
		v = c.choice(e.Operand, e.Whens, e.Else, "CASE", want)
	case *ast.In:
		v = c.in(e)
	case *ast.Between:
		v = c.between(e)
	case *ast.Distinct:
		v = c.distinct(e)
	case *ast.List:
		v = c.list(e.Where(), types.Array, c.exprs(e.Items), want)
	default:
		v = c.report(e.Where(), fault.ExprPlace, "this expression is not available yet", "")
	}
	v.span = e.Where()
	c.warnOfQuotedField(e, v)
	v = c.fold(v)
	c.growth.Result = siblings + c.weigh(v)
	c.underestimate = max(c.underestimate, underestimate)
	return c.lambda.capture(v)
}

func (c *checker) literal(e *ast.Literal) operand {
	v := operand{constant: true, literal: true}
	switch e.Kind {
	case ast.LiteralNull:
		return operand{null: true}
	case ast.LiteralBool:
		v.typ, v.node = types.Of(types.Bool), &constant{boolConstant(e.Bool)}
	case ast.LiteralInt:
		if e.Int > math.MaxInt64 {
			return c.report(e.Where(), fault.ExprConstant, "the integer is above 9223372036854775807, the largest I64",
				"write it as text with a conversion: '...' AS U64")
		}
		v.typ, v.node = types.Of(types.I64), &constant{fixedConstant(types.I64, int64(e.Int))}
	case ast.LiteralFloat:
		if math.IsInf(e.Float, 0) {
			return c.report(e.Where(), fault.ExprConstant, "the number is beyond the range of F64", "")
		}
		v.typ, v.node = types.Of(types.F64), &constant{fixedConstant(types.F64, e.Float)}
		v.spelling = e.Text
	default:
		v.typ, v.node = types.Of(types.String), &constant{textConstant(e.Text)}
	}
	return v
}

func (c *checker) path(e *ast.Path) operand {
	if body, ok := c.scope.(*bodyScope); ok {
		return body.argument(c, e)
	}
	if c.opts.Constant {
		return c.report(e.Where(), fault.ExprPlace, "a field cannot be read in "+c.place(), "only constants are allowed here")
	}
	ref, refusal := c.scope.Resolve(e)
	if refusal != nil {
		c.faults = append(c.faults, *refusal)
		return operand{bad: true}
	}
	c.read(ref)
	v := operand{typ: ref.Type, optional: ref.Optional, sensitive: ref.Sensitive}
	v.node = &reference{ref: ref, konst: ref.Record == RecordBranch}
	if ref.Midnight {
		adaptDates(&v, ref.Type.WithDatetimes())
	}
	return v
}

func (c *checker) place() string {
	if c.opts.Place != "" {
		return c.opts.Place
	}
	return "a constant expression"
}

// derived starts the result of an operation on operands: bad if one is, optional and sensitive if one is.
func (c *checker) derived(typ types.Type, n node, from ...operand) operand {
	v := operand{node: n, typ: typ, constant: true}
	for _, o := range from {
		v.optional = v.optional || o.optional
		v.sensitive = v.sensitive || o.sensitive
		v.constant = v.constant && o.constant
		v.bad = v.bad || o.bad
	}
	return v
}

// typed refuses the literal NULL as an operand and says whether the operand can be used.
func (c *checker) typed(o operand) bool {
	if o.null {
		c.report(o.span, fault.ExprNull, "NULL cannot be an operand or an argument",
			"test for null with `x IS NULL`; "+fault.Lookup(fault.ExprNull).Hint)
		return false
	}
	if o.emptyVec {
		c.report(o.span, fault.ExprType, "vec() has no element type here",
			"assign it to a VEC field, or write coalesce(list, vec())")
		return false
	}
	return !o.bad
}

// all is typed for several operands, without stopping at the first defect.
func (c *checker) all(operands ...operand) bool {
	ok := true
	for _, o := range operands {
		ok = c.typed(o) && ok
	}
	return ok
}

// same demands one exact type on both sides.
func (c *checker) same(what string, span fault.Span, a, b operand) bool {
	if a.typ.Equal(b.typ) {
		return true
	}
	hint := mismatchHint(a, b)
	c.report(span, fault.ExprType, what+" needs the same type on both sides, not "+a.typ.String()+" and "+b.typ.String(), hint)
	return false
}

func bad(span fault.Span) operand { return operand{bad: true, span: span} }
