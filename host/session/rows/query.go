// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/rowstream"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/kernel/waits"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/wire"
)

// complete ends a query whose rows have all been sent.
var complete = &ending{wire.RowsEnded{Code: wire.RowsComplete}}

// resultSender is the state of the stream of a query, or of a subscription with a snapshot. It never skips
// a row: what it cannot send ends the stream.
type resultSender struct {
	*stream
	fields  []types.Field
	schema  *arrow.Schema
	encoder rowstream.Encoder
	credit  atomic.Int64
	granted chan struct{}
}

// sendResult serves the stream from Config.Queries, which checks privileges and reads from the owners.
func (st *stream) sendResult(user ident.Name) (e *ending) {
	defer func() {
		if recover() != nil {
			st.server.config.Log.Error("a query has panicked", "domain", st.domain, "stack", string(debug.Stack()))
			e = final(fault.QueryInternal, "the query failed because of a bug")
		}
	}()
	request := query.StreamRequest{
		User: user, Domain: st.domain, Text: st.open.Text, Parameters: st.open.Parameters, Eventual: st.open.Eventual,
		Stale: st.open.Stale, WarningsChanged: st.setWarnings,
	}
	var err error
	request.Transaction, err = ident.ParseReference(st.open.Transaction)
	if err != nil && st.open.Transaction != "" {
		return violation("the transaction is not a reference")
	}
	s := newResultSender(st)
	fields, rows, err := st.server.config.Queries.Stream(waits.WithListener(st.ctx, st.sendWaiting), request)
	if err != nil {
		return s.failure(err)
	}
	defer rows.Close()

	shown := st.shownSchema(types.NewSchema("", fields))
	s.fields, s.schema = fields, wire.RowsSchema(st.open.Kind, shown.Fields())
	opened := wire.RowsOpened{Fields: shown.Fields()}
	if st.subscription != nil {
		opened.Relay = string(st.subscription.Relay.Name)
	}
	e = st.accept(opened)
	for e == nil {
		record, err := rows.Next(st.ctx)
		if err != nil {
			return s.failure(err)
		}
		e = s.send(record)
	}
	return e
}

// newResultSender starts to follow the client's credit and the shutdown of the node.
func newResultSender(st *stream) *resultSender {
	s := &resultSender{stream: st, encoder: rowstream.Encoder{Alloc: st.frames}, granted: make(chan struct{}, 1)}
	s.credit.Store(int64(st.open.Credit))
	st.receive(func(body wire.RowsClientBody, _ []byte) *ending {
		grant, ok := body.(wire.RowsGrant)
		if !ok {
			return st.unexpected()
		}
		s.credit.Add(int64(grant.Bytes))
		rowstream.Signal(s.granted)
		return nil
	})
	st.cancelOnShutdown()
	return s
}

// failure converts the error that ends a result.
func (s *resultSender) failure(err error) *ending {
	switch {
	case s.ctx.Err() != nil:
		return s.cause()
	case err == io.EOF:
		return complete
	}
	d := query.Diagnose(err)[0]
	e := diagnosed(d, s.open.Text)
	e.Retry = d.Code == fault.QueryInterrupted
	return e
}

// send sends a record in as many frames as it needs.
func (s *resultSender) send(record arrow.RecordBatch) *ending {
	columns := slices.Clone(record.Columns())
	for i, f := range s.fields {
		if !f.Type.Has(types.Date, types.WideDatetime) {
			continue
		}
		converted, distant := expr.ConvertDates(columns[i].Data(), s.schema.Field(i).Type, memory.DefaultAllocator)
		if len(distant) > 0 {
			e := final(fault.ValueRange, "column "+f.External()+": "+expr.OutOfRange(f.Type))
			e.Hint = "cast the column to VARCHAR"
			return e
		}
		columns[i] = converted
	}
	record = array.NewRecordBatch(s.schema, columns, record.NumRows())

	rows, rowLimit := int(record.NumRows()), rowstream.MaxRowBytes(s.schema)
	frameBytes := min(rowstream.FrameBytes, rowLimit)
	sizes := rowstream.SizesOf(record, frameBytes)
	for from, to := 0, 0; from < rows; from = to {
		to = sizes.End(from, min(rows, from+wire.MaxBatchRows), frameBytes)
		if size := sizes.Between(from, to); size > rowLimit {
			e := final(fault.BatchTooLarge, fmt.Sprintf("a row has %d bytes, and a frame holds %d", size, rowLimit))
			e.Hint = "select shorter columns, or use the PostgreSQL port"
			return e
		}
		for s.credit.Load() <= 0 || s.out.Bytes() >= rowstream.FrameBytes {
			select {
			case <-s.granted:
			case <-s.out.Room():
			case <-s.ctx.Done():
				return s.cause()
			}
		}
		estimate := frameEstimate(record, sizes, from, to)
		if e := s.reserve(estimate); e != nil {
			return e
		}
		frame, err := s.encoder.Encode(record, from, to, nil, func(size uint32) wire.RowsServerBody {
			return wire.RowsData{MessageBytes: size}
		})
		s.memory.Release(estimate)
		if err != nil {
			return endingOf(err)
		}
		s.credit.Add(-frame.Cost)
		s.out.Put(frame)
	}
	return nil
}
