// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/flow/relay/remote/channel"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
)

const (
	// slotBytes is the size up to which waiting batches are merged into one slot. A round trip costs
	// about as much as sending 16 KiB, so small batches must not take one each.
	slotBytes = 256 << 10
	// closeWait is how long the last frames of a stream may take.
	closeWait = time.Second
)

// Status describes one end of a link.
type Status struct {
	// Queued is set if the end has taken batches from its relay that are not in the slot yet.
	Queued bool
	// InFlight is set while the slot is occupied.
	InFlight bool
	// Unresolved counts the batches that wait for acknowledgements.
	Unresolved int
	// Broken is set once rows may have been lost.
	Broken bool
}

// Moving reports whether a batch has not been admitted at the receiving end.
func (s Status) Moving() bool { return s.Queued || s.InFlight }

// Busy reports whether ending the link would lose a row or an acknowledgement.
func (s Status) Busy() bool { return s.Moving() || s.Unresolved > 0 }

// Outlet is the sending end of a link: a *Sender or a *Bridge. It is safe for concurrent use.
type Outlet interface {
	// Run works until ctx ends, or until the outlet is retired and has nothing unresolved.
	Run(ctx context.Context)
	// Tick must be called about every 100 ms.
	Tick(now vtime.Mono)
	Status() Status
	// Retire detaches the outlet from its relay and fails the batches that it has not sent.
	Retire(reason error)
}

// queued is a batch that still counts toward the CAPACITY of its relay.
type queued struct {
	*batch.Batch
	seq uint64
}

// SenderConfig configures a Sender.
type SenderConfig struct {
	Relay   *owner.Owner
	Encoder *Encoder
	// Attached is set if acknowledgements wait for the receiving end.
	Attached bool
	Streams  *upstream.Streams
	// Dial returns a stream to the Inlet. It retries until ctx ends.
	Dial func(ctx context.Context) (peer.Stream, error)
	// Broken is called at most once, from Run, when rows may have been lost. The sender then applies
	// backpressure until it ends.
	Broken func(error)
	// Dropped, if set, is called before Broken. It reports whether the relay has been dropped, and may wait
	// for that to be decided. Run then fails the remaining rows and returns instead.
	Dropped func(context.Context) bool
	// Guard calls a function and handles its panic.
	Guard func(func())
}

// Sender sends the batches of a relay to another node. It connects when it has the first one.
type Sender struct {
	config SenderConfig
	source *owner.Subscription
	wake   chan struct{}

	// Owned by Run.
	out       []byte
	taken     []taken
	abandoned *upstream.AbandonedSet // as the peer knows it

	// Lineages are called with mu held. They never call back into a Sender.
	mu      sync.Mutex
	machine channel.Sender
	queue   []queued
	filling bool // batches have left the queue and are not in the machine yet
	retired bool
	broken  error
	stream  peer.Stream // nil while there is none
	meter   meter
}

// taken is a batch in Sender.out.
type taken struct {
	*batch.Batch
	head int // the offset of its frame
}

// NewSender returns a sender that is attached to its relay. The caller must call Run and Retire.
func NewSender(c SenderConfig) *Sender {
	s := &Sender{config: c, wake: make(chan struct{}, 1)}
	c.Encoder.join(s)
	s.source = c.Relay.Attach(s, c.Attached)
	return s
}

// Offer implements owner.Consumer. The relay's CAPACITY bounds the queue.
func (s *Sender) Offer(b *batch.Batch, seq uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retired {
		return false
	}
	if s.queue = append(s.queue, queued{b, seq}); s.machine.Ready() {
		signal(s.wake)
	}
	return true
}

// Status implements Outlet.
func (s *Sender) Status() Status {
	caughtUp := s.source.CaughtUp() // first, because a batch moves from there to the queue
	s.mu.Lock()
	defer s.mu.Unlock()
	return Status{
		Queued: !caughtUp && !s.retired || len(s.queue) > 0, InFlight: s.filling || !s.machine.Ready(),
		Unresolved: s.machine.Unresolved(), Broken: s.broken != nil,
	}
}

// Retire implements Outlet.
func (s *Sender) Retire(reason error) {
	s.source.Leave(reason)
	s.config.Encoder.leave(s)
	s.mu.Lock()
	dropped := s.queue
	s.queue, s.retired = nil, true
	s.mu.Unlock()
	for _, q := range dropped {
		q.Fail(reason)
		s.source.Started(q.seq)
	}
	signal(s.wake)
}

// Tick implements Outlet.
func (s *Sender) Tick(now vtime.Mono) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != nil {
		s.machine.Touch(now)
	} else if s.broken = s.machine.Tick(now); s.broken != nil && s.stream != nil {
		_ = s.stream.Close() // ends the session
	}
}

// Run implements Outlet.
func (s *Sender) Run(ctx context.Context) {
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.machine.Fail(fault.New(fault.RelayClosed, "relay.Send", s.config.Relay.Ref(), "the channel has ended", nil))
	}()
	for s.awaitBatch(ctx) {
		// The stream outlives ctx for a moment, so that it can end in order.
		streamCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		dialed := context.AfterFunc(ctx, cancel)
		stream, err := s.config.Dial(streamCtx)
		if dialed(); err == nil {
			err = s.session(ctx, stream)
		}
		if cancel(); err != nil && ctx.Err() == nil && stream != nil {
			if s.config.Dropped != nil && s.config.Dropped(ctx) {
				return
			}
			s.config.Broken(err)
			<-ctx.Done()
		}
	}
}

// awaitBatch reports whether there is a batch to send. It returns false if there will be none.
func (s *Sender) awaitBatch(ctx context.Context) bool {
	for ctx.Err() == nil {
		s.mu.Lock()
		waiting, retired := len(s.queue) > 0, s.retired
		s.mu.Unlock()
		if waiting || retired {
			return waiting
		}
		select {
		case <-s.wake:
		case <-ctx.Done():
		}
	}
	return false
}

// session sends batches on one stream. It returns nil if the stream ends with nothing unresolved.
func (s *Sender) session(ctx context.Context, stream peer.Stream) (err error) {
	s.mu.Lock()
	s.machine, s.stream, s.abandoned = channel.Sender{}, stream, nil
	s.mu.Unlock()

	var readErr error
	read := make(chan struct{})
	go func() {
		defer close(read)
		readErr = errors.New("a panic ended the channel")
		s.config.Guard(func() { readErr = s.readReports(stream) })
	}()
	stop := context.AfterFunc(ctx, func() { // interrupts a write to a peer that does not read
		late, cancel := osclock.WithTimeout(context.Background(), closeWait)
		defer cancel()
		select {
		case <-read:
		case <-late.Done():
			_ = stream.Close()
		}
	})
	defer stop()
	defer func() {
		_ = stream.Close()
		<-read
		s.mu.Lock()
		defer s.mu.Unlock()
		if err != nil && errors.Is(readErr, channel.ErrClosed) && s.machine.Idle() {
			err = nil
		} else if err != nil {
			s.broken = cmp.Or(s.broken, err)
			err = s.broken
		}
		s.meter.end(&s.meter.failed, osclock.Mono())
		s.stream = nil
	}()

	for {
		s.mu.Lock()
		send, idle := len(s.queue) > 0 && s.machine.Ready(), s.machine.Idle()
		done := idle && s.retired || ctx.Err() != nil
		s.mu.Unlock()
		select {
		case <-read:
			return readErr
		default:
		}
		switch {
		case done && idle:
			if _, err := stream.Write([]byte{frameClose}); err == nil {
				_ = stream.CloseWrite()
			}
			return nil
		case done:
			return context.Cause(ctx)
		case send:
			if err := s.sendSlot(stream); err != nil {
				return err
			}
			continue
		}
		select {
		case <-s.wake:
		case <-read:
		case <-ctx.Done():
		}
	}
}

// readReports applies the receiver's reports until the stream ends.
func (s *Sender) readReports(stream io.Reader) error {
	in := newFrameReader(stream)
	var buf []byte
	for {
		if buf = in.section(buf, maxControlBytes); in.err != nil {
			if errors.Is(in.err, io.EOF) {
				return errors.New("the peer ended the channel without closing it")
			}
			return in.err
		}
		report, err := channel.ParseReport(buf)
		if err == nil {
			err = s.handle(report)
		}
		if err != nil {
			return err
		}
	}
}

func (s *Sender) handle(r channel.Report) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := osclock.Mono()
	err := s.machine.Handle(r, now)
	if r.Kind == channel.Admitted && err == nil {
		s.meter.end(&s.meter.admitted, now)
	}
	if r.Kind == channel.Admitted && len(s.queue) > 0 || s.retired {
		signal(s.wake)
	}
	return err
}

// take removes the oldest batch from the queue.
func (s *Sender) take() (q queued, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ok = len(s.queue) > 0; ok {
		q, s.queue[0], s.filling = s.queue[0], queued{}, true
		s.queue = s.queue[1:]
	}
	return q, ok
}

// sendSlot fills the slot and writes it. Each batch that it takes makes room in the relay, which admits
// a waiting one at once. So the batches of several producers share a slot even with CAPACITY 1.
func (s *Sender) sendSlot(stream io.Writer) error {
	s.out, s.taken = s.out[:0], s.taken[:0]
	for len(s.out) < slotBytes && len(s.taken) < channel.MaxSlotBatches {
		q, ok := s.take()
		if !ok {
			break
		}
		s.encode(q)
		s.source.Started(q.seq)
	}

	now := osclock.Mono()
	s.mu.Lock()
	for i, t := range s.taken {
		putHead(s.out[t.head:], s.machine.Send(t.Lineage, uint32(t.Rows()), i < len(s.taken)-1, now))
		t.Record.Release()
	}
	s.meter.begin(len(s.taken), now)
	s.filling = false
	s.mu.Unlock()
	clear(s.taken)
	if len(s.out) == 0 {
		return nil
	}
	_, err := stream.Write(s.out)
	if cap(s.out) > keepBytes {
		s.out = nil
	}
	return err
}

// encode appends the frame of a batch to s.out, with room for its head.
func (s *Sender) encode(q queued) {
	if q.Rows() == 0 {
		q.Settle()
		return
	}
	// A deduplicator must know that a stream was abandoned before it sees a row of the successor.
	if now := s.config.Streams.Abandoned(); now != s.abandoned {
		out, start := beginSection(append(s.out, frameAbandoned))
		s.out, s.abandoned = endSection(appendAbandoned(out, now.List), start), now
	}
	head := len(s.out)
	out, err := s.config.Encoder.append(append(s.out, make([]byte, headBytes)...), s, q.Batch, q.seq)
	if err != nil {
		q.Fail(errBatch(s.config.Relay.Ref(), "cannot be sent to another node", err))
		return
	}
	out, start := beginSection(out)
	s.out = endSection(appendOrigins(out, q.Lineage), start)
	s.taken = append(s.taken, taken{q.Batch, head})
}

func errBatch(relay ident.Ref, what string, cause error) error {
	return fault.New(fault.LinkBroken, "relay", relay, "a batch "+what, cause)
}
