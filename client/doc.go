// SPDX-License-Identifier: Apache-2.0

// Package client is the Go client for Nervix. A [Client] runs commands, sends and receives rows,
// and follows domain clocks. It uses one QUIC session, which it reconnects when needed.
//
//	config, err := client.LoadConfig("") // the context file that nervix would use
//	c, err := client.Dial(ctx, config)
//	outcome, err := c.Execute(ctx, client.Command{Domain: "weather", Text: "SHOW INGESTORS"})
//
// [Client.Exec] writes to tables, and [Client.Query] streams the result of a query.
//
//	count, err := c.Exec(ctx, "shop", "INSERT INTO orders VALUES ($1, $2)", 1, "ann")
//	result, err := c.Query(ctx, "shop", "SELECT * FROM orders WHERE customer = $1", "ann")
//
// [Client.Begin] starts a transaction on a connection of its own, and [Client.Append] loads Arrow rows into
// a table.
//
//	tx, err := c.Begin(ctx, "shop", client.RepeatableRead)
//	defer tx.Close()
//	_, err = tx.Run(ctx, client.Statement{Text: "UPDATE orders SET total = $1", Arguments: []any{client.Decimal("9.50")}})
//	err = tx.Commit(ctx)
//
// # Retries and errors
//
// Every command has a reference, which is its idempotency key. If the session is lost, or the node
// does not know the result yet, the client sends the command again with the same reference, so it
// takes effect at most once.
//
// The error shows whether a command had an effect. After [ErrUncertain] it may have run, after
// [ErrReplyTooLarge] it did run, and after any other error it did not. [Code] returns the stable
// code of an error.
//
// In a cluster, the client learns the addresses of all nodes. An open transaction moves with the
// client to its next session.
//
// # Rows
//
// [Client.Subscribe] watches a relay, [Client.Produce] feeds an ingestor, and [Client.Consume]
// receives the output of an emitter. Rows are Arrow records. All three reconnect automatically.
//
//	p, err := c.Produce(ctx, "shop", "orders_in")
//	id, err := p.SendJSON(ctx, []byte(`{"id":1,"total":9.5}`))
//	outcome, err := p.Next(ctx) // BatchDone once every derived row is acknowledged
//
// # Domain clocks
//
// A client can follow the clock of a domain across reconnects:
//
//	now, err := c.AttachDomainClock(ctx, "history")
//	for {
//		event, err := c.NextClockEvent(ctx) // state, tick, interrupted, refused, ended
//		known, follows := c.DomainClock("history")
//		logical, err := known.LogicalAtNS(utc) // see also WaitNS and AdmitsNS
//	}
//
// Losing the session interrupts the clocks. The client attaches them to the next session before it
// uses that session for anything else. Unread events are coalesced, so a slow reader blocks
// nothing. The clock methods use the same arithmetic as the server. They never read the wall clock:
// the caller passes the current UTC time.
package client
