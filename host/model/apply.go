// SPDX-License-Identifier: Apache-2.0

package model

import (
	"strconv"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/defaults"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/mirrors"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// apply runs the changes over the base in written order. existed tells for each change whether it was an IF NOT EXISTS that found its
// object, and notices what to tell about it.
func (c *candidate) apply(changes []ast.Statement) (existed []bool, notices []string) {
	first := len(c.changes)
	c.changes, c.recent = append(c.changes, changes...), nil
	existed, notices = make([]bool, len(changes)), make([]string, len(changes))
	for n, s := range changes {
		i := first + n
		c.sql.pins.noteStatement(c, i, n == 0)
		c.grants.follow(c.now, s)
		switch one := s.(type) {
		case *ast.GrantPrivileges:
			c.grants.add(c, i, one)
		case ast.Definition:
			existed[n], notices[n] = c.create(i, replaceRoutine(c, i, replaceView(c, i, one)))
		case *ast.Alter:
			c.alterAndRename(i, one)
		case *ast.Rebind:
			c.rebind(i, one)
		case *ast.ResetIngestor:
			c.resetIngestor(i, one)
		case *ast.RefreshMirror:
			c.refreshes.addStatement(c, i, one)
		case *ast.Drop:
			c.drop(i, one)
		default:
			c.atChange(i, fault.At(fault.StageCheck, fault.RequestUnsupported, s.Where(), "this statement does not change the model of a domain", ""))
		}
	}

	// Derive the definitions that follow from the statements.
	c.refreshes.run(c)
	c.declareLetters()
	c.dropOrphanedIndexes()
	endPendingViews(c)
	c.compileSQL()
	if c.finalEdit != nil {
		c.finalEdit(len(c.changes) - 1)
	}
	c.connectWriteLog()
	c.connectSnapshots()
	c.connectLetters()
	c.fillDefaults()
	isolateRetired(c)
	return existed, notices
}

func (c *candidate) create(i int, def ast.Definition) (existed bool, notice string) {
	head := def.Head()
	if !modelKind(def.DefKind()) {
		c.atChange(i, fault.At(fault.StageCheck, fault.RequestUnsupported, head.Name.Span,
			def.DefKind().String()+" is not part of a domain", ""))
		return false, ""
	}
	ref := c.ref(def.DefKind(), def.DefName())
	if old := c.entry(ref); old != nil {
		if !head.IfNotExists {
			d := fault.At(fault.StageResolve, fault.ObjectExists, head.Name.Span, object(c.now.Declared(ref))+" exists already",
				fault.Lookup(fault.ObjectExists).Hint)
			if view, ok := c.now.Find(ref).(*ast.CreateView); ok {
				d.Hint = "to change its query, use " + view.ReplaceCommand() + "; otherwise " + d.Hint
			}
			if ref.Kind == ident.KindType {
				d.Cause = fault.DuplicateType
			}
			d.Related = []ident.Ref{ref}
			c.atChange(i, d)
			return false, ""
		}
		written := defaults.ExpandOver(c.now, infer.InferredLike(def, old.def), old.def)
		if !astutil.Equivalent(defaults.Expand(c.now, old.def), written) {
			notice = object(ref) + " already exists with a different definition and was not changed"
		}
		return true, notice
	}
	if ast.NamespaceOf(def) == ast.PublicSchema && head.IfNotExists {
		return true, ""
	}
	if namespace := ast.NamespaceOf(def); namespace != "" && !c.canCreateNamespace(i, namespace) {
		return false, ""
	}
	if ast.IsInlined(ref.Kind) && !c.canCreateInlined(i, def) {
		return false, ""
	}
	if head.Compiled != nil { // only a restore creates compiled definitions
		c.sql.restored[ref] = true
		def = astutil.Clone(def)
		def.Head().Compiled.FirstRead = min(head.Compiled.FirstRead, 1) // the starts may be counted again
	}
	if ref.Kind == ident.KindMirror && head.Mirror == nil { // a restored one has its members
		c.refreshes.add(i, ref, mirrors.Request{Span: nameSpan(c.changes[i])})
	}
	c.put(i, c.withFieldNames(c.withStorageName(def)), i)
	return false, ""
}

func (c *candidate) removeWithParts(i int, ref ident.Ref) {
	if table, ok := c.now.Find(ref).(*ast.CreateTable); ok {
		c.sql.droppedTables[table.StoredAs()] = true
	}
	for part := range c.now.Parts(ref) {
		c.remove(i, part)
	}
	c.remove(i, ref)
}

// remove deletes a definition on behalf of change i.
func (c *candidate) remove(i int, ref ident.Ref) {
	delete(c.entries, ref)
	c.drops[ref] = drop{i, nameSpan(c.changes[i])}
	c.now = c.now.Without(ref)
	c.touch(i, ref)
}

// unknownTarget reports that an ALTER or DROP names nothing.
func (c *candidate) unknownTarget(i int, ref ident.Ref, span fault.Span) {
	hint := c.nearest(ref)
	switch other := c.now.Relation(ref.Name).(type) {
	case *ast.CreateView:
		if ref.Kind == ident.KindTable {
			hint = string(ref.Name) + " is a view; change its query with " + other.ReplaceCommand()
		}
	case *ast.CreateTable:
		if ref.Kind == ident.KindView {
			hint = string(ref.Name) + " is a table; write TABLE instead of VIEW"
		}
	}
	d := fault.At(fault.StageResolve, fault.ObjectUnknown, span, "there is no "+object(ref)+" in domain "+string(c.domain), hint)
	switch ref.Kind {
	case ident.KindType:
		d.Cause = fault.UnknownType
	case ident.KindRoutine:
		d.Cause = fault.UnknownFunction
	}
	c.atChange(i, d)
}

// nearest is the hint for an object that does not exist.
func (c *candidate) nearest(ref ident.Ref) string {
	if c.hints == 0 {
		return ""
	}
	c.hints--
	var names []string
	for def := range c.now.OfKind(ref.Kind) {
		if !ast.IsPrivate(def) {
			names = append(names, string(def.DefName()))
		}
	}
	return suggestion(string(ref.Name), names)
}

// modelKind reports whether objects of the kind belong to a domain, so that a candidate holds them. A resource is no model and
// a step of its own in a transaction, which the caller knows; its definition is checked here like the others.
func modelKind(kind ident.Kind) bool {
	switch kind {
	case ident.KindNone, ident.KindDomain, ident.KindUser, ident.KindNode:
		return false
	default:
		return true
	}
}

var capacityRange = "the capacity of a relay is 1.." + strconv.FormatUint(1<<64-1, 10) + " batches"

// fillDefaults expands the submitted definitions that the last changes affect. Each is expanded from
// its written form every time, because a later statement of a transaction may create or replace the
// relay that a default comes from.
func (c *candidate) fillDefaults() {
	for _, ref := range c.affected() {
		if e := c.entries[ref]; e != nil && e.written != nil {
			if def := defaults.ExpandOver(c.now, e.written, c.base.Find(ref)); def != e.def {
				e.def, c.now = def, c.now.With(def)
			}
		}
	}
}
