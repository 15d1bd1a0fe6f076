// SPDX-License-Identifier: Apache-2.0

package aggregate

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/aggregate/sqlagg"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Limits of the constant arguments.
const (
	MaxBuckets  = 65536
	MinCapacity = 32
	MaxCapacity = 4096
)

// class is the set of types that an argument may have.
type class uint8

const (
	anyType class = iota
	boolean
	numeric
	ordered
)

func (c class) has(t types.Type) bool {
	switch c {
	case boolean:
		return t.Scalar == types.Bool
	case numeric:
		return t.Scalar.Numeric() || t.Scalar == types.Decimal
	case ordered:
		return t.IsScalar() && t.Scalar != types.Interval
	}
	return true
}

func (c class) String() string {
	return [...]string{"a value", "a BOOL", "a number", "a number, BOOL, STRING or DATETIME"}[c]
}

// function is an aggregate function.
type function struct {
	name       string
	parameters string
	// classes has the types of the leading parameters. The others are constants.
	classes []class
	// build checks the constants, sets the type in binding.ref, and returns the structure and the
	// function that reads it. The result is optional if an argument is, unless build changes that.
	build func(*binding) (*part, resultFunc)
}

func (f *function) arity() int { return strings.Count(f.parameters, ",") + 1 }

func (f *function) signature() string { return f.name + "(" + f.parameters + ")" }

var functions = []function{
	{"COUNT", "value", []class{anyType}, func(c *binding) (*part, resultFunc) {
		c.ref.Type, c.ref.Optional = types.Of(types.I64), false
		return &part{Structure: Structure{Kind: "counter"}}, countRows
	}},
	{"COUNT_IF", "condition", []class{boolean}, func(c *binding) (*part, resultFunc) {
		c.ref.Optional = false
		return c.truths(types.I64), countTrue
	}},
	{"BOOL_AND", "condition", []class{boolean}, func(c *binding) (*part, resultFunc) { return c.truths(types.Bool), allTrue }},
	{"BOOL_OR", "condition", []class{boolean}, func(c *binding) (*part, resultFunc) { return c.truths(types.Bool), anyTrue }},
	{"SUM", "value", []class{numeric}, func(c *binding) (*part, resultFunc) { return c.sum(false) }},
	{"AVG", "value", []class{numeric}, func(c *binding) (*part, resultFunc) { return c.sum(true) }},
	{"MIN", "value", []class{ordered}, func(c *binding) (*part, resultFunc) { return c.pick("extremes", true, false) }},
	{"MAX", "value", []class{ordered}, func(c *binding) (*part, resultFunc) { return c.pick("extremes", true, true) }},
	{"FIRST", "value", []class{anyType}, func(c *binding) (*part, resultFunc) { return c.pick("sequence", false, false) }},
	{"LAST", "value", []class{anyType}, func(c *binding) (*part, resultFunc) { return c.pick("sequence", false, true) }},
	{"ARG_MIN", "value, key", []class{anyType, ordered}, func(c *binding) (*part, resultFunc) {
		return c.pick("arg_extremes", true, false)
	}},
	{"ARG_MAX", "value, key", []class{anyType, ordered}, func(c *binding) (*part, resultFunc) {
		return c.pick("arg_extremes", true, true)
	}},
	{"VAR_POP", "value", []class{numeric}, func(c *binding) (*part, resultFunc) { return c.moments(0, false) }},
	{"VAR_SAMP", "value", []class{numeric}, func(c *binding) (*part, resultFunc) { return c.moments(1, false) }},
	{"STDDEV_POP", "value", []class{numeric}, func(c *binding) (*part, resultFunc) { return c.moments(0, true) }},
	{"STDDEV_SAMP", "value", []class{numeric}, func(c *binding) (*part, resultFunc) { return c.moments(1, true) }},
	{"COVAR_POP", "a, b", []class{numeric, numeric}, func(c *binding) (*part, resultFunc) {
		return c.coMoments(false), spread(products, 0, false)
	}},
	{"COVAR_SAMP", "a, b", []class{numeric, numeric}, func(c *binding) (*part, resultFunc) {
		return c.coMoments(true), spread(products, 1, false)
	}},
	{"CORR", "a, b", []class{numeric, numeric}, func(c *binding) (*part, resultFunc) { return c.coMoments(true), correlation }},
	{"PERCENTILE_LINEAR_HISTOGRAM", "value, p, buckets, min, max, delay", []class{numeric}, (*binding).histogram},
	{"APPROX_COUNT_DISTINCT", "value, precision", []class{ordered}, (*binding).distinct},
	{"APPROX_QUANTILE", "value, p, capacity", []class{numeric}, (*binding).quantile},
	{"APPROX_TOP_K", "value, k, capacity", []class{ordered}, (*binding).topK},
}

func lookUp(name string) *function {
	for i := range functions {
		if strings.EqualFold(functions[i].name, name) {
			return &functions[i]
		}
	}
	return nil
}

func (c *binding) truths(result types.Scalar) *part {
	c.ref.Type = types.Of(result)
	return &part{Structure: Structure{Kind: "truth_counter"}, fixed: truths{}}
}

// sum serves AVG too: dividing an exact or compensated sum is more accurate than a running mean.
func (c *binding) sum(mean bool) (*part, resultFunc) {
	kind := c.args[0].typ.Scalar
	var s interface {
		fixed
		sum(dst, slot []byte) ([]byte, outcome)
		mean(dst, slot []byte) ([]byte, outcome)
	} = intSum{kind}
	if kind.Float() {
		s = floatSum{kind}
	} else if kind == types.Decimal {
		s = decimalSum{int(c.args[0].typ.Scale)}
	}
	p := &part{Structure: Structure{Kind: "sum"}, fixed: s, finite: true}
	if mean {
		c.ref.Type = types.Of(types.F64)
		return p, s.mean
	}
	c.ref.Type = c.args[0].typ
	if kind == types.Decimal {
		c.ref.Type.Precision = decimal.MaxPrecision
	}
	return p, s.sum
}

func (c *binding) pick(kind string, keyed, greatest bool) (*part, resultFunc) {
	c.ref.Type = c.args[0].typ
	p, o := &part{Structure: Structure{Kind: kind}, name: " " + c.f.name}, order{keyed, greatest}
	self := keyed && c.args[0] == c.args[len(c.args)-1]
	if self && c.ref.Type.Scalar == types.Decimal {
		extreme := decimalExtreme{greatest}
		p.fixed = extreme
		return p, extreme.value
	}
	for _, a := range c.args {
		if a.typ.Has(types.String, types.Decimal, types.Interval) || a.typ.IsNested() {
			wide := widePick{o, self}
			p.grows = wide
			return p, wide.value
		}
	}
	narrow := pick{o, c.ref.Type.Scalar}
	p.fixed = narrow
	return p, narrow.value
}

func (c *binding) moments(freedom uint64, root bool) (*part, resultFunc) {
	c.ref.Type, c.ref.Optional = types.Of(types.F64), c.ref.Optional || freedom > 0
	return &part{Structure: Structure{Kind: "moments"}, fixed: moments{}, finite: true}, spread(squaresX, freedom, root)
}

func (c *binding) coMoments(optional bool) *part {
	c.ref.Type, c.ref.Optional = types.Of(types.F64), c.ref.Optional || optional
	return &part{Structure: Structure{Kind: "co_moments"}, fixed: coMoments{}, finite: true}
}

func (c *binding) histogram() (*part, resultFunc) {
	c.ref.Type = types.Of(types.F64)
	p := c.percentile(1)
	h := histogram{c.integer(2, 1, MaxBuckets), c.number(3, 0, math.MaxFloat64, false), c.number(4, 0, math.MaxFloat64, false)}
	if len(c.faults) == 0 && h.low >= h.high {
		c.report(fault.ExprConstant, c.call.Args[4].Where(), c.parameter(4)+" must be greater than `min`",
			"it is "+c.f.signature())
	}
	delay := c.duration(5)
	s := Structure{Kind: "linear_histogram", Delay: delay, Settings: []string{
		"buckets=" + strconv.Itoa(h.buckets), "min=" + formatNumber(h.low), "max=" + formatNumber(h.high),
		"delay=" + delay.String(),
	}}
	return &part{Structure: s, fixed: h, finite: true}, h.percentile(p)
}

// sketchOverhead is what a sketch reserves beyond its registers or items.
const sketchOverhead = 128

func sketchPart(kind, setting string, value, reserved int, s sketch) *part {
	_, unbounded := s.summary.(frequent)
	return &part{grows: s, finite: true, bounded: !unbounded, Structure: Structure{
		Kind: kind, Settings: []string{setting + "=" + strconv.Itoa(value)}, Reserved: reserved + sketchOverhead,
	}}
}

func (c *binding) distinct() (*part, resultFunc) {
	c.ref.Type, c.ref.Optional = types.Of(types.I64), false
	precision := c.integer(1, 4, 16)
	d, registers := distinct{uint8(precision)}, 1<<precision
	return sketchPart("hll", "precision", precision, registers, sketch{d, max(12, registers/64)}), d.estimate
}

func (c *binding) quantile() (*part, resultFunc) {
	c.ref.Type = types.Of(types.F64)
	p, d := c.percentile(1), digest{c.integer(2, MinCapacity, MaxCapacity)}
	return sketchPart("quantile_sketch", "capacity", d.capacity, 32*d.capacity, sketch{d, d.capacity + 1}), d.quantile(p)
}

func (c *binding) topK() (*part, resultFunc) {
	c.ref.Type, c.ref.Optional = types.VecOf(c.args[0].typ), false
	f, most := frequent{c.args[0].typ.Scalar, c.integer(2, MinCapacity, MaxCapacity)}, MaxCapacity
	if len(c.faults) == 0 {
		most = f.capacity
	}
	k := c.integer(1, 1, most)
	return sketchPart("frequent_items", "capacity", f.capacity, 160*f.capacity, sketch{f, f.capacity}), f.top(k)
}

// Stored returns a sorted list that names the structures of the aggregate calls in exprs. Unlike
// Set.Signature it needs no schema, so it can tell beforehand whether an ALTER discards state.
func Stored(exprs []ast.Expr) []string {
	var names []string
	visit := func(x ast.Expr) bool {
		e, ok := x.(*ast.Call)
		if !ok {
			return true
		}
		if sqlagg.IsCall(e) {
			names = append(names, canonical(e))
			return false
		}
		f := lookUp(string(e.Name.Name))
		if f == nil || len(e.Args) < len(f.classes) || readsResult(e.Args[0]) {
			return true
		}
		name, settings := f.name, e.Args[len(f.classes):]
		switch name {
		case "COUNT":
			return false // every state counts its rows
		case "BOOL_AND", "BOOL_OR":
			name = "COUNT_IF"
		case "AVG":
			name = "SUM"
		case "VAR_SAMP", "STDDEV_POP", "STDDEV_SAMP":
			name = "VAR_POP"
		case "COVAR_SAMP", "CORR":
			name = "COVAR_POP"
		case "PERCENTILE_LINEAR_HISTOGRAM", "APPROX_QUANTILE", "APPROX_TOP_K":
			settings = settings[min(1, len(settings)):] // p and k only select a result
		}
		for _, arg := range slices.Concat(e.Args[:len(f.classes)], settings) {
			name += ", " + canonical(arg)
		}
		names = append(names, name)
		return false
	}
	for _, x := range exprs {
		ast.Walk(x, visit)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// readsResult reports whether x can only be the argument of a function of lists.
func readsResult(x ast.Expr) bool {
	switch x := x.(type) {
	case *ast.Call:
		return x.Name.Name == "approx_top_k"
	case *ast.Path:
		return x.Scope != ast.ScopeBare && x.Scope != ast.ScopeInput
	}
	return false
}

// canonical returns the text of an argument, which is the same for f and input.f.
func canonical(x ast.Expr) string {
	if p, ok := x.(*ast.Path); ok {
		x = &ast.Path{Scope: ast.ScopeInput, Field: p.Field}
	}
	return print.Expr(x)
}
