// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// This file has the changes of types and routines. The tables and views that use them are compiled again, and a
// view is built again only if its plan changes; see generations.Planner.Compile.

// ProvisionalLabel marks a type or routine whose transaction has not committed yet. Its value is the tag of the
// session. The schema of such a definition may still be queued.
const ProvisionalLabel = "uncommitted by"

// inlined checks a type or routine.
func (b *builder) inlined(r *report, e *entry) {
	head := e.def.Head()
	_, bare := b.c.now.SplitName(head.Name.Name)
	lacksSchema := ast.LastPart(bare) != bare && head.Labels[ProvisionalLabel] == ""
	if lacksSchema || ast.BelongsToSession(string(e.ref.Name)) {
		r.check(fault.QuerySchema, head.Name.Span, "the schema of "+object(e.ref)+" does not exist, or is temporary")
	}
	enum, ok := e.def.(*ast.CreateType)
	if ok && len(slices.Compact(slices.Sorted(slices.Values(enum.Values)))) < len(enum.Values) {
		r.check(fault.ObjectExists, head.Name.Span, object(e.ref)+" lists a value twice")
	}
}

// canCreateInlined reports whether change i can create a type or routine. If not, it records the error.
func (c *candidate) canCreateInlined(i int, def ast.Definition) bool {
	span := def.Head().Name.Span
	if c.dialect != ast.Postgres {
		c.atChange(i, fault.At(fault.StageCheck, fault.SQLUnsupported, span,
			"enums and functions in SQL are not supported in DuckDB's dialect",
			"use VARCHAR and CREATE UDF, or a database with DIALECT postgres"))
		return false
	}

	// A type can be dropped and created again while a table keeps its rows, as by nervix apply.
	ref := c.now.Ref(def)
	old, _ := c.base.Find(ref).(*ast.CreateType)
	isLost := func(value string) bool { return !slices.Contains(def.(*ast.CreateType).Values, value) }
	if old == nil || !slices.ContainsFunc(old.Values, isLost) {
		return true
	}
	for user := range c.now.Referrers(ref) {
		if user.Kind == ident.KindTable {
			c.atChange(i, fault.At(fault.StageCheck, fault.ObjectReferenced, span,
				object(ref)+" cannot lose a value while "+object(user)+" uses it", "first change the type of its columns"))
			return false
		}
	}
	return true
}

// replaceRoutine handles OR REPLACE in change i, and returns the definition without it.
func replaceRoutine(c *candidate, i int, def ast.Definition) ast.Definition {
	routine, ok := def.(*ast.CreateRoutine)
	if !ok || !routine.OrReplace {
		return def
	}
	plain := *routine
	plain.OrReplace = false
	ref := c.now.Ref(routine)
	old, exists := c.now.Find(ref).(*ast.CreateRoutine)
	if !exists {
		return &plain
	}
	if !old.Matches(routine.Signature) || !old.Result.HasSameType(routine.Result) {
		c.atChange(i, fault.At(fault.StageCheck, fault.SQLUnsupported, routine.Name.Span,
			object(ref)+" exists with other types, and overloading is not supported", "choose another name, or drop it first"))
	}
	plain.Labels = old.Labels.With(routine.Labels)
	c.remove(i, ref)
	return &plain
}

// hasOtherSignature reports whether a DROP lists parameters that the routine of its name does not have.
func (c *candidate) hasOtherSignature(i int, s *ast.Drop) bool {
	ref := c.ref(s.Kind, s.Name.Name)
	routine, ok := c.now.Find(ref).(*ast.CreateRoutine)
	if !ok || s.Signature == nil || routine.Matches(*s.Signature) {
		return false
	}
	if !s.IfExists {
		c.atChange(i, fault.At(fault.StageResolve, fault.QueryFunction, s.Name.Span,
			object(ref)+" has other parameters", "write "+routine.Text))
	}
	return true
}

// addValue applies ALTER TYPE .. ADD VALUE.
func (a *alteration) addValue(enum *ast.CreateType, added ast.AddedValue) {
	position := len(enum.Values)
	if added.Neighbor != nil {
		position = slices.Index(enum.Values, *added.Neighbor)
	}
	switch exists := slices.Contains(enum.Values, added.Value); {
	case exists && added.IfNotExists:
	case exists:
		a.fail(fault.ObjectExists, "has that value already", "add IF NOT EXISTS")
		a.err.Cause = fault.DuplicateType
	case position < 0:
		a.missing("such value to insert the new one beside", "")
	case len(enum.Values) == ast.MaxEnumValues:
		a.fail(fault.SQLLimit, "cannot have more values", "use a text column, and a table of its values")
	case added.Neighbor != nil && !added.Before:
		enum.Values = slices.Insert(enum.Values, position+1, added.Value)
	default:
		enum.Values = slices.Insert(enum.Values, position, added.Value)
	}
}

// IsUncommittedElsewhere reports whether a definition has the ProvisionalLabel of another session than the one with
// a namespace for temporary objects. def may be nil.
func IsUncommittedElsewhere(def ast.Definition, temporary string) bool {
	if def == nil || !ast.IsInlined(def.DefKind()) {
		return false
	}
	owner := def.Head().Labels[ProvisionalLabel]
	return owner != "" && ast.TemporaryPrefix+owner != temporary
}
