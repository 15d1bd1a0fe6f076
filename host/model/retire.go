// SPDX-License-Identifier: Apache-2.0

package model

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Retirement amends a checked change so that some emitters outlive it; see package retired.
type Retirement struct {
	// Definitions has the retired emitters, their parts and their successors. A successor takes the
	// place of any put with its name.
	Definitions []ast.Definition
	// Catalog has all definitions after the amended change.
	Catalog catalog.Catalog
}

// StrandedEmitters returns the emitters whose queued rows could not be written after the change: those that
// it drops, and those whose append-only input gets columns that the rows do not fit. The definitions are
// from before the change, but have its renames.
func (c *Candidate) StrandedEmitters() (emitters []*ast.CreateEmitter) {
	var readers []ident.Ref
	for _, put := range c.Puts {
		if put.Ref.Kind == ident.KindView {
			readers = slices.AppendSeq(readers, c.base.Downstream(ident.Ref{Kind: ident.KindRelay, Name: put.Ref.Name}))
		}
	}
	for _, ref := range sortedEmitters(append(readers, c.baseDrops...)) {
		old := c.base.Find(ref).(*ast.CreateEmitter)
		next, kept := c.Catalog.Find(ref).(*ast.CreateEmitter)
		if !kept || c.outgrowsRows(old, next) {
			emitters = append(emitters, old)
		}
	}
	return emitters
}

// EmittersOfChangedViews returns the emitters that the change keeps, and that read a changed append-only view
// directly or through other views, none of which is materialized. The references are from before the change.
func (c *Candidate) EmittersOfChangedViews() []ident.Ref {
	var views, readers []ident.Ref
	for _, put := range c.Puts {
		if put.Ref.Kind == ident.KindView {
			views = append(views, put.Ref)
		}
	}
	visited := map[ident.Ref]bool{}
	for i := 0; i < len(views); i++ {
		ref := views[i]
		view, ok := c.base.Find(ref).(*ast.CreateView)
		if !ok || visited[ref] || view.Materialized || c.base.UpdatingTable(ref.Name) != nil {
			continue
		}
		visited[ref] = true
		views = slices.AppendSeq(views, c.base.Referrers(ref))
		readers = slices.AppendSeq(readers, c.base.Downstream(ident.Ref{Kind: ident.KindRelay, Name: ref.Name}))
	}
	return slices.DeleteFunc(sortedEmitters(readers), c.Dropped)
}

// outgrowsRows reports whether an emitter of an append-only view reads a column after the change for which
// its earlier rows have no value, and for which null cannot stand in.
func (c *Candidate) outgrowsRows(old, next *ast.CreateEmitter) bool {
	input := next.Inputs.From[0]
	if input.Snapshot || retired.TableOf(c.base, old) != nil { // the view sends its rows again
		return false
	}
	before, after := c.base.RelayFields(old.Inputs.From[0].Relay.Name), c.Catalog.RelayFields(input.Relay.Name)
	added := slices.DeleteFunc(slices.Clone(after), func(f ast.FieldDecl) bool {
		return slices.ContainsFunc(before, func(o ast.FieldDecl) bool {
			return o.Name.Name == f.Name.Name && o.Type.String() == f.Type.String()
		})
	})
	removesColumns := len(after)-len(added) < len(before)
	return slices.ContainsFunc(added, func(f ast.FieldDecl) bool { return !f.Optional || removesColumns })
}

// Retire retires the emitters whose views get another key, and those with the storage
// names in queued. It is separate from the check, because only the owners of a domain know the queues.
// The options are those of a check.
func (c *Candidate) Retire(queued []ident.Name, options ...Option) (Retirement, error) {
	r := Retirement{Catalog: c.Catalog}
	var refs, rekeyed []ident.Ref
	for _, name := range queued {
		refs = append(refs, c.base.Ref(c.base.FindStored(ident.KindEmitter, name)))
	}
	for _, put := range c.Puts {
		rekeyed = append(rekeyed, generations.RekeyedEmitters(c.base, c.Catalog, put.Ref)...)
	}
	isRekeyed := func(ref ident.Ref) bool { return slices.Contains(rekeyed, ref) }
	refs = append(slices.DeleteFunc(refs, isRekeyed), rekeyed...)
	if len(refs) == 0 {
		return r, nil
	}

	before, err := plansOf(c.base, refs, options)
	if err != nil {
		return r, err
	}
	writers := emittersByClaim(c.base, slices.Collect(c.base.OfKind(ident.KindEmitter)))
	for _, ref := range refs {
		r.retire(c.base, before.Emitter(ref.Name), writers, isRekeyed(ref))
	}

	// No statement has written these definitions, so nothing has checked them yet.
	refs = nil
	for _, def := range r.Definitions {
		refs = append(refs, r.Catalog.Ref(def))
	}
	_, err = plansOf(r.Catalog, refs, options)
	return r, err
}

// ReliesOnPause reports whether no row may flow between the pause of a change and its commit, even if the domain
// restarts. after includes the Retirement.
func ReliesOnPause(before, after catalog.Catalog) bool {
	for emitter := range before.OfKind(ident.KindEmitter) {
		if retired.ContinuesExactlyOnce(after, emitter) {
			return true
		}
	}
	return generations.CorrectsSinks(before, after)
}

// BackfillContinuations makes views send their rows again to the continuations of some retired emitters in
// definitions, whose changes are discarded. It skips the sinks that do not upsert, which would get duplicates.
func BackfillContinuations(definitions catalog.Catalog, discarded []ident.Name) Option {
	var refs []ident.Ref
	for _, name := range discarded {
		old := definitions.Find(ident.Ref{Kind: ident.KindEmitter, Name: name}).(*ast.CreateEmitter)
		next, ok := retired.SuccessorOf(definitions, old.StoredAs()).(*ast.CreateEmitter)
		if !ok || retired.ReaderName(next.StoredAs()) != retired.ReaderName(old.StoredAs()) {
			continue
		}
		upserts := definitions.Client(next).Traits().Changes == descriptor.ChangesUpserted
		if upserts && !IsObsolete(definitions, old) {
			refs = append(refs, definitions.Ref(next))
		}
	}
	return func(c *candidate) { c.backfilled = refs }
}

// plansOf returns a graph that has some objects and their dependencies.
func plansOf(definitions catalog.Catalog, refs []ident.Ref, options []Option) (*Graph, error) {
	c := newCandidate(definitions, options)
	graph := build(c, refs)
	diagnostics, _ := c.found.sorted()
	return graph, diagnostics.Err()
}

// retire adds the definitions for one emitter. writers is emittersByClaim of before. rekeyed means that
// its view gets another key.
func (r *Retirement) retire(before catalog.Catalog, plan *Emitter, writers map[string][]ast.Definition, rekeyed bool) {
	record := &retired.Record{Name: plan.Ref.Name, Target: plan.Sink.Target}
	if plan.Changes != nil {
		record.Table, record.Key = plan.Changes.Table, plan.Changes.Key
	}
	for _, claim := range claimsOf(before, plan.Definition) {
		for _, peer := range writers[claim] {
			record.Peers = append(record.Peers, peer.Head().StoredAs())
		}
	}
	record.Peers = slices.Compact(record.Peers)

	// After a change of key, the old emitter deletes all rows, so the view must send them to the successor.
	kept, _ := r.Catalog.Find(plan.Ref).(*ast.CreateEmitter)
	if kept != nil {
		storageName := retired.ContinuationName(r.Catalog, plan.StorageName())
		if rekeyed {
			storageName = retired.SuccessorName(r.Catalog, plan.StorageName())
		}
		successor := astutil.Clone(kept)
		successor.Head().SetNames(plan.Ref.Name, storageName)
		r.add(successor)
	}
	change := retired.Change{Before: before, After: r.Catalog}
	if rekeyed {
		table := before.Ref(retired.TableOf(before, plan.Definition))
		change.Input = r.Catalog.Find(table).(*ast.CreateResultTable).Routes[0].To.Name
	}

	name := retired.NewName(plan.Ref.Name, func(name ident.Name) bool {
		ref := ident.Ref{Kind: ident.KindEmitter, Name: name}
		return before.Find(ref) != nil || r.Catalog.Find(ref) != nil
	})
	emitter := astutil.Clone(plan.Definition)
	emitter.SetNames(name, plan.StorageName())
	emitter.MemberOf = ""
	emitter.Inputs.From[0].Snapshot = false
	if kept != nil && redirects(emitter, kept) && canFollow(before, r.Catalog, emitter, kept, record) {
		sinkid.CopyDestination(emitter, kept)
	}
	emitter, parts := change.Isolate(emitter, record)
	r.add(parts...)
	r.add(withRetiredRecord(emitter, record))
}

func (r *Retirement) add(definitions ...ast.Definition) {
	for _, def := range definitions {
		r.Definitions = append(r.Definitions, def)
		r.Catalog = r.Catalog.With(def)
	}
}

func withRetiredRecord(emitter *ast.CreateEmitter, record *retired.Record) ast.Definition {
	info := storageInfoOf(emitter)
	info.Retired = record
	return withStorageInfo(emitter, info.encode())
}

// isolateRetired keeps the last changes from affecting the emitters that retired earlier.
func isolateRetired(c *candidate) {
	if !c.base.HasRenamed() { // then no emitter is retired
		return
	}
	followSuccessors(c)
	for _, ref := range c.affected() {
		emitter, ok := c.now.Find(ref).(*ast.CreateEmitter)
		if ok && retired.Is(emitter) {
			isolateEmitter(c, emitter, retired.TableOf(c.now, emitter) != nil)
		}
	}
}

// followSuccessors moves a retired emitter to the new destination of its successor.
// Such a change repairs a sink, and the successor cannot write before the retired emitter has.
func followSuccessors(c *candidate) {
	for _, emitter := range retired.Emitters(c.now) {
		next, ok := retired.SuccessorOf(c.now, emitter.StoredAs()).(*ast.CreateEmitter)
		if !ok {
			continue
		}
		previous, ok := c.base.FindStored(ident.KindEmitter, next.StoredAs()).(*ast.CreateEmitter)
		if ok && redirects(previous, next) && canFollow(c.base, c.now, emitter, next, retired.RecordOf(emitter)) {
			emitter = astutil.Clone(emitter)
			sinkid.CopyDestination(emitter, next)
			c.put(len(c.changes)-1, emitter, stored)
		}
	}
}

// redirects reports whether a change gives an emitter another client, table, topic or path.
func redirects(old, next *ast.CreateEmitter) bool {
	return old.Sink.Client.Name != next.Sink.Client.Name || !slices.Equal(sinkid.Location(old), sinkid.Location(next))
}

// canFollow reports whether the queue of old belongs in the destination of its successor next. The changes of an
// updating view do not belong in another table, which gets a backfill instead; see IsObsolete.
func canFollow(before, after catalog.Catalog, old, next *ast.CreateEmitter, record *retired.Record) bool {
	return clientTypeOf(before, old) == clientTypeOf(after, next) && (record.Table == "" || sinkid.MayCoincide(old, next))
}

// isolateEmitter stores the result of retired.Change.Isolate on behalf of the last change.
func isolateEmitter(c *candidate, emitter *ast.CreateEmitter, attached bool) {
	change := retired.Change{Before: c.base, After: c.now}
	if attached {
		change.Input = emitter.Inputs.From[0].Relay.Name
	}
	record := retired.RecordOf(emitter)
	isolated, parts := change.Isolate(emitter, record)
	if len(parts) == 0 && astutil.Equivalent(emitter, isolated) {
		return
	}
	for _, def := range append(parts, withRetiredRecord(isolated, record)) {
		c.put(len(c.changes)-1, def, stored)
	}
}
