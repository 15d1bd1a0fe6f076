// SPDX-License-Identifier: Apache-2.0

package desired

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/model/losses"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql"
)

// Action is what happens to an object.
type Action string

// The actions.
const (
	Create  Action = "create"
	Replace Action = "replace"
	Alter   Action = "alter"
	Rename  Action = "rename"
	Drop    Action = "drop"
	Send    Action = "upload"
	Start   Action = "start"
	Stop    Action = "stop"
	Pause   Action = "pause"
	Flush   Action = "flush"
	Note    Action = "note"
	Keep    Action = "keep"
	Rebuild Action = "rebuild"
	Reset   Action = "reset"
	Recount Action = "recount"
	Repeat  Action = "repeat"
	Grant   Action = "grant"
	Revoke  Action = "revoke"
)

// Changes reports whether the action changes an object. The others describe the effects of changes.
func (a Action) Changes() bool {
	return !slices.Contains([]Action{Pause, Flush, Note, Keep, Recount, Repeat}, a)
}

// Step is one line of a plan.
type Step struct {
	Action Action
	Kind   ident.Kind
	Name   ident.Name
	Note   string
	// Origin is the statement of the text that asks for it; nil for a step that only follows from others.
	Origin ast.Statement
	// Instead, if set in a step of Plan.Before, is executed in place of Origin.
	Instead ast.Statement
}

// String formats the step without its domain.
func (s Step) String() string {
	line := string(s.Action) + " " + s.Kind.String() + " " + string(s.Name)
	if s.Note != "" {
		line += " (" + s.Note + ")"
	}
	return line
}

// Operation is a statement of a transaction. When Statement is Origin, it can be sent as it was
// written.
type Operation struct{ Statement, Origin ast.Statement }

// Plan holds the steps that bring a domain from its stored state to the desired one.
type Plan struct {
	// Before are the steps that no transaction takes; each is done by executing its Origin. The
	// numbers of uploaded versions are guesses, so
	// plan again after an upload.
	Before []Step
	// Repair, if set, is a transaction to commit before this one. It stops the domain and replaces
	// failing sinks, so that they can take the state that Transaction resets.
	Repair *Plan
	// Fallback, if set, replaces this plan if the node rejects Transaction with planner.RepairFirstError.
	Fallback *Plan
	// Changes tell what Transaction does.
	Changes     []Step
	Transaction []Operation
	// Kept are objects that stay although the text lacks them.
	Kept []Step
	// Warnings are likely mistakes in the definitions that change.
	Warnings fault.Diagnostics
	// Losses lists the state that the plan ends, also that of Repair.
	Losses losses.List
}

type planning struct {
	Plan
	want *Domain
	have Actual
	// all has the stored definitions. have and stored lack the generated ones.
	all     []ast.Definition
	stored  map[key]ast.Definition
	written map[key]ast.Definition
	defects fault.Diagnostics
	// outdated holds the statements that recreate clients that differ only in their descriptors.
	// They are used only if the file does not validate without them.
	outdated []ast.Statement
	// renames are those that the plan makes, and offered those that it would make with prune.
	renames, offered renames
	// moduleChecksums caches the results of moduleChecksum.
	moduleChecksums map[model.Module]string
	// alterations has the results of alterWritable.
	alterations map[key]*ast.Alter
	// wasRunning is have.Running before Plan.Repair.
	wasRunning bool
}

// Plan compares the domain with its stored state. With prune it renames or drops objects that are not
// in the file. The plan is empty if there are diagnostics.
func (d *Domain) Plan(have Actual, prune bool) (Plan, fault.Diagnostics) {
	d.resolveNames(have.Definitions)
	p := planning{want: d, have: have, stored: byKey(have.Definitions), written: byKey(d.definitions)}
	p.wasRunning = have.Running
	p.all, p.have.Definitions = have.Definitions, declared(have.Definitions)
	p.moduleChecksums = map[model.Module]string{}
	p.have.Versions = map[ident.Name][]Version{}
	maps.Copy(p.have.Versions, have.Versions)
	p.containers()
	p.uploads()
	if len(p.defects) > 0 {
		return Plan{}, p.defects
	}
	if prune {
		p.renames = p.findRenames()
	} else if slices.ContainsFunc(p.have.Definitions, func(def ast.Definition) bool { return !d.defined[keyOf(def)] }) {
		p.offered = p.findRenames()
		p.renames = p.branchRenames()
	}
	changes := p.surplus(prune)
	changes = append(changes, p.rename()...)
	changes = append(changes, p.keptBranches(prune)...)
	changes = append(changes, p.differing()...)
	if len(p.defects) > 0 {
		return Plan{}, p.defects
	}
	candidate, defects := p.check(have.Definitions, changes)
	if len(defects) > 0 && len(p.outdated) > 0 {
		candidate, defects = p.check(have.Definitions, slices.Concat(changes, p.outdated))
	}
	if len(defects) > 0 {
		return Plan{}, p.blameKept(defects)
	}
	p.refuseReboundNames(candidate)
	p.refuseLosses(candidate)
	if len(p.defects) > 0 {
		return Plan{}, p.defects
	}
	p.change(candidate, changes)
	p.Losses = candidate.Losses
	p.Warnings = slices.Concat(p.Warnings, candidate.Warnings, p.stalls(candidate))
	// The node checks the readers of inferred columns.
	p.Warnings = slices.DeleteFunc(p.Warnings, func(d fault.Diagnostic) bool { return d.Code == fault.SQLSource })
	return p.Plan, nil
}

// check validates changes to the given definitions as the node would.
func (p *planning) check(base []ast.Definition, changes []ast.Statement) (*model.Candidate, fault.Diagnostics) {
	changes = slices.Clone(changes)
	for i, change := range changes {
		changes[i] = p.withLossPolicy(change)
	}
	paced := cmp.Or(p.want.create, p.have.Create).Pace == ast.Paced
	isInFile := func(view ident.Name) bool { return p.written[key{ident.KindView, view}] != nil }
	return model.Check(p.want.Name, base, changes, model.Paced(paced), model.Started(p.have.Starts, p.have.Running),
		model.FailedStarts(p.have.FailedStarts), model.Dialect(p.dialect()), model.CompileSQL(sql.Compiler()),
		model.DeclaredViews(isInFile), model.ReadOnly(p.have.ReadOnly))
}

// dialect returns the SQL dialect that the domain has, or will be created with.
func (p *planning) dialect() ast.Dialect {
	return cmp.Or(cmp.Or(p.have.Create, p.want.create, &ast.CreateDomain{}).Dialect, ast.DuckDB)
}

// stalls returns warnings about a change after which rows will not move: a new pipeline without
// START, or a running one with a relay that has no reader.
func (p *planning) stalls(c *model.Candidate) fault.Diagnostics {
	if len(p.Transaction) == 0 || len(slices.Collect(c.Catalog.OfKind(ident.KindIngestor))) == 0 {
		return nil
	}
	switch {
	case p.willRun():
		return planner.Domain{Catalog: c.Catalog}.Unread()
	case p.want.lifecycle == nil && !p.have.Started:
		return fault.Diagnostics{fault.At(fault.StagePlan, fault.DomainStopped, p.want.named,
			"domain "+string(p.want.Name)+" stays stopped", "end the file with START; to run it")}
	}
	return nil
}

// willRun reports whether the domain runs once the plan is applied.
func (p *planning) willRun() bool {
	_, starts := p.want.lifecycle.(*ast.Start)
	newDatabase := p.want.create != nil && p.want.create.Database && !p.have.Started
	return starts || p.want.lifecycle == nil && (p.wasRunning || newDatabase)
}

func byKey(definitions []ast.Definition) map[key]ast.Definition {
	found := make(map[key]ast.Definition, len(definitions))
	for _, def := range declared(definitions) {
		found[keyOf(def)] = def
	}
	return found
}

func (p *planning) refuse(code fault.Code, at fault.Span, message, hint string) {
	p.defects = append(p.defects, fault.At(fault.StagePlan, code, at, message, hint))
}

// containers plans the domain itself and its resources, which uploads need.
func (p *planning) containers() {
	name, want, have := string(p.want.Name), p.want.create, p.have.Create
	switch {
	case have == nil && want == nil:
		p.refuse(fault.DomainUnknown, p.want.named, "there is no domain "+name, "begin the file with CREATE DOMAIN "+name)
	case have == nil && want.Database: // the transaction starts it, so that no view misses a row
		step := creation(want)
		step.Instead = &ast.CreateDomain{Create: want.Create, Dialect: want.Dialect, Replicas: want.Replicas}
		p.Before = append(p.Before, step)
	case have == nil:
		p.Before = append(p.Before, creation(want))
	case want != nil && (want.Pace != have.Pace || want.Period.NS != have.Period.NS || want.Skew.NS != have.Skew.NS):
		p.refuse(fault.DomainExists, want.Span,
			"domain "+name+" exists with another pace, and that cannot change",
			"STOP it and DROP DOMAIN "+name+" first, which forgets its positions and guest state; or choose another name")
	case want != nil && (want.Dialect != "" || !want.Database) && cmp.Or(want.Dialect, ast.DuckDB) != p.dialect():
		p.refuse(fault.DomainExists, want.Span,
			"domain "+name+" exists with DIALECT "+string(p.dialect())+", and that cannot change",
			"name that dialect, or choose another name")
	case want != nil && want.Placement != have.Placement:
		p.Before = append(p.Before, Step{
			Action: Alter, Kind: ident.KindDomain, Name: p.want.Name, Note: "PLACEMENT " + want.Placement.String(),
			Origin: want, Instead: &ast.AlterDomain{Placement: want.Placement},
		})
	}
	p.replicas()
	for _, def := range p.want.definitions {
		if def.DefKind() == ident.KindResource && p.stored[keyOf(def)] == nil {
			p.Before = append(p.Before, creation(def))
		}
	}
}

// replicas plans a change of REPLICAS. A file without that clause keeps the number that the domain has.
func (p *planning) replicas() {
	want, have := p.want.create, p.have.Create
	if want == nil || have == nil || want.Replicas == nil {
		return
	}
	if have.Replicas != nil && have.Replicas.Value == want.Replicas.Value {
		return
	}
	p.Before = append(p.Before, Step{
		Action: Alter, Kind: ident.KindDomain, Name: p.want.Name, Note: fmt.Sprint("REPLICAS ", want.Replicas.Value),
		Origin: want, Instead: &ast.SetReplicas{Name: want.Name, Replicas: want.Replicas},
	})
}

func creation(def ast.Definition) Step {
	return Step{Action: Create, Kind: def.DefKind(), Name: def.DefName(), Origin: def}
}

// surplus drops or keeps the objects that are not in the file.
func (p *planning) surplus(prune bool) (drops []ast.Statement) {
	for _, def := range p.have.Definitions {
		switch k := keyOf(def); {
		case p.renames.newName[k] != "", p.want.defined[k] && !p.renames.taken[k]:
		case k.kind == ident.KindResource:
			p.Kept = append(p.Kept, Step{Action: Keep, Kind: k.kind, Name: k.name,
				Note: "not in the file; a resource is dropped only with its domain"})
		case prune, p.want.Disposable != nil && p.want.Disposable(def):
			drops = append(drops, dropping(k, p.want.named))
		default:
			p.Kept = append(p.Kept, Step{Action: Keep, Kind: k.kind, Name: k.name, Note: p.keptNote(k)})
		}
	}
	return drops
}

// differing returns statements that create or replace every definition that may have changed. The
// model then fills in defaults and discards those that have not.
func (p *planning) differing() (changes []ast.Statement) {
	for _, def := range p.want.definitions {
		if pin, ok := ast.PinOf(def); ok {
			def = p.keepModule(p.bind(def, pin))
		}
		if client, ok := def.(*ast.CreateClient); ok && p.keepHiddenClient(client) {
			continue
		} else if ok && p.have.Connectors != nil {
			p.describe(client)
		}
		p.hideLikeStored(def)
		old := p.stored[keyOf(def)]
		changesRetention := old != nil && !old.Head().Retention.Equal(def.Head().Retention)
		switch {
		case old == nil:
			changes = append(changes, def)
		case ast.AsWritableTable(old) != nil && p.have.Started &&
			(!astutil.Equivalent(old, def) || p.changesPostgresTypes(old, def) || changesRetention):
			alter := p.alterWritable(ast.AsWritableTable(old), def.(*ast.CreateTable))
			if len(alter.Ops) > 0 {
				changes = append(changes, alter)
			}
		case p.changesPostgresTypes(old, def) && astutil.Equivalent(old, def): // the model would discard it
			p.refuse(fault.SQLUnsupported, def.Head().Name.Span, "apply cannot make this change to the type of a column",
				"DROP the table first")
		case !astutil.Equivalent(old, infer.InferredLike(def, old)), generations.PendingOf(old) != nil, changesRetention:
			changes = append(changes, dropping(keyOf(def), def.Head().Name.Span), def)
		}
	}
	return changes
}

// describe sets a client's descriptor to the one that the node would assign.
func (p *planning) describe(client *ast.CreateClient) {
	bound, unknown := p.have.Connectors.Describe(client)
	client.Descriptor = bound.Descriptor
	switch old, _ := p.stored[keyOf(client)].(*ast.CreateClient); {
	case old == nil || !astutil.Equivalent(old, client):
		p.defects = append(p.defects, unknown...)
	case unknown == nil && old.Terms().Stored() != client.Terms().Stored():
		p.outdated = append(p.outdated, dropping(keyOf(client), client.Name.Span), client)
	}
}

// blameKept adds a hint to errors that involve an object that is not in the file.
func (p *planning) blameKept(defects fault.Diagnostics) fault.Diagnostics {
	for i, d := range defects {
		for _, ref := range d.Related {
			if k := (key{ref.Kind, ref.Name}); p.stored[k] != nil && !p.want.defined[k] {
				defects[i].Hint = ref.Kind.String() + " " + string(ref.Name) +
					" is on the node and not in the file: write it there, or let --prune drop it and what uses it"
				if to := p.unusedRename(k); to != "" {
					defects[i].Hint = fmt.Sprintf("to rename %s %s to %s, pass --prune", k.kind, k.name, to)
				}
			}
		}
	}
	return defects
}

// stops reports whether a change stops the running domain.
func (p *planning) stops(c *model.Candidate) bool {
	restarts := p.have.Restart && len(c.Puts)+len(c.Drops) > 0
	return p.have.Running && (p.have.Halted || !p.willRun() || restarts || p.repairNeedsRestart(c))
}

// transaction plans the statements for a validated change.
func (p *planning) transaction(c *model.Candidate) {
	runs, stops := p.willRun(), p.stops(c)
	if stops {
		p.do(Step{Action: Stop, Kind: ident.KindDomain, Name: p.want.Name}, &ast.Stop{})
	} else if p.have.Running {
		p.pauses(c)
	}
	if p.have.Running && !p.have.Halted {
		for _, ref := range c.FlushedGuests(stops) {
			note := "its guests are asked to emit the rows that they hold"
			if stops {
				note += ", and lose their pending timeouts"
			}
			p.Changes = append(p.Changes, Step{Action: Flush, Kind: ref.Kind, Name: ref.Name, Note: note})
		}
	}
	notes, live := map[ident.Ref]string{}, p.have.Running && !stops
	for _, loss := range c.StateLosses() {
		notes[loss.Ref] = loss.Explain(live || p.flushes())
	}
	before := catalog.New(p.want.Name, p.all)
	for _, ref := range slices.Backward(c.Drops) {
		if ast.IsLetters(before.Find(ref)) {
			const note = "its dead letters are deleted, with their corrections"
			p.Changes = append(p.Changes, Step{Action: Drop, Kind: ref.Kind, Name: ref.Name, Note: note})
		}
		if isOwned(before.Find(ref)) {
			continue
		}
		for part := range before.Parts(ref) {
			notes[ref] = cmp.Or(notes[part], notes[ref])
		}
		p.do(Step{Action: Drop, Kind: ref.Kind, Name: ref.Name, Note: notes[ref]},
			dropping(key{ref.Kind, ref.Name}, fault.Span{}))
	}
	p.addRenames(c)
	// What is dropped and created in one transaction is one modification, and so keeps its position.
	// All drops come first, so that no
	// definition is ever judged against one that is about to go.
	for _, put := range slices.Backward(c.Puts) {
		switch k := keyOf(put.Definition); {
		case p.stored[k] == nil, p.alterations[k] != nil:
		case isOwned(put.Definition): // a table or view takes the name
			p.do(Step{Action: Drop, Kind: k.kind, Name: k.name}, dropping(k, fault.Span{}))
		case !put.CapacityOnly && !put.Pauses && !put.NamesOnly && !put.Derived:
			p.Transaction = append(p.Transaction, Operation{dropping(k, fault.Span{}), p.written[k]})
		}
	}
	for _, put := range creationOrder(c) {
		p.put(c, put)
	}
	p.keepIndexes(c)
	p.verifyRebuilds(c)
	for _, put := range c.StoragePuts {
		if put.Note != "" {
			p.Changes = append(p.Changes, Step{Action: Keep, Kind: put.Ref.Kind, Name: put.Ref.Name, Note: put.Note})
		}
	}
	for _, loss := range c.StateLosses() {
		if !c.Dropped(loss.Ref) {
			note := p.resetNote(loss, live)
			p.Changes = append(p.Changes, Step{Action: Reset, Kind: loss.Ref.Kind, Name: loss.Ref.Name, Note: note})
		}
	}
	for _, n := range c.GuestNotes {
		p.Changes = append(p.Changes, Step{Action: Note, Kind: n.Ref.Kind, Name: n.Ref.Name, Note: n.Text})
	}
	for _, n := range c.LostTimeouts {
		if live {
			p.Changes = append(p.Changes, Step{Action: Note, Kind: n.Ref.Kind, Name: n.Ref.Name, Note: n.Text})
		}
	}
	p.recounts(c)
	p.describeViews(c)
	p.repeats(c, live)
	if runs && !live {
		p.start(c)
	}
}

// pauses names what stops while a running domain is changed.
func (p *planning) pauses(c *model.Candidate) {
	level := c.Level(true)
	for _, put := range c.Puts {
		switch {
		case put.Level < level:
		case level == model.LevelEntityPause:
			p.Changes = append(p.Changes, Step{Action: Pause, Kind: put.Ref.Kind, Name: put.Ref.Name, Note: level.String()})
		case level == model.LevelDomainPause:
			cause := c.Catalog.Declared(put.Ref)
			note := fmt.Sprintf("%s, because %s %s changes", level, cause.Kind, cause.Name)
			p.Changes = append(p.Changes, Step{Action: Pause, Kind: ident.KindDomain, Name: p.want.Name, Note: note})
			return
		}
	}
}

func (p *planning) put(c *model.Candidate, put model.Put) {
	k := keyOf(put.Definition)
	if c.Restated[put.Ref] && (put.NamesOnly || put.Derived) {
		p.restate(p.written[k].(*ast.CreateView))
	}
	if put.NamesOnly || put.Derived { // other statements bring it about
		return
	}
	if p.written[k] == nil { // see keptBranches
		p.Transaction = append(p.Transaction, Operation{Statement: put.Definition})
		return
	}
	step, statement := creation(p.written[k]), ast.Statement(put.Definition)
	if _, pinned := ast.PinOf(statement); !pinned {
		// The node fills in the same defaults, and its errors then point into the user's text. A user
		// of a resource is sent with the version that the plan chose.
		statement = p.withLossPolicy(p.written[k])
	}
	switch {
	case k.kind == ident.KindResource:
		return // planned with the containers
	case p.alterations[k] != nil:
		step.Action, statement = Alter, p.alterations[k]
	case put.CapacityOnly:
		relay := put.Definition.(*ast.CreateRelay)
		ops := []ast.AlterOp{{Verb: ast.SetCapacity, Value: relay.Capacity}}
		step.Action, statement = Alter, &ast.Alter{Kind: k.kind, Name: relay.Name, Ops: ops}
	case put.Pauses:
		step.Action, step.Note, statement = Alter, put.Note, alteration(put.Definition.(*ast.CreateWASM))
	case p.stored[k] != nil:
		step.Action, step.Note = Replace, put.Note
	default:
		step.Note = p.creationNote(c, put.Definition)
	}
	p.do(step, statement)
}

func (p *planning) do(step Step, s ast.Statement) {
	p.Changes = append(p.Changes, step)
	p.Transaction = append(p.Transaction, Operation{s, step.Origin})
}
