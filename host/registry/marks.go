// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

const (
	// marksVersion is the first cluster version with Domain.Marks.
	marksVersion ClusterVersion = 3
	// queueMarksVersion is the first in which a failover marks any emitter whose state it has lost.
	queueMarksVersion ClusterVersion = 5
)

// UpdateMarks changes the marks of a domain. It ignores the updates of objects that were dropped or
// reset since.
//
// It changes no definition, so it is allowed while a transaction commits. It is also allowed from a
// former owner, whose acknowledged rows stay acknowledged.
type UpdateMarks struct {
	Domain  ident.Domain
	Updates []MarkUpdate
}

// MarkUpdate changes all marks of an origin, or only that of one Reader.
type MarkUpdate struct {
	Origin, Reader loss.Object
	loss.Update
}

func (b *UpdateMarks) apply(s *State, c *Command) (*State, Result) {
	d := s.Domains[b.Domain]
	if d == nil {
		return s, Result{Verdict: Stale}
	}
	updates := slices.Clone(b.Updates)
	for i := range updates {
		updates[i].Revision = s.Revision
	}
	next := d.withMarks(updates, c.UTC.NS())
	if len(d.Marks)+len(next.Marks) == 0 {
		return s, applied()
	}
	return s.withDomain(next), applied()
}

// resolveNewEmitters completes the updates for the emitters that a command has just created in d. Its author
// could not know their epoch, and has left that zero.
func (s *State) resolveNewEmitters(d *Domain, updates []MarkUpdate) []MarkUpdate {
	const firstVersion = 4 // earlier builds ignore such updates, and all must reach the same state
	if s.Version < firstVersion && len(s.Nodes) > 1 {
		return updates
	}
	updates = slices.Clone(updates)
	for i, u := range updates {
		def := d.FindStored(ident.KindEmitter, u.Origin.Name)
		if u.Origin.Kind == ident.KindEmitter && u.Origin.Epoch == 0 && def != nil {
			updates[i].Origin = d.MarkObject(def.Key)
		}
	}
	return updates
}

// withMarks returns a copy of d after some updates.
func (d *Domain) withMarks(updates []MarkUpdate, nowNS int64) *Domain {
	next := *d
	next.Marks = slices.Clone(d.Marks)
	for _, u := range updates {
		next.Marks = u.ApplyTo(next.Marks, nowNS)
	}
	next.Marks = next.CurrentMarks()
	return &next
}

// ApplyTo updates a list of marks in place, at a time in Unix nanoseconds, and returns it.
func (u MarkUpdate) ApplyTo(marks []loss.Mark, nowNS int64) []loss.Mark {
	find := func(reader loss.Object) int {
		return slices.IndexFunc(marks, func(m loss.Mark) bool { return m.Origin == u.Origin && m.Reader == reader })
	}
	if find(u.Reader) < 0 {
		added := loss.Mark{Origin: u.Origin, Reader: u.Reader}
		// A reader's mark will also get the retractions of the origin's rows, and its missing columns again.
		if own := find(loss.Object{}); own >= 0 {
			added.Balance = marks[own].Balance
			added.MissingColumns = marks[own].MissingColumns
		}
		marks = append(marks, added)
	}
	for i, m := range marks {
		if m.Origin == u.Origin && (u.Reader == loss.Object{} || u.Reader == m.Reader) {
			marks[i] = m.Apply(u.Update, nowNS)
		}
	}
	return marks
}

// CurrentMarks returns Marks without those that are empty, or whose objects were dropped or reset.
func (d *Domain) CurrentMarks() (marks []loss.Mark) {
	current := func(o loss.Object) bool {
		def := d.FindStored(o.Kind, o.Name)
		if def != nil && !ast.IsSQL(o.Kind) {
			return d.PartMarkObject(def.Key) == o // for an emitter, this equals MarkObject
		}
		return def != nil && (d.MarkObject(def.Key) == o || d.PendingMarkObject(def.Key) == o)
	}
	for _, m := range d.Marks {
		empty := m.Total().Count() == 0 && !m.Acknowledged && m.Balance.IsZero()
		if !empty && current(m.Origin) && (m.Reader == loss.Object{} || current(m.Reader)) {
			marks = append(marks, m)
		}
	}
	return marks
}

// MarkObject returns the object that the losses of a definition mark: the table or view that owns it,
// or else the table, view or emitter itself. It returns the zero value for any other key.
func (d *Domain) MarkObject(k Key) loss.Object {
	def := d.Definitions.At(k)
	if def == nil {
		return loss.Object{}
	}
	var descriptor struct {
		SQL struct {
			Generated struct {
				Owner   ast.Object
				Pending bool
			}
			Compiled struct {
				Generation      uint64
				FirstGeneration uint64 `json:"first_generation"`
			}
		}
	}
	_ = json.Unmarshal([]byte(def.Descriptor), &descriptor) // any other descriptor leaves it empty
	owner := descriptor.SQL.Generated.Owner
	switch {
	case ast.IsSQL(k.Kind), k.Kind == ident.KindEmitter:
		return loss.Object{
			Kind: k.Kind, Name: def.StoredAs(), Epoch: max(def.Created, ident.Revision(d.PositionEpoch)),
			Generation: cmp.Or(descriptor.SQL.Compiled.FirstGeneration, descriptor.SQL.Compiled.Generation),
		}
	case descriptor.SQL.Generated.Pending:
		return d.PendingMarkObject(Key(owner))
	case ast.IsSQL(owner.Kind):
		return d.MarkObject(Key(owner))
	}
	return loss.Object{}
}

// compiledOf returns the zero value unless def is a table or view.
func compiledOf(def *Definition) ast.Compiled {
	var descriptor struct {
		SQL struct{ Compiled ast.Compiled }
	}
	_ = json.Unmarshal([]byte(def.Descriptor), &descriptor) // as in MarkObject
	return descriptor.SQL.Compiled
}

// PartMarkObject returns the object for an existing part of a view that has a mark of its own, as an
// added aggregator does. Such a name is not used twice in a view.
func (d *Domain) PartMarkObject(part Key) loss.Object {
	return loss.Object{Kind: part.Kind, Name: d.Definitions.At(part).StoredAs(), Epoch: d.MarkObject(part).Epoch}
}

// PendingMarkObject returns what MarkObject will return for an existing view once it has switched to its pending
// generation, or the zero value if it has none.
func (d *Domain) PendingMarkObject(view Key) loss.Object {
	pending := compiledOf(d.Definitions.At(view)).Pending
	if pending == nil {
		return loss.Object{}
	}
	object := d.MarkObject(view)
	object.Generation = uint64(cmp.Or(pending.Compiled.FirstGeneration, pending.Compiled.Generation))
	return object
}

// UpdatingInput returns the updating view or table with a key that an emitter reads. ok is false for any
// other key.
func (d *Domain) UpdatingInput(k Key) (input loss.Object, ok bool) {
	if k.Kind != ident.KindEmitter || !d.Definitions.Has(k) {
		return loss.Object{}, false
	}
	for _, dependency := range d.Definitions.At(k).Dependencies {
		input = d.MarkObject(dependency)
		if !ast.IsSQL(input.Kind) {
			continue
		}
		compiled := compiledOf(d.FindStored(input.Kind, input.Name))
		keyedTable := input.Kind == ident.KindTable && compiled.Serial > 0
		if compiled.Updating || keyedTable {
			return input, true
		}
	}
	return loss.Object{}, false
}

// markLostState returns d with a mark on each table, view and emitter of which a failover has lost state.
func (s *State) markLostState(d *Domain, recovered []Recovered) *Domain {
	if s.Version < marksVersion { // not Upgraded, because all builds must reach the same state
		return d
	}
	lost := loss.Update{
		Op:    loss.Add,
		Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: "no complete copy of its state survived a failover"},
		IDs:   []uint64{uint64(s.Revision)}, // the operators of one view count once
	}
	var updates []MarkUpdate
	damaged := map[loss.Object]bool{}
	for _, r := range recovered {
		if len(r.Resets) == 0 {
			continue
		}
		object := d.MarkObject(r.Key)
		damaged[object] = true
		if ast.IsSQL(object.Kind) {
			updates = append(updates, MarkUpdate{Origin: object, Update: lost})
		}
	}

	// An emitter needs its own mark even if only its input has lost state. A snapshot clears the mark of
	// a table, but sends no deletes for the rows that the table has forgotten.
	lost.Cause = "a failover has lost its pending changes or the state of its input; " +
		"drop the emitter, empty its target, and create it again"
	lostQueue := lost
	lostQueue.Cause = "a failover has lost its state, so the sink lacks any rows that it had queued"
	for k := range d.OfKind(ident.KindEmitter) {
		emitter := d.MarkObject(k)
		switch input, updating := d.UpdatingInput(k); {
		case updating && (damaged[emitter] || damaged[input]):
			updates = append(updates, MarkUpdate{Origin: emitter, Update: lost})
		case damaged[emitter] && s.Version >= queueMarksVersion:
			updates = append(updates, MarkUpdate{Origin: emitter, Update: lostQueue})
		}
	}
	return d.withMarks(updates, s.Now.NS())
}

// withErasedInputs returns d, whose state was just erased, with a mark on each emitter whose sink stores
// rows by key. The tables and views send no deletes for the rows that they have forgotten.
func (d *Domain) withErasedInputs(nowNS int64) *Domain {
	var updates []MarkUpdate
	for k, def := range d.OfKind(ident.KindEmitter) {
		if _, ok := d.UpdatingInput(k); ok && slices.ContainsFunc(def.Dependencies, d.storesByKey) {
			updates = append(updates, SurplusRows(d.MarkObject(k), "from before START AT NOW"))
		}
	}
	return d.withMarks(updates, nowNS)
}

// storesByKey reports whether k is a client whose sink keeps a row until it gets a delete.
func (d *Domain) storesByKey(k Key) bool {
	if k.Kind != ident.KindClient || !d.Definitions.Has(k) {
		return false
	}
	var terms struct {
		Kind   string
		Traits struct{ Changes string }
	}
	_ = json.Unmarshal([]byte(d.Definitions.At(k).Descriptor), &terms) // an empty one is that of files
	return terms.Traits.Changes != "" || ast.StoresByKey(terms.Kind)
}

// SurplusRows returns the update that marks an emitter whose sink may keep rows that its input lacks.
// which describes those rows, as in "from before the reset".
func SurplusRows(emitter loss.Object, which string) MarkUpdate {
	cause := "the sink may keep rows " + which + "; delete any such rows and run ACKNOWLEDGE EMITTER, " +
		"or drop the emitter, empty its target, and create it again"
	event := loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}
	return MarkUpdate{Origin: emitter, Update: loss.Update{Op: loss.Add, Event: event}}
}

// restoreMarks adds archived marks to a domain that was just created. d is private to the caller.
func (d *Domain) restoreMarks(archived []loss.Mark) {
	for _, m := range archived {
		m.Origin.Epoch = d.Created
		if m.Balance.Corrected.Count() > 0 {
			m.Balance.CorrectedAt = d.Created
		}
		if m.Reader != (loss.Object{}) {
			m.Reader.Epoch = d.Created
		}
		d.Marks = append(d.Marks, m)
	}
}
