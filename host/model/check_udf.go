// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// MaxInlinedTerms limits the terms of a definition once the functions that it calls are inlined.
const MaxInlinedTerms = 65536

// UDF is the plan of a user-defined function.
type UDF struct {
	Ref        ident.Ref
	Definition *ast.CreateUDF
	// Function is what expressions call.
	Function *expr.UDF
	// Module is zero for an expression function.
	Module Module
	// Host is nil for an expression function, and without the option HostFunctions.
	Host FunctionHost
	// Content identifies what the function computes, including the functions that it calls. It is part of
	// Node.State, so its computation must not change.
	Content Fingerprint

	terms int // of the body, once inlined
}

// FunctionHost runs one WASM function.
type FunctionHost interface {
	expr.Guest
	// Load compiles the module, which may take seconds. Otherwise the first call does.
	Load() error
	// Verify loads the module and checks that it accepts the function's signature and limits.
	Verify() error
}

// FunctionHosts returns the host of a WASM function. It must not block.
type FunctionHosts func(*UDF) FunctionHost

// HostFunctions lets the programs of a graph call WASM functions. Without it, or if hosts is nil, their
// modules are not validated and the tests that need them are skipped.
func HostFunctions(hosts FunctionHosts) Option { return func(c *candidate) { c.functionHosts = hosts } }

// UDF finds a user-defined function.
func (g *Graph) UDF(name ident.Name) *UDF {
	return find(g.UDFs, name, func(p *UDF) ident.Name { return p.Ref.Name })
}

// function implements expr.UDFs.
func (g *Graph) function(name ident.Name) *expr.UDF {
	if plan := g.UDF(name); plan != nil {
		return plan.Function
	}
	return nil
}

// LoadFunctions compiles the modules of all WASM functions.
func (g *Graph) LoadFunctions() error {
	for _, f := range g.UDFs {
		if f.Host == nil {
			continue
		}
		if err := f.Host.Load(); err != nil {
			return fmt.Errorf("%s cannot be loaded: %w", object(f.Ref), err)
		}
	}
	return nil
}

// udfBuilder makes the plans of functions, each after those that it calls.
type udfBuilder struct {
	*builder
	// plans has an entry for each function that was visited. It is nil if the function is invalid.
	plans    map[ident.Name]*UDF
	path     []ident.Name // the functions being visited
	visiting map[ident.Name]bool
	affected map[ident.Ref]bool
}

// udfs checks the functions. The callers of one that has no plan are not checked, because their errors
// would only follow from that.
func (b *builder) udfs() {
	if !slices.ContainsFunc(b.c.scope, func(e *entry) bool { return e.ref.Kind == ident.KindUDF }) {
		return
	}
	u := &udfBuilder{builder: b, plans: map[ident.Name]*UDF{}, visiting: map[ident.Name]bool{}, affected: map[ident.Ref]bool{}}
	for _, ref := range b.c.affected() {
		u.affected[ref] = true
	}
	for _, e := range b.c.scope {
		if e.ref.Kind != ident.KindUDF {
			continue
		}
		if plan := u.visit(e); plan != nil {
			b.g.UDFs = append(b.g.UDFs, plan)
			continue
		}
		for caller := range b.c.now.Referrers(e.ref) {
			b.broken[caller] = true
		}
	}
	for _, e := range b.c.scope {
		if ast.KindOf(e.ref.Kind) == nil || b.broken[e.ref] {
			continue
		}
		if d := checkInlined(e.def.References(), 0, b.g.UDF); d != nil {
			(&report{c: b.c, e: e}).add(*d)
			b.broken[e.ref] = true
		}
	}
}

func (u *udfBuilder) plan(name ident.Name) *UDF { return u.plans[name] }

func (u *udfBuilder) function(name ident.Name) *expr.UDF {
	if plan := u.plans[name]; plan != nil {
		return plan.Function
	}
	return nil
}

// visit returns the plan of a function, or nil if it or a function that it calls is invalid.
func (u *udfBuilder) visit(e *entry) *UDF {
	name := e.ref.Name
	if plan, done := u.plans[name]; done || u.broken[e.ref] {
		return plan
	}
	r, complete := &report{c: u.c, e: e}, true
	u.path, u.visiting[name] = append(u.path, name), true
	for _, callee := range e.def.References() {
		switch {
		case callee.Kind != ident.KindUDF:
		case u.visiting[callee.Name]:
			u.reportRecursion(r, callee)
		default:
			complete = u.visit(u.c.entry(u.c.ref(callee.Kind, callee.Name))) != nil && complete
		}
	}
	u.path, u.visiting[name], u.plans[name] = u.path[:len(u.path)-1], false, nil
	if !complete || r.failed {
		return nil
	}
	if u.plans[name] = u.udf(r, e); !r.failed && u.affected[e.ref] {
		u.verify(r, u.plans[name])
	}
	if r.failed {
		u.plans[name] = nil
	}
	return u.plans[name]
}

func (u *udfBuilder) reportRecursion(r *report, call ast.Reference) {
	var names []string
	for _, name := range u.path[slices.Index(u.path, call.Name):] {
		if len(names) == maxNamed {
			names = append(names, "..")
			break
		}
		names = append(names, string(name))
	}
	r.at(fault.StagePlan, fault.ModelCycle, call.Span,
		"functions would call each other in a cycle: "+strings.Join(append(names, string(call.Name)), " -> "),
		"a UDF cannot be recursive; write the loop in a WASM function")
}

// udf checks a function whose callees are valid.
func (u *udfBuilder) udf(r *report, e *entry) *UDF {
	def := e.def.(*ast.CreateUDF)
	var fields []types.Field
	for _, arg := range def.Args {
		if slices.ContainsFunc(fields, func(f types.Field) bool { return f.Name == arg.Name.Name }) {
			r.check(fault.ModelDuplicate, arg.Name.Span, "argument "+string(arg.Name.Name)+" is declared twice")
		}
		checkValueBytes(r, arg.Type, arg.TypeSpan)
		fields = append(fields, types.Field{Name: arg.Name.Name, Type: arg.Type, Optional: arg.Optional})
	}
	if checkValueBytes(r, def.Result, def.ResultSpan); r.failed {
		return nil
	}
	f := &expr.UDF{
		Name: e.ref.Name, Signature: print.Signature(def), Args: types.NewSchema(e.ref.Name, fields), Result: def.Result,
		Optional: def.Optional, Volatile: def.Volatile, Body: def.Body, Guests: def.Module != nil,
	}
	plan := &UDF{Ref: e.ref, Definition: def, Function: f, terms: 1}
	stored := u.c.storedForm(def).(*ast.CreateUDF)
	content := fmt.Sprintf("%s %s %t\n", def.Language(), print.Signature(stored), def.Volatile)
	if m := def.Module; m != nil {
		for _, arg := range def.Args {
			checkGuestType(r, "argument "+string(arg.Name.Name), arg.Type, arg.TypeSpan)
		}
		checkGuestType(r, "the result", def.Result, def.ResultSpan)
		plan.Module = checkModule(r, m.Resource, m.Version, m.File)
		content += fmt.Sprintf("%s %d %s", stored.Module.Resource.Name, plan.Module.Version, plan.Module.File)
		if u.c.functionHosts != nil && !r.failed {
			plan.Host = u.c.functionHosts(plan)
			f.Guest = plan.Host
		}
		plan.Content = sha256.Sum256([]byte(content))
		return plan
	}

	calls, own := ast.UDFCalls(def.Body), 0
	ast.Walk(def.Body, func(ast.Expr) bool { own++; return true })
	if d := checkInlined(calls, own, u.plan); d != nil {
		r.add(*d)
		return nil
	}
	plan.terms, content = own, content+print.Expr(stored.Body)
	var called []string
	for _, call := range calls {
		callee := u.plans[call.Name]
		plan.terms += callee.terms
		f.Guests, called = f.Guests || callee.Function.Guests, append(called, callee.Content.String())
	}
	plan.Content = sha256.Sum256([]byte(content + "\n" + strings.Join(called, "\n")))
	r.all(expr.CheckUDF(f, u.function, r.warn))
	return plan
}

// checkInlined reports the call at which the terms of a definition exceed MaxInlinedTerms, starting
// from own. It runs before anything is inlined.
func checkInlined(refs []ast.Reference, own int, find func(ident.Name) *UDF) *fault.Diagnostic {
	for _, ref := range refs {
		if ref.Kind != ident.KindUDF {
			continue
		}
		if f := find(ref.Name); f != nil {
			own += f.terms
		}
		if own > MaxInlinedTerms {
			return new(fault.At(fault.StageCheck, fault.SyntaxLimit, ref.Span,
				fmt.Sprintf("the statement has more than %d terms once its functions are inlined", MaxInlinedTerms),
				"every call copies the body: call a function once and pass its result on, or use a WASM function"))
		}
	}
	return nil
}

// verify validates the module of a function and runs its tests. Only a change does this; building the
// graph of stored definitions does not.
func (u *udfBuilder) verify(r *report, plan *UDF) {
	def := plan.Definition
	if plan.Host != nil {
		if err := plan.Host.Verify(); err != nil {
			code := fault.WasmModule
			if coded, ok := errors.AsType[*fault.Error](err); ok {
				code = coded.Code
			}
			r.check(code, def.Module.File.Span, fmt.Sprintf("%s in RESOURCE %s: %v", plan.Module.File, plan.Module.Resource, err))
			return
		}
	}
	if d := checkInlined(ast.UDFCalls(def.Tests...), 0, u.plan); d != nil {
		r.add(*d)
		return
	}
	var skipped []ast.Expr
	for _, test := range def.Tests {
		checked, faults := expr.CheckPredicate(test, expr.UDFs(u.function), expr.Options{Place: "a TEST"})
		guests := slices.ContainsFunc(ast.UDFCalls(test), func(c ast.Reference) bool { return u.function(c.Name).Guests })
		switch r.all(faults); {
		case len(faults) > 0:
		case guests && u.c.functionHosts == nil:
			skipped = append(skipped, test)
		default:
			if why := u.runTest(test, checked); why != "" {
				r.check(fault.UDFTest, test.Where(), "a TEST of "+object(plan.Ref)+" failed: "+why)
			}
		}
	}
	if len(skipped) > 0 {
		r.warn(fault.At(fault.StageCheck, fault.UDFTest, skipped[0].Where(),
			fmt.Sprintf("skipped %d TEST of %s: WASM functions do not run offline", len(skipped), object(plan.Ref)),
			"a node runs the tests when it creates the function, and so does `nervixd run`"))
	}
}

// runTest returns why a test is not TRUE, or "" if it is.
func (u *udfBuilder) runTest(test ast.Expr, checked *expr.Checked) string {
	got, failure := evalOnce(checked)
	if failure != "" || got == "true" {
		return failure
	}
	why := "it is " + strings.ToUpper(got)
	if b, ok := test.(*ast.Binary); ok && b.Op.Comparison() {
		side := b.X
		if len(ast.UDFCalls(side)) == 0 {
			side = b.Y
		}
		if checked, _ := expr.Check(side, expr.UDFs(u.function), expr.Options{}); checked != nil {
			value, _ := evalOnce(checked)
			why += fmt.Sprintf(", because %.200s is %.200s", print.Expr(side), value)
		}
	}
	return why
}

// evalOnce returns the value of an expression without fields as text, or why it has none. The time is the
// Unix epoch and random bytes follow a fixed sequence, so that a test always has the same result.
func evalOnce(checked *expr.Checked) (value, failure string) {
	var state [sha256.Size]byte
	random := func(b []byte) {
		for ; len(b) > 0; b = b[copy(b, state[:]):] {
			state = sha256.Sum256(state[:])
		}
	}
	env := expr.ConstantEnv()
	env.Random = random
	result := expr.Compile(checked).Eval(env)
	defer result.Array.Release()
	switch {
	case result.Failed != nil:
		return "", result.Failed.Rows[0].Kind.String() + ": " + result.Failed.Rows[0].Text
	case result.Array.IsNull(0):
		return "NULL", ""
	case checked.Type.Scalar == types.Decimal:
		return string(decimal.AppendRow(nil, result.Array.Data(), 0)), ""
	case checked.Type.Scalar == types.String:
		return print.Expr(&ast.Literal{Kind: ast.LiteralString, Text: result.Array.ValueStr(0)}), ""
	}
	return result.Array.ValueStr(0), ""
}

// checkValueBytes rejects a type whose values are too large to hold in memory.
func checkValueBytes(r *report, t types.Type, span fault.Span) {
	if t.FixedBytes() > types.MaxArrayBytes {
		r.at(fault.StageCheck, fault.ModelBound, span, t.String()+" takes more than 16 MiB in every row", "shorten its axes")
	}
}

// checkModule validates the file that a definition binds. VERSION LATEST becomes version 0: a node
// resolves it before the check, and an offline check cannot.
func checkModule(r *report, resource ast.Ident, version ast.Version, file ast.Text) Module {
	if !version.Latest && version.Number == 0 {
		r.check(fault.ModelRange, version.Span, "versions of a resource are numbered from 1")
	}
	if problem := modulePath(file.Value); problem != "" {
		r.at(fault.StageCheck, fault.ModelPath, file.Span, "FILE "+problem, "FILE is a path inside the uploaded directory")
	}
	return Module{Resource: resource.Name, Version: version.Number, File: file.Value}
}

// storedFunctions returns the contents of the functions whose results the operator keeps in its state.
// It returns "" if there are none.
func (n *node) storedFunctions() (text string) {
	if len(n.b.g.UDFs) == 0 {
		return ""
	}
	def := n.b.c.storedForm(n.e.def)
	var stored strings.Builder
	for _, c := range n.kind.Clauses {
		if c.Resets {
			ast.WalkClause(c.In(def), func(x ast.Expr) bool {
				stored.WriteString(print.Expr(x))
				return false
			})
		}
	}
	if w, ok := def.(*ast.CreateWindow); ok {
		stored.WriteString(strings.Join(aggregatesOf(w), " "))
	}
	for _, ref := range n.b.c.now.Dependencies(def) {
		call := print.Expr(&ast.Call{Name: ast.Ident{Name: ast.UDFPrefix + ref.Name}})
		if ref.Kind == ident.KindUDF && strings.Contains(stored.String(), strings.TrimSuffix(call, ")")) {
			if udf := n.b.c.now.FindStored(ref.Kind, ref.Name); udf != nil {
				ref.Name = udf.DefName()
			}
			text += "\nfunction " + cmp.Or(n.b.g.UDF(ref.Name), &UDF{}).Content.String()
		}
	}
	return text
}

// callsGuests reports whether the operator reads relays and calls a WASM function, directly or not.
func (n *node) callsGuests() bool {
	if len(n.b.g.UDFs) == 0 || n.kind.Inputs == ast.NoRelays {
		return false
	}
	return slices.ContainsFunc(n.e.def.References(), func(ref ast.Reference) bool {
		f := n.b.g.function(ref.Name)
		return ref.Kind == ident.KindUDF && f != nil && f.Guests
	})
}

// hasCostlyExpression reports whether def is a projection or join of a view with an expression for which
// expr.IsCostly holds.
func hasCostlyExpression(def ast.Definition) bool {
	if !ast.IsGenerated(def) {
		return false
	}
	switch def := def.(type) {
	case *ast.CreateJoiner:
		return expr.IsCostly(def.On)
	case *ast.CreateProcessor:
		return expr.IsCostly(def.Filter) || slices.ContainsFunc(def.Routes, func(r ast.Route) bool {
			return slices.ContainsFunc(r.Construct.Set, func(a ast.Assignment) bool { return expr.IsCostly(a.Value) })
		})
	}
	return false
}
