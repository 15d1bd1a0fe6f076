// SPDX-License-Identifier: Apache-2.0

package generations

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// The result table of an old generation outlives the switch, until it has handed its emitters and readers to
// the new one. The rows that its sinks have take this path; see versioned.HandoverMachine:
//
//	old table -> relay NEW__sent -> reingestor NEW__mover -> relay NEW__moved -> new table
//
// The last relay stays when the rest is dropped, because the table would have to restart to lose an input.
const (
	sentSuffix  = "__sent"
	moverSuffix = "__mover"
	movedSuffix = "__moved"
	// unreadSuffix names the relay, without readers, that takes the changes of a retired or pending table.
	unreadSuffix = "__unread"
)

// publicTable returns the result table among parts that writes the relay of a view, or nil.
func publicTable(parts []ast.Definition, view ident.Name) *ast.CreateResultTable {
	for _, part := range parts {
		if table, ok := part.(*ast.CreateResultTable); ok && table.Routes[0].To.Name == view {
			return table
		}
	}
	return nil
}

// retirement completes the parts of a new generation with what must stay of the old one.
type retirement struct {
	c    Domain
	view ident.Ref
	// parts has those of the view after the change.
	parts catalog.Catalog
}

// retireGeneration adds to a new generation the parts that correct the sinks and readers of the old one.
func (c *compilation) retireGeneration(ref ident.Ref, out *Outcome) {
	r := &retirement{c: c.Domain, view: ref, parts: catalog.New(c.After.Domain, out.Parts)}
	old, next := publicTable(c.Before.PartDefinitions(ref), ref.Name), publicTable(out.Parts, ref.Name)

	// The sinks that stay get the differences if they identify rows as before. Otherwise the old generation
	// deletes its rows from them after the switch; see package retired.
	if before := astutil.CompiledOf(c.Before.Find(ref)); before.Updating {
		kept := sinkid.Emitters(c.After, ref.Name)
		sinks := sinkid.Emitters(c.Before, ref.Name)
		maps.DeleteFunc(sinks, func(id string, _ *ast.CreateEmitter) bool { return kept[id] == nil })
		switch {
		case len(sinks) == 0:
		case out.Compiled.Updating && r.keepsKey(before.Key, out.Compiled.Key):
			r.handOver(r.retire(old), next, out.Compiled, sinks)
		default:
			r.retire(old)
			out.Compiled.Withdrawn = true
		}
	}
	for _, part := range c.Before.PartDefinitions(ref) {
		table, ok := part.(*ast.CreateResultTable)
		if ok && (r.feedsOtherViews(table) || retired.IsAttachedTo(c.Before, table)) {
			r.retire(table)
		}
	}
	r.retainDependencies()
	out.Parts = slices.Collect(r.parts.All())
}

// feedsOtherViews reports whether another view that remains has read the rows of an updating table.
func (r *retirement) feedsOtherViews(table *ast.CreateResultTable) bool {
	c := r.c
	for reader := range c.Before.Downstream(c.ref(ident.KindRelay, table.DefName()+ast.WeightedSuffix)) {
		if owner := c.Before.Declared(reader); owner != r.view && owner.Kind == ident.KindView && c.After.Find(owner) != nil {
			return c.Before.UpdatingTable(table.Routes[0].To.Name) != nil
		}
	}
	return false
}

func (r *retirement) addRetired(definitions ...ast.Definition) {
	for _, def := range definitions {
		def = astutil.CloneWithoutSpans(def)
		def.Head().Generated.Retired = true
		r.parts = r.parts.With(def)
	}
}

// retire makes sure that an old result table is among the parts, and returns it. The new generation may have
// kept it already.
func (r *retirement) retire(table *ast.CreateResultTable) *ast.CreateResultTable {
	ref := r.c.Before.Ref(table)
	if r.parts.Find(ref) == nil {
		table = astutil.CloneWithoutSpans(table)
		if to := &table.Routes[0].To.Name; *to == r.view.Name {
			*to = ref.Name + unreadSuffix
			r.addRetired(relayLike(r.c.Before, r.view.Name, *to, r.c.Before.RelayFields(r.view.Name))...)
		}
		r.addRetired(table)
	}
	return r.parts.Find(ref).(*ast.CreateResultTable)
}

// retainDependencies retires the old parts that the others name, and keeps those of an unfinished handover.
func (r *retirement) retainDependencies() {
	base := r.c.Before
	catalog.Closure(slices.Collect(r.parts.Parts(r.view)), func(ref ident.Ref, add func(ident.Ref)) {
		if r.parts.Find(ref) == nil {
			if ast.OwnerOf(base.Find(ref)) != astutil.ObjectOf(r.view) {
				return
			}
			r.addRetired(base.Find(ref))
		}
		for _, dependency := range r.c.After.Dependencies(r.parts.Find(ref)) {
			add(dependency)
		}
		if ref.Kind != ident.KindRelay {
			return
		}
		for writer := range base.Upstream(ref) {
			if ast.IsRetired(base.Find(writer)) || ast.IsRetired(base.Find(ref)) {
				add(writer)
			}
		}
	})
}

// sharedColumns returns the columns of the new generation that can hold the values of an old one with their
// name. all means that both generations have no others.
func (r *retirement) sharedColumns() (shared []ast.FieldDecl, all bool) {
	old, next := r.c.Before.RelayFields(r.view.Name), r.parts.RelayFields(r.view.Name)
	all = len(old) == len(next)
	for _, f := range next {
		fits := slices.ContainsFunc(old, func(o ast.FieldDecl) bool {
			o.Optional = o.Optional || f.Optional
			return astutil.Shape(o) == astutil.Shape(f)
		})
		all = all && fits
		if fits && f.Name.Name != ast.OpField && f.Name.Name != ast.CopyField {
			shared = append(shared, f)
		}
	}
	return shared, all
}

// keepsKey reports whether the sinks identify a row in the same way before and after the change.
func (r *retirement) keepsKey(old, next []ident.Name) bool {
	shared, _ := r.sharedColumns()
	return slices.Equal(old, next) && !slices.ContainsFunc(next, func(name ident.Name) bool {
		return name != ast.CopyField && !slices.ContainsFunc(shared, func(f ast.FieldDecl) bool { return f.Name.Name == name })
	})
}

// handOver connects the old table to the next. Both are among the parts.
func (r *retirement) handOver(old, next *ast.CreateResultTable, compiled *ast.Compiled, sinks map[string]*ast.CreateEmitter) {
	fields, sameColumns := r.sharedColumns()
	handover := &ast.Handover{Sinks: map[string]string{}}
	for id, emitter := range sinks {
		handover.Sinks[id] = sinkid.BackfillOp(r.c.Before, emitter)
	}
	if sameColumns && r.keepsSubtasks(compiled, sinks) {
		handover.Table = SendingTable(old)
	}

	// The operation comes last, so that the relays do not look like updating views.
	fields = append(fields,
		ast.FieldDecl{Name: ast.Ident{Name: ast.WeightField}, Type: types.Of(types.I64)},
		ast.FieldDecl{Name: ast.Ident{Name: ast.OpField}, Type: types.Of(types.String)})
	copyTo := func(relay ident.Name) ast.Route {
		route := ast.Route{To: ast.Ident{Name: relay}, Flush: old.Routes[0].Flush, OnError: old.Routes[0].OnError}
		for _, f := range fields {
			name := ast.Ident{Name: f.Name.Name}
			route.Construct.Set = append(route.Construct.Set,
				ast.Assignment{Field: name, Value: &ast.Path{Scope: ast.ScopeInput, Field: name}})
		}
		return route
	}
	sent, moved := next.DefName()+sentSuffix, next.DefName()+movedSuffix
	r.addRetired(relayLike(r.c.Before, r.view.Name, sent, fields)...)
	target := relayLike(r.parts, r.view.Name, moved, fields)

	// The mover takes each row to the subtask that has its key in the new generation.
	mover := &ast.CreateProcessor{Kind: ident.KindReingestor, Routes: []ast.Route{copyTo(moved)}}
	mover.Name.Name = next.DefName() + moverSuffix
	mover.Generated = &ast.Generated{Owner: astutil.ObjectOf(r.view)}
	mover.Inputs.From = []ast.Input{{Relay: ast.Ident{Name: sent}}}
	branch := target[1].(*ast.CreateRelay).Branch
	mover.Routes[0].Branch.BranchDecl = branch
	if branch.Branch != nil {
		mover.Routes[0].Branch.Set = GroupKeyOf(compiled.Hashed, fields)
	}
	r.addRetired(mover)

	old = astutil.Clone(old)
	next = astutil.Clone(next)
	old.Routes = append(old.Routes, copyTo(sent))
	next.Inputs.From = append(next.Inputs.From, ast.Input{Relay: ast.Ident{Name: moved}})
	next.Generated.Handover = handover
	next.SignedZeros = next.SignedZeros && old.SignedZeros // the sinks have rows with -0 under their old numbers
	r.parts = r.parts.With(target[0]).With(target[1]).With(old).With(next)
}

// keepsSubtasks reports whether each key reaches the same subtask of an emitter as before. Otherwise the emitter
// must discard the changes that its sink has rejected, and needs all rows again.
func (r *retirement) keepsSubtasks(compiled *ast.Compiled, sinks map[string]*ast.CreateEmitter) bool {
	if len(compiled.Key) <= 1 || slices.Equal(astutil.CompiledOf(r.c.Before.Find(r.view)).Hashed, compiled.Hashed) {
		return true
	}
	for _, emitter := range sinks {
		if emitter.Parallelism.Count() > 1 {
			return false
		}
	}
	return true
}

// GroupKeyOf returns the key of a generated branch for the hash of some fields, as the compiler computes it.
func GroupKeyOf(hashed []ident.Name, fields []ast.FieldDecl) []ast.Assignment {
	var hash ast.Expr = &ast.Literal{Kind: ast.LiteralInt, Text: "0"}
	for _, name := range hashed {
		var value ast.Expr = &ast.Path{Scope: ast.ScopeMessage, Field: ast.Ident{Name: name}}
		if slices.ContainsFunc(fields, func(f ast.FieldDecl) bool { return f.Name.Name == name && !f.Type.IsScalar() }) {
			value = &ast.Call{Name: ast.Ident{Name: "sql_sort_key"}, Args: []ast.Expr{value}}
		}
		hash = &ast.Call{Name: ast.Ident{Name: "key_bucket"}, Args: []ast.Expr{value, hash}}
	}
	return []ast.Assignment{{Field: ast.Ident{Name: ast.GroupKeyField}, Value: hash}}
}

// HandoverOf returns nil unless def, which may be nil, is a result table that has taken over some sinks.
func HandoverOf(def ast.Definition) *ast.Handover {
	if !ast.IsGenerated(def) {
		return nil
	}
	return def.Head().Generated.Handover
}

// SendingTable returns the storage name under which the sinks of a result table know it.
func SendingTable(table *ast.CreateResultTable) ident.Name {
	return cmp.Or(cmp.Or(HandoverOf(table), new(ast.Handover)).Table, table.StoredAs())
}

// successorOf returns a view after a change, if that begins another generation of it, and otherwise nil.
func successorOf(view ast.Definition, after catalog.Catalog) ast.Definition {
	if view == nil || view.DefKind() != ident.KindView {
		return nil
	}
	next := after.FindStored(ident.KindView, view.Head().StoredAs())
	if astutil.CompiledOf(next).Generation <= astutil.CompiledOf(view).Generation {
		return nil
	}
	return next
}

// RekeyedEmitters returns the emitters that keep their sinks while a change gives their view another key,
// ordered by name. It returns nil if view is any other object.
func RekeyedEmitters(before, after catalog.Catalog, view ident.Ref) (emitters []ident.Ref) {
	if !astutil.CompiledOf(successorOf(before.Find(view), after)).Withdrawn {
		return nil
	}
	kept := sinkid.Emitters(after, view.Name)
	for id, emitter := range sinkid.Emitters(before, view.Name) {
		if kept[id] != nil {
			emitters = append(emitters, before.Ref(emitter))
		}
	}
	slices.SortFunc(emitters, catalog.CompareRefs)
	return emitters
}

// changesKey reports whether a change gives a view with sinks another key.
func changesKey(before, after catalog.Catalog) bool {
	for view := range before.OfKind(ident.KindView) {
		if astutil.CompiledOf(successorOf(view, after)).Withdrawn {
			return true
		}
	}
	return false
}

// IsCorrected reports whether a change begins a generation of the view that an emitter has read, and makes its
// sink equal to that.
func IsCorrected(before, after catalog.Catalog, emitter *ast.CreateEmitter) bool {
	view := emitter.Inputs.From[0].Relay.Name
	next := successorOf(before.Find(ident.Ref{Kind: ident.KindView, Name: view}), after)
	if next == nil || sinkid.Emitters(after, next.DefName())[sinkid.Of(before, emitter)] == nil {
		return false
	}
	return astutil.CompiledOf(next).Withdrawn || HandoverOf(after.ResultTable(next.DefName())) != nil
}

// CorrectsSinks reports whether IsCorrected holds for some emitter, or for its successor.
func CorrectsSinks(before, after catalog.Catalog) bool {
	if !before.HasSQL() {
		return false
	}
	for def := range before.OfKind(ident.KindEmitter) {
		if IsCorrected(before, after, def.(*ast.CreateEmitter)) {
			return true
		}
	}
	return changesKey(before, after)
}

// IsImporting reports whether a result table still has the previous one as an input.
func IsImporting(definitions catalog.Catalog, table ast.Definition) bool {
	return HandoverOf(table) != nil && definitions.OnlyWriter(ast.ProcessorOf(table).Inputs.From[1].Relay.Name) != nil
}

// IsExportRoute reports whether a route of a result table leads to the table of the next generation.
func IsExportRoute(operator ast.Definition, route ast.Route) bool {
	owner := ast.OwnerOf(operator)
	return owner.Kind == ident.KindView && route.To.Name != owner.Name && strings.HasSuffix(string(route.To.Name), sentSuffix)
}

// Importer returns the name of the result table that an export route leads to.
func Importer(export ast.Route) ident.Name {
	return export.To.Name[:len(export.To.Name)-len(sentSuffix)]
}
