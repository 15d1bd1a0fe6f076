// SPDX-License-Identifier: Apache-2.0

package scalar

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/plan"
)

// Function applies a scalar function of SQL, of NSPL or of the user, in that order of preference.
func (b *Builder) Function(name string, args ...*plan.Expr) *plan.Expr {
	return b.callAs(cmp.Or(b.function, name), name, args)
}

// callAs is Function, with the name by which messages refer to the call.
func (b *Builder) callAs(written, name string, args []*plan.Expr) *plan.Expr {
	outer := b.function
	b.function = written
	defer func() { b.function = outer }()

	b.rejectUnitAfterTime(name, args)
	args = slices.Clone(args)
	if name == "date_bin" && len(args) == 3 && !isNumber(args[1]) {
		// This is PostgreSQL's form; NSPL's has four arguments. An origin in text would name a time zone.
		name = "time_bucket"
		args[2] = b.Coerce(args[2], datetimeType)
	}
	if o := b.chooseOverload(name, args); o != nil {
		for i, arg := range args {
			if p := o.parameter(i); p.exact.IsScalar() {
				args[i] = b.Coerce(arg, p.exact)
			} else if t, ok := classTypes[p.Type]; ok && isUntypedParameter(arg) {
				args[i] = b.InferExactly(arg, plan.Type{Type: t})
			} else if p.Type == "INTEGER" && isStringLiteral(arg) {
				args[i] = b.Coerce(arg, integerType)
			} else if p.Type == "INTEGER" && isWideInteger(arg) {
				args[i] = b.Cast(arg, plan.TypeOf(types.U64))
			}
		}
		return b.Fold(o.build(b, args))
	}
	if e := b.nsplFunction(name, slices.Clone(args)); e != nil {
		return b.Fold(e)
	}
	if def := b.findUserFunction(name); def != nil {
		return b.userFunction(def, args)
	}
	b.rejectCall(name, args)
	return nil
}

// The costs of passing an argument to a parameter.
const (
	costExact = iota
	costClass
	costWidening
	costConversion
	costAny
	costParsing
	costImpossible = 1 << 30
)

// chooseOverload returns the first of the overloads with the cheapest conversions, or nil if none matches.
func (b *Builder) chooseOverload(name string, args []*plan.Expr) (best *Overload) {
	least := costImpossible
	for _, o := range overloadsByName[name] {
		if !o.takes(len(args)) {
			continue
		}
		cost := 0
		for i, arg := range args {
			cost += b.argumentCost(arg, o.parameter(i))
		}
		if cost < least {
			best, least = o, cost
		}
	}
	return best
}

func (b *Builder) argumentCost(x *plan.Expr, p Parameter) int {
	switch class := parameterClasses[p.Type]; {
	case (x.Op == plan.OpLambda) != (p.Type == "LAMBDA"):
		return costImpossible
	case p.Type == "ANY":
		return costAny
	case b.fallback(x).IsList() && p.Type == "LIST": // len($1) counts elements, not the characters of JSON
		return costExact - 1
	case isUntypedParameter(x) && (p.exact.Equal(stringType) || p.Type == "BINARY"):
		return costExact
	case isUntypedParameter(x) && (p.exact.Equal(doubleType) || p.Type == "NUMBER"):
		return costClass
	case isUntypedParameter(x):
		return costConversion
	case class != nil && class(x):
		return costClass
	case class != nil && isNull(x), p.Type == "INTEGER" && (isStringLiteral(x) || isWideInteger(x)):
		return costParsing
	case class != nil, !b.coerces(x, p.exact):
		return costImpossible
	case x.Type.Equal(p.exact) && x.Type.Logical != plan.JSON:
		return costExact
	case isStringLiteral(x):
		return costParsing
	case p.exact.Scalar.Integer(), p.exact.Equal(stringType):
		return costWidening
	}
	return costConversion
}

// nsplFunction calls a function of NSPL, with the arguments converted as its signature requires. It returns
// nil if there is none, or if the arguments do not match and SQL has a function of that name.
func (b *Builder) nsplFunction(name string, args []*plan.Expr) *plan.Expr {
	canonical, exists := expr.Canonical(name)
	if !exists {
		return nil
	}
	for _, f := range expr.Functions() {
		if f.Name == canonical && f.Takes(len(args)) {
			args = b.nsplArguments(f, args)
			break
		}
	}
	e := &plan.Expr{Op: plan.OpCall, Text: canonical, Args: args, Fallible: true}
	if _, errs := b.check(e.MapArgs(standIn)); len(errs) > 0 && overloadsByName[name] != nil {
		return nil
	}
	e = b.typed(e)
	if i := slices.IndexFunc(args, hasDate); i >= 0 && e.Is(types.Datetime) {
		return derivedTime(e, args[i])
	}
	return e
}

func (b *Builder) nsplArguments(f *expr.Function, args []*plan.Expr) []*plan.Expr {
	if len(args) > 1 && f.At(1).LikeFirst {
		args = b.Unify(args...)
	}
	if f.Name == "key_bucket" && hasDate(args[0]) { // the bucket must be the one that NSPL computes
		args[0] = b.Coerce(args[0], datetimeType)
	}
	for i, arg := range args {
		for _, t := range []types.Type{stringType, datetimeType, doubleType, integerType, blobType} {
			if f.At(i).Has(t) {
				args[i] = b.InferExactly(args[i], plan.Type{Type: t})
			}
			keepsDecimal := arg.Is(types.Decimal) && f.Result.Scalar == types.Invalid
			if !f.At(i).Has(args[i].Type.Type) && f.At(i).Has(t) && b.coerces(arg, t) && !keepsDecimal {
				args[i] = b.Coerce(arg, t)
			}
		}
	}
	return args
}

// rejectCall reports why no function matches a call.
func (b *Builder) rejectCall(name string, args []*plan.Expr) {
	candidates := overloadsByName[name]
	if alternative, omitted := Omitted(name); omitted && len(candidates) == 0 {
		b.Fail(fault.SQLUnsupported, b.function+" is not supported", alternative)
	}
	if len(candidates) == 0 {
		b.FailName(fault.UnknownFunction, "there is no function `"+name+"`",
			cmp.Or(suggestion(name, FunctionNames()), "the manual's page on SQL functions lists them"))
	}
	problem := fmt.Sprintf("%d arguments", len(args))
	if len(args) == 1 {
		problem = "1 argument"
	}
	var signatures []string
	for _, o := range candidates {
		signatures = append(signatures, strings.TrimPrefix(o.Signature, o.Names[0]))
		if o.takes(len(args)) {
			problem = typeList(args)
		}
	}
	b.Fail(fault.SQLType, b.function+" cannot be called with "+problem,
		"it takes "+strings.Join(signatures, " or ")+"; "+castHint)
}

// typeList returns the types of some values, for a message.
func typeList(values []*plan.Expr) string {
	var names []string
	for _, x := range values {
		names = append(names, TypeName(x.Type))
	}
	return "(" + strings.Join(names, ", ") + ")"
}
