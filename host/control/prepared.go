// SPDX-License-Identifier: Apache-2.0

package control

import (
	"strings"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// A transaction is prepared while its commit marker exists. Its session may then have committed writes,
// so its definitions must stay valid and must not be discarded: it does not expire, a failed COMMIT
// opens it again, and its running domain rejects other changes. Creating a marker is itself a change,
// so a domain has at most one prepared transaction.
//
// STOP and changes of emitters stay possible, because they may be needed to let the commit finish.

// Prepared returns the prepared transaction of a domain and its marker, or nil.
func Prepared(s *registry.State, domain ident.Domain) (_ *registry.Transaction, marker ident.Name) {
	d := s.Domains[domain]
	if d == nil || s.OpenTransactions() == 0 {
		return nil, ""
	}
	for key := range d.Definitions.From(registry.Key{Kind: ident.KindTable, Name: ast.StagingPrefix}) {
		if key.Kind != ident.KindTable || !strings.HasPrefix(string(key.Name), ast.StagingPrefix) {
			break
		}
		t, known := s.Transaction(ast.MarkedTransaction(key.Name))
		if known && t.Domain == domain && t.DomainCreated == d.Created && !t.State.Finished() {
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
	s := ld.State()
	if t, _ := Prepared(s, domain); t != nil && s.Domains[domain].Status == registry.Running {
		return t.ID
	}
	return ident.Reference{}
}

// rejectIfReserved rejects a change that must wait for another transaction. The caller holds the lock
// of the domain.
func (ld *Leader) rejectIfReserved(h call, domain ident.Domain) (_ response, rejected bool) {
	holder := ld.reservedBy(domain)
	if holder.IsZero() || holder == h.transaction || changesEmitter(h.stmt) {
		return response{}, false
	}
	return rejectWithHint(fault.DomainBusy, h.span,
		"transaction "+holder.String()+" is committing in domain "+string(domain),
		"try again; if the log says that it cannot finish, STOP the domain to remove the cause"), true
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
