// SPDX-License-Identifier: Apache-2.0

package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/rename"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// FindRenames returns the objects of before that are in after under another name, sorted by kind and old
// name. Their definitions differ only in their own names and in those of other renamed objects. An object
// with several equally good matches is left out. Both catalogs must have their defaults filled in, and no
// generated definitions.
//
// A name that is in both catalogs normally stands for one object. It passes to another one, as in a swap,
// only if that explains the difference with fewer edits.
func FindRenames(before, after catalog.Catalog) []Rename {
	m := matcher{old: before, now: after, before: newOutlines(before), after: newOutlines(after)}
	renames := m.match(func(ident.Ref) bool { return true })
	if reused := m.match(m.untouched); m.edits(reused) < m.edits(renames) {
		renames = reused
	}
	var list []Rename
	for _, from := range slices.SortedFunc(maps.Keys(renames), catalog.CompareRefs) {
		// The name of a mirror is part of those of its tables, and a guest knows that of its function.
		if from.Kind != ident.KindMirror && from.Kind != ident.KindFunction {
			list = append(list, Rename{from, renames[from]})
		}
	}
	return list
}

// outline is a definition with the names of objects taken out.
type outline struct {
	text  string
	refs  []ident.Ref // what it refers to, in written order
	users []mention   // where other definitions refer to it
}

// mention is element index of the refs of a definition.
type mention struct {
	by    ident.Ref
	index int
}

type outlines map[ident.Ref]*outline

func newOutlines(c catalog.Catalog) outlines {
	all := outlines{}
	for def := range c.All() {
		if def.DefKind() == ident.KindResource {
			continue
		}
		if def.Head().Compiled != nil {
			def = astutil.Clone(def)
			def.Head().Compiled = nil
		}
		o, self := &outline{}, c.Ref(def)
		anonymize := rename.Mapping(func(kind ident.Kind, name ident.Name) ident.Name {
			if kind == ident.KindResource || kind == ident.KindNone {
				return name
			}
			if owner := c.InputKind(name); ast.IsSQL(owner) && (kind == ident.KindRelay || kind == ident.KindSchema) {
				kind = owner
			}
			if ref := (ident.Ref{Domain: c.Domain, Kind: kind, Name: name}); ref != self {
				o.refs = append(o.refs, ref)
			}
			return "x"
		})
		o.text = self.Kind.String() + astutil.Shape(anonymize.Apply(c, def))
		all[self] = o
	}
	for by, o := range all {
		for i, ref := range o.refs {
			if used := all[ref]; used != nil {
				used.users = append(used.users, mention{by, i})
			}
		}
	}
	return all
}

// refMap maps objects of one catalog to those of another.
type refMap map[ident.Ref]ident.Ref

// matcher pairs the objects of two catalogs.
type matcher struct {
	old, now      catalog.Catalog
	before, after outlines // of old and now
}

// untouched reports whether an object and all that refer to it read the same in both catalogs.
func (m matcher) untouched(ref ident.Ref) bool {
	same := func(ref ident.Ref) bool {
		old, now := m.before[ref], m.after[ref]
		return old != nil && now != nil && old.text == now.text && slices.Equal(old.refs, now.refs)
	}
	users := slices.Concat(m.before[ref].users, m.after[ref].users)
	return same(ref) && !slices.ContainsFunc(users, func(u mention) bool { return !same(u.by) })
}

// match returns renames. Of the names that are in both catalogs, those that satisfy keepsName are paired
// first, and the others when their structure has not led to a pair.
func (m matcher) match(keepsName func(ident.Ref) bool) refMap {
	// Both maps lead to the name in m.after, which identifies a pair.
	oldPaired, newPaired := refMap{}, refMap{}
	for _, byName := range []func(ident.Ref) bool{keepsName, func(ident.Ref) bool { return true }} {
		for ref := range m.before {
			_, oldTaken := oldPaired[ref]
			_, newTaken := newPaired[ref]
			if m.after[ref] != nil && !oldTaken && !newTaken && byName(ref) {
				oldPaired[ref], newPaired[ref] = ref, ref
			}
		}
		for { // each new pair can tell its neighbors apart
			pairs := uniquePairs(m.before.byFeature(oldPaired), m.after.byFeature(newPaired))
			if len(pairs) == 0 {
				break
			}
			for from, to := range pairs {
				oldPaired[from], newPaired[to] = to, to
			}
		}
	}

	// A pair was formed on the assumption that what it refers to would be paired too. Removing one for
	// which that is false can invalidate others.
	renames := oldPaired
	maps.DeleteFunc(renames, func(from, to ident.Ref) bool { return from == to })
	for size := -1; size != len(renames); {
		size = len(renames)
		successor := renames.successor()
		maps.DeleteFunc(renames, func(from, to ident.Ref) bool {
			return !m.equal(from, successor) || from.Kind == ident.KindIngestor && !m.samePipeline(from, to, successor)
		})
	}
	return renames
}

// samePipeline reports whether a new ingestor feeds anything that an old one has fed. If it does not, it
// belongs to a new pipeline on the same source, whose sinks need the records from the beginning.
func (m matcher) samePipeline(from, to ident.Ref, successor func(ident.Ref) ident.Ref) bool {
	fed, destinations := map[ident.Ref]bool{}, map[string]bool{}
	for _, ref := range m.now.AllDownstream(to) {
		fed[ref] = true
		if e, ok := m.now.Find(ref).(*ast.CreateEmitter); ok {
			destinations[astutil.Shape(e.Sink.Options)] = true
		}
	}
	hasResults := false
	for _, ref := range m.old.AllDownstream(from) {
		keepsResults := CountsRows(ref.Kind)
		switch def := m.old.Find(ref).(type) {
		case *ast.CreateRelay:
			keepsResults = def.Materialized
		case *ast.CreateEmitter:
			keepsResults = true
			if destinations[astutil.Shape(def.Sink.Options)] {
				return true
			}
		}
		if next := successor(ref); fed[next] && (keepsResults || next == ref) {
			return true
		}
		hasResults = hasResults || keepsResults
	}
	return !hasResults
}

// byFeature groups the objects that are not paired yet by features that a rename keeps. One feature is the
// definition itself. Relays and schemas often have equal definitions, so each place of use gives another.
func (all outlines) byFeature(paired refMap) map[string][]ident.Ref {
	describe := func(ref ident.Ref) string {
		var b strings.Builder
		b.WriteString(all[ref].text)
		for _, used := range all[ref].refs {
			b.WriteString("\n" + string(paired[used].Name))
		}
		return b.String()
	}
	groups := map[string][]ident.Ref{}
	for ref, o := range all {
		if _, ok := paired[ref]; ok {
			continue
		}
		own := describe(ref)
		groups[own] = append(groups[own], ref)
		for _, use := range o.users {
			feature := fmt.Sprintf("%s\n%d of %s %s", own, use.index, paired[use.by].Name, describe(use.by))
			groups[feature] = append(groups[feature], ref)
		}
	}
	return groups
}

// uniquePairs pairs an old and a new object if only they have some feature, and no other feature pairs
// either of them differently.
func uniquePairs(before, after map[string][]ident.Ref) refMap {
	suggested := map[Rename]bool{}
	oldCount, newCount := map[ident.Ref]int{}, map[ident.Ref]int{}
	for feature, old := range before {
		if now := after[feature]; len(old) == 1 && len(now) == 1 && !suggested[Rename{old[0], now[0]}] {
			suggested[Rename{old[0], now[0]}] = true
			oldCount[old[0]]++
			newCount[now[0]]++
		}
	}
	pairs := refMap{}
	for pair := range suggested {
		if oldCount[pair.From] == 1 && newCount[pair.To] == 1 {
			pairs[pair.From] = pair.To
		}
	}
	return pairs
}

// successor returns the function that gives the name of an object after the renames. Its result is zero
// for an object that loses its name to another.
func (renames refMap) successor() func(ident.Ref) ident.Ref {
	next := refMap{}
	for _, to := range renames {
		next[to] = ident.Ref{}
	}
	maps.Copy(next, renames)
	return func(ref ident.Ref) ident.Ref {
		if to, ok := next[ref]; ok {
			return to
		}
		return ref
	}
}

// equal reports whether an old object needs no edit to become its successor.
func (m matcher) equal(ref ident.Ref, successor func(ident.Ref) ident.Ref) bool {
	old, now := m.before[ref], m.after[successor(ref)]
	return now != nil && old.text == now.text &&
		slices.EqualFunc(old.refs, now.refs, func(a, b ident.Ref) bool { return successor(a) == b })
}

// edits counts the objects that must still be created, replaced or dropped after the renames.
func (m matcher) edits(renames refMap) int {
	count, successor := len(m.after), renames.successor()
	for ref := range m.before {
		if m.after[successor(ref)] == nil {
			count++
		} else if m.equal(ref, successor) {
			count--
		}
	}
	return count
}

// ShareSource reports whether an ingestor of one catalog may read records that an ingestor of another
// has read.
func ShareSource(a catalog.Catalog, x *ast.CreateIngestor, b catalog.Catalog, y *ast.CreateIngestor) bool {
	return overlap(sourceName(a, x), sourceName(b, y))
}
