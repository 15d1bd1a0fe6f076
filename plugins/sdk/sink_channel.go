// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/plugins/wire"
)

// Drainer is implemented by sinks whose destination needs time to finish after the last row.
type Drainer interface {
	// Drain is called once, after the last Publish and before Close, unless the lease has ended.
	// It waits for the destination until ctx ends, which follows the node's drain timeout. An error
	// fails the STOP statement or the run.
	Drain(ctx context.Context) error
}

func drainSink(ctx context.Context, s Sink) error {
	if d, ok := s.(Drainer); ok {
		return d.Drain(ctx)
	}
	return nil
}

// sinkChannel owns one Sink and the goroutine that calls it.
type sinkChannel struct {
	conn *wire.Conn
	id   uint32
	sink Sink

	// These are set before run. warnings is nil unless the host takes notices.
	exactlyOnce bool
	warnings    *Warnings
	recovery    recovery

	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{}
	// offers has room for the schema, the host's single attempt, and the end marker.
	offers chan offer
	failed error // of Close, read after done

	// mu orders frame and discardOffers, so that no offer is queued after the last one was taken.
	mu       sync.Mutex
	refusing bool

	latest offer // the last attempt; used by frame only
	broken error // the error of Reopen, which fails all later attempts; used by run only
}

// offer is a schema, an attempt, or, if zero, the end marker.
type offer struct {
	h      wire.Header
	body   *memory.Buffer // nil for a commit without tokens
	ctx    context.Context
	cancel context.CancelFunc
}

func (o offer) release() {
	o.cancel()
	if o.body != nil {
		o.body.Release()
	}
}

func newSinkChannel(ctx context.Context, conn *wire.Conn, id uint32, sink Sink) *sinkChannel {
	c := &sinkChannel{conn: conn, id: id, sink: sink, done: make(chan struct{}), offers: make(chan offer, 3)}
	c.ctx, c.cancel = context.WithCancel(ctx)
	return c
}

// frame creates the context of an attempt when it arrives, so that a cancellation also reaches an
// attempt that has not started.
func (c *sinkChannel) frame(h wire.Header, body *memory.Buffer) {
	o := offer{h: h, body: body}
	o.ctx, o.cancel = context.WithCancel(c.ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.refusing:
	case h.Kind == wire.KindCancel && c.latest.cancel != nil && h.Arg == c.latest.h.Arg:
		c.latest.cancel()
	case h.Kind == wire.KindCommit, body != nil && (h.Kind == wire.KindBatch || h.Kind == wire.KindSchema):
		select {
		case c.offers <- o:
			c.latest = offer{h: h, cancel: o.cancel}
			return
		default: // the host sent a second attempt before the answer to the first; it stays unanswered
		}
	}
	o.release()
}

// end waits for the current attempt to finish and for the sink to close. If ctx ends first, it
// cancels the attempt.
func (c *sinkChannel) end(ctx context.Context) error {
	stop := context.AfterFunc(ctx, c.cancel)
	defer stop()
	select {
	case c.offers <- offer{}: // the end marker
	case <-c.ctx.Done():
	}
	select {
	case <-c.done:
		return c.failed
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *sinkChannel) run() {
	defer close(c.done)
	defer c.cancel()
	if c.warnings != nil {
		c.warnings.attach(c.conn, c.id)
	}
	decoder, err := newPayloadDecoder(nil)
	for err == nil {
		var o offer
		select {
		case o = <-c.offers:
		case <-c.ctx.Done():
		}
		if o.cancel == nil {
			break
		}
		if o.h.Kind != wire.KindSchema {
			err = c.recovery.run(func() error { return c.attempt(decoder, o) })
		} else if decoder, err = newPayloadDecoder(o.body.Bytes()); err != nil {
			_ = c.fail(err.Error())
		}
		o.release()
	}
	c.discardOffers()
	if c.warnings != nil {
		c.warnings.detach()
	}
	if isPanic(err) {
		_ = c.fail(err.Error()) // in place of the attempt's answer
		c.failed = c.recovery.run(c.sink.Close)
	} else {
		drainErr := c.recovery.run(func() error { return drainSink(c.ctx, c.sink) })
		c.failed = errors.Join(drainErr, c.recovery.run(c.sink.Close))
	}
	_ = c.conn.Write(wire.Header{Kind: wire.KindClosed, Channel: c.id})
}

// discardOffers releases the offers that run has not taken, and makes frame release later ones. A body
// may occupy a slot of the shared memory, which the host cannot use again until it is released.
func (c *sinkChannel) discardOffers() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.refusing = true; len(c.offers) > 0; {
		if o := <-c.offers; o.cancel != nil {
			o.release()
		}
	}
}

// attempt publishes or commits, and sends the answer.
func (c *sinkChannel) attempt(decoder *payloadDecoder, o offer) error {
	var a Answers
	err := c.broken
	switch {
	case err != nil:
	case o.h.Kind == wire.KindCommit:
		err = c.commit(o)
	default:
		err = c.publish(decoder, o, &a)
	}
	if err != nil {
		a.a.Failure, a.a.Definitive = cmp.Or(err.Error(), "failed"), IsDefinitive(err)
	}
	sent := c.conn.Write(wire.Header{Kind: wire.KindAnswer, Channel: c.id, Arg: o.h.Arg}, a.a.Append(nil))
	if sent != nil || !IsReopen(err) {
		return sent
	}
	c.broken = err
	return c.fail(a.a.Failure)
}

func (c *sinkChannel) commit(o offer) error {
	if !c.exactlyOnce {
		return commitSink(o.ctx, c.sink)
	}
	if o.body == nil || o.body.Len() < TokenSize {
		return errors.New("the commit has no token")
	}
	tokens := o.body.Bytes() // reused after this call, and the sink may keep its arguments
	previous := append([]byte(nil), tokens[TokenSize:]...)
	return commitToken(o.ctx, c.sink, previous, bytes.Clone(tokens[:TokenSize]))
}

// fail asks the host to close the channel and open another.
func (c *sinkChannel) fail(reason string) error {
	return c.conn.Write(wire.Header{Kind: wire.KindFailed, Channel: c.id}, []byte(reason[:min(len(reason), maxFailureBytes)]))
}

func (c *sinkChannel) publish(decoder *payloadDecoder, o offer, a *Answers) error {
	columns, err := decoder.decode(o.body)
	if err != nil {
		return err
	}
	defer columns.release()
	p := Payloads{payloadColumns: columns}
	if o.h.Flags&wire.FlagLines != 0 {
		p.end = 1
	}
	return c.sink.Publish(o.ctx, p, a)
}
