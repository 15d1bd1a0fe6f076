// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// columnPins finds the views that must keep the meaning of their names, because a change may give their
// inputs other columns; see generations.Planner.PinColumns. Those changes are CREATE OR REPLACE VIEW,
// ALTER TABLE, the refresh of a mirror, and a DROP after which another object gets the name.
//
// In PostgreSQL's dialect, a * keeps its columns too. In DuckDB's it follows its input, so a view is
// pinned only if generations.MayRebindName holds.
type columnPins struct {
	// resolvedIn has the definitions that gave each such view its meaning, by its storage name.
	// The entry is nil for a view that no statement has created, and stands for the base.
	resolvedIn map[ident.Name]*catalog.Catalog
	// stepwise applies the changes one at a time, and so compiles each view as its statement found
	// the domain. It is nil until a statement changes an input of a view that an earlier one has created.
	stepwise *candidate
	// pinned has the storage names of the views whose query has been changed.
	pinned map[ident.Name]bool
	// declared is the argument of DeclaredViews, or nil. restated becomes Candidate.Restated.
	declared func(view ident.Name) bool
	restated map[ident.Ref]bool
	// restored is the argument of PinRestored, or nil.
	restored *generations.Restoration
}

// PinRestored makes the names in the query of a restored view keep the meaning that they had at the point.
func PinRestored(r *generations.Restoration) Option {
	return func(c *candidate) { c.sql.pins.restored, c.sql.pins.pinned = r, map[ident.Name]bool{} }
}

// pointOf returns the definitions of the point for the view of PinRestored, or nil for another view. Inputs
// that were renamed since have their present names.
func (p *columnPins) pointOf(c *candidate, view *ast.CreateView) *catalog.Catalog {
	if p.restored == nil || p.restored.As != view.DefName() {
		return nil
	}
	point := p.restored.Point
	for _, name := range c.now.InputNames(view) {
		input := c.now.Relation(name)
		if input == nil || point.Relation(name) != nil {
			continue
		}
		if old := point.FindStored(input.DefKind(), input.Head().StoredAs()); old != nil {
			point = renamedCatalog(point, point.Ref(old), c.now.Ref(input))
		}
	}
	return &point
}

// DeclaredViews names the views whose queries must stay as a file has them. They are never pinned: a *
// follows its input, and a name that would get another meaning is an error.
func DeclaredViews(declared func(view ident.Name) bool) Option {
	return func(c *candidate) { c.sql.pins.declared, c.sql.pins.restated = declared, map[ident.Ref]bool{} }
}

// noteStatement is called before change i is applied. compiled means that all earlier ones have been compiled.
func (p *columnPins) noteStatement(c *candidate, i int, compiled bool) {
	current := func() catalog.Catalog {
		if compiled {
			return c.now
		}
		return p.catalogBefore(c, i)
	}
	switch s := c.changes[i].(type) {
	case *ast.CreateView:
		old := c.now.Find(c.now.Ref(s))
		if old != nil && s.OrReplace {
			delete(p.resolvedIn, old.Head().StoredAs())
			// The readers of an outdated view follow its correction, as they do after REFRESH.
			if !astutil.Equivalent(old, plainView(s)) || !old.(*ast.CreateView).IsUncorrected() {
				p.noteChange(c, s.DefName(), current)
			}
		} else if old == nil {
			delete(p.resolvedIn, c.withStorageName(s).Head().StoredAs())
		}
	case *ast.Alter:
		changesColumns := func(op ast.AlterOp) bool {
			return op.Verb == ast.AddColumn || op.Verb == ast.AlterColumns || op.Verb == ast.RefreshColumns
		}
		if s.Kind == ident.KindTable && slices.ContainsFunc(s.Ops, changesColumns) {
			p.noteChange(c, s.Name.Name, current)
		}
	case *ast.Drop:
		if !ast.IsSQL(s.Kind) || s.Cascade {
			return
		}
		for _, name := range s.Names() {
			// A view may precede the statements that define its input. But ALTER TABLE replaces a writable
			// table with a copy, and the earlier views of its transaction must not see that.
			if ast.AsWritableTable(c.now.Relation(name.Name)) != nil {
				p.noteChange(c, name.Name, current)
			} else {
				p.noteChange(c, name.Name, nil)
			}
		}
	}
}

// noteRename is called before an object is renamed. It keeps the names in resolvedIn equal to those in
// the queries. If the object takes the name of a dropped one, that name keeps its earlier meaning.
func (p *columnPins) noteRename(c *candidate, from, to ident.Ref) {
	base := c.base
	renamed := map[*catalog.Catalog]bool{}
	for view, earlier := range p.resolvedIn {
		switch {
		case earlier == nil && base.Find(to) != nil: // the base is about to give the dropped one another name
			p.resolvedIn[view] = &base
		case earlier != nil && !renamed[earlier] && earlier.Find(from) != nil && earlier.Find(to) == nil:
			renamed[earlier] = true
			*earlier = renamedCatalog(*earlier, from, to)
		}
	}
}

// noteChange records the readers of a table or view that is about to change, and their readers, which a *
// can pass new columns on to. current returns the compiled definitions at this point. If it is nil, and
// in DuckDB's dialect, the views with a statement get the new columns.
func (p *columnPins) noteChange(c *candidate, input ident.Name, current func() catalog.Catalog) {
	relation := c.now.Relation(input)
	if relation == nil {
		return
	}
	if p.resolvedIn == nil {
		p.resolvedIn, p.pinned = map[ident.Name]*catalog.Catalog{}, map[ident.Name]bool{}
	}
	pinsCreated := current != nil && c.dialect == ast.Postgres
	var uncompiled map[ident.Name][]ident.Ref
	if pinsCreated {
		uncompiled = c.uncompiledReaders()
	}

	catalog.Closure([]ident.Ref{c.now.Ref(relation)}, func(changed ident.Ref, add func(ident.Ref)) {
		for _, ref := range slices.AppendSeq(uncompiled[changed.Name], c.now.Referrers(changed)) {
			view, ok := c.now.Find(ref).(*ast.CreateView)
			if !ok {
				continue
			}
			switch _, known := p.resolvedIn[view.StoredAs()]; {
			case known:
			case view.Compiled != nil && c.entry(ref).origin == stored:
				p.resolvedIn[view.StoredAs()] = nil
				add(ref)
			case pinsCreated:
				p.resolvedIn[view.StoredAs()] = new(current())
			}
		}
	})
}

// catalogBefore returns the compiled definitions before change i.
func (p *columnPins) catalogBefore(c *candidate, i int) catalog.Catalog {
	if p.stepwise == nil {
		p.stepwise = newCandidate(c.committed, c.options)
		p.stepwise.early, p.stepwise.finalEdit = true, nil
	}
	for _, change := range c.changes[len(p.stepwise.changes):i] {
		p.stepwise.apply([]ast.Statement{change})
	}
	return p.stepwise.now
}

// apply changes the query of a view if its meaning depends on that. Its inputs must have been compiled.
func (p *columnPins) apply(c *candidate, e *entry) fault.Diagnostics {
	view := e.def.(*ast.CreateView)
	earlier, noted := p.resolvedIn[view.StoredAs()]
	if point := p.pointOf(c, view); point != nil {
		earlier, noted = point, true
	}
	if !noted {
		return nil
	}
	if earlier == nil {
		earlier = &c.base
	}
	mayRebind := generations.MayRebindName(*earlier, c.now, view)
	if c.dialect != ast.Postgres && !mayRebind {
		return nil
	}
	query, errs := c.views.PinColumns(c.sqlDomain(), *earlier, view)
	isAffected := query != view.Query || errs != nil
	if isAffected && p.declared != nil && p.declared(view.DefName()) {
		if mayRebind {
			return fault.Diagnostics{fault.At(fault.StageResolve, fault.SQLName, view.Name.Span,
				"the columns of an input change, so a name in its query would stand for another column",
				"qualify the name with its table, as in t.name, or select the columns of that input in a subquery")}
		}
		p.restated[e.ref] = true
		return nil
	}
	if query != view.Query {
		view = astutil.Clone(view)
		view.Query = query
		e.def, e.written = view, nil
		c.now = c.now.With(view)
		p.pinned[view.StoredAs()] = true
	}
	return errs
}
