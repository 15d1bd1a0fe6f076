// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"bytes"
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
//	identity: hash of the queue's name (16), time of the first start (8), a recent offset at that time (8)
//
// The time and offset of the identity stand in for the position until there is one.
const (
	streamPartition     = 1
	streamPositionBytes = 20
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
	// from is the argument of the next subscription: "first", "next", a time or an offset.
	from any
	// last is the offset of the last delivery if delivered is set. Otherwise it is a lower bound of the
	// offset at which reading began.
	last      int64
	delivered bool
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

func streamIdentity(queue string, startedNS, offset int64) []byte {
	identity := binary.LittleEndian.AppendUint64([]byte(shortHash(queue)), uint64(startedNS))
	return binary.LittleEndian.AppendUint64(identity, uint64(offset))
}

// openStream subscribes at the stored position. The deliveries are nil if another instance reads the
// stream. If the queue is no stream, the broker refuses; see refusedAsStream.
func (c *rabbitConsumer) openStream() (<-chan amqp.Delivery, error) {
	s := c.source
	c.stream = &rabbitStream{from: "next", unchecked: 1}
	if !s.request.Owns(streamPartition) {
		if _, err := c.probeStream("next", 0); err != nil {
			return nil, err
		}
		s.opened = sdk.SourceOpened{Partitioned: true}
		return nil, nil
	}

	partition := sdk.Partition{Number: streamPartition, Name: c.queue}
	stored := slices.IndexFunc(s.request.Partitions, func(p sdk.Partition) bool {
		return p.Number == streamPartition && len(p.Identity) == 32 && bytes.HasPrefix(p.Identity, []byte(shortHash(c.queue)))
	})
	if stored >= 0 {
		partition = s.request.Partitions[stored]
		if err := c.seekStream(&partition); err != nil {
			return nil, err
		}
	}
	started := osclock.UTC().NS()
	deliveries, err := c.subscribe(s.window)
	if err != nil {
		return nil, err
	}
	if stored < 0 {
		recent, err := c.probeStream("last", streamEndTimeout)
		if err != nil {
			return nil, err
		}
		partition.Identity = streamIdentity(c.queue, started, recent.offset)
		c.reportAbandonedStream()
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
	if len(p.Position) != streamPositionBytes {
		stream.from = "first"
		stream.last = int64(binary.LittleEndian.Uint64(p.Identity[24:]))
		if started := int64(binary.LittleEndian.Uint64(p.Identity[16:])); started != 0 {
			stream.from = time.Unix(0, started)
		}
		return nil
	}
	stored := streamMessage{int64(binary.LittleEndian.Uint64(p.Position)), binary.LittleEndian.Uint64(p.Position[8:])}
	stream.last, stream.delivered = stored.offset, true

	first, err := c.probeStream("first", streamProbeTimeout)
	if err != nil {
		return err
	}
	if first.offset < 0 || first.offset > stored.offset {
		// Only its next message shows whether an empty stream is a new one.
		stream.from = "first"
		return nil
	}
	found, err := c.probeStream(stored.offset, streamProbeTimeout)
	if err != nil {
		return err
	}
	if found == stored {
		stream.from = stored.offset + 1
		return nil
	}
	stream.from, stream.last, stream.delivered = "first", -1, false
	p.Identity, p.Position = streamIdentity(c.queue, 0, -1), nil
	c.source.gap(fmt.Sprintf("stream %q was created again, so any messages after offset %d of the old one are lost; "+
		"reading the new stream from its beginning", c.queue, stored.offset), 0)
	return nil
}

// advanceStream returns the position of a delivery, and reports the messages that were removed before it.
func (c *rabbitConsumer) advanceStream(d *amqp.Delivery) (position []byte, err error) {
	stream := c.stream
	offset, ok := d.Headers[streamOffset].(int64)
	if !ok { // another implementation of AMQP has ignored the argument
		offset = stream.last + 1
	}
	if stream.delivered && offset <= stream.last {
		return nil, fmt.Errorf("stream %q has returned to offset %d; it may have been created again", c.queue, offset)
	}
	if missing := offset - stream.last - 1; missing > stream.unchecked && stream.from != "next" {
		// Retention removes the oldest messages, so none is lost while an earlier one remains.
		first, err := c.probeStream("first", streamProbeTimeout)
		if err != nil {
			return nil, err
		}
		if first.offset > stream.last {
			c.source.gap(fmt.Sprintf("stream %q removed messages between offsets %d and %d before they were read; "+
				"raise its retention", c.queue, max(stream.last, 0), offset), 0)
		} else if stream.delivered && missing <= maxUncheckedOffsets {
			stream.unchecked = missing
		}
	}
	stream.from, stream.last, stream.delivered = offset+1, offset, true
	return streamMessage{offset, xxh3.Hash(d.Body)}.position(), nil
}

// probeStream returns the first message of a subscription that starts at from. It uses a channel of its
// own, so that the delivery tags of the main one count the source's messages.
func (c *rabbitConsumer) probeStream(from any, timeout time.Duration) (streamMessage, error) {
	none := streamMessage{offset: -1}
	channel, err := c.conn.Channel()
	if err != nil {
		return none, err
	}
	defer channel.Close()
	if err := channel.Qos(1, 0, false); err != nil {
		return none, err
	}
	deliveries, err := channel.Consume(c.queue, rabbitConsumerTag, false, false, false, false, amqp.Table{streamOffset: from})
	if err != nil {
		return none, err
	}
	wait, cancel := osclock.WithTimeout(c.link.life, timeout)
	defer cancel()
	var first amqp.Delivery
	select {
	case first = <-deliveries:
	case <-wait.Done():
		// A slow broker sends the message before its reply.
		if err := channel.Cancel(rabbitConsumerTag, false); err != nil {
			return none, err
		}
		first = <-deliveries
	}
	if offset, ok := first.Headers[streamOffset].(int64); ok {
		return streamMessage{offset, xxh3.Hash(first.Body)}, nil
	}
	if channel.IsClosed() {
		return none, amqp.ErrClosed
	}
	return none, nil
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
