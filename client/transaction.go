// SPDX-License-Identifier: Apache-2.0

package client

import "github.com/nervix-go/nervix/host/wire"

// setTransaction notes whether the session holds a transaction open after an outcome.
func (c *Client) setTransaction(s *session, t wire.Transaction) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.State == wire.TransactionOpen {
		c.mu.transaction = s
	} else if c.mu.transaction == s {
		c.mu.transaction = nil
	}
}

// holdsTransaction says whether a session holds an open transaction.
func (c *Client) holdsTransaction(s *session) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.transaction == s
}

func (c *Client) forgetTransaction() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.transaction = nil
}

// leftUnanswered notes a command that was given up while its session, and so perhaps its transaction, goes on.
func (c *Client) leftUnanswered(reference string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.unanswered = reference
}

// lostTransaction tells one command that the session which held an open transaction is over; else it is nil.
func (c *Client) lostTransaction(reference string) *Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.transaction == nil || !c.mu.transaction.lostAlready() {
		return nil
	}
	c.mu.transaction = nil
	if reference == c.mu.unanswered { // it may be the COMMIT, and have taken effect
		return failure(ErrUncertain, "the command may have been admitted, and the session that held the transaction is lost", nil)
	}
	return failure(ErrTransactionLost, "the node reverts what was not committed", nil)
}
