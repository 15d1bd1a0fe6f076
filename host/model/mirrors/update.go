// SPDX-License-Identifier: Apache-2.0

package mirrors

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// An update is the way in which a member follows its source table.
type update struct {
	next descriptor.SourceTable
	// reset is the reason why the stored table loses its rows, or is empty.
	reset string
}

// updateMember makes a member follow its source table, or records why that must wait.
func (r *refresh) updateMember(stored *ast.CreateTable, source descriptor.SourceTable) {
	// A stored description may have the connector's own spelling of a type, which is no change.
	old := new(*stored)
	old.Inferred = new(infer.WithCanonicalTypes(*stored.Inferred))

	source = withKnownTypes(*old.Inferred, source)
	source.History = r.historyOf(old)
	u := r.planUpdate(old, source)
	u.next = withConvertedTexts(u.next, r.sides)
	if source.History.HasUnfitValues && r.mirror.Target != nil {
		u.next = r.addTexts(old, u.next)
	}
	if reflect.DeepEqual(u.next, *stored.Inferred) {
		return
	}
	table, problem := r.checkedTable(old.DefName(), u.next)

	// The first case that applies decides. One that sets no problem lets the change through.
	switch {
	case problem != "":
	case r.Occupied[old.DefName()] != "":
		const text = "its copy has values in the new column %q, or cannot be read; rename or drop that column there"
		problem = fmt.Sprintf(text, r.Occupied[old.DefName()]) + r.remedy("overwrites them")
	case u.reset != "" && !r.MayReset && hasReaders(r.Before, old.DefName()):
		problem = u.reset + r.resetRemedy(table)
	case u.reset != "" && r.Obstacle != "":
		problem = u.reset + ", but " + r.Obstacle
	case r.Obstacle != "" && ChangesSourceTypes(old, table):
		problem = "the type of a column has changed, but " + r.Obstacle
	case astutil.Equivalent(old, table): // only what is recorded about the source differs
	case r.Obstacle != "":
		problem = "it has new columns, but " + r.Obstacle
	case !r.MayReset:
		problem = r.harmToReaders(table)
	}
	if problem != "" {
		r.postpone(source, problem)
		r.recordHistory(old, source.History)
		return
	}
	if u.reset != "" {
		r.result.Resets[r.After.Ref(table)] = u.reset
	}
	r.putMember(table, TargetTableName(r.After, old))
}

// recordHistory updates only the history of a member, so that a pending change delays no swap.
func (r *refresh) recordHistory(member *ast.CreateTable, history descriptor.MirrorHistory) {
	inferred := *member.Inferred
	if !reflect.DeepEqual(inferred.History, history) {
		inferred.History = history
		table, _ := r.memberTable(member.DefName(), inferred) // it was valid
		r.putMember(table, TargetTableName(r.After, member))
	}
}

func (r *refresh) remedy(effect string) string {
	return "; ALTER MIRROR " + string(r.mirror.DefName()) + " REFRESH " + effect
}

// resetRemedy explains how to apply a change that resets a table with readers. REFRESH fails while one of
// them does not fit the new columns, and it cannot be corrected before those exist.
func (r *refresh) resetRemedy(table *ast.CreateTable) string {
	_, errs := r.validator.TryReplace(table)
	if len(errs) > 0 {
		return ", which breaks " + r.brokenReaderRemedy(errs[0])
	}
	return r.remedy("resets the table and its readers")
}

// brokenReaderRemedy takes an error of TryReplace, whose message begins with the name of the reader.
func (r *refresh) brokenReaderRemedy(cause fault.Diagnostic) string {
	return cause.Message + "; drop that reader, run ALTER MIRROR " + string(r.mirror.DefName()) +
		" REFRESH, and create it again for the new columns"
}

// historyOf returns the history of a member with what the request adds to it.
func (r *refresh) historyOf(member *ast.CreateTable) descriptor.MirrorHistory {
	h := member.Inferred.History
	h.HasUnfitValues = h.HasUnfitValues || slices.Contains(r.UnfitValues, member.DefName())
	if filled := r.Filled[member.DefName()]; filled.ID == h.Replacement.ID {
		h.Replacement = filled
	}
	return h
}

// planUpdate chooses the least disruptive update. In order, it keeps the stored rows, alters the
// copy, or replaces the copy.
func (r *refresh) planUpdate(member *ast.CreateTable, source descriptor.SourceTable) update {
	stored := *member.Inferred
	old := withoutCopies(stored)
	next, conflict := evolve(old, source, r.sides.copiesTypes)
	takenName := nameConflict(stored, source)
	u := update{reset: cmp.Or(conflict, takenName)}
	if u.reset == "" {
		return update{next: withColumnsOf(stored, next)}
	}

	next, inPlace := migrate(r.sides, old, source)
	switch {
	case inPlace && takenName == "" && r.canKeepReaders(member, next):
		return update{next: withColumnsOf(stored, next)}
	case r.mirror.Target == nil:
		next = source
	case r.sides.swapsTables && (!inPlace || source.Keyless): // all keyless rows would get new keys
		next = withNewCopy(old, source)
	}
	u.next = withAliasesOf(stored, next)
	return u
}

// canKeepReaders reports whether a member has readers that aliases would save from a reset. next is
// the result of migrate.
func (r *refresh) canKeepReaders(member *ast.CreateTable, next descriptor.SourceTable) bool {
	stored := *member.Inferred
	if r.MayReset || !hasReaders(r.Before, member.DefName()) || !slices.Equal(stored.Key, next.Key) {
		return false
	}
	guessed := false
	for _, was := range withoutCopies(stored).Columns {
		is := next.Columns[successorIndex(next, was.Name)]
		if is.Type != was.Type || is.SourceType != was.SourceType || !infer.SameBehavior(was, is) {
			return false
		}
		guessed = guessed || is.Name != was.Name && (is.ID == "" || is.ID != was.ID)
	}
	isHarmless := func(t descriptor.SourceTable) bool {
		table, problem := r.checkedTable(member.DefName(), t)
		return problem == "" && r.harmToReaders(table) == ""
	}
	// A guessed rename may be another column, whose values no reader must get under the old name.
	return isHarmless(withColumnsOf(stored, next)) && (!guessed || isHarmless(next))
}

// addTexts returns next with its text columns. If the first ones would affect a reader, it records
// them as pending and returns next itself, so that other changes need not wait.
func (r *refresh) addTexts(member *ast.CreateTable, next descriptor.SourceTable) descriptor.SourceTable {
	extended := withTexts(next, r.sides)
	if len(extended.Columns) == len(next.Columns) || member.Inferred.HasTexts() {
		return extended
	}
	const cause = "its copy lacks the values that do not fit their inferred types"
	table, problem := r.checkedTable(member.DefName(), extended)
	switch {
	case problem != "":
		r.postpone(next, cause+", and their text cannot be stored: "+problem)
	case !r.MayReset && (hasRelayReaders(r.Before, member.DefName()) || r.harmToReaders(table) != ""):
		r.postpone(next, cause+r.remedy("adds columns for their text, which can affect its readers"))
	default:
		return extended
	}
	return next
}

// hasReaders reports whether anything but its own emitter reads a member table.
func hasReaders(definitions catalog.Catalog, name ident.Name) bool {
	return definitions.HasReader(name+ast.WeightedSuffix) || hasRelayReaders(definitions, name)
}

// hasRelayReaders is hasReaders without the views.
func hasRelayReaders(definitions catalog.Catalog, name ident.Name) (found bool) {
	for _, kind := range []ident.Kind{ident.KindRelay, ident.KindSchema} {
		for user := range definitions.Referrers(ident.Ref{Domain: definitions.Domain, Kind: kind, Name: name}) {
			found = found || definitions.Find(definitions.Declared(user)).Head().MemberOf == ""
		}
	}
	return found
}

// harmToReaders tries a table with new columns in place of the stored one. It returns "" unless that would reset
// or break one of its readers.
func (r *refresh) harmToReaders(table *ast.CreateTable) string {
	if !hasReaders(r.Before, table.DefName()) {
		return ""
	}
	reset, errs := r.validator.TryReplace(table)
	switch {
	case len(errs) > 0:
		return "it has new columns, which break " + r.brokenReaderRemedy(errs[0])
	case len(reset) > 0:
		return "it has new columns" + r.remedy("resets "+astutil.ObjectOf(reset[0]).String())
	}
	return ""
}
