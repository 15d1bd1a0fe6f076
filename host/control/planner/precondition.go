// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// A Precondition fails a COMMIT if another session has changed an object since a queued statement used
// it. The statement could otherwise undo that change, or take another meaning. Nothing is locked, so the
// first to commit wins. For example:
//
//	session 1: BEGIN; ALTER TABLE t DROP c   queues a copy of t with its indexes; expects SameReaders
//	session 2: CREATE INDEX ON t (a)         commits
//	session 1: COMMIT                        fails, because the copy lacks the index
//
// Preconditions are sent between nodes, and stored with open transactions, as JSON.
type Precondition struct {
	// Kind and Name are as in the statement. The object need not exist.
	Kind  ident.Kind
	Name  ident.Name
	Scope Scope
	// Columns and Labels have the column names and the label keys that SameObject covers. The names
	// are in lower case. The object need not have them.
	Columns, Labels []string `json:",omitempty"`

	// Seen is the revision of the definitions that the statement has used.
	Seen ident.Revision
	// Digest summarizes what Scope covered then. It is empty if there was no such object.
	Digest string
	// Dependents has the identity of each object that depended on it then, in ascending order. Only
	// NothingNew and NoNewReaders have it.
	Dependents []string `json:",omitempty"`
}

// Scope is what a Precondition expects of its object. The values are stored.
type Scope uint8

const (
	// SameDefinition expects the object to be unchanged, or to be still missing.
	SameDefinition Scope = iota
	// SameReaders expects the indexes and the direct readers of a table to be unchanged.
	SameReaders
	// NothingNew is for an object that loses its name. It may be gone already. Otherwise it must be
	// unchanged, and no further object may depend on it, directly or through others.
	NothingNew
	// SameObject expects the name to refer to the same object, and the listed columns and labels to be
	// unchanged. Others may change.
	SameObject
	// SameColumns is SameObject for all columns, including new ones.
	SameColumns
	// NoNewReaders is NothingNew for the direct dependents only. It suffices without CASCADE.
	NoNewReaders
)

// losesName reports whether the scope is for an object that is dropped or renamed.
func (s Scope) losesName() bool { return s == NothingNew || s == NoNewReaders }

// Expect returns a precondition that holds in d, which must have only committed definitions.
func (d Domain) Expect(kind ident.Kind, name ident.Name, scope Scope) Precondition {
	return d.Observe(Precondition{Kind: kind, Name: name, Scope: scope})
}

// Observe is Expect for a precondition with Columns or Labels. It sets Seen, Digest and Dependents.
func (d Domain) Observe(p Precondition) Precondition {
	def := p.find(d.Catalog)
	p.Seen = d.Stored.Model
	p.Digest = d.digest(def, p)
	if def != nil && p.Scope.losesName() {
		p.Dependents = d.dependentIdentities(def, p.Scope)
	}
	return p
}

// CheckPreconditions returns a diagnostic for the first precondition that does not hold in d, or nil.
func (d Domain) CheckPreconditions(list []Precondition) fault.Diagnostics {
	for _, p := range list {
		if d.holds(p) {
			continue
		}
		message := fmt.Sprintf("another transaction has changed %s %s, or what depends on it, since this one used it",
			p.Kind, p.Name)
		return fault.Diagnostics{{
			Stage: fault.StagePlan, Code: fault.QueryInterrupted, Message: message, Hint: "run the transaction again",
		}}
	}
	return nil
}

func (d Domain) holds(p Precondition) bool {
	def := p.find(d.Catalog)
	switch {
	case d.Stored.Model == p.Seen, def == nil && p.Scope.losesName():
		return true
	case d.digest(def, p) != p.Digest:
		return false
	case !p.Scope.losesName():
		return true
	}
	isNew := func(dependent string) bool {
		_, found := slices.BinarySearch(p.Dependents, dependent)
		return !found
	}
	return !slices.ContainsFunc(d.dependentIdentities(def, p.Scope), isNew)
}

// dependentIdentities returns Precondition.Dependents for an object.
func (d Domain) dependentIdentities(def ast.Definition, scope Scope) []string {
	refs := d.dependentsOf(d.Catalog.Ref(def))
	if scope == NothingNew {
		refs = catalog.Closure(refs, func(ref ident.Ref, add func(ident.Ref)) {
			for _, dependent := range d.dependentsOf(ref) {
				add(dependent)
			}
		})
	}
	if ast.IsInlined(def.DefKind()) {
		// A transaction that creates a type again, as pg_restore --clean does, commits its staged tables first.
		// If the type were only dropped, the model would reject their references.
		refs = slices.DeleteFunc(refs, func(ref ident.Ref) bool {
			return strings.HasPrefix(string(ref.Name), ast.StagingPrefix)
		})
	}
	identities := make([]string, len(refs))
	for i, ref := range refs {
		identities[i] = d.identity(ref)
	}
	slices.Sort(identities)
	return identities
}

// identity returns a text that tells a declared object from those that have had its name before.
func (d Domain) identity(ref ident.Ref) string {
	def := d.Catalog.Find(ref)
	text := fmt.Sprintf("%s %q %d", ref.Kind, def.Head().StoredAs(), d.stored(ref).Created)
	if table := ast.AsWritableTable(def); table != nil {
		text += fmt.Sprint(" ", astutil.CompiledOf(table).Serial) // one commit can drop and create it
		if table.Revision() > 0 {                                 // a name may stand for another column since
			text += fmt.Sprint(" ", table.Revision())
		}
	}
	return text
}

// find returns the object of the precondition, or nil.
func (p Precondition) find(c catalog.Catalog) ast.Definition {
	bare := ast.NameIn(c.Domain, p.Name)
	switch {
	case ast.IsSQL(p.Kind): // ALTER TABLE also accepts a view
		return cmp.Or(c.Relation(p.Name), c.Relation(bare))
	case p.Kind == ident.KindSchema:
		return cmp.Or(c.Find(ast.NamespaceRef(string(p.Name))), c.Find(ident.Ref{Kind: p.Kind, Name: p.Name}))
	}
	return cmp.Or(c.Find(ident.Ref{Kind: p.Kind, Name: p.Name}), c.Find(ident.Ref{Kind: p.Kind, Name: bare}))
}

// digest returns Precondition.Digest for an object, which may be nil.
func (d Domain) digest(def ast.Definition, p Precondition) string {
	if def == nil {
		return ""
	}
	ref := d.Catalog.Ref(def)
	var text []byte
	switch p.Scope {
	case SameObject, SameColumns:
		text = fmt.Appendln(text, d.identity(ref))
		for _, field := range d.Catalog.RelayFields(ref.Name) {
			name := cmp.Or(field.ExternalName, string(field.Name.Name))
			if p.Scope == SameColumns || slices.Contains(p.Columns, strings.ToLower(name)) {
				text = fmt.Appendf(text, "%q %s\n", name, field.Type)
			}
		}
		for _, key := range p.Labels {
			text = fmt.Appendf(text, "%q\n", def.Head().Labels[key])
		}
	case SameReaders:
		for _, reader := range d.dependentsOf(ref) {
			text = d.appendDefinition(text, reader)
		}
	default:
		text = d.appendDefinition(text, ref)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// appendDefinition appends the identity and the text of an object. Definition.Changed cannot replace
// them, because it also counts what the leader records by itself, such as a handover.
func (d Domain) appendDefinition(text []byte, ref ident.Ref) []byte {
	return fmt.Appendf(text, "%s %q\n", d.identity(ref), d.stored(ref).Text)
}

// dependentsOf returns the declared objects that directly depend on one, in a fixed order.
func (d Domain) dependentsOf(ref ident.Ref) []ident.Ref {
	c := d.Catalog
	var refs []ident.Ref
	for _, part := range slices.AppendSeq([]ident.Ref{ref}, c.Parts(ref)) {
		refs = slices.AppendSeq(refs, c.Referrers(part))
	}
	if ast.IsSQL(ref.Kind) {
		refs = slices.AppendSeq(refs, c.Indexes(ref.Name))
	}
	if namespace := ast.NamespaceOf(c.Find(ref)); namespace != "" {
		refs = append(refs, c.RelationsWithPrefix(namespace+".")...)
	}
	refs = slices.DeleteFunc(refs, func(other ident.Ref) bool { return other == ref || ast.IsGenerated(c.Find(other)) })
	slices.SortFunc(refs, catalog.CompareRefs)
	return slices.Compact(refs)
}

func (d Domain) stored(ref ident.Ref) *registry.Definition {
	return d.Stored.Definitions.At(registry.Key{Kind: ref.Kind, Name: ref.Name})
}
