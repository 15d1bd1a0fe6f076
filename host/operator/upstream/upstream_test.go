// SPDX-License-Identifier: Apache-2.0

package upstream

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
)

const second = int64(time.Second)

// rig is one partitioned source with the records that it has stored.
type rig struct {
	t        testing.TB
	source   *Source
	stored   map[uint32][]byte
	external bool
	byLine   bool // all payloads are on line 1
	now      int64
	idle     origin.Idleness
}

func newRig(t testing.TB, c Config, stored map[uint32][]byte) *rig {
	c.Name = "in"
	g := &rig{t: t, source: NewSource(c, func() {}), stored: map[uint32][]byte{}, now: 1000 * second}
	g.idle.Timeout = time.Minute
	if maps.Copy(g.stored, stored); g.source.Load(stored) != nil {
		t.Fatal("the records cannot be loaded")
	}
	return g
}

func named(numbers ...uint32) (all []connector.Partition) {
	for _, n := range numbers {
		all = append(all, connector.Partition{Number: n, Name: fmt.Sprint("p", n)})
	}
	return all
}

func ownsAll(connector.Partition) bool { return true }

// instance plays an ingestor's instance.
type instance struct {
	*rig
	*Reader
	arrivals uint64
	changed  int
}

func (g *rig) open(number int, changed []uint32, partitions ...uint32) *instance {
	i := &instance{rig: g, Reader: g.source.Reader(number)}
	i.Verify(ownsAll)
	status := connector.SourceStatus{Partitioned: true, Partitions: named(partitions...), StoresPositions: g.external, Changed: changed}
	i.changed = i.Opened(status, true, ownsAll, g.now)
	return i
}

func (i *instance) save() {
	w := i.Take(nil)
	maps.Copy(i.stored, w.Records)
	i.Saved(w, i.now)
}

func (i *instance) notice(n connector.Notice) { i.changed += i.Notice(n, i.now) }

// deliver sends one row for each time, in seconds, at the offsets from first on.
func (i *instance) deliver(partition uint32, first int64, seconds ...int64) *origin.Table {
	positions := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
	offsets := array.NewInt64Builder(memory.DefaultAllocator)
	var tokens []uint64
	var times []int64
	for n, s := range seconds {
		positions.Append(binary.LittleEndian.AppendUint32([]byte{byte(first) + byte(n)}, partition))
		offsets.Append(first + int64(n))
		tokens, times = append(tokens, i.arrivals<<16), append(times, s*second)
		i.arrivals++
	}
	b := &Batch{Positions: positions.NewBinaryArray(), Offsets: offsets.NewInt64Array()}
	if i.byLine {
		offsets.AppendValues(slices.Repeat([]int64{1}, len(seconds)), nil)
		b.Lines = offsets.NewInt64Array()
	}
	if i.changed += i.Scan(b, len(seconds)); !i.Ready(b) {
		i.save()
	}
	i.Arrive(b, 0, tokens)
	stamps := i.Stamp(tokens)
	i.Time(stamps, tokens, times, i.now)
	buffer := i.NewBuffer()
	buffer.Add(tokens, stamps, nil, i.now)
	return buffer.Flush(tokens)
}

func (i *instance) acknowledge() {
	i.Advance(i.arrivals)
	i.save()
}

func writerOf(t *origin.Table) *origin.Writer { return t.Writers[t.At(0).Writer] }

// want compares the progress, written as seconds and holder.
func (g *rig) want(text string) {
	g.t.Helper()
	p := g.source.progress(g.now, g.idle)
	got := "unknown"
	if p.Known {
		got = fmt.Sprint(p.Time / second)
	}
	if p.Idle {
		p.HeldBy = "idle"
	}
	if got += " " + p.HeldBy; got != text {
		g.t.Errorf("progress %q, want %q", got, text)
	}
}

func TestSlowestPartitionHoldsTheTime(t *testing.T) {
	g := newRig(t, Config{}, nil)
	g.want("unknown in")
	i := g.open(0, nil, 1, 2)
	table := i.deliver(1, 0, 30, 20, 40)
	if e := []origin.Member{table.At(0), table.At(1), table.At(2)}; e[0].Earlier != origin.NoTime ||
		e[1].Earlier != 30*second || e[2].Earlier != 30*second {
		t.Errorf("members %+v", e)
	}
	i.acknowledge()
	g.now += 500 * second
	g.want("unknown in p2") // unread, however long that takes
	i.deliver(2, 0, 10)
	i.notice(connector.Notice{CaughtUp: []uint32{2}})
	g.now += 100 * second
	g.want("unknown in p2") // not acknowledged
	i.acknowledge()
	g.now += 59 * second
	g.want("10 in p2")
	g.now += second
	g.want("40 in p1")

	i.notice(connector.Notice{CaughtUp: []uint32{1}})
	g.now += 70 * second
	g.want("40 idle")
	g.idle.Written = true
	g.want("170 idle") // 130 s after the last row
	i.Pause(true)
	g.want("unknown in")
	i.Pause(false)
	i.deliver(2, 1, 11)
	g.want("10 in p2")
	i.Lost()
	g.now += 500 * second
	g.want("unknown in") // an unreachable source is not idle

	g = newRig(t, Config{}, g.stored)
	i = g.open(0, nil, 1, 2)
	g.want("10 in p2")
	if got := i.deliver(1, 3, 5); got.At(0).Earlier != 40*second || writerOf(got).Stream != writerOf(table).Stream ||
		writerOf(got).Floor() != 3 {
		t.Errorf("after a restart: %+v", got)
	}
}

func TestFloorPassesTheLastLineOfAQuietFile(t *testing.T) {
	g := newRig(t, Config{}, nil)
	g.byLine = true
	i := g.open(0, nil, 1)
	w := writerOf(i.deliver(1, 0, 1, 2))
	if i.acknowledge(); w.Floor() != 2 {
		t.Fatalf("floor %d", w.Floor())
	}
	for range 2 { // the second time after a crash
		if m := i.deliver(1, 2, 3).At(0); m.Sequence != 2 || m.Index != 0 {
			t.Errorf("the rest of the line is %+v", m)
		}
		g = newRig(t, Config{}, g.stored)
		g.byLine = true
		i = g.open(0, nil, 1)
	}
}

func TestFinishedPartitionIsLeftOutAtOnce(t *testing.T) {
	g := newRig(t, Config{Finite: true}, nil)
	i := g.open(0, nil, 1, 2)
	i.deliver(1, 0, 50)
	i.notice(connector.Notice{CaughtUp: []uint32{1}})
	i.deliver(2, 0, 10, 70)
	i.Advance(2)
	i.save()
	g.want("10 in p2")
	if i.Finished(); g.source.progress(g.now, g.idle).Final {
		t.Error("final with an unacknowledged row")
	}
	i.acknowledge()
	if g.want("70 idle"); !g.source.progress(g.now, g.idle).Final {
		t.Error("not final")
	}
}

func TestRewindsAndRetirementsAbandonUnsettledRows(t *testing.T) {
	g := newRig(t, Config{}, nil)
	i := g.open(0, nil, 1, 2, 3)
	var streams []origin.Stream
	for p := range uint32(3) {
		streams = append(streams, writerOf(i.deliver(p+1, 0, 1, 2)).Stream)
	}
	i.acknowledge()
	i.deliver(1, 2, 3)
	i.deliver(2, 2, 3)

	g = newRig(t, Config{}, g.stored)
	if list := g.source.Reader(0).Verify(ownsAll); len(list) != 2 || list[0].Position[0] != 2 {
		t.Fatalf("verifies %+v", list)
	}
	i = g.open(0, nil, 1, 3) // partition 2 is gone
	for _, p := range []uint32{1, 3} {
		if w := writerOf(i.deliver(p, 0, 1)); slices.Contains(streams, w.Stream) || w.Floor() != 0 {
			t.Errorf("partition %d went back, but kept its stream", p)
		}
	}
	s := newRig(t, Config{}, g.stored).source
	if i.changed != 3 || s.Lapses() != Changed {
		t.Errorf("%d partitions changed; stored lapses %b", i.changed, s.Lapses())
	}
	for n, stream := range streams {
		if s.isAbandoned(origin.Origin{Stream: stream, Sequence: 1}) ||
			s.isAbandoned(origin.Origin{Stream: stream, Sequence: 2}) != (n < 2) {
			t.Errorf("partition %d: abandoned %v", n+1, *s.abandoned.Load())
		}
	}
}

func TestPartitionMovesWithinAGroup(t *testing.T) {
	g := newRig(t, Config{Instances: 2}, nil)
	g.external = true
	a, b := g.open(0, nil), g.open(1, nil)
	g.now += 500 * second
	g.want("unknown in") // the group has not been joined
	a.notice(connector.Notice{Partitions: named(1)})
	w := writerOf(a.deliver(1, 0, 10, 20, 30))
	a.Withdrawn(1)
	a.acknowledge()
	if g.want("10 in p1"); w.Floor() != 1 {
		t.Fatalf("floor %d has passed a withdrawn row", w.Floor())
	}
	b.notice(connector.Notice{Partitions: named(1)})
	a.notice(connector.Notice{Retired: []uint32{1}})
	if moved := writerOf(b.deliver(1, 0, 10, 20, 30)); moved != w {
		t.Fatal("the new owner has another stream")
	}
	b.acknowledge()
	g.want("unknown in") // the other instance may be about to get a partition
	g.now += int64(joinGrace)
	g.want("30 in p1")

	// The group's commit may lag. Only the connector can tell that from a rewind.
	for _, changed := range [][]uint32{nil, {1}} {
		again := newRig(t, Config{}, g.stored)
		again.external = true
		i := again.open(0, changed)
		i.notice(connector.Notice{Partitions: named(1)})
		got := writerOf(i.deliver(1, 0, 10))
		if same := got.Stream == w.Stream && got.Floor() == 3; same != (changed == nil) || i.changed != len(changed) {
			t.Errorf("changed %v: floor %d, %d warnings", changed, got.Floor(), i.changed)
		}
		if lapses, err := StoredLapses(again.stored); err != nil || (lapses == Changed) != (changed != nil) {
			t.Errorf("changed %v: stored lapses %b, %v", changed, lapses, err)
		}
	}
}

func TestIdleTimeStopsAtTheClock(t *testing.T) {
	g := newRig(t, Config{}, nil)
	g.idle.Written = true
	i := g.open(0, nil, 1)
	i.deliver(1, 0, 1030) // 30 s ahead of the clock
	i.notice(connector.Notice{CaughtUp: []uint32{1}})
	i.acknowledge()
	g.now += 100 * second
	g.want("1100 idle")
}

func TestAnotherCodecEndsAStreamThatItMightNumberDifferently(t *testing.T) {
	for _, fragile := range []bool{false, true} {
		r := record{recordHead: recordHead{Stream: 7, At: cursor{Offset: noOffset}, Furthest: 5, Codec: 1, Fragile: fragile}}
		i := newRig(t, Config{Codec: 2}, map[uint32][]byte{1: r.encode()}).open(0, nil, 1)
		if stream := writerOf(i.deliver(1, 0, 1)).Stream; (stream != 7) != fragile || (i.changed == 1) != fragile {
			t.Errorf("fragile %v: stream %d, %d warnings", fragile, stream, i.changed)
		}
	}
}

func TestSingleRecordBesidePartitions(t *testing.T) {
	unsettled := record{recordHead: recordHead{Stream: 7, At: cursor{Offset: 1}, Floor: 2, Furthest: 5}}
	stored := map[uint32][]byte{0: unsettled.encode(), Overall: new(record).encode()}
	for _, partitioned := range []bool{true, false} {
		s := newRig(t, Config{}, stored).source
		s.Reader(0).Opened(connector.SourceStatus{Partitioned: partitioned}, true, ownsAll, 0)
		if abandoned := s.isAbandoned(origin.Origin{Stream: 7, Sequence: 2}); abandoned == partitioned || (s.Lapses() == 0) != partitioned {
			t.Errorf("partitioned %v: abandoned %v, lapses %b", partitioned, abandoned, s.Lapses())
		}
	}
}

type output struct{ progress origin.Progress }

func (o *output) Progress(int64, origin.Idleness) origin.Progress { return o.progress }
func (*output) Floor(s origin.Stream) (uint64, bool)              { return 5, s == 1 }

func TestHubCombinesProducers(t *testing.T) {
	var h Hub
	a, b, reader := ident.Ref{Name: "a"}, ident.Ref{Name: "b"}, ident.Ref{Name: "reader"}
	all := func(ident.Task) bool { return true }
	only := func(ref ident.Ref) []ident.Task { return []ident.Task{{Ref: ref}} }
	h.SetFeeds(Feeds{Tasks: only, Local: all, ByOperator: hashtrie.Of(map[ident.Ref]*model.Feed{
		a:      {Stores: true, Finite: true},
		reader: {Producers: []ident.Ref{a, b}, Above: map[ident.Ref]bool{a: true, b: true}},
	})})
	up, notified := h.Upstream(ident.Task{Ref: reader}), 0
	up.Follow(1)
	stop := up.Notify(func() { notified++ })
	first, second := &output{origin.Progress{Time: 3, Known: true, HeldBy: "a"}}, new(output)
	h.Upstream(ident.Task{Ref: a}).Publish(first)()
	if p := up.Progress(0, origin.Idleness{}); p.Known || p.HeldBy != "b" || notified != 2 || up.Floor(2) != 0 {
		t.Errorf("%+v after %d notifications, while b is not restored", p, notified)
	}
	stop()
	if h.Upstream(ident.Task{Ref: b}).Publish(second); notified != 2 || up.Floor(1) != 5 || up.Floor(2) != origin.Ended {
		t.Errorf("%d notifications, floors %d and %d", notified, up.Floor(1), up.Floor(2))
	}
	for _, c := range []struct {
		idleA, idleB bool
		want         int64
	}{{false, false, 3}, {true, false, 8}, {false, true, 3}, {true, true, 8}} {
		first.progress.Idle, second.progress = c.idleA, origin.Progress{Time: 8, Known: true, Idle: c.idleB, Final: true}
		if p := up.Progress(0, origin.Idleness{}); p.Time != c.want || p.Idle != (c.idleA && c.idleB) {
			t.Errorf("%+v: %+v", c, p)
		}
	}
	first.progress.Final = true
	before := up.Progress(0, origin.Idleness{}).Final
	if h.Finish(); before || !up.Progress(0, origin.Idleness{}).Final || !h.Finished(0) {
		t.Error("only Finish makes finished producers final")
	}
}

func TestRecordKeepsLongPosition(t *testing.T) {
	for _, size := range []int{longPosition - 1, longPosition, connector.MaxPositionBytes} {
		r := record{position: bytes.Repeat([]byte{7}, size), identity: []byte("file")}
		got, err := decodeRecord(r.encode())
		if err != nil || !bytes.Equal(got.position, r.position) || string(got.identity) != "file" {
			t.Errorf("a position of %d bytes came back with %d: %v", size, len(got.position), err)
		}
	}
}

func FuzzRecord(f *testing.F) {
	full := record{
		recordHead{1, 2, cursor{3, 4, 5, 6, -7, 9}, 8, 9, 10, true, true, true}, []byte("at"), []byte("file"), []abandonment{{11, 12}},
		allLapses,
	}
	if got, err := decodeRecord(full.encode()); err != nil || fmt.Sprint(got) != fmt.Sprint(full) {
		f.Fatalf("%+v, %v", got, err)
	}
	f.Add(full.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := decodeRecord(b); err == nil && !bytes.Equal(r.encode(), b) {
			t.Errorf("%x became %x", b, r.encode())
		}
	})
}

func TestRewindUnderNoAckEndsTheStoredStream(t *testing.T) {
	g := newRig(t, Config{}, nil)
	g.external = true
	i := g.open(0, nil, 1)
	i.deliver(1, 0, 10, 20)
	if i.acknowledge(); !HasExternalStreams(g.stored) {
		t.Fatal("no stream is stored")
	}
	g = newRig(t, Config{NoAck: true}, g.stored)
	g.external = true
	if g.open(0, []uint32{1}).save(); HasExternalStreams(g.stored) {
		t.Error("the floor has outlasted the rewind")
	}
}
