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

// Function is one form of a builtin. Forms of one name differ in the number of arguments,
// or in the type of the first; a form for lists comes last.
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

func (c *checker) call(e *ast.Call, want types.Type) operand {
	if name, ok := e.UDF(); ok {
		return c.udfCall(e, name)
	}
	switch {
	case sqlChecks[string(e.Name.Name)] != nil:
		return sqlChecks[string(e.Name.Name)](c, e)
	case e.IsJSON():
		return c.json(e)
	case e.Name.Name == "lookup_hash_map":
		return c.lookup(e)
	}
	args := c.exprs(e.Args)
	f := c.form(e, args)
	if f == nil {
		return bad(e.Where())
	}
	if f.Rule == signature.Volatile && c.opts.Constant {
		return c.report(e.Where(), fault.ExprPlace, f.Name+" cannot be called in "+c.place(), "only constants are allowed here")
	}
	switch {
	case f.Name == "array":
		return c.list(e.Where(), types.Array, args, want)
	case f.Name == "list_of":
		return c.nullableList(e.Where(), args, want)
	case f.Name == "vec":
		return c.list(e.Where(), types.Vec, args, want)
	case len(args) > 1 && f.At(1).LikeFirst:
		c.unifyAll(args, types.Type{})
	default:
		c.promoteItems(f, args)
	}
	if !c.all(args...) {
		return bad(e.Where())
	}
	if v, ok := c.compositeCall(f, args); ok {
		return v
	}
	if v, ok := c.decimalCall(f, args); ok {
		return v
	}
	if !c.arguments(f, args) {
		return bad(e.Where())
	}
	typ := resultOf(f, args)
	options, values, ok := c.literalOptions(f, e, args)
	if !ok || !c.listFits(e.Where(), typ) || f.Name == "ip_in_network" && !c.validNetwork(args[1]) {
		return bad(e.Where())
	}
	if f.Name == "read_header" || f.Name == "read_headers" {
		if args = append(args, c.headers(e)); args[1].bad {
			return bad(e.Where())
		}
		c.warnOfHeaderName(args[0])
		values = args
	}
	at := newSite(f.Name, typ, values)
	at.literals = options
	v := c.derived(typ, f.kernel(at), args...)
	c.warnOfPattern(v.node, args)
	return c.applyRule(f.Rule, v, args)
}

// applyRule adjusts v, the result of a call, for the rule of the function's signature.
func (c *checker) applyRule(rule signature.Rule, v operand, args []operand) operand {
	switch rule {
	case signature.Optional, signature.Required:
		v.optional = rule == signature.Optional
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

// foreignFunctions maps names from SQL dialects to the function that does the same job.
var foreignFunctions = map[string]string{
	"strptime": "parse_datetime", "to_timestamp": "parse_datetime", "parse_timestamp": "parse_datetime",
	"strftime": "format_datetime", "date_format": "format_datetime", "to_char": "format_datetime",
	"year": "date_part", "month": "date_part", "day": "date_part", "hour": "date_part", "extract": "date_part",
	"from_unixtime": "from_unix", "unix_timestamp": "to_unix", "time_bucket": "date_bin", "date_sub": "date_add",
	"ifnull": "coalesce", "nvl": "coalesce",
	"cardinality": "count", "array_length": "count", "element_at": "nth", "avg": "mean",
	"to_base64": "base64_encode", "from_base64": "base64_decode", "unhex": "hex_decode",
	"inet_aton": "ip_from_string", "inet_ntoa": "ip_to_string", "parse_url": "url_host",
}

// form finds the function of a call, or reports why there is none.
func (c *checker) form(e *ast.Call, args []operand) *Function {
	name := string(e.Name.Name)
	candidates := forms[name]
	if candidates == nil {
		hint := ""
		if ours, ok := foreignFunctions[name]; ok {
			hint = "use " + forms[ours][0].Text
		} else if s, ok := c.scope.(UDFScope); ok && s.UDF(e.Name.Name) != nil {
			hint = "a user-defined function is called as " + ast.UDFPrefix + name + "(..)"
		} else if s := Suggest(name, FunctionNames()); s != "" {
			hint = "did you mean `" + s + "`?"
		}
		c.report(e.Name.Span, fault.ExprFunction, "there is no function `"+name+"`", hint)
		return nil
	}
	var texts []string
	var chosen *Function
	for _, f := range candidates {
		if f.Takes(len(args)) && (chosen == nil || f.At(0).Has(args[0].typ) || args[0].typ.IsList()) {
			chosen = f
		}
		texts = append(texts, f.Text)
	}
	if chosen != nil {
		return chosen
	}
	if scalar, ok := map[string]string{"min": "least", "max": "greatest"}[name]; ok {
		texts = append(texts, forms[scalar][0].Text)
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
	case len(longest.Parameters) > least:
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
			if p.Has(stringType) && (signature.IsTextList(a.typ) || a.typ.Scalar == types.Bytes) {
				hint += "; " + ConversionHint(a.typ, stringType)
			} else if binary := types.Of(types.Bytes); p.Has(binary) && a.typ.Scalar == types.String {
				hint += "; " + ConversionHint(a.typ, binary)
			}
			c.report(a.span, fault.ExprType, f.Name+" needs "+p.Words+", not "+a.typ.String(), hint)
		} else if p.LikeFirst && p.Has(args[0].typ) {
			c.same(f.Name, a.span, args[0], a)
		} else if (p.Item || p.SameItems) && f.At(0).Has(args[0].typ) {
			c.sameItems(f, p, args[0], a)
		}
	}
	return len(c.faults) == before
}
