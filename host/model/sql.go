// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// A table or view is stored with the definitions that it compiles to, its parts. Only a change compiles;
// Build and a restore take the parts as they are.
//
// The parts follow from the base and from the statements after the changes, whatever their order. So
// dropping a view and creating it again in one transaction keeps its state, and a Run can compile a view
// again whenever a further statement concerns it.

// sqlState is what a candidate knows about its tables and views.
type sqlState struct {
	// outcomes has the latest result for each one that the changes concern.
	outcomes map[ident.Ref]*sqlOutcome
	// failed has those without parts, which a later statement may fix.
	failed map[ident.Ref]bool
	// restored has those that were created together with their parts.
	restored map[ident.Ref]bool
	// droppedTables has the storage names of the tables that the changes have dropped.
	droppedTables map[ident.Name]bool
	// restarted maps the views and operators downstream of a new generation to its table or view.
	restarted map[ident.Ref]ident.Ref
	// pending has those that are yet to be compiled, and path those that wait for their inputs.
	pending map[ident.Ref]bool
	path    []ident.Ref
	// refreshes has the mirrors that are yet to be refreshed.
	refreshes map[ident.Ref]refreshRequest
	// sourceResets has the reason for each table that a refresh resets.
	sourceResets map[ident.Ref]string
	// mirrorWarnings becomes Candidate.MirrorWarnings.
	mirrorWarnings []string
	switching      switchState
}

// sqlOutcome is the result of compiling a table or view.
type sqlOutcome struct {
	// compiled is nil after a failure. errs is then empty if only an input is invalid.
	compiled       *ast.Compiled
	parts          []ast.Definition
	errs, warnings fault.Diagnostics
	// reset is the reason why an existing table or view starts again without rows, or empty.
	reset string
	// explain is sqlapi.Plan.Explain if the parts are those of a view that was just compiled.
	explain func() string
	// kept is sqlapi.Plan.Kept.
	kept sqlapi.Kept
	// change is set for a new generation of a view that may have rows. serial and statistics are what the
	// compiler was given.
	change     ViewChange
	serial     int
	statistics map[string]int64
}

func newSQLState() sqlState {
	return sqlState{
		outcomes: map[ident.Ref]*sqlOutcome{}, failed: map[ident.Ref]bool{}, restored: map[ident.Ref]bool{},
		restarted: map[ident.Ref]ident.Ref{}, pending: map[ident.Ref]bool{},
		refreshes: map[ident.Ref]refreshRequest{}, sourceResets: map[ident.Ref]string{},
		switching: newSwitchState(), droppedTables: map[ident.Name]bool{},
	}
}

// compileSQL updates the parts of the tables and views that the last changes affect.
func (c *candidate) compileSQL() {
	if !c.now.HasSQL() {
		return
	}
	// A view that starts again resets the views that read it, so this repeats until none is left.
	changed := slices.AppendSeq(slices.Clone(c.recent), maps.Keys(c.sql.failed))
	for len(changed) > 0 {
		affected := closure(changed, func(ref ident.Ref, add func(ident.Ref)) {
			add(c.now.Declared(ref))
			for user := range c.now.Referrers(ref) {
				add(user)
			}
		})
		affected = slices.DeleteFunc(affected, func(ref ident.Ref) bool { return !ast.IsSQL(ref.Kind) || c.sql.restored[ref] })
		slices.SortFunc(affected, compareRefs)
		for _, ref := range affected {
			c.sql.pending[ref] = true
		}
		for _, ref := range affected {
			c.compile(ref)
		}
		c.compileCaptures(affected)
		changed = c.restartDownstream(affected)
	}
}

// compile updates a table or view if it is pending.
func (c *candidate) compile(ref ident.Ref) {
	if !c.sql.pending[ref] {
		return
	}
	delete(c.sql.pending, ref)
	delete(c.sql.failed, ref)
	delete(c.sql.outcomes, ref)
	e := c.entry(ref)
	if e == nil {
		return
	}
	change, touched := c.touched[ref]
	if !touched {
		change, _ = c.cause(ref)
	}

	out := c.compileEntry(e)
	if conflict := c.nameConflict(e, out.parts); conflict != nil {
		out = &sqlOutcome{errs: conflict}
	}
	c.sql.outcomes[ref] = out
	c.setParts(change, e, out.parts)
	if out.compiled == nil {
		c.sql.failed[ref] = true
	} else {
		c.setCompiled(e, out.compiled)
		c.connectFeeds(change, out.parts)
	}
	c.touch(change, ref)
}

func (c *candidate) compileEntry(e *entry) *sqlOutcome {
	if ast.IsLetters(e.def) {
		return &sqlOutcome{compiled: new(compiledOf(e.def)), parts: partsOf(c.now, e.ref)}
	}
	if view, ok := e.def.(*ast.CreateView); ok {
		return c.compileView(e.ref, view)
	}
	if failure := c.inferColumns(e); failure != nil {
		return failure
	}
	table := e.def.(*ast.CreateTable)
	if table.Writable {
		return c.compileWritableTable(e.ref, table)
	}
	if len(table.Key) > 0 {
		return c.compileKeyedTable(e.ref, table)
	}
	return c.compileTable(e.ref, table)
}

// nameConflict returns an error if another object has the name of a part.
func (c *candidate) nameConflict(owner *entry, parts []ast.Definition) fault.Diagnostics {
	for _, part := range parts {
		ref := c.now.Ref(part)
		other := c.now.Declared(ref)
		if c.now.Find(ref) != nil && other != owner.ref {
			d := fault.At(fault.StageResolve, fault.ObjectExists, owner.def.Head().Name.Span, object(other)+" exists already",
				"a table or view is also a relay and a schema of its name; choose another name")
			d.Related = []ident.Ref{other}
			return fault.Diagnostics{d}
		}
	}
	return nil
}

// setParts replaces the parts of a table or view.
func (c *candidate) setParts(change int, owner *entry, parts []ast.Definition) {
	kept := make(map[ident.Ref]bool, len(parts))
	for _, part := range parts {
		ref := c.now.Ref(part)
		kept[ref] = true
		if c.now.Find(ref) != part {
			c.put(change, c.withFieldNames(c.withStorageName(part)), owner.origin)
		}
	}
	for ref := range c.now.Parts(owner.ref) {
		if !kept[ref] {
			c.remove(change, ref)
		}
	}
}

func (c *candidate) setCompiled(e *entry, compiled *ast.Compiled) {
	e.def, e.written = cloneWithSpans(e.def), nil
	e.def.Head().Compiled = compiled
	c.now = c.now.With(e.def)
}

// compiledOf returns what is recorded for a table or view, or the zero value. def may be nil.
func compiledOf(def ast.Definition) ast.Compiled {
	if def == nil || def.Head().Compiled == nil {
		return ast.Compiled{}
	}
	return *def.Head().Compiled
}

// sameRecords reports whether two definitions agree in what is stored beside their SQL.
func sameRecords(a, b ast.Definition) bool {
	x, y := a.Head(), b.Head()
	return reflect.DeepEqual(x.Generated, y.Generated) && shape(x.Compiled) == shape(y.Compiled) &&
		x.MemberOf == y.MemberOf && reflect.DeepEqual(x.Inferred, y.Inferred) && reflect.DeepEqual(x.Mirror, y.Mirror)
}

func objectOf(ref ident.Ref) ast.Object { return ast.Object{Kind: ref.Kind, Name: ref.Name} }

// asParts returns copies of the compiler's definitions that belong to owner. A span that comes from another
// statement, such as an inlined view, is replaced with that of the owner's name.
func asParts(owner ast.Definition, definitions []ast.Definition) []ast.Definition {
	parts := make([]ast.Definition, len(definitions))
	for i, def := range definitions {
		part := cloneWithSpans(def)
		eachStruct(reflect.ValueOf(part), func(node any) {
			if span, ok := node.(*fault.Span); ok && *span != (fault.Span{}) {
				*span = spanWithin(owner, *span)
			}
		})
		*part.Head() = ast.Create{
			Node: owner.Head().Node, Name: ast.Ident{Name: def.DefName(), Span: owner.Head().Name.Span},
			Generated: &ast.Generated{Owner: ast.Object{Kind: owner.DefKind(), Name: owner.DefName()}},
		}
		if compiled := def.Head().Generated; compiled != nil {
			part.Head().Generated.Call = compiled.Call
			part.Head().Generated.JSONFields, part.Head().Generated.Table = compiled.JSONFields, compiled.Table
			part.Head().Generated.Layout, part.Head().Generated.Message = compiled.Layout, compiled.Message
		}
		parts[i] = part
	}
	return parts
}

// spanWithin returns span if it points into a definition, and otherwise the span of its name.
func spanWithin(def ast.Definition, span fault.Span) fault.Span {
	if whole := def.Where(); span.Length == 0 || span.Offset < whole.Offset || span.End() > whole.End() {
		return def.Head().Name.Span
	}
	return span
}

// restartDownstream resets the keyed state that has counted the rows of a former generation, because it
// would count them twice. It returns the views that must be compiled again for that.
func (c *candidate) restartDownstream(owners []ident.Ref) (views []ident.Ref) {
	for _, owner := range owners {
		if !c.startsAgain(owner) {
			continue
		}
		for _, ref := range allDownstream(c.now, c.ref(ident.KindRelay, owner.Name)) {
			ref = c.now.Declared(ref)
			if _, known := c.sql.restarted[ref]; known || c.base.Find(ref) == nil || c.startsAgain(ref) {
				continue
			}
			switch {
			case ref.Kind == ident.KindView:
				views = append(views, ref)
			case ast.StateOf(ref.Kind).Keyed() && c.allStarts() > 0:
				c.resets = append(c.resets, ref)
			default:
				continue
			}
			c.sql.restarted[ref] = owner
			c.touch(max(c.touched[ref], c.touched[owner]), ref)
		}
	}
	return views
}

func (c *candidate) startsAgain(ref ident.Ref) bool {
	out := c.sql.outcomes[ref]
	return out != nil && out.reset != ""
}

// listSQLEffects completes a result whose Puts are known.
func (c *candidate) listSQLEffects(result *Candidate) {
	result.MirrorWarnings = c.sql.mirrorWarnings
	if more := len(result.MirrorWarnings) - maxNamed; more > 0 {
		result.MirrorWarnings = append(result.MirrorWarnings[:maxNamed], fmt.Sprintf("DESCRIBE MIRROR lists %d more", more))
	}
	for i, put := range result.Puts {
		old := c.base.Find(put.Ref)
		owner, restarted := c.sql.restarted[put.Ref]
		refilled := targetResets(old) != targetResets(put.Definition)
		unchanged := (restarted || refilled || ast.IsSQL(put.Ref.Kind)) && old != nil && Equivalent(old, put.Definition)
		result.Puts[i].Derived = unchanged || ast.IsGenerated(put.Definition) || put.Definition.Head().MemberOf != ""
		if _, written := c.sql.switching.strict[put.Ref]; written && PendingOf(old) != nil {
			result.Puts[i].Derived, result.Puts[i].Note = false, "its pending change is cancelled"
		}
		out := cmp.Or(c.sql.outcomes[put.Ref], new(sqlOutcome))
		result.Puts[i].Explain = out.explain
		switch {
		case c.allStarts() == 0:
		case out.change.Plan != "":
			result.ViewChanges = append(result.ViewChanges, out.change)
			if out.reset != "" {
				result.Repeats = append(result.Repeats, c.repeatingEmitters(put)...)
			}
		case c.startsAgain(put.Ref):
			result.Restarts = append(result.Restarts, StateLoss{put.Ref, c.sql.outcomes[put.Ref].reset})
			result.Repeats = append(result.Repeats, c.repeatingEmitters(put)...)
		case restarted:
			result.Restarts = append(result.Restarts, StateLoss{put.Ref, object(owner) + " is reset"})
		}
	}
}

// ExplainRestart describes an element of Restarts.
func (c *Candidate) ExplainRestart(r StateLoss) string {
	if r.Ref.Kind == ident.KindTable {
		return "it starts again, because " + r.Reason
	}
	text := "its state is discarded, because " + r.Reason
	for _, table := range compiledOf(c.Catalog.Find(r.Ref)).Replayed {
		text += "; it reads " + table.String() + " again, without any files or records that were deleted"
	}
	return text
}

// Repeat describes what a new generation of a table or view means for the sink of an existing emitter.
type Repeat struct {
	Emitter ident.Ref
	Text    string
	// Repeated is the table or view whose earlier rows it writes again. It is zero if it writes only later ones.
	Repeated ident.Ref
}

func (c *candidate) repeatingEmitters(owner Put) (list []Repeat) {
	repeated := owner.Ref
	text := "it repeats the rows of " + object(owner.Ref) + "; its sink keeps the old rows"
	if compiled := compiledOf(owner.Definition); len(compiled.Missed) > 0 && len(compiled.Replayed) == 0 {
		repeated = ident.Ref{}
		text = "it writes the results of " + object(owner.Ref) + " over later rows only; its sink keeps the old rows"
	}
	readers := closure([]ident.Ref{c.ref(ident.KindRelay, owner.Ref.Name)}, func(ref ident.Ref, add func(ident.Ref)) {
		for next := range c.now.Downstream(ref) {
			if !ast.IsGenerated(c.now.Find(next)) { // a view lists its own emitters
				add(next)
			}
		}
	})
	for _, ref := range readers {
		if emitter, ok := c.base.Find(ref).(*ast.CreateEmitter); ok && !IsCorrected(c.base, c.now, emitter) {
			list = append(list, Repeat{ref, text, repeated})
		}
	}
	return list
}
