// SPDX-License-Identifier: Apache-2.0

package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// pauseBuffer holds the messages that arrive during a pause under a lossy quiesce mode. None has a tag.
type pauseBuffer struct {
	active   bool
	messages []message
	bytes    int64
}

// bufferedSize is what a message counts toward BUFFER MAX SIZE. It is never zero, so that the number of
// messages is bounded too.
func bufferedSize(m message) int64 { return int64(max(1, len(m.payload)+len(m.headers))) }

// Pause implements sdk.Pauser. Under SUSPEND the window stops the broker, and nothing else is needed.
func (s *source) Pause(_ context.Context, paused bool) error {
	if s.request.Quiesce.Mode == descriptor.Suspend {
		return nil
	}
	s.mu.Lock()
	var unread []message
	if paused {
		// MQTT acknowledges in order, so unread messages would delay the acknowledgements of all that are
		// buffered or dropped after them.
		unread = slices.Clone(s.incoming)
		for i := range s.incoming {
			s.incoming[i].tag = 0
		}
	}
	for _, m := range s.pause.messages {
		s.queueLocked(m)
	}
	s.pause, s.status.warned = pauseBuffer{active: paused}, false
	s.mu.Unlock()
	s.acknowledgeEarly(unread)
	return nil
}

// acknowledgeEarly acknowledges messages that have not been processed.
func (s *source) acknowledgeEarly(messages []message) {
	if err := s.consumer.acknowledge(messages); err != nil {
		s.link.abort(err)
	}
}

// bufferLocked applies the quiesce mode to a message.
func (s *source) bufferLocked(m message) {
	const warning = "the buffer of a paused ingestor is full; dropping messages"
	p, quiesce, size := &s.pause, s.request.Quiesce, bufferedSize(m)
	if quiesce.Mode == descriptor.Drop {
		s.status.dropped++
		return
	}
	for quiesce.DropOldest && size <= quiesce.BufferBytes && p.bytes+size > quiesce.BufferBytes {
		p.bytes -= bufferedSize(p.messages[0])
		p.messages[0], p.messages = message{}, p.messages[1:]
		s.dropLocked(warning)
	}
	if p.bytes+size > quiesce.BufferBytes {
		s.dropLocked(warning)
		return
	}
	m.tag = 0
	p.messages, p.bytes = append(p.messages, m), p.bytes+size
	s.status.buffered++
}

// parkTimeout is how long the messages of a closed source wait for a successor.
const parkTimeout = 5 * time.Minute

// parking carries from one source to the next what the broker will not tell again: unread messages that
// it does not retain, and unreported gaps. ALTER closes a paused source and opens another, and so does
// the host after a failure.
type parking struct{ bySource sync.Map }

type parkedMessages struct {
	messages []message
	status   status
	expiry   osclock.Timer
}

func (s *source) parkingKey() string { return fmt.Sprint(s.request.ID, "/", s.request.Instance) }

// park keeps the unread messages of a closed source if a successor is expected, and otherwise logs
// their loss.
func (s *source) park(failed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	unread := slices.DeleteFunc(append(s.incoming, s.pause.messages...), func(m message) bool { return m.tag != 0 })
	s.incoming, s.pause.messages = nil, nil
	log, all, key := s.log, &s.parked.bySource, s.parkingKey()
	lose := func() {
		if len(unread) > 0 {
			log.Warn("dropped unread messages that the broker will not redeliver", "messages", len(unread))
		}
	}
	if !failed && !s.pause.active || len(unread) == 0 && s.status.dropped == 0 && len(s.status.gaps) == 0 {
		lose()
		return
	}
	p := &parkedMessages{
		messages: unread,
		status:   status{buffered: s.status.buffered, dropped: s.status.dropped, gaps: s.status.gaps},
	}
	p.expiry = osclock.AfterFunc(parkTimeout, func() {
		if all.CompareAndDelete(key, p) {
			lose()
		}
	})
	all.Store(key, p)
}

// unpark takes over the messages of a predecessor. It precedes the consumer's goroutines.
func (s *source) unpark() {
	if value, ok := s.parked.bySource.LoadAndDelete(s.parkingKey()); ok {
		p := value.(*parkedMessages)
		p.expiry.Stop()
		s.status = p.status
		for _, m := range p.messages {
			s.queueLocked(m)
		}
	}
}
