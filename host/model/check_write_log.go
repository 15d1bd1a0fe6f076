// SPDX-License-Identifier: Apache-2.0

package model

import (
	"crypto/sha256"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/astutil"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// LoggedTable identifies a writable table and its columns to the write log. It is sent between nodes.
type LoggedTable struct {
	// ID stays the same until the table is dropped. No other table of the same log ever has it.
	ID string
	// Columns changes when the table gains a column.
	Columns int
	// Revision is that of the table's ast.ColumnHistory. A change of it fails the open transactions on the table.
	Revision int `json:",omitempty"`
	// HiddenKey means that the last column is ast.RowIDField.
	HiddenKey bool `json:",omitempty"`
	// ClaimsAll is the result of catalog.ClaimsAll. A change of it fails the open transactions on the table.
	ClaimsAll bool `json:",omitempty"`
}

// LoggedTableOf describes a compiled writable table.
func LoggedTableOf(t *ast.CreateTable) LoggedTable {
	return LoggedTable{
		ID: string(t.StoredAs()) + "#" + writeTag(t), Columns: len(t.Columns), HiddenKey: t.HasHiddenKey(),
		ClaimsAll: catalog.ClaimsAll(t), Revision: t.Revision(),
	}
}

// WriteLog returns the operator that commits the writes to tables, or nil if none is writable.
func (g *Graph) WriteLog() *Node { return g.Node(ident.KindExpander, ast.WriteLogName) }

// writeTag returns TableChanges.WriteTag.
func writeTag(t *ast.CreateTable) string { return strconv.Itoa(astutil.CompiledOf(t).Serial) }

// Tag returns the TableChanges.WriteTag of the table.
func (t LoggedTable) Tag() string { return t.ID[strings.LastIndexByte(t.ID, '#')+1:] }

// writeLog checks the write log. Each route copies a result that has the fields of its own relay. It plans
// only the routes that it cannot take from the earlier graph.
func (n *node) writeLog(stored *ast.CreateExpander, plan *Expander) {
	c := n.b.c
	earlier, stale := c.reuse.sharedWriteLog(c.now, stored)
	candidates := stale
	if earlier == nil {
		for _, relay := range n.b.g.Relays {
			candidates = append(candidates, relay.Ref.Name)
		}
	}
	def := n.b.withImpliedRoutes(stored, candidates)
	plan.Logged = make([]LoggedTable, len(def.Routes))
	for i, route := range def.Routes {
		name := ident.Name(strings.TrimSuffix(string(route.To.Name), ast.ChangesSuffix))
		table := ast.AsWritableTable(c.now.Find(c.ref(ident.KindTable, name)))
		if table == nil { // a restore has yet to create it
			return
		}
		plan.Logged[i] = LoggedTableOf(table)
	}
	n.input = types.NewSchema("empty", nil)
	n.setOnly = func(route ast.Route, output *types.Schema) *construct.Plan {
		return n.constructCopy(c.copyingRoute(route.To.Name), output)
	}
	if !n.routes(&plan.Node, nil, def.Routes) {
		return
	}
	n.setState(&plan.Node, stateLayout{meaning: "write log"})
	if !n.add(plan) {
		return
	}
	plan.Definition = def
	for i, route := range plan.Routes {
		plan.routesDigest = plan.routesDigest.xor(routeDigest(route.Relay, plan.Logged[i]))
	}
	if earlier != nil {
		c.reuse.shareRoutes(c.now, plan, earlier, stale)
	}
	if len(plan.Routes) > len(stored.Routes) { // release 0.6 cannot run it, so the fingerprints need not agree
		plan.Fingerprint = sha256.Sum256(append(plan.Fingerprint[:], plan.routesDigest[:]...))
	} else {
		plan.Fingerprint = withLogged(plan.Fingerprint, plan.Logged)
	}
}

// withImpliedRoutes returns a copy of the write log with a route to each of some relays that leads to a
// table. New tables come last, because the log can gain a route at the end without a drain.
func (b *builder) withImpliedRoutes(stored *ast.CreateExpander, relays []ident.Name) *ast.CreateExpander {
	named := make(map[ident.Name]bool, len(stored.Routes))
	for _, route := range stored.Routes {
		named[route.To.Name] = true
	}
	implied := slices.DeleteFunc(slices.Clone(relays), func(relay ident.Name) bool {
		return named[relay] || !b.c.now.IsLogged(relay) || b.g.Relay(relay) == nil
	})
	slices.SortFunc(implied, b.c.now.CompareLogged)
	def := *stored
	def.Routes = slices.Grow(slices.Clip(stored.Routes), len(implied))
	for _, relay := range implied {
		route := stored.Routes[0]
		route.To = ast.Ident{Name: relay}
		def.Routes = append(def.Routes, route)
	}
	return &def
}

// withLogged extends a fingerprint to the tables of a write log. It omits ClaimsAll and Revision; see SamePlan.
func withLogged(f Fingerprint, tables []LoggedTable) Fingerprint {
	// Release 0.6 hashes the same text, such as "[{a#1 2 false} {b#2 3 true}]".
	text := append(f[:], '[')
	for i, t := range tables {
		if i > 0 {
			text = append(text, ' ')
		}
		text = append(append(text, '{'), t.ID...)
		text = strconv.AppendInt(append(text, ' '), int64(t.Columns), 10)
		text = strconv.AppendBool(append(text, ' '), t.HiddenKey)
		text = append(text, '}')
	}
	return sha256.Sum256(append(text, ']'))
}

// routeDigest is the fingerprint of one route of the write log. Its position follows from the table's ID.
func routeDigest(relay *Relay, table LoggedTable) Fingerprint {
	return withLogged(relay.Fingerprint, []LoggedTable{table})
}

// xor adds a fingerprint to the digest of a set, or removes it.
func (f Fingerprint) xor(other Fingerprint) Fingerprint {
	for i := range f {
		f[i] ^= other[i]
	}
	return f
}

// strandsLoggedRows reports whether the changes leave the write log without a route for rows that its
// outbox may hold. after has the plans of what they affect.
func (c *candidate) strandsLoggedRows(after *Graph) bool {
	var tables []ident.Ref
	for ref := range c.touched {
		switch {
		case ast.AsWritableTable(c.base.Find(ref)) == nil:
		case ast.AsWritableTable(c.now.Find(ref)) == nil:
			return true
		case after.Relay(ref.Name+ast.ChangesSuffix) != nil:
			tables = append(tables, ref)
		}
	}
	before := build(newCandidate(c.base, nil), tables)
	old := new(Node)
	for _, table := range tables {
		old.Routes = append(old.Routes, Route{Relay: before.Relay(table.Name + ast.ChangesSuffix)})
	}
	return !keepsTargets(old, after.WriteLog())
}
