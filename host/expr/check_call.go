// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/signature"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Function is one form of a builtin. Forms of one name differ in the number of arguments.
type Function struct {
	signature.Signature
	// Topic is its heading in the manual, Summary its sentence there, and Example a condition that is TRUE.
	Topic, Summary, Example string

	kernel kernel
}

// functions is the table as read; forms finds them by name or alias.
var functions, forms = readTable()

func readTable() (all []*Function, byName map[string][]*Function) {
	byName = map[string][]*Function{}
	for _, topic := range table {
		for _, r := range topic.rows {
			f := &Function{signature.MustParse(r.signature), topic.title, r.summary, r.example, r.kernel}
			all = append(all, f)
			for _, name := range append([]string{f.Name}, f.Aliases...) {
				byName[name] = append(byName[name], f)
			}
		}
	}
	return all, byName
}

// Functions lists the builtins in the order of the manual. They must not be changed.
func Functions() []*Function { return functions }

// Canonical gives the name a function is reported by, for an alias or the name itself, and whether it exists.
func Canonical(name string) (string, bool) {
	if f := forms[name]; f != nil {
		return f[0].Name, true
	}
	return name, false
}

// FunctionNames lists all names and aliases in order, for completion.
func FunctionNames() []string { return slices.Sorted(maps.Keys(forms)) }

func (c *checker) call(e *ast.Call) operand {
	args := c.exprs(e.Args)
	f := c.form(e)
	if f == nil {
		return bad(e.Where())
	}
	if f.Rule == signature.Volatile && c.opts.Constant {
		return c.report(e.Where(), fault.ExprPlace, f.Name+" cannot be called in "+c.place(), "only constants are allowed here")
	}
	if !c.all(args...) || !c.arguments(f, args) {
		return bad(e.Where())
	}
	typ := f.Result
	if typ.Scalar == types.Invalid {
		typ = args[0].typ
	}
	v := c.derived(typ, f.kernel(newSite(f.Name, typ, args)), args...)
	switch f.Rule {
	case signature.Optional, signature.Required:
		v.optional = f.Rule == signature.Optional
	case signature.OptionalIfAll:
		v.optional = !slices.ContainsFunc(args, func(a operand) bool { return !a.optional })
	case signature.NotSensitive:
		v.sensitive = false
	case signature.Volatile:
		v.constant, c.volatile = false, true
	}
	return v
}

func (c *checker) exprs(list []ast.Expr) []operand {
	out := make([]operand, len(list))
	for i, e := range list {
		out[i] = c.expr(e)
	}
	return out
}

// form finds the function of a call, or reports why there is none.
func (c *checker) form(e *ast.Call) *Function {
	name := string(e.Name.Name)
	candidates := forms[name]
	if candidates == nil {
		hint := ""
		if name == "cast" {
			hint = "a conversion is written `x AS F64`; TRY_CAST(x AS F64) gives null where it fails"
		} else if s := Suggest(name, FunctionNames()); s != "" {
			hint = "did you mean `" + s + "`?"
		}
		c.report(e.Name.Span, fault.ExprFunction, "there is no function `"+name+"`", hint)
		return nil
	}
	var texts []string
	for _, f := range candidates {
		if f.Takes(len(e.Args)) {
			return f
		}
		texts = append(texts, f.Text)
	}
	message := candidates[0].Name + " takes " + arity(candidates) + ", not " + strconv.Itoa(len(e.Args))
	c.report(e.Where(), fault.ExprArguments, message, "it is "+strings.Join(texts, " or "))
	return nil
}

func arity(forms []*Function) string {
	least, longest := len(forms[0].Parameters), forms[len(forms)-1]
	count := strconv.Itoa(least)
	switch {
	case longest.Variadic:
		count = "at least " + count
	case len(forms) > 1:
		return count + " to " + strconv.Itoa(len(longest.Parameters)) + " arguments"
	case least == 0:
		count = "no"
	}
	if least == 1 {
		return count + " argument"
	}
	return count + " arguments"
}

// arguments reports every argument of a wrong type.
func (c *checker) arguments(f *Function, args []operand) bool {
	before := len(c.faults)
	for i, a := range args {
		if p := f.At(i); !p.Has(a.typ) {
			hint := "this is `" + p.Name + "` of " + f.Text
			if text := types.Of(types.String); p.Has(text) && signature.IsTextList(a.typ) {
				hint += "; " + ConversionHint(a.typ, text)
			}
			c.report(a.span, fault.ExprType, f.Name+" needs "+p.Words+", not "+a.typ.String(), hint)
		} else if p.LikeFirst && p.Has(args[0].typ) {
			c.same(f.Name, a.span, args[0], a)
		}
	}
	return len(c.faults) == before
}
