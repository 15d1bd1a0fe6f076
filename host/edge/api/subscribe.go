// SPDX-License-Identifier: Apache-2.0

package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"reflect"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/arrowipc"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec/rowjson"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/lex"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/wire"
)

const (
	// subscriptionCredit is the number of bytes of rows that may wait for the client.
	subscriptionCredit = 1 << 20
	// MaxDroppingRate bounds the rows per second of a dropping subscription. Each row is a message,
	// so a forgotten tab on a busy relay would otherwise occupy a core.
	MaxDroppingRate = 10_000
	// reopenDelay is the pause before a subscription is opened again, for example during a failover.
	reopenDelay = 250 * time.Millisecond
)

type subscribeRequest struct {
	Domain, Relay, Where, Text string
	Sample                     *float64
	Dropping                   *bool
	Dates, Snapshot            bool
}

// statement returns the CREATE SUBSCRIPTION of the request.
func (r subscribeRequest) statement() (string, error) {
	switch {
	case r.Text != "" && r.Relay == "" && r.Where == "" && r.Sample == nil && r.Dropping == nil && !r.Snapshot:
		return r.Text, nil
	case r.Text != "" || r.Relay == "":
		return "", failf(fault.APIInvalid, "subscribe takes either text, or relay with where, sample, dropping and snapshot")
	case r.Snapshot && (r.Sample != nil || r.Dropping != nil && *r.Dropping):
		return "", failf(fault.APIInvalid, "snapshot skips no rows, so it excludes sample and dropping")
	case r.Sample != nil && (*r.Sample < 0 || *r.Sample > 1):
		return "", failf(fault.APIInvalid, "sample must be a rate from 0 to 1")
	}
	quoted := "`" + r.Relay + "`"
	if t := lex.Next(quoted, 0); t.Kind != lex.Backquoted || t.Span.Length != len(quoted) {
		return "", failf(fault.APIInvalid, "relay must be a name, without backquotes")
	}
	text := "CREATE SUBSCRIPTION api TO " + quoted
	if r.Snapshot {
		text += " WITH SNAPSHOT"
	} else if r.Dropping == nil || *r.Dropping {
		text += " DROPPING"
	}
	if r.Sample != nil {
		text += " BATCH SAMPLE RATE " + strconv.FormatFloat(max(*r.Sample, 0), 'f', 12, 64)
	}
	if strings.TrimSpace(r.Where) != "" {
		text += " WHERE " + r.Where
	}
	return text, nil
}

func isDropping(text string) bool {
	stmt, _ := parse.Statement(text)
	s, ok := stmt.(*ast.CreateSubscription)
	return ok && s.Dropping
}

// subscription is the client side of a row stream within the process. It converts rows to events.
type subscription struct {
	socket   *socket
	call     *call
	open     []byte // the first frame
	dropping bool
	dates    bool             // write a DATE without a time of day
	opened   *wire.RowsOpened // the first reply; nil until then
	warnings []fault.Warning  // as last sent
}

// subscribe replies and sends events until the subscription ends. It returns an error only if it
// has not replied.
func (k *socket) subscribe(c *call, r subscribeRequest) error {
	text, err := r.statement()
	if err != nil {
		return err
	} else if r.Domain == "" {
		return failf(fault.APIInvalid, "subscribe needs domain, or an earlier USE statement")
	}
	if err := k.server.reserveSyntax(c.ctx, k.user, ident.Domain(strings.ToLower(r.Domain)), text); err != nil {
		return err
	}
	s := &subscription{socket: k, call: c, dropping: isDropping(text), dates: r.Dates}
	s.open, err = wire.EncodeRowsClient(wire.RowsOpen{
		Kind: wire.RowsSubscription, Domain: r.Domain, Text: text, Credit: subscriptionCredit, NewestType: wire.StoredTypes,
		AcceptsWarnings: true,
	})
	if err != nil {
		return failf(fault.APIInvalid, "the domain or the statement is too long")
	}
	retry := osclock.FixedBackoff(reopenDelay)
	for firstOpen := osclock.After(ioTimeout); ; {
		end := s.stream()
		code := fault.Code(end.Code)
		again := end.Retry && (s.opened != nil || firstOpen.Left() > 0)
		if again && osclock.Wait(c.ctx, retry.Next()) == nil {
			continue
		}
		switch {
		case s.opened == nil && c.ctx.Err() != nil:
			return failf(fault.CLICancelled, "the request was cancelled")
		case s.opened == nil:
			// A position would refer to a generated statement, which the client has not seen.
			if at := strings.LastIndex(end.Text, " (line "); at >= 0 && r.Text == "" {
				end.Text = end.Text[:at]
			}
			f := newFailure(code, end.Text, end.Hint)
			if code == fault.SyntaxUnexpected || code == fault.LexInvalid {
				f.status = statuses[fault.APIInvalid]
			}
			return f
		case c.ctx.Err() == nil:
			k.release(c)
			k.event(c.id, map[string]any{"type": "ended", "code": code, "reason": end.Text})
		}
		return nil
	}
}

// pipeStream is the node's end of a subscription. The last frame marks the end, so CloseWrite does nothing.
type pipeStream struct{ net.Conn }

func (pipeStream) CloseWrite() error { return nil }

// stream opens the subscription once, forwards its rows, and returns why it ended.
func (s *subscription) stream() wire.RowsEnded {
	ours, theirs := net.Pipe()
	ctx, cancel := context.WithCancel(s.call.ctx)
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel() // Serve then closes the pipe
	work.Go(func() { s.socket.rows.Serve(ctx, pipeStream{theirs}) })
	// The node stops reading before it writes its last frames, so the reader must not write.
	var credit atomic.Int64
	granted := make(chan struct{}, 1)
	work.Go(func() {
		for frame := s.open; ; {
			if _, err := ours.Write(wire.AppendFrame(nil, frame)); err != nil {
				return
			}
			for credit.Load() == 0 {
				select {
				case <-granted:
				case <-ctx.Done():
					return
				}
			}
			frame, _ = wire.EncodeRowsClient(wire.RowsGrant{Bytes: uint32(credit.Swap(0))}) // cannot fail
		}
	})
	end, err := s.receive(bufio.NewReader(ours), func(cost int64) {
		credit.Add(cost)
		select {
		case granted <- struct{}{}:
		default:
		}
	})
	if err != nil {
		end = wire.RowsEnded{Code: string(fault.SessionLost), Text: "the stream of rows was interrupted", Retry: true}
	}
	return end
}

// receive handles the frames of one stream, and calls grant with the credit of each.
func (s *subscription) receive(in io.Reader, grant func(cost int64)) (wire.RowsEnded, error) {
	var records *arrowipc.Reader
	for {
		frame, err := wire.ReadFrame(in, wire.RowsFrameLimit)
		if err != nil {
			return wire.RowsEnded{}, err
		}
		body, err := wire.DecodeRowsServer(frame)
		switch b := body.(type) {
		case wire.RowsEnded:
			return b, nil
		case wire.RowsOpened:
			if !s.begin(b) {
				return wire.RowsEnded{
					Code: string(fault.RelayChanged), Text: "the fields or the branch of RELAY " + b.Relay + " have changed",
				}, nil
			}
			s.warn(b.Warnings)
			schema := wire.RowsSchema(wire.RowsSubscription, b.Fields)
			records, err = arrowipc.NewReader(schema, arrowipc.Limits{MaxRows: wire.MaxBatchRows})
		case wire.RowsWarnings:
			s.warn(b.Warnings)
		case wire.RowsData:
			if b.Lost != 0 {
				s.lost(b.Lost)
			}
			if b.MessageBytes > 0 {
				err = s.forward(in, records, b)
			}
			grant(wire.RowsCost(b.MessageBytes, b.Groups))
		}
		if err != nil {
			return wire.RowsEnded{}, err
		}
	}
}

// begin announces the first stream, or the gap before a later one. It returns false if the fields
// differ from those announced.
func (s *subscription) begin(o wire.RowsOpened) bool {
	if s.opened == nil {
		s.opened = &o
		s.socket.reply(s.call.id, map[string]bool{"ok": true}, nil)
		s.socket.event(s.call.id, map[string]any{
			"type": "open", "fields": describeFields(o.Fields), "key_fields": describeFields(o.KeyFields),
		})
		return true
	}
	same := reflect.DeepEqual(o.Fields, s.opened.Fields) && reflect.DeepEqual(o.KeyFields, s.opened.KeyFields)
	if same {
		s.lost(-1)
	}
	return same
}

// warn reports the current warnings if they have changed.
func (s *subscription) warn(warnings []fault.Warning) {
	if !fault.SameWarnings(s.warnings, warnings) {
		s.warnings = warnings
		s.socket.event(s.call.id, warningsEvent(warnings))
	}
}

// lost reports skipped rows. A negative count means an unknown number.
func (s *subscription) lost(count int64) {
	event := map[string]any{"type": "lost", "count": nil}
	if count > 0 {
		event["count"] = count
	}
	s.socket.event(s.call.id, event)
}

func describeFields(fields []types.Field) []map[string]any {
	list := make([]map[string]any, len(fields))
	for i, f := range fields {
		list[i] = map[string]any{
			"name": f.External(), "type": f.Type.Narrowed().String(), "optional": f.Optional, "sensitive": f.Sensitive,
		}
	}
	return list
}

// forward reads the Arrow message of a frame and sends one event for each row.
func (s *subscription) forward(in io.Reader, records *arrowipc.Reader, data wire.RowsData) error {
	// The message, and the JSON of its largest row. After a failure the subscription reopens, and reports a gap.
	account, bytes := memaccount.FromContext(s.call.ctx), 2*int64(data.MessageBytes)
	if err := account.Reserve(s.call.ctx, bytes); err != nil {
		return err
	}
	defer account.Release(bytes)
	block := memory.NewGoAllocator().Allocate(int(data.MessageBytes))
	if _, err := io.ReadFull(in, block); err != nil {
		return err
	}
	record, err := records.Decode(memory.NewBufferBytes(block))
	if err != nil {
		return err
	}
	defer record.Release()
	total, payloads := int(record.NumRows()), rowjson.NewWriter(s.opened.Fields, true)
	if s.dates {
		payloads.Style = batch.DateStyle
	}
	paced := osclock.After(time.Duration(total) * time.Second / MaxDroppingRate)
	var message []byte
	for row, groups := 0, data.Groups; row < total; {
		count, key := total, []byte(nil)
		if len(groups) > 0 {
			count, key, groups = groups.Next()
		}
		if len(key) == 0 {
			key = []byte("null")
		}
		message = fmt.Appendf(message[:0], `{"id":%s,"event":{"type":"row","relay":%q,"key":%s,"payload":`,
			s.call.id, s.opened.Relay, key)
		for head, end := len(message), min(total, row+count); row < end; row++ {
			message = append(payloads.AppendRow(message[:head], record, row), "}}"...)
			if s.call.ctx.Err() != nil || !s.socket.send(message) {
				return io.ErrClosedPipe
			}
		}
	}
	if s.dropping && paced.Left() > 0 {
		return osclock.WaitUntil(s.call.ctx, paced)
	}
	return nil
}
