// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Route is a construction to check.
type Route struct {
	Construct ast.Construct
	Records   Records
	// Output is the schema of the target relay, codec or client sink.
	Output *types.Schema
	// Span is where an unset required field is reported: the target's name.
	Span fault.Span
	// Leaving says that the output leaves the system, so that a sensitive value needs an explicit leak even for a sensitive field
	//.
	Leaving bool
	// ViewKey has the indexes of the input fields that cannot be omitted, because they are the key of an
	// updating view. It affects only hints.
	ViewKey []int
	// KeepConstants is expr.Options.KeepConstants.
	KeepConstants bool
}

// Check validates and compiles the construction of a transforming route. All errors are reported.
func Check(r Route) (*Plan, fault.Diagnostics) {
	c := &checker{
		scope: NewTransformScope(r.Records, r.Output), target: r.Output, input: r.Records.Input, leaving: r.Leaving,
		keepConstants: r.KeepConstants, viewKey: r.ViewKey,
		plan: &Plan{target: r.Output, record: expr.RecordOutput, setOp: OpSet},
	}
	c.inherit(r.Construct)
	c.assignments(r.Construct.Set)
	c.uninherited(r)
	c.unset(r.Span, false)
	if len(c.faults) == 0 && len(c.plan.steps) == 0 {
		c.warn(r.Span, fault.ConstructUninitialised,
			"no field of schema `"+string(c.target.Name())+"` is set, so every row holds only nulls",
			"copy fields of the same name with INHERIT ALL, or assign them with SET")
	}
	c.where(r.Construct.Where)
	return c.done()
}

// CheckGenerated checks and compiles the SET and WHERE of a set-only route over a record that the
// node made; the package comment has the rules. Output is the schema of both the record and the
// target relay; an INHERIT is rejected. The plan runs with RunOver.
func CheckGenerated(r Route) (*Plan, fault.Diagnostics) {
	c := &checker{
		scope: GeneratedScope(r.Records, r.Output), target: r.Output, leaving: r.Leaving, keepConstants: r.KeepConstants,
		plan: &Plan{target: r.Output, record: expr.RecordOutput, setOp: OpSet, reads: make([]bool, r.Output.Len()), assigned: make([]bool, r.Output.Len())},
	}
	c.inherit(r.Construct)
	c.assignments(r.Construct.Set)
	c.where(r.Construct.Where)
	return c.done()
}

// CheckKey checks and compiles BRANCHED BY b SET: every key field has to be set. output is the finished output of the route; at
// run time its columns, already selected, stand in RecordOutput.
func CheckKey(set []ast.Assignment, rec Records, output, key *types.Schema, span fault.Span) (*Plan, fault.Diagnostics) {
	c := &checker{scope: KeyScope(rec, output, key), target: key, plan: &Plan{target: key, record: expr.RecordTarget, setOp: OpBranch}}
	c.assignments(set)
	c.unset(span, true)
	return c.done()
}

// CheckErrorRecord checks and compiles ON MESSAGE ERROR SEND TO r SET. Every required field of r's schema has to be set.
func CheckErrorRecord(set []ast.Assignment, rec ErrorRecords, target *types.Schema, span fault.Span) (*Plan, fault.Diagnostics) {
	c := &checker{scope: ErrorScope(rec, target), target: target, plan: &Plan{target: target, record: expr.RecordTarget, setOp: OpSet}}
	c.assignments(set)
	c.unset(span, false)
	return c.done()
}

type checker struct {
	scope         TransformScope
	target        *types.Schema
	input         *types.Schema
	leaving       bool
	keepConstants bool
	plan          *Plan
	faults        fault.Diagnostics
	// unsetHint explains why a required field was not inherited.
	unsetHint string
	// window is set for the route of a window processor.
	window expr.WindowCalls

	viewKey []int // see Route.ViewKey
}

func (c *checker) options() expr.Options {
	return expr.Options{
		KeepConstants: c.keepConstants, Warn: c.scope.warn, Window: c.window,
	}
}

func (c *checker) report(span fault.Span, code fault.Code, message, hint string) {
	if hint == "" {
		hint = fault.Lookup(code).Hint
	}
	c.faults = append(c.faults, fault.At(fault.StageCheck, code, span, message, hint))
}

func (c *checker) warn(span fault.Span, code fault.Code, message, hint string) {
	if c.scope.warn != nil {
		c.scope.warn(fault.At(fault.StageCheck, code, span, message, hint))
	}
}

func (c *checker) done() (*Plan, fault.Diagnostics) {
	if len(c.faults) > 0 {
		return nil, c.faults
	}
	return c.plan, nil
}

// SensitiveSortKey is the cause of a fault.ConstructSensitive about a hidden key of ORDER BY.
const SensitiveSortKey fault.Cause = "sensitive_sort_key"

// sensitive rejects a sensitive value for a plain field, and for any field of a record that leaves the system.
func (c *checker) sensitive(span fault.Span, name string, sensitive bool, field int, hint string) {
	switch {
	case !sensitive:
	case c.leaving:
		c.report(span, fault.ConstructSensitive, "the value of `"+name+"` is sensitive and would leave the system", hint)
		if strings.HasPrefix(name, ast.SortFieldPrefix) {
			c.faults[len(c.faults)-1].Cause = SensitiveSortKey
		}
	case !c.target.Field(field).Sensitive:
		c.report(span, fault.ConstructSensitive, "the value of `"+name+"` is sensitive and the field is not", hint)
	}
}

// assigned is the path of a target field in error.fields. A key field is named by its branch.
func (c *checker) assigned(name string) string {
	if c.plan.setOp == OpBranch {
		return expr.RecordBranch.String() + "." + name
	}
	return expr.RecordOutput.String() + "." + name
}

// assignments compiles SET from left to right. A field may be assigned more than once.
func (c *checker) assignments(set []ast.Assignment) {
	for _, a := range set {
		name := string(a.Field.Name)
		i, ok := c.target.Index(a.Field.Name)
		if !ok {
			c.report(a.Field.Span, fault.ConstructTarget, "schema `"+string(c.target.Name())+"` has no field `"+name+"`", expr.FieldHint(a.Field.Name, c.target))
		}
		if literal, isLiteral := a.Value.(*ast.Literal); isLiteral && literal.Kind == ast.LiteralNull {
			c.assignNull(a, i, ok)
			continue
		}
		options := c.options()
		if ok {
			options.Want = c.target.Field(i).Type
		}
		checked, faults := expr.Check(a.Value, c.scope, options)
		c.faults = append(c.faults, faults...)
		if !ok {
			continue
		}
		if len(faults) == 0 {
			c.assign(a, i, checked)
		}
		c.scope.Initialise(i) // also after a defect, so that later reads do not repeat it
	}
}

func (c *checker) assignNull(a ast.Assignment, i int, known bool) {
	if !known {
		return
	}
	if !c.target.Field(i).Optional {
		c.report(a.Value.Where(), fault.ConstructNullable, "`"+string(a.Field.Name)+"` is required and cannot be NULL", "declare the field OPTIONAL")
	}
	c.step(step{field: i, paths: paths(c.assigned(string(a.Field.Name)), nil)})
	c.scope.Initialise(i)
}

func (c *checker) assign(a ast.Assignment, i int, checked *expr.Checked) {
	f, name, span := c.target.Field(i), string(a.Field.Name), a.Value.Where()
	if !f.Type.Equal(checked.Type) {
		hint := expr.ConversionHint(checked.Type, f.Type)
		c.report(span, fault.ConstructType, "`"+name+"` is "+f.Type.String()+" and the value is "+checked.Type.String(), hint)
	} else if checked.Optional && !f.Optional {
		c.report(span, fault.ConstructNullable, "`"+name+"` is required and the value may be null", "")
	}
	c.sensitive(span, name, checked.Sensitive, i, "write leak_sensitive(...) where that is intended")
	p := expr.Compile(checked)
	c.reading(checked)
	c.step(step{field: i, program: p, paths: paths(c.assigned(name), p.Reads()), label: "field `" + name + "`: "})
}

// step adds an assignment to the plan.
func (c *checker) step(s step) {
	s.index = len(c.plan.steps)
	c.plan.steps = append(c.plan.steps, s)
	if c.plan.assigned != nil {
		c.plan.assigned[s.field] = true
	}
}

// reading notes which columns of the record it starts from a set-only plan reads.
func (c *checker) reading(checked *expr.Checked) {
	if c.plan.reads == nil {
		return
	}
	for _, ref := range checked.Reads() {
		if ref.Record == c.plan.record && !c.plan.assigned[ref.Column] {
			c.plan.reads[ref.Column] = true
		}
	}
}

// unset reports required fields that are never set. With all, as for a key, optional ones count too.
func (c *checker) unset(span fault.Span, all bool) {
	var missing []string
	for i, f := range c.target.Fields() {
		if !c.scope.set[i] && (all || !f.Optional) {
			missing = append(missing, "`"+string(f.Name)+"`")
		}
	}
	if len(missing) == 0 {
		return
	}
	what := "required field"
	if all {
		what = "key field"
	}
	if len(missing) > 1 {
		what += "s"
	}
	c.report(span, fault.ConstructUninitialised,
		what+" "+strings.Join(missing, ", ")+" of schema `"+string(c.target.Name())+"` never set", c.unsetHint)
}

// where compiles WHERE, which reads the finished output.
func (c *checker) where(e ast.Expr) {
	if e == nil {
		return
	}
	checked, faults := expr.CheckPredicate(e, c.scope.Finished(), c.options())
	if len(faults) > 0 {
		c.faults = append(c.faults, faults...)
		return
	}
	c.reading(checked)
	c.plan.where = expr.Compile(checked)
	c.plan.paths = c.plan.where.Reads()
}
