// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/nervix-go/nervix/client"
	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/session/transport"
	"github.com/nervix-go/nervix/host/wire"
	"github.com/nervix-go/nervix/test/kit/nodes"
)

// TestBadClients sends what the Go client would not.
func TestBadClients(t *testing.T) {
	each(t, map[string]func(*testing.T, *nodes.Node){
		"invalid batches": invalidBatches, "over credit": overCredit, "over bytes": overBytes,
		"wrong frames":  wrongFrames,
		"never answers": neverAnswers, "never reads": neverReads, "too many": tooManyStreams,
	})
}

// rawStream is a row stream without a client library.
type rawStream struct {
	*rowSession
	stream *quic.Stream
}

// dialRaw logs in and opens both lanes.
func (r *rowSession) dialRaw() *quic.Conn {
	credentials, roots := r.node.Credentials(), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(credentials.CA))
	conn, err := quic.DialAddr(r.ctx, r.node.Session, &tls.Config{RootCAs: roots, NextProtos: []string{transport.ALPN}},
		&quic.Config{KeepAlivePeriod: time.Second})
	r.check(err)
	r.t.Cleanup(func() { _ = conn.CloseWithError(0, "") })
	ordered, err := conn.OpenStreamSync(r.ctx)
	r.check(err)
	hello, err := wire.EncodeClient(wire.ClientFrame{Body: wire.Hello{
		ProtocolMin: wire.SessionProtocol, ProtocolMax: wire.SessionProtocol, Client: "test",
		User: credentials.User, Password: credentials.Password,
	}}, wire.DefaultFrameLimit)
	r.check(err)
	_, err = ordered.Write(wire.AppendFrame(nil, hello))
	r.check(err)
	_, err = wire.ReadFrame(ordered, wire.DefaultFrameLimit)
	r.check(err)
	_, err = conn.OpenStreamSync(r.ctx)
	r.check(err)
	return conn
}

// openRaw opens a stream and returns the node's response.
func (r *rowSession) openRaw(conn *quic.Conn, kind wire.RowsKind, text string) (rawStream, wire.RowsServerBody) {
	stream, err := conn.OpenStreamSync(r.ctx)
	r.check(err)
	deadline, _ := r.ctx.Deadline()
	r.check(stream.SetDeadline(deadline))
	s := rawStream{r, stream}
	s.write(wire.RowsOpen{Kind: kind, Domain: r.domain, Text: text, Credit: 8 << 20}, nil)
	return s, s.frame()
}

func (s rawStream) write(body wire.RowsClientBody, message []byte) {
	s.t.Helper()
	head, err := wire.EncodeRowsClient(body)
	s.check(err)
	_, _ = s.stream.Write(append(wire.AppendFrame(nil, head), message...)) // the node may have ended the stream
}

func (s rawStream) batch(id uint64, message []byte) {
	s.write(wire.RowsBatch{ID: id, MessageBytes: uint32(len(message))}, message)
}

func (s rawStream) frame() wire.RowsServerBody {
	s.t.Helper()
	head, err := wire.ReadFrame(s.stream, wire.RowsFrameLimit)
	s.check(err)
	body, err := wire.DecodeRowsServer(head)
	s.check(err)
	if d, ok := body.(wire.RowsDelivery); ok {
		_, err = io.CopyN(io.Discard, s.stream, int64(d.MessageBytes))
		s.check(err)
	}
	return body
}

func (s rawStream) ended(body wire.RowsServerBody, code, text string) {
	s.t.Helper()
	if e, ok := body.(wire.RowsEnded); !ok || e.Code != code || !strings.Contains(e.Text, text) || e.Retry {
		s.t.Fatalf("got %+v, want the end %q [%s]", body, text, code)
	}
}

// message returns an Arrow message of bare nodes and buffers.
func (r *rowSession) message(rows int, arrays []arrowipc.Node, buffers ...[]byte) []byte {
	parts, _, err := new(arrowipc.Encoder).EncodeRaw(rows, arrays, buffers)
	r.check(err)
	return bytes.Join(parts, nil)
}

// blank returns a valid message of rows with the id 0 and an empty key.
func (r *rowSession) blank(rows int) []byte {
	return r.message(rows, []arrowipc.Node{{Rows: rows}, {Rows: rows}}, nil, make([]byte, 8*rows), nil, make([]byte, 4*rows+4), nil)
}

func invalidBatches(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+toFile+"START;")
	s, _ := r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
	one, id := []arrowipc.Node{{Rows: 1}, {Rows: 1}}, make([]byte, 8)
	offsets := func(v ...int32) []byte { return arrowipc.AsBytes(v) }
	cases := []struct {
		message []byte
		want    string
	}{
		{r.blank(0), "has 0 rows"},
		{r.blank(65537), "has 65537 rows"},
		{r.message(1, one, nil, id, nil, offsets(0, 2), []byte{0xff, 0xfe}), "UTF-8"},
		{r.message(1, one, nil, id, nil, offsets(0, 900), []byte("a")), "offset"},
		{r.message(1, one, nil, id, nil, offsets(1, 0), []byte("a")), "offset"},
		{r.message(1, []arrowipc.Node{{Rows: 1, Nulls: 1}, {Rows: 1}}, []byte{0}, id, nil, offsets(0, 0), nil), "not nullable"},
		{r.message(1, one[:1], nil, id), "other columns"},      // a missing column
		{r.message(1, one, nil, id, nil, id), "other columns"}, // I64 instead of STRING
		{[]byte("not Arrow at all"), ""},
	}
	for i, c := range cases {
		s.batch(uint64(i+1), c.message)
		o, _ := s.frame().(wire.RowsOutcome)
		if o.ID != uint64(i+1) || o.Result != wire.RowsRefused || o.Code != "batch.invalid" || !strings.Contains(o.Text, c.want) {
			t.Errorf("case %d: got %+v, want %q", i, o, c.want)
		}
	}
	s.batch(100, r.blank(65536))
	r.equal("a valid batch", s.frame(), wire.RowsOutcome{ID: 100, Result: wire.RowsDone})
	r.shows("INGESTOR i", `"done":1,"refused":9,"failed":0`)
	r.shows("EMITTER f", `"published":65536`)
	// req: M-004 half: the outcomes and causes of a producer's batches
	series := `nervix_client_batches_total{cause="batch.invalid",domain="` + r.domain + `",kind="INGESTOR",name="i",node="n1",outcome="refused"} 9`
	if !strings.Contains(n.Get("/metrics"), series) {
		t.Errorf("the metrics lack %s", series)
	}
}

func overCredit(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+"CREATE INGESTOR i FROM CLIENT SCHEMA s MODE ACK PARALLEL MAX 2 TO r;\n"+
		"CREATE EMITTER e FROM r TO CLIENT SCHEMA s BATCH MAX MESSAGES 1 MAX SIZE 1MiB;\nSTART;")
	s, opened := r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
	r.equal("window", opened.(wire.RowsOpened).Window, 2)
	for id := range uint64(3) {
		s.batch(id+1, r.blank(1))
	}
	o := s.frame().(wire.RowsOutcome)
	r.equal("the excess", []any{o.ID, o.Result}, []any{3, wire.RowsRefused})
	s.ended(s.frame(), "session.violated", "exceeded its credit of 2 batches")
	c := r.consume() // the admitted batches continue
	r.check(r.take(c, 1, 0).Ack(r.ctx))
	r.check(r.take(c, 1, 0).Ack(r.ctx))
	r.shows("INGESTOR i", `"producers":0,"room":2`)
}

func overBytes(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+toClient+"START;")
	s, opened := r.openRaw(r.dialRaw(), wire.RowsProducer, "i")
	const size = 3 << 20
	message := r.message(1, []arrowipc.Node{{Rows: 1}, {Rows: 1}},
		nil, make([]byte, 8), nil, arrowipc.AsBytes([]int32{0, size}), make([]byte, size))
	allowed := uint64(opened.(wire.RowsOpened).Credit)/size + 1 // the last one may overdraw the credit
	for id := range allowed {
		s.batch(id+1, message)
	}
	s.batch(allowed+1, r.blank(1))
	o := s.frame().(wire.RowsOutcome)
	r.equal("the excess", []any{o.ID, o.Result}, []any{allowed + 1, wire.RowsRefused})
	s.ended(s.frame(), "session.violated", "exceeded its credit")
}

func wrongFrames(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+toClient+"START;")
	conn := r.dialRaw()
	s, _ := r.openRaw(conn, wire.RowsSubscription, "CREATE SUBSCRIPTION w TO r")
	s.write(wire.RowsGrant{Bytes: 1}, nil)
	s.ended(s.frame(), "session.violated", "more credit than it was sent")
	s, _ = r.openRaw(conn, wire.RowsConsumer, "e")
	s.batch(1, r.blank(1))
	s.ended(s.frame(), "session.violated", "does not belong to a consumer")
	s, _ = r.openRaw(conn, wire.RowsProducer, "i")
	_, _ = s.stream.Write([]byte{0xff, 0xff, 0xff, 0x7f})
	s.ended(s.frame(), "wire.too_large", "the limit is")
}

func neverAnswers(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+"CREATE EMITTER e FROM r TO CLIENT SCHEMA s ACK TIMEOUT 200ms;\nSTART;")
	s, _ := r.openRaw(r.dialRaw(), wire.RowsConsumer, "e")
	p := r.produce()
	id := r.send(p, lines(1, 2, "a"))
	first, second := s.frame().(wire.RowsDelivery), s.frame().(wire.RowsDelivery)
	r.equal("the second attempt", []any{second.First, second.Attempt}, []any{first.First, 2})

	s.write(wire.RowsAnswer{Verb: wire.VerbAck, First: first.First, Count: 3, Attempt: 1}, nil)
	body := s.frame()
	for _, ok := body.(wire.RowsDelivery); ok; _, ok = body.(wire.RowsDelivery) {
		body = s.frame()
	}
	r.equal("a late response", body, wire.RowsAnswered{First: first.First, Count: 3, Attempt: 1, Stale: true})
	r.shows("EMITTER e", `"acked":0`)

	for c := r.consume(); ; { // on a loaded machine its responses may be late too
		d, err := c.Next(r.ctx)
		if r.check(err); d.Ack(r.ctx) == nil {
			break
		}
	}
	_ = r.outcome(p, id, client.BatchDone)
}

func neverReads(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched+fromClient+"CREATE EMITTER f FROM r WHERE id < 0 TO FILE '$domain.ndjson' ENCODE JSON;\nSTART;")
	conn := r.dialRaw()
	r.openRaw(conn, wire.RowsSubscription, "CREATE SUBSCRIPTION w TO r DROPPING")
	p, wide := r.produce(), strings.Repeat("x", 1<<20)
	for id := range 12 {
		r.put(p, lines(id, id+1, wide))
	}
	r.Do("ALTER RELAY r SET CAPACITY 1")
	r.openRaw(conn, wire.RowsSubscription, "CREATE SUBSCRIPTION w TO r BLOCKING")
	for id := range 12 { // more than the tap and the relay hold, and less than the producer's credit beyond that
		r.send(p, lines(id, id+1, wide))
		if id < 5 {
			_ = r.outcome(p, uint64(13+id), client.BatchDone)
		}
	}
	r.check(conn.CloseWithError(0, "")) // releases the relay
	for id := 5; id < 12; id++ {
		o, err := p.Next(r.ctx)
		r.check(err)
		r.equal("outcome", o.Kind, client.BatchDone)
	}
}

func tooManyStreams(t *testing.T, n *nodes.Node) {
	r := newRowSession(t, n, unbranched)
	conn := r.dialRaw()
	open := func() (rawStream, wire.RowsServerBody) {
		return r.openRaw(conn, wire.RowsSubscription, "CREATE SUBSCRIPTION w TO r")
	}
	for range 4 * wire.MaxRowStreams { // closed streams return their places
		s, _ := open()
		r.check(s.stream.Close())
		_, _ = io.Copy(io.Discard, s.stream)
	}
	for range wire.MaxRowStreams {
		if _, body := open(); body.(wire.RowsOpened).Relay != "r" {
			t.Fatal(body)
		}
	}
	s, body := open()
	s.ended(body, "session.too_many_streams", "already has 32 subscriptions")
}
