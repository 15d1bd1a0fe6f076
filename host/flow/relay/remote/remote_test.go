// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/flow/recycler"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/test/kit/require"
)

var testOperation = peer.Operation{Name: "test", Class: peer.Relay}

// formats returns an unbranched and a branched format with rows of 64 bytes.
func formats(t testing.TB) (plain, branched Format) {
	g := nodetest.Graph(t, `CREATE SCHEMA s (id I64, text STRING); CREATE SCHEMA k (id I64);
		CREATE BRANCH b SCHEMA k TTL 1h; CREATE RELAY r SCHEMA s BRANCHED BY b;`)
	r := g.Relay("r")
	return Format{Schema: r.Schema}, Format{r.Schema, r.Branch.Schema, batch.NewKeyForm("b", r.Branch.Schema)}
}

// newBatch returns untracked rows with the given ids. Each is a group if the format is branched.
func newBatch(f Format, ids ...int64) *batch.Batch {
	builder := array.NewRecordBuilder(memory.DefaultAllocator, f.Schema.Arrow())
	marks := make([]int64, len(ids))
	for i, id := range ids {
		builder.Field(0).(*array.Int64Builder).Append(id)
		builder.Field(1).(*array.StringBuilder).Append(fmt.Sprintf("%052d", id))
		marks[i] = 1e18 + int64(i/1024)
	}
	record := builder.NewRecordBatch()
	var groups []batch.Group
	for i := 0; i < len(ids) && f.Keys != nil; i++ {
		key := f.KeyForm.Key(string(f.KeyForm.AppendText(nil, record.Columns()[:1], i)), record.Columns()[:1], i)
		groups = append(groups, batch.Group{Key: key, End: uint32(i + 1), Hash: uint32(key.Hash)})
	}
	return batch.NewBundle(record, groups, lineage.Lineage{}, marks, marks)
}

func count(n int) (ids []int64) {
	for id := range int64(n) {
		ids = append(ids, id)
	}
	return ids
}

// outcomes receives each block once it has settled.
type outcomes chan *ack.Block

func (o outcomes) BlockSettled(b *ack.Block) { o <- b }
func (outcomes) BlockFailed(*ack.Block)      {}

// consumer passes the batches of a relay to a function.
type consumer struct {
	source *owner.Subscription
	take   func(*batch.Batch)
}

func (c *consumer) Offer(b *batch.Batch, seq uint64) bool {
	c.source.Started(seq)
	c.take(b)
	return true
}

// hop is a link from node 1 to node 2.
type hop struct {
	from, to *owner.Owner
	inlet    *Inlet
	sender   *Sender
	streams  [2]upstream.Streams
	broken   chan error
	settled  outcomes
	admitted chan struct{}
	stop     func()
}

func newHop(t testing.TB, near, far peer.Network, sent, received Format, take func(*batch.Batch)) *hop {
	never := func() (vtime.Logical, bool) { return vtime.Logical{}, false }
	to, direct := owner.New(owner.Config{Capacity: 1, Now: never}), func(f func()) { f() }
	c := &consumer{take: take}
	c.source = to.Attach(c, true)
	h := &hop{
		from: owner.New(owner.Config{Capacity: 8, Now: never}), to: to, broken: make(chan error, 1),
		settled: make(outcomes, 1024), admitted: make(chan struct{}, 1),
	}
	h.inlet = NewInlet(InletConfig{
		Relay: to, Format: received, Partitions: 2, Streams: &h.streams[1], Alloc: &recycler.Allocator{},
		Log: slog.New(slog.DiscardHandler), Guard: direct,
	})
	far.Handle(testOperation, func(ctx context.Context, _ peer.Caller, s peer.Stream) {
		if _, err := ReadRequest(s); err == nil {
			h.inlet.Serve(ctx, s)
		}
	})
	h.sender = NewSender(SenderConfig{
		Relay: h.from, Encoder: NewEncoder(sent), Attached: true, Streams: &h.streams[0], Guard: direct,
		Dial: func(ctx context.Context) (s peer.Stream, err error) {
			for s == nil && osclock.Wait(ctx, time.Millisecond) == nil {
				s, _ = Open(ctx, near, 2, testOperation, nil)
			}
			return s, ctx.Err()
		},
		Broken: func(err error) { h.broken <- err },
	})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { h.sender.Run(ctx) })
	h.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(h.stop)
	return h
}

// publish sends a copy of b with a new block.
func (h *hop) publish(b *batch.Batch, deliveries []uint64, origins *origin.Table) {
	block := ack.NewBlock(h.settled, deliveries, 0)
	block.SetOrigins(origins)
	b.Record.Retain()
	tracked := &batch.Batch{Record: b.Record, Groups: b.Groups, Lineage: lineage.Of(block, b.Rows()), Low: b.Low, High: b.High}
	if !h.from.Publish(&batch.Publication{Batch: tracked, Admitted: func() { h.admitted <- struct{}{} }}) {
		<-h.admitted
	}
}

// inMesh runs a test in virtual time with a hop whose consumer keeps the batches.
func inMesh(t *testing.T, sent, received Format, use func(t *testing.T, h *hop, got chan *batch.Batch)) {
	synctest.Test(t, func(t *testing.T) {
		mesh, got := peertest.New(t), make(chan *batch.Batch, 1024)
		use(t, newHop(t, mesh.Start(1), mesh.Start(2), sent, received, func(b *batch.Batch) { got <- b }), got)
	})
}

func TestBatchKeepsKeysWatermarksAndOrigins(t *testing.T) {
	_, f := formats(t)
	inMesh(t, f, f, func(t *testing.T, h *hop, got chan *batch.Batch) {
		b, writer := newBatch(f, count(50)...), &origin.Writer{Stream: 7}
		b.High = count(50)
		writer.Raise(1000)
		h.streams[0].Abandon(upstream.Abandoned{Stream: 6, Floor: 3})
		h.publish(b, make([]uint64, 50), origin.Consecutive(writer, 1000, 50))
		for partition := range 2 { // the bundle is split for the lanes of the receiver
			in := <-got
			var origins origin.Rows
			origins.Read(in.Lineage, in.Rows(), true)
			for i, g := range in.Groups {
				id := in.Record.Column(0).(*array.Int64).Value(i)
				if !g.SameBranch(b.Groups[id]) || int(g.KeyGroup())%2 != partition || in.Low[i] != 1e18 || in.High[i] != id ||
					origins.Origins[i] != (origin.Origin{Stream: 7, Sequence: 1000 + uint64(id)}) || origins.Earlier[i] != origin.NoTime {
					t.Fatalf("row %d: %+v %+v", id, g, origins.Origins[i])
				}
			}
			if synctest.Wait(); len(h.settled) > 0 {
				t.Fatal("the batch is acknowledged while the receiver has rows of it")
			}
			in.Settle()
		}
		if failures := (<-h.settled).Failures(); failures != nil {
			t.Error(failures.Reason)
		}
		if floor, abandoned := h.streams[1].Raise(7, 0).Floor(), h.streams[1].Abandoned(); floor != 1000 || abandoned == nil {
			t.Errorf("floor %d, abandoned %v", floor, abandoned)
		}
	})
}

func TestInvalidBatchIsRejectedBeforeAdmission(t *testing.T) {
	plain, branched := formats(t)
	inMesh(t, plain, branched, func(t *testing.T, h *hop, got chan *batch.Batch) {
		for range 2 { // the channel stays usable
			h.publish(newBatch(plain, 1, 2), make([]uint64, 2), nil)
			f := (<-h.settled).Failures()
			if f == nil || f.Members.Len() != 2 || !strings.Contains(f.Reason.Error(), "is invalid") || len(got) > 0 {
				t.Fatalf("%+v", f)
			}
		}
	})
}

func TestBatchWithTooManyRowsIsNotSent(t *testing.T) {
	encode := func(rows int64) error {
		record := array.NewRecordBatch(arrow.NewSchema(nil, nil), nil, rows)
		_, err := new(bodyEncoder).append(nil, Format{}, &batch.Batch{Record: record})
		return err
	}
	require.NoError(t, encode(maxRows))
	if err := encode(maxRows + 1); err == nil || !strings.Contains(err.Error(), "MAX BATCH SIZE") {
		t.Fatal(err)
	}
}

// req: R-031
func TestCutInletAcknowledgesNothingMore(t *testing.T) {
	f, _ := formats(t)
	inMesh(t, f, f, func(t *testing.T, h *hop, got chan *batch.Batch) {
		h.publish(newBatch(f, 1), make([]uint64, 1), nil)
		in := <-got
		h.inlet.Cut()
		in.Settle()
		<-h.broken
		h.publish(newBatch(f, 2), make([]uint64, 1), nil)
		if time.Sleep(time.Minute); len(h.settled)+len(got) > 0 || !h.sender.Status().Broken {
			t.Fatal("a broken channel has carried or resolved a batch")
		}
		if h.stop(); (<-h.settled).Failures() == nil {
			t.Error("the unresolved batch has succeeded")
		}
	})
}

func TestRetiredLinkStillCarriesAcknowledgements(t *testing.T) {
	f, _ := formats(t)
	inMesh(t, f, f, func(t *testing.T, h *hop, got chan *batch.Batch) {
		h.publish(newBatch(f, 1), make([]uint64, 1), nil)
		time.Sleep(time.Second)
		h.inlet.Retire()
		h.sender.Retire(errors.New("moved"))
		time.Sleep(time.Second)
		(<-got).Settle()
		if synctest.Wait(); (<-h.settled).Failures() != nil || len(h.broken) > 0 || h.sender.Status() != (Status{}) {
			t.Errorf("%+v", h.sender.Status())
		}
	})
}

func TestSlotBoundsWhatIsSent(t *testing.T) {
	f, _ := formats(t)
	inMesh(t, f, f, func(t *testing.T, h *hop, got chan *batch.Batch) {
		h.inlet.Pause()
		h.publish(newBatch(f, 0), make([]uint64, 1), nil)
		time.Sleep(time.Second)
		for id := range int64(8) {
			h.publish(newBatch(f, id+1), make([]uint64, 1), nil)
		}
		if synctest.Wait(); h.sender.Status() != (Status{Queued: true, InFlight: true, Unresolved: 1}) || h.from.Observe().Depth != 8 {
			t.Fatalf("%+v", h.sender.Status())
		}
		h.inlet.Resume()
		for id := range int64(9) {
			if first := (<-got).Record.Column(0).(*array.Int64).Value(0); first != id {
				t.Fatalf("batch %d arrived as number %d", first, id)
			}
		}
	})
}

// req: R-044
func TestSlotDoesNotGrowWithCapacity(t *testing.T) {
	f, _ := formats(t)
	inMesh(t, f, f, func(t *testing.T, h *hop, got chan *batch.Batch) {
		h.inlet.Pause()
		h.publish(newBatch(f, 0), make([]uint64, 1), nil)
		time.Sleep(time.Second)
		h.from.SetCapacity(100)
		for id := range int64(100) {
			h.publish(newBatch(f, id+1), make([]uint64, 1), nil)
		}
		time.Sleep(time.Second)
		if sent, kept := h.sender.Status().Unresolved, h.from.Observe().Depth; sent != 1 || kept != 100 {
			t.Fatalf("%d batches were sent and %d kept", sent, kept)
		}
		h.inlet.Resume()
		for range 101 {
			<-got
		}
	})
}

// req: R-030 half: subscriptions
func TestEncoderKeepsABodyUntilTheLastSenderHasIt(t *testing.T) {
	format, _ := formats(t)
	e := NewEncoder(format)
	senders := []*Sender{{}, {}, {}}
	for _, s := range senders {
		e.join(s)
	}
	for i, wantKept := range []int{1, 1, 0} {
		_, err := e.append(nil, senders[i], newBatch(format, 1), 0)
		require.NoError(t, err)
		if e.Encoded() != 1 || len(e.kept) != wantKept {
			t.Errorf("after sender %d: encoded %d bodies and kept %d", i, e.Encoded(), len(e.kept))
		}
	}
}

func FuzzBody(f *testing.F) {
	_, format := formats(f)
	b := newBatch(format, 1, 2, 1)
	block := ack.NewBlock(nil, make([]uint64, 3), 0)
	block.SetOrigins(origin.Consecutive(&origin.Writer{Stream: 1}, 5, 3))
	body, _ := new(bodyEncoder).append(nil, format, b)
	in := newFrameReader(bytes.NewReader(body))
	f.Add(in.section(nil, 1<<20), in.section(nil, 1<<20), in.section(nil, 1<<20), appendOrigins(nil, lineage.Of(block, 3)))
	f.Fuzz(func(t *testing.T, columns, keys, marks, origins []byte) {
		_, _ = decodeAbandoned(origins)
		if table, err := decodeOrigins(origins, 3, new(upstream.Streams)); err == nil && table != nil {
			for _, m := range table.Members {
				_ = table.Writers[m.Writer]
			}
		}
		decoder, _ := newBodyDecoder(format)
		if b, err := decoder.decode(memory.NewBufferBytes(columns), keys, marks); err == nil {
			for _, bundle := range split(b, 3, memory.DefaultAllocator) {
				bundle.Settle()
			}
		}
	})
}
