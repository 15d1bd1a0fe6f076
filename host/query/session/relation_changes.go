// SPDX-License-Identifier: Apache-2.0

package session

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/query/ddl"
)

// relationChanges is what a list of definitions does to tables and views. All maps but origins have the
// names from before the first statement.
type relationChanges struct {
	// replaced has the relations that lose their rows, columns or name, with the action that does it.
	replaced map[ident.Name]string
	// dropped has a part of those, and touched also those that are altered in any other way.
	dropped, touched map[ident.Name]bool
	// redefined has the tables that get other columns or constraints in place.
	redefined map[ident.Name]bool
	// origins maps each name that has passed to another relation to the first name of that, or to one of
	// the constants below.
	origins map[ident.Name]ident.Name
}

// The values of relationChanges.origins that are not names.
const (
	noRelation   ident.Name = ""
	createdTable ident.Name = "\x00"
)

// isNewTable reports whether an origin is a table of the transaction itself, which may be staged.
func isNewTable(origin ident.Name) bool { return origin == createdTable || ast.SessionOf(origin) != "" }

// changesOf follows the names of relations through some statements. graph has the definitions before them.
func changesOf(graph *model.Graph, statements []ast.Statement) relationChanges {
	c := relationChanges{
		replaced: map[ident.Name]string{}, origins: map[ident.Name]ident.Name{},
		dropped: map[ident.Name]bool{}, touched: map[ident.Name]bool{}, redefined: map[ident.Name]bool{},
	}
	bare := func(name ident.Name) ident.Name { return ast.NameIn(graph.Domain, name) }
	for _, stmt := range statements {
		switch stmt := stmt.(type) {
		case *ast.CreateTable:
			name := bare(stmt.DefName())
			origin := c.origin(name)
			if origin == noRelation || graph.Catalog().Relation(origin) == nil { // else IF NOT EXISTS finds it
				c.origins[name] = createdTable
			}
		case *ast.CreateView:
			if stmt.OrReplace {
				c.replace(bare(stmt.DefName()), "the replacement of VIEW")
			}
		case *ast.ResetIngestor:
			c.replace(bare(stmt.Name.Name), "the reset of")
		case *ast.Alter:
			if ast.IsSQL(stmt.Kind) {
				c.alter(stmt, bare(stmt.Name.Name), bare(stmt.NewName().Name))
			}
		case *ast.Drop:
			for _, name := range stmt.Names() {
				if ast.IsSQL(stmt.Kind) {
					c.drop(stmt.Kind, bare(name.Name))
				}
			}
		}
	}
	return c
}

// origin returns the first name of the relation that has a name after the statements so far.
func (c relationChanges) origin(name ident.Name) ident.Name {
	if origin, ok := c.origins[name]; ok {
		return origin
	}
	return name
}

// replace records an action, to which it appends the name.
func (c relationChanges) replace(name ident.Name, action string) {
	if origin := c.origin(name); origin != noRelation && origin != createdTable {
		c.replaced[origin] = action + " " + string(name)
		c.touched[origin] = true
	}
}

func (c relationChanges) drop(kind ident.Kind, name ident.Name) {
	c.replace(name, "DROP "+kind.String())
	c.dropped[c.origin(name)] = true
	c.origins[name] = noRelation
}

func (c relationChanges) alter(stmt *ast.Alter, name, newName ident.Name) {
	origin := c.origin(name)
	c.touched[origin] = true
	if ast.Redefines(stmt) && origin != createdTable && !ddl.IsStaged(origin) {
		c.redefined[origin] = true
	}
	if slices.ContainsFunc(stmt.Ops, func(op ast.AlterOp) bool { return op.Verb == ast.RefreshColumns }) {
		c.replace(name, "the new columns of "+stmt.Kind.String())
	}
	if newName != name && origin != noRelation {
		c.replace(name, "the renaming of "+stmt.Kind.String())
		c.origins[name], c.origins[newName] = noRelation, origin
	}
}

// affectAny reports whether the changes touch one of the relations, or one that they read through views.
func (c relationChanges) affectAny(graph *model.Graph, relations []ident.Name) bool {
	pending := slices.Clone(relations)
	for i := 0; i < len(pending); i++ {
		if c.touched[pending[i]] {
			return true
		}
		def := graph.Catalog().Relation(pending[i])
		if def == nil {
			continue
		}
		for _, used := range def.References() {
			isRelation := ast.IsSQL(used.Kind) || used.Kind == ident.KindRelay
			if isRelation && !slices.Contains(pending, used.Name) {
				pending = append(pending, used.Name)
			}
		}
	}
	return false
}

// definesRelation reports whether a statement only creates, alters or drops tables, views or indexes, or
// changes the privileges on them.
func definesRelation(stmt ast.Statement) bool {
	switch stmt := stmt.(type) {
	case *ast.CreateTable, *ast.CreateView, *ast.CreateIndex:
		return true
	case *ast.GrantPrivileges:
		return stmt.On != ident.OnDatabase
	case *ast.Alter:
		return ast.InSchema(stmt.Kind)
	case *ast.Drop:
		return ast.InSchema(stmt.Kind)
	}
	return false
}

// parseQueued parses statements that the control plane has accepted.
func parseQueued(texts []string) []ast.Statement {
	statements := make([]ast.Statement, len(texts))
	for i, text := range texts {
		statements[i], _ = parse.Statement(text) // it was parsed before it was queued
	}
	return statements
}
