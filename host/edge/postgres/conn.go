// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"runtime/debug"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/audit"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/activity"
)

// A conn is one client. Other goroutines use only socket, origin, key, end, cancel and idle.
type conn struct {
	server *Server
	socket net.Conn
	stream net.Conn // a watchedSocket, or TLS over one
	origin netip.Addr
	key    CancelKey
	in     messageReader
	out    messageWriter

	// life ends with the connection, and its cause is the client's last message.
	life context.Context
	end  context.CancelCauseFunc
	// ctx is a child of life for statements. It is replaced after a cancel request.
	ctx    context.Context
	cancel atomic.Pointer[context.CancelCauseFunc]
	// idle is set from ReadyForQuery until the next message.
	idle      atomic.Bool
	idleTimer idleTimer

	// activity and session are nil before the login.
	activity   *activity.Session
	session    query.Session
	statements map[string]*storedStatement
	portals    map[string]*portal
	pinned     pinnedPlan
	// request is the account of the current message, and unsent that of the output buffer. They are nil
	// unless those are large.
	request, unsent *memaccount.Account
	// forcedBytes is its part of maxForcedBytes, and loginBytes what it has read before the login.
	forcedBytes int64
	loginBytes  int
	// sending is the portal whose rows are being written, or nil.
	sending *portal
	// source is the text of the current request, and sourceOffset where the current statement starts in it.
	source       string
	sourceOffset int
	// skipping is set from an error in the extended protocol until Sync.
	skipping bool
}

func newConn(s *Server, socket net.Conn) *conn {
	c := &conn{
		server: s, socket: socket, origin: originOf(socket),
		statements: map[string]*storedStatement{}, portals: map[string]*portal{},
	}
	c.stream = watchedSocket{withRawCalls(socket), c}
	c.in = messageReader{source: c.stream, limit: maxLoginMessage}
	c.life, c.end = context.WithCancelCause(audit.WithClient(s.ctx, audit.Postgres, socket.RemoteAddr().String()))
	c.renewContext()
	_ = socket.SetWriteDeadline(deadline(checkInterval))
	return c
}

func (c *conn) renewContext() {
	ctx, cancel := context.WithCancelCause(c.life)
	c.ctx = ctx
	c.cancel.Store(&cancel)
}

// contextWith returns the context for a call of the session, which charges its memory to an account.
func (c *conn) contextWith(account *memaccount.Account) context.Context {
	return memaccount.NewContext(c.ctx, account)
}

// cancelStatement interrupts the running statement, if any. It may be called from any goroutine.
func (c *conn) cancelStatement(cause error) { (*c.cancel.Load())(cause) }

func (c *conn) serve() {
	defer c.interruptReads(c.life)()
	c.end(c.run())
	c.server.remove(c)
	if cause := context.Cause(c.life); cause != errDisconnected {
		c.server.config.Log.Debug("a PostgreSQL connection was closed",
			"remote", c.socket.RemoteAddr().String(), "code", query.Diagnose(cause)[0].Code)
		c.writeError("FATAL", cause)
		c.flush()
	}
	_ = c.stream.Close()
}

// run serves the client, and returns why it stopped.
func (c *conn) run() (err error) {
	defer func() {
		// A session shares no mutable state with pipelines, so a panic ends only this connection.
		if recover() != nil { // its value can contain stored data
			c.server.config.Log.Error("a PostgreSQL connection panicked", "stack", string(debug.Stack()))
			err = query.NewError(fault.QueryInternal, "an internal error ended the connection", "")
		}
	}()
	if err := c.login(); err != nil {
		return err
	}
	defer c.session.Close()
	defer c.closeStatements()
	defer c.closePortals()
	defer c.idleTimer.stop()

	c.in.limit = maxMessage
	c.ready()
	for c.life.Err() == nil {
		kind, err := c.in.header(1)
		if err != nil {
			return err
		}
		if kind == msgCopyData || kind == msgCopyDone || kind == msgCopyFail {
			continue // the rest of a COPY that has failed
		}
		// The length that a header claims neither ends the idle time nor reserves memory.
		if err := c.in.fill(min(c.in.left, maxBufferedMessage)); err != nil {
			return err
		}
		if err := c.idleTimer.stop(); err != nil {
			return err
		}
		if c.idle.Swap(false) && c.ctx.Err() != nil {
			c.renewContext() // a cancel request never affects a later query
		}
		c.dispatch(kind)
		c.request.Close()
		c.request, c.source = nil, ""
		if len(c.out.buffer) >= flushThreshold {
			c.flush()
		}
	}
	return context.Cause(c.life)
}

// dispatch runs a message whose header has been read.
func (c *conn) dispatch(kind byte) {
	if c.skipping && kind != msgSync && kind != msgTerminate {
		return
	}
	c.source, c.sourceOffset = "", 0
	body, err := c.readBody(kind)
	if err == nil {
		err = c.runMessage(kind, &body)
	}
	switch {
	case err == errDisconnected:
		c.end(err)
	case kind == msgQuery:
		if err != nil {
			c.fail(err)
			c.report(c.endImplicitTransaction())
		}
		c.request.Close() // the client may expect that its memory is free
		c.ready()
	case err != nil:
		c.skipping = true
		c.fail(err)
		c.flush() // a Flush of the client would be skipped
	}
}

// readBody returns the body of the current message. Only three kinds have a reason to be long.
func (c *conn) readBody(kind byte) (fields, error) {
	if c.in.left > maxBufferedMessage && (kind == msgQuery || kind == msgParse || kind == msgBind) {
		return c.readLargeBody()
	}
	return c.in.body()
}

func (c *conn) runMessage(kind byte, body *fields) (err error) {
	switch kind {
	case msgQuery:
		err = c.simpleQuery(body)
	case msgParse:
		err = c.parse(body)
	case msgBind:
		err = c.bind(body)
	case msgDescribe:
		err = c.describe(body)
	case msgExecute:
		err = c.execute(body)
	case msgClose:
		err = c.close(body)
	case msgFlush:
		c.flush()
	case msgFunctionCall:
		c.fail(query.NewError(fault.SQLUnsupported, "fast-path function calls are not supported", "use SELECT"))
		fallthrough
	case msgSync:
		c.skipping = false
		c.report(c.endImplicitTransaction())
		c.ready()
	case msgTerminate:
		c.end(errDisconnected)
	default:
		c.end(violation(fmt.Sprintf("the message type %q is unknown", kind)))
	}
	return err
}

// fail reports an error that aborts the transaction.
func (c *conn) fail(err error) {
	c.session.Fail()
	c.report(err)
}

// report sends an error, if there is one. A connection that is ending sends its own reason instead,
// unless that would hide a commit with an unknown outcome.
func (c *conn) report(err error) {
	if err == context.Canceled {
		err = cmp.Or(context.Cause(c.ctx), err)
	}
	if err != nil && (c.life.Err() == nil || query.Diagnose(err)[0].Code == fault.WriteUncertain) {
		c.writeError("ERROR", err)
	}
}

func (c *conn) endImplicitTransaction() error {
	if c.session.Status() == query.Idle {
		c.closePortals()
	}
	c.source = ""
	account := c.activity.Memory().Open()
	defer account.Close()
	return c.session.Sync(c.contextWith(account))
}

func (c *conn) ready() {
	if c.life.Err() != nil {
		return
	}
	c.unpin()
	c.activity.SetIdle(c.session.Status())
	c.idleTimer.start(c)
	c.out.message(msgReadyForQuery, byte(c.session.Status()))
	c.flush()
	// Drain sets draining and then reads idle, so at least one side sees the other's flag.
	c.idle.Store(true)
	if c.server.draining.Load() {
		c.end(errShutdown)
	}
}

// flush writes the buffered messages. A failure ends the connection.
func (c *conn) flush() {
	if len(c.out.buffer) == 0 {
		return
	}
	c.chargeUnsent()
	if _, err := c.stream.Write(c.out.buffer); err != nil {
		c.end(errDisconnected)
		_ = c.socket.Close() // nothing may follow a partial message
	}
	c.out = messageWriter{buffer: c.out.buffer[:0]}
	if cap(c.out.buffer) > maxIdleBuffer {
		c.out.buffer = nil
	}
	c.unsent.Close()
	c.unsent = nil
}
