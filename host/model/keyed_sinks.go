// SPDX-License-Identifier: Apache-2.0

package model

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sinkid"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// KeyedSink describes an emitter whose sink stores the rows of an updating view by key. Such a sink keeps
// a row until it gets a delete.
type KeyedSink struct {
	// Input is the table or view that the emitter reads.
	Input ident.Ref
	// Destination identifies the client and its table or topic. Renames do not change it.
	Destination string
}

// KeyedSinkOf returns false if def is not such an emitter.
func KeyedSinkOf(c catalog.Catalog, def ast.Definition) (KeyedSink, bool) {
	emitter, ok := def.(*ast.CreateEmitter)
	if !ok || len(emitter.Inputs.From) != 1 || c.Client(def).Traits().Changes == "" {
		return KeyedSink{}, false
	}
	relay := ident.Ref{Domain: c.Domain, Kind: ident.KindRelay, Name: emitter.Inputs.From[0].Relay.Name}
	sink := KeyedSink{Input: c.Declared(relay), Destination: fmt.Sprintf("%q", sinkid.Destination(c, emitter))}
	return sink, c.UpdatingTable(relay.Name) != nil
}

// LosesStoredChanges reports whether an emitter continues to write a table with a key, but cannot get the
// changes that are in the table's outbox. Those survive only new columns at the end.
func LosesStoredChanges(before, after catalog.Catalog, emitter *ast.CreateEmitter) bool {
	name := emitter.Inputs.From[0].Relay.Name
	old := before.Find(ident.Ref{Kind: ident.KindTable, Name: name})
	if old == nil || ast.AsWritableTable(old) != nil || before.UpdatingTable(name) == nil {
		return false
	}
	next := after.FindStored(ident.KindTable, old.Head().StoredAs())
	if next == nil || sinkid.Emitters(after, next.DefName())[sinkid.Of(before, emitter)] == nil {
		return false
	}
	stored, current := before.RelayFields(name), after.RelayFields(next.DefName())
	return astutil.Shape(stored) != astutil.Shape(current[:min(len(stored), len(current))])
}

// sinkCopies sets descriptor.CopiesOption. The fingerprint omits it, so that adding an emitter restarts no other.
func (n *node) sinkCopies(def *ast.CreateEmitter, plan *Emitter) {
	if plan.Changes == nil || plan.Policy.Kind != PolicyWarn || !plan.Sink.Traits.PendingCopies {
		return
	}
	client := n.b.c.ref(ident.KindClient, def.Sink.Client.Name)
	if n.b.copies[client.Name] == "" {
		n.b.copies[client.Name] = keyedTablesOf(n.b.c.now, client)
	}
	plan.Sink.Options[descriptor.CopiesOption] = n.b.copies[client.Name]
}

// keyedTablesOf returns the tables to which the emitters of a client apply changes, as a JSON array.
func keyedTablesOf(definitions catalog.Catalog, client ident.Ref) string {
	var tables []string
	for reader := range definitions.Referrers(client) {
		other := definitions.Find(reader)
		if _, keyed := KeyedSinkOf(definitions, other); keyed {
			tables = append(tables, other.(*ast.CreateEmitter).Sink.Options.Texts()["table"])
		}
	}
	slices.Sort(tables)
	text, _ := json.Marshal(tables) // strings cannot fail
	return string(text)
}
