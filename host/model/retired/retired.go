// SPDX-License-Identifier: Apache-2.0

// Package retired derives the definitions of emitters that outlive a change, because their sinks
// still need rows that only the old definition can write.
//
// A retired emitter is the old emitter under another name. It keeps its storage name, and with it
// its queue and commit tokens. The leader drops it once it has written everything. There are two
// reasons to retire one:
//
//   - It has queued rows, and is dropped or gets columns that they do not fit. It is detached at
//     once: it reads a private relay that nothing writes.
//   - Its view gets another key. It stays attached to the old result table until that has deleted
//     all its rows.
//
// Unless it is dropped, a successor with empty state takes its name and waits for it. A retired emitter
// owns a private copy of each dependency that is dropped or changed, so it blocks no later change.
package retired

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Record has what the plan of a retired emitter can no longer derive from other definitions. It is
// stored as the first member, "retired", of the emitter's ast.Create.StorageInfo.
type Record struct {
	// Name is the name that the emitter had.
	Name ident.Name `json:"name"`
	// Peers has the storage names of the emitters that already shared its destination. They do not
	// wait for it.
	Peers []ident.Name `json:"peers,omitempty"`
	// Table and Key are those of model.Changes. Table is empty unless the input was an updating view.
	Table ident.Name `json:"table,omitempty"`
	Key   []int      `json:"key,omitempty"`
	// Target is the table that its sink creates, or nil.
	Target *descriptor.TargetTable `json:"target,omitempty"`
	// Originals describes what its private copies were made from, by their names.
	Originals map[ident.Name]Original `json:"originals,omitempty"`
}

// Original describes the definition that a copy was made from.
type Original struct {
	StorageName ident.Name `json:"storage_name"`
	// FromSQL means that it belonged to a table or view.
	FromSQL bool `json:"from_sql,omitempty"`
}

// HasRecord reports whether the stored descriptor of an emitter has a Record. It parses nothing.
func HasRecord(descriptor string) bool { return strings.HasPrefix(descriptor, `{"retired":`) }

// Is reports whether def, which may be nil, is a retired emitter.
func Is(def ast.Definition) bool { return def != nil && HasRecord(def.Head().StorageInfo) }

// RecordOf returns a copy of the record of a retired emitter. It returns nil for any other
// definition, and for nil.
func RecordOf(def ast.Definition) *Record {
	if !Is(def) {
		return nil
	}
	var info struct{ Retired Record }
	_ = json.Unmarshal([]byte(def.Head().StorageInfo), &info) // package model has encoded it
	return &info.Retired
}

// OriginalOf describes the definition that def is a copy of, or else def itself. def may be nil.
func OriginalOf(c catalog.Catalog, def ast.Definition) Original {
	if def == nil {
		return Original{}
	}
	if record := RecordOf(c.Find(ast.OwnerOf(def).In(c.Domain))); record != nil {
		return record.Originals[def.DefName()]
	}
	return Original{StorageName: def.Head().StoredAs(), FromSQL: ast.IsGenerated(def)}
}

// Emitters returns the retired emitters of a domain, ordered by name.
func Emitters(c catalog.Catalog) (all []*ast.CreateEmitter) {
	for def := range c.OfKind(ident.KindEmitter) {
		if Is(def) {
			all = append(all, def.(*ast.CreateEmitter))
		}
	}
	return all
}

// TableOf returns the result table that a retired emitter is attached to, or nil.
func TableOf(c catalog.Catalog, emitter *ast.CreateEmitter) *ast.CreateResultTable {
	return c.UpdatingTable(emitter.Inputs.From[0].Relay.Name)
}

// IsAttachedTo reports whether any retired emitter reads a result table.
func IsAttachedTo(c catalog.Catalog, table *ast.CreateResultTable) bool {
	for reader := range c.Downstream(ident.Ref{Kind: ident.KindRelay, Name: table.Routes[0].To.Name}) {
		if Is(c.Find(reader)) {
			return true
		}
	}
	return false
}

// maxStemBytes leaves room in a name for the suffixes of this package.
const maxStemBytes = ident.MaxNameBytes - 24

// NewName returns the name under which an emitter retires.
func NewName(name ident.Name, taken func(ident.Name) bool) ident.Name {
	stem := name[:min(len(name), maxStemBytes)] + "__retired"
	name = stem
	for n := 2; taken(name); n++ {
		name = ident.Name(fmt.Sprintf("%s%d", stem, n))
	}
	return name
}
