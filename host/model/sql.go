// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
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
	outcomes map[ident.Ref]*generations.Outcome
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
	// sourceResets has the reason for each table that a refresh resets.
	sourceResets map[ident.Ref]string
	pins         columnPins
	// startsHistories is set by the option StartHistories.
	startsHistories bool
}

func newSQLState() sqlState {
	return sqlState{
		outcomes: map[ident.Ref]*generations.Outcome{}, failed: map[ident.Ref]bool{}, restored: map[ident.Ref]bool{},
		restarted: map[ident.Ref]ident.Ref{}, pending: map[ident.Ref]bool{},
		sourceResets: map[ident.Ref]string{}, droppedTables: map[ident.Name]bool{},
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
		affected := catalog.Closure(changed, func(ref ident.Ref, add func(ident.Ref)) {
			if ast.IsWriteLog(c.now.Find(ref)) { // it names all writable tables, but its owner depends on none
				return
			}
			add(c.now.Declared(ref))
			for user := range c.now.Referrers(ref) {
				add(user)
			}
		})
		affected = slices.DeleteFunc(affected, func(ref ident.Ref) bool { return !ast.IsSQL(ref.Kind) || c.sql.restored[ref] })
		slices.SortFunc(affected, catalog.CompareRefs)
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
	if conflict := c.nameConflict(e, out.Parts); conflict != nil {
		out = &generations.Outcome{Errors: conflict}
	}
	c.sql.outcomes[ref] = out
	c.setParts(change, e, out.Parts)
	if out.Compiled == nil {
		c.sql.failed[ref] = true
	} else {
		c.setCompiled(e, out.Compiled)
		c.connectFeeds(change, out.Parts)
	}
	c.touch(change, ref)
}

func (c *candidate) compileEntry(e *entry) *generations.Outcome {
	if ast.IsLetters(e.def) {
		return &generations.Outcome{Compiled: new(astutil.CompiledOf(e.def)), Parts: c.now.PartDefinitions(e.ref)}
	}
	if view, ok := e.def.(*ast.CreateView); ok {
		if failure := c.compileInputs(e.ref, view); failure != nil {
			return failure
		}
		if errs := c.sql.pins.apply(c, e); errs != nil {
			return &generations.Outcome{Errors: errs}
		}
		out, rewound := c.views.Compile(c.sqlDomain(), e.def.(*ast.CreateView))
		c.resets = append(c.resets, rewound...)
		recordExpiry(c.base.Find(e.ref), view, out)
		return out
	}
	if failure := c.inferColumns(e); failure != nil {
		return failure
	}
	var out *generations.Outcome
	table := e.def.(*ast.CreateTable)
	switch {
	case table.Writable:
		out = c.compileWritableTable(e.ref, table)
	case len(table.Key) > 0:
		out = c.compileKeyedTable(e.ref, table)
	default:
		out = c.compileTable(e.ref, table)
	}
	if out.StartsAgain() {
		out.NewSource = c.replacesSource(c.base.Find(e.ref).(*ast.CreateTable), table)
	}
	if out.StartsAgain() && c.allStarts() > 0 && !table.Writable {
		c.views.MarkLoss(c.sqlDomain(), e.ref, out)
	}
	return out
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
	e.def, e.written = astutil.Clone(e.def), nil
	e.def.Head().Compiled = compiled
	c.now = c.now.With(e.def)
}

// restartDownstream resets the keyed state that has counted the rows of a former generation, because it
// would count them twice. It returns the views that must be compiled again for that.
func (c *candidate) restartDownstream(owners []ident.Ref) (views []ident.Ref) {
	for _, owner := range owners {
		if !c.startsAgain(owner) {
			continue
		}
		for _, ref := range c.now.AllDownstream(c.ref(ident.KindRelay, owner.Name)) {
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

func (c *candidate) startsAgain(ref ident.Ref) bool { return c.sql.outcomes[ref].StartsAgain() }

// sqlDomain returns the present state of the candidate. It does not follow later changes.
func (c *candidate) sqlDomain() generations.Domain {
	return generations.Domain{
		Committed: c.committed, Before: c.base, After: c.now, Starts: c.allStarts(), Running: c.running,
		Compiler: c.sqlCompiler(), Outcomes: c.sql.outcomes, Restarted: c.sql.restarted,
		Restoration: c.views.Restoration,
	}
}

// listSQLEffects completes a result whose Puts are known.
func (c *candidate) listSQLEffects(result *Candidate) {
	result.Restated = c.sql.pins.restated
	for i, put := range result.Puts {
		old := c.base.Find(put.Ref)
		owner, restarted := c.sql.restarted[put.Ref]
		refilled := sinkid.TargetResets(old) != sinkid.TargetResets(put.Definition)
		unchanged := (restarted || refilled || ast.IsSQL(put.Ref.Kind)) && old != nil && astutil.Equivalent(old, put.Definition)
		unchanged = unchanged && old.Head().Retention.Equal(put.Definition.Head().Retention)
		isPinned := put.Ref.Kind == ident.KindView && c.sql.pins.pinned[put.Definition.Head().StoredAs()]
		unchanged = unchanged || isPinned && !c.views.HasStatement(put.Ref)
		result.Puts[i].Derived = unchanged || ast.IsGenerated(put.Definition) || put.Definition.Head().MemberOf != ""
		if c.views.HasStatement(put.Ref) && generations.PendingOf(old) != nil {
			result.Puts[i].Derived, result.Puts[i].Note = false, "its pending change is cancelled"
		}
		out := cmp.Or(c.sql.outcomes[put.Ref], new(generations.Outcome))
		result.Puts[i].Explain = out.Explain
		switch {
		case c.allStarts() == 0:
		case out.Change.Plan != "":
			result.ViewChanges = append(result.ViewChanges, out.Change)
			if out.Reset != "" {
				c.listRepeats(result, put)
			}
		case c.startsAgain(put.Ref):
			result.Restarts = append(result.Restarts, StateLoss{put.Ref, c.sql.outcomes[put.Ref].Reset})
			c.listRepeats(result, put)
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
	for _, table := range astutil.CompiledOf(c.Catalog.Find(r.Ref)).Replayed {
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

// listRepeats adds the readers of a table or view that starts again to Repeats and RecountingGuests.
func (c *candidate) listRepeats(result *Candidate, owner Put) {
	repeated := owner.Ref
	text := "it repeats the rows of " + object(owner.Ref) + "; its sink keeps the old rows"
	if compiled := astutil.CompiledOf(owner.Definition); len(compiled.Missed) > 0 && len(compiled.Replayed) == 0 {
		repeated = ident.Ref{}
		text = "it writes the results of " + object(owner.Ref) + " over later rows only; its sink keeps the old rows"
	}
	readers := catalog.Closure([]ident.Ref{c.ref(ident.KindRelay, owner.Ref.Name)}, func(ref ident.Ref, add func(ident.Ref)) {
		for next := range c.now.Downstream(ref) {
			if !ast.IsGenerated(c.now.Find(next)) { // a view lists its own emitters
				add(next)
			}
		}
	})
	for _, ref := range readers {
		if emitter, ok := c.base.Find(ref).(*ast.CreateEmitter); ok && !generations.IsCorrected(c.base, c.now, emitter) {
			result.Repeats = append(result.Repeats, Repeat{ref, text, repeated})
		}
		if ast.StateOf(ref.Kind) == ast.Checkpoints && repeated != (ident.Ref{}) {
			result.RecountingGuests = append(result.RecountingGuests, ref)
		}
	}
}

// compileInputs compiles the views that a view reads. It returns nil unless an input is invalid.
func (c *candidate) compileInputs(ref ident.Ref, view *ast.CreateView) (failure *generations.Outcome) {
	c.sql.path = append(c.sql.path, ref)
	defer func() { c.sql.path = c.sql.path[:len(c.sql.path)-1] }()
	for _, item := range view.Query.Tables() {
		name := c.now.InputName(item)
		input := c.ref(c.now.InputKind(name), name)
		if slices.Contains(c.sql.path, input) {
			d := fault.At(fault.StageResolve, fault.SQLUnsupported, item.Name.Span, object(input)+" would read itself",
				"a view cannot be recursive")
			d.Related = []ident.Ref{input}
			return &generations.Outcome{Errors: fault.Diagnostics{d}}
		}
		if def := c.now.Find(input); ast.IsPrivate(def) {
			return &generations.Outcome{Errors: fault.Diagnostics{ownedError(def, item.Name.Span, "read")}}
		}
		c.compile(input)
		if c.isUnresolved(name) {
			return &generations.Outcome{Warnings: fault.Diagnostics{uncheckedWarning(ref, name, item.Name.Span)}}
		}
		if c.sql.failed[input] {
			return &generations.Outcome{}
		}
	}
	return nil
}
