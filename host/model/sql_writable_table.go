// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A writable table is a table with a key whose changes come from the write log of its domain:
//
//	write__log -> orders__changes -> orders__rows -> orders
//	         '--> items__changes  -> items__rows  -> items
//
// No source can supply its rows again. So DROP always deletes them, even if the same transaction
// creates the table again, and any other change keeps them or is rejected.

// recreatedReason is why a table loses its rows if it, or the one that it replaces, is writable.
const recreatedReason = "it is dropped and created again"

// compileWritableTable compiles a table without a source unless it is unchanged.
func (c *candidate) compileWritableTable(ref ident.Ref, table *ast.CreateTable) *generations.Outcome {
	old, _ := c.base.Find(ref).(*ast.CreateTable)
	continues := old != nil && !c.sql.droppedTables[old.StoredAs()]
	if !continues {
		old = nil
	}
	out := c.tableParts(ref, old, table)
	if out.Compiled == nil {
		return out
	}
	out.Parts = slices.DeleteFunc(out.Parts, ast.IsWriteLog) // connectWriteLog adds it
	if continues {
		errs := c.checkKeepsRows(old, table, out.Parts)
		if errs != nil {
			return &generations.Outcome{Errors: errs}
		}
		if table.HasHistory() {
			out.Compiled.History = table.Compiled.History
		}
		return out
	}
	*out.Compiled = ast.Compiled{
		Generation: out.Compiled.Generation + 1, Layout: out.Compiled.Layout, Serial: c.sqlDomain().NextSerial(),
		Uses: out.Compiled.Uses,
	}
	if c.base.Find(ref) != nil {
		out.Reset = recreatedReason
		c.resets = append(c.resets, c.ref(ident.KindResultTable, ref.Name+ast.RowsSuffix))
	}
	return out
}

// checkKeepsRows rejects a change after which the stored rows of a writable table would be reset or
// misread. ADD COLUMN can do that by taking the field name of one like "Unit Price".
func (c *candidate) checkKeepsRows(old, next *ast.CreateTable, parts []ast.Definition) fault.Diagnostics {
	var fields []ast.FieldDecl
	for _, part := range parts {
		if schema, ok := part.(*ast.CreateSchema); ok && schema.DefName() == next.DefName() {
			fields = schema.Fields[1:]
		}
	}
	oldNumbers, numbers := old.History().Numbers(), next.History().Numbers()
	for i, f := range ColumnFields(c.base, old)[:len(oldNumbers)] {
		position, found := slices.BinarySearch(numbers, oldNumbers[i])
		switch {
		case next.HasHistory() && !found: // it is dropped
		case found && astutil.Shape(fields[position]) == astutil.Shape(f):
		case next.Revision() != old.Revision() && fields[position].Type.Equal(f.Type):
		default:
			return fault.Diagnostics{fault.At(fault.StagePlan, fault.SQLHistoryLost, next.Name.Span,
				"the change would lose the values that TABLE "+string(next.DefName())+" stores as `"+string(f.Name.Name)+"`",
				"give a new column another name, or copy the rows to a new table with INSERT ... SELECT")}
		}
	}
	return nil
}

// describesWritableTable reports whether a changed definition is a relay, schema or branch that concerns
// only a writable table and the operators downstream of it.
func (c *candidate) describesWritableTable(def ast.Definition) bool {
	ref, owner := c.now.Ref(def), ast.OwnerOf(def).In(c.domain)
	return ast.AsWritableTable(c.now.Find(owner)) != nil && !ref.Kind.Operator() && !c.isSharedSchema(ref)
}

// connectWriteLog keeps the write log a part of the oldest writable table. It creates the log with the
// first table, and drops it with the last.
func (c *candidate) connectWriteLog() {
	isTable := func(changed ident.Ref) bool { return changed.Kind == ident.KindTable }
	if !slices.ContainsFunc(c.recent, isTable) {
		return
	}
	for table := range c.sql.restored {
		if ast.AsWritableTable(c.now.Find(table)) != nil { // the archive also has the log
			return
		}
	}
	var oldest ident.Name
	for table := range c.now.LoggedTables() {
		if !c.sql.failed[c.ref(ident.KindTable, table)] {
			oldest = table
			break
		}
	}
	if oldest == "" { // the log was a part of one of them
		return
	}
	ref, change := c.ref(ident.KindExpander, ast.WriteLogName), len(c.changes)-1
	if other := c.now.Find(ref); other != nil && !ast.IsWriteLog(other) {
		c.atChange(change, fault.At(fault.StageResolve, fault.ObjectExists, nameSpan(c.changes[change]),
			object(ref)+" exists already", "a table without FROM needs that name; rename the expander"))
		return
	}

	// Shortening the definition of an earlier release pauses the log, so it waits for a change that does.
	log := c.base.Find(ref)
	if !ast.IsWriteLog(log) || !c.now.SameLoggedTables(c.base) {
		log = c.withStorageName(writeLogDefinition(oldest))
	}
	c.put(change, log, stored)
}

// reroutesWriteLog reports whether ref is a write log that gains or loses a table. Its definition may
// stay the same.
func (c *candidate) reroutesWriteLog(ref ident.Ref) bool {
	return ast.IsWriteLog(c.now.Find(ref)) && c.base.Find(ref) != nil && !c.now.SameLoggedTables(c.base)
}

// writeLogDefinition returns the write log as a part of a table. It has only the route to that table;
// the catalog implies the others.
func writeLogDefinition(table ident.Name) *ast.CreateExpander {
	log := &ast.CreateExpander{}
	log.Kind, log.Name.Name = ident.KindExpander, ast.WriteLogName
	log.Generated = &ast.Generated{Owner: ast.Object{Kind: ident.KindTable, Name: table}, WriteLog: true}

	// The syntax requires one assignment. node.writeLog adds those of the other fields.
	op := ast.Ident{Name: descriptor.ChangeOp}
	log.Routes = []ast.Route{{
		To:        ast.Ident{Name: table + ast.ChangesSuffix},
		Construct: ast.Construct{Set: []ast.Assignment{{Field: op, Value: &ast.Path{Scope: ast.ScopeInput, Field: op}}}},
		Flush:     ast.Flush{Immediate: true},
		OnError:   ast.MessagePolicy{Policy: ast.PolicyWarn},
	}}
	return log
}
