// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
)

const (
	// maxHeldBytes bounds the payloads that a gate holds. Beyond it, they join the closing epoch.
	maxHeldBytes = 32 << 20
	// maxHeldSilence is how long a gate that holds rows waits for those of other partitions.
	maxHeldSilence = 250 * time.Millisecond
	// maxGatedBatches is the number of small batches that a source may send to a shut gate.
	maxGatedBatches = 256
)

// heldRows has the rows that a shutting gate has passed over to reach later ones in the queue.
//
// Two ingestors of one table get its partitions interleaved differently. If each read its queue in
// order until it had reached the other in one partition, it would overtake it in another, without end.
// Held rows have their places in the window, which must follow the order of the source, but are not
// decoded yet.
type heldRows struct {
	spans      []heldSpan
	bytes      int64
	lastHeldAt vtime.Mono
	// releasing means that all spans are to be routed before the gate shuts.
	releasing bool
	// dropped means that queued or held rows of this session were discarded.
	dropped bool
}

type heldSpan struct {
	upstream.Span
	// in owns a reference to the batch. Its bytes, layouts, progress and notices are those of the span.
	in     queued
	tokens []uint64
}

// admitGroup routes or holds some rows of the first queued batch, at most up to end. It returns the
// row at which it has stopped.
func (i *instance) admitGroup(l *lanes.Lane, in *queued, end int, admits admission) int {
	g, rows := &i.gate, in.tracked
	switch {
	case rows == nil:
	case admits == admitNeeded:
		span := rows.Span(in.next, end)
		end = i.neededEnd(span)
		if end == span.From {
			i.hold(in, span, l.Now())
			return span.To
		}
	case g.closing() && rows.Continues(end-1): // stop after the last whole transaction, if there is one
		n, _ := slices.BinarySearch(in.continued, uint32(end))
		if start := int(in.continued[n-1]); start > in.next {
			end = start
		}
	}
	for from := in.next; rows != nil && from < end; {
		span := rows.Span(from, end)
		i.tracking.Routed(span)
		from = span.To
	}
	i.group.enter(in, in.next, end)
	i.routeGroup(l, in, end)
	return end
}

// neededEnd returns the end of the part of a span that passes under admitNeeded.
func (i *instance) neededEnd(span upstream.Span) int {
	_, key, firstDelivery := span.Partition()
	if !firstDelivery {
		return span.To
	}
	target, behind := i.gate.aligner.target(i.tracking.Reader, key)
	if !behind {
		return span.From
	}
	return span.Reaching(target)
}

// routeGroup processes the rows of i.group, which end at a row of a batch.
func (i *instance) routeGroup(l *lanes.Lane, in *queued, end int) {
	g, tokens, progress := &i.gate, i.group.tokens, len(in.progress)
	i.group.run(l, in, end)
	if i.tracking.Reader != nil {
		i.tracking.Refresh(i.group.now.NS())
	}
	if ack.Attempt(tokens[len(tokens)-1]) > 0 {
		return
	}
	g.admitted = g.admitted || len(tokens) > progress-len(in.progress)
	g.inTransaction = in.tracked != nil && in.tracked.Continues(end-1)
	g.heard, g.routedAt = true, l.Now()
	i.noteBacklog(in, end-1, l.Now())
	i.followClock(l)
	i.countUnapplied(l, max(len(tokens), i.group.decodedRows))
}

// hold enters a span of the first queued batch into the window, and keeps it for later.
func (i *instance) hold(in *queued, span upstream.Span, now vtime.Mono) {
	i.group.enter(in, span.From, span.To)
	progress, _ := slices.BinarySearch(in.progress, uint32(span.To))
	own := queued{
		batch: in.batch, bytes: in.bytes * int64(span.To-span.From) / in.batch.NumRows(), tracked: in.tracked,
		batchNotes: batchNotes{layouts: slices.Clone(i.group.layouts), progress: in.progress[:progress]},
		laterGaps:  slices.Clone(in.laterGaps),
	}
	in.progress = in.progress[progress:]
	in.batch.Retain()
	h := &i.gate.held
	h.spans = append(h.spans, heldSpan{Span: span, in: own, tokens: slices.Clone(i.group.tokens)})
	h.bytes += own.bytes
	h.lastHeldAt, h.releasing = now, h.bytes > maxHeldBytes
}

// routeHeld routes the first held rows that may pass, and returns their number. No queued row may be
// routed unless that is 0, which keeps each partition in order.
func (i *instance) routeHeld(l *lanes.Lane, admits admission) int {
	h, g := &i.gate.held, &i.group
	for n := range h.spans {
		held := &h.spans[n]
		part := held.Span
		if admits == admitNeeded {
			part.To = i.neededEnd(part)
		}
		rows := part.To - part.From
		if rows == 0 {
			continue
		}
		i.tracking.Routed(part)
		g.batch, g.first, g.again = held.in.batch, part.From, 0
		g.tokens = append(g.tokens[:0], held.tokens[:rows]...)
		g.layouts = append(g.layouts[:0], held.in.layouts...)
		i.routeGroup(l, &held.in, part.To)
		held.From, held.tokens = part.To, held.tokens[rows:]
		if held.From == held.To {
			in := held.in
			in.batch.Release()
			h.bytes -= in.bytes
			h.spans = slices.Delete(h.spans, n, n+1)
			h.releasing = h.releasing && len(h.spans) > 0
			i.reachNotice(in.caughtUp, in.loaded)
		}
		return rows
	}
	return 0
}

// releaseHeld routes all held rows before a pause, if the epoch can still take them. They would keep
// the position from passing the rows after them.
func (i *instance) releaseHeld(l *lanes.Lane) {
	i.followGroup(l.Now())
	if len(i.gate.held.spans) == 0 || i.gate.report.Done || !i.reading() {
		return
	}
	for len(i.gate.held.spans) > 0 {
		i.routeHeld(l, admitAll)
	}
	i.advance(l)
}

// dropHeld discards the held rows. It must precede the emptying of the queue.
func (i *instance) dropHeld() {
	h := &i.gate.held
	for _, held := range h.spans {
		held.in.batch.Release()
	}
	*h = heldRows{dropped: h.dropped || len(h.spans)+len(i.queue) > 0}
	i.gate.quota = 0
}

// passNotice applies the ends of partitions and snapshots that the source has reported after the rows
// taken from the queue so far. An end that follows held rows waits for those.
func (i *instance) passNotice(caughtUp, loaded []uint32) {
	if i.gate.held.dropped {
		return
	}
	spans := i.gate.held.spans
	if len(spans) == 0 {
		i.reachNotice(caughtUp, loaded)
		return
	}
	last := &spans[len(spans)-1].in
	last.loaded = append(last.loaded, loaded...)
	lastOf := make(map[uint32]*queued)
	for n := 0; n < len(spans) && len(caughtUp) > 0; n++ {
		number, _, _ := spans[n].Partition()
		lastOf[number] = &spans[n].in
	}
	for _, number := range caughtUp {
		if in := lastOf[number]; in != nil {
			in.caughtUp = []uint32{number}
		} else {
			i.reachNotice([]uint32{number}, nil)
		}
	}
}

// reachNotice is passNotice once all earlier rows are routed.
func (i *instance) reachNotice(caughtUp, loaded []uint32) {
	g := &i.gate
	for _, number := range caughtUp {
		g.heard, g.inTransaction = true, false
		delete(g.backlog.partitions, number)
		if i.tracking.Reader != nil {
			i.tracking.RoutedAll(number)
		}
	}
	g.loading.endSnapshots(loaded)
}

// readAhead renews the batch credit of the small batches at a shut gate. The source then sends its
// rows, and their position is written ahead, while the epoch closes. Otherwise they would miss the
// next one too. The credit for bytes and rows still bounds the queue.
func (i *instance) readAhead() {
	if !i.gate.closing() || i.session == nil || len(i.queue) > maxGatedBatches {
		return
	}
	in := &i.queue[len(i.queue)-1]
	if !isLarge(in.batch.NumRows(), in.bytes) && !i.plan.Codec.Columnar {
		in.renewed = true
		i.session.Grant(in.epoch, 1, 0, 0)
	}
}
