// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
)

// A Builder validates the aggregate calls of an operator's routes and collects them in a Set.
type Builder struct {
	set   Set
	input expr.Scope
	opts  expr.Options
	// These have the indexes of the calls, parts and arguments of set, by their texts.
	callIndex, partIndex, argumentIndex map[string]int
	// Uses lists the valid calls in the order they were checked.
	Uses []Use
	// StoredForm returns the form of an argument that names its part of the state, and so decides the
	// layout. By default that is the argument itself.
	StoredForm func(ast.Expr) ast.Expr
}

// Use is one call of an aggregate in a definition.
type Use struct {
	Route int
	Span  fault.Span
	// Function is in upper case.
	Function string
	// Sketch is set for the approximate functions.
	Sketch bool
	// Delay is that of a histogram.
	Delay time.Duration
	// Call is the call as it stands in the definition.
	Call *ast.Call

	call *call
}

// NewBuilder returns a Builder whose arguments read input. It passes opts.Warn to their checks.
func NewBuilder(input expr.Scope, opts expr.Options) *Builder {
	unchanged := func(x ast.Expr) ast.Expr { return x }
	return &Builder{
		input: input, opts: expr.Options{Warn: opts.Warn}, StoredForm: unchanged,
		callIndex: map[string]int{}, partIndex: map[string]int{}, argumentIndex: map[string]int{},
	}
}

// Finish returns the Set for an operator with the given number of routes. The Builder must not be used
// afterwards.
func (b *Builder) Finish(routes int) *Set {
	b.set.routes = routes
	b.set.layOut()
	b.input, b.opts, b.StoredForm = nil, expr.Options{}, nil // or the Set would retain a whole graph
	return &b.set
}

func problem(code fault.Code, span fault.Span, message, hint string) fault.Diagnostics {
	return fault.Diagnostics{fault.At(fault.StageCheck, code, span, message, hint)}
}

// Set returns the resolver for the SET clause of a route.
func (b *Builder) Set(route int) expr.WindowCalls {
	return func(e *ast.Call, scope expr.Scope) (expr.Ref, fault.Diagnostics, bool) {
		if ref, faults, ok := windowFunction(e); ok {
			return ref, faults, true
		}
		if e.Name.Name == "lookup_hash_map" {
			return expr.Ref{}, problem(fault.ExprPlace, e.Where(), "LOOKUP_HASH_MAP cannot be called in the SET of a window",
				"look the value up in a junction before or after the window processor"), true
		}
		if sqlagg.IsCall(e) {
			ref, faults := b.bindSQL(e, route)
			return ref, faults, true
		}
		f := lookUp(string(e.Name.Name))
		if f == nil || b.overList(e, scope) {
			return expr.Ref{}, nil, false
		}
		ref, faults := b.bind(f, e, route)
		return ref, faults, true
	}
}

// Where resolves the calls in the WHERE clause of a route.
func Where(e *ast.Call, _ expr.Scope) (expr.Ref, fault.Diagnostics, bool) {
	if ref, faults, ok := windowFunction(e); ok {
		return ref, faults, true
	}
	// A name such as sum is a function of lists here, unless it is given the input or a number.
	// COUNT(*) is parsed as COUNT(1).
	name, aggregated := string(e.Name.Name), false
	if len(e.Args) == 1 {
		switch arg := e.Args[0].(type) {
		case *ast.Path:
			aggregated = arg.Scope == ast.ScopeInput
		case *ast.Literal:
			aggregated = arg.Kind == ast.LiteralInt
		}
	}
	if !expr.OnlyInWindows(name) && (!aggregated || lookUp(name) == nil) {
		return expr.Ref{}, nil, false
	}
	return expr.Ref{}, problem(fault.ExprPlace, e.Where(), "the aggregate "+strings.ToUpper(name)+" cannot be called in WHERE",
		"assign it to a field in SET, and test that field"), true
}

func windowFunction(e *ast.Call) (ref expr.Ref, faults fault.Diagnostics, ok bool) {
	ref = expr.Ref{Record: expr.RecordWindow, Type: types.Of(types.Datetime)}
	switch e.Name.Name {
	case "window_start":
		ref.Column, ref.Field = ColumnStart, "start"
	case "window_end":
		ref.Column, ref.Field = ColumnEnd, "end"
	case "window_partial":
		ref.Column, ref.Field, ref.Type = ColumnPartial, "partial", types.Of(types.Bool)
	default:
		return ref, nil, false
	}
	if len(e.Args) > 0 {
		name := string(e.Name.Name)
		faults = problem(fault.ExprArguments, e.Where(), name+" takes no arguments", "write "+name+"()")
	}
	return ref, faults, true
}

// overList reports whether a call such as first(x) in SET means the function of lists. It does if x is
// a list that the window has one of: a field outside the input, or the result of APPROX_TOP_K.
func (b *Builder) overList(e *ast.Call, scope expr.Scope) bool {
	if expr.OnlyInWindows(string(e.Name.Name)) || len(e.Args) != 1 {
		return false
	}
	switch x := e.Args[0].(type) {
	case *ast.Call:
		return x.Name.Name == "approx_top_k"
	case *ast.Path:
		if _, notInput := b.input.Resolve(x); notInput != nil {
			ref, unknown := scope.Resolve(x)
			return unknown == nil && ref.Type.IsList()
		}
	}
	return false
}

// binding is a call whose arguments are being checked.
type binding struct {
	*Builder
	f      *function
	call   *ast.Call
	args   []*argument
	faults fault.Diagnostics
	ref    expr.Ref
}

func (b *Builder) newBinding(f *function, e *ast.Call) *binding {
	return &binding{Builder: b, f: f, call: e, ref: expr.Ref{Record: expr.RecordWindow, Field: e.Name.Name}}
}

func (b *Builder) bind(f *function, e *ast.Call, route int) (expr.Ref, fault.Diagnostics) {
	if want := f.arity(); len(e.Args) != want {
		hint := "it is " + f.signature()
		if f.name == "COUNT" {
			hint += "; COUNT(1) counts the rows"
		}
		message := fmt.Sprintf("%s takes %d argument%s, not %d", f.name, want, "s"[:min(want-1, 1)], len(e.Args))
		return expr.Ref{}, problem(fault.ExprArguments, e.Where(), message, hint)
	}
	c := b.newBinding(f, e)
	for i, class := range f.classes {
		c.argument(e.Args[i], class)
	}
	if len(c.faults) > 0 {
		return expr.Ref{}, c.faults
	}
	p, result := f.build(c)
	return c.finish(e, route, p, result)
}

// finish adds a call with its structure to the set, unless an equal one is there, and records its use.
func (c *binding) finish(e *ast.Call, route int, p *part, result resultFunc) (expr.Ref, fault.Diagnostics) {
	b, f := c.Builder, c.f
	if len(c.faults) > 0 {
		return expr.Ref{}, c.faults
	}

	texts, written := make([]string, len(e.Args)), make([]string, len(e.Args))
	for i, x := range e.Args {
		texts[i], written[i] = canonical(b.StoredForm(x)), canonical(x)
	}
	if sqlagg.IsCall(e) {
		written = written[1:] // the name of the function
	}
	text := f.name + "(" + strings.Join(texts, ", ") + ")"
	at, known := b.callIndex[text]
	if !known {
		at = len(b.set.calls)
		b.callIndex[text] = at
		c.ref.Column = firstCallColumn + at
		b.set.calls = append(b.set.calls, &call{
			text: text, written: f.name + "(" + strings.Join(written, ", ") + ")",
			part: c.share(p), ref: c.ref, result: result,
		})
	}
	made := b.set.calls[at]
	b.Uses = append(b.Uses, Use{
		Route: route, Span: e.Where(), Function: f.name, Sketch: p.Reserved > 0, Delay: p.Delay, Call: e, call: made,
	})
	if made.part.References++; !slices.Contains(made.routes, route) {
		made.routes = append(made.routes, route)
	}
	return made.ref, nil
}

// share returns the structure of the set that equals p, adding p if there is none.
func (c *binding) share(p *part) *part {
	p.args = c.args
	var typed []string
	for _, a := range p.args {
		p.Arguments = append(p.Arguments, a.written)
		typed = append(typed, a.text+" "+a.typ.String())
	}
	p.name = p.Kind + p.name + "(" + strings.Join(append(typed, p.Settings...), ", ") + ")"
	if at, known := c.partIndex[p.name]; known {
		p = c.set.parts[at]
	} else {
		c.partIndex[p.name] = len(c.set.parts)
		c.set.parts = append(c.set.parts, p)
	}
	if !slices.Contains(p.Functions, c.f.name) {
		p.Functions = append(p.Functions, c.f.name)
	}
	return p
}

func (c *binding) report(code fault.Code, span fault.Span, message, hint string) {
	c.faults = append(c.faults, problem(code, span, message, hint)...)
}

// argument checks an argument that is evaluated for each row.
func (c *binding) argument(x ast.Expr, class class) {
	checked := c.check(x)
	switch {
	case checked == nil:
		return
	case checked.Type.Leaf() == types.Bytes:
		c.report(fault.ExprType, x.Where(), c.f.name+" cannot aggregate "+checked.Type.String(),
			"convert BYTES to a STRING first, for example with hex_encode")
		return
	case !class.has(checked.Type):
		c.report(fault.ExprType, x.Where(), c.f.name+" needs "+class.String()+", not "+checked.Type.String(),
			"it is "+c.f.signature())
		return
	}
	c.addArgument(x, checked)
}

// addArgument appends a valid argument to c.args. Equal arguments are evaluated once.
func (c *binding) addArgument(x ast.Expr, checked *expr.Checked) {
	c.ref.Optional = c.ref.Optional || checked.Optional
	c.ref.Sensitive = c.ref.Sensitive || checked.Sensitive
	text := canonical(c.StoredForm(x))
	at, known := c.argumentIndex[text]
	if !known {
		at = len(c.set.args)
		c.argumentIndex[text] = at
		c.set.args = append(c.set.args, &argument{
			index: at, text: text, written: canonical(x), typ: checked.Type,
			program: expr.Compile(checked), function: c.f.name,
		})
	}
	c.args = append(c.args, c.set.args[at])
}

// check types an argument and returns nil if it is invalid.
func (c *binding) check(x ast.Expr) *expr.Checked {
	const hint = "to aggregate results, send them to a second window processor"
	nested := func(e *ast.Call) fault.Diagnostics {
		return problem(fault.ExprPlace, e.Where(), string(e.Name.Name)+" cannot be called in the argument of "+c.f.name+
			": aggregates do not nest", hint)
	}
	// Names such as sum are functions of lists here. They are reported below if they get a scalar.
	listCalls := map[fault.Span]*ast.Call{}
	opts := c.opts
	opts.Window = func(e *ast.Call, _ expr.Scope) (expr.Ref, fault.Diagnostics, bool) {
		switch name := string(e.Name.Name); {
		case name == "lookup_hash_map" || strings.HasPrefix(name, "window_") && expr.OnlyInWindows(name):
			return expr.Ref{}, problem(fault.ExprPlace, e.Where(), name+" cannot be called in the argument of "+c.f.name,
				"the arguments of an aggregate read only input fields"), true
		case expr.OnlyInWindows(name):
			return expr.Ref{}, nested(e), true
		case lookUp(name) != nil && len(e.Args) == 1:
			listCalls[e.Args[0].Where()] = e
		}
		return expr.Ref{}, nil, false
	}
	checked, faults := expr.Check(x, c.input, opts)
	for _, d := range faults {
		if d.Code == fault.ExprScope {
			d.Hint = "the arguments of an aggregate read only input fields"
		}
		if e := listCalls[d.Span]; e != nil && d.Code == fault.ExprType && !c.isComposite(e.Args[0], opts) {
			d = nested(e)[0]
		}
		c.faults = append(c.faults, d)
	}
	return checked
}

// isComposite reports whether x is valid and is no scalar.
func (c *binding) isComposite(x ast.Expr, opts expr.Options) bool {
	checked, _ := expr.Check(x, c.input, opts) // the caller has its faults
	return checked != nil && !checked.Type.IsScalar()
}

// parameter returns the name of parameter i, for messages.
func (c *binding) parameter(i int) string {
	return "`" + strings.Split(c.f.parameters, ", ")[i] + "` of " + c.f.name
}

// constant evaluates argument i, which must be a constant. It returns nil if that fails.
func (c *binding) constant(i int) (arrow.Array, types.Scalar) {
	x := c.call.Args[i]
	checked, faults := expr.Check(x, c.input, expr.Options{Constant: true, Place: c.parameter(i)})
	if c.faults = append(c.faults, faults...); checked == nil {
		return nil, types.Invalid
	}
	result := expr.Compile(checked).Eval(expr.ConstantEnv())
	if result.Array.IsNull(0) {
		c.report(fault.ExprConstant, x.Where(), c.parameter(i)+" has no value", "write a literal")
		return nil, types.Invalid
	}
	return result.Array, checked.Type.Scalar
}

// number returns constant argument i, which must lie in [low, high]. After an error it returns low.
func (c *binding) number(i int, low, high float64, integer bool) float64 {
	values, kind := c.constant(i)
	if values == nil {
		return low
	}
	code := fault.ExprType
	if kind.Integer() || kind.Float() && !integer {
		var value column
		value.load(kind, values)
		if v := value.number(0); low <= v && v <= high {
			return v
		}
		code = fault.ExprConstant
	}
	want := "a number"
	if integer {
		want = "an integer"
	}
	if high == math.MaxFloat64 {
		want += " of at least " + formatNumber(low)
	} else {
		want += " from " + formatNumber(low) + " to " + formatNumber(high)
	}
	c.report(code, c.call.Args[i].Where(), c.parameter(i)+" must be "+want, "it is "+c.f.signature())
	return low
}

func (c *binding) integer(i, low, high int) int {
	return int(c.number(i, float64(low), float64(high), true))
}

func (c *binding) percentile(i int) float64 {
	p := c.number(i, 0, 100, false)
	if 0 < p && p < 1 && c.opts.Warn != nil {
		c.opts.Warn(fault.At(fault.StageCheck, fault.ExprConstant, c.call.Args[i].Where(),
			c.parameter(i)+" is in percent, so this is close to the minimum", "for the median, write 50"))
	}
	return p
}

// duration returns constant argument i, a string such as '30s'.
func (c *binding) duration(i int) time.Duration {
	values, _ := c.constant(i)
	if values == nil {
		return 0
	}
	if text, ok := values.(*array.String); ok {
		token := lex.Next(text.Value(0), 0)
		if token.Kind == lex.Duration && token.Text == text.Value(0) && token.Value <= math.MaxInt64 {
			return time.Duration(token.Value)
		}
	}
	c.report(fault.ExprConstant, c.call.Args[i].Where(), c.parameter(i)+" must be a duration in quotes",
		"write '0s' or '30s', for example")
	return 0
}

func formatNumber(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
