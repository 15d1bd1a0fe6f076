// SPDX-License-Identifier: Apache-2.0

package client

import (
	"context"
	"io"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// Exec runs an INSERT, UPDATE, DELETE or any other statement, and returns the number of rows that it has
// written. An empty domain means Config.Domain. The arguments are the values of $1, $2 and so on, in any
// type that [json.Marshal] accepts, or of a type such as sql.NullString. Bytes must be a []byte.
// See also [Decimal], [Double], [Date], [TimeOfDay] and [Interval].
//
// A write takes effect at most once. After [ErrUncertain] it may still do so, even after a query has
// missed its rows. Repeat it only if that is harmless, as when it inserts a unique key. If the
// statement fails, the error is [ErrRefused] with the node's [Code]. [Client.Execute] also returns the
// warnings about what a write has read.
func (c *Client) Exec(ctx context.Context, domain, statement string, arguments ...any) (int64, error) {
	parameters, failed := encodeArguments(arguments)
	if failed != nil {
		return 0, failed
	}
	out, err := c.newExecution(Command{Domain: domain, Text: statement, Parameters: parameters, JSON: true}).complete(ctx)
	if err != nil {
		return 0, err
	}
	return out.Affected(), nil
}

// failure converts an outcome that is not Completed.
func (o Outcome) failure() *Error {
	e := failure(ErrRefused, o.Text, nil)
	if o.Disposition == Unknown {
		e.Kind, e.Reference = ErrUncertain, o.Reference
	}
	if len(o.Diagnostics) > 0 {
		first := o.Diagnostics[0]
		e.code, e.Detail, e.Hint = first.Code, first.Message, first.Hint
	}
	return e
}

func tooOldForSQL(s *session) *Error {
	return failure(ErrRefused, "node "+s.node.Node+" is too old for parameters and streamed queries", nil).
		coded(fault.SessionRowsUnsupported)
}

// Result has the rows of a query, which the node computes as they are read. It is safe for concurrent use.
type Result struct{ queue resultQueue }

// resultQueue receives rows as a subscription does.
type resultQueue struct{ Subscription }

func (q *resultQueue) discard() {
	q.Subscription.discard()
	q.ended = q.closedError() // discarded rows must not look like the end of the result
}

// Query starts a query or SUBSCRIBE, with a result of any size. It sees the writes of the open transaction.
// The domain and the arguments are as for [Client.Exec]. The caller must close the result.
//
// ctx bounds only this call. The errors are those of [Client.Subscribe] and [ErrTransactionLost].
func (c *Client) Query(ctx context.Context, domain, statement string, arguments ...any) (*Result, error) {
	return c.openResult(ctx, &Result{}, Statement{Domain: domain, Text: statement, Arguments: arguments})
}

// openResult starts a query within the transaction of the client, if it has one. It returns r.
func (c *Client) openResult(ctx context.Context, r *Result, st Statement) (*Result, error) {
	parameters, failed := encodeArguments(st.Arguments)
	if failed != nil {
		return nil, failed
	}
	t := c.transaction()
	if t.open() && t.holder.lostAlready() { // only a command can resume it on a new session
		if _, err := c.Execute(ctx, Command{Domain: st.Domain, Text: "SHOW GRANTS"}); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	r.queue.request = wire.RowsOpen{
		Parameters: parameters, Transaction: t.reference,
		Eventual: c.mu.consistency == "eventual", Stale: c.mu.consistency == "stale",
	}
	c.mu.Unlock()
	if failed := r.queue.open(ctx, c, &r.queue, wire.RowsQuery, st.Domain, st.Text); failed != nil {
		return nil, failed
	}
	return r, nil
}

// Next returns the next rows, which the caller must release, or [io.EOF] after the last. A result does not
// continue after a reconnect.
//
// Other errors are the cause of ctx, and the permanent errors [ErrEnded], [ErrConnect], [ErrClosed] and
// [ErrProtocol].
func (r *Result) Next(ctx context.Context) (Rows, error) {
	rows, err := r.queue.Next(ctx)
	if Code(err) == wire.RowsComplete {
		err = io.EOF
	}
	return rows, err
}

// Schema returns the Arrow schema of the rows.
func (r *Result) Schema() *arrow.Schema { return r.queue.Schema() }

// Fields returns the columns in order.
func (r *Result) Fields() []Field { return r.queue.Fields() }

// Notify is like that of a [Subscription].
func (r *Result) Notify(callback func(ready bool)) { r.queue.Notify(callback) }

// Close cancels the query and discards unread rows. It may be called more than once.
func (r *Result) Close() error { return r.queue.Close() }
