// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// A function is a row of the function table: one overload of an SQL function.
type function struct {
	// signature has the form `name|alias(a TYPE, [b TYPE], c TYPE...)`. Brackets mark an optional parameter,
	// and dots one that repeats. TYPE is a key of parameterClasses, or a scalar type to which the argument
	// is converted.
	signature string
	build     buildFunc
	// summary is a sentence for the manual, and example an SQL condition that is TRUE.
	summary, example string
}

// A buildFunc returns a call, given arguments that match its signature. It may modify the slice.
type buildFunc = func(b *Builder, args []*plan.Expr) *plan.Expr

// kernel builds a call of a function of package expr that ordinary data cannot make fail.
func kernel(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.SafeCall(name, args...) }
}

// fallible is kernel for a function that can fail.
func fallible(name string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.Call(name, args...) }
}

// asOperator builds a function that is another spelling of an operator.
func asOperator(op string) buildFunc {
	return func(b *Builder, args []*plan.Expr) *plan.Expr { return b.Operator(op, args...) }
}

// parameterClasses has the parameters that take several types, without a conversion. All but LAMBDA also
// take the literal NULL.
var parameterClasses = map[string]func(*plan.Expr) bool{
	"ANY":      func(*plan.Expr) bool { return true },
	"NUMBER":   isNumber,
	"INTEGER":  func(x *plan.Expr) bool { return x.Type.Scalar.Integer() },
	"DECIMAL":  func(x *plan.Expr) bool { return x.Is(types.Decimal) },
	"BINARY":   func(x *plan.Expr) bool { return x.Is(types.String) || x.Is(types.Bytes) },
	"LIST":     func(x *plan.Expr) bool { return x.Type.IsList() },
	"STRUCT":   func(x *plan.Expr) bool { return x.Is(types.Struct) },
	"MAP":      func(x *plan.Expr) bool { return x.Is(types.Map) },
	"JSON":     func(x *plan.Expr) bool { return x.Is(types.String) && x.Type.Logical == plan.JSON },
	"TEMPORAL": func(x *plan.Expr) bool { return isTemporal(x) || isStringLiteral(x) },
	"LAMBDA":   func(x *plan.Expr) bool { return x.Op == plan.OpLambda },
}

// An Overload describes one form of a function.
type Overload struct {
	// Names has the name and then its aliases.
	Names      []string
	Parameters []Parameter
	// Variadic means that the last parameter repeats.
	Variadic bool
	// Signature is the first name with the parameters. Topic, Summary and Example are its entry in the manual.
	Signature, Topic, Summary, Example string

	build buildFunc
}

// A Parameter is a place in a call.
type Parameter struct {
	// Type is the SQL name of a type, or a class such as NUMBER.
	Name, Type string
	Optional   bool

	// exact is zero for a class.
	exact types.Type
}

// The files of this package fill the table during initialization, one topic each.
var (
	overloads       []*Overload
	overloadsByName = map[string][]*Overload{}
)

// Overloads returns the table of scalar functions. It must not be modified.
func Overloads() []*Overload { return overloads }

// register adds rows to the table, under a heading of the manual. It panics if a signature is malformed.
func register(topic string, rows []function) {
	for _, row := range rows {
		names, list, _ := strings.Cut(row.signature, "(")
		o := &Overload{
			Names: strings.Split(names, "|"), Topic: topic, Summary: row.summary, Example: row.example, build: row.build,
		}
		o.Signature = o.Names[0] + "(" + list
		list, o.Variadic = strings.CutSuffix(strings.TrimSuffix(list, ")"), "...")
		for text := range strings.SplitSeq(list, ", ") {
			if text != "" {
				o.Parameters = append(o.Parameters, parseParameter(text))
			}
		}
		overloads = append(overloads, o)
		for _, name := range o.Names {
			overloadsByName[name] = append(overloadsByName[name], o)
		}
	}
}

func parseParameter(text string) Parameter {
	p := Parameter{Optional: text[0] == '['}
	p.Name, p.Type, _ = strings.Cut(strings.Trim(text, "[]"), " ")
	if parameterClasses[p.Type] != nil {
		return p
	}
	for _, s := range types.All {
		if cmp.Or(sqlTerms[s.String()], s.String()) == p.Type {
			p.exact = types.Of(s)
			return p
		}
	}
	panic("scalar: the parameter `" + text + "` has an unknown type")
}

// takes reports whether a call may have n arguments.
func (o *Overload) takes(n int) bool {
	if n < len(o.Parameters) {
		return o.Parameters[n].Optional
	}
	return n == len(o.Parameters) || o.Variadic
}

// parameter returns the parameter for argument i.
func (o *Overload) parameter(i int) Parameter { return o.Parameters[min(i, len(o.Parameters)-1)] }

// FunctionNames returns the sorted names of the built-in functions and aggregates, including those of NSPL.
func FunctionNames() []string {
	names := slices.AppendSeq(expr.FunctionNames(), maps.Keys(overloadsByName))
	names = slices.AppendSeq(names, maps.Keys(windowFunctions))
	names = slices.Concat(names, AggregateNames(), []string{"unnest"})
	slices.Sort(names)
	return slices.Compact(names)
}

// TakesUnit reports whether the first argument of a function is a unit of time, as in
// TIMESTAMPDIFF(HOUR, a, b).
func TakesUnit(name string) bool {
	return slices.ContainsFunc(overloadsByName[name], func(o *Overload) bool {
		return len(o.Parameters) > 0 && (o.Parameters[0].Name == "unit" || o.Parameters[0].Name == "part")
	})
}
