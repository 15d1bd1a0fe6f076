// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/model/infer"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// LetterStore is the part of an Expander's plan that concerns dead letters. The first route takes the weighted
// rows of the letters' view. Each route reads a result with the fields of its own relay.
type LetterStore struct {
	*ast.LetterStore
	// Ingestors has, by route, the ingestor whose relay gets replayed rows. The first element is nil. Table
	// is the route to the table's own relay. Both are set only in the graph of a whole domain.
	Ingestors []*Ingestor
	Table     int
}

// LetterSender is an operator's connection to a letter store.
type LetterSender struct {
	ast.LetterSender
	Store ident.Ref
	// Rereads means that the sender is the ingestor with which a view replays a table.
	Rereads bool
}

// Replayable reports whether the sender is an ingestor whose letters can be replayed. s may be nil.
func (s *LetterSender) Replayable() bool { return s != nil && s.Route > 0 }

func (n *node) letterStore(def *ast.CreateExpander, plan *Expander) {
	// A store has no inputs if its table or view is invalid, or is not checked offline.
	if len(def.Inputs.From) == 0 || !n.relationalInputs(&plan.Relational) {
		return
	}
	plan.Letters = &LetterStore{LetterStore: ast.LetterStoreOf(def), Ingestors: make([]*Ingestor, len(def.Routes))}
	n.setOnly = n.constructCopy
	if n.routes(&plan.Node, nil, def.Routes) {
		n.setState(&plan.Node, stateLayout{meaning: "letters"})
		n.add(plan)
	}
}

// constructCopy compiles a route whose input has the fields of its output.
func (n *node) constructCopy(route ast.Route, output *types.Schema) *construct.Plan {
	records := n.records()
	records.Input = output
	made, faults := construct.CheckSet(construct.Route{Construct: route.Construct, Records: records, Output: output})
	n.r.all(faults)
	return made
}

// applyErrorPolicies copies the ON MESSAGE ERROR of tables and views to the plans of their operators.
func (b *builder) applyErrorPolicies(planned []*Node) {
	for _, n := range planned {
		if !b.c.whole || !ast.IsGenerated(n.Definition) {
			continue
		}
		for i, policy := range errorPolicies(b.c.now, n) {
			switch policy.kind {
			case ast.PolicyIgnore:
				n.Routes[i].Policy = Policy{Kind: PolicyIgnore}
				n.Fingerprint = n.Fingerprint.with("ignore").with(i)
			case ast.PolicyLog:
				if n.Ref.Kind == ident.KindIngestor { // the others may have acknowledged the row already
					n.Routes[i].Policy = Policy{Kind: PolicyLog}
					n.Fingerprint = n.Fingerprint.with("log").with(i)
				}
			case ast.PolicySendTo:
				b.connectSender(n, i, policy.to)
			}
		}
	}
}

// connectSender makes a route send its failed rows to the letters of a name.
func (b *builder) connectSender(n *Node, route int, name ident.Name) {
	store := Find[Expander](b.g, name+ast.LetterStoreSuffix)
	if store == nil || store.Letters == nil { // an error has been reported
		return
	}
	for i, stored := range store.Letters.Senders {
		if stored.Operator != storedObject(n.Definition) {
			continue
		}
		sender := &LetterSender{LetterSender: stored, Store: store.Ref}
		sender.Rereads = n.Ref.Kind == ident.KindIngestor && ast.IsPrivate(n.Definition)
		n.Routes[route].Policy = Policy{Kind: PolicySendTo, Relay: store.Inputs[i].Relay, Letters: sender}
		n.Fingerprint = n.Fingerprint.with(store.Inputs[i].Relay.Ref).with(route)
		store.Fingerprint = store.Fingerprint.with(store.Letters.KeepsFormer)
		if !sender.Replayable() {
			return
		}
		store.Letters.Ingestors[sender.Route] = PlanOf[Ingestor](n)
		store.Fingerprint = store.Fingerprint.with(n.Fingerprint)
		if !sender.Rereads {
			store.Letters.Table = sender.Route
		}
	}
}

// LetterRelays returns the relays that get the dead letters of an operator. Its definition does not name them.
func (n *Node) LetterRelays() (relays []ident.Name) {
	for _, r := range n.Routes {
		if r.Policy.Letters != nil {
			relays = append(relays, r.Policy.Relay.Ref.Name)
		}
	}
	return relays
}

// ResultSchemas returns the schemas of the records that the routes of an operator behind a view read.
func (n *Node) ResultSchemas() (schemas [expr.RecordCount]*types.Schema) {
	if plan, ok := n.whole.(interface{ resultSchema() *types.Schema }); ok {
		schemas[expr.RecordInput] = plan.resultSchema()
	}
	if joiner := PlanOf[Joiner](n); joiner != nil {
		schemas[expr.RecordLeft], schemas[expr.RecordRight] = joiner.Sides[0].Values, joiner.Sides[1].Values
	}
	return schemas
}

func (r *Relational) resultSchema() *types.Schema { return r.Result }

// LetterChange is the plan of a REPLAY or DELETE. Its programs read the rows of Table.
type LetterChange struct {
	Store  *Expander
	Table  *ResultTable
	Delete bool
	// Payload yields STRING or BYTES. It and Where are nil if omitted.
	Payload, Where *expr.Program
}

// LetterChange checks a statement, which must be an ast.Replay or ast.Delete.
func (g *Graph) LetterChange(compiler *sqlapi.Compiler, statement ast.Statement) (*LetterChange, fault.Diagnostics) {
	plan := new(LetterChange)
	s, _ := statement.(*ast.Replay)
	if deletion, ok := statement.(*ast.Delete); ok {
		plan.Delete = true
		s = &ast.Replay{Node: deletion.Node, Letters: deletion.Table.Ident(), Condition: deletion.Condition, Text: deletion.Text}
	}
	owner := OwnerOfLetters(g.catalog, s.Letters.Name)
	if owner == nil {
		return nil, fault.Diagnostics{g.notLetters(s.Letters)}
	}
	if d, ok := statement.(*ast.Delete); ok && (d.With != nil || d.Using != nil || d.ReturnsRows() || d.Table.Alias.Text != "") {
		return nil, fault.Diagnostics{fault.At(fault.StageCheck, fault.SQLUnsupported, d.Span,
			"deleting dead letters with WITH, USING, RETURNING or an alias is not supported", "use only WHERE")}
	}
	if reason, hint := replayObstacle(g.catalog, owner); reason != "" && !plan.Delete {
		return nil, fault.Diagnostics{fault.At(fault.StageCheck, fault.SQLUnsupported, s.Letters.Span,
			"the letters of "+object(g.catalog.Ref(owner))+" cannot be replayed, because "+reason, hint)}
	}
	if !plan.Delete && !g.catalog.NeedsRows(owner.DefName()) {
		return nil, fault.Diagnostics{fault.At(fault.StageCheck, fault.SQLUnsupported, s.Letters.Span,
			object(g.catalog.Ref(owner))+" has no reader that would get the replayed rows", "create a view or emitter first")}
	}

	// The expressions are those of `SELECT payload FROM letters WHERE condition`.
	unchanged := &ast.SQLExpr{Kind: ast.SQLColumn, Names: []ast.SQLName{{Text: "payload"}}}
	letters := g.StoredRelation(s.Letters.Name)
	scan, faults := compiler.CompileScan(&ast.Query{Node: s.Node, Text: s.Text, Selects: []*ast.Select{{
		Node: s.Node, Where: s.Condition,
		Items: []ast.SelectItem{{Expr: cmp.Or(s.Payload, unchanged), Alias: ast.SQLName{Text: "corrected"}}},
		From:  &ast.FromItem{Name: ast.SQLName{Text: string(s.Letters.Name), Span: s.Letters.Span}},
	}}}, letters.Schema)
	if len(faults) > 0 {
		return nil, faults
	}
	if scan.Where != nil && readsSensitive(scan.Where, letters.Schema) {
		return nil, sensitiveCondition(s.Span)
	}
	if t := scan.Values[0].Type(); len(scan.Values) > 1 || t.Scalar != types.Bytes && t.Scalar != types.String {
		return nil, fault.Diagnostics{fault.At(fault.StageCheck, fault.SQLType, s.Payload.Span,
			"a payload is one BLOB or VARCHAR, not "+infer.TypeName(t),
			"write the whole record, as in replace(decode(payload), 'seven', '7')")}
	}
	plan.Store = Find[Expander](g, s.Letters.Name+ast.LetterStoreSuffix)
	plan.Table, plan.Where = letters.Table, scan.Where
	if s.Payload != nil {
		plan.Payload = scan.Values[0]
	}
	return plan, nil
}

// notLetters returns the error for a name that does not stand for dead letters.
func (g *Graph) notLetters(name ast.Ident) fault.Diagnostic {
	ref := ident.Ref{Domain: g.Domain, Kind: g.catalog.InputKind(name.Name), Name: name.Name}
	if ref.Kind == ident.KindNone {
		return fault.At(fault.StageResolve, fault.ResolveUnknown, name.Span,
			"there are no dead letters `"+string(name.Name)+"` in domain "+string(g.Domain),
			"ON MESSAGE ERROR SEND TO in a table or view creates them")
	}
	hint := "rows come from a source; change them there, or leave them out with a view"
	if own := ast.ErrorPolicyOf(g.catalog.Find(ref)).To.Name; own != "" {
		hint = "its letters are in " + string(own)
	}
	return fault.At(fault.StageCheck, fault.SQLUnsupported, name.Span,
		"REPLAY and DELETE work only on dead letters, not on "+object(ref), hint)
}

func readsSensitive(p *expr.Program, schema *types.Schema) bool {
	return p.Sensitive() || slices.ContainsFunc(p.Reads(), func(path string) bool {
		_, name, _ := strings.Cut(path, ".")
		at, ok := schema.Index(ident.Name(name))
		return ok && schema.Field(at).Sensitive
	})
}

// sensitiveCondition returns the error for choosing rows by a sensitive column.
func sensitiveCondition(span fault.Span) fault.Diagnostics {
	return fault.Diagnostics{fault.At(fault.StageCheck, fault.ConstructSensitive, span,
		"WHERE and ORDER BY cannot read a sensitive column, because the result would reveal its values",
		"use other columns")}
}

// routePolicy has the results of errorPolicy.
type routePolicy struct {
	kind ast.Policy
	to   ident.Name
}

// errorPolicies yields the policy of each route of a generated operator. Only those of an ingestor can differ.
func errorPolicies(definitions catalog.Catalog, n *Node) iter.Seq2[int, routePolicy] {
	return func(yield func(int, routePolicy) bool) {
		var policy routePolicy
		for i := range n.Routes {
			if i == 0 || n.Ref.Kind == ident.KindIngestor {
				policy.kind, policy.to = errorPolicy(definitions, n.Definition, i)
			}
			if !yield(i, policy) {
				return
			}
		}
	}
}
