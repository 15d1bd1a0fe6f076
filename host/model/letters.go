// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
)

// ON MESSAGE ERROR SEND TO creates an updating view, which owns all that dead letters need:
//
//	sender -> letters__from_1 -> letters__store -> letters__changes -> letters__rows -> letters
//	                                    '--> the relay of each ingestor among the senders
//
// The definitions of the senders do not mention it; see applyErrorPolicies. So the policy of a table or
// view can change without affecting its stored plan or its state.

// The states of a letter.
const (
	LetterFailed   = "failed"
	LetterReplayed = "replayed"
)

// lettersText declares the view @ and the parts that do not depend on its senders. The query is never
// compiled. runtime.Letter describes the fields of @__from.
const lettersText = `
CREATE VIEW @ PRIMARY KEY (id) AS SELECT id, status, code, message, occurred_at, payload FROM dead_letters();
CREATE SCHEMA @__from (
  id STRING, code STRING, message STRING, payload BYTES SENSITIVE, context BYTES SENSITIVE,
  sequence I64, digest I64 SENSITIVE, copies I64, file_digest I64 SENSITIVE);
CREATE SCHEMA @__changes (
  id STRING, status STRING, code STRING, message STRING, occurred_at DATETIME, payload BYTES, _weight I64);
CREATE SCHEMA @ (_op STRING, id STRING, status STRING, code STRING, message STRING, occurred_at DATETIME, payload BYTES);
CREATE RELAY @__changes SCHEMA @__changes UNBRANCHED;
CREATE RELAY @ SCHEMA @ UNBRANCHED;
CREATE RESULT TABLE @__rows FROM @__changes KEY id TO @
  SET _op = input._op, id = input.id, status = input.status, code = input.code, message = input.message,
    occurred_at = input.occurred_at, payload = input.payload;`

// maxLettersName is the length in bytes that leaves room for the suffixes of the parts.
const maxLettersName = 230

func storedObject(def ast.Definition) ast.Object {
	return ast.Object{Kind: def.DefKind(), Name: def.Head().StoredAs()}
}

func letterStores(definitions catalog.Catalog) (stores []ast.Definition) {
	for def := range definitions.OfKind(ident.KindExpander) {
		if ast.LetterStoreOf(def) != nil {
			stores = append(stores, def)
		}
	}
	return stores
}

// ownerOfLetters returns the table or view that sends its letters to a store, or nil. store may be nil.
func ownerOfLetters(definitions catalog.Catalog, store ast.Definition) ast.Definition {
	record := ast.LetterStoreOf(store)
	if record == nil {
		return nil
	}
	owner := definitions.FindStored(record.Of.Kind, record.Of.Name)
	name := ast.OwnerOf(store).Name
	if owner == nil || ast.ErrorPolicyOf(owner).To.Name != name && len(letterSenders(definitions, owner, name)) == 0 {
		return nil
	}
	return owner
}

// OwnerOfLetters returns the table or view whose dead letters have a name, or nil.
func OwnerOfLetters(definitions catalog.Catalog, name ident.Name) ast.Definition {
	return ownerOfLetters(definitions, definitions.Find(letterStoreRef(definitions.Domain, name)))
}

func letterStoreRef(domain ident.Domain, name ident.Name) ident.Ref {
	return ident.Ref{Domain: domain, Kind: ident.KindExpander, Name: name + ast.LetterStoreSuffix}
}

// declareLetters drops the views of letters that nothing names any more, and creates those that the last
// changes name. It precedes compileSQL, so that queries can read them.
func (c *candidate) declareLetters() {
	c.dropUnusedLetters()
	for _, ref := range catalog.Closure(c.recent, func(ident.Ref, func(ident.Ref)) {}) {
		owner := c.now.Find(ref)
		name := ast.ErrorPolicyOf(owner).To
		if name.Name != "" && !c.sql.restored[ref] && OwnerOfLetters(c.now, name.Name) != owner {
			c.createLetters(c.touched[ref], owner, name)
		}
	}
}

func (c *candidate) dropUnusedLetters() {
	for _, store := range letterStores(c.now) {
		view := ast.OwnerOf(store).In(c.domain)
		if ownerOfLetters(c.now, store) == nil && c.now.Find(view) != nil && !c.sql.restored[view] {
			c.removeWithParts(len(c.changes)-1, view)
		}
	}
}

// stagePolicy records in a pending part the policy that it has in final, the catalog after the switch. It creates
// the letters of that policy, so that the rows that fail in a rebuild are kept too.
func (c *candidate) stagePolicy(change int, final catalog.Catalog, part ast.Definition) {
	if !part.DefKind().Operator() {
		return
	}
	owner := policyOwner(final, final.Find(final.Ref(part)), 0)
	policy := ast.ErrorPolicyOf(owner)
	part.Head().Generated.OnError = &ast.PendingPolicy{Policy: policy.Policy, To: policy.To.Name}
	store := ast.LetterStoreOf(c.now.Find(letterStoreRef(c.domain, policy.To.Name)))
	if policy.Policy == ast.PolicySendTo && (store == nil || store.Of != storedObject(owner)) {
		c.createLetters(change, owner, ast.Ident{Name: policy.To.Name})
	}
}

// createLetters adds the view of letters for a table or view on behalf of a change.
func (c *candidate) createLetters(change int, owner ast.Definition, name ast.Ident) {
	if len(name.Name) > maxLettersName {
		c.atChange(change, fault.At(fault.StageCheck, fault.SQLLimit, name.Span,
			"the name is too long for dead letters, whose operators are named after it",
			fmt.Sprintf("use at most %d bytes", maxLettersName)))
		return
	}
	view := c.ref(ident.KindView, name.Name)
	definitions := lettersDefinitions(name.Name, storedObject(owner))
	former := OwnerOfLetters(c.base, name.Name)
	if former != nil { // dropped earlier in the same transaction
		definitions = append(c.base.PartDefinitions(view), c.base.Find(view))
	}
	for _, def := range definitions {
		taken := c.now.Ref(def)
		if kind := c.now.InputKind(name.Name); kind != ident.KindNone {
			taken = c.ref(kind, name.Name)
		}
		if c.now.Find(taken) != nil {
			c.atChange(change, fault.At(fault.StageResolve, fault.ObjectExists, name.Span,
				object(c.now.Declared(taken))+" exists already",
				"SEND TO creates the dead letters of one table or view; choose a new name"))
			return
		}
	}
	for _, def := range definitions {
		if record := ast.LetterStoreOf(def); record != nil {
			adopted := *record
			adopted.Of = storedObject(owner)
			def = withLetterStore(def, &adopted)
		}
		c.put(change, c.withFieldNames(c.withStorageName(def)), stored)
	}
}

// lettersDefinitions returns a view of letters and its parts. The store has no senders yet.
func lettersDefinitions(name ident.Name, of ast.Object) (definitions []ast.Definition) {
	const placeholder = "letters"
	statements, _ := parse.Text(strings.ReplaceAll(lettersText, "@", placeholder))
	for _, s := range statements {
		def := astutil.CloneWithoutSpans(s.Stmt.(ast.Definition))
		astutil.EachStruct(def, func(node any) {
			if id, ok := node.(*ast.Ident); ok && strings.HasPrefix(string(id.Name), placeholder) {
				id.Name = name + id.Name[len(placeholder):]
			}
		})
		definitions = append(definitions, def)
	}
	view := definitions[0]
	view.Head().MemberOf = ast.DeadLetters
	view.Head().Compiled = &ast.Compiled{
		Generation: 1, Updating: true, Key: []ident.Name{"id"}, Layout: &ast.Layout{Dialect: 1},
	}
	store := &ast.CreateExpander{}
	store.Kind, store.Name.Name = ident.KindExpander, name+ast.LetterStoreSuffix
	definitions[0] = store
	definitions = sqlparts.OwnedBy(view, definitions)
	definitions[0].Head().Generated.Letters = &ast.LetterStore{Of: of}
	return append(definitions, view)
}

// withLetterStore returns a copy of a store with another record.
func withLetterStore(store ast.Definition, record *ast.LetterStore) *ast.CreateExpander {
	next := *store.(*ast.CreateExpander)
	next.Generated = &ast.Generated{Owner: ast.OwnerOf(store), Letters: record}
	return &next
}

// connectLetters adapts each letter store to the operators that its table or view has after compileSQL.
func (c *candidate) connectLetters() {
	for again := len(letterStores(c.now)) > 0; again; {
		again = false
		c.fillDefaults() // sqlparts.TableOf compares sources
		c.dropUnusedLetters()
		for _, store := range letterStores(c.now) {
			view, owner := ast.OwnerOf(store).In(c.domain), ownerOfLetters(c.now, store)
			if owner == nil || c.now.Find(view) == nil || c.sql.restored[view] {
				continue
			}
			change, touched := c.touched[c.now.Ref(owner)]
			if !touched {
				change = len(c.changes) - 1
			}
			if c.readsOwnLetters(owner, view) {
				c.atChange(change, fault.At(fault.StageResolve, fault.SQLUnsupported, nameSpan(c.changes[change]),
					object(c.now.Ref(owner))+" would read its own dead letters", "read them in another view"))
				return
			}
			senders := letterSenders(c.now, owner, view.Name)
			c.connectSenders(change, store, owner, senders)
			if slices.ContainsFunc(senders, c.handlesSensitive) && c.concealLetters(change, view.Name) {
				again = true
			}
		}
		if again { // the views over those letters change, and may have letters of their own
			c.compileSQL()
		}
	}
}

func (c *candidate) readsOwnLetters(owner ast.Definition, view ident.Ref) bool {
	reached := catalog.Closure([]ident.Ref{view}, func(ref ident.Ref, add func(ident.Ref)) {
		for part := range c.now.Parts(ref) {
			add(part)
		}
		for next := range c.now.Downstream(ref) {
			add(next)
		}
		if reader := c.now.Declared(ref); reader.Kind == ident.KindView {
			add(c.ref(ident.KindView, ast.ErrorPolicyOf(c.now.Find(reader)).To.Name))
		}
	})
	return owner.DefKind() == ident.KindView &&
		slices.ContainsFunc(reached, func(ref ident.Ref) bool { return c.now.Declared(ref) == c.now.Ref(owner) })
}

// policyOwner returns the table or view whose ON MESSAGE ERROR applies to a route of a generated operator, or
// nil. An ingestor follows the table that it reads, also if it belongs to a view or serves several tables.
func policyOwner(definitions catalog.Catalog, def ast.Definition, route int) ast.Definition {
	owner := ast.OwnerOf(def)
	ingestor, reads := def.(*ast.CreateIngestor)
	switch {
	case reads && owner.Kind == ident.KindView:
		owner = ast.Object{Kind: ident.KindTable, Name: sqlparts.TableOf(definitions, ingestor)}
	case reads:
		owner = ast.OwnerOf(definitions.Find(ident.Ref{Kind: ident.KindRelay, Name: ingestor.Routes[route].To.Name}))
	case owner.Kind == ident.KindView && def.DefKind() == ident.KindResultTable, def.DefKind() == ident.KindPacer:
		return nil // these only copy rows
	}
	return definitions.Find(owner.In(definitions.Domain))
}

// errorPolicy returns the policy of a route of a generated operator, and the name after its SEND TO.
func errorPolicy(definitions catalog.Catalog, def ast.Definition, route int) (ast.Policy, ident.Name) {
	if pending := def.Head().Generated.OnError; pending != nil {
		return pending.Policy, pending.To
	}
	policy := ast.ErrorPolicyOf(policyOwner(definitions, def, route))
	return policy.Policy, policy.To.Name
}

// letterSenders returns the operators that send the letters of a table or view to a name.
func letterSenders(definitions catalog.Catalog, owner ast.Definition, name ident.Name) (senders []ast.Definition) {
	visit := func(def ast.Definition, route int) {
		if !ast.IsGenerated(def) || policyOwner(definitions, def, route) != owner {
			return
		}
		if _, to := errorPolicy(definitions, def, route); to == name {
			senders = append(senders, def)
		}
	}
	for def := range definitions.OfKind(ident.KindIngestor) {
		for route := range def.(*ast.CreateIngestor).Routes {
			visit(def, route)
		}
	}
	for _, part := range definitions.PartDefinitions(definitions.Ref(owner)) {
		if ast.ProcessorOf(part) != nil {
			visit(part, 0)
		}
	}
	return senders
}

// connectSenders adds to a store an input for each sender, and a route for each whose letters can be replayed.
func (c *candidate) connectSenders(change int, store, owner ast.Definition, senders []ast.Definition) {
	name := ast.OwnerOf(store).Name
	committed := cmp.Or(ast.LetterStoreOf(c.base.Find(c.now.Ref(store))), &ast.LetterStore{})
	record := &ast.LetterStore{
		Of: storedObject(owner), LastNumber: committed.LastNumber,
		KeepsFormer: owner.DefKind() == ident.KindTable || len(astutil.CompiledOf(owner).Missed) > 0,
	}
	next := withLetterStore(store, record)
	next.Inputs.From = nil
	next.Routes = []ast.Route{c.copyingRoute(name + ast.ChangesSuffix)}
	for _, def := range senders {
		sender := ast.LetterSender{Operator: storedObject(def)}
		at := slices.IndexFunc(committed.Senders, func(s ast.LetterSender) bool { return s.Operator == sender.Operator })
		// A table that starts again needs the replayed letters again. A view does so with new operators.
		if at >= 0 && (ast.IsPrivate(def) || !slices.Contains(c.resets, c.now.Ref(def))) {
			sender.Number = committed.Senders[at].Number
		} else {
			record.LastNumber++
			sender.Number = record.LastNumber
		}
		if ingestor, ok := def.(*ast.CreateIngestor); ok && lettersReplayable(c.now, owner) {
			sender.Route = len(next.Routes)
			next.Routes = append(next.Routes, c.copyingRoute(ingestor.Routes[0].To.Name))
		}
		record.Senders = append(record.Senders, sender)
		relay := ast.Ident{Name: ident.Name(fmt.Sprintf("%s__from_%d", name, sender.Number))}
		next.Inputs.From = append(next.Inputs.From, ast.Input{Relay: relay})
	}
	if astutil.SameRecords(store, next) && astutil.Shape(store) == astutil.Shape(next) {
		return
	}

	view := c.entry(ast.OwnerOf(store).In(c.domain))
	formerInputs, _ := catalog.RelaysOf(store)
	parts := slices.DeleteFunc(c.now.PartDefinitions(view.ref), func(part ast.Definition) bool {
		return part == store || slices.Contains(formerInputs, part.DefName())
	})
	for _, input := range next.Inputs.From {
		relay := &ast.CreateRelay{Schema: ast.Ident{Name: name + "__from"}, Capacity: ast.Uint{Value: ast.DefaultCapacity}}
		relay.Name, relay.Generated = input.Relay, &ast.Generated{Owner: ast.OwnerOf(store)}
		parts = append(parts, relay)
	}
	if conflict := c.nameConflict(view, parts); conflict != nil {
		conflict[0].Span = nameSpan(c.changes[change])
		c.atChange(change, conflict[0])
		return
	}
	c.setParts(change, view, append(parts, next))
}

// copyingRoute returns a route that sets each field of a relay to the input field of its name.
func (c *candidate) copyingRoute(relay ident.Name) ast.Route {
	route := ast.Route{
		To: ast.Ident{Name: relay}, Flush: ast.Flush{Immediate: true}, OnError: ast.MessagePolicy{Policy: ast.PolicyWarn},
	}
	for _, f := range c.now.RelayFields(relay) {
		field := ast.Ident{Name: f.Name.Name}
		value := &ast.Path{Scope: ast.ScopeInput, Field: field}
		route.Construct.Set = append(route.Construct.Set, ast.Assignment{Field: field, Value: value})
	}
	return route
}

// replayObstacle returns why the letters of a table or view cannot be replayed and what to do instead.
// Both are empty if they can.
func replayObstacle(definitions catalog.Catalog, owner ast.Definition) (reason, hint string) {
	table, ok := owner.(*ast.CreateTable)
	switch {
	case !ok:
		return "they hold rows from inside a query", "correct the view with CREATE OR REPLACE"
	case len(table.Key) > 0:
		return "they could overwrite newer rows of their keys", "write the corrected record to the source"
	case table.Source.Form == ast.ClientRows,
		definitions.UsesParquet(&ast.CreateIngestor{Source: table.Source, Decode: table.Decode}):
		return "its source delivers columns instead of records", "correct the table or its input"
	}
	return "", ""
}

func lettersReplayable(definitions catalog.Catalog, owner ast.Definition) bool {
	reason, _ := replayObstacle(definitions, owner)
	return reason == ""
}

// handlesSensitive reports whether an operator reads, decodes or writes a sensitive field.
func (c *candidate) handlesSensitive(def ast.Definition) (sensitive bool) {
	catalog.Closure(c.now.Dependencies(def), func(ref ident.Ref, add func(ident.Ref)) {
		switch def := c.now.Find(ref).(type) {
		case *ast.CreateSchema:
			sensitive = sensitive || slices.ContainsFunc(def.Fields, func(f ast.FieldDecl) bool { return f.Sensitive })
		case *ast.CreateRelay, *ast.CreateCodec:
			for _, next := range c.now.Dependencies(def) {
				add(next)
			}
		}
	})
	return sensitive
}

// concealLetters makes the payload of some letters sensitive, and reports whether it was not. That is never
// undone, because old letters keep their bytes. The stored rows keep their schema.
func (c *candidate) concealLetters(change int, name ident.Name) (changed bool) {
	exposed := func(f ast.FieldDecl) bool { return f.Name.Name == "payload" && !f.Sensitive }
	for _, relay := range []ident.Name{name, name + ast.RowsSuffix + ast.WeightedSuffix} {
		at := slices.IndexFunc(c.now.RelayFields(relay), exposed)
		if at < 0 {
			continue
		}
		schema := astutil.CloneWithoutSpans(c.now.Find(c.ref(ident.KindSchema, relay))).(*ast.CreateSchema)
		schema.Fields[at].Sensitive = true
		c.put(change, schema, stored)
		changed = true
	}
	return changed
}
