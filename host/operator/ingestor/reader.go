// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// readerWindow is the number of records that the source of a Reader may send ahead.
	readerWindow = 16 << 10
	// readerTimeout is how long a Reader waits for a failing source to recover, or for one to close.
	readerTimeout = 10 * time.Second
)

// A Reader returns the rows that the ingestor of an append-only table would make of its source. It
// has its own session, and stores no position. It is not safe for concurrent use.
type Reader struct {
	// g has the current batch, which may be nil, and g.i the session.
	g      *group
	events eventQueue
	hooks  ReaderHooks
	// bulk is nil unless the reader comes from OpenBulkReader.
	bulk *bulkState

	// waiting has the batches that follow the current one. Only a reader that decodes ahead has several.
	waiting []waitingBatch
	// current has the notes of g.batch. input has its next payloads, which have one layout, and
	// g.good has the rows after those.
	current waitingBatch
	input   decodeInput
	layout  []byte

	// transient is the failure from which the source is recovering, or empty.
	transient string
	// finished means that the source has sent its last batch.
	finished bool
}

// ReaderHooks receives what a Reader finds wrong with its input. Each hook may be called repeatedly.
type ReaderHooks struct {
	// Skip is called for input that cannot be read. Next fails if it does.
	Skip func(reason string) error
	// Unmatched is called for payloads in which the path of EACH matches nothing.
	Unmatched func(reason string)
	// Missing is called with the fields that are null because the layout of some input lacks them.
	Missing func(fields []string, reason string)
}

// OpenReader opens the source of a model.Graph.BoundedIngestor. now is the result of now() in
// computed columns.
func OpenReader(
	ctx context.Context, sources connector.Sources, plan *model.Ingestor, now vtime.Logical, hooks ReaderHooks,
) (*Reader, error) {
	r := newReader(plan, now, hooks)
	return r.open(ctx, sources, r.sourcePlan())
}

func newReader(plan *model.Ingestor, now vtime.Logical, hooks ReaderHooks) *Reader {
	i := &instance{plan: plan, config: Config{Alloc: memory.DefaultAllocator}}
	decoder := codec.Configure(plan.Codec.NewDecoder(), plan.Decoding)
	i.group = group{i: i, now: now, decoder: decoder, reportMissing: hooks.Missing}
	i.partitions.load(nil, i.owns)
	return &Reader{g: &i.group, events: eventQueue{added: make(chan struct{}, 1)}, hooks: hooks}
}

func (r *Reader) sourcePlan() connector.SourcePlan {
	plan, source := r.g.i.plan, r.g.i.sourcePlan(nil, nil)
	source.Partitions = nil
	source.CreditRows, source.MaxCreditRows = readerWindow, readerWindow
	if plan.Mode.Ack && slices.Contains(plan.Source.Terms.Modes, descriptor.AckParallel) {
		source.Mode = descriptor.AckParallel
	}
	return source
}

func (r *Reader) open(ctx context.Context, sources connector.Sources, source connector.SourcePlan) (_ *Reader, err error) {
	r.g.i.session, err = sources.OpenSource(ctx, source, &r.events)
	if err != nil {
		return nil, err
	}
	return r, nil
}

// Next returns at least one row with the fields of the table, or nil at the end. The rows need not
// be released. A source that is lost is an error, because its next session would repeat rows.
func (r *Reader) Next(ctx context.Context, w *runtime.Workbench) (rows arrow.RecordBatch, err error) {
	for rows == nil && err == nil {
		switch {
		case ctx.Err() != nil:
			err = context.Cause(ctx)
		case len(r.input.rows) > 0:
			rows, err = r.decode(w)
		case len(r.g.good) > 0:
			r.nextLayout()
		case r.finished && len(r.waiting) == 0:
			return nil, nil
		default:
			err = r.nextBatch(ctx)
		}
	}
	return rows, err
}

// nextBatch ends the current batch, and begins the next one if that has arrived. Otherwise it waits for one event.
func (r *Reader) nextBatch(ctx context.Context) error {
	r.acknowledge()
	if len(r.waiting) == 0 {
		return r.receive(ctx)
	}
	for r.g.i.decoders != nil && !r.finished && !r.events.isEmpty() {
		if err := r.receive(ctx); err != nil {
			return err
		}
	}
	return r.beginBatch()
}

// Close ends the session. It may be called again.
func (r *Reader) Close() {
	i := r.g.i
	if i.session == nil {
		return
	}
	ctx, cancel := osclock.WithTimeout(context.Background(), readerTimeout)
	defer cancel()
	_ = i.session.Close(ctx) // the rows that were read are valid anyway
	i.session, r.finished = nil, true
	r.events.discard()
	for _, in := range r.waiting {
		in.awaitDecoding()
		in.release()
	}
	if r.g.batch != nil {
		r.current.release()
	}
	r.waiting, r.input, r.g.good = nil, decodeInput{}, nil
}

// receive waits for one event of the session, and applies it.
func (r *Reader) receive(ctx context.Context) error {
	if r.transient != "" {
		var cancel context.CancelFunc
		ctx, cancel = osclock.WithTimeout(ctx, readerTimeout)
		defer cancel()
	}
	i := r.g.i
	switch e, ok := r.events.next(ctx); {
	case !ok:
		return errors.New(cmp.Or(r.transient, "the source has not answered"))
	case e.batch != nil:
		r.enqueue(e)
		return nil
	case e.notice != nil:
		return r.applyNotice(*e.notice)
	case e.status.State == connector.Open:
		i.epoch, i.external = e.status.Epoch, e.status.StoresPositions
		i.notices.opened()
		i.partitions.opened(e.status)
		if i.external {
			return errors.New("the source stores its own position, which a query must not move")
		}
		return nil
	case e.status.State == connector.Finished:
		r.finished = true
		return r.reportUnread()
	default:
		return errors.New(e.status.Detail)
	}
}

func (r *Reader) applyNotice(n connector.Notice) error {
	i := r.g.i
	if r.bulk != nil && reportsProblem(n) {
		return ErrIrregularInput
	}
	i.notices.next.add(n)
	i.partitions.notice(n)
	if n.Transient != nil {
		r.transient = *n.Transient
	}
	if n.Incomplete {
		i.notices.incomplete.Store(true)
	}
	for name, reason := range n.Unread {
		if !slices.Contains(n.Harmless, name) {
			i.notices.leaveOut(name, reason)
		}
	}
	if report := r.g.reportMissing; report != nil {
		missingFieldsOf(n, func(field, reason string) { report([]string{field}, reason) })
	}
	if len(n.Gaps) > 0 {
		return r.hooks.Skip(n.Gaps[0].Reason)
	}
	return nil
}

// reportUnread reports the first input that the source has left out. An unreadable file is an error
// under any policy, whereas a half-written last line is only skipped.
func (r *Reader) reportUnread() error {
	n := &r.g.i.notices
	if len(n.unread) == 0 {
		return nil
	}
	name := slices.Min(slices.Collect(maps.Keys(n.unread)))
	reason := name + ": " + n.unread[name]
	if n.incomplete.Load() {
		return errors.New(reason)
	}
	return r.hooks.Skip(reason)
}

// enqueue adds a batch to r.waiting.
func (r *Reader) enqueue(e sourceEvent) {
	i := r.g.i
	in := waitingBatch{queued: queued{epoch: i.epoch, batch: e.batch, bytes: e.bytes, batchNotes: i.notices.next}}
	i.notices.next = batchNotes{}
	i.withhold(&in.queued)
	in.ahead = i.newDecodeJob(&in.queued)
	if in.ahead != nil {
		in.decoded = r.bulk.startDecoding(in.ahead)
	}
	r.waiting = append(r.waiting, in)
}

// beginBatch makes the first waiting batch the current one, and skips the records that the source has rejected.
func (r *Reader) beginBatch() error {
	g := r.g
	r.current, r.waiting = r.waiting[0], r.waiting[1:]
	r.current.awaitDecoding()
	g.batch, g.ahead, g.good = r.current.batch, r.current.ahead, nil
	rejected := g.batch.Column(connector.SourceError).(*array.String)
	for row := range rejected.Len() {
		if rejected.IsValid(row) {
			if err := r.hooks.Skip(g.locate(row, g.place(row)) + strings.Clone(rejected.Value(row))); err != nil {
				return err
			}
		} else if _, onlyPosition := slices.BinarySearch(r.current.progress, uint32(row)); !onlyPosition {
			g.good = append(g.good, int32(row))
		}
	}
	return nil
}

// acknowledge releases the current batch, if any, and lets the source drop it and send another.
func (r *Reader) acknowledge() {
	g, i := r.g, r.g.i
	if g.batch == nil {
		return
	}
	rows := g.batch.NumRows()
	if rows > 0 {
		i.session.Acknowledge(i.epoch, g.batch.Column(connector.SourcePosition).(*array.Binary).Value(int(rows-1)))
	}
	i.session.Grant(i.epoch, 1, r.current.bytes, rows)
	r.current.release()
	g.batch, g.ahead = nil, nil
}

// nextLayout moves the next payloads that have one layout to r.input.
func (r *Reader) nextLayout() {
	g, layouts := r.g, r.current.layouts
	first, count := int(g.good[0]), len(g.good)
	if next := layouts.after(first); next < len(layouts) {
		count, _ = slices.BinarySearch(g.good, int32(layouts[next].Row))
	}
	r.layout = layouts.at(first)
	r.input = decodeInput{payloads: g.payloads(), rows: g.good[:count]}
	g.good, g.locator = g.good[count:], locator{}
}

// decode consumes some of r.input. It returns nil if that yields no row.
func (r *Reader) decode(w *runtime.Workbench) (arrow.RecordBatch, error) {
	g, in := r.g, &r.input
	round := in.rows[:min(len(in.rows), groupRows)]
	decoded, err := g.decodeUnder(r.layout, in.payloads, round)
	if err != nil {
		return nil, err
	}
	defer decoded.Release()
	if in.origins == nil && g.concatenated(decoded.Rejects) {
		r.input = g.separate(in.rows)
		g.locator.separated = true
		return nil, nil
	}
	if r.bulk != nil && (r.bulk.lacksFields || decoded.Unmatched+len(decoded.Nulled) > 0) {
		return nil, ErrIrregularInput
	}
	if decoded.Unmatched > 0 {
		r.hooks.Unmatched(decoded.Selector + ": " + unmatchedReason)
	}
	decoded.Left += len(in.rows) - len(round)
	in.advance(&decoded)
	if len(decoded.Rejects) > 0 {
		first := decoded.Rejects[0]
		err = r.hooks.Skip(g.locate(int(first.Row), g.placeOf(first)) + first.Text)
	}
	if err != nil || decoded.Len() == 0 {
		return nil, err
	}
	return r.construct(w, decoded)
}

// construct computes the columns of decoded rows. It returns nil if all of them fail.
func (r *Reader) construct(w *runtime.Workbench, decoded codec.Decoded) (arrow.RecordBatch, error) {
	g, route := r.g, &r.g.i.plan.Routes[0]
	m := message{
		record:   array.NewRecordBatch(g.i.plan.Codec.Schema.Arrow(), decoded.Columns, int64(decoded.Len())),
		metadata: g.pickMetadata(decoded.Rows),
	}
	defer m.release()
	g.begin(w, &m)
	defer w.End()
	route.Construct.Run(&w.Env, &w.Out)
	for _, f := range runtime.FromConstruct(nil, w.Out.Failures) {
		if f.Transient() || w.Interrupted() { // the row is not at fault
			return nil, errors.New(f.Reason)
		}
		row := int(decoded.Rows[f.Row])
		if err := r.hooks.Skip(g.locate(row, g.place(row)) + f.Reason); err != nil {
			return nil, err
		}
	}
	if r.bulk != nil && len(w.Out.Nulled) > 0 {
		return nil, ErrIrregularInput
	}
	if w.Out.Kept == 0 {
		return nil, nil
	}
	if w.Out.All && g.i.plan.Codec.Columnar && m.metadata == nil { // its decoder has made a copy
		return array.NewRecordBatch(route.Relay.Schema.Arrow(), w.Out.Columns, int64(w.Out.Kept)), nil
	}

	// The rows are copied, because a column may refer to the connector's memory, which is reused.
	kept := w.Kept(nil)
	picks := make([]int32, w.Out.Kept)
	for n := range picks {
		picks[n] = int32(n)
		if kept != nil {
			picks[n] = int32(kept[n])
		}
	}
	columns := make([]arrow.Array, len(w.Out.Columns))
	for n, column := range w.Out.Columns {
		columns[n] = batch.TakeColumn(column, picks, memory.DefaultAllocator)
	}
	return array.NewRecordBatch(route.Relay.Schema.Arrow(), columns, int64(len(picks))), nil
}
