// SPDX-License-Identifier: Apache-2.0

package control

import (
	"strings"

	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// A transaction is prepared while its commit marker exists. Its session may then have committed writes,
// so its definitions must stay valid and must not be discarded: it does not expire, a failed COMMIT
// opens it again, and its domain rejects other changes. Creating a marker is itself a change, so a domain
// has at most one prepared transaction. Its privileges are checked then, and not again at its COMMIT.
//
// STOP, changes of emitters and changes of the stopped domain may be needed to let the commit finish. They
// stay possible unless they conflict with the transaction.

// Prepared returns the prepared transaction of a domain and its marker, or nil.
func Prepared(s *registry.State, domain ident.Domain) (_ *registry.Transaction, marker ident.Name) {
	if s.OpenTransactions() == 0 || s.Domains[domain] == nil {
		return nil, ""
	}
	return findPrepared(s, s.Domains[domain])
}

// findPrepared is separate because its loop allocates, and every query calls Prepared.
func findPrepared(s *registry.State, d *registry.Domain) (_ *registry.Transaction, marker ident.Name) {
	for key := range d.Definitions.From(registry.Key{Kind: ident.KindTable, Name: ast.StagingPrefix}) {
		if key.Kind != ident.KindTable || !strings.HasPrefix(string(key.Name), ast.StagingPrefix) {
			break
		}
		t, known := s.Transaction(ast.MarkedTransaction(key.Name))
		if known && t.Domain == d.Name && t.DomainCreated == d.Created && !t.State.Finished() {
			return t, key.Name
		}
	}
	return nil, ""
}

func (ld *Leader) isPrepared(t *registry.Transaction) bool {
	prepared, _ := Prepared(ld.State(), t.Domain)
	return prepared != nil && prepared.ID == t.ID
}

// reservedBy returns the transaction for which the changes of a domain must wait, or zero.
func (ld *Leader) reservedBy(domain ident.Domain) ident.Reference {
	if t, _ := Prepared(ld.State(), domain); t != nil {
		return t.ID
	}
	return ident.Reference{}
}

// commitsPrepared reports whether a statement is the COMMIT of a prepared transaction by its owner.
func commitsPrepared(s *registry.State, h call, domain ident.Domain) bool {
	if _, commits := h.stmt.(*ast.Commit); !commits {
		return false
	}
	t, _ := Prepared(s, domain)
	return t != nil && t.ID == h.transaction && t.Owner == h.user
}

// rejectUnpreparable rejects the creation of a marker whose transaction could not commit now. The caller
// holds the lock of the domain.
func (ld *Leader) rejectUnpreparable(h call) (_ response, rejected bool) {
	marker, ok := h.stmt.(*ast.CreateTable)
	if !ok {
		return response{}, false
	}
	h.transaction = ast.MarkedTransaction(marker.DefName())
	if h.transaction.IsZero() {
		return response{}, false
	}
	t, d, a, ok := ld.open(h)
	if !ok {
		return a, true
	}
	if holder := ld.reservedBy(h.domain); !holder.IsZero() {
		return reservedResponse(h, holder), true
	}
	steps, bad := ld.preflight.Commit(d, t)
	for i := 0; i < len(steps) && len(bad) == 0; i++ {
		bad = ld.checkModules(d, steps[i]).In(0)
	}
	if len(bad) > 0 {
		return response{diagnostics: bad}, true
	}
	return ld.deniedOperation(h, steps)
}

// rejectIfReserved rejects a change of a running domain that must wait for another transaction. The caller
// holds the lock of the domain.
func (ld *Leader) rejectIfReserved(h call, domain ident.Domain) (_ response, rejected bool) {
	s := ld.State()
	t, _ := Prepared(s, domain)
	if t == nil || t.ID == h.transaction || s.Domains[domain].Status != registry.Running || changesEmitter(h.stmt) {
		return response{}, false
	}
	return reservedResponse(h, t.ID), true
}

// rejectIfConflicting rejects planned steps that would keep a prepared transaction from committing. If it
// cannot commit anyway, any change may be a part of the repair.
func (ld *Leader) rejectIfConflicting(h call, d *registry.Domain, steps ...planner.Step) (_ response, rejected bool) {
	t, _ := Prepared(ld.State(), d.Name)
	if t == nil || t.ID == h.transaction {
		return response{}, false
	}
	stmts, _ := planner.Operations(t) // they were read when the marker was created
	commitsAt := func(at planner.Domain) bool {
		at.Running, at.User = true, t.Owner // recovery needs a running domain
		planned, bad := at.Batch(stmts)
		return len(bad) == 0 && len(ld.preflight.Check(planned...)) == 0
	}
	for _, s := range steps {
		// A step that waits for views would take effect later, in another form.
		if commitsAt(s.Before) && (s.Change.Staging != nil || !commitsAt(s.After)) {
			return reservedResponse(h, t.ID), true
		}
	}
	return response{}, false
}

func reservedResponse(h call, holder ident.Reference) response {
	return rejectWithHint(fault.DomainBusy, h.span,
		"transaction "+holder.String()+" is committing in domain "+string(h.domain),
		"try again while the domain runs; if the log says that the commit cannot finish, STOP the domain to remove the cause")
}

func changesEmitter(stmt ast.Statement) bool {
	switch stmt := stmt.(type) {
	case *ast.Alter:
		return stmt.Kind == ident.KindEmitter
	case *ast.Drop:
		return stmt.Kind == ident.KindEmitter
	}
	return false
}

// reopen ends a failed COMMIT that has applied nothing, so that it can be repeated.
func (ld *Leader) reopen(t *registry.Transaction, commit ident.Reference, why fault.Diagnostics) {
	failure := registry.Outcome{Code: why[0].Code, Text: why[0].Message, Diagnostics: why}
	ld.proposeWithRetry(&registry.Command{
		User: t.Owner, Domain: t.Domain,
		Body:      &registry.SetTransactionState{Transaction: t.ID, To: registry.TransactionOpen},
		Concludes: &registry.Conclusion{Reference: commit, Outcome: failure},
	}, "the failure of a COMMIT could not be stored", t.Domain)
}
