// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// timestamp checks the TIMESTAMP clause of an ingestor whose routes have been checked. A paced domain
// admits rows by time, so it needs one, except in a table.
func (n *node) timestamp(def *ast.CreateIngestor, plan *Ingestor) {
	clause := def.Timestamp
	if ast.IsGenerated(def) {
		plan.Timestamp.Paced = def.Routes[0].To.Name == def.DefName()+ast.EarlySuffix
		plan.Timestamp.AdmitsAll = plan.Timestamp.Paced || clause == nil || clause.IsNow()
	}
	if clause == nil && n.b.c.paced && !plan.Timestamp.AdmitsAll {
		n.r.at(fault.StageCheck, fault.ModelTimestamp, n.r.name(),
			"the domain is PACED, and "+n.word()+" has no TIMESTAMP clause",
			"write TIMESTAMP AT field or TIMESTAMP NOW before the first TO")
	}
	plan.Timestamp.Declared = clause != nil
	plan.Timestamp.Now = clause.IsNow()
	if n.input == nil || plan.Timestamp.Now {
		return
	}
	fields := timeFields{}
	switch {
	case clause == nil:
		if terms := plan.Source.Terms; terms != nil && terms.EventTime != "" {
			fields[fieldKey{metadata: true, name: ident.Name(terms.EventTime)}] = isTime
		}
	case clause.At != nil:
		n.timestampField(def, plan, fields)
	default:
		n.timestampExpr(clause.Expr, plan)
		fields.addSources(clause.Expr)
	}
	if !n.r.failed {
		n.timeConditions(def, plan, fields)
	}
	if plan.Timestamp.Sensitive {
		n.r.warn(fault.At(fault.StageCheck, fault.ModelTimestamp, clause.Span,
			"the event time comes from a SENSITIVE field, and watermarks reveal it to users with READ",
			"if these times must stay private, take the event time from another field, or write TIMESTAMP NOW"))
	}
}

// timestampField checks TIMESTAMP AT with a bare name: a decoded DATETIME, or else one that a route sets.
func (n *node) timestampField(def *ast.CreateIngestor, plan *Ingestor, fields timeFields) {
	at := *def.Timestamp.At
	fields[fieldKey{name: at.Name}] = isTime
	column, decoded := n.input.Index(at.Name)
	if decoded && n.input.Field(column).Type.Equal(types.Of(types.Datetime)) {
		plan.Timestamp.At = column
		plan.Timestamp.Sensitive = n.input.Field(column).Sensitive
		n.warnOfOverwrittenTime(def, at.Name)
		return
	}
	switch {
	case decoded && n.input.Field(column).Type.Scalar == types.Date:
		n.timestampExpr(&ast.Path{Scope: ast.ScopeInput, Field: at}, plan)
	case n.timestampOfRoute(def, plan, fields):
	case decoded:
		n.r.at(fault.StageCheck, fault.ModelTimestamp, at.Span,
			"TIMESTAMP AT needs a DATETIME, but "+string(at.Name)+" is "+n.input.Field(column).Type.String(),
			convertTimeHint)
	default:
		n.r.at(fault.StageResolve, fault.ModelTimestamp, at.Span,
			"SCHEMA "+string(n.input.Name())+" has no field "+string(at.Name), expr.FieldHint(at.Name, n.input),
			n.b.c.ref(ident.KindSchema, n.input.Name()))
	}
}

const convertTimeHint = "TIMESTAMP AT accepts an expression; convert the value with parse_datetime or from_unix"

// lastAssignment returns the index of the last assignment to a field, or -1.
func lastAssignment(set []ast.Assignment, field ident.Name) int {
	for i, a := range slices.Backward(set) {
		if a.Field.Name == field {
			return i
		}
	}
	return -1
}

// warnOfOverwrittenTime warns of routes whose rows show another time than their event time.
func (n *node) warnOfOverwrittenTime(def *ast.CreateIngestor, field ident.Name) {
	for _, route := range def.Routes {
		for _, a := range route.Construct.Set {
			path, isPath := a.Value.(*ast.Path)
			if a.Field.Name != field || isPath && keyOf(path) == (fieldKey{name: field}) {
				continue
			}
			name := string(field)
			n.r.warn(fault.At(fault.StageCheck, fault.ModelTimestamp, a.Span,
				"this changes `"+name+"`, but the event time remains the decoded value that TIMESTAMP AT names",
				"to use the new value, write its expression after TIMESTAMP AT; "+
					"to keep the decoded value, write TIMESTAMP AT input."+name))
		}
	}
}

// timestampOfRoute takes the event time from the routes that set the named field to a DATETIME, and
// reports whether there are any. A row has one event time, so they must agree.
func (n *node) timestampOfRoute(def *ast.CreateIngestor, plan *Ingestor, fields timeFields) (found bool) {
	at := *def.Timestamp.At
	var definition string
	for i, route := range def.Routes {
		set, checked := route.Construct.Set, plan.Routes[i].Construct
		last := lastAssignment(set, at.Name)
		if last < 0 {
			continue
		}
		if checked == nil { // the route's own errors have been reported
			return true
		}
		column, _ := checked.Target().Index(at.Name)
		field := checked.Target().Field(column)
		if !field.Type.Equal(types.Of(types.Datetime)) {
			continue
		}
		needed := neededAssignments(set, at.Name)
		if found && astutil.Shape(needed) != definition {
			n.r.at(fault.StageCheck, fault.ModelTimestamp, set[last].Span,
				"the routes set `"+string(at.Name)+"` differently, but a row has only one event time",
				"write the expression of the event time after TIMESTAMP AT")
		}
		if !found {
			found, definition = true, astutil.Shape(needed)
			plan.Timestamp.Set, plan.Timestamp.SetField = checked.Only(column), column
			for _, a := range slices.Backward(needed) {
				if fields[fieldKey{name: a.Field.Name}] == isTime {
					fields.addSources(a.Value)
				} else {
					fields.addContainers(a.Value)
				}
			}
		}
		plan.Timestamp.Sensitive = plan.Timestamp.Sensitive || field.Sensitive
	}
	return found
}

// neededAssignments returns the assignments on which the final value of a field may depend.
func neededAssignments(set []ast.Assignment, field ident.Name) (needed []ast.Assignment) {
	read := map[ident.Name]bool{field: true}
	for _, a := range slices.Backward(set) {
		if !read[a.Field.Name] {
			continue
		}
		delete(read, a.Field.Name)
		needed = append(needed, a)
		ast.Walk(a.Value, func(x ast.Expr) bool {
			if path, ok := x.(*ast.Path); ok && path.Scope != ast.ScopeInput && path.Scope != ast.ScopeMetadata {
				read[path.Field.Name] = true
			}
			return true
		})
	}
	slices.Reverse(needed)
	return needed
}

// timestampExpr checks TIMESTAMP AT with an expression, which reads what FILTER WHERE can read.
func (n *node) timestampExpr(x ast.Expr, plan *Ingestor) {
	want := types.Of(types.Datetime)
	checked, faults := expr.Check(x, construct.FilterScope(n.records()), expr.Options{Want: want, Warn: n.r.warn})
	n.r.all(faults)
	if checked == nil {
		return
	}
	if !checked.Type.Equal(want) {
		n.r.at(fault.StageCheck, fault.ModelTimestamp, x.Where(),
			"TIMESTAMP AT needs a DATETIME, but the expression is "+checked.Type.String(),
			"convert the value with parse_datetime or from_unix")
		return
	}
	plan.Timestamp.Sensitive = checked.Sensitive
	if _, isPath := x.(*ast.Path); isPath && checked.Reads()[0].Record == expr.RecordInput {
		column := checked.Reads()[0].Column
		if n.input.Field(column).Type.Equal(want) { // a DATE needs its conversion
			plan.Timestamp.At = column
			return
		}
	}
	plan.Timestamp.Expr = expr.Compile(checked)
}

// timeConditions compiles the parts of FILTER WHERE and of each route's WHERE that test the event time.
func (n *node) timeConditions(def *ast.CreateIngestor, plan *Ingestor, fields timeFields) {
	records := n.records()
	records.Warn = nil // the whole conditions have been checked
	switch x := fields.condition(def.Filter); {
	case x == nil:
	case x == def.Filter:
		plan.Timestamp.Filter = plan.Filter
	default:
		plan.Timestamp.Filter, _ = construct.CheckFilter(x, construct.FilterScope(records))
	}
	for i, route := range def.Routes {
		if route.Construct.Where == nil || plan.Routes[i].Construct == nil {
			continue
		}
		derived := maps.Clone(fields)
		for _, a := range route.Construct.Set {
			if derived.readBy(a.Value) {
				derived[fieldKey{name: a.Field.Name}] = isTime
			}
		}
		if x := derived.condition(route.Construct.Where); x != nil {
			scope := construct.NewTransformScope(records, plan.Routes[i].Relay.Schema).Finished()
			plan.Routes[i].TimeWhere, _ = construct.CheckFilter(x, scope)
		}
	}
}

// timeFields has the fields from which the event time of a row follows.
type timeFields map[fieldKey]timeRole

// fieldKey identifies a field. Input and output fields of the same name are not told apart.
type fieldKey struct {
	metadata bool
	name     ident.Name
}

func keyOf(p *ast.Path) fieldKey { return fieldKey{p.Scope == ast.ScopeMetadata, p.Field.Name} }

type timeRole uint8

const (
	// containsTime marks a field with other content beside the time, such as a log line. A condition on
	// it tests the event time only if it converts a part of the field to a time.
	containsTime timeRole = iota + 1
	// isTime marks a field that is the time in some representation.
	isTime
)

// addSources adds the fields that an expression for the event time reads.
func (f timeFields) addSources(x ast.Expr) {
	ast.Walk(x, func(x ast.Expr) bool {
		switch x := x.(type) {
		case *ast.Path:
			f[keyOf(x)] = isTime
		case *ast.If:
			f.addSources(x.Then)
			f.addSources(x.Else)
			return false
		case *ast.Case:
			for _, when := range x.Whens {
				f.addSources(when.Then)
			}
			f.addSources(x.Else)
			return false
		case *ast.Call:
			if x.IsJSON() || !makesTime(x) && !slices.Contains(valueKeepingFunctions, x.Name.Name) {
				f.addContainers(x)
				return false
			}
		}
		return true
	})
}

// valueKeepingFunctions return one of their arguments, or nearly so.
var valueKeepingFunctions = []ident.Name{
	"coalesce", "nullif", "least", "greatest", "trim", "leak_sensitive", "sql_cast", "sql_coalesce", "sql_try",
}

// addContainers adds the fields that an expression reads, as containing the time.
func (f timeFields) addContainers(x ast.Expr) {
	ast.Walk(x, func(x ast.Expr) bool {
		if path, ok := x.(*ast.Path); ok {
			f[keyOf(path)] = max(f[keyOf(path)], containsTime)
		}
		return true
	})
}

// makesTime reports whether an expression converts a value to a time or computes with times.
func makesTime(x ast.Expr) bool {
	switch x := x.(type) {
	case *ast.Cast:
		return x.To == types.Datetime
	case *ast.TryCast:
		return x.To == types.Datetime
	case *ast.Call:
		name := string(x.Name.Name)
		return x.As.Scalar == types.Datetime || strings.HasSuffix(name, "parse_datetime") ||
			strings.HasSuffix(name, "from_unix") || strings.HasPrefix(name, "date_")
	}
	return false
}

// readBy reports whether an expression reads the event time.
func (f timeFields) readBy(x ast.Expr) bool { return f.reads(x, isTime) }

// reads reports whether an expression reads a field of at least the given role.
func (f timeFields) reads(x ast.Expr, least timeRole) (found bool) {
	ast.Walk(x, func(x ast.Expr) bool {
		if path, ok := x.(*ast.Path); ok && f[keyOf(path)] >= least {
			found = true
		}
		if least == isTime && makesTime(x) {
			found = found || f.reads(x, containsTime)
			return false
		}
		return !found
	})
	return found
}

// condition returns the conjunction of the parts of a predicate that read the event time. It returns x
// itself if all do, and nil if none does.
func (f timeFields) condition(x ast.Expr) ast.Expr {
	if not, ok := x.(*ast.Unary); ok && not.Op == ast.OpNot {
		if or, ok := not.X.(*ast.Binary); ok && or.Op == ast.OpOr {
			left := &ast.Unary{Node: not.Node, Op: ast.OpNot, X: or.X}
			right := &ast.Unary{Node: not.Node, Op: ast.OpNot, X: or.Y}
			x = &ast.Binary{Node: not.Node, Op: ast.OpAnd, X: left, Y: right}
		}
	}
	if call, ok := x.(*ast.Call); ok && call.Name.Name == "sql_and" {
		return f.lazyCondition(call)
	}
	and, ok := x.(*ast.Binary)
	if !ok || and.Op != ast.OpAnd {
		if f.readBy(x) {
			return x
		}
		return nil
	}
	left, right := f.condition(and.X), f.condition(and.Y)
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	case left == and.X && right == and.Y:
		return x
	}
	return &ast.Binary{Node: and.Node, Op: ast.OpAnd, X: left, Y: right}
}

// lazyCondition is condition for the AND of compiled SQL.
func (f timeFields) lazyCondition(and *ast.Call) ast.Expr {
	var parts []ast.Expr
	for _, arg := range and.Args {
		if part := f.condition(arg); part != nil {
			parts = append(parts, part)
		}
	}
	switch {
	case parts == nil:
		return nil
	case slices.Equal(parts, and.Args):
		return and
	}
	return &ast.Call{Node: and.Node, Name: and.Name, Args: parts}
}
