// SPDX-License-Identifier: Apache-2.0

package ingestor_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"

	origins "github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/hashtrie"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/ingestor"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/upstream"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

// disk stores one position with its record. A write becomes durable when the test calls sync.
type disk struct {
	nodetest.Unpartitioned
	mu                         sync.Mutex
	identity, position, record []byte
	pending                    func()
}

func (d *disk) Load() ([]byte, []byte, error) { return d.identity, d.position, nil }

func (d *disk) LoadRecords() (map[uint32][]byte, error) {
	if d.record == nil {
		return nil, nil
	}
	return map[uint32][]byte{0: d.record}, nil
}

func (d *disk) Save(identity, position []byte, durable func(error)) {
	d.SaveRecord(identity, position, nil, durable)
}

func (d *disk) SaveRecord(identity, position, record []byte, durable func(error)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = func() {
		d.identity, d.position, d.record = identity, position, record
		durable(nil)
	}
}

func (*disk) SaveRecords([]connector.Partition, []uint32, map[uint32][]byte, func(error)) {
	panic("the source has no partitions")
}

func (d *disk) sync() {
	synctest.Wait()
	d.mu.Lock()
	write := d.pending
	d.pending = nil
	d.mu.Unlock()
	if write != nil {
		write()
	}
	synctest.Wait()
}

// sequenced gives a source a sequence column. With changed, it fails every verification.
type sequenced struct {
	connector.Sources
	connector.SourceEvents
	plan    connector.SourcePlan
	changed bool
	// queue omits the column, as a message broker does.
	queue bool
}

func (s *sequenced) OpenSource(
	ctx context.Context, plan connector.SourcePlan, events connector.SourceEvents,
) (connector.SourceSession, error) {
	s.plan, s.SourceEvents = plan, events
	return s.Sources.OpenSource(ctx, plan, s)
}

func (s *sequenced) SourceState(status connector.SourceStatus) {
	if status.Sequence = "offset"; status.State == connector.Open && len(s.plan.Verify()) > 0 && s.changed {
		status.Changed = []uint32{0}
	}
	if s.queue {
		status.Sequence = ""
	}
	s.SourceEvents.SourceState(status)
}

// tracked is a bench whose rows go to a stateful operator, which the test plays.
type tracked struct {
	*bench
	disk   *disk
	source *sequenced
	reader *nodetest.Reader
	hub    upstream.Hub
	up     origins.Upstream
}

const toBeds = " TO beds INHERIT ALL BRANCHED BY by_bed SET bed = input.bed FLUSH EACH 5ms MAX BATCH SIZE 1MiB "

// runTracked is run for one life of a node on d. The ingestor has not started and does not track yet.
func runTracked(t *testing.T, text string, lines []string, d *disk, use func(*tracked), edits ...func(*model.Ingestor)) {
	synctest.Test(t, func(t *testing.T) {
		w := nodetest.New(t, text, 2)
		b := &tracked{bench: &bench{World: w, src: nodetest.NewSource(w.Heap, lines...)}, disk: d, reader: w.Reader("beds")}
		b.source, b.src.End, d.pending = &sequenced{Sources: b.src}, true, nil
		plan, operator := model.Plans[model.Ingestor](w.Graph)[0], ident.Ref{Name: "operator"}
		for _, edit := range edits {
			edit(plan)
		}
		b.in = ingestor.New(ingestor.Config{
			Plan: plan, Targets: []ingestor.Target{{Relay: w.Target(plan.Routes[0].Relay)}}, Sources: b.source,
			Positions: d, Clock: w.Clock, Lanes: w.Exec, Benches: w.Benches, Alloc: w.Heap, Log: w.Log,
		})
		feed := &model.Feed{Producers: []ident.Ref{plan.Ref}, Identifies: []bool{true}}
		all := func(ident.Task) bool { return true }
		b.hub.SetFeeds(upstream.Feeds{
			ByOperator: hashtrie.Of(map[ident.Ref]*model.Feed{operator: feed}), Local: all,
			Tasks: func(ref ident.Ref) []ident.Task { return []ident.Task{{Ref: ref}} },
		})
		b.up = b.hub.Upstream(ident.Task{Ref: operator})
		b.reader.Keep()
		defer func() {
			_ = b.in.StopIntake(context.Background())
			b.in.Close()
			synctest.Wait()
			b.reader.Let(nil)
			b.Close()
		}()
		use(b)
	})
}

func (b *tracked) track() {
	plan := model.Plans[model.Ingestor](b.Graph)[0]
	err := b.Exec.Exclusive(context.Background(), func() {
		if err := b.in.Track(b.hub.AddSource(ident.Task{Ref: plan.Ref}, ingestor.TrackingConfig(plan)), b.disk); err != nil {
			b.T.Error(err)
		}
	})
	require.NoError(b.T, err)
}

func (b *tracked) progress() origins.Progress {
	return b.up.Progress(time.Now().UnixNano(), origins.Idleness{Timeout: time.Minute})
}

// take makes writes durable and returns the batches that have arrived by then.
func (b *tracked) take() []*batch.Batch {
	for range 3 {
		b.disk.sync()
		b.pass(10 * time.Millisecond)
	}
	return b.reader.Kept()
}

func settle(batches []*batch.Batch) {
	for _, one := range batches {
		one.Settle()
	}
}

func originsOf(batches []*batch.Batch) (all []origins.Origin) {
	for _, one := range batches {
		var rows origins.Rows
		rows.Read(one.Lineage, one.Rows(), true)
		all = append(all, rows.Origins...)
	}
	return all
}

func timed(n int, second int64) string {
	return fmt.Sprintf(`{"bed":"b%d","seen":%q,"wet":1,"n":%d}`, n%5, time.Unix(second, 0).UTC().Format(time.RFC3339), n)
}

const countedLines = 60

// counter is a stateful operator that counts each row, with its state on a disk.
type counter struct {
	t *testing.T
	// times and earlier are what each row must arrive with.
	times, earlier []int64
	counts         []int
	applied        map[string][]byte
	set            *origins.Set
	stream         origins.Stream
}

func (c *counter) restore() {
	c.set = new(origins.Set)
	for key, value := range c.applied {
		require.NoError(c.t, c.set.Load([]byte(key), value))
	}
}

func (c *counter) apply(b *batch.Batch, up origins.Upstream) {
	var rows origins.Rows
	rows.Read(b.Lineage, b.Rows(), true)
	fresh, _ := rows.Apply(c.set, nil)
	for _, row := range fresh {
		c.stream = rows.Origins[row].Stream
		n := b.Record.Column(3).(*array.Int64).Value(int(row))
		if c.counts[n]++; c.counts[n] > 1 || rows.Earlier[row] != c.earlier[n] {
			c.t.Fatalf("row %d, %+v: counted %d times; earlier time %d, want %d",
				n, rows.Origins[row], c.counts[n], rows.Earlier[row], c.earlier[n])
		}
	}
	c.set.Prune(up.Floor)
	c.set.Changes(func(key, value []byte) {
		if c.applied[string(key)] = bytes.Clone(value); value == nil {
			delete(c.applied, string(key))
		}
	})
}

// TestEachRowCountsOnce reorders, fails and times out batches, loses the source, and crashes the node
// before and after writes. Some lines have several rows.
func TestEachRowCountsOnce(t *testing.T) {
	for seed := range soak.Seeds(6, 2000) {
		r, c, d := rand.New(rand.NewPCG(seed, 0)), &counter{t: t, applied: map[string][]byte{}}, new(disk)
		lines, greatest := make([]string, countedLines), int64(origins.NoTime)
		for i := range lines {
			for range 1 + r.IntN(3)/2*r.IntN(20) {
				second := int64(i) + r.Int64N(10)
				lines[i] += timed(len(c.times), second)
				c.times, c.earlier, greatest = append(c.times, second*1e9), append(c.earlier, greatest), max(greatest, second*1e9)
			}
		}
		c.counts = make([]int, len(c.times))
		text := source("ACK PARALLEL MAX 16 ACK TIMEOUT 1s", "TIMESTAMP AT seen"+toBeds+log+general)
		for life, done := 0, false; !done && !t.Failed(); life++ {
			if life == 200 {
				t.Fatalf("seed %d makes no progress", seed)
			}
			runTracked(t, text, lines, d, func(b *tracked) { done = c.live(b, r) })
		}
		if slices.Contains(c.counts, 0) || t.Failed() {
			t.Fatalf("seed %d: counts %v", seed, c.counts)
		}
	}
}

// live runs one life of the node, and reports whether the source has finished.
func (c *counter) live(b *tracked, r *rand.Rand) (done bool) {
	c.t = b.T.(*testing.T)
	c.restore()
	b.track()
	b.start()
	b.hub.Finish()
	var waiting []*batch.Batch
	defer func() {
		for _, one := range waiting {
			one.Fail(errors.New("crash"))
		}
	}()
	for range r.IntN(300) {
		switch n := r.IntN(100); {
		case n < 25:
			b.disk.sync()
		case n < 50:
			b.pass(time.Duration(r.IntN(60)) * time.Millisecond)
		case n == 50:
			b.pass(2 * time.Second)
		case n == 51 && !b.progress().Final:
			b.src.Lose("gone")
			b.src.Open()
		case len(waiting) > 0:
			k := r.IntN(len(waiting))
			one := waiting[k]
			if waiting = slices.Delete(waiting, k, k+1); n > 55 {
				c.apply(one, b.up)
			}
			if n > 62 {
				one.Settle()
			} else {
				one.Fail(errors.New("a sibling failed"))
			}
		}
		synctest.Wait()
		waiting = append(waiting, b.reader.Kept()...)
		p, missing := b.progress(), slices.Index(c.counts, 0)
		if missing >= 0 && (p.Final || p.Known && p.Time > c.earlier[missing]) {
			c.t.Fatalf("%+v has overtaken row %d", p, missing)
		}
		if p.Final {
			if floor := b.up.Floor(c.stream); p.Time != slices.Max(c.times) || floor != countedLines {
				c.t.Fatalf("%+v and floor %d at the end", p, floor)
			}
			return true
		}
	}
	return false
}

func TestChangedSourceGetsANewStream(t *testing.T) {
	text, d := source(wide, "TIMESTAMP AT seen"+toBeds+log+general), new(disk)
	lines := []string{timed(0, 1), timed(5, 2)}
	var seen [][]origins.Origin
	for _, changed := range []bool{false, false, true, false} {
		runTracked(t, text, lines, d, func(b *tracked) {
			b.source.changed = changed
			b.track()
			b.start()
			if b.pass(time.Second); len(seen) == 0 && len(b.reader.Kept()) > 0 {
				t.Error("rows were sent before their stream was durable")
			}
			batches := b.take()
			seen = append(seen, originsOf(batches))
			if abandoned := b.up.Abandoned(seen[0][1]); abandoned != (len(seen) > 2) {
				t.Errorf("life %d: abandoned is %v", len(seen), abandoned)
			}
			if warned := b.Logs.Count("may count some of its rows twice") == 1; warned != changed {
				t.Errorf("life %d: the log is %q", len(seen), b.Logs)
			}
			for _, one := range batches {
				one.Fail(errors.New("crash"))
			}
		})
	}
	if !slices.Equal(seen[0], seen[1]) || seen[1][0].Stream == seen[2][0].Stream || !slices.Equal(seen[2], seen[3]) {
		t.Errorf("origins %v", seen)
	}
}

func TestTimeWaitsForUnsettledRows(t *testing.T) {
	lines := []string{timed(0, 7), timed(1, 1<<32)} // the second lies in the future
	for _, c := range []struct{ name, timestamp string }{
		{"ACK", "TIMESTAMP AT seen"}, {"NO_ACK", "TIMESTAMP AT seen"}, {"NOW", "TIMESTAMP NOW"},
	} {
		text := source(wide, c.timestamp+toBeds+log+general)
		runTracked(t, text, lines, new(disk), func(b *tracked) {
			b.track()
			b.start()
			b.hub.Finish()
			batches := b.take()
			b.pass(time.Second)
			if p := b.progress(); p.Final || p.Known != (c.name == "NOW") || p.Known && p.Time != batches[0].Low[0] {
				t.Errorf("%s: %+v while the rows are unsettled", c.name, p)
			}
			if first := originsOf(batches)[0]; (first.Stream == 0) != (c.name == "NO_ACK") {
				t.Errorf("%s: origin %+v", c.name, first)
			}
			settle(batches)
			b.take()
			want := int64(7e9)
			if c.name == "NOW" {
				want = time.Now().UnixNano()
			}
			if p := b.progress(); !p.Final || !p.Known || p.Time != want {
				t.Errorf("%s: %+v, want time %d", c.name, p, want)
			}
		}, func(plan *model.Ingestor) { plan.Mode.Ack = c.name != "NO_ACK" }) // FILE has no such mode
	}
}

func TestBatchesOfABacklogShareAWrite(t *testing.T) {
	for _, c := range []struct {
		name       string
		size, rows int
		waits      bool
	}{
		{"small batch", 2047, 2047, false},
		{"large batch", 2048, 2048, true},
		{"no credit for batches", 2048, 4 * 2048, false},
		{"no credit for rows", 5000, 10000, false},
	} {
		d := new(disk)
		runTracked(t, source(wide, "TIMESTAMP AT seen"+toBeds+log+general), nil, d, func(b *tracked) {
			b.src.End, b.src.Size = false, c.size
			b.track()
			b.start()
			b.take()
			b.src.Add(slices.Repeat([]string{timed(0, 1)}, c.rows)...)
			synctest.Wait()
			d.mu.Lock()
			waits := d.pending == nil
			d.mu.Unlock()
			if waits != c.waits {
				t.Errorf("%s: the write waits: %v, want %v", c.name, waits, c.waits)
			}
			b.pass(2 * time.Millisecond)
			d.sync()
			b.pass(10 * time.Millisecond)
			batches := b.reader.Kept()
			if got := len(originsOf(batches)); got != c.rows {
				t.Errorf("%s: one write released %d rows, want %d", c.name, got, c.rows)
			}
			settle(batches)
			b.take()
		})
	}
}

func TestTrackingBeginsWhileRowsAreInFlight(t *testing.T) {
	d := new(disk)
	runTracked(t, source(wide, "TIMESTAMP AT seen"+toBeds+log+general), []string{timed(0, 1)}, d, func(b *tracked) {
		b.src.End = false
		b.start()
		old := b.take()
		if o := originsOf(old); len(o) != 1 || o[0].Stream != 0 || d.record != nil {
			t.Fatalf("origins %v and record %x without a stateful operator", o, d.record)
		}
		b.src.Add(timed(5, 2)) // stays in the route's buffer
		b.pass(time.Millisecond)
		b.track()
		b.src.Add(timed(10, 3), timed(15, 4))
		later := b.take()
		if o := originsOf(later); len(o) != 3 || o[2].Stream == 0 {
			t.Fatalf("origins %v", o)
		}
		settle(later)
		b.take()
		if p := b.progress(); p.Known || !strings.HasSuffix(p.HeldBy, " "+model.Plans[model.Ingestor](b.Graph)[0].Source.Options["path"]) {
			t.Errorf("%+v while a row from before is unsettled", p)
		}
		settle(old)
		if b.take(); b.progress().Time != 4e9 || nodetest.LineAt(d.position) != 4 {
			t.Errorf("%+v at line %d", b.progress(), nodetest.LineAt(d.position))
		}
	})
}

func TestLapseIsPendingUntilItIsDurable(t *testing.T) {
	text, lines := source(wide, "TIMESTAMP AT seen"+toBeds+log+general), []string{timed(0, 1)}
	d := new(disk)
	runTracked(t, text, lines, d, func(b *tracked) {
		b.src.End = false
		b.start()
		old := b.take()
		if b.track(); !b.up.LapsePending() {
			t.Error("operators may commit a row without an origin")
		}
		b.take()
		if lapses, _ := upstream.StoredLapses(map[uint32][]byte{0: d.record}); lapses != upstream.Unnumbered || b.up.LapsePending() {
			t.Errorf("stored lapses %b, pending %v", lapses, b.up.LapsePending())
		}
		settle(old)
	})
	runTracked(t, text, lines, d, func(b *tracked) {
		if b.track(); b.up.LapsePending() {
			t.Error("a stored lapse is pending")
		}
	})
}
