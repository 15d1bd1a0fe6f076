// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"maps"
	"slices"
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// movedColumns has an entry for each writable table in which a change makes some name stand for another
// column: one is renamed, or is dropped and added again. The entry maps the new names of their fields to the
// old fields. A new column that reuses a name maps to a field that never existed.
//
// Plans name fields, so those before and after such a change cannot be compared as they are. The later one
// is therefore compiled with the old names. After ALTER TABLE t RENAME a TO b, for example:
//
//	stored parts             SET a_1 = input.a
//	new query, old names     SET a_1 = input.a    the same plan, so the state stays valid
//	parts after the change   SET a_1 = input.b
type movedColumns map[ident.Name]map[ident.Name]ast.FieldDecl

// movedColumnsOf returns those in the tables that the stored parts of a view depend on, or nil.
func (d Domain) movedColumnsOf(view *ast.CreateView) (moved movedColumns) {
	for _, input := range astutil.CompiledOf(view).Uses {
		ref := input.In(d.After.Domain)
		old, next := ast.AsWritableTable(d.Before.Find(ref)), ast.AsWritableTable(d.After.Find(ref))
		if old == nil || next == nil || !next.HasHistory() || next.Revision() == old.Revision() {
			continue
		}
		oldFields, fields := d.Before.RelayFields(ref.Name), d.After.RelayFields(ref.Name)
		if oldFields == nil || fields == nil {
			continue
		}
		oldFields, fields = oldFields[1:], fields[1:] // the first is ast.OpField

		former := map[ident.Name]ast.FieldDecl{}
		oldNumbers := old.History().Numbers()
		for i, number := range next.History().Numbers() {
			field := fields[i]
			hasName := func(other ast.FieldDecl) bool { return other.Name.Name == field.Name.Name }
			position := slices.Index(oldNumbers, number)
			switch {
			case position < 0 && slices.ContainsFunc(oldFields, hasName):
				former[field.Name.Name] = ast.FieldDecl{Name: ast.Ident{Name: ident.Name("_added__" + strconv.Itoa(number))}}
			case position >= 0 && (!hasName(oldFields[position]) || oldFields[position].ExternalName != field.ExternalName):
				former[field.Name.Name] = oldFields[position]
			}
		}
		if len(former) == 0 {
			continue
		}
		if moved == nil {
			moved = movedColumns{}
		}
		moved[ref.Name] = former
	}
	return moved
}

// withOldNames returns a compilation whose plans have the names from before the change.
func (c *compilation) withOldNames(moved movedColumns) *compilation {
	renamed := *c
	renamed.formerFields = sqlapi.FormerFields(moved)
	return &renamed
}

// followMovedColumns returns the stored parts of a view with the new names of the fields that they read.
// It returns nil if the new query computes something else than the old one.
func (c *compilation) followMovedColumns(
	old, view *ast.CreateView, parts []ast.Definition, moved movedColumns,
) []ast.Definition {
	compiled := astutil.CompiledOf(old)
	replayed := func(table ident.Ref) bool { return slices.Contains(compiled.Replayed, astutil.ObjectOf(table)) }
	before := c.plan(c.Before, old, compiled.Generation, replayed)
	after := c.withOldNames(moved).plan(c.After, view, compiled.Generation, replayed)
	if after.Compiled == nil || !maps.Equal(c.computation(before.Parts), c.computation(after.Parts)) {
		return nil
	}

	parts = slices.Clone(parts)
	for table, former := range moved {
		newNames := map[ident.Name]ident.Name{}
		for name, field := range former {
			newNames[field.Name.Name] = name
		}
		for i, part := range parts {
			reader, ok := part.(*ast.CreateProcessor)
			if ok && reader.Inputs.From[0].Relay.Name == table+ast.WeightedSuffix {
				parts[i] = withInputFields(reader, newNames)
			}
		}
	}
	return parts
}

// withInputFields returns a copy of an operator that reads some fields of its input under new names.
func withInputFields(reader *ast.CreateProcessor, newNames map[ident.Name]ident.Name) *ast.CreateProcessor {
	reader = astutil.Clone(reader)
	astutil.EachStruct(reader, func(node any) {
		path, ok := node.(*ast.Path)
		if ok && path.Scope == ast.ScopeInput && newNames[path.Field.Name] != "" {
			path.Field.Name = newNames[path.Field.Name]
		}
	})
	return reader
}
