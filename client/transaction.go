// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"errors"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// transaction is the open one of a client; the zero value is none.
type transaction struct {
	reference string
	holder    *session // also after it was lost, until another has attached the transaction
}

func (t transaction) open() bool { return t.holder != nil }

func (c *Client) transaction() transaction {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.transaction
}

// leftUnanswered notes a command that was given up while its transaction may go on.
func (c *Client) leftUnanswered(reference string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.unanswered = reference
}

// session gives the session for one attempt. A command that is meant for the transaction of a lost session attaches that, or ends with final:
// by itself it must never run.
func (x *execution) session(ctx context.Context) (s *session, failed *Error, final bool) {
	// A command stays with its first transaction. One that has its reference was begun by this very command.
	if t := x.client.transaction(); !x.inside.open() && t.reference != x.reference || t.reference == x.inside.reference {
		x.inside = t
	}
	if t := x.inside; t.open() && t.holder.lostAlready() && !t.holder.clustered() {
		return nil, x.loseTransaction(nil), true
	}
	s, failed = x.client.session(ctx)
	switch t := x.inside; {
	case !t.open() || s == t.holder:
		x.body.Attach = ""
	case failed != nil && !t.holder.lostAlready():
	case failed != nil:
		return nil, x.loseTransaction(errors.New(failed.Error())), true // only the text: the error has one kind
	case !t.holder.clustered() || !s.clustered():
		return nil, x.loseTransaction(nil), true
	default:
		x.body.Attach = t.reference
	}
	return s, failed, false
}

// loseTransaction gives the transaction of the command up, and tells the caller so.
func (x *execution) loseTransaction(cause error) *Error {
	c := x.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.transaction == x.inside {
		c.mu.transaction = transaction{}
	}
	if x.doubt || x.reference == c.mu.unanswered { // it may be the COMMIT, and have taken effect
		return failure(ErrUncertain, "the command may have been admitted, and the session that held the transaction is lost", cause)
	}
	return failure(ErrTransactionLost, "the node reverts what was not committed", cause)
}

// followTransaction notes what the session holds after an outcome. It fails when there was nothing left to attach.
func (x *execution) followTransaction(s *session, reply wire.CommandOutcome) *Error {
	for _, d := range reply.Diagnostics {
		switch d.Code {
		case fault.SessionInTransaction: // a refused statement about clocks, whose outcome names no transaction
			return nil
		case fault.TransactionUnknown, fault.TransactionState, fault.TransactionOwner:
			if x.body.Attach != "" {
				return x.loseTransaction(errors.New(d.Message))
			}
		}
	}
	c := x.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if reply.Transaction.State == wire.TransactionOpen {
		c.mu.transaction = transaction{reply.Transaction.Reference, s}
	} else if c.mu.transaction.holder == s || c.mu.transaction == x.inside {
		c.mu.transaction = transaction{}
	}
	return nil
}
