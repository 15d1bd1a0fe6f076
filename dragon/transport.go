// SPDX-License-Identifier: Apache-2.0

package dragon

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/raftio"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Raft has two streams to each peer, so that votes and heartbeats never stand behind entries.
var (
	votesOperation   = peer.Operation{Name: "raft.votes", Class: peer.Control, Slots: 4}
	entriesOperation = peer.Operation{Name: "raft.entries", Class: peer.Control, Slots: 4}
)

const (
	// queuedBytes and queuedFrames bound what waits for one stream. What finds no room is dropped, and Raft sends it again.
	queuedBytes  = 16 << 20
	queuedFrames = 1024
	// stall is how long a stream may take to open, or to accept one piece of a frame.
	stall = 5 * time.Second
)

// address is the name of a node in Raft's membership. The network resolves it, so a node that moves changes nothing there.
func address(n ident.Node) string { return n.String() + ".node" }

// addressed is the node of an address; 0 for none.
func addressed(text string) ident.Node {
	n, _ := strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(text, "n"), ".node"), 10, 64)
	return ident.Node(n)
}

// transport carries Raft over a peer.Network. It hides every loss from Dragonboat, whose breaker would hold heartbeats back for up to 1.5 s.
type transport struct {
	log        *Log
	deployment uint64
	messages   raftio.MessageHandler
	chunks     raftio.ChunkHandler
	// network is nil until Connect: everything is dropped.
	network atomic.Pointer[peer.Network]
	// sending maps each open *transfer to the index of its snapshot.
	sending sync.Map
	// renewing holds snapshots back; see snapshotMoved.
	renewing atomic.Bool
	// told is the highest commit index that left this node.
	told     atomic.Uint64
	reached  reached
	progress progress
	// delivering is held for reading while Dragonboat is called, so that Close can wait for that.
	delivering sync.RWMutex
}

// Connect lets the replica talk to the others; once. Until then it has neither voted nor learned anything.
func (l *Log) Connect(n peer.Network) {
	t := l.transport
	if l.snapshotMoved() {
		t.renewing.Store(true)
		l.workers.Go(l.renewSnapshot)
	}
	t.network.Store(&n)
	n.Handle(votesOperation, t.receive)
	n.Handle(entriesOperation, t.receive)
	n.Handle(snapshotOperation, t.receiveSnapshot)
	n.Receive(reachedTopic, t.reached.hear)
	l.workers.Go(func() { l.tellReached(n) })
	l.workers.Go(t.sendHeartbeats)
}

// Create is called once by a NodeHost.
func (t *transport) Create(_ config.NodeHostConfig, messages raftio.MessageHandler, chunks raftio.ChunkHandler) raftio.ITransport {
	t.messages, t.chunks = messages, chunks
	return t
}

func (*transport) Validate(text string) bool { return text == address(addressed(text)) }
func (*transport) Name() string              { return "link" }
func (*transport) Start() error              { return nil }
func (*transport) Close() error              { return nil }

// deliver calls into Dragonboat, unless the log is closed or the sender is a member no more.
func (t *transport) deliver(from ident.Node, f func() bool) bool {
	t.delivering.RLock()
	defer t.delivering.RUnlock()
	return t.log.ctx.Err() == nil && !t.log.State().Dropped(from) && f()
}

func (t *transport) receive(_ context.Context, from peer.Caller, s peer.Stream) {
	r := bufio.NewReader(s)
	if !t.greeted(from.Node, r) {
		return
	}
	for {
		var batch raftpb.MessageBatch
		if readFrame(r, &batch) != nil {
			return
		}
		batch, any := acceptable(batch, address(from.Node), t.deployment)
		if any && !t.deliver(from.Node, func() bool { return t.step(batch) }) {
			return
		}
	}
}

// greeted reads which start of this node the sender has in its state. A folder that is an old copy has forgotten votes and entries, and so
// must not hear a single message.
func (t *transport) greeted(from ident.Node, r io.Reader) bool {
	var known ident.Incarnation
	if binary.Read(r, binary.LittleEndian, &known) != nil || t.log.State().Dropped(from) {
		return false
	}
	if own := t.log.incarnation; known > own || known == own && !t.log.proposed.Load() {
		t.oldCopy(fmt.Sprintf("its start count is %d, but %s has already seen start %d", own, from, known))
		return false
	}
	return true
}

// step hands a batch to Raft. A heartbeat or reminder names only what this node has confirmed, so one beyond the log proves that entries were lost.
func (t *transport) step(batch raftpb.MessageBatch) bool {
	for i := range batch.Requests {
		if m := &batch.Requests[i]; (m.Type == raftpb.Heartbeat || m.Type == raftpb.NoOP) && m.Commit > uint64(t.log.Stored()) {
			t.oldCopy(fmt.Sprintf("its log ends at revision %d, and it had confirmed %d to %s", t.log.Stored(), m.Commit, ident.Node(m.From)))
			return false
		}
	}
	t.progress.received(batch.Requests)
	t.messages(batch)
	return true
}

func (t *transport) oldCopy(proof string) {
	t.log.cancel()
	t.log.machine.fatal("the data directory is an old copy",
		fault.New(fault.ClusterRetired, "dragon", ident.Ref{}, "is an old copy: "+proof, nil))
}

// GetConnection never fails and never waits.
func (t *transport) GetConnection(ctx context.Context, target string) (raftio.IConnection, error) {
	return t.connect(ctx, addressed(target)), nil
}

// connect returns a connection that opens its streams on first use. The caller must close it.
func (t *transport) connect(ctx context.Context, to ident.Node) *connection {
	c := &connection{t: t}
	ctx, c.cancel = context.WithCancel(ctx)
	for op, q := range map[peer.Operation]*queue{votesOperation: &c.votes, entriesOperation: &c.entries} {
		q.frames = make(chan []byte, queuedFrames)
		c.senders.Go(func() { q.send(ctx, &outgoing{t: t, to: to, op: op}) })
	}
	return c
}

// connection is the way to one peer, as Dragonboat sees it.
type connection struct {
	t              *transport
	votes, entries queue
	probe          largeProbe
	cancel         context.CancelFunc
	senders        sync.WaitGroup
}

func (c *connection) Close() {
	c.cancel()
	c.senders.Wait()
}

func (c *connection) SendMessageBatch(batch raftpb.MessageBatch) error {
	if c.t.network.Load() == nil { // the log may still be opening
		return nil
	}
	votes, entries := batch, batch
	votes.Requests, entries.Requests = nil, nil
	for _, m := range batch.Requests {
		c.t.amend(&m)
		newCommit := c.t.progress.sent(&m)
		switch {
		case m.Type == raftpb.Heartbeat && !newCommit && c.t.log.State().Nodes[ident.Node(m.To)].Worker:
			// Workers hold no elections, so the slower rate of sendHeartbeats is enough.
		case m.Type == raftpb.Replicate && !c.probe.admit(&m, c.entries.bytes.Load() > 0):
		case m.Type == raftpb.Replicate, len(m.Entries) > 0:
			entries.Requests = append(entries.Requests, m)
		case m.Type != raftpb.Propose:
			votes.Requests = append(votes.Requests, m)
		}
	}
	c.votes.offer(&votes)
	c.entries.offer(&entries)
	return nil
}

// amend changes a message on its way out.
func (t *transport) amend(m *raftpb.Message) {
	switch m.Type {
	case raftpb.Propose: // what ProposeIn gave to a leader must not reach its successor
		m.Entries = slices.DeleteFunc(slices.Clone(m.Entries), func(e raftpb.Entry) bool { return e.ClientID == t.log.termSession.ClientID })
	case raftpb.Replicate:
		// Dragonboat sends entries before it has stored them, and a sole voter counts them as committed by then. A learner would apply what
		// a crash of the voter takes back. The next heartbeat tells the rest.
		if m.Commit > uint64(t.log.State().Revision) {
			m.Commit = min(m.Commit, uint64(t.log.Stored()))
		}
		fallthrough
	case raftpb.Heartbeat:
		for told := t.told.Load(); m.Commit > told && !t.told.CompareAndSwap(told, m.Commit); {
			told = t.told.Load()
		}
	case raftpb.ReadIndexResp:
		// When one round confirms several reads, Dragonboat answers all of them in the name of the last, which so may get the index of
		// an earlier one. Leases need a read to show whatever any node has applied.
		m.LogIndex = max(m.LogIndex, t.told.Load(), uint64(t.log.State().Revision))
	}
}

// queue holds the frames of one stream.
type queue struct {
	frames chan []byte
	bytes  atomic.Int64
}

func (q *queue) offer(batch *raftpb.MessageBatch) {
	if len(batch.Requests) == 0 || q.bytes.Load() >= queuedBytes {
		return
	}
	frame := frameOf(batch)
	select {
	case q.frames <- frame:
		q.bytes.Add(int64(len(frame)))
	default:
	}
}

func (q *queue) send(ctx context.Context, out *outgoing) {
	defer out.close()
	for {
		select {
		case <-ctx.Done():
			return
		case frame := <-q.frames:
			// A stream that lay idle may lead to a process that has ended since. The loss of a vote would cost another election timeout.
			reused := out.stream != nil
			err := out.write(ctx, frame)
			if err != nil && reused {
				err = out.write(ctx, frame)
			}
			q.bytes.Add(-int64(len(frame)))
			for err != nil && len(q.frames) > 1 {
				q.bytes.Add(-int64(len(<-q.frames)))
			}
		}
	}
}

// outgoing is a stream that is opened by the first write, and again by the first after a failure.
type outgoing struct {
	t      *transport
	to     ident.Node
	op     peer.Operation
	stream peer.Stream
	cancel context.CancelFunc
}

func (o *outgoing) write(ctx context.Context, frame []byte) error {
	if o.stream == nil {
		ctx, o.cancel = context.WithCancel(ctx)
		if err := o.within(stall, func() error { return o.open(ctx) }); err != nil {
			return err
		}
	}
	for piece := range slices.Chunk(frame, pieceBytes) {
		if err := o.within(stall, func() error { _, err := o.stream.Write(piece); return err }); err != nil {
			return err
		}
	}
	return nil
}

func (o *outgoing) open(ctx context.Context) error {
	network := o.t.network.Load()
	if network == nil {
		return fault.New(fault.LinkUnreachable, o.op.Name, ident.Ref{}, "this node has no link", nil)
	}
	s, err := (*network).Open(ctx, o.to, o.op)
	if err != nil {
		return err
	}
	o.stream = s
	if err := binary.Write(s, binary.LittleEndian, o.t.log.State().Nodes[o.to].Incarnation); err != nil || o.op == snapshotOperation {
		return err
	}
	return o.t.remind(o.to, s)
}

// within gives the stream up when f fails or takes too long.
func (o *outgoing) within(limit time.Duration, f func() error) error {
	defer osclock.AfterFunc(limit, o.cancel).Stop()
	err := f()
	if err != nil {
		o.close()
	}
	return err
}

func (o *outgoing) close() {
	if o.stream != nil {
		_ = o.stream.Close()
		o.stream = nil
	}
	if o.cancel != nil {
		o.cancel()
	}
}
