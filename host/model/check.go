// SPDX-License-Identifier: Apache-2.0

package model

import (
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/losses"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/print"
)

// Build makes the graph of a domain from its stored definitions, in any order. Diagnostics are
// reported without a place, because no statement was submitted; then there is no graph.
func Build(domain ident.Domain, definitions []ast.Definition, options ...Option) (*Graph, fault.Diagnostics) {
	return buildWhole(newWhole(catalog.New(domain, definitions), options))
}

func buildWhole(c *candidate, all []ident.Ref) (*Graph, fault.Diagnostics) {
	graph := build(c, all)
	if diagnostics, _ := c.found.sorted(); len(diagnostics) > 0 {
		return nil, diagnostics
	}
	for _, plan := range Plans[Ingestor](graph) {
		if c.now.Idle(plan.Definition) {
			graph.Idle = append(graph.Idle, &plan.Node)
		}
	}
	for name, predecessor := range Predecessors(c.now) {
		plan := graph.Emitter(name)
		plan.Predecessor = predecessor
		plan.Fingerprint = plan.Fingerprint.with("waits")
	}
	graph.Nodes = slices.DeleteFunc(graph.Nodes, func(n *Node) bool { return slices.Contains(graph.Idle, n) })
	return graph, nil
}

func newWhole(definitions catalog.Catalog, options []Option) (c *candidate, all []ident.Ref) {
	c = newCandidate(definitions, options)
	c.whole = true
	for def := range definitions.All() {
		all = append(all, c.base.Ref(def))
	}
	return c, all
}

// Candidate is the outcome of a check. Graph and everything about the difference are set only when nothing was wrong.
type Candidate struct {
	// Graph is the candidate as a whole; CheckChanges makes none.
	Graph *Graph
	// Catalog has the definitions after the changes.
	Catalog catalog.Catalog
	// Puts are the definitions that are new or differ from the base, sorted by kind and name; Drops those that are gone. An object that
	// was dropped and created in one run is one modification and only in Puts; if it did not change it is in neither.
	Puts  []Put
	Drops []ident.Ref
	// Grants has the changes of privileges, under the names that the relations have after all changes.
	Grants []ident.GrantChange
	// Cascaded lists the objects that CASCADE has dropped.
	Cascaded []ident.Ref
	// Renames lists the puts that have a new name. Their old names are not in Drops, which has the names from
	// before the changes. So a dropped name is also in Puts if a renamed object has taken it.
	Renames []Rename
	// Renewals are the WASM processors that stay and lose their saved state.
	Renewals []Renewal
	// GuestNotes has an entry for each WASM processor whose guest sees other names or fields than a user
	// would expect from the changes.
	GuestNotes []GuestNote
	// LostTimeouts has an entry for each WASM processor whose guests lose their timeouts if the domain is running.
	LostTimeouts []GuestNote
	// StoragePuts has the definitions, not in Puts, of which only ast.Create.StorageInfo changes.
	StoragePuts []Put
	// Rerouted lists the operators that could not send the results in their outbox after the change,
	// because a route is gone or its relay has other fields or another branch.
	Rerouted []ident.Ref
	// ViewChanges lists the views that get a new generation in a domain that has run, unless a table resets them.
	ViewChanges []generations.ViewChange
	// Restated has the DeclaredViews that would be pinned without that option. Each needs a statement of its
	// own, after those of its inputs, to get the planned columns.
	Restated map[ident.Ref]bool
	// Staging is nil unless some of those should be built before the changes take effect.
	Staging *generations.Staging
	// Switches is set by the option Adopt. Adopted is false if the changes do not arrive at its generations.
	Switches, Adopted bool
	// Restarts lists the other tables and views that start a new generation, and the operators that are reset
	// with any. Repeats lists the emitters whose sinks are not corrected.
	Restarts []StateLoss
	Repeats  []Repeat
	// RecountingGuests lists the WASM processors that get the rows of those again. They do not start again too.
	RecountingGuests []ident.Ref
	// Losses lists all state that the changes end. It is empty in a domain that has never run.
	Losses losses.List
	// MemoryGrowth is the estimated growth of the definitions in bytes. It is 0 without MemoryRoom.
	MemoryGrowth int64
	// Existed tells for each change whether it was a CREATE IF NOT EXISTS whose object exists; Notices what to tell about it, mostly empty.
	Existed []bool
	Notices []string
	// At tells for each diagnostic the index of the change its span points into.
	At []int
	// Warnings are likely mistakes in the changes. Their spans point into the submitted text.
	Warnings fault.Diagnostics
	// MirrorWarnings names the tables and changes that a new or refreshed mirror does not follow.
	MirrorWarnings []string
	// SampleReports describes the columns that LIKE SOURCE has inferred, if the user should check their types.
	SampleReports []string

	base        catalog.Catalog // before the changes, but with their renames
	baseDrops   []ident.Ref     // Drops, with their names in base
	level       Level
	keyedLosses []StateLoss
}

// Put is a definition to store.
type Put struct {
	Ref        ident.Ref
	Definition ast.Definition
	// Dependencies are the objects the definition names, each once, sorted by kind and name.
	Dependencies []ident.Ref
	// CapacityOnly says that the definition differs from the stored one in nothing but the capacity of a relay.
	CapacityOnly bool
	// Pauses says that it differs in nothing but the module, limits or policies of a WASM processor, which is paused for that if it runs.
	Pauses bool
	// Reset is set if an ingestor reads its source again, or another operator starts empty. Its definition
	// may be unchanged.
	Reset bool
	// Derived is set if the put needs no statement, because it follows from a table or view.
	Derived bool
	// Explain returns the plan of a view as a tree. It is nil unless the change has compiled the view.
	Explain func() string
	// NamesOnly is set if only names differ: that of the definition, or those that it refers to.
	NamesOnly bool
	// Note describes what the change means for state that is kept. It is usually empty.
	Note string
	// Level is the pause that this definition needs in a running domain.
	Level Level
}

// Level is the quiesce level of the change. A stopped domain has nothing to quiesce.
func (c *Candidate) Level(running bool) Level {
	if !running {
		return LevelDynamic
	}
	return c.level
}

// Check applies CREATE, ALTER and DROP statements of one model run to the base in written order and
// validates the result as one graph. The spans of every diagnostic count bytes of the text that the
// change at Candidate.At was parsed from; an error of a stored definition is reported at the change
// that caused it, with the stored object in Related. The result is never nil. Statements are only
// read.
func Check(domain ident.Domain, base []ast.Definition, changes []ast.Statement, options ...Option) (*Candidate, fault.Diagnostics) {
	c, all := newWhole(catalog.New(domain, base), options)
	return c.check(changes, func() []ident.Ref { return append(all, c.recent...) })
}

// CheckChanges is Check for a base that is known to be sound. It looks only at what the changes concern.
func CheckChanges(base catalog.Catalog, changes []ast.Statement, options ...Option) (*Candidate, fault.Diagnostics) {
	c := newCandidate(base, options)
	return c.check(changes, c.affected)
}

func (c *candidate) check(changes []ast.Statement, objects func() []ident.Ref) (*Candidate, fault.Diagnostics) {
	result := &Candidate{}
	result.Existed, result.Notices = c.apply(changes)
	result.Switches = c.views.Switches()
	c.base, result.Adopted = c.views.RevealPending(c.sqlDomain())
	c.retractFieldRenames()
	c.countTargetResets()
	var graph *Graph
	if c.chargeMemory() {
		graph = build(c, objects())
	}
	diagnostics, at := c.found.sorted()
	if len(diagnostics) > 0 {
		result.At = at
		return result, diagnostics
	}
	if c.whole {
		result.Graph = graph
	}
	c.recordFirstReads()
	c.recordSerial()
	c.difference(result)
	c.listSQLEffects(result)
	result.MirrorWarnings = c.refreshes.report()
	result.SampleReports = c.sampleReports
	c.compareState(graph, result)
	c.compareGuests(graph, result)
	result.base, result.Catalog, result.MemoryGrowth = c.base, c.now, c.memory.total
	c.recordOriginalGroups(result)
	c.listRenames(result)
	result.Cascaded = c.cascaded
	result.Grants = c.grants
	result.Staging = stagingOf(c, result)
	result.Losses = listLosses(c, result)
	reportLosses(c, result)
	warnOfLongerRetentions(c, result.Puts)
	if len(c.found) > 0 {
		diagnostics, at = c.found.sorted()
		return &Candidate{Existed: result.Existed, Notices: result.Notices, At: at}, diagnostics
	}
	result.Warnings, _ = c.warnings.sorted()
	return result, nil
}

// Effect is what becomes of one object, as a running domain sees it.
type Effect uint8

// The effects.
const (
	Unchanged Effect = iota
	Resized          // only the capacity of a relay differs
	Unused           // a resource, with which nothing runs yet
	Paused           // what ALTER sets of a WASM processor differs
	Rebuilt          // anything else is new or differs
	Dropped
)

func (c *candidate) effect(ref ident.Ref) Effect {
	if c.now.Find(ref) != nil && c.rewritten(ref) {
		return Rebuilt
	}
	return c.editEffect(ref)
}

// editEffect is the effect of all changes but renames.
func (c *candidate) editEffect(ref ident.Ref) Effect {
	switch old, next := c.base.Find(ref), c.now.Find(ref); {
	case old != nil && next != nil && slices.Contains(c.resets, ref):
		return Rebuilt
	case c.reroutesWriteLog(ref):
		return Rebuilt
	case old == next:
		return Unchanged
	case next == nil:
		return Dropped
	case ref.Kind == ident.KindResource:
		return Unused
	case old == nil, ref.Kind == ident.KindClient && c.base.Client(old).Terms().Stored() != c.now.Client(next).Terms().Stored():
		return Rebuilt
	case ref.Kind == ident.KindSchema && old.Head().StorageInfo != next.Head().StorageInfo:
		return Rebuilt
	case retired.Is(old) && old.Head().StorageInfo != next.Head().StorageInfo:
		return Rebuilt
	case !astutil.SameRecords(old, next), changesTarget(old, next):
		return Rebuilt
	case astutil.Shape(old) == astutil.Shape(next):
		if c.respell && print.Statement(old) != print.Statement(next) {
			return Rebuilt
		}
		return Unchanged
	case astutil.FixedShape(old) == astutil.FixedShape(next):
		return Resized
	case alterable(old, next):
		return Paused
	}
	return Rebuilt
}

// difference compares the candidate with its base.
func (c *candidate) difference(result *Candidate) {
	for _, ref := range slices.SortedFunc(maps.Keys(c.touched), catalog.CompareRefs) {
		effect := c.effect(ref)
		switch effect {
		case Unchanged:
		case Dropped:
			result.Drops = append(result.Drops, ref)
		default:
			def := c.entry(ref).def
			level := c.level(ref, effect)
			result.level = max(result.level, level)
			result.Puts = append(result.Puts, Put{
				Ref: ref, Definition: def, Dependencies: c.now.Dependencies(def),
				CapacityOnly: effect == Resized, Pauses: effect == Paused,
				NamesOnly: c.rewritten(ref) && c.editEffect(ref) == Unchanged,
				Level:     level, Reset: slices.Contains(c.resets, ref),
			})
			if old, ok := c.base.Find(ref).(*ast.CreateSchema); ok {
				result.Puts[len(result.Puts)-1].Note = renamedFields(old, def.(*ast.CreateSchema))
			}
		}
	}
}
