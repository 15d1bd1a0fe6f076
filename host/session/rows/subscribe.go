// SPDX-License-Identifier: Apache-2.0

package rows

import (
	"context"
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/flow/relay/tap"
	"github.com/nervix-go/nervix/host/flow/rowstream"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/wire"
)

const (
	// lossDelay is how long a loss waits for rows to be reported with.
	lossDelay = 250 * time.Millisecond
	// installWait bounds the wait for the last rows of a relay that has changed.
	installWait = 10 * time.Second
	// filterGrace is how long WHERE may take for the last rows when the node shuts down.
	filterGrace = time.Second
)

const tooSlow = "the subscriber did not keep up"

// subscriber is the state of a subscription's stream.
type subscriber struct {
	*stream
	plan     *model.Subscription
	contract string
	began    *registry.Domain
	checked  *registry.Domain // the last revision in which the relay was compared

	schema   *arrow.Schema
	rowLimit int64
	keyText  func(*batch.Key) string
	encoder  rowstream.Encoder
	meter    *memaccount.Meter
	scratch  *expr.Scratch
	mask     []byte

	credit  atomic.Int64
	granted chan struct{}

	lost     int64 // rows that were skipped and not reported
	why      string
	lossWait *osclock.Alarm

	// currentWarnings is nil unless the relay is that of a table or view, and the client accepts warnings.
	currentWarnings func() []fault.Warning
}

// subscribe serves a subscription.
func (st *stream) subscribe(d *registry.Domain) (e *ending) {
	g, e := st.server.graph(d)
	if e != nil {
		return e
	}
	plan, bad := g.Subscription(st.subscription)
	if len(bad) > 0 {
		return diagnosed(bad[0], st.open.Text)
	}
	relay := plan.Relay
	shown := st.shownSchema(relay.Schema)
	filtering, stop := st.filterContext()
	defer stop()
	meter := memaccount.NewMeter(filtering)
	s := &subscriber{
		stream: st, plan: plan, contract: relay.Contract(), began: d, checked: d,
		schema: wire.RowsSchema(wire.RowsSubscription, shown.Fields()), keyText: rowstream.KeyText(relay),
		encoder: rowstream.Encoder{Alloc: st.frames},
		meter:   meter, scratch: expr.NewMeteredScratch(meter),
		granted: make(chan struct{}, 1), lossWait: osclock.NewAlarm(lossDelay),
	}
	defer s.lossWait.Stop()
	s.rowLimit = rowstream.MaxRowBytes(s.schema)
	s.credit.Store(int64(st.open.Credit))

	queue := st.server.config.Engine.Tap(plan)
	defer queue.Close()
	broken, detach, err := st.server.config.Engine.TapRemote(st.ctx, d, plan, queue)
	if err != nil {
		return retry("a subtask of the relay is unavailable: " + endingOf(err).Text)
	}
	defer detach()
	st.server.subscriptions.Add(1)
	defer st.server.subscriptions.Add(-1)
	opened := wire.RowsOpened{Fields: shown.Fields(), Relay: string(relay.Ref.Name)}
	if relay.Branch != nil {
		opened.KeyFields = relay.Branch.Schema.Fields()
	}
	if st.open.AcceptsWarnings && ast.IsSQL(g.Catalog().Declared(relay.Ref).Kind) {
		s.currentWarnings = st.server.config.Queries.WatchWarnings(st.domain, relay.Ref.Name)
		s.setWarnings(s.currentWarnings())
	}
	if e := st.accept(opened); e != nil {
		return e
	}
	st.receive(func(body wire.RowsClientBody, _ []byte) *ending {
		grant, ok := body.(wire.RowsGrant)
		if !ok {
			return st.unexpected()
		}
		s.credit.Add(int64(grant.Bytes))
		rowstream.Signal(s.granted)
		return nil
	})
	defer func() { // like a panic in an operator, one in the predicate must not end the node
		if v := recover(); v != nil {
			st.server.config.Log.Error("a subscription has panicked", "domain", st.domain, "relay", relay.Ref.Name,
				"stack", string(debug.Stack()))
			e = final(fault.RowInternal, "the subscription failed because of a bug; the node's log has the details")
		}
	}()

	e = s.follow(queue, broken)
	detach()
	queue.Detach()
	for s.ctx.Err() == nil && s.deliverNext(queue) {
	}
	if s.ctx.Err() != nil {
		return s.cause()
	}
	s.reportLoss()
	return e
}

// filterContext returns the context in which WHERE is evaluated. It ends with the stream, or shortly
// after the node begins to shut down.
func (st *stream) filterContext() (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(st.ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-st.server.closing:
			_ = osclock.Wait(ctx, filterGrace) // it fails only if ctx has ended
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		cancel()
		watcher.Wait()
	}
}

// follow delivers the rows of a tap until the subscription has to end, and returns why.
// broken is closed when a node with other subtasks of the relay stops sending.
func (s *subscriber) follow(queue *tap.Tap, broken <-chan struct{}) *ending {
	changed, stop := s.watch()
	defer stop()
	always := make(chan struct{})
	close(always)
	warningsDue := osclock.NewAlarm(query.WarningInterval)
	defer warningsDue.Stop()
	for ready := queue.Ready(); ; {
		select {
		case <-warningsDue.C():
			if s.currentWarnings != nil {
				s.setWarnings(s.currentWarnings())
				warningsDue.Reset(query.WarningInterval)
			}
		case <-ready:
			if ready = queue.Ready(); s.deliverNext(queue) {
				ready = always
			}
		case <-s.lossWait.C():
			if !s.reportLoss() {
				s.lossWait.Reset(lossDelay)
			}
		case <-changed:
			state := s.server.config.States.State()
			if e := s.check(state.Domains[s.domain]); e != nil {
				ctx, cancel := osclock.WithTimeout(s.ctx, installWait)
				defer cancel()
				_ = s.server.config.Engine.Installed(ctx, s.domain, state.Revision) // at worst the last rows are missed
				return e
			}
		case <-broken:
			if s.ctx.Err() != nil {
				return s.cause()
			}
			return retry("a node with a subtask of the relay is unavailable")
		case <-s.server.closing:
			return shuttingDown()
		case <-s.ctx.Done():
			return s.cause()
		}
	}
}

// check returns why the subscription cannot continue under a revision of its domain, or nil.
func (s *subscriber) check(d *registry.Domain) *ending {
	name := s.plan.Relay.Ref.Name
	if d == nil || d.Created != s.began.Created {
		return final(fault.RelayRemoved, "DOMAIN "+string(s.domain)+" was dropped, with RELAY "+string(name))
	}
	if d.Model != s.checked.Model {
		g, e := s.server.graph(d)
		switch {
		case e != nil:
			return e
		case g.Relay(name) == nil || g.Relay(name).StorageName() != s.plan.Relay.StorageName():
			return final(fault.RelayRemoved, "RELAY "+string(name)+" was dropped or renamed")
		case g.Relay(name).Contract() != s.contract:
			return final(fault.RelayChanged, "the fields or the branch of RELAY "+string(name)+" have changed")
		}
		s.checked = d
	}
	// The relay may have moved away and back while the subscription waited for credit. Reopening
	// reports the rows of the other owner as lost.
	samePlace := func(now, before ident.Shard) bool {
		return now == before && d.Shard(now).OwnerEpoch == s.began.Shard(before).OwnerEpoch
	}
	if s.ownerIn(d) != s.server.config.Node ||
		!slices.EqualFunc(d.ShardsOf(s.subject()), s.began.ShardsOf(s.subject()), samePlace) {
		return moved()
	}
	return nil
}

func (s *subscriber) lose(rows int64, why string) {
	if s.lost == 0 {
		s.lossWait.Reset(lossDelay)
	}
	s.server.lostRows.Add(rows)
	s.lost, s.why = s.lost+rows, rowstream.Text(why)
}

// reportLoss sends the pending loss without rows. It returns false if that has to wait for credit.
func (s *subscriber) reportLoss() bool {
	if s.lost > 0 && s.credit.Load() > 0 {
		frame := rowstream.Control(wire.RowsData{Lost: s.lost, Why: s.why})
		frame.Cost = wire.RowsCost(0, nil)
		s.send(frame)
	}
	return s.lost == 0
}

func (s *subscriber) send(frame rowstream.Frame) {
	s.lost, s.why = 0, ""
	s.credit.Add(-frame.Cost)
	s.out.Put(frame)
}

// deliverNext delivers the oldest item of the tap, and reports whether there was one.
func (s *subscriber) deliverNext(queue *tap.Tap) bool {
	item, ok := queue.Take()
	if item.Record == nil {
		if ok {
			s.lose(item.Lost, tooSlow)
		}
		return ok
	}
	defer item.Record.Release()
	if s.plan.Updating {
		item.Record = runtime.WithoutPreviousRows(item.Record, s.server.alloc)
		defer item.Record.Release()
	}
	rows, all := s.choose(item)
	var distant []int
	item.Record, distant = s.convertDates(item.Record)
	defer item.Record.Release()
	if len(distant) > 0 {
		rows, all = s.withoutDistant(item.Record, rows, all, distant), false
	}
	switch n := int64(len(rows)); {
	case !all && n == 0:
	case s.plan.Dropping && s.credit.Load() <= 0:
		if all {
			n = item.Record.NumRows()
		}
		s.lose(n, tooSlow)
	default:
		record, groups := s.project(item.Record, rows), item.Groups
		defer record.Release()
		if !all {
			groups = batch.SelectGroups(groups, rows)
		}
		s.sendRows(record, groups)
	}
	return true
}

// choose applies WHERE and sampling. rows is nil if all are chosen.
func (s *subscriber) choose(item tap.Item) (rows []uint32, all bool) {
	n := int(item.Record.NumRows())
	if all = true; s.plan.Where != nil {
		if !item.Timed {
			s.lose(int64(n), "the domain clock cannot be read")
			return nil, false
		}
		env := expr.Env{
			Rows: n, Now: item.Now, Alloc: s.server.alloc, Scratch: s.scratch,
			Random: func(b []byte) { _, _ = crand.Read(b) },
		}
		env.Columns[expr.RecordInput] = item.Record.Columns()
		var failed *expr.Failures
		s.mask, failed = s.plan.Where.EvalMask(&env, s.mask)
		if err := s.meter.Err(); err != nil { // the scratch evaluates nothing more
			s.cancel(endingOf(err))
			return nil, false
		}
		if failed != nil && failed.Len() > 0 {
			s.lose(int64(failed.Len()), "WHERE failed: "+failed.Rows[0].Kind.String()+": "+failed.Rows[0].Text)
		}
		rows, all = runtime.RowsOf(s.mask, n)
	}
	if s.plan.Updating {
		rows, all = withoutBackfills(item.Record, rows, all)
	}
	if s.plan.Rate >= 1 {
		return rows, all
	}
	if all {
		rows = allRows(n)
	}
	return slices.DeleteFunc(rows, func(uint32) bool { return rand.Float64() >= s.plan.Rate }), false
}

func allRows(n int) []uint32 {
	rows := make([]uint32, n)
	for i := range rows {
		rows[i] = uint32(i)
	}
	return rows
}

// convertDates returns a record with the subscriber's types, which the caller releases. distant lists the
// rows in which a date or timestamp that would be sent is outside the range of DATETIME.
func (s *subscriber) convertDates(record arrow.RecordBatch) (_ arrow.RecordBatch, distant []int) {
	columns := slices.Clone(record.Columns())
	for i, f := range s.plan.Relay.Schema.Fields() {
		if !f.Type.Has(types.Date, types.WideDatetime) {
			continue
		}
		converted, failed := expr.ConvertDates(columns[i].Data(), s.schema.Field(i).Type, s.server.alloc)
		defer converted.Release()
		columns[i] = converted
		if !f.Sensitive {
			distant = append(distant, failed...)
		}
	}
	slices.Sort(distant)
	return array.NewRecordBatch(s.schema, columns, record.NumRows()), distant
}

// withoutDistant removes such rows from a choice, and reports them as lost.
func (s *subscriber) withoutDistant(record arrow.RecordBatch, rows []uint32, all bool, distant []int) []uint32 {
	if all {
		rows = allRows(int(record.NumRows()))
	}
	reason := expr.OutOfRange(types.Of(types.Date))
	if schema := s.plan.Relay.Schema; schema.Narrowed() != schema {
		reason = expr.OutOfRange(types.Of(types.WideDatetime))
	}
	return slices.DeleteFunc(rows, func(row uint32) bool {
		_, isDistant := slices.BinarySearch(distant, int(row))
		if isDistant {
			s.lose(1, reason)
		}
		return isDistant
	})
}

// withoutBackfills removes from a choice the rows that an updating view sends to a new emitter only.
func withoutBackfills(record arrow.RecordBatch, rows []uint32, all bool) ([]uint32, bool) {
	own := runtime.OwnChanges(record, "")
	if own == nil {
		return rows, all
	}
	return slices.DeleteFunc(own, func(row uint32) bool {
		_, chosen := slices.BinarySearch(rows, row)
		return !all && !chosen
	}), false
}

// project returns some rows of a record, or all if rows is nil, with nulls in the sensitive columns.
func (s *subscriber) project(record arrow.RecordBatch, rows []uint32) arrow.RecordBatch {
	n, picks := int(record.NumRows()), make([]int32, len(rows))
	for i, row := range rows {
		n, picks[i] = len(rows), int32(row)
	}
	columns := make([]arrow.Array, record.NumCols())
	for i, c := range record.Columns() {
		switch {
		case s.plan.Relay.Schema.Field(i).Sensitive:
			columns[i] = batch.Nulls(s.schema.Field(i).Type, n, s.server.alloc)
		case rows != nil:
			columns[i] = batch.TakeColumn(c, picks, s.server.alloc)
		default:
			c.Retain()
			columns[i] = c
		}
		defer columns[i].Release()
	}
	return array.NewRecordBatch(s.schema, columns, int64(n))
}

// sendRows sends a record in as many frames as it needs.
func (s *subscriber) sendRows(record arrow.RecordBatch, groups []batch.Group) {
	n, frameBytes := int(record.NumRows()), min(rowstream.FrameBytes, s.rowLimit)
	sizes := rowstream.SizesOf(record, frameBytes)
	var keys wire.Groups
	for from, to := 0, 0; from < n; from = to {
		to = sizes.End(from, min(n, from+wire.MaxBatchRows), frameBytes)
		if size := sizes.Between(from, to); size > s.rowLimit {
			s.lose(1, fmt.Sprintf("a row has %d bytes, and a frame holds %d [%s]", size, s.rowLimit, fault.BatchTooLarge))
			continue
		}
		estimate := frameEstimate(record, sizes, from, to)
		if !s.awaitRoom() || !s.reserveFrame(estimate) {
			s.lose(int64(n-from), tooSlow)
			return
		}
		keys = keys[:0]
		for at := from; len(groups) > 0 && at < to; {
			if end := min(int(groups[0].End), to); end <= at {
				groups = groups[1:]
			} else if keys, at = keys.Append(end-at, s.keyText(groups[0].Key)), end; len(keys) >= rowstream.FrameBytes {
				to = at
			}
		}
		frame, err := s.encoder.Encode(record, from, to, keys, func(size uint32) wire.RowsServerBody {
			return wire.RowsData{MessageBytes: size, Groups: keys, Lost: s.lost, Why: s.why}
		})
		s.memory.Release(estimate)
		if err != nil {
			s.lose(int64(to-from), err.Error())
			continue
		}
		s.send(frame)
	}
}

// reserveFrame reserves the memory for a frame. A dropping subscription does not wait for it, and a blocking
// one ends if it gets none.
func (s *subscriber) reserveFrame(bytes int64) bool {
	if s.plan.Dropping {
		return s.memory.TryReserve(bytes)
	}
	e := s.reserve(bytes)
	if e != nil {
		s.cancel(e)
	}
	return e == nil
}

// awaitRoom waits for credit and for the outbox to be nearly empty. It returns false if the stream
// ends first, or if a dropping subscription has no credit.
func (s *subscriber) awaitRoom() bool {
	for {
		switch credit := s.credit.Load() > 0; {
		case !credit && s.plan.Dropping:
			return false
		case credit && s.out.Bytes() < rowstream.FrameBytes:
			return true
		}
		select {
		case <-s.granted:
		case <-s.out.Room():
		case <-s.ctx.Done():
			return false
		}
	}
}
