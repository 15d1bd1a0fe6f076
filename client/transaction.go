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

// transactionLost says, once, that the session which held an open transaction is over.
func (c *Client) transactionLost() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.transaction == nil || !c.mu.transaction.lostAlready() {
		return false
	}
	c.mu.transaction = nil
	return true
}

func lostTransaction() *Error {
	return failure(ErrTransactionLost, "the node reverts what was not committed", nil)
}
