// SPDX-License-Identifier: Apache-2.0

package nodetest

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// Null is how a null is written and shown in rows.
const Null = array.NullValueStr

// Seen is the rows of one branch in one batch, as a reader saw it. A row is its values joined by `|`.
type Seen struct {
	Key       string // canonical text; empty when unbranched
	Rows      []string
	Low, High []int64
	Tracked   bool

	places []uint32 // of the rows in their batch
}

// Reader is a consumer of one relay.
type Reader struct {
	// Judge settles (nil) or fails the rows of a branch in a batch; without it every batch settles.
	Judge func(Seen) error

	w   *World
	sub *owner.Subscription

	mu      sync.Mutex
	stalled bool // takes nothing
	silent  bool // takes and says nothing
	refused bool
	seen    []Seen
	kept    []*batch.Batch
}

// Reader attaches a reader to a relay.
func (w *World) Reader(relay ident.Name) *Reader { return w.reader(relay, true) }

// Detached attaches a reader that nobody upstream waits for.
func (w *World) Detached(relay ident.Name) *Reader { return w.reader(relay, false) }

func (w *World) reader(relay ident.Name, attached bool) *Reader {
	r := &Reader{w: w}
	r.mu.Lock() // an offer may come before Attach returns
	defer r.mu.Unlock()
	r.sub = w.Relays[relay].Attach(r, attached)
	return r
}

// Offer implements owner.Consumer.
func (r *Reader) Offer(b *batch.Batch, seq uint64) bool {
	r.mu.Lock()
	if r.stalled {
		r.refused = true
		r.mu.Unlock()
		return false
	}
	seen := Show(b)
	r.seen = append(r.seen, seen...)
	silent := r.silent
	if silent {
		r.kept = append(r.kept, b)
	}
	r.mu.Unlock()
	r.w.Exec.At(0).Post(lanes.Func(func(*lanes.Lane) {
		r.sub.Started(seq)
		if silent {
			return
		}
		r.mu.Lock()
		for _, s := range seen {
			if r.Judge == nil {
				break
			}
			if err := r.Judge(s); err != nil {
				b.Lineage.FailRows(s.places, err)
			}
		}
		r.mu.Unlock()
		b.Settle()
	}))
	return true
}

// Stall stops the reader from taking anything.
func (r *Reader) Stall() {
	r.mu.Lock()
	r.stalled = true
	r.mu.Unlock()
}

// Go lets a stalled reader take again.
func (r *Reader) Go() {
	r.mu.Lock()
	r.stalled = false
	refused := r.refused
	r.refused = false
	r.mu.Unlock()
	if refused {
		r.sub.Resume()
	}
}

// Keep makes the reader take batches and say nothing about them; Let ends that and settles, or fails, what was kept.
func (r *Reader) Keep() {
	r.mu.Lock()
	r.silent = true
	r.mu.Unlock()
}

// Let settles what was kept, or fails it with err.
func (r *Reader) Let(err error) {
	r.mu.Lock()
	kept := r.kept
	r.kept, r.silent = nil, false
	r.mu.Unlock()
	for _, b := range kept {
		if err != nil {
			b.Fail(err)
		} else {
			b.Settle()
		}
	}
}

// Kept passes the batches that were kept to the caller.
func (r *Reader) Kept() []*batch.Batch {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := r.kept
	r.kept = nil
	return kept
}

// Do changes the reader, or what Judge reads, while it is in use.
func (r *Reader) Do(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

// Seen are the batches so far.
func (r *Reader) Seen() []Seen {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]Seen(nil), r.seen...)
}

// Rows are all rows so far.
func (r *Reader) Rows() []string {
	var out []string
	for _, s := range r.Seen() {
		out = append(out, s.Rows...)
	}
	return out
}

// Leave ends the subscription.
func (r *Reader) Leave(reason error) { r.sub.Leave(reason) }

// Show reads a batch branch by branch, in the order of their first rows.
func Show(b *batch.Batch) []Seen {
	groups := b.Groups
	if groups == nil {
		groups = batch.OneGroup(&batch.Key{}, b.Rows())
	}
	var out []Seen
	index, row := map[string]int{}, 0
	for _, g := range groups {
		if _, known := index[g.Key.Text]; !known {
			index[g.Key.Text] = len(out)
			out = append(out, Seen{Key: g.Key.Text, Tracked: b.Lineage.Tracked()})
		}
		for s := &out[index[g.Key.Text]]; row < int(g.End); row++ {
			values := make([]string, b.Record.NumCols())
			for c := range values {
				values[c] = b.Record.Column(c).ValueStr(row)
			}
			s.Rows, s.places = append(s.Rows, strings.Clone(strings.Join(values, "|"))), append(s.places, uint32(row))
			s.Low, s.High = append(s.Low, b.Low[row]), append(s.High, b.High[row])
		}
	}
	return out
}

// Fate is what became of a batch that a test published.
type Fate struct {
	mu       sync.Mutex
	block    *ack.Block
	settled  bool
	admitted bool
	stalled  bool
	backlog  bool
	reports  int
	released []*ack.Part
	window   *ack.Window // made by the first Unresolved
}

// Stall makes the batch's source appear to wait for acknowledgements.
func (f *Fate) Stall() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stalled = true
}

// Stalled implements lineage.Staller.
func (f *Fate) Stalled() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stalled
}

// SetBacklog sets whether the batch's source appears to read a backlog, with room for more rows.
func (f *Fate) SetBacklog(backlog bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.backlog = backlog
}

// MayDefer implements lineage.Deferrer.
func (f *Fate) MayDefer() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.backlog
}

// BlockSettled implements ack.Owner.
func (f *Fate) BlockSettled(*ack.Block) {
	f.mu.Lock()
	f.settled = true
	f.mu.Unlock()
}

// BlockFailed implements ack.Owner.
func (f *Fate) BlockFailed(*ack.Block) {
	f.mu.Lock()
	f.reports++
	f.mu.Unlock()
}

// PartReleased implements ack.PartOwner.
func (f *Fate) PartReleased(p *ack.Part) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.released = append(f.released, p)
}

// Unresolved is the number of rows that a source would not count as succeeded. From its first call on, Alive no longer sees parts of the batch.
func (f *Fate) Unresolved() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.window == nil {
		f.window = ack.NewWindow(0, 0, 0)
		tokens, _ := f.window.ArriveRun(f.block.Deliveries[:0], nil, make([]int32, len(f.block.Deliveries)+1))
		f.window.Expect(tokens...)
		f.window.Seal(tokens...)
		f.window.Begin(f.block)
	}
	for _, p := range f.released {
		f.window.Released(p, vtime.Mono{})
	}
	if f.released = nil; f.settled {
		f.window.Settled(f.block, vtime.Mono{})
	}
	return f.window.Unresolved()
}

// Settled says whether everybody let go of the batch.
func (f *Fate) Settled() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.settled
}

// Admitted says whether the relay took the batch.
func (f *Fate) Admitted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.admitted
}

// Failed are the rows that failed, with their reasons.
func (f *Fate) Failed() map[int]string {
	out := map[int]string{}
	for x := f.block.Failures(); x != nil; x = x.Next() {
		for i := range x.Members.Len() {
			out[int(x.Members.At(i))] = x.Reason.Error()
		}
	}
	return out
}

// Alive is the last sign of life, monotonic.
func (f *Fate) Alive() int64 { return f.block.TouchedNS() }

// Publish puts rows into a relay as one batch of the branch that key, a row of the branch's schema, names; nil for an unbranched relay. Row
// values are text as arrow reads it. The watermarks of row i are marks[i], or i.
func (w *World) Publish(relay ident.Name, key []string, marks []int64, rows ...string) *Fate {
	w.T.Helper()
	var k *batch.Key
	if key != nil {
		k = w.Key(relay, key...)
	}
	return w.publish(relay, batch.OneGroup(k, len(rows)), marks, nil, rows)
}

// PublishOrigins puts rows with origins into an unbranched relay.
func (w *World) PublishOrigins(relay ident.Name, origins *origin.Table, rows ...string) *Fate {
	w.T.Helper()
	return w.publish(relay, batch.OneGroup(nil, len(rows)), nil, origins, rows)
}

// PublishBundles puts rows of several branches into a relay as one bundle for each partition, unsorted. key gives the key fields of a row.
func (w *World) PublishBundles(relay ident.Name, key func(row string) []string, rows ...string) (fates []*Fate) {
	w.T.Helper()
	groups, shares := make([][]batch.Group, w.Exec.Len()), make([][]string, w.Exec.Len())
	for _, row := range rows {
		g := batch.OneGroup(w.Key(relay, key(row)...), 0)
		p := runtime.Partition(w.Exec, g)
		shares[p] = append(shares[p], row)
		if n := len(groups[p]); n == 0 || !groups[p][n-1].SameBranch(g[0]) {
			groups[p] = append(groups[p], g[0])
		}
		groups[p][len(groups[p])-1].End = uint32(len(shares[p]))
	}
	for p := range groups {
		if groups[p] != nil {
			fates = append(fates, w.publish(relay, groups[p], nil, nil, shares[p]))
		}
	}
	return fates
}

// ByFirstValue is the key of PublishBundles for rows that begin with it.
func ByFirstValue(row string) []string { return strings.Split(row, "|")[:1] }

// Key makes the key of a branched relay from its fields.
func (w *World) Key(relay ident.Name, fields ...string) *batch.Key {
	w.T.Helper()
	plan := w.Graph.Relay(relay).Branch
	keys := w.Record(plan.Schema.Arrow(), []string{strings.Join(fields, "|")})
	defer keys.Release()
	form := batch.NewKeyForm(plan.StorageName(), plan.Schema)
	return form.Key(string(form.AppendText(nil, keys.Columns(), 0)), keys.Columns(), 0)
}

func (w *World) publish(relay ident.Name, groups []batch.Group, marks []int64, origins *origin.Table, rows []string) *Fate {
	w.T.Helper()
	record := w.Record(w.Graph.Relay(relay).Schema.Arrow(), rows)
	for i := len(marks); i < len(rows); i++ {
		marks = append(marks, int64(i))
	}
	f := &Fate{}
	f.block = ack.NewBlock(f, make([]uint64, len(rows)), osclock.Mono().NS())
	f.block.SetOrigins(origins)
	p := &batch.Publication{Batch: batch.NewBundle(record, groups, lineage.Of(f.block, len(rows)), marks, marks)}
	done := func() {
		f.mu.Lock()
		f.admitted = true
		f.mu.Unlock()
	}
	p.Admitted = done
	if w.Relays[relay].Publish(p) {
		done()
	}
	return f
}

// Record builds a record from rows of values joined by `|`.
func (w *World) Record(schema *arrow.Schema, rows []string) arrow.RecordBatch {
	w.T.Helper()
	b := array.NewRecordBuilder(w.Heap, schema)
	defer b.Release()
	for _, row := range rows {
		for c, v := range strings.Split(row, "|") {
			if err := b.Field(c).AppendValueFromString(v); err != nil {
				w.T.Fatalf("row %q: %v", row, err)
			}
		}
	}
	return b.NewRecordBatch()
}

// WantRows ends the test unless got equals want. what names the rows in the message.
func WantRows(t testing.TB, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("%s: got\n  %s\nwant\n  %s", what, strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

// Want ends the test unless the batch is settled as given, and exactly the given rows have failed.
func (f *Fate) Want(t testing.TB, settled bool, failed ...int) {
	t.Helper()
	got := slices.Sorted(maps.Keys(f.Failed()))
	if f.Settled() != settled || !slices.Equal(got, failed) {
		t.Fatalf("settled %v, failed %v (%v); want %v, %v", f.Settled(), got, f.Failed(), settled, failed)
	}
}
