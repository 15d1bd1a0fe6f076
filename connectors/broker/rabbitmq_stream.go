// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// The broker stores no progress for a queue of type stream, so the host does. The stream is the only
// partition of the source. One instance reads it, because each subscription would get every message.
//
//	position: offset of the message (8 bytes), hash of its body (8), partition (4)
//	identity: hash of the queue's name (16), offset (8) and hash (8) of an anchor, first offset to read (8)
//
// The identity holds the streamCursor of the first start, which applies until there is a position.
const (
	streamPartition     = 1
	streamPositionBytes = 20
	streamIdentityBytes = 40
)

const (
	// streamOffset names both the argument of a subscription and the header of a delivery.
	streamOffset = "x-stream-offset"
	// streamProbeTimeout is how long a stream may take to deliver a message that it has. The first start
	// allows streamEndTimeout, since an empty stream is common then.
	streamProbeTimeout = 5 * time.Second
	streamEndTimeout   = time.Second
	// maxUncheckedOffsets bounds rabbitStream.unchecked.
	maxUncheckedOffsets = 16
)

// rabbitStream is the reader's place in a stream.
type rabbitStream struct {
	// from is the argument of the next subscription: "first" or an offset.
	from any
	// last is the offset before the first unread one.
	last int64
	// beganEmpty is set until the first delivery if the first start has found no message. That delivery
	// may have any offset.
	beganEmpty bool
	// unchecked is how many offsets in a row may be missing without a query. The broker's own records
	// take offsets too: one in each segment, and one whenever another consumer stores its progress.
	unchecked int64
}

// streamMessage identifies a message. Its offset is -1 if there is none.
type streamMessage struct {
	offset int64
	hash   uint64
}

func (m streamMessage) position() []byte {
	position := make([]byte, 0, streamPositionBytes)
	position = binary.LittleEndian.AppendUint64(position, uint64(m.offset))
	position = binary.LittleEndian.AppendUint64(position, m.hash)
	return binary.LittleEndian.AppendUint32(position, streamPartition)
}

// noStreamMessage is what a probe of an empty stream finds.
var noStreamMessage = streamMessage{offset: -1}

func decodeStreamMessage(b []byte) streamMessage {
	return streamMessage{int64(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])}
}

// streamCursor is a place to resume at.
type streamCursor struct {
	next int64 // the first unread offset
	// anchor is the message at or before next. If the stream has another one there, it was created again.
	anchor streamMessage
}

func cursorAfter(m streamMessage) streamCursor { return streamCursor{next: m.offset + 1, anchor: m} }

func (c streamCursor) identity(queue string) []byte {
	identity := append([]byte(shortHash(queue)), c.anchor.position()[:16]...)
	return binary.LittleEndian.AppendUint64(identity, uint64(c.next))
}

func storedCursor(p *sdk.Partition) streamCursor {
	switch {
	case len(p.Position) == streamPositionBytes:
		return cursorAfter(decodeStreamMessage(p.Position))
	case len(p.Identity) == streamIdentityBytes:
		next := int64(binary.LittleEndian.Uint64(p.Identity[32:]))
		return streamCursor{next: next, anchor: decodeStreamMessage(p.Identity[16:])}
	}
	return cursorAfter(noStreamMessage)
}

// openStream subscribes at the stored position. The deliveries are nil if another instance reads the
// stream. If the queue is no stream, the broker refuses; see refusedAsStream.
func (c *rabbitConsumer) openStream() (<-chan amqp.Delivery, error) {
	s := c.source
	c.stream = &rabbitStream{from: "first", unchecked: 1}
	if !s.request.Owns(streamPartition) {
		if _, err := c.probeStream("next", 0); err != nil {
			return nil, err
		}
		s.opened = sdk.SourceOpened{Partitioned: true}
		return nil, nil
	}

	partition := sdk.Partition{Number: streamPartition, Name: c.queue}
	stored := slices.IndexFunc(s.request.Partitions, func(p sdk.Partition) bool {
		return p.Number == streamPartition && bytes.HasPrefix(p.Identity, []byte(shortHash(c.queue)))
	})
	if stored >= 0 {
		partition = s.request.Partitions[stored]
		if err := c.seekStream(&partition); err != nil {
			return nil, err
		}
	} else {
		end, err := c.findStreamEnd()
		if err != nil {
			return nil, err
		}
		c.stream.from, c.stream.last = end.next, end.next-1
		c.stream.beganEmpty = end.anchor == noStreamMessage
		partition.Identity = end.identity(c.queue)
		c.reportAbandonedStream()
	}
	deliveries, err := c.subscribe(s.window)
	if err != nil {
		return nil, err
	}
	s.opened = sdk.SourceOpened{Partitioned: true, Partitions: []sdk.Partition{partition}}
	s.expectBacklog(stored >= 0)
	return deliveries, nil
}

// reportAbandonedStream reports a gap if the stored position is in another stream. The new position
// replaces it, so a return to that stream would skip to its end.
func (c *rabbitConsumer) reportAbandonedStream() {
	for _, p := range c.source.request.Partitions {
		if p.Number == streamPartition && bytes.HasPrefix(p.Identity, []byte(shortHash(p.Name))) {
			c.source.gap(fmt.Sprintf("the ingestor no longer reads stream %q and has dropped its offset; any later "+
				"messages are not read, even after a return to that stream", p.Name), 0)
		}
	}
}

// seekStream chooses where to resume. If the stream was created again, it reports that and resets p.
// Messages that retention has removed show later, in advanceStream.
func (c *rabbitConsumer) seekStream(p *sdk.Partition) error {
	stream := c.stream
	cursor := storedCursor(p)
	stored := cursor.anchor
	stream.last = cursor.next - 1
	if stored == noStreamMessage {
		return nil
	}
	first, err := c.probeStream("first", streamProbeTimeout)
	if err != nil {
		return err
	}
	if first.offset < 0 || first.offset > stored.offset {
		// Only its next message shows whether an empty stream is a new one.
		return nil
	}
	found, err := c.probeStream(stored.offset, streamProbeTimeout)
	if err != nil {
		return err
	}
	if found == stored {
		stream.from = cursor.next
		return nil
	}
	stream.last = -1
	p.Identity, p.Position = cursorAfter(noStreamMessage).identity(c.queue), nil
	c.source.gap(fmt.Sprintf("stream %q was created again, so any messages after offset %d of the old one are lost; "+
		"reading the new stream from its beginning", c.queue, cursor.next-1), 0)
	return nil
}

// advanceStream returns the position of a delivery, and reports the messages that were removed before it.
func (c *rabbitConsumer) advanceStream(d *amqp.Delivery) (position []byte, err error) {
	stream := c.stream
	offset, ok := d.Headers[streamOffset].(int64)
	if !ok { // another implementation of AMQP has ignored the argument
		offset = stream.last + 1
	}
	if offset <= stream.last {
		return nil, fmt.Errorf("stream %q has returned to offset %d; it may have been created again", c.queue, offset)
	}
	if missing := offset - stream.last - 1; missing > stream.unchecked && !stream.beganEmpty {
		// Retention removes the oldest messages, so none is lost while an earlier one remains.
		first, err := c.probeStream("first", streamProbeTimeout)
		if err != nil {
			return nil, err
		}
		if first.offset > stream.last {
			c.source.gap(fmt.Sprintf("stream %q removed messages between offsets %d and %d before they were read; "+
				"raise its retention", c.queue, max(stream.last, 0), offset), 0)
		} else if missing <= maxUncheckedOffsets {
			stream.unchecked = missing
		}
	}
	stream.from, stream.last, stream.beganEmpty = offset+1, offset, false
	return streamMessage{offset, xxh3.Hash(d.Body)}.position(), nil
}

// findStreamEnd returns the place between the stored messages and those that are published from now on.
//
// AMQP has no query for it. A subscription at "last" yields the newest chunk of messages, but also any
// that arrive meanwhile. One at "next" therefore starts before it and ends after it, on the same
// channel: if the former has seen a new message, the latter has the first of them.
func (c *rabbitConsumer) findStreamEnd() (end streamCursor, err error) {
	channel, err := c.conn.Channel()
	if err != nil {
		return end, err
	}
	defer channel.Close()
	arrivals, err := c.startProbe(channel, "next", 1)
	if err != nil {
		return end, err
	}
	lastChunk, err := c.startProbe(channel, "last", maxWindow)
	if err != nil {
		return end, err
	}
	newest, err := lastChunk.finish(c.link.life, streamEndTimeout)
	if err != nil {
		return end, err
	}
	arrived, err := arrivals.finish(c.link.life, 0)
	if arrived == noStreamMessage {
		return cursorAfter(newest), err
	}
	return streamCursor{next: arrived.offset, anchor: arrived}, err
}

// probeStream returns the first message of a subscription that starts at from.
func (c *rabbitConsumer) probeStream(from any, timeout time.Duration) (streamMessage, error) {
	channel, err := c.conn.Channel()
	if err != nil {
		return noStreamMessage, err
	}
	defer channel.Close()
	probe, err := c.startProbe(channel, from, 1)
	if err != nil {
		return noStreamMessage, err
	}
	return probe.finish(c.link.life, timeout)
}

// streamProbe is a short subscription whose messages yield no rows. It does not use the main channel,
// whose delivery tags must count the source's messages.
type streamProbe struct {
	channel    *amqp.Channel
	tag        string
	limit      int // of messages; some brokers send a whole chunk regardless
	deliveries <-chan amqp.Delivery
}

func (c *rabbitConsumer) startProbe(channel *amqp.Channel, from any, limit int) (p streamProbe, err error) {
	if err := channel.Qos(limit, 0, false); err != nil {
		return p, err
	}
	p = streamProbe{channel: channel, tag: fmt.Sprint(rabbitConsumerTag, "-", from), limit: limit}
	p.deliveries, err = channel.Consume(c.queue, p.tag, false, false, false, false, amqp.Table{streamOffset: from})
	return p, err
}

// finish waits up to timeout for a first message, unsubscribes, and returns the newest message within
// the limit. The broker sends what it has read before it confirms the cancellation.
func (p streamProbe) finish(ctx context.Context, timeout time.Duration) (streamMessage, error) {
	newest, count := noStreamMessage, 0
	record := func(d amqp.Delivery) {
		if offset, ok := d.Headers[streamOffset].(int64); ok && count < p.limit {
			newest = streamMessage{offset, xxh3.Hash(d.Body)}
			count++
		}
	}
	wait, cancel := osclock.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case d := <-p.deliveries:
		record(d)
	case <-wait.Done():
	}
	if err := p.channel.Cancel(p.tag, false); err != nil {
		return noStreamMessage, err
	}
	for d := range p.deliveries {
		record(d)
	}
	if p.channel.IsClosed() {
		return noStreamMessage, amqp.ErrClosed
	}
	return newest, nil
}

// refusedAsStream reports whether err says that the queue is no stream, and whether it is a quorum queue.
// AMQP has no other way to learn the type of a queue. The broker closes the channel on which it refuses.
func refusedAsStream(err error) (refused, quorum bool) {
	e, ok := errors.AsType[*amqp.Error](err)
	if !ok || e.Code != amqp.PreconditionFailed || !strings.Contains(e.Reason, streamOffset) {
		return false, false
	}
	return true, strings.HasSuffix(e.Reason, "rabbit_quorum_queue")
}
