// SPDX-License-Identifier: Apache-2.0

package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/codec/rowjson"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/test/kit/require"
)

var idField = []types.Field{{Name: "id", Type: types.Of(types.I64)}}

// rowsNode lets a test play the node's side of row streams, frame by frame.
type rowsNode struct {
	t       *testing.T
	client  *Client
	streams chan nodeStream
}

type nodeStream struct {
	t *testing.T
	*quic.Stream
	conn *quic.Conn
}

// newRowsNode also checks at the end of the test that all received rows were released.
func newRowsNode(t *testing.T) *rowsNode {
	n := &rowsNode{t: t, streams: make(chan nodeStream, 2*wire.MaxRowStreams)}
	allocator := memory.NewCheckedAllocator(memory.NewGoAllocator())
	t.Cleanup(func() { allocator.AssertSize(t, 0) })
	n.client = fakeWith(t, 4, func(s *fakeSession) {
		for {
			stream, err := s.conn.AcceptStream(context.Background())
			if err != nil {
				return
			}
			n.streams <- nodeStream{t, stream, s.conn}
		}
	}).dial(t, func(c *Config) {
		c.flushWait, c.RequestTimeout = time.Minute, time.Minute
		c.Allocator, c.Credit, c.CancelWait, c.IdleTimeout = allocator, 4096, time.Millisecond, time.Minute
	})
	return n
}

// awaitOpen reads the next open. The client's attempt lasts until the test responds.
func (n *rowsNode) awaitOpen() nodeStream {
	s := <-n.streams
	_ = s.SetDeadline(time.Now().Add(time.Minute))
	s.read()
	return s
}

// accept responds to the next open.
func (n *rowsNode) accept(reply wire.RowsServerBody) nodeStream {
	s := n.awaitOpen()
	s.send(reply)
	return s
}

func opening[T any](n *rowsNode, open func(context.Context, string, string) (T, error), reply wire.RowsOpened) (T, nodeStream) {
	accepted := make(chan nodeStream)
	go func() { accepted <- n.accept(reply) }()
	opened, err := open(n.t.Context(), "", "x")
	require.NoError(n.t, err)
	return opened, <-accepted
}

func (s nodeStream) read() wire.RowsClientBody {
	frame, err := wire.ReadFrame(s, wire.RowsFrameLimit)
	if err != nil {
		s.t.Error(err)
		return nil
	}
	body, err := wire.DecodeRowsClient(frame)
	if b, ok := body.(wire.RowsBatch); ok {
		_, err = io.CopyN(io.Discard, s, int64(b.MessageBytes))
	}
	if err != nil {
		s.t.Error(err)
	}
	return body
}

// answer returns the next frame that is not a grant.
func (s nodeStream) answer() wire.RowsClientBody {
	for {
		body := s.read()
		if _, grant := body.(wire.RowsGrant); !grant {
			return body
		}
	}
}

// send writes a frame. A RowsData or RowsDelivery gets the IDs as its rows. It returns their cost.
func (s nodeStream) send(body wire.RowsServerBody, ids ...int64) (cost int64) {
	var message []byte
	if len(ids) > 0 {
		parts, _, _ := new(arrowipc.Encoder).Encode(idRecord(ids...))
		message = bytes.Join(parts, nil)
	}
	switch b := body.(type) {
	case wire.RowsData:
		b.MessageBytes = uint32(len(message))
		body, cost = b, wire.RowsCost(b.MessageBytes, b.Groups)
	case wire.RowsDelivery:
		b.MessageBytes, b.Epoch, b.Relay = uint32(len(message)), "e", "r"
		body = b
	}
	frame, err := wire.EncodeRowsServer(body)
	if err != nil {
		s.t.Error(err)
	}
	_, _ = s.Write(append(wire.AppendFrame(nil, frame), message...))
	return cost
}

func idRecord(ids ...int64) arrow.RecordBatch {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	b.AppendValues(ids, nil)
	return newRecord(wire.RowsSchema(wire.RowsProducer, idField), []arrow.Array{b.NewArray()})
}

func showRows(rows Rows, err error) string {
	if err != nil {
		return Code(err)
	}
	defer rows.Release()
	return fmt.Sprintf("%d %s %v", rows.Lost, rows.Key, rows.Record.Column(0))
}

func wantEqual[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

func wantFailure(t *testing.T, err, kind error, code string) {
	t.Helper()
	if !errors.Is(err, kind) || Code(err) != code {
		t.Fatalf("got %v [%s], want %v [%s]", err, Code(err), kind, code)
	}
}

func endedContext() context.Context {
	ctx, stop := context.WithCancel(context.Background())
	stop()
	return ctx
}

func TestSubscriptionSplitsBundlesAndReopens(t *testing.T) {
	n, ctx := newRowsNode(t), t.Context()
	opened := wire.RowsOpened{Fields: idField, Relay: "r"}
	u, s := opening(n, n.client.Subscribe, opened)
	ready := make(chan bool, 16)
	u.Notify(func(r bool) { ready <- r })
	wantEqual(t, <-ready, false)
	cost := s.send(wire.RowsData{Lost: 4, Groups: wire.Groups(nil).Append(1, "a").Append(2, "b").Append(1, "c")}, 1, 2, 3, 4)
	wantEqual(t, <-ready, true)
	wantEqual(t, showRows(u.Next(endedContext())), "4 a [1]")
	bundle, err := u.NextBundle(ctx)
	var branches string
	for b := range bundle.Branches() {
		branches += fmt.Sprintf("%s:%d-%d ", b.Key, b.From, b.To)
	}
	wantEqual(t, branches+showRows(bundle.Rows, err), "b:0-2 c:2-3 0  [2 3 4]")
	wantEqual(t, <-ready, false)
	wantEqual[any](t, s.read(), wire.RowsGrant{Bytes: uint32(cost)})
	u.Notify(nil)

	_ = s.conn.CloseWithError(0, "")
	s = n.accept(opened)
	wantEqual(t, showRows(u.Next(ctx)), "-1  []")
	s.send(wire.RowsData{}, 5)
	s.send(wire.RowsEnded{Code: "session.lost", Retry: true})
	n.accept(wire.RowsOpened{Fields: []types.Field{{Name: "id", Type: types.Of(types.I64), Sensitive: true}}})
	for _, want := range []string{"0  [5]", "relay.changed", "relay.changed"} {
		wantEqual(t, showRows(u.Next(ctx)), want)
	}
}

func TestSubscriptionEnds(t *testing.T) {
	for code, end := range map[string]func(*rowsNode, nodeStream){
		"relay.removed": func(n *rowsNode, s nodeStream) {
			s.CancelWrite(0)
			n.accept(wire.RowsEnded{Code: "object.unknown"})
		},
		"relay.changed": func(n *rowsNode, s nodeStream) { // the predicate no longer compiles
			s.CancelWrite(0)
			n.accept(wire.RowsEnded{Code: "expr.field"})
		},
		"user.denied": func(n *rowsNode, s nodeStream) {
			s.CancelWrite(0)
			n.accept(wire.RowsEnded{Code: "control.unavailable"})
			n.accept(wire.RowsEnded{Code: "user.denied"})
		},
		"session.violated": func(_ *rowsNode, s nodeStream) {
			s.send(wire.RowsData{Groups: wire.Groups(nil).Append(2, "a")}, 1)
		},
		"session.closed": func(n *rowsNode, s nodeStream) {
			s.send(wire.RowsData{}, 1) // unread rows must not leak
			_ = n.client.Close()
		},
	} {
		n := newRowsNode(t)
		u, s := opening(n, n.client.Subscribe, wire.RowsOpened{Fields: idField})
		end(n, s)
		wantEqual(t, showRows(u.Next(t.Context())), code)
	}
}

func TestNodeThatExceedsItsCredit(t *testing.T) {
	n := newRowsNode(t)
	u, s := opening(n, n.client.Subscribe, wire.RowsOpened{Fields: idField})
	for sent := int64(0); sent < wire.MaxRowsMessage+1<<20; {
		sent += s.send(wire.RowsData{}, make([]int64, MaxBatchRows)...)
	}
	s.send(wire.RowsEnded{Code: "relay.removed"})
	<-u.done
	_ = u.Close()
	wantEqual(t, showRows(u.Next(t.Context())), "session.violated")
}

func TestStreamLimitAndOldNode(t *testing.T) {
	n := newRowsNode(t)
	var last *Consumer
	for range wire.MaxRowStreams {
		last, _ = opening(n, n.client.Consume, wire.RowsOpened{Fields: idField})
	}
	_, err := n.client.Consume(t.Context(), "", "x")
	wantFailure(t, err, ErrRefused, "session.too_many_streams")
	_ = last.Close()
	opening(n, n.client.Consume, wire.RowsOpened{Fields: idField})

	_, err = fakeWith(t, 3, (*fakeSession).linger).dial(t, nil).Produce(t.Context(), "", "x")
	wantFailure(t, err, ErrRefused, "session.rows_unsupported")
}

func TestEveryBatchHasOneOutcome(t *testing.T) {
	n, ctx := newRowsNode(t), t.Context()
	opened := wire.RowsOpened{Fields: idField, Generation: 1, Window: 2, Credit: 1 << 20}
	p, s := opening(n, n.client.Produce, opened)
	send := func(want uint64) {
		t.Helper()
		if id, err := p.Send(endedContext(), idRecord(1)); id != want || (err == nil) != (want != 0) {
			t.Fatalf("got batch %d and %v, want batch %d", id, err, want)
		}
	}
	next := func(want string) {
		t.Helper()
		o, err := p.Next(ctx)
		wantEqual(t, fmt.Sprint(o.ID, " ", o.Kind, " ", Code(o.Err), Code(err)), want)
	}
	ready := make(chan bool, 32)
	p.Notify(func(r bool) { ready <- r })
	<-ready
	send(1)
	send(2)
	s.read()
	s.read()
	s.send(wire.RowsOutcome{ID: 2, Result: wire.RowsDone})
	<-ready
	send(0) // an outcome that was not taken still occupies the window
	if _, err := p.SendJSON(endedContext(), []byte("not even parsed")); err != context.Canceled {
		t.Fatalf("a send without room returned %v", err)
	}
	next("2 done ")
	_ = s.conn.CloseWithError(0, "")
	next("1 unknown session.lost")

	// A batch sent during an outage waits for one attempt to reopen.
	s = n.awaitOpen()
	send(3)
	s.send(wire.RowsEnded{Code: "session.lost", Retry: true})
	next("3 refused session.lost")
	send(4)
	s = n.accept(opened)
	wantEqual(t, s.read().(wire.RowsBatch).ID, 4)
	send(5)
	s.read()
	s.send(wire.RowsOutcome{ID: 4, Result: wire.RowsFailed, Code: "domain.stopped"})
	s.send(wire.RowsEnded{Code: "domain.stopped"})
	next("4 failed domain.stopped")
	next("5 refused domain.stopped")
	next("0 invalid domain.stopped")
	send(0)
}

// queueDuringOutage returns a producer with three queued batches on a link that has credit for one.
// The node has read the first.
func queueDuringOutage(t *testing.T) (*Producer, nodeStream) {
	n := newRowsNode(t)
	p, s := opening(n, n.client.Produce, wire.RowsOpened{Fields: idField, Window: 8, Credit: 1 << 20})
	s.CancelWrite(0)
	s = n.awaitOpen()
	for range 3 {
		_, err := p.Send(t.Context(), idRecord(1))
		wantEqual(t, err, nil)
	}
	s.send(wire.RowsOpened{Fields: idField, Window: 8, Credit: 1})
	wantEqual(t, s.read().(wire.RowsBatch).ID, 1)
	return p, s
}

func wantOutcomes(t *testing.T, p *Producer, kinds ...BatchKind) {
	t.Helper()
	for i, kind := range kinds {
		o, err := p.Next(t.Context())
		wantEqual(t, fmt.Sprint(o.ID, o.Kind, err), fmt.Sprint(i+1, kind, nil))
	}
}

func TestProducerKeepsToTheCreditOfANewLink(t *testing.T) {
	p, s := queueDuringOutage(t)
	_, err := p.Send(endedContext(), idRecord(1))
	s.send(wire.RowsEnded{Code: "user.denied"})
	wantEqual(t, err, context.Canceled)
	wantOutcomes(t, p, BatchUnknown, BatchRefused, BatchRefused)
}

func TestCloseWritesQueuedBatches(t *testing.T) {
	p, s := queueDuringOutage(t)
	closed := make(chan error)
	go func() { closed <- p.Close() }()
	expired, stop := context.WithTimeout(t.Context(), 20*p.client.config.CancelWait)
	defer stop()
	<-expired.Done() // CancelWait alone would have ended the producer by now
	s.send(wire.RowsOutcome{ID: 1, Result: wire.RowsDone})
	wantEqual(t, s.read().(wire.RowsBatch).ID, 2)
	s.send(wire.RowsOutcome{ID: 2, Result: wire.RowsDone})
	wantEqual(t, <-closed, nil)
	wantOutcomes(t, p, BatchDone, BatchDone, BatchUnknown)
}

func TestProducerDoesNotCrossGenerations(t *testing.T) {
	n := newRowsNode(t)
	opened := wire.RowsOpened{Fields: idField, Generation: 1, Window: 2, Credit: 1}
	p, s := opening(n, n.client.Produce, opened)
	s.CancelWrite(0)
	opened.Generation++
	n.accept(opened)
	_, err := p.Next(t.Context())
	wantFailure(t, err, ErrEnded, "domain.stopped")
}

func TestInvalidBatches(t *testing.T) {
	n, ctx := newRowsNode(t), t.Context()
	fields := []types.Field{{Name: "id", Type: types.Of(types.String)}}
	p, _ := opening(n, n.client.Produce, wire.RowsOpened{Fields: fields, Window: 1, Credit: 1})
	texts := func(name string, offsets ...int32) arrow.RecordBatch {
		data := array.NewData(arrow.BinaryTypes.String, len(offsets)-1, []*memory.Buffer{nil,
			memory.NewBufferBytes(arrowipc.AsBytes(offsets)), memory.NewBufferBytes([]byte("ab\xff"))}, nil, 0, 0)
		schema := arrow.NewSchema([]arrow.Field{{Name: name, Type: data.DataType()}}, nil)
		return newRecord(schema, []arrow.Array{array.MakeFromData(data)})
	}
	for want, record := range map[string]arrow.RecordBatch{
		`named "di"`: texts("di", 0, 1), "not UTF-8": texts("id", 0, 3), "falling": texts("id", 0, 2, 1),
		"outside its buffers": texts("id", 2, 0, 1),
		"0 rows":              idRecord(), "65537 rows": idRecord(make([]int64, MaxBatchRows+1)...), "Arrow type int64": idRecord(1),
	} {
		if _, err := p.Send(ctx, record); !errors.Is(err, ErrSchema) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for want, lines := range map[string]string{
		"line 4: ":      "\n{\"id\":\"a\"}\r\n \n{\"id\":\n\"b\"}",
		"line 1: ":      `{"id":null}`,
		"65537 rows":    strings.Repeat("{}\n", MaxBatchRows+1),
		"the row takes": `{"id":"` + strings.Repeat("x", 4<<20) + `"}`,
	} {
		if _, err := p.SendJSON(ctx, []byte(lines)); !errors.Is(err, ErrSchema) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestDeliveryResponses(t *testing.T) {
	n, ctx := newRowsNode(t), t.Context()
	k, s := opening(n, n.client.Consume, wire.RowsOpened{Fields: idField})
	groups := wire.Groups(nil).Append(1, "a").Append(1, "b").Append(1, "c").Append(1, "d")
	s.send(wire.RowsDelivery{First: 1, Attempt: 1, LeftNS: -1}, 9) // expired before it is read
	s.send(wire.RowsDelivery{First: 7, Attempt: 2, LeftNS: int64(time.Hour), Groups: groups}, 1, 2, 3, 4)
	var d [4]*Delivery
	for i := range d {
		var err error
		if d[i], err = k.Next(ctx); err != nil {
			t.Fatal(err)
		}
		wantEqual(t, d[i].ID+" "+showRows(d[i].Rows, nil), fmt.Sprintf("e-%d 0 %c [%d]", 7+i, 'a'+i, 1+i))
	}
	wantFailure(t, d[0].Ack(endedContext()), ErrUncertain, "delivery.unconfirmed")
	wantEqual[any](t, s.answer(), wire.RowsAnswer{Verb: wire.VerbAck, First: 7, Count: 1, Attempt: 2})
	s.send(wire.RowsAnswered{First: 7, Count: 1, Attempt: 2})
	wantEqual(t, d[0].Ack(ctx), nil)
	wantFailure(t, d[0].Nack(ctx), ErrStale, "delivery.stale")

	wantEqual(t, d[1].RejectAsync("no"), nil)
	wantEqual[any](t, s.answer(), wire.RowsAnswer{Verb: wire.VerbReject, First: 8, Count: 1, Attempt: 2, Reason: "no"})
	s.send(wire.RowsAnswered{First: 8, Count: 1, Attempt: 2, Stale: true})
	wantFailure(t, d[1].Reject(ctx, "no"), ErrStale, "delivery.stale")

	wantEqual(t, d[2].AckAsync(), nil)
	_ = s.conn.CloseWithError(0, "")
	wantFailure(t, d[2].Ack(ctx), ErrUncertain, "session.lost")
	wantFailure(t, d[3].Ack(ctx), ErrStale, "delivery.stale")
}

// Consecutive responses share a frame only if they are equal.
func TestCombinedResponsesKeepTheirMeaning(t *testing.T) {
	const count = 300
	n := newRowsNode(t)
	k, s := opening(n, n.client.Consume, wire.RowsOpened{Fields: idField})
	var groups wire.Groups
	for range count {
		groups = groups.Append(1, "k")
	}
	s.send(wire.RowsDelivery{First: 1, Attempt: 1, LeftNS: int64(time.Hour), Groups: groups}, make([]int64, count)...)
	responses := []wire.RowsAnswer{{Verb: wire.VerbAck}, {Verb: wire.VerbAck}, {Verb: wire.VerbNack},
		{Verb: wire.VerbReject, Reason: "a"}, {Verb: wire.VerbReject, Reason: "b"}}
	for i := range count {
		d, err := k.Next(t.Context())
		wantEqual(t, err, nil)
		d.Release()
		wantEqual(t, d.respond(responses[i%5].Verb, responses[i%5].Reason), nil)
	}
	for i := uint64(0); i < count; {
		got := s.answer().(wire.RowsAnswer)
		wantEqual(t, got.First, i+1)
		for end := i + uint64(got.Count); i < end; i++ {
			wantEqual(t, wire.RowsAnswer{Verb: got.Verb, Reason: got.Reason}, responses[i%5])
		}
	}
}

func TestJSONRoundTrip(t *testing.T) {
	fields := []types.Field{{Name: "t", Type: types.VecOf(types.Of(types.Datetime))},
		{Name: "x", Type: types.Of(types.F64), Optional: true}, {Name: "s", Type: types.Of(types.String), Optional: true}}
	reader, failed := newJSONReader(fields)
	if failed != nil {
		t.Fatal(failed)
	}
	for _, line := range []string{
		`{"t":[]}`, `{"t":[],"x":1e+21,"s":"\u0001\n\\é"}`, `{"t":[],"x":-0}`,
		`{"t":["1970-01-01T00:00:00+00:00","1969-12-31T23:59:59.500+00:00","2026-01-02T03:04:10.000010+00:00"],"x":0.1}`,
	} {
		record, failed := reader.read(wire.RowsSchema(wire.RowsProducer, fields), []byte(line))
		if failed != nil {
			t.Fatal(failed)
		}
		wantEqual(t, string(rowjson.NewWriter(fields, false).AppendRow(nil, record, 0)), line)
	}
}
