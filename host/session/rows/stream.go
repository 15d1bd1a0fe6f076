// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/flow/rowstream"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire"
)

// endGrace is how long a peer may take to read the last frames before the stream is reset.
const endGrace = 5 * time.Second

// ending is the reason why a stream ends.
type ending struct{ wire.RowsEnded }

func (e *ending) Error() string { return e.Text }

// left ends a stream whose peer is gone. It is not sent.
var left = &ending{}

// final returns an ending after which the client does not reopen the stream.
func final(code fault.Code, text string) *ending {
	return &ending{wire.RowsEnded{Code: string(code), Text: text, Hint: fault.Lookup(code).Hint}}
}

// retry returns an ending after which the client reopens the stream.
func retry(text string) *ending {
	return &ending{wire.RowsEnded{Code: string(fault.SessionLost), Text: text, Retry: true}}
}

func shuttingDown() *ending { return retry("the node is shutting down") }

func violation(text string) *ending { return final(fault.SessionViolated, text) }

func endingOf(err error) *ending {
	code := cmp.Or(fault.CodeOf(err), fault.RowInternal)
	return final(code, strings.TrimSuffix(err.Error(), " ["+string(code)+"]"))
}

func diagnosed(d fault.Diagnostic, text string) *ending {
	e := final(d.Code, d.Message)
	if e.Hint = d.Hint; d.Located {
		line, column := fault.Position(text, d.Span.Offset)
		e.Text += fmt.Sprintf(" (line %d, column %d)", line, column)
	}
	return e
}

// stream is the node's side of one row stream.
type stream struct {
	server *Server
	conn   peer.Stream
	in     *bufio.Reader
	out    *rowstream.Outbox
	work   sync.WaitGroup
	// memory is the account in ctx. Each stream is a session of its own.
	memory *memaccount.Account
	frames frameAllocator

	// ctx ends when the stream must end at once. Its cause is an *ending unless the peer is gone.
	ctx    context.Context
	cancel context.CancelCauseFunc

	// release, if set, is called once the stream's goroutines have returned.
	release func()

	forwarded    bool // the peer is the node of the session
	open         wire.RowsOpen
	domain       ident.Domain
	subscription *ast.CreateSubscription // nil for the other kinds

	// accepted is set once RowsOpened is queued. warnings is the newest list for the client. Both belong to
	// the goroutine that sends rows.
	accepted bool
	warnings []fault.Warning
}

// serve reads the first frame of a stream, calls run, and sends the ending that it returns.
// user is empty if another node has forwarded the stream.
func (s *Server) serve(ctx context.Context, conn peer.Stream, user ident.Name, run func(*stream) *ending) {
	memory := s.config.Memory.OpenSession(memaccount.Client{User: user})
	defer memory.Close()
	st := &stream{server: s, conn: conn, in: bufio.NewReader(conn), out: rowstream.NewOutbox(), memory: memory.Open()}
	st.frames = frameAllocator{s.uncounted, memory.Open()}
	st.ctx, st.cancel = context.WithCancelCause(memaccount.NewContext(ctx, st.memory))
	defer func() {
		if st.work.Wait(); st.release != nil {
			st.release()
		}
	}()
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	written := make(chan struct{})
	st.work.Go(func() {
		defer close(written)
		if st.out.WriteAll(conn) != nil || conn.CloseWrite() != nil {
			st.cancel(left)
		}
	})

	e := st.readOpen(user)
	if e == nil {
		e = run(st)
	}
	if st.ctx.Err() != nil && e != complete {
		st.out.DiscardRows()
	}
	st.cancel(e)
	if e == left {
		st.out.Close()
		return
	}
	last := e.RowsEnded
	last.Text, last.Hint = rowstream.Text(last.Text), rowstream.Text(last.Hint)
	st.out.Close(rowstream.Control(last))
	late := osclock.NewAlarm(endGrace)
	defer late.Stop()
	select {
	case <-written:
	case <-late.C():
	}
}

// shownSchema returns a schema with the types in which the client gets its values.
func (st *stream) shownSchema(stored *types.Schema) *types.Schema {
	if st.open.NewestType == wire.StoredTypes {
		return stored.Narrowed()
	}
	return stored.WithDatetimes()
}

// accept sends the first frame, unless the client could not decode the type of a field.
func (st *stream) accept(opened wire.RowsOpened) *ending {
	for _, f := range slices.Concat(opened.Fields, opened.KeyFields) {
		if f.Type.Contains(func(t types.Type) bool { return t.Scalar > max(st.open.NewestType, types.Vec) }) {
			e := final(fault.ArgumentInvalid, fmt.Sprintf("field %s is %s, which this client does not support", f.Name, f.Type))
			e.Hint = "upgrade the client, or convert the field to a STRING with CAST"
			if f.Type.IsNested() {
				e.Hint = "upgrade the client, or use a relay that has the parts of the field as scalars"
			}
			return e
		}
	}
	// The text of a branch key has no external names.
	opened.KeyFields = withoutExternalNames(opened.KeyFields)
	if st.open.NewestType == 0 {
		opened.Fields = withoutExternalNames(opened.Fields)
	}
	opened.Warnings = st.warnings
	st.out.Put(rowstream.Control(opened))
	st.accepted = true
	return nil
}

func withoutExternalNames(fields []types.Field) []types.Field {
	fields = slices.Clone(fields)
	for i := range fields {
		fields[i].ExternalName = ""
	}
	return fields
}

func (st *stream) readOpen(user ident.Name) *ending {
	if e := st.reserveOpen(); e != nil {
		return e
	}
	stop := st.closeIfLate()
	body, _, e := st.readFrame()
	stop()
	if e != nil {
		return e
	}
	var ok bool
	if st.open, ok = body.(wire.RowsOpen); !ok {
		return violation("the first frame does not open the stream")
	}
	st.open.Credit = min(st.open.Credit, MaxCredit)
	if st.domain = ident.Domain(strings.ToLower(st.open.Domain)); st.domain == "" {
		return final(fault.ArgumentInvalid, "no domain is named or selected")
	}
	if !st.open.Kind.SendsRows() && st.open.Credit == 0 {
		return final(fault.ArgumentInvalid, "a "+st.open.Kind.String()+" needs credit")
	}
	if st.open.Kind != wire.RowsSubscription {
		st.server.config.Queries.AssignAccount(st.ctx, user, st.domain)
		return nil
	}
	if err := st.server.config.Queries.ReserveSyntax(st.ctx, user, st.domain, st.open.Text); err != nil {
		return st.withoutMemory(err)
	}
	st.subscription, e = parseSubscription(st.open.Text)
	return e
}

// closeIfLate closes the stream unless stop is called within openTimeout.
func (st *stream) closeIfLate() (stop func()) {
	timer := osclock.AfterFunc(openTimeout, func() { _ = st.conn.Close() })
	return func() { timer.Stop() }
}

// readFrame reads a frame of the client. The caller must read its Arrow message, if it has one.
func (st *stream) readFrame() (body wire.RowsClientBody, frame []byte, _ *ending) {
	frame, err := wire.ReadFrame(st.in, wire.RowsFrameLimit)
	if err == nil {
		body, err = wire.DecodeRowsClient(frame)
	}
	switch {
	case err == nil:
		return body, frame, nil
	case fault.Has(err, fault.WireInvalid), fault.Has(err, fault.WireTooLarge):
		return nil, nil, endingOf(err)
	}
	return nil, nil, left
}

// receive starts the goroutine that passes the client's frames to handle, until that returns an ending.
// Grants are validated first.
func (st *stream) receive(handle func(body wire.RowsClientBody, frame []byte) *ending) {
	st.work.Go(func() {
		for st.ctx.Err() == nil {
			body, frame, e := st.readFrame()
			if grant, ok := body.(wire.RowsGrant); ok && !st.out.Return(int64(grant.Bytes)) {
				e = violation("the client returned more credit than it was sent")
			}
			if e == nil && st.ctx.Err() == nil {
				e = handle(body, frame)
			}
			if e != nil {
				st.cancel(e)
			}
		}
	})
}

func (st *stream) unexpected() *ending {
	return violation("the client sent a frame that does not belong to a " + st.open.Kind.String())
}

// cause returns the ending of a stream whose context is done.
func (st *stream) cause() *ending {
	if e, ok := errors.AsType[*ending](context.Cause(st.ctx)); ok {
		return e
	}
	return left
}

// cancelOnShutdown ends the stream when the node begins to shut down.
func (st *stream) cancelOnShutdown() {
	st.work.Go(func() {
		select {
		case <-st.server.closing:
			st.cancel(shuttingDown())
		case <-st.ctx.Done():
		}
	})
}

// watch returns a channel that receives a value now and after each change of the committed state.
func (st *stream) watch() (changed <-chan struct{}, stop func()) {
	c := make(chan struct{}, 1)
	return c, st.server.config.States.Watch(func(*registry.State) { rowstream.Signal(c) })
}

// subject returns the relay or operator that the stream is for. It need not exist.
func (st *stream) subject() registry.Key {
	name := ident.Name(strings.ToLower(st.open.Text))
	switch st.open.Kind {
	case wire.RowsSubscription:
		return registry.Key{Kind: ident.KindRelay, Name: st.subscription.Relay.Name}
	case wire.RowsProducer:
		return registry.Key{Kind: ident.KindIngestor, Name: name}
	default:
		return registry.Key{Kind: ident.KindEmitter, Name: name}
	}
}

// ownerIn returns the node that serves the stream: the owner of its subject's first subtask.
func (st *stream) ownerIn(d *registry.Domain) ident.Node {
	return d.Shard(d.ShardOf(st.subject())).Owner()
}

// run serves the stream on the owner of its subject, or forwards it there. No stream is forwarded twice.
func (st *stream) run() *ending {
	c := &st.server.config
	select {
	case <-st.server.closing:
		return shuttingDown()
	default:
	}
	switch d := c.States.State().Domains[st.domain]; {
	case d == nil:
		return final(fault.DomainUnknown, "DOMAIN "+string(st.domain)+" does not exist")
	case st.ownerIn(d) != c.Node && !st.forwarded && c.Network != nil:
		return st.forward(st.ownerIn(d))
	case st.ownerIn(d) != c.Node:
		return moved()
	case st.open.Kind == wire.RowsSubscription:
		return st.subscribe(d)
	case st.open.Kind == wire.RowsProducer:
		return st.produce(d)
	default:
		return st.consume(d)
	}
}

func moved() *ending { return retry("the domain has moved to another node") }

// readMessage reads an Arrow message, and reports whether it was complete.
func readMessage(r io.Reader, into []byte) bool {
	_, err := io.ReadFull(r, into)
	return err == nil
}
