// SPDX-License-Identifier: Apache-2.0

package construct

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// copyable reports whether every value of one field is a valid value of another.
func copyable(from, to types.Field) bool {
	return expr.SameButForDates(from.Type, to.Type) && (to.Optional || !from.Optional)
}

func mismatch(from, to types.Field) string {
	return "`" + string(to.Name) + "` is " + shape(from) + " in the input and " + shape(to) + " in the output"
}

// conversion suggests the assignment for a field that is not copyable.
func conversion(from, to types.Field) string {
	value := "input." + string(from.Name)
	castable := func(t types.Type) bool { return t.IsScalar() && t.Scalar != types.Bytes }
	switch {
	case from.Type.Equal(to.Type):
	case castable(from.Type) && castable(to.Type):
		value += " AS " + to.Type.String()
	default:
		value = ".."
	}
	if from.Optional && !to.Optional {
		value = "coalesce(" + value + ", ..)"
	}
	return "SET " + string(to.Name) + " = " + value
}

// inherit compiles the INHERIT clause. A sensitive value goes into a plain field only if that field
// is listed with LEAK SENSITIVE.
func (c *checker) inherit(route ast.Construct) {
	switch in := route.Inherit; {
	case in == nil:
	case c.input == nil:
		c.report(in.Where(), fault.ExprPlace, "INHERIT has no input record here", "use SET")
	case in.All:
		c.inheritAll(in, route.Set)
	default:
		c.inheritListed(in)
	}
}

func (c *checker) inheritAll(in *ast.Inherit, set []ast.Assignment) {
	except := make(map[ident.Name]bool, len(in.Except))
	for _, e := range in.Except {
		_, inOutput := c.target.Index(e.Name)
		if _, inInput := c.input.Index(e.Name); !inOutput && !inInput {
			c.report(e.Span, fault.ConstructTarget, "neither the input nor the output has a field `"+string(e.Name)+"`",
				expr.FieldHint(e.Name, c.target))
		}
		except[e.Name] = true
	}
	assigned := make(map[ident.Name]bool, len(set))
	for _, a := range set {
		assigned[a.Field.Name] = true
	}
	for i, to := range c.target.Fields() {
		j, ok := c.input.Index(to.Name)
		// A field that differs is left to its SET. Copying it first would shift error.operation_index
		// in programs written for version 0.2, which copied only identical fields.
		if ok && !except[to.Name] && (to.SameShape(c.input.Field(j)) || !assigned[to.Name]) {
			c.inheritField(in, i, j)
		}
	}
}

// inheritField copies input field j to output field i for INHERIT ALL, or explains why it cannot.
// A written INHERIT ALL has always left such an optional field null, so that is only a warning.
func (c *checker) inheritField(in *ast.Inherit, i, j int) {
	from, to := c.input.Field(j), c.target.Field(i)
	name := string(to.Name)
	leaks := from.Sensitive && (c.leaving || !to.Sensitive)
	leakHint := "write INHERIT ALL EXCEPT " + name + ", or list the fields with `" + name + " LEAK SENSITIVE`"
	if leaks && slices.Contains(c.viewKey, j) {
		leakHint = "it is in the view's key, so leave it out of the view, or write " + c.inheritWithKey()
	}
	switch {
	case copyable(from, to) && leaks && !to.SameShape(from) && !in.Implied:
		c.warn(in.Span, fault.ConstructSensitive, "INHERIT ALL leaves `"+name+"` null because its value is sensitive", leakHint)
	case copyable(from, to):
		c.copyField(in.Span, i, j, false, leakHint)
	case in.Implied:
		c.report(in.Span, fault.ConstructInherit, mismatch(from, to)+", so it cannot be copied",
			"write INHERIT ALL "+conversion(from, to))
		c.scope.Initialise(i)
	case to.Optional:
		c.warn(in.Span, fault.ConstructInherit, mismatch(from, to)+", so INHERIT ALL leaves it null",
			"add "+conversion(from, to)+", or EXCEPT "+name+" if null is intended")
	default:
		c.unsetHint = mismatch(from, to) + ", so INHERIT ALL does not copy it; add " + conversion(from, to)
	}
}

// inheritWithKey returns an INHERIT clause that leaks the view's key, and omits other sensitive fields.
func (c *checker) inheritWithKey() string {
	var fields []string
	for j, f := range c.input.Fields() {
		_, inOutput := c.target.Index(f.Name)
		switch {
		case !inOutput:
		case !f.Sensitive:
			fields = append(fields, string(f.Name))
		case slices.Contains(c.viewKey, j):
			fields = append(fields, string(f.Name)+" LEAK SENSITIVE")
		}
	}
	return "INHERIT " + strings.Join(fields, ", ")
}

// uninherited points out input fields that are lost because a route has SET but no INHERIT. Adding
// a SET turns the implied INHERIT ALL off, which is easy to overlook.
func (c *checker) uninherited(r Route) {
	if r.Construct.Inherit != nil || len(r.Construct.Set) == 0 || c.input == nil {
		return
	}
	const hint = "SET alone copies no fields: write INHERIT ALL before it"
	var lost []string
	for i, f := range c.target.Fields() {
		switch _, inInput := c.input.Index(f.Name); {
		case !inInput || c.scope.set[i]:
		case f.Optional:
			lost = append(lost, "`"+string(f.Name)+"`")
		default:
			c.unsetHint = hint
		}
	}
	if len(lost) > 0 {
		c.warn(r.Span, fault.ConstructUninitialised, "the input's "+strings.Join(lost, ", ")+" will be null in the output",
			hint+", or assign NULL if that is intended")
	}
}

func (c *checker) inheritListed(in *ast.Inherit) {
	seen := make(map[ident.Name]bool, len(in.Fields))
	for _, f := range in.Fields {
		name := string(f.Field.Name)
		i, inOutput := c.target.Index(f.Field.Name)
		j, inInput := c.input.Index(f.Field.Name)
		switch {
		case seen[f.Field.Name]:
			c.report(f.Field.Span, fault.ConstructInherit, "`"+name+"` is listed twice", "list it once")
		case !inOutput:
			c.report(f.Field.Span, fault.ConstructTarget, "the output has no field `"+name+"`",
				expr.FieldHint(f.Field.Name, c.target))
		case !inInput:
			c.report(f.Field.Span, fault.ConstructTarget, "the input has no field `"+name+"`",
				expr.FieldHint(f.Field.Name, c.input))
		case !copyable(c.input.Field(j), c.target.Field(i)):
			c.report(f.Field.Span, fault.ConstructInherit, mismatch(c.input.Field(j), c.target.Field(i)),
				"use "+conversion(c.input.Field(j), c.target.Field(i)))
			c.scope.Initialise(i)
		default:
			c.copyField(f.Field.Span, i, j, f.Leak, "write `"+name+" LEAK SENSITIVE` where that is intended")
		}
		seen[f.Field.Name] = true
	}
}

// copyField adds the step that inherits output field i from input field j.
func (c *checker) copyField(span fault.Span, i, j int, leak bool, hint string) {
	name := string(c.target.Field(i).Name)
	c.sensitive(span, name, c.input.Field(j).Sensitive && !leak, i, hint)
	s := step{field: i, inherit: true, input: j, paths: paths(c.assigned(name), []string{"input." + name})}
	if to := c.target.Field(i).Type; !to.Equal(c.input.Field(j).Type) { // one has a DATE for a DATETIME
		read := &ast.Path{Scope: cmp.Or(c.scope.inputAs, ast.ScopeInput), Field: ast.Ident{Name: ident.Name(name)}}
		checked, _ := expr.Check(read, c.scope, expr.Options{Want: to})
		s.inherit, s.program, s.label = false, expr.Compile(checked), "field `"+name+"`: "
	}
	c.step(s)
	c.scope.Initialise(i)
}
