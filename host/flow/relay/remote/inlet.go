// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/flow/relay/remote/channel"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/operator/upstream"
)

// partialDelay is how long acknowledgements of parts of a batch are gathered.
const partialDelay = 2 * time.Millisecond

// InletConfig configures an Inlet.
type InletConfig struct {
	Relay  *owner.Owner
	Format Format
	// Partitions is the number of partitions of keys on this node; see runtime.Partitions.
	Partitions int
	Streams    *upstream.Streams
	Alloc      memory.Allocator
	Log        *slog.Logger
	// Guard calls a function and handles its panic.
	Guard func(func())
}

// Inlet is the receiving end of a link. It is safe for concurrent use.
type Inlet struct {
	// Producer is its route into the relay. Pausing it applies backpressure to the sending end.
	*owner.Producer
	config InletConfig

	mu      sync.Mutex
	current *receiver // of the newest stream, or nil
	retired bool
	cut     bool
}

// NewInlet returns an inlet without a stream.
func NewInlet(c InletConfig) *Inlet { return &Inlet{Producer: c.Relay.NewProducer(), config: c} }

// Status returns the state of the current stream.
func (in *Inlet) Status() Status {
	in.mu.Lock()
	r := in.current
	in.mu.Unlock()
	if r == nil {
		return Status{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return Status{InFlight: r.machine.InFlight(), Unresolved: r.machine.Unresolved()}
}

// Retire stops admitting batches. The stream closes when the earlier ones are resolved.
func (in *Inlet) Retire() { in.end(false) }

// Cut stops admitting batches and reporting on earlier ones. It must be called before the relay's
// consumers leave, or the last of them could acknowledge rows that the others never saw.
func (in *Inlet) Cut() { in.end(true) }

func (in *Inlet) end(cut bool) {
	in.Pause()
	in.mu.Lock()
	defer in.mu.Unlock()
	in.retired, in.cut = true, in.cut || cut
	if in.current != nil {
		in.current.end(in.cut)
	}
}

// Ended reports whether Retire or Cut was called.
func (in *Inlet) Ended() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.retired
}

// Serve accepts the stream of a Sender and receives from it until it or ctx ends. A newer stream
// replaces an older one, whose sender has restarted and so no longer waits for acknowledgements.
func (in *Inlet) Serve(ctx context.Context, stream peer.Stream) {
	decoder, err := newBodyDecoder(in.config.Format)
	r := &receiver{Inlet: in, decoder: decoder, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
	in.mu.Lock()
	previous := in.current
	if in.retired {
		err = errors.New("the route no longer exists")
	} else if err == nil {
		in.current = r
	}
	in.mu.Unlock()
	if err != nil {
		Reject(stream, err)
		return
	}
	defer func() {
		in.mu.Lock()
		defer in.mu.Unlock()
		if in.current == r {
			in.current = nil
		}
	}()
	if previous != nil {
		previous.end(true)
	}
	if Accept(stream) != nil {
		return
	}

	var reader sync.WaitGroup
	reader.Go(func() {
		defer r.end(true)
		in.config.Guard(func() { r.read(stream) })
	})
	defer reader.Wait()
	defer stream.Close()
	defer close(r.stopped)
	defer context.AfterFunc(ctx, func() { r.end(true) })()
	r.report(stream)
}

// receiver is the state of one stream.
type receiver struct {
	*Inlet
	wake    chan struct{} // there may be something to report
	stopped chan struct{} // closed when nothing more is reported

	// Owned by read.
	decoder              *bodyDecoder
	keys, marks, origins []byte

	mu      sync.Mutex
	machine channel.Receiver
	closing bool // end the stream once the machine is idle
	// last has the final reports once the stream must end. The machine's later ones are discarded.
	last  []channel.Report
	final bool
}

// end ends the stream: now, or else when nothing is unresolved.
func (r *receiver) end(now bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closing = true
	r.finishLocked(now)
	signal(r.wake)
}

func (r *receiver) finishLocked(now bool) {
	if r.final || !now && (!r.closing || r.machine.Unresolved() > 0 && !r.machine.InFlight()) {
		return
	}
	r.machine.AckPartial()
	if r.last, r.final = r.machine.Take(nil), true; r.machine.Idle() {
		r.last = append(r.last, channel.Report{Kind: channel.Close})
	}
}

// update calls the machine and has its reports sent.
func (r *receiver) update(f func(*channel.Receiver)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	hadPartial := r.machine.HasPartial()
	if f(&r.machine); r.machine.Pending() || r.machine.HasPartial() && !hadPartial {
		signal(r.wake)
	}
}

// report writes the machine's reports until the stream must end.
func (r *receiver) report(stream peer.Stream) {
	progress, partial := osclock.NewAlarm(channel.ProgressInterval), osclock.NewAlarm(time.Hour)
	defer progress.Stop()
	defer partial.Stop()
	var reports []channel.Report
	var out []byte
	for gathering := false; ; {
		select {
		case <-r.wake:
		case <-progress.C():
			progress.Reset(channel.ProgressInterval)
			r.update((*channel.Receiver).Tick)
		case <-partial.C():
			gathering = false
			r.update((*channel.Receiver).AckPartial)
		}
		r.mu.Lock()
		r.finishLocked(false)
		final := r.final
		if reports = r.last; !final {
			reports = r.machine.Take(reports)
		}
		if !gathering && r.machine.HasPartial() {
			gathering = true
			partial.Reset(partialDelay)
		}
		r.mu.Unlock()

		out = out[:0]
		for _, report := range reports {
			b, start := beginSection(out)
			out = endSection(report.Append(b), start)
		}
		if final {
			defer osclock.AfterFunc(closeWait, func() { _ = stream.Close() }).Stop()
		}
		if len(out) > 0 {
			if _, err := stream.Write(out); err != nil {
				return
			}
		}
		if final {
			_ = stream.CloseWrite()
			return
		}
	}
}

// read publishes the batches of the stream until it ends. It reads a whole slot before it waits for the
// relay, so that a stalled relay leaves no bytes in the flow control window of the connection.
func (r *receiver) read(stream peer.Stream) {
	in := newFrameReader(stream)
	admitted := make(chan struct{}, 1)
	pub := &batch.Publication{Admitted: func() { signal(admitted) }}
	var slot [][]*batch.Batch
	defer func() {
		for _, bundles := range slot {
			for _, b := range bundles {
				b.Fail(fault.New(fault.RelayClosed, "relay.Receive", r.config.Relay.Ref(), "the channel has ended", nil))
			}
		}
	}()
	for {
		bundles, more, err := r.readBatch(in)
		if err != nil {
			if in.err == nil && !errors.Is(err, channel.ErrClosed) {
				r.config.Log.Error("a channel is closed because of a protocol error", "error", err,
					"domain", r.config.Relay.Ref().Domain, "relay", r.config.Relay.Ref().Name)
			}
			return
		}
		if slot = append(slot, bundles); more {
			continue
		}
		for i := range slot {
			for len(slot[i]) > 0 {
				if pub.Batch, slot[i] = slot[i][0], slot[i][1:]; !r.Publish(pub) {
					select {
					case <-admitted:
					case <-r.stopped:
						return
					}
				}
			}
			r.update((*channel.Receiver).Admit)
		}
		clear(slot)
		pub.Batch, slot = nil, slot[:0]
	}
}

// readBatch returns the bundles of the next batch, which are none if it is invalid.
func (r *receiver) readBatch(in *frameReader) (bundles []*batch.Batch, more bool, err error) {
	kind := in.fixed(1)[0]
	for ; kind == frameAbandoned; kind = in.fixed(1)[0] {
		r.origins = in.section(r.origins, maxControlBytes)
		all, err := decodeAbandoned(r.origins)
		if err != nil || in.err != nil {
			return nil, false, errors.Join(in.err, err)
		}
		r.config.Streams.Abandon(all...)
	}
	switch {
	case in.err != nil:
		return nil, false, in.err
	case kind == frameClose:
		return nil, false, channel.ErrClosed
	case kind != frameBatch:
		return nil, false, fmt.Errorf("the peer sent a frame of type %d", kind)
	}

	head, columns := in.head(), in.buffer(r.config.Alloc)
	defer columns.Release()
	r.keys = in.section(r.keys, MaxBatchBytes)
	r.marks = in.section(r.marks, MaxBatchBytes)
	if r.origins = in.section(r.origins, MaxBatchBytes); in.err != nil {
		return nil, false, in.err
	}
	if head.Rows > maxRows {
		return nil, false, fmt.Errorf("the peer sent a batch of %d rows", head.Rows)
	}
	var d *channel.Delivery
	if r.update(func(m *channel.Receiver) { d, err = m.Receive(head) }); err != nil {
		return nil, false, err
	}
	b, origins, err := r.decode(head, columns)
	var lin lineage.Lineage
	if d != nil {
		whole := &part{receiver: r, delivery: d, origins: origins, unapplied: new(1)}
		whole.holds.Store(1)
		lin = lineage.Of(whole, int(head.Rows))
	}
	if err != nil {
		err = errBatch(r.config.Relay.Ref(), "from another node is invalid", err)
		r.config.Log.Error("a batch is rejected", "error", err)
		lin.Fail(err)
		return nil, head.More, nil
	}
	b.Lineage = lin
	if r.config.Relay.Ordered() {
		return []*batch.Batch{b}, head.More, nil
	}
	return split(b, r.config.Partitions, r.config.Alloc), head.More, nil
}

func (r *receiver) decode(head channel.Head, columns *memory.Buffer) (*batch.Batch, *origin.Table, error) {
	origins, err := decodeOrigins(r.origins, head.Rows, r.config.Streams)
	if err != nil {
		return nil, nil, err
	}
	b, err := r.decoder.decode(columns, r.keys, r.marks)
	if err == nil && b.Rows() != int(head.Rows) {
		err = fmt.Errorf("it has %d rows instead of %d", b.Rows(), head.Rows)
		b.Record.Release()
	}
	return b, origins, err
}

// split divides a bundle among the partitions of this node, and takes ownership of it. The sender may
// have another number of them. A key in a bundle of the wrong partition would run on two lanes, and its
// rows could overtake each other.
func split(b *batch.Batch, partitions int, alloc memory.Allocator) (bundles []*batch.Batch) {
	partition := func(g batch.Group) int { return int(g.KeyGroup()) % partitions }
	mixed := false
	for _, g := range b.Groups {
		if mixed = partition(g) != partition(b.Groups[0]); mixed {
			break
		}
	}
	if !mixed {
		return []*batch.Batch{b}
	}
	rows, row := make([][]uint32, partitions), uint32(0)
	for _, g := range b.Groups {
		for list := &rows[partition(g)]; row < g.End; row++ {
			*list = append(*list, row)
		}
	}
	for _, chosen := range rows {
		if len(chosen) > 0 {
			b.Share(2)
			bundles = append(bundles, b.Select(chosen, alloc))
		}
	}
	b.Settle()
	return bundles
}

// part is a holder of rows of a delivery. It is the lineage.Block of received batches.
type part struct {
	receiver *receiver
	delivery *channel.Delivery
	origins  *origin.Table
	// members is nil for the holder that the delivery began with.
	members *lineage.Members
	holds   atomic.Int64
	// unapplied counts the holders of the delivery that delay an epoch, under receiver.mu. It is nil if
	// this holder is not one of them.
	unapplied *int
}

var _ lineage.Divisible = (*part)(nil)

func (p *part) Origins() *origin.Table { return p.origins }

func (p *part) Hold(n int) { p.holds.Add(int64(n)) }

func (p *part) Release() {
	switch left := p.holds.Add(-1); {
	case left < 0:
		panic("remote: a batch was released more often than held")
	case left > 0:
	default:
		p.receiver.update(p.remove)
	}
}

func (p *part) remove(m *channel.Receiver) {
	if p.members == nil {
		m.ReleaseWhole(p.delivery)
	} else {
		m.ReleasePart(p.delivery, *p.members)
	}
	if p.unapplied == nil {
		return
	}
	*p.unapplied--
	if *p.unapplied == 0 {
		m.Apply(p.delivery)
	}
}

func (p *part) Fail(members lineage.Members, reason error) {
	p.receiver.update(func(m *channel.Receiver) {
		if p.unapplied == nil {
			m.FailApplied(p.delivery, members, reason)
		} else {
			m.Fail(p.delivery, members, reason)
		}
	})
}

func (p *part) Touch(int64) { p.receiver.update(func(m *channel.Receiver) { m.Touch(p.delivery) }) }

func (p *part) Divide(members lineage.Members) lineage.Run { return p.divide(members, p.unapplied) }

func (p *part) Applied(members lineage.Members) lineage.Run { return p.divide(members, nil) }

func (p *part) divide(members lineage.Members, unapplied *int) lineage.Run {
	c := &part{receiver: p.receiver, delivery: p.delivery, origins: p.origins, members: &members, unapplied: unapplied}
	c.holds.Store(1)
	p.receiver.update(func(m *channel.Receiver) {
		m.Divide(p.delivery, members)
		if unapplied != nil {
			*unapplied++
		}
	})
	return lineage.Run{Block: c, Members: members}
}
