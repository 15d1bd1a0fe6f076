// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// A Domain is the domain of a mirror, while a change is applied to it.
type Domain struct {
	// Before has the definitions without the change. After has them with the statements so far.
	Before, After catalog.Catalog
	// Describe asks a source for its tables. It is nil in a check without a node.
	Describe infer.Describer
	Dialect  ast.Dialect
}

// A Request is a CREATE or REFRESH of a mirror.
type Request struct {
	// Span is where errors in the members are reported.
	Span fault.Span
	// User becomes the creator of a new mirror.
	User ident.Name
	// MayReset allows the changes that reset a view, or overwrite a column of the target.
	MayReset bool
	// MayRemove allows the removal of the members whose source tables are gone. Only a user decides that,
	// because a table can be missing for a while, as during a restore.
	MayRemove bool
	// These are as in ast.RefreshMirror.
	Obstacle    string
	UnfitValues []ident.Name
	Occupied    map[ident.Name]string
	Filled      map[ident.Name]descriptor.Replacement
}

// A Validator tells a refresh whether a table could be stored.
type Validator interface {
	// Compile returns the errors of a table by itself.
	Compile(definitions catalog.Catalog, table *ast.CreateTable) fault.Diagnostics
	// TryReplace checks Domain.Before with a table in place of the one of its name. It returns the
	// errors, and the tables and views that would be reset, sorted.
	TryReplace(table *ast.CreateTable) (reset []ident.Ref, errs fault.Diagnostics)
}

// A Result has the definitions that a refresh wants stored.
type Result struct {
	// Members has the new and changed tables and emitters, in the order in which to store them. They
	// have no storage names yet.
	Members []ast.Definition
	// Removed has the members to drop. Each emitter precedes the table that it reads.
	Removed []ident.Ref
	// Mirror is the mirror with its new ast.MirrorState. It is nil if the source was not read.
	Mirror *ast.CreateMirror
	// Resets has the reason for each table that must lose its rows.
	Resets map[ident.Ref]string
	// Resnapshots has the tables that must be read again.
	Resnapshots []ident.Ref
	// Warnings names the tables and changes that the mirror does not follow.
	Warnings []string
}

// refresh is one call of Refresh. Its After includes the members that it has derived so far.
type refresh struct {
	Domain
	Request
	validator Validator
	mirror    *ast.CreateMirror
	sides     sides
	state     ast.MirrorState
	result    Result
	// targets has the names of the tables that the members, or those of other mirrors, write to.
	targets map[string]bool
	// tables and bytes count the members and the estimated size of their ingestor.
	tables, bytes int
}

// Refresh derives the members of a mirror, for which CanRefresh must hold. It fails only if the source
// cannot be read. The result then has just the members that a new mirror takes over from the one that it
// replaces, as it does without Domain.Describe. A request with an Obstacle records that failure as pending instead.
func Refresh(d Domain, mirror *ast.CreateMirror, request Request, validator Validator) (Result, fault.Diagnostics) {
	r := &refresh{
		Domain: d, Request: request, validator: validator, mirror: mirror, sides: sidesOf(d.After, mirror),
		result: Result{Resets: map[ident.Ref]string{}}, targets: map[string]bool{},
	}
	r.reserveForeignTargets()
	members := r.adoptMembers()
	if d.Describe == nil {
		return r.result, nil
	}
	query, _ := infer.QueryFor(d.After, mirror.Source) // CanRefresh has accepted it
	found, err := d.Describe(query)
	if err != nil {
		reason := "the tables of the source cannot be read: " + err.Error()
		if request.Obstacle == "" || mirror.Mirror == nil {
			return r.result, infer.SourceError(request.Span, reason, "")
		}
		r.result.Mirror = withUnreadableSource(mirror, reason)
		return r.result, nil
	}
	r.follow(members, found)
	r.record()
	return r.result, nil
}

func (r *refresh) typeChoice() infer.TypeChoice {
	choice := infer.ChoiceFor(r.Dialect, r.mirror.IncludingTypes)
	if choice == infer.SourceTypes && r.sides.hasTarget && !r.sides.copiesTypes {
		return infer.SourceTypesForTarget
	}
	return choice
}

// follow updates the existing members from the catalog of the source, and adds its new tables.
func (r *refresh) follow(members []*ast.CreateTable, found descriptor.Catalog) {
	selected := map[tableIdentity]descriptor.SourceTable{}
	known := map[tableIdentity]bool{}
	var omissions []descriptor.SourceTable
	for _, t := range found.Tables {
		known[identityOf(t)] = true
		switch {
		case !selects(r.mirror, t):
		case t.Skipped != "" && len(t.Columns) == 0: // the source does not offer this table, or part of it
			omissions = append(omissions, t)
		default:
			selected[identityOf(t)] = withRowID(r.typeChoice().Apply(t))
		}
	}

	// The members come first, so that no new table takes their names or their share of the limits.
	for _, member := range members {
		identity := identityOf(*member.Inferred)
		source, offered := selected[identity]
		switch {
		case offered:
			r.updateMember(member, source)
		case known[identity]:
			r.skip(*member.Inferred, "the source no longer offers it; its copy stays; "+
				"to remove its table and its mark, list it after EXCEPT")
		default:
			r.removeMember(member)
		}
		known[identity] = true
		delete(selected, identity)
	}
	r.skipOwnCopies(found.Database, selected)
	for _, source := range slices.SortedFunc(maps.Values(selected), plainNamesFirst) {
		if r.sides.source.WorkTables && isMigrationTable(r.mirror, source, known) {
			r.skip(source, "it is named like a work table of an online schema change; to copy it, name it in TABLES")
		} else {
			r.addMember(source)
		}
	}
	for _, t := range omissions {
		r.skip(t, t.Skipped)
	}
	r.resnapshotReturned(members)
	r.warnOfTypes()
	r.warnOfUnmatched("TABLES", r.mirror.Tables, found.Tables)
	r.warnOfUnmatched("EXCEPT", r.mirror.Except, found.Tables)
}

// resnapshotReturned requests a snapshot of each member that the last refresh has skipped, and this one follows.
// Its source table may have been dropped and created again. The captures with a short form notice that themselves.
func (r *refresh) resnapshotReturned(members []*ast.CreateTable) {
	if r.mirror.Mirror == nil || r.mirror.Source.Form != "" {
		return
	}
	names := func(list []ast.TableReason) map[string]bool {
		set := map[string]bool{}
		for _, t := range list {
			set[t.Table] = true
		}
		return set
	}
	wasSkipped, isSkipped := names(r.mirror.Mirror.Skipped), names(r.state.Skipped)
	for _, member := range members {
		name, ref := SourceTableName(*member.Inferred), r.After.Ref(member)
		switch {
		case !wasSkipped[name] || isSkipped[name] || slices.Contains(r.result.Removed, ref):
		case r.Obstacle != "":
			r.skip(*member.Inferred, "it has returned and needs a snapshot, but "+r.Obstacle)
		default:
			r.result.Resnapshots = append(r.result.Resnapshots, ref)
		}
	}
}

func (r *refresh) warn(message string) {
	r.result.Warnings = append(r.result.Warnings, "MIRROR "+string(r.mirror.DefName())+message)
}

// warnOfUnmatched reports the globs of a new mirror that may be misspelled.
func (r *refresh) warnOfUnmatched(clause string, globs []ast.Text, tables []descriptor.SourceTable) {
	for _, glob := range globs {
		matches := func(t descriptor.SourceTable) bool { return matchesGlob(t, glob) }
		if r.mirror.Mirror == nil && !slices.ContainsFunc(tables, matches) {
			r.warn(fmt.Sprintf(" finds no table for %q in %s; names are case-sensitive, and the wildcard is *",
				glob.Value, clause))
		}
	}
}

// adoptMembers returns the tables of the mirror. If it has just replaced another of its name, it first creates
// those of the former members that it still selects.
func (r *refresh) adoptMembers() []*ast.CreateTable {
	name := r.mirror.DefName()
	if r.mirror.Mirror == nil {
		for _, old := range Tables(r.Before, name) {
			sameKind := r.Before.Client(old).Type == clientOf(r.After, r.mirror.Source).Type
			if sameKind && selects(r.mirror, *old.Inferred) && !r.isTaken(old.DefName()) {
				table, _ := r.memberTable(old.DefName(), forTarget(*old.Inferred, r.sides)) // it was valid
				r.putMember(table, cmp.Or(TargetTableName(r.Before, old), r.newTargetName(*old.Inferred)))
			}
		}
	}
	members := Tables(r.After, name)
	for _, member := range members {
		r.targets[TargetTableName(r.After, member)] = true
		r.tables++
		r.bytes += ingestorBytes(member)
	}
	return members
}

// addMember derives a member for a table that the mirror does not have yet, or records why it cannot.
func (r *refresh) addMember(source descriptor.SourceTable) {
	table, problem := r.checkedTable(r.newMemberName(source), withConvertedTexts(source, r.sides))
	switch {
	case problem != "":
		r.skip(source, problem)
	case r.tables == MaxTables || r.bytes+ingestorBytes(table) > maxIngestorBytes:
		r.skip(source, "the mirror has reached its limit of tables or columns; "+
			"create another one with a slot or client of its own")
	case r.Obstacle != "":
		r.postpone(source, "the table is new, but "+r.Obstacle)
	default:
		r.tables++
		r.bytes += ingestorBytes(table)
		r.putMember(table, r.newTargetName(source))
	}
}

// removeMember removes a member whose source table is gone, or records why it stays. Its copy always stays.
func (r *refresh) removeMember(member *ast.CreateTable) {
	const cause = "it was dropped or renamed, or is hidden from the user; its copy stays"
	name, remedy := member.DefName(), r.remedy("removes its table and its mark")
	switch {
	case hasReaders(r.After, name):
		r.skip(*member.Inferred, cause+remedy+", once nothing reads TABLE "+string(name))
	case !r.MayRemove:
		r.skip(*member.Inferred, cause+remedy)
	default:
		r.tables--
		r.bytes -= ingestorBytes(member)
		r.result.Removed = append(r.result.Removed, withEmitter(r.After, member)...)
		r.warn(fmt.Sprintf(" removes TABLE %s, which followed %q: %s", name, SourceTableName(*member.Inferred), cause))
		if ingestor, _ := Ingestor(r.After, r.mirror.DefName()); ingestor.Name == name && r.tables > 0 {
			r.warn(" reads its other tables again, because its position is stored with TABLE " + string(name))
		}
	}
}

func (r *refresh) skip(source descriptor.SourceTable, reason string) {
	r.state.Skipped = append(r.state.Skipped, ast.TableReason{Table: SourceTableName(source), Reason: reason})
}

func (r *refresh) postpone(source descriptor.SourceTable, reason string) {
	r.state.Pending = append(r.state.Pending, ast.TableReason{Table: SourceTableName(source), Reason: reason})
}

// maxSkipWarnings keeps the response short if a publication has only a few tables of a large database.
const maxSkipWarnings = 20

// record adds the mirror with its new state to the result, and warns of what it does not follow.
func (r *refresh) record() {
	r.state.Creator = r.User
	if r.mirror.Mirror != nil {
		r.state.Creator = r.mirror.Mirror.Creator
		r.state.Verified = maps.Clone(r.mirror.Mirror.Verified)
	}
	for _, member := range r.result.Removed {
		delete(r.state.Verified, member.Name)
	}
	if more := len(r.state.Skipped) - MaxTables; more > 0 {
		summary := ast.TableReason{Table: allTables, Reason: fmt.Sprintf("%d more tables are skipped", more)}
		r.state.Skipped = append(r.state.Skipped[:MaxTables], summary)
	}
	next := *r.mirror
	next.Mirror = &r.state
	r.result.Mirror = &next

	for _, t := range r.state.Pending {
		r.warn(fmt.Sprintf(" has a pending change of %q: %s", t.Table, t.Reason))
	}
	for i, t := range r.state.Skipped {
		if i == maxSkipWarnings {
			r.warn(" skips further tables; DESCRIBE MIRROR lists them")
			break
		}
		r.warn(fmt.Sprintf(" skips %q: %s", t.Table, t.Reason))
	}
	if r.tables == 0 {
		r.warn(" has no table yet; it adds those that appear in its source")
	}
}

// allTables is the table of an ast.TableReason that concerns more than one.
const allTables = "*"

// HasUnreadableSource reports whether the last refresh of a stored mirror could not read the tables of its source.
func HasUnreadableSource(state *ast.MirrorState) bool {
	return slices.ContainsFunc(state.Pending, func(t ast.TableReason) bool { return t.Table == allTables })
}

// withUnreadableSource returns a copy of a stored mirror for which HasUnreadableSource holds. It keeps an earlier
// reason, because the text of an error can differ in each attempt, and each change is stored.
func withUnreadableSource(mirror *ast.CreateMirror, reason string) *ast.CreateMirror {
	next := *mirror
	next.Mirror = new(*mirror.Mirror)
	if !HasUnreadableSource(next.Mirror) {
		next.Mirror.Pending = append(slices.Clip(next.Mirror.Pending), ast.TableReason{Table: allTables, Reason: reason})
	}
	return &next
}

// WithVerified returns a copy of a stored mirror with further entries in ast.MirrorState.Verified.
func WithVerified(mirror *ast.CreateMirror, times map[ident.Name]int64) *ast.CreateMirror {
	next := *mirror
	next.Mirror = new(*mirror.Mirror)
	next.Mirror.Verified = map[ident.Name]int64{}
	maps.Copy(next.Mirror.Verified, mirror.Mirror.Verified)
	maps.Copy(next.Mirror.Verified, times)
	return &next
}
