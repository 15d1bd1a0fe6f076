// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"
	"fmt"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/catalog"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/ddl"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
)

// A permit is the reason why a statement may use stored rows. It is immutable, and is checked again for each
// batch of a result, and before a write commits.
//
// Most statements have a permit without needs: the role has ROWS or WRITE on the whole domain. A role that
// lacks that right, but has some grant in the domain, must instead have every privilege in needs:
//
//	INSERT INTO log SELECT * FROM totals     INSERT on log, SELECT on totals
//
// Only the statements that allowsGrants lists get such a permit. Everything else asks for a right on the
// domain, and so rejects a role that has only grants.
type permit struct {
	principal
	domain   ident.Domain
	right    ident.Right
	byGrants bool
	needs    []need
}

// A need is a set of privileges on a relation, all of which are required.
type need struct {
	relation   ident.Name
	privileges ident.Privileges
	// grantable is false for a relay, a hash map or dead letters. They need a right on the domain.
	grantable bool
}

// check fails unless the permit is still valid.
func (p permit) check(state *registry.State) error {
	switch {
	case p.holds(state, p.right, p.domain):
		return nil
	case !p.byGrants || !p.holds(state, ident.RightConnect, p.domain):
		message := "user " + string(p.role) + " has lost the privilege " + p.right.On(p.domain)
		if p.byGrants {
			message = "role " + string(p.role) + " has lost its privileges in domain " + string(p.domain)
		}
		return errDenied(message)
	}
	return p.checkNeeds(state, state.Domains[p.domain])
}

// checkNeeds compares the needs with the grants in one revision of the domain, which may be nil.
func (p permit) checkNeeds(state *registry.State, d *registry.Domain) error {
	if d == nil {
		return errDenied("the privileges of role " + string(p.role) + " were dropped with domain " + string(p.domain))
	}
	for _, n := range p.needs {
		if !n.grantable {
			if n.privileges != ident.Select || !p.holds(state, ident.RightRows, p.domain) {
				return errDenied("role " + string(p.role) + " lacks the privilege " + p.right.On(p.domain) +
					", without which it cannot use `" + string(n.relation) + "`")
			}
			continue
		}
		if missing := n.privileges &^ p.privilegesOn(state, d, n.relation); missing != 0 {
			return errDenied(fmt.Sprintf("role %s lacks the privilege %s on `%s`", p.role, missing, n.relation))
		}
	}
	return nil
}

func errDenied(message string) error {
	return query.NewError(fault.UserDenied, message, fault.Lookup(fault.UserDenied).Hint)
}

// rightOrGrants returns the right with which a statement can start: RightConnect if the role lacks the given
// one, and its grants have to decide.
func (s *session) rightOrGrants(right ident.Right) ident.Right {
	state := s.config.Control.State()
	if !s.holds(state, right, s.domain) && s.principal().access(state, s.domain).hasGrant {
		return ident.RightConnect
	}
	return right
}

// allowsGrants reports whether the privileges on tables and views can permit a statement.
func allowsGrants(stmt ast.Statement) bool {
	switch stmt := stmt.(type) {
	case *ast.Truncate:
		return !stmt.RestartIdentity // in PostgreSQL, that needs the owner of the sequences
	case *ast.QueryStatement, *ast.Subscribe, *ast.CreateSubscription, *ast.Insert, *ast.Update, *ast.Delete, *ast.Copy:
		return true
	}
	return false
}

// An accessCheck authorizes the executions of one planned statement.
type accessCheck struct {
	// permit is that of the latest execution.
	permit permit
	// required is the right that allows the statement without any grant.
	required ident.Right
	// shield applies to its warnings and errors.
	shield shield

	// named has the needs that follow from the syntax of stmt in graph.
	named []need
	graph *model.Graph
	stmt  ast.Statement
}

// choosePermit starts the check of an execution. It sets p.right to what suffices to read the definitions.
func (p *planned) choosePermit() {
	s, a := p.session, &p.access
	right := a.required
	if q, ok := p.written.(*ast.QueryStatement); ok && q.Query.Locking != nil && s.translatesNames() {
		right = ident.RightWrite
	}
	// A restore point has the rows of relations whose names and grants may have changed since.
	byGrants := s.rightOrGrants(right) != right && allowsGrants(p.written) && len(p.pointReads) == 0

	a.permit = permit{principal: s.principal(), domain: s.domain, right: a.required}
	a.shield = shield{}
	p.right = a.required
	readsAll := true
	if byGrants {
		state := s.config.Control.State()
		a.permit.right, a.permit.byGrants = right, true
		a.shield.upstream = !s.holds(state, ident.RightRead, s.domain)
		p.right = ident.RightConnect
		readsAll = s.holds(state, ident.RightRows, s.domain)
	}
	if p.options.Shielded == readsAll { // the bindings and the plan were made for other privileges
		p.options.Shielded = !readsAll
		p.boundSettings, p.source = nil, nil
	}
}

// checkNamed checks the relations that the statement names. It precedes compiling, because errors reveal columns.
func (p *planned) checkNamed(ctx context.Context, at revision) error {
	a := &p.access
	if !a.permit.byGrants || at.graph == nil {
		return nil
	}
	if a.graph != at.graph || a.stmt != p.stmt {
		a.named, a.graph, a.stmt = p.namedNeeds(at.graph), at.graph, p.stmt
	}
	a.permit.needs = slices.Clip(a.named)
	return p.session.checkPermit(ctx, a.permit, at)
}

func (p *planned) namedNeeds(graph *model.Graph) (needs []need) {
	definitions := graph.Catalog()
	targets, privileges := write.Privileges(graph, p.stmt)
	for _, name := range targets {
		needs = appendNeed(needs, definitions, name, privileges)
	}
	switch stmt := p.stmt.(type) {
	case *ast.Subscribe:
		needs = appendNeed(needs, definitions, stmt.Relation.Name, ident.Select)
	case *ast.CreateSubscription:
		needs = appendNeed(needs, definitions, ast.NameIn(graph.Domain, stmt.Relay.Name), ident.Select)
	}
	for _, name := range p.bindings.Sources(ddl.Mentions(p.written), definitions) {
		needs = appendNeed(needs, definitions, name, ident.Select)
	}
	return needs
}

// appendNeed skips a name that no object has. That is a system relation, or the compiler rejects it.
func appendNeed(needs []need, definitions catalog.Catalog, name ident.Name, privileges ident.Privileges) []need {
	n := need{relation: name, privileges: privileges, grantable: catalog.IsGrantable(definitions.Relation(name))}
	if definitions.InputKind(name) == ident.KindNone || slices.Contains(needs, n) {
		return needs
	}
	return append(needs, n)
}

// checkCompiled checks what the plan uses beyond the named relations and the inputs of their views.
func (p *planned) checkCompiled(ctx context.Context, at revision) error {
	a := &p.access
	if !a.permit.byGrants || at.graph == nil {
		return nil
	}
	definitions, needs := at.graph.Catalog(), a.permit.needs
	viewInputs := p.inputsOfComputedViews(at.graph)
	for _, name := range p.relations() {
		isNamed := slices.ContainsFunc(a.named, func(n need) bool { return n.relation == name })
		if !isNamed && !slices.Contains(viewInputs, name) {
			needs = appendNeed(needs, definitions, name, ident.Select)
		}
	}
	for _, lock := range p.locks {
		needs = appendNeed(needs, definitions, lock.Target(), ident.Update)
	}

	// An UPDATE or DELETE evaluates the stored rows, even if it needs no SELECT.
	state := p.session.config.Control.State()
	changesUnreadable := func(n need) bool {
		return n.privileges&(ident.Update|ident.Delete) != 0 &&
			a.permit.privilegesOn(state, at.domain, n.relation)&ident.Select == 0
	}
	a.shield.rows = viewInputs != nil && p.options.Shielded || slices.ContainsFunc(needs, changesUnreadable)

	if len(needs) == len(a.permit.needs) {
		return nil
	}
	a.permit.needs = needs
	return p.session.checkPermit(ctx, a.permit, at)
}

// inputsOfComputedViews returns what the statement reads in place of a view: either its transaction has changed
// an input, or the view stores no rows.
func (p *planned) inputsOfComputedViews(graph *model.Graph) (inputs []ident.Name) {
	definitions := graph.Catalog()
	for _, q := range p.bindings.ViewQueries() {
		for _, item := range q.Tables() {
			inputs = append(inputs, definitions.InputName(item))
		}
	}
	for _, n := range p.access.named {
		view, isView := definitions.Relation(n.relation).(*ast.CreateView)
		if isView && view.Compiled != nil && graph.ResultTableOf(n.relation) == nil {
			for _, used := range view.Compiled.Uses {
				inputs = append(inputs, used.Name)
			}
		}
	}
	return inputs
}

// checkPermit checks a permit by grants for a statement that is planned against a revision. Like authorize,
// it asks the leader only before a denial.
func (s *session) checkPermit(ctx context.Context, p permit, at revision) error {
	check := func() error {
		state := s.config.Control.State()
		if err := p.check(state); err != nil {
			return err
		}
		// In the snapshot of a transaction, the names may still belong to other relations.
		if d := state.Domains[p.domain]; d == nil || d.Created != at.domain.Created || d.Model != at.domain.Model {
			return p.checkNeeds(state, at.domain)
		}
		return nil
	}
	if check() == nil {
		return nil
	}
	if err := s.config.Control.Permit(ctx, p.role, ident.RightLogin, ""); err != nil {
		return err
	}
	return check()
}

// writePermits has those of the buffered writes of a transaction.
type writePermits struct {
	list []permit
	// shield applies to the errors of the commit.
	shield shield
}

// add records the permit of a write. One that the session has generated has none, and needs WRITE.
func (w *writePermits) add(s *session, a *accessCheck) {
	p := a.permit
	if !p.byGrants {
		p = permit{principal: s.principal(), domain: s.domain, right: ident.RightWrite}
	}
	same := func(other permit) bool {
		return other.principal == p.principal && other.byGrants == p.byGrants && slices.Equal(other.needs, p.needs)
	}
	if !slices.ContainsFunc(w.list, same) {
		w.list = append(w.list, p)
	}
	w.shield.rows = w.shield.rows || a.shield.rows
}

// check fails if a privilege has been revoked since one of the writes.
func (w *writePermits) check(ctx context.Context, s *session) error {
	if len(w.list) == 0 {
		return s.authorize(ctx, ident.RightWrite)
	}
	for _, p := range w.list {
		if err := p.check(s.config.Control.State()); err != nil {
			return err
		}
	}
	return nil
}
