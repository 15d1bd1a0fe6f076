// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr/signature"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// SQLPrefix begins the names of the functions that exist only for compiled SQL. They are left out of
// Functions and FunctionNames. Stored plans call them, so a released one must keep its name and meaning.
const SQLPrefix = "sql_"

// An sqlKernel is one form of such a function. Nothing converts its arguments, and its result may be NaN
// or infinite.
type sqlKernel struct {
	signature string
	kernel    kernel
}

// The files sql_*.go fill these tables during initialization, one topic each.
var (
	sqlChecks = map[string]func(*checker, *ast.Call) operand{}
	sqlForms  = map[string][]*Function{}
)

// registerSQL adds kernels. A call gets the first form of its name that takes the types of its arguments.
func registerSQL(kernels []sqlKernel) {
	for _, k := range kernels {
		f := &Function{Signature: signature.MustParse(k.signature), kernel: k.kernel}
		if sqlForms[f.Name] == nil {
			registerSQLCheck(f.Name, (*checker).sqlCall)
		}
		sqlForms[f.Name] = append(sqlForms[f.Name], f)
	}
}

// registerSQLCheck adds a function whose types no signature expresses. check must validate the whole call,
// because users can write it too.
func registerSQLCheck(name string, check func(*checker, *ast.Call) operand) {
	if sqlChecks[name] != nil {
		panic("expr: " + name + " is registered twice")
	}
	sqlChecks[name] = check
}

// sqlCall checks a call of a kernel from registerSQL.
func (c *checker) sqlCall(e *ast.Call) operand {
	args := c.exprs(e.Args)
	if !c.all(args...) {
		return bad(e.Where())
	}
	for i := range args {
		restoreDates(&args[i], types.Of(types.Date))
	}
	candidates := sqlForms[string(e.Name.Name)]
	i := slices.IndexFunc(candidates, func(f *Function) bool { return f.accepts(args) })
	if i < 0 {
		return c.wrongSQLCall(e)
	}
	f := candidates[i]
	if f.Rule == signature.Volatile && c.opts.Constant {
		return c.report(e.Where(), fault.ExprPlace, f.Name+" cannot be called in "+c.place(), "")
	}
	options, values, ok := c.literalOptions(f, e, args)
	if !ok {
		return bad(e.Where())
	}
	at := newSQLSite(e, resultOf(f, args), values)
	at.literals = options
	return c.applyRule(f.Rule, c.derived(at.result, f.kernel(at), args...), args)
}

// accepts reports whether the arguments have the number and the types that f declares.
func (f *Function) accepts(args []operand) bool {
	if !f.Takes(len(args)) {
		return false
	}
	for i, a := range args {
		p, first := f.At(i), args[0].typ
		switch {
		case !p.Has(a.typ),
			p.LikeFirst && !a.typ.Equal(first),
			p.Item && !a.typ.Equal(first.Item()),
			p.SameItems && !a.typ.Item().Equal(first.Item()):
			return false
		}
	}
	return true
}

// newSQLSite is newSite for a kernel of compiled SQL. Failures name it without its prefix.
func newSQLSite(e *ast.Call, result types.Type, args []operand) site {
	s := newSite(strings.TrimPrefix(string(e.Name.Name), SQLPrefix), result, args)
	s.sql = true
	return s
}

// wrongSQLCall reports a call with arguments that its kernel does not take.
func (c *checker) wrongSQLCall(e *ast.Call) operand {
	return c.report(e.Where(), fault.ExprArguments, string(e.Name.Name)+" does not take these arguments",
		"check their number and their types")
}
