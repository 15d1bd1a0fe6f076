// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/protobuf/proto"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/plugins/descriptor"
	pluginv1 "github.com/nervix-go/nervix/plugins/proto/v1"
	"github.com/nervix-go/nervix/plugins/wire"
)

// sourceChannel owns one Source and the goroutine that calls it. Other goroutines queue requests for
// that one, and interrupt its Read.
type sourceChannel struct {
	*guard
	conn    *wire.Conn
	id      uint32
	terms   *descriptor.Source
	omitted func(column string) bool
	notices bool // the host supports notice frames
	// upgrading is the result of SourceRequest.Upgrading.
	upgrading *atomic.Bool

	ctx        context.Context
	cancel     context.CancelFunc
	polls      context.Context // also ends with the host's last frame
	cancelPoll context.CancelFunc
	wake       chan struct{}
	served     chan struct{} // closed when no method but Close will be called any more
	done       chan struct{}
	failed     error // of Close, read after done

	// Owned by run.
	batch    *Batch
	enc      arrowipc.Encoder
	sent     [2]bool // schemas
	intake   pluginv1.Control_Intake
	due      *int64 // the poll that is yet to be made
	finished bool   // Read has returned io.EOF, and the source is not polled
	fetched  bool   // a poll has succeeded, and Read has not returned io.EOF since
	reopen   bool   // the last poll has asked for a new source
	polling  bool   // the host waits for the end of a poll
	idle     idleBackoff

	mu struct {
		sync.Mutex
		requests
		urgent    bool // a request that precedes the next Read has not been taken
		credit    wire.Credit
		rejects   [][]byte
		interrupt context.CancelFunc // ends the current Read
	}
}

// requests are what the host has asked for since the goroutine last looked.
type requests struct {
	failures     []*pluginv1.Failure
	ack          []byte
	intake       pluginv1.Control_Intake
	poll         *int64
	assignment   *pluginv1.Assignment
	report, last bool
	malformed    error
}

func newSourceChannel(ctx context.Context, conn *wire.Conn, id uint32, g *guard, b *Batch) *sourceChannel {
	c := &sourceChannel{
		guard: g, conn: conn, id: id, batch: b, intake: pluginv1.Control_READ,
		wake: make(chan struct{}, 1), served: make(chan struct{}), done: make(chan struct{}),
	}
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.polls, c.cancelPoll = context.WithCancel(c.ctx)
	return c
}

func (c *sourceChannel) frame(h wire.Header, body *memory.Buffer) {
	var content []byte
	if body != nil {
		defer body.Release()
		content = body.Bytes()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch h.Kind {
	case wire.KindGrant:
		c.mu.credit.Grant(wire.ParseGrant(h, content))
	case wire.KindAck:
		if _, ok := c.source.(Acknowledger); ok && body != nil {
			c.mu.ack = append(c.mu.ack[:0], content...)
			c.interruptLocked()
		}
	case wire.KindControl:
		c.controlLocked(content)
	}
	c.signal()
}

func (c *sourceChannel) controlLocked(body []byte) {
	var m pluginv1.Control
	if err := proto.Unmarshal(body, &m); err != nil {
		c.mu.malformed = err
	}
	if m.GetReport() {
		c.upgrading.Store(m.GetUpgrading())
		c.mu.report = c.mu.interrupt == nil // a running Read reports by itself
		return
	}
	c.mu.failures = append(c.mu.failures, m.GetFailures()...)
	if m.GetIntake() != pluginv1.Control_UNCHANGED {
		c.mu.intake = m.GetIntake()
	}
	c.mu.assignment = cmp.Or(m.GetAssignment(), c.mu.assignment)
	if m.Poll != nil {
		c.mu.poll = m.Poll
	}
	if m.GetLast() {
		c.mu.last = true
		c.cancelPoll()
	}
	c.interruptLocked()
}

func (c *sourceChannel) interruptLocked() {
	c.mu.urgent = true
	if c.mu.interrupt != nil {
		c.mu.interrupt()
	}
}

func (c *sourceChannel) signal() { wake(c.wake) }

// reject queues a position. It does not wait, because the row may have to wait for credit.
func (c *sourceChannel) reject(position []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.rejects = append(c.mu.rejects, slices.Clone(position))
	c.interruptLocked()
	c.signal()
}

func (c *sourceChannel) end(ctx context.Context) error {
	c.cancel()
	select {
	case <-c.done:
		return c.failed
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *sourceChannel) run() {
	defer close(c.done)
	defer c.cancel()
	err := c.recovery.run(c.loop)
	close(c.served)
	if err != nil && c.ctx.Err() == nil {
		h := wire.Header{Kind: wire.KindFailed, Channel: c.id}
		if IsDefinitive(err) {
			h.Flags = wire.FlagDefinitive
		}
		reason := err.Error()
		_ = c.conn.Write(h, []byte(reason[:min(len(reason), maxFailureBytes)]))
	}
	<-c.ctx.Done()
	c.failed = c.close()
	c.batch.release()
	_ = c.conn.Write(wire.Header{Kind: wire.KindClosed, Channel: c.id})
}

// loop serves requests first, then redeliveries, and reads only when neither waits.
func (c *sourceChannel) loop() error {
	for c.ctx.Err() == nil {
		c.mu.Lock()
		r := c.mu.requests
		c.mu.requests, c.mu.urgent = requests{}, false
		c.mu.Unlock()
		if err := c.settle(r); err != nil {
			return err
		}
		// A pause applies even if it arrives with the last frame: a paused source keeps its buffer for
		// its successor.
		if err := c.setIntake(r.intake); err != nil || r.last {
			return err
		}
		if err := c.serve(r); err != nil {
			return err
		}
		if err := c.redeliver(); err != nil {
			return err
		}
		if ctx, cancel := c.beginRead(); ctx != nil {
			if err := c.read(ctx, cancel); err != nil {
				return err
			}
			continue
		}
		select {
		case <-c.wake:
		case <-c.ctx.Done():
		}
	}
	return nil
}

// settle reports the outcomes of rows. The host sends a failure before the acknowledgement that
// covers it, and both were taken together, so serving the failures first keeps that order.
func (c *sourceChannel) settle(r requests) error {
	if r.malformed != nil || r.ack == nil && len(r.failures) == 0 {
		return r.malformed
	}
	return c.call(c.ctx, func(ctx context.Context) error {
		if failer, ok := c.source.(Failer); ok {
			for _, f := range r.failures {
				if err := failer.Fail(ctx, f.GetPosition(), Failure{f.GetInvalid(), f.GetReason()}); err != nil {
					return err
				}
			}
		}
		if r.ack == nil {
			return nil
		}
		return c.acknowledge(ctx, r.ack)
	})
}

// setIntake notifies a Pauser when a pause begins or ends.
func (c *sourceChannel) setIntake(intake pluginv1.Control_Intake) error {
	if intake == pluginv1.Control_UNCHANGED {
		return nil
	}
	was, paused := c.intake == pluginv1.Control_PAUSE, intake == pluginv1.Control_PAUSE
	c.intake = intake
	if p, ok := c.source.(Pauser); ok && paused != was {
		return c.call(c.ctx, func(ctx context.Context) error { return p.Pause(ctx, paused) })
	}
	return nil
}

// serve passes on an assignment, and polls and reports as requested.
func (c *sourceChannel) serve(r requests) error {
	if s, ok := c.source.(Sharer); ok && r.assignment != nil {
		a := Assignment{r.assignment.GetMine(), r.assignment.GetAgain()}
		if err := c.call(c.ctx, func(context.Context) error { return s.Assigned(a) }); err != nil {
			return err
		}
	}
	c.due = cmp.Or(r.poll, c.due)
	// What was buffered during a pause is read before the next poll.
	if p, ok := c.source.(Poller); ok && c.due != nil && (!c.fetched || c.intake == pluginv1.Control_PAUSE) {
		due := time.Unix(0, *c.due).UTC()
		c.due = nil
		err := c.call(c.polls, func(ctx context.Context) error { return p.Poll(ctx, due) })
		if c.polls.Err() != nil {
			return nil
		}
		c.polling, c.fetched, c.batch.status.pollError = true, c.fetched || err == nil, ""
		c.reopen = IsReopen(err)
		if err != nil {
			c.batch.status.pollError = err.Error()
		}
	}
	reporter, reports := c.source.(Reporter)
	if reports = reports && r.report; !reports && !c.polling {
		return nil
	}
	c.batch.reset()
	if reports {
		if err := c.call(c.ctx, func(context.Context) error { return reporter.Report(c.batch) }); err != nil {
			return err
		}
		if c.batch.Rows() > 0 {
			return errors.New("the source added a row in Report")
		}
	}
	return c.send(0)
}

// redeliver sends rejected rows in batches of their own, as credit allows.
func (c *sourceChannel) redeliver() error {
	again := false
	for position, ok := c.nextReject(); ok; position, ok = c.nextReject() {
		if c.batch.bounds.owns(position) {
			return errors.New("the first or last row of a snapshot has failed, so the source is opened again")
		}
		b, layout := c.batch, c.batch.layouts.current
		b.layouts.current = nil
		b.reset()
		b.rowLimit = 1
		err := c.call(c.ctx, func(ctx context.Context) error { return c.source.Reject(ctx, position, b) })
		b.layouts.current = layout
		switch {
		case errors.Is(err, ErrWithdrawn) && b.status.extended:
			b.reset()
			b.note().Withdrawn = append(b.note().Withdrawn, position)
		case err != nil:
			return err
		case b.Rows() != 1:
			return errors.New("the source has nothing at the rejected position")
		}
		if err := c.send(wire.FlagAgain); err != nil {
			return err
		}
		again = true
	}
	if again && c.finished { // a finite source is finished once more
		return c.sendFinished()
	}
	return nil
}

func (c *sourceChannel) nextReject() (position []byte, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.mu.rejects) == 0 || !c.mu.credit.ReadyAgain() {
		return nil, false
	}
	position, c.mu.rejects = c.mu.rejects[0], c.mu.rejects[1:]
	return position, true
}

// beginRead prepares the batch and returns a context that the next request ends, or nil if the source
// is not to be read now. Whatever changes that answer also signals c.wake.
func (c *sourceChannel) beginRead() (context.Context, context.CancelFunc) {
	if c.finished || c.terms.Polled && !c.fetched || c.intake != pluginv1.Control_READ {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	credit := c.mu.credit
	credit.Rows -= c.batch.bounds.reserved()
	if c.mu.urgent || len(c.mu.rejects) > 0 || !credit.Ready() || c.ctx.Err() != nil {
		return nil, nil
	}
	c.batch.reset()
	c.batch.rowLimit = int(min(int64(c.batch.targetRows), credit.Rows))
	ctx, cancel := context.WithCancel(c.ctx)
	c.mu.interrupt = cancel
	return ctx, cancel
}

func (c *sourceChannel) read(ctx context.Context, cancel context.CancelFunc) error {
	var err error
	if c.idle.wait(ctx) {
		c.batch.bounds.reading = true
		err = c.call(ctx, func(ctx context.Context) error { return c.source.Read(ctx, c.batch) })
		c.batch.bounds.finishRead(c.batch, err)
	}
	interrupted, ended := ctx.Err() != nil, errors.Is(err, io.EOF)
	cancel()
	if c.terms.Blocking || ended || c.batch.Rows() > 0 || len(c.batch.notices) > 0 {
		c.idle = idleBackoff{}
	} else if !interrupted {
		c.idle.emptyReads++
	}
	c.mu.Lock()
	c.mu.interrupt = nil
	c.mu.Unlock()
	if ended {
		c.fetched, c.finished = false, !c.terms.Polled
	}
	if err := c.send(0); err != nil {
		return err
	}
	switch {
	case c.finished:
		return c.sendFinished()
	case ended || interrupted:
		return nil
	}
	return err
}

func (c *sourceChannel) sendFinished() error {
	return c.conn.Write(wire.Header{Kind: wire.KindFinished, Channel: c.id, Arg: c.batch.skipped})
}

// send sends the notices that precede the batch, its rows if it has any, and the status after them.
// flags is 0 or FlagAgain.
func (c *sourceChannel) send(flags uint8) error {
	b := c.batch
	var before, after pluginv1.Notice
	if b.status.extended {
		b.describeStatus(&after)
		if b.Rows() > 0 {
			b.describeRows(&before)
		}
		b.marks.describe(&before, &after)
	}
	if c.polling && (!c.fetched || c.intake == pluginv1.Control_PAUSE) {
		c.polling, after.Polled = false, true
		after.Reopen = c.reopen && !c.fetched
	}
	notices := append(b.notices, &before)
	b.notices = nil
	if err := c.sendNotices(notices...); err != nil {
		return err
	}
	if b.Rows() > 0 {
		if err := c.sendRows(flags); err != nil {
			return err
		}
	}
	return c.sendNotices(&after)
}

func (c *sourceChannel) sendRows(flags uint8) error {
	index := wire.SchemaGood
	if c.batch.bad {
		index = wire.SchemaErrors
	}
	if !c.sent[index] {
		c.sent[index] = true
		m, err := sourceSchemaMessage(c.terms.Metadata, c.omitted, c.batch.bad)
		if err != nil {
			return err
		}
		if err := c.conn.Write(wire.Header{Kind: wire.KindSchema, Channel: c.id, Count: uint32(index)}, m); err != nil {
			return err
		}
	}
	parts, size, err := c.batch.encode(&c.enc)
	if err != nil {
		return err
	}
	rows := int64(c.batch.Rows())
	counted := rows
	if flags == wire.FlagAgain {
		counted = 0
	}
	c.mu.Lock()
	c.mu.credit.Take(int64(size), counted)
	c.mu.Unlock()
	h := wire.Header{Kind: wire.KindBatch, Flags: flags, Channel: c.id, Count: uint32(index), Arg: uint64(rows)}
	return c.batch.write(c.conn, h, parts, size)
}
