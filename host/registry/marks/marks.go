// SPDX-License-Identifier: Apache-2.0

// Package marks finds the incomplete tables, views and emitters of a committed domain.
//
// The registry stores each loss once, where it happened. A reader inherits the losses of its inputs
// when it is inspected, so a new reader or a repair needs no further write.
package marks

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/model/lineage"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Possible reports whether a domain can have an incomplete object. It parses no definition.
func Possible(d *registry.Domain) bool { return d.RecordsLosses() || len(d.Marks) > 0 }

// Resolver answers questions about one revision of a domain. It is not safe for concurrent use.
type Resolver struct {
	domain      *registry.Domain
	definitions catalog.Catalog
	stored      map[markKey]loss.Mark
	resolved    map[ident.Ref][]share
	// conflicts has the losses of the result tables of each view.
	conflicts map[ident.Ref][]share
	// missingColumns has what New has removed from the marks in stored.
	missingColumns map[markKey][]loss.MissingColumn
	// dependents caches the results of package lineage.
	dependents map[loss.Column]lineage.Dependents
}

type markKey struct{ origin, reader loss.Object }

// share is the part of an object's losses that happened in one origin. Each missing column has a
// share of its own.
type share struct {
	origin ident.Ref
	object loss.Object
	loss.Tally
	// column is zero unless the share is a missing column.
	column loss.Column
	// isConflict is set if rows of the origin share a key.
	isConflict bool
	// throughView is set if the object has inherited the losses from a view, and throughReader if that
	// view is not their origin.
	throughView, throughReader bool
	// corrected and correctedAt are those of the origin's loss.Balance. keepsCorrected is set if the
	// object still lacks those rows, which Tally then includes.
	corrected      loss.Tally
	correctedAt    ident.Revision
	keepsCorrected bool
}

// New returns the resolver of a domain and its parsed definitions.
func New(d *registry.Domain, definitions catalog.Catalog) *Resolver {
	r := &Resolver{
		domain: d, definitions: definitions, stored: map[markKey]loss.Mark{}, resolved: map[ident.Ref][]share{},
		conflicts: map[ident.Ref][]share{}, missingColumns: map[markKey][]loss.MissingColumn{},
		dependents: map[loss.Column]lineage.Dependents{},
	}
	for _, m := range d.Marks {
		key := markKey{m.Origin, m.Reader}
		r.missingColumns[key] = m.MissingColumns
		m.MissingColumns = nil
		r.stored[key] = m
		if len(m.Conflicts) > 0 && m.Reader == (loss.Object{}) {
			r.addConflicts(m)
		}
	}
	return r
}

// All returns the reports of all incomplete objects, by kind and name.
func (r *Resolver) All() (all []loss.Report) {
	if !Possible(r.domain) {
		return nil
	}
	for _, kind := range []ident.Kind{ident.KindTable, ident.KindView, ident.KindEmitter} {
		for def := range r.definitions.OfKind(kind) {
			if report := r.Report(r.definitions.Ref(def)); report != nil {
				all = append(all, *report)
			}
		}
	}
	return all
}

// Report describes the losses of an object and its inputs. It returns nil if there are none.
func (r *Resolver) Report(ref ident.Ref) *loss.Report {
	if !r.definitions.HasSQL() && len(r.stored) == 0 {
		return nil
	}
	shares := r.shares(ref)
	if len(shares) == 0 {
		return nil
	}
	total, first := totalOf(shares), shares[0]
	report := &loss.Report{
		Kind: ref.Kind.String(), Name: ref.Name, Count: total.Count(),
		SkippedRows: total.SkippedRows, NulledValues: total.NulledValues, MissedChanges: total.MissedChanges,
		Origin: first.origin.Kind.String() + " " + string(first.origin.Name),
		Cause:  model.InUserTerms(r.definitions, first.Cause),
	}
	if origin := r.definitions.Find(first.origin); origin != nil && origin.Head().MemberOf != "" {
		report.Cause = withMirrorRemedy(report.Cause, origin.Head().MemberOf)
	}
	if first.SinceNS != 0 {
		report.Since = time.Unix(0, first.SinceNS).UTC().Truncate(time.Second)
	}
	return report
}

// totalOf adds up some shares. The replay for added aggregates decodes the same records as the rest of
// its view, so a bad one must not count for both. A column counts once, in however many origins it is missing.
func totalOf(shares []share) (total loss.Tally) {
	var skipped, nulled uint64
	for i, s := range shares {
		if s.isMissingColumn() && slices.ContainsFunc(shares[:i], s.sameColumn) {
			continue
		}
		if s.object.Kind == ident.KindIngestor && !s.isMissingColumn() {
			skipped = max(skipped, s.SkippedRows)
			nulled = max(nulled, s.NulledValues)
			s.SkippedRows, s.NulledValues = 0, 0
		}
		total = total.Plus(s.Tally)
	}
	total.SkippedRows = max(total.SkippedRows, skipped)
	total.NulledValues = max(total.NulledValues, nulled)
	return total
}

// ofPart reports whether the losses are in the mark of an added aggregator, its replay, or a result table.
func (s share) ofPart() bool { return s.object.Kind != s.origin.Kind }

// sameLoss reports whether two shares come from the same part of the same mark.
func (s share) sameLoss(other share) bool {
	return s.object == other.object && s.column == other.column
}

// Acknowledge returns the command that clears an object and what its readers inherit through it. Its
// inputs stay incomplete.
func (r *Resolver) Acknowledge(ref ident.Ref) *registry.UpdateMarks {
	command := &registry.UpdateMarks{Domain: r.domain.Name}
	add := func(origin, reader loss.Object) {
		update := registry.MarkUpdate{Origin: origin, Reader: reader, Update: loss.Update{Op: loss.Acknowledge}}
		command.Updates = append(command.Updates, update)
	}
	self, shares := r.own(ref).object, r.shares(ref)
	add(self, loss.Object{})
	for _, s := range shares {
		if s.origin == ref && s.ofPart() {
			add(s.object, loss.Object{})
		} else if s.object != self {
			add(s.object, self)
		}
	}
	for reader := range r.definitions.Referrers(ref) {
		if r.repeatsLosses(reader, shares) {
			add(r.own(reader).object, loss.Object{})
		}
	}
	return command
}

// repeatsLosses reports whether an object has losses of its own, and all of them repeat those of an input.
func (r *Resolver) repeatsLosses(reader ident.Ref, input []share) (repeats bool) {
	own := r.own(reader)
	for _, s := range append(r.columnShares(own), own) {
		if s.Count() > 0 && !slices.ContainsFunc(input, s.repeats) {
			return false
		}
		repeats = repeats || s.Count() > 0
	}
	return repeats
}

// shares returns the losses of an object by origin, oldest first.
func (r *Resolver) shares(ref ident.Ref) []share {
	return slices.DeleteFunc(slices.Clone(r.resolve(ref)), func(s share) bool { return s.Count() == 0 })
}

// resolve is like shares, but includes the origins whose losses were all corrected. The caller must not
// modify the result.
func (r *Resolver) resolve(ref ident.Ref) []share {
	list, known := r.resolved[ref]
	if known {
		return list
	}
	r.resolved[ref] = nil // ends a cycle

	own := r.own(ref)
	inputs, replayed := r.inputs(ref)
	for _, input := range inputs {
		for _, s := range r.resolve(input) {
			// A view that replays a table has read the source itself, and has found its own losses.
			if slices.Contains(replayed, ast.Object{Kind: s.origin.Kind, Name: s.origin.Name}) {
				continue
			}
			if s.isMissingColumn() && !r.inheritsColumn(ref, own.object, s) {
				continue
			}
			later, acknowledged := r.stored[markKey{s.object, own.object}]
			if acknowledged && own.object != (loss.Object{}) && !s.isMissingColumn() {
				s.limitTo(later)
			}
			s.throughView = s.throughView || input.Kind == ident.KindView
			s.throughReader = s.throughReader || input.Kind == ident.KindView && input != s.origin
			list = include(list, s)
		}
	}
	if !slices.ContainsFunc(list, own.repeats) {
		list = include(list, own)
	}
	list = append(list, r.columnShares(own)...)
	for _, added := range generations.AddedAggregators(r.definitions, ref) {
		for _, s := range r.addedShares(ref, added) {
			list = include(list, s)
			for _, column := range r.columnShares(s) { // two aggregators can have the same replay
				list = include(list, column)
			}
		}
	}
	list = append(list, r.conflicts[ref]...)
	if len(list) > 0 && !r.appliesCorrections(ref) {
		for i := range list {
			list[i].keepCorrected(own.object.Epoch)
		}
	}
	slices.SortStableFunc(list, func(a, b share) int { return cmp.Compare(a.SinceNS, b.SinceNS) })
	r.resolved[ref] = list
	return list
}

// include adds a share to a list. An origin that is reached by several paths counts once.
func include(list []share, s share) []share {
	at := slices.IndexFunc(list, s.sameLoss)
	switch {
	case s.Count() == 0 && s.corrected.Count() == 0:
	case at < 0:
		list = append(list, s)
	case cmp.Or(cmp.Compare(list[at].Count(), s.Count()), cmp.Compare(list[at].corrected.Count(), s.corrected.Count())) < 0:
		list[at] = s
	}
	return list
}

// repeats reports whether a view has the same losses as one that it reads. That happens if it runs its own
// copy of the other's query.
func (s share) repeats(input share) bool {
	s.SinceNS = input.SinceNS
	bothViews := s.origin.Kind == ident.KindView && input.origin.Kind == ident.KindView
	return bothViews && s.Count() > 0 && s.Tally == input.Tally && s.column == input.column
}

// own returns the losses that happened in an object itself.
func (r *Resolver) own(ref ident.Ref) share {
	own, def := share{origin: ref}, r.definitions.Find(ref)
	if def == nil {
		return own
	}
	// For Transfer, the definitions are ahead of the domain, and may have other names and generations.
	committed := r.domain.FindStored(ref.Kind, def.Head().StoredAs())
	if committed == nil {
		return own
	}
	compiled := cmp.Or(def.Head().Compiled, new(ast.Compiled))
	own.object = r.domain.MarkObject(committed.Key)
	own.object.Generation = uint64(cmp.Or(compiled.FirstGeneration, compiled.Generation))

	// The plan of a view also lists what its added aggregators lack.
	lost, missed := compiled.Lost, slices.Clone(compiled.Missed)
	for _, added := range generations.AddedAggregators(r.definitions, ref) {
		missed = slices.DeleteFunc(missed, func(input ast.Object) bool { return slices.Contains(added.Missed, input) })
		if lost == added.Lost {
			lost = ""
		}
	}
	own.Tally = r.tally(own.object, committed.Changed, lost, missed)
	own.noteCorrected(r.stored[markKey{origin: own.object}])
	return own
}

// addedShares returns the losses of an aggregator that was added to a view, and those of its replays.
func (r *Resolver) addedShares(view ident.Ref, added ast.Retained) (shares []share) {
	aggregator := added.Operator.In(view.Domain)
	for _, part := range append(model.IngestorsAbove(r.definitions, aggregator), aggregator) {
		committed := r.domain.FindStored(part.Kind, r.definitions.Find(part).Head().StoredAs())
		if committed == nil || r.definitions.Declared(part) != view {
			continue
		}
		s := share{origin: view, object: r.domain.PartMarkObject(committed.Key)}
		mark := r.stored[markKey{origin: s.object}]
		s.Tally = mark.Total()
		s.noteCorrected(mark)
		if part == aggregator {
			s.Tally = r.tally(s.object, committed.Created, added.Lost, added.Missed)
		} else if s.MissedChanges > 0 || mark.Acknowledged { // the replay has reported what the plan lacks
			added.Lost = ""
		}
		shares = append(shares, s)
	}
	return shares
}

// tally returns the losses in the mark of an object, and the history that its plan has lacked since a
// revision. lost and missed are as in ast.Compiled.
func (r *Resolver) tally(object loss.Object, since ident.Revision, lost string, missed []ast.Object) loss.Tally {
	mark := r.stored[markKey{origin: object}]

	// Missing history no longer matters once START AT NOW has erased all state.
	if mark.Acknowledged || uint64(since) < r.domain.PositionEpoch {
		return mark.Total()
	}
	var planned loss.Tally
	if lost != "" && mark.Total().MissedChanges == 0 { // no source reports compaction
		planned = loss.Tally{MissedChanges: 1, Cause: lost}
	}
	for _, input := range missed {
		cause := "it sees only later rows of " + input.String() + ", whose earlier rows cannot be read again"
		planned = planned.Plus(loss.Tally{MissedChanges: 1, Cause: cause})
	}
	return planned.Plus(mark.Total())
}

// inputs returns what an object reads directly, and the tables that it replays.
func (r *Resolver) inputs(ref ident.Ref) (inputs []ident.Ref, replayed []ast.Object) {
	view, isView := r.definitions.Find(ref).(*ast.CreateView)
	if !isView || view.Compiled == nil {
		for input := range r.definitions.Upstream(ref) {
			inputs = append(inputs, r.definitions.Declared(input))
		}
		return inputs, nil
	}
	items := view.Query.Tables()
	for _, used := range view.Compiled.Uses {
		names := func(item *ast.FromItem) bool {
			return strings.EqualFold(item.Name.Text, string(used.Name)) || item.Name.Unqualified().Text == string(used.Name)
		}
		if slices.ContainsFunc(items, names) {
			inputs = append(inputs, r.definitions.Declared(used.In(ref.Domain)))
		}
	}
	return inputs, generations.ReplayedTables(r.definitions, ref)
}
