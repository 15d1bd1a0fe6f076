// SPDX-License-Identifier: Apache-2.0

package client

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/wire"
)

// MaxBatchRows is the largest number of rows in a batch.
const MaxBatchRows = wire.MaxBatchRows

// BatchKind classifies the outcome of a batch.
type BatchKind uint8

// The outcomes of a batch.
const (
	// BatchDone means that every row derived from the batch is acknowledged.
	BatchDone = BatchKind(wire.RowsDone)
	// BatchRefused means that no row entered the graph. Sending it again cannot duplicate rows.
	BatchRefused = BatchKind(wire.RowsRefused)
	// BatchFailed means that the batch entered the graph and was not acknowledged. Some of its rows
	// may have been emitted.
	BatchFailed = BatchKind(wire.RowsFailed)
	// BatchUnknown means that the connection or the ingestor's node was lost before the outcome.
	BatchUnknown = BatchKind(wire.RowsUnknown)
)

// String returns "done", "refused", "failed" or "unknown", or "invalid" for any other value.
func (k BatchKind) String() string {
	if k < BatchDone || k > BatchUnknown {
		return "invalid"
	}
	return [...]string{"done", "refused", "failed", "unknown"}[k-BatchDone]
}

// BatchOutcome is the result of one batch.
type BatchOutcome struct {
	// ID is the number that Send returned.
	ID   uint64
	Kind BatchKind
	// Err is nil for BatchDone. Otherwise it is an *Error of kind ErrRefused, ErrFailed or ErrUncertain.
	Err error
}

// Producer feeds an ingestor that is declared FROM CLIENT. Every accepted batch gets exactly one
// outcome, and the client never sends a batch twice. A producer stays open across reconnects and
// ends when the domain is stopped. It is safe for concurrent use.
type Producer struct {
	stream
	encoding struct {
		sync.Mutex
		encoder arrowipc.Encoder
		checker *arrowipc.Reader
		json    *jsonReader
	}
	messages sync.Pool // of *[]byte

	// These are guarded by stream.mu. A batch moves from unsent to sent to outcomes.
	lastID   uint64
	unsent   []outgoing
	sent     map[uint64]int64 // the cost by ID
	outcomes []BatchOutcome
	cost     int64 // of unsent and sent
	sentCost int64
	writing  bool // the newest sent batch is still being written
}

type outgoing struct {
	id      uint64
	message *[]byte
}

func (o outgoing) cost() int64 { return wire.RowsCost(uint32(len(*o.message)), nil) }

// Produce opens a producer for an ingestor of a running domain. It treats ctx and domain as
// [Client.Subscribe] does, and returns the same errors.
func (c *Client) Produce(ctx context.Context, domain, ingestor string) (*Producer, error) {
	p := &Producer{sent: map[uint64]int64{}}
	if failed := p.open(ctx, c, p, wire.RowsProducer, domain, ingestor); failed != nil {
		return nil, failed
	}
	p.encoding.checker, _ = newReader(p.schema) // the link has a reader of the same schema
	return p, nil
}

// Generation returns the generation of the domain, which identifies the START that the producer
// belongs to.
func (p *Producer) Generation() uint64 { return p.opened.Generation }

// Send validates and copies a batch of 1 to MaxBatchRows rows, queues it and returns its ID. The
// columns must have the names and types of Schema, in order.
//
// Send waits while the producer's window is full. A batch stays in the window until Next has
// returned its outcome, so call Next concurrently or between sends. If there is room, Send succeeds
// even if ctx has ended. After an error nothing was sent. Errors: ErrSchema and those of Next.
func (p *Producer) Send(ctx context.Context, rows arrow.RecordBatch) (id uint64, err error) {
	if rows == nil {
		return 0, failure(ErrArgument, "the record is nil", nil)
	}
	if failed := cmp.Or(checkRowCount(int(rows.NumRows())), checkColumns(p.opened.Fields, rows)); failed != nil {
		return 0, failed
	}
	if err := p.wouldBlock(ctx); err != nil {
		return 0, err
	}
	message, failed := p.encodeRecord(rows)
	if failed != nil {
		return 0, failed
	}
	return p.enqueue(ctx, message)
}

// wouldBlock returns the error of a send that finds no room and may not wait. Event loops retry such
// sends, so the batch must not be encoded first.
func (p *Producer) wouldBlock(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return p.next(ctx, p.hasRoomLocked)
}

func (p *Producer) hasRoomLocked() bool {
	limits := &p.opened
	if p.link != nil {
		limits = &p.link.opened
	}
	return p.ended == nil && !p.closing && p.cost < int64(limits.Credit) &&
		len(p.unsent)+len(p.sent)+len(p.outcomes) < int(limits.Window)
}

// encodeRecord encodes and validates the caller's record.
func (p *Producer) encodeRecord(rows arrow.RecordBatch) (message *[]byte, failed *Error) {
	p.encoding.Lock()
	defer p.encoding.Unlock()
	// arrow-go does not validate an array that is built from buffers, and slicing a malformed one panics.
	defer func() {
		if v := recover(); v != nil {
			failed = failure(ErrSchema, fmt.Sprintf("a column has offsets or a length outside its buffers (%v)", v), nil)
		}
	}()
	if message, failed = p.encode(rows); failed != nil {
		return nil, failed
	}
	return message, validateMessage(p.encoding.checker, *message)
}

// SendJSON is like [Producer.Send] for JSON objects, one per line. Blank lines are skipped. An
// omitted field is null, and an unknown field is an error. DATETIME is RFC 3339 and BYTES is
// base64. If a line does not match the schema, nothing is sent and the error names the line.
func (p *Producer) SendJSON(ctx context.Context, lines []byte) (id uint64, err error) {
	if err := p.wouldBlock(ctx); err != nil {
		return 0, err
	}
	message, failed := p.encodeJSON(lines)
	if failed != nil {
		return 0, failed
	}
	return p.enqueue(ctx, message)
}

func (p *Producer) encodeJSON(lines []byte) (message *[]byte, failed *Error) {
	p.encoding.Lock()
	defer p.encoding.Unlock()
	if p.encoding.json == nil {
		if p.encoding.json, failed = newJSONReader(p.opened.Fields); failed != nil {
			return nil, failed
		}
	}
	rows, failed := p.encoding.json.read(p.schema, lines)
	if failed != nil {
		return nil, failed
	}
	defer rows.Release()
	return p.encode(rows)
}

func (p *Producer) encode(rows arrow.RecordBatch) (*[]byte, *Error) {
	parts, size, err := p.encoding.encoder.Encode(rows)
	if err != nil {
		return nil, failure(ErrSchema, "", err)
	}
	if size > wire.MaxRowsMessage {
		return nil, tooLarge(int(rows.NumRows()), size)
	}
	message, _ := p.messages.Get().(*[]byte)
	if message == nil {
		message = new([]byte)
	}
	*message = slices.Grow((*message)[:0], size)
	for _, part := range parts {
		*message = append(*message, part...)
	}
	return message, nil
}

// validateMessage runs the node's checks on a message, so that the caller learns of invalid rows at once.
func validateMessage(checker *arrowipc.Reader, message []byte) *Error {
	record, err := checker.Decode(memory.NewBufferBytes(message))
	if f, ok := err.(*fault.Error); ok {
		return failure(ErrSchema, f.Detail, nil)
	} else if err != nil {
		return failure(ErrSchema, "", err)
	}
	record.Release()
	return nil
}

func tooLarge(rows, size int) *Error {
	what := fmt.Sprintf("%d rows take", rows)
	if rows == 1 {
		what = "the row takes"
	}
	return failure(ErrSchema, fmt.Sprintf("%s %d bytes, and the limit is 4 MiB", what, size), nil).coded(fault.BatchTooLarge)
}

func (p *Producer) enqueue(ctx context.Context, message *[]byte) (id uint64, err error) {
	err = p.next(ctx, func() bool {
		if !p.hasRoomLocked() {
			return false
		}
		p.lastID++
		next := outgoing{p.lastID, message}
		id, p.unsent, p.cost = next.id, append(p.unsent, next), p.cost+next.cost()
		if p.link != nil {
			p.link.wakeWriter()
		}
		return true
	})
	if err != nil {
		p.messages.Put(message)
	}
	return id, err
}

// flush writes the unsent batches. A batch counts as sent before its first byte is written.
func (p *Producer) flush(l *link) error {
	for {
		p.mu.Lock()
		if p.writing = false; p.closing {
			p.changedLocked()
		}
		// Batches that were queued during an outage can exceed the limits of the new link.
		if len(p.unsent) == 0 || len(p.sent) >= int(l.opened.Window) || p.sentCost >= int64(l.opened.Credit) {
			p.mu.Unlock()
			return nil
		}
		next := p.unsent[0]
		p.unsent[0] = outgoing{}
		p.unsent, p.sent[next.id] = p.unsent[1:], next.cost()
		p.sentCost, p.writing = p.sentCost+next.cost(), true
		p.mu.Unlock()
		_, err := l.quic.Write(appendRowsFrame(nil, wire.RowsBatch{MessageBytes: uint32(len(*next.message)), ID: next.id}))
		if err == nil {
			_, err = l.quic.Write(*next.message)
		}
		if err != nil {
			return err
		}
		p.messages.Put(next.message)
	}
}

// Next returns the next outcome. Outcomes may arrive in any order. Next returns all of them before
// it reports that the producer has ended, even after Close. It waits and fails like
// [Subscription.Next].
func (p *Producer) Next(ctx context.Context) (outcome BatchOutcome, err error) {
	err = p.next(ctx, func() bool {
		if len(p.outcomes) == 0 {
			return false
		}
		outcome, p.outcomes = p.outcomes[0], p.outcomes[1:]
		p.changedLocked()
		return true
	})
	return outcome, err
}

func (p *Producer) receive(l *link, body wire.RowsServerBody, _ arrow.RecordBatch) *Error {
	frame, ok := body.(wire.RowsOutcome)
	cost, sent := p.sent[frame.ID]
	if !ok || !sent {
		return unexpectedFrame()
	}
	delete(p.sent, frame.ID)
	p.sentCost -= cost
	p.resolve(frame.ID, cost, BatchKind(frame.Result), fault.Code(frame.Code), frame.Text)
	if len(p.unsent) > 0 {
		l.wakeWriter()
	}
	return nil
}

func (p *Producer) resolve(id uint64, cost int64, kind BatchKind, code fault.Code, text string) {
	outcome := BatchOutcome{ID: id, Kind: kind}
	if kind != BatchDone {
		outcome.Err = failure([...]error{ErrRefused, ErrFailed, ErrUncertain}[kind-BatchRefused], text, nil).coded(code)
	}
	p.outcomes, p.cost = append(p.outcomes, outcome), p.cost-cost
}

// interrupted resolves every pending batch. Batches queued while the producer is disconnected wait
// for one attempt to reconnect, so that no outcome is delayed for the whole of an outage.
func (p *Producer) interrupted(_ *link, why *Error) {
	kind, code := BatchUnknown, fault.Code(why.Code())
	switch {
	case why.temporary:
		code = fault.SessionLost
	case code == fault.DomainStopped, code == fault.ObjectChanged, code == fault.ObjectRemoved:
		// The ingestor itself ended the stream, after the outcomes of all batches that it admitted.
		kind = BatchRefused
	}
	for _, id := range slices.Sorted(maps.Keys(p.sent)) {
		p.resolve(id, p.sent[id], kind, code, why.Detail)
	}
	clear(p.sent)
	for _, o := range p.unsent {
		p.resolve(o.id, o.cost(), BatchRefused, code, why.Detail)
	}
	p.unsent, p.sentCost, p.writing = nil, 0, false
}

func (p *Producer) resumed()             {}
func (p *Producer) pending() bool        { return len(p.outcomes) > 0 }
func (p *Producer) unwritten(*link) bool { return len(p.unsent) > 0 || p.writing }
func (p *Producer) inFlight(*link) bool  { return len(p.unsent)+len(p.sent) > 0 }
func (p *Producer) unread() int64        { return 0 }
func (p *Producer) discard()             {}
