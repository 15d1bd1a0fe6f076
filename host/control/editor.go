// SPDX-License-Identifier: Apache-2.0

package control

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/complete"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/nspl/print"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/sql"
)

// viewCatchUp bounds the wait for the leader's newest state, so that typing works without a quorum.
const viewCatchUp = 250 * time.Millisecond

// Editor serves the shell and the console with parsed definitions, for completion, validation and
// graphs. It changes nothing and is safe for concurrent use.
type Editor struct {
	fe     *Frontend
	staged sync.Map // the ident.Reference of an open transaction to its stagedCatalog
}

// stagedCatalog is the result of count operations on a revision of a domain's definitions.
type stagedCatalog struct {
	model   ident.Revision
	count   uint32
	catalog catalog.Catalog
}

// NewEditor returns an editor for the sessions of this node.
func (fe *Frontend) NewEditor() *Editor { return &Editor{fe: fe} }

// Describe returns the JSON of DESCRIBE for a relay or operator. The caller checks the privilege and
// catches up with the leader, once for any number of calls.
func (e *Editor) Describe(ctx context.Context, ref ident.Ref) ([]byte, error) {
	stmt := &ast.Describe{Kind: ref.Kind, Name: ast.Ident{Name: ref.Name}, Format: ast.FormatJSON}
	if others := e.fe.cfg.Others; others != nil {
		got, err := others.Inspect(ctx, ref.Domain, print.Statement(stmt))
		return got.JSON, err
	}
	got, err := e.fe.cfg.Inspector.Inspect(ctx, e.fe.State(), ref.Domain, stmt)
	return got.JSON, err
}

// View is what one user may read at one revision, after the operations of the user's transaction. It
// implements complete.Catalog and belongs to one goroutine.
type View struct {
	editor      *Editor
	state       *registry.State
	user        ident.Name
	transaction *registry.Transaction // nil if there is none
	read        map[ident.Domain]Definitions
}

// Definitions is a domain before and after the open transaction.
type Definitions struct {
	Committed planner.Domain
	Staged    catalog.Catalog
}

// View returns the current view of a user. It ignores a transaction that is not open or not the user's.
func (e *Editor) View(ctx context.Context, user ident.Name, transaction ident.Reference) *View {
	if e.fe.cfg.Others != nil {
		ctx, cancel := osclock.WithTimeout(ctx, viewCatchUp)
		defer cancel()
		e.fe.cfg.Others.CatchUp(ctx)
	}
	v := &View{editor: e, state: e.fe.State(), user: user, read: map[ident.Domain]Definitions{}}
	open := func(id ident.Reference) *registry.Transaction {
		if t, known := v.state.Transaction(id); known && t.State == registry.TransactionOpen {
			return t
		}
		return nil
	}
	for id := range e.staged.Range {
		if open(id.(ident.Reference)) == nil {
			e.staged.Delete(id)
		}
	}
	if t := open(transaction); t != nil && t.Owner == user {
		v.transaction = t
	}
	return v
}

// Stages reports whether the view has an open transaction on the domain.
func (v *View) Stages(domain ident.Domain) bool {
	d := v.state.Domains[domain]
	return v.transaction != nil && d != nil && v.transaction.Domain == domain && v.transaction.DomainCreated == d.Created
}

// Definitions returns a domain's definitions. They include secrets, so they must not be printed. The
// error is user.denied, domain.unknown or a list of diagnostics.
func (v *View) Definitions(domain ident.Domain) (Definitions, error) {
	if known, ok := v.read[domain]; ok {
		return known, nil
	}
	if why := denial(v.state, v.user, ident.RightRead, domain); why != "" {
		return Definitions{}, fault.New(fault.UserDenied, "", ident.Ref{}, why, nil)
	}
	d := v.state.Domains[domain]
	if d == nil {
		return Definitions{}, fault.New(fault.DomainUnknown, "", ident.Ref{}, "there is no domain "+string(domain), nil)
	}
	at, bad := v.editor.fe.preflight.Read(d)
	if len(bad) > 0 {
		return Definitions{}, bad
	}
	at.HashMaps = nil // their files are too large to load at each keystroke
	got := Definitions{at, at.Catalog}
	if v.Stages(domain) {
		if got.Staged, bad = v.editor.stage(at, v.transaction); len(bad) > 0 {
			return Definitions{}, bad
		}
	}
	v.read[domain] = got
	return got, nil
}

func (e *Editor) stage(at planner.Domain, t *registry.Transaction) (catalog.Catalog, fault.Diagnostics) {
	cached, _ := e.staged.Load(t.ID)
	if c, ok := cached.(stagedCatalog); ok && c.model == at.Stored.Model && c.count == t.Count {
		return c.catalog, nil
	}
	statements, bad := planner.Operations(t)
	if len(bad) > 0 {
		return catalog.Catalog{}, bad
	}
	draft, found := at.Draft(statements)
	if len(found) > 0 {
		return catalog.Catalog{}, found.In(0)
	}
	e.staged.Store(t.ID, stagedCatalog{at.Stored.Model, t.Count, draft.Catalog()})
	return draft.Catalog(), nil
}

// Names implements complete.Catalog.
func (v *View) Names(domain ident.Domain, kind ident.Kind) (iter.Seq[ident.Name], string) {
	admin := v.state.May(v.user, ident.RightAdmin, "")
	switch {
	case kind == ident.KindDomain:
		return maps.Keys(v.state.SeenBy(v.user).Domains), complete.Ready
	case kind == ident.KindUser && admin:
		return maps.Keys(v.state.Users), complete.Ready
	case kind == ident.KindUser:
		return slices.Values([]ident.Name{v.user}), complete.Ready
	case kind == ident.KindNode && v.state.May(v.user, ident.RightRead, ""):
		var names []ident.Name
		for id := range v.state.Nodes {
			names = append(names, ident.Name(id.String()))
		}
		return slices.Values(names), complete.Ready
	}
	d, err := v.Definitions(domain)
	if fault.Has(err, fault.UserDenied) || fault.Has(err, fault.DomainUnknown) {
		return nil, complete.MissingContext
	} else if err != nil {
		return nil, complete.LookupFailed
	}
	return func(yield func(ident.Name) bool) {
		for def := range d.Staged.OfKind(kind) {
			if !ast.IsPrivate(def) && !yield(def.DefName()) {
				return
			}
		}
	}, complete.Ready
}

// Find implements complete.Catalog.
func (v *View) Find(ref ident.Ref) ast.Definition {
	d, _ := v.Definitions(ref.Domain) // empty after an error
	return d.Staged.Find(ref)
}

// Functions implements complete.Catalog.
func (v *View) Functions() []string { return expr.FunctionNames() }

// SQLFunctions implements complete.Catalog.
func (v *View) SQLFunctions() []string { return sql.FunctionNames() }

// Revision implements complete.Catalog.
func (v *View) Revision(domain ident.Domain) string {
	d := v.state.Domains[domain]
	switch {
	case d == nil || !v.state.May(v.user, ident.RightRead, domain):
		return ""
	case v.Stages(domain):
		return fmt.Sprint(d.Created, d.Model, v.transaction.ID, v.transaction.Count)
	}
	return fmt.Sprint(d.Created, d.Model)
}

// IsStaged reports whether the open transaction creates or changes an object.
func (v *View) IsStaged(ref ident.Ref) bool {
	d, _ := v.Definitions(ref.Domain)
	return d.Staged.Find(ref) != d.Committed.Catalog.Find(ref)
}

// Check validates statements as if the view's session sent them, with the given domain selected. It
// opens no data file or module, and stops at the first missing privilege and at an upload.
func (v *View) Check(domain ident.Domain, statements []parse.Parsed) (errs planner.Findings, warnings fault.Diagnostics) {
	script := planner.Script{Selected: domain, Known: func(name ident.Domain) (planner.Domain, bool) {
		d, err := v.Definitions(name)
		d.Committed.Catalog = d.Staged
		return d.Committed, err == nil
	}}
	open, skipped := v.transaction != nil, 0
	if open {
		script.Selected, skipped = v.transaction.Domain, 1
		script.Next(&ast.Begin{})
	}
	created := map[ident.Domain]bool{}
	for i, p := range statements {
		is := ast.TraitsOf(p.Stmt)
		target, code := is.In(script.Selected), fault.UserDenied
		_, creates := p.Stmt.(*ast.CreateDomain)
		why := denial(v.state, v.user, is.Right, target)
		if exists := v.state.Domains[target] != nil || created[target]; why == "" && target != "" && !exists && !creates {
			code, why = fault.DomainUnknown, "there is no domain "+string(target)
		}
		if why != "" {
			errs = planner.At(i+1, fault.Diagnostics{diagnosticAt(fault.StageAdmit, code, p.Span, why)})
			break
		}
		script.Next(p.Stmt)
		if _, uploads := p.Stmt.(*ast.Upload); uploads {
			break
		}
		created[target] = created[target] || creates
		open = is.Class == ast.ClassBegin || open && is.Class != ast.ClassEnd
	}
	if open {
		script.Next(&ast.Commit{})
	}
	for i := range script.Findings {
		script.Findings[i].Operation -= skipped
	}
	return append(script.Findings, errs...), script.Warnings()
}
