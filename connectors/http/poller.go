// SPDX-License-Identifier: Apache-2.0

package httpconn

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor/httpcheck"
	"github.com/nervix-go/nervix/plugins/httpbody"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/textstream"
)

// poller requests the endpoint whenever the host says so. A response has no position, so it is
// delivered at most once.
type poller struct {
	client
	request sdk.SourceRequest
	parked  *parkedBuffers
	paused  bool
	warned  bool // of an overflow, since the last call of Pause
	buffer  *buffer
	cursor  cursor // of the oldest response; nil until it is read
	number  uint64 // of that response

	newCursor func(m httpbody.Message, number uint64, r *sdk.SourceRequest) (cursor, error)
}

// cursor adds the rows of one response to batches, as httpbody.Cursor does.
type cursor interface {
	Fill(b *sdk.Batch) (room bool)
	Skip(rows uint32)
	Rows() uint32
	Done() bool
}

func newBodyCursor(m httpbody.Message, number uint64, r *sdk.SourceRequest) (cursor, error) {
	c, err := httpbody.NewCursor(m, number, r)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// buffer holds the responses that have not been delivered completely, oldest first.
type buffer struct {
	responses []httpbody.Message
	bytes     int64
	// delivered is the number of rows of the oldest response that the host has received.
	delivered uint32
	// buffered and dropped count the responses that a pause has kept and lost since the last report.
	buffered, dropped int
	// backlogged is set from the first response that a pause keeps until the buffer is empty.
	backlogged bool
	// warning, until it is reported, says why a response may lack rows.
	warning string
}

func (b *buffer) report(batch *sdk.Batch) {
	batch.Buffered(b.buffered)
	batch.Dropped(b.dropped)
	if b.warning != "" {
		batch.UnreadHarmless("the query's result", b.warning)
		b.warning = ""
	}
	if b.backlogged = (b.backlogged || b.buffered > 0) && len(b.responses) > 0; b.backlogged {
		batch.Backlog(len(b.responses), b.bytes)
	} else {
		batch.Backlog(0, 0)
	}
	b.buffered, b.dropped = 0, 0
}

// size is what a response counts toward the buffer's limit. It is never zero, so that the number of
// buffered responses is bounded too.
func size(m httpbody.Message) int64 { return int64(max(1, len(m.Body))) }

func (b *buffer) pop() {
	b.bytes -= size(b.responses[0])
	b.responses[0] = httpbody.Message{}
	b.responses, b.delivered = b.responses[1:], 0
}

// Open validates the configuration. It does not connect, so a server that is down does not fail START.
func (p *poller) Open(_ context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	if err := httpcheck.Method(r.Client["method"], false); err != nil {
		return sdk.SourceOpened{}, sdk.Definitive(fmt.Errorf("method: %w", err))
	}
	if err := p.open(r.Client, r.Environment.Lease); err != nil {
		return sdk.SourceOpened{}, err
	}
	if user := p.endpoint.User; user != nil && p.authorization == "" {
		password, _ := user.Password()
		p.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password))
	}
	// url.Parse keeps a query as it was written, but a space would end the request target.
	p.endpoint.RawQuery = strings.ReplaceAll(p.endpoint.RawQuery, " ", url.PathEscape(" "))
	p.request, p.buffer = r, p.parked.take(r.ID, r.Framing)
	return sdk.SourceOpened{StoresPositions: true}, nil
}

// Poll implements sdk.Poller. The body is read completely first, so a failed poll yields no row.
func (p *poller) Poll(ctx context.Context, _ time.Time) error {
	ctx, cancel := osclock.WithTimeout(ctx, p.timeout)
	defer cancel()
	request := &http.Request{Method: p.request.Client["method"], URL: p.endpoint, Header: p.header()}
	request.Header.Set("Accept-Encoding", "gzip")
	response, err := p.send(request.WithContext(ctx))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch status := response.StatusCode; {
	case status/100 != 2:
		return p.statusError(status)
	case status == http.StatusNoContent, status == http.StatusResetContent, request.Method == http.MethodHead:
		return nil
	}
	m := httpbody.Message{Header: response.Header}
	if m.Body, err = httpbody.ReadAll(response.Body); err != nil {
		return p.failure(ctx, err)
	}
	if m.Body, err = decode(m); err == nil {
		_, err = httpbody.NewCursor(m, 0, &p.request)
	}
	if err != nil {
		return fmt.Errorf("the response of %s cannot be read: %w", p.endpoint.Host, err)
	}
	p.keep(m)
	return nil
}

// decode returns the body of m without its Content-Encoding.
func decode(m httpbody.Message) ([]byte, error) {
	encoding := strings.Join(m.Header.Values("Content-Encoding"), ",")
	if encoding == "" {
		return m.Body, nil
	}
	r, err := textstream.NewContentReader(encoding, bytes.NewReader(m.Body))
	if err != nil {
		return nil, err
	}
	return httpbody.ReadAll(r)
}

// keep queues a response. While the ingestor is paused, the limit of its buffer applies.
func (p *poller) keep(m httpbody.Message) {
	b, quiesce := p.buffer, p.request.Quiesce
	overflows := func() bool { return p.paused && b.bytes+size(m) > quiesce.BufferBytes }
	for overflows() && quiesce.DropOldest && size(m) <= quiesce.BufferBytes {
		b.pop()
		p.cursor = nil
		b.dropped++
	}
	if overflows() {
		b.dropped++
	} else if b.responses, b.bytes = append(b.responses, m), b.bytes+size(m); p.paused {
		b.buffered++
	}
	if b.dropped > 0 && !p.warned {
		p.warned = true
		p.request.Environment.Log.Warn("the buffer of a paused ingestor is full; dropping responses",
			"ingestor", p.request.Name, "max_size", quiesce.BufferBytes)
	}
}

// Read implements sdk.Source. It returns io.EOF once all responses so far have been delivered.
func (p *poller) Read(_ context.Context, batch *sdk.Batch) (err error) {
	b := p.buffer
	defer b.report(batch)
	for room := true; len(b.responses) > 0; {
		if !room {
			return nil
		}
		if p.cursor == nil {
			p.number++
			if p.cursor, err = p.newCursor(b.responses[0], p.number, &p.request); err != nil {
				b.pop() // it was valid for the codec before an ALTER
				batch.Dropped(1)
				continue
			}
			p.cursor.Skip(b.delivered)
		}
		room = p.cursor.Fill(batch)
		if b.delivered = p.cursor.Rows(); p.cursor.Done() {
			b.pop()
			p.cursor = nil
		}
	}
	return io.EOF
}

// Pause implements sdk.Pauser.
func (p *poller) Pause(_ context.Context, paused bool) error {
	p.paused, p.warned = paused, false
	return nil
}

// Report implements sdk.Reporter.
func (p *poller) Report(batch *sdk.Batch) error {
	p.buffer.report(batch)
	return nil
}

// Reject implements sdk.Source. A poll cannot be repeated.
func (p *poller) Reject(context.Context, []byte, *sdk.Batch) error { return sdk.ErrWithdrawn }

// Close implements sdk.Source.
func (p *poller) Close() error {
	if p.paused && (len(p.buffer.responses) > 0 || p.buffer.dropped > 0) {
		p.parked.put(p.request.ID, p.request.Framing, p.buffer)
	}
	p.close()
	return nil
}

// parkTimeout is how long the buffer of a closed source waits for a successor.
const parkTimeout = 5 * time.Minute

// parkedBuffers carries buffers over an ALTER, which closes the paused source and opens another one.
type parkedBuffers struct{ byID sync.Map }

type parkedBuffer struct {
	*buffer
	framing string
	expiry  osclock.Timer
}

func (p *parkedBuffers) put(id, framing string, b *buffer) {
	parked := &parkedBuffer{buffer: b, framing: framing}
	parked.expiry = osclock.AfterFunc(parkTimeout, func() { p.byID.CompareAndDelete(id, parked) })
	p.byID.Store(id, parked)
}

// take returns the parked buffer of an ingestor, or an empty one.
func (p *parkedBuffers) take(id, framing string) *buffer {
	value, ok := p.byID.LoadAndDelete(id)
	if !ok {
		return &buffer{}
	}
	parked := value.(*parkedBuffer)
	if parked.expiry.Stop(); parked.framing != framing {
		parked.delivered = 0 // rows are counted differently now
	}
	return parked.buffer
}
