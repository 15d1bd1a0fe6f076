// SPDX-License-Identifier: Apache-2.0

package model

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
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
	sink := KeyedSink{Input: c.Declared(relay), Destination: fmt.Sprintf("%q", destinationOf(c, emitter))}
	return sink, updatingTable(c, relay.Name) != nil
}

// LosesStoredChanges reports whether an emitter continues to write a table with a key, but cannot get the
// changes that are in the table's outbox. Those survive only new columns at the end.
func LosesStoredChanges(before, after catalog.Catalog, emitter *ast.CreateEmitter) bool {
	name := emitter.Inputs.From[0].Relay.Name
	old := before.Find(ident.Ref{Kind: ident.KindTable, Name: name})
	if old == nil || ast.AsWritableTable(old) != nil || updatingTable(before, name) == nil {
		return false
	}
	next := after.FindStored(ident.KindTable, old.Head().StoredAs())
	if next == nil || sinksOf(after, next.DefName())[sinkID(before, emitter)] == nil {
		return false
	}
	stored, current := relayFields(before, name), relayFields(after, next.DefName())
	return shape(stored) != shape(current[:min(len(stored), len(current))])
}

// sinkCopies sets bundled.CopiesOption. The fingerprint omits it, so that adding an emitter restarts no other.
func (n *node) sinkCopies(def *ast.CreateEmitter, plan *Emitter) {
	if plan.Changes == nil || plan.Policy.Kind != PolicyWarn || !plan.Sink.Traits.PendingCopies {
		return
	}
	client := n.b.c.ref(ident.KindClient, def.Sink.Client.Name)
	if n.b.copies[client.Name] == "" {
		n.b.copies[client.Name] = keyedTablesOf(n.b.c.now, client)
	}
	plan.Sink.Options[bundled.CopiesOption] = n.b.copies[client.Name]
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

// destinationOf returns the names that say where an emitter writes. They are part of backfillOp.
func destinationOf(c catalog.Catalog, def *ast.CreateEmitter) (names []string) {
	if client := c.Find(ident.Ref{Kind: ident.KindClient, Name: def.Sink.Client.Name}); client != nil {
		names = append(names, string(client.Head().StoredAs()))
	}
	options := def.Sink.Options.Texts()
	for _, key := range []string{"path", "table", "topic", "subject", "queue", "bucket", "prefix"} {
		names = append(names, options[key])
	}
	return names
}
