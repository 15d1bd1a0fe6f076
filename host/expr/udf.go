// SPDX-License-Identifier: Apache-2.0

package expr

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// UDF is a user-defined function. It is immutable once an expression that calls it has been checked.
type UDF struct {
	Name ident.Name
	// Signature describes the function in messages.
	Signature string
	Args      *types.Schema
	Result    types.Type
	// Optional and Volatile are as declared.
	Optional, Volatile bool
	// Body is the expression that each call inlines. It is nil for a WASM function.
	Body ast.Expr
	// Guest runs a WASM function. It is nil if programs are only checked.
	Guest Guest
	// Guests reports whether the function is a WASM function or calls one.
	Guests bool
}

// UDFs returns a function of the domain, or nil if there is none.
type UDFs func(ident.Name) *UDF

// UDFScope is a Scope in which user-defined functions can be called.
type UDFScope interface {
	// UDF returns a function of the domain, or nil if there is none.
	UDF(name ident.Name) *UDF
}

// UDF implements UDFScope.
func (all UDFs) UDF(name ident.Name) *UDF {
	if all == nil {
		return nil
	}
	return all(name)
}

// Resolve implements Scope for expressions that read no fields.
func (UDFs) Resolve(p *ast.Path) (Ref, *fault.Diagnostic) {
	d := fault.At(fault.StageResolve, fault.ExprScope, p.Where(), "there are no fields here", "use literals")
	return Ref{}, &d
}

// bodyScope is the scope of a function's body, in which a bare name is an argument.
type bodyScope struct {
	UDFs
	udf  *UDF
	args []operand
}

func (s *bodyScope) argument(c *checker, p *ast.Path) operand {
	i, ok := s.udf.Args.Index(p.Field.Name)
	switch {
	case p.Scope != ast.ScopeBare:
		return c.report(p.Where(), fault.ExprScope, "`"+string(p.Scope)+"` is not available in the body of a UDF",
			"pass the value as an argument, and read it by its bare name")
	case !ok:
		return c.report(p.Where(), fault.ExprField, "UDF "+string(s.udf.Name)+" has no argument `"+string(p.Field.Name)+"`",
			FieldHint(p.Field.Name, s.udf.Args))
	}
	return s.args[i]
}

const inBody = "the body of a UDF"

// CheckUDF validates the body of f against its declaration. It uses only the signatures of the
// functions that the body calls, so it takes time in proportion to the body alone.
func CheckUDF(f *UDF, others UDFs, warn func(fault.Diagnostic)) fault.Diagnostics {
	scope := &bodyScope{UDFs: others, udf: f}
	for i, arg := range f.Args.Fields() {
		scope.args = append(scope.args, operand{node: &parameter{slot: i}, typ: arg.Type, optional: arg.Optional})
	}
	c := &checker{scope: scope, opts: Options{Place: inBody, Want: f.Result, Warn: warn}, root: f.Body, signaturesOnly: true}
	ast.Walk(f.Body, func(x ast.Expr) bool {
		if call, ok := x.(*ast.Call); ok {
			c.allowedInBody(f, others, call)
		}
		return true
	})
	switch v := c.body(f); {
	case v.bad:
	case !v.typ.Equal(f.Result):
		c.report(v.span, fault.ExprType, "the body is "+v.typ.String()+", but the function RETURNS "+f.Result.String(),
			ConversionHint(v.typ, f.Result))
	case v.optional && !f.Optional:
		c.report(v.span, fault.ExprType, "the body may be null, but the result is not OPTIONAL",
			"write RETURNS "+f.Result.String()+" OPTIONAL, or give a default with coalesce(x, ...)")
	}
	return c.faults
}

func (c *checker) allowedInBody(f *UDF, others UDFs, call *ast.Call) {
	name, _ := Canonical(string(call.Name.Name))
	switch {
	case name == "leak_sensitive":
		c.report(call.Where(), fault.ExprPlace, "leak_sensitive cannot be called in "+inBody,
			"apply it to the result where the function is called")
	case !f.Volatile && others.IsVolatile(call):
		c.report(call.Where(), fault.ExprPlace, name+" is volatile, but UDF "+string(f.Name)+" is not",
			"write VOLATILE after the result type, or pass the value as an argument")
	}
}

// IsVolatile reports whether a call can return different values for the same arguments.
func (all UDFs) IsVolatile(call *ast.Call) bool {
	if name, ok := call.UDF(); ok {
		f := all.UDF(name.Name)
		return f != nil && f.Volatile
	}
	return IsVolatile(string(call.Name.Name))
}

// body checks the body of f, which is c.root.
func (c *checker) body(f *UDF) operand {
	v := c.expr(f.Body)
	c.assign(&v, f.Result)
	if !c.typed(v) {
		return bad(v.span)
	}
	return v
}

// udfCall checks udf::name(arguments).
func (c *checker) udfCall(e *ast.Call, name ast.Ident) operand {
	var f *UDF
	scope, ok := c.scope.(UDFScope)
	if ok {
		f = scope.UDF(name.Name)
	}
	switch {
	case f == nil:
		return c.report(name.Span, fault.ExprFunction, "there is no UDF "+string(name.Name),
			"LIST UDFS shows the functions of the domain")
	case len(e.Args) != f.Args.Len():
		message := fmt.Sprintf("%s takes %d argument", e.Name.Name, f.Args.Len())
		if f.Args.Len() > 1 {
			message += "s"
		}
		return c.report(e.Where(), fault.ExprArguments, fmt.Sprintf("%s, not %d", message, len(e.Args)), "it is "+f.Signature)
	case c.opts.Constant && (f.Volatile || f.Guests):
		return c.report(e.Where(), fault.ExprPlace, string(e.Name.Name)+" cannot be called in "+c.place(),
			"only constants and expression functions that are not VOLATILE are allowed here")
	}

	// The slots are reserved first, so that calls inside the arguments use later ones.
	first := c.slots
	c.slots += len(e.Args)
	defer func() { c.slots = first }()
	args, sizes := c.udfArguments(f, e)
	v := c.derived(f.Result, nil, args...)
	if v.bad {
		return bad(e.Where())
	}
	var required []int
	for i, arg := range args {
		if arg.optional && !f.Args.Field(i).Optional {
			required = append(required, i)
		}
	}
	v.optional, v.constant = f.Optional || len(required) > 0, false
	c.volatile = c.volatile || f.Volatile
	if f.Body == nil || c.signaturesOnly {
		v.node = newGuestCall(f, args, v.sensitive)
		return v
	}
	inlined := c.inline(e, &bodyScope{UDFs: scope.UDF, udf: f}, args, sizes, first, required)
	v.node, v.constant, v.bad = inlined.node, inlined.constant, inlined.bad
	return v
}

// udfArguments checks the arguments of a call, and returns them with their sizes for Growth.
func (c *checker) udfArguments(f *UDF, e *ast.Call) (args []operand, sizes []float64) {
	for i, x := range e.Args {
		want, before := f.Args.Field(i), c.growth.Result
		arg := c.expr(x)
		c.assign(&arg, want.Type)
		switch {
		case arg.null && want.Type.IsScalar():
			arg = operand{node: &nullOf{want.Type.Scalar}, typ: want.Type, optional: true}
		case !c.typed(arg):
			arg.bad = true
		case !arg.typ.Equal(want.Type):
			arg = c.report(arg.span, fault.ExprType,
				fmt.Sprintf("`%s` of %s is %s, not %s", want.Name, e.Name.Name, want.Type, arg.typ),
				ConversionHint(arg.typ, want.Type))
		}
		args, sizes = append(args, arg), append(sizes, c.growth.Result-before)
	}
	return args, sizes
}

// inline checks the body of a function for one call. Fields and constants are substituted, so the body
// compiles as if it were written out. Any other argument is evaluated once, into the slot first+i.
// required lists the arguments that make the result null where they are null.
func (c *checker) inline(e *ast.Call, scope *bodyScope, args []operand, sizes []float64, first int, required []int) operand {
	f, b := scope.udf, &binding{typ: scope.udf.Result}
	for i, arg := range args {
		// In the body an argument has exactly its declared type, so it does not convert like a literal.
		// It stays sensitive, so that a WASM function that the body calls cannot quote it in a log.
		param := operand{node: arg.node, typ: arg.typ, optional: f.Args.Field(i).Optional, sensitive: arg.sensitive}
		switch arg.node.(type) {
		case *constant:
			param.constant = true
		case *reference, *parameter, *nullOf:
		default:
			b.args, b.slots = append(b.args, arg.node), append(b.slots, first+i)
			param.node = &parameter{slot: first + i, size: sizes[i]}
		}
		scope.args = append(scope.args, param)
	}
	for _, i := range required {
		b.required = append(b.required, scope.args[i].node)
	}

	inner := &checker{
		scope: scope, root: f.Body, slots: c.slots,
		opts: Options{Place: inBody, Want: f.Result, KeepConstants: c.opts.KeepConstants},
	}
	v := inner.body(f)
	c.growth.Result, c.growth.Work = inner.growth.Result, c.growth.Work+inner.growth.Work
	c.underestimate *= inner.underestimate
	if len(inner.faults) > 0 { // a constant argument is invalid where the body uses it
		d := inner.faults[0]
		return c.report(e.Where(), d.Code, "in "+string(e.Name.Name)+": "+d.Message, d.Hint)
	}
	if len(b.args)+len(b.required) > 0 {
		b.body = v.node
		v.node, v.constant = b, false
	}
	return v
}

// binding evaluates the arguments of an inlined call, each once, and then the body.
type binding struct {
	typ   types.Type
	args  []node
	slots []int // of args, in run.bound
	// required are the arguments, free of side effects, that exclude a row where they are null.
	required []node
	body     node
	place
}

func (x *binding) markRoot() {
	// A column that narrowing may copy must not come from the result's allocator.
	if body, ok := x.body.(interface{ markRoot() }); ok && len(x.required) == 0 {
		body.markRoot()
	}
	x.root = true
}

func (x *binding) eval(r *run, sel []byte) column {
	for i, arg := range x.args {
		c := arg.eval(r, sel)
		for len(r.bound) <= x.slots[i] {
			r.bound = append(r.bound, column{})
		}
		c.ownValid = false // every use of the argument shares the bitmap
		r.bound[x.slots[i]] = c
	}
	live, narrowed := sel, false
	for _, arg := range x.required {
		if c := arg.eval(r, sel); c.valid != nil {
			live, narrowed = r.whereValid(live, &c), true
		}
	}
	out := x.body.eval(r, live)
	switch {
	case !narrowed:
		return out
	case x.typ.IsNested():
		return r.firstList(x.typ, live, out)
	}
	return r.blend(x.typ.Scalar, []arm{{out, live}}, sel, x.root)
}

// whereValid returns the rows of sel (nil: all) in which c is not null.
func (r *run) whereValid(sel []byte, c *column) []byte {
	out := r.mem.bitmap(r.n)
	for w := range words(r.n) {
		putWord(out, w, validWord(sel, w)&constWord(c, w)&tail(r.n, w))
	}
	return out
}

// parameter reads an argument that a binding has evaluated.
type parameter struct {
	slot int
	size float64 // of the argument, for Growth
}

func (x *parameter) eval(r *run, _ []byte) column { return r.bound[x.slot] }
