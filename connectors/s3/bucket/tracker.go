// SPDX-License-Identifier: Apache-2.0

package bucket

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/connectors/fileorder"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/fileroot"
	"github.com/nervix-go/nervix/plugins/sdk"
)

const (
	// rememberedObjects is how many of the most recently modified objects keep a position after they
	// have been read. It also bounds the departures.
	rememberedObjects = 10_000
	// trackedObjects bounds the positions, and so the objects that one listing yields.
	trackedObjects = 50_000
	// probeTimeout is how long opening waits for the server to reject the configuration.
	probeTimeout = 5 * time.Second
	// maxUnread bounds the objects that DESCRIBE lists as not read.
	maxUnread = 100
)

// objectID is a hash of the bucket, key and ETag. A key alone can exceed the size of a partition.
type objectID [16]byte

func hash(texts ...string) objectID {
	sum := sha256.Sum256([]byte(strings.Join(texts, "\x00")))
	return objectID(sum[:16])
}

// age orders objects by their modification time, without ties.
type age struct {
	modified int64
	id       objectID
}

func (a age) compare(b age) int {
	return cmp.Or(cmp.Compare(a.modified, b.modified), bytes.Compare(a.id[:], b.id[:]))
}

func (p *Part) age() age { return age{p.Modified, p.id} }

func byAge(a, b *Part) int { return a.age().compare(b.age()) }

// Tracker decides which objects under a prefix a source reads, and remembers them.
//
// Remembering only the last key would miss an object that arrives later with a smaller key, so every
// object has a position. To bound their number, the oldest completed ones are replaced by a floor.
// An object can still appear below the floor, because its modification time may be that of the start
// of its upload. The history tells it from those that were read.
//
// A source calls Take until it returns nil. For each part, it calls Begin, adds the rows, and calls
// Finish. Then it calls Await, and repeats. Except for Download, a Tracker is not safe for concurrent
// use.
type Tracker struct {
	bucket   *Bucket
	prefix   string
	follow   bool
	ordered  bool // objects are read in the order of package fileorder, instead of by key
	interval time.Duration
	log      *slog.Logger
	// remembered is rememberedObjects, and tracked the bound on positions in the next listing.
	remembered, tracked int

	parts       map[objectID]*Part // those with a partition
	departed    map[objectID]departure
	floor       age
	floorNumber uint32 // the partition that stores floor; 0 if there is none
	history     history
	replayed    sdk.History // the objects that the first listing should have
	lastNumber  uint32
	queue       []*Part // the rest of the last listing
	inFlight    []*Part // begun and not completely acknowledged, in order
	unread      unreadObjects
	listed      bool // the last listing yielded all that was left
	announced   bool // the host knows which of the restored objects are complete
	listing     chan listing
	empty       EmptyPrefix
	archived    ArchivedObjects // as last reported
	errorParts  int             // since the last listing

	trouble  atomic.Pointer[string]
	troubled chan struct{}
	ctx      context.Context
	cancel   context.CancelFunc
	workers  sync.WaitGroup
}

// Track opens the bucket of a source and restores its positions. It returns the errors of Open and
// Probe.
func Track(ctx context.Context, r sdk.SourceRequest) (*Tracker, sdk.SourceOpened, error) {
	opened := sdk.SourceOpened{Partitioned: true}
	b, err := Open(r.Client, r.Options["bucket"], r.Environment.Lease)
	if err != nil {
		return nil, opened, err
	}
	if err := b.Probe(ctx, r.Options["prefix"]); err != nil {
		b.Close()
		return nil, opened, err
	}
	milliseconds, _ := strconv.Atoi(r.Client["list_interval_ms"]) // validated by the host
	t := &Tracker{
		bucket: b, prefix: r.Options["prefix"], follow: r.Options[descriptor.Follow] == "true",
		interval: time.Duration(milliseconds) * time.Millisecond, log: cmp.Or(r.Environment.Log, slog.Default()),
		remembered: rememberedObjects, tracked: trackedObjects, replayed: r.History,
		parts: map[objectID]*Part{}, floor: age{modified: math.MinInt64}, troubled: make(chan struct{}, 1),
		departed: map[objectID]departure{},
	}
	t.ordered = r.Ordered && t.follow
	t.ctx, t.cancel = context.WithCancel(context.Background())
	for _, p := range r.Partitions {
		if t.lastNumber = max(t.lastNumber, p.Number); t.restore(p) {
			opened.Partitions = append(opened.Partitions, p)
		}
	}
	return t, opened, nil
}

// restore takes over a stored partition and reports whether it still applies.
func (t *Tracker) restore(p sdk.Partition) bool {
	scope := t.scope()
	if floor, ok := bytes.CutPrefix(p.Identity, scope[:]); ok && len(floor) == 40 {
		e := binary.LittleEndian
		t.floor, t.floorNumber = age{int64(e.Uint64(floor)), objectID(floor[8:])}, p.Number
		t.history = history{restored: true, stored: digest{e.Uint64(floor[24:]), e.Uint64(floor[32:])}}
		return true
	}
	if d, ok := parseDeparture(p); ok {
		t.departed[d.Object] = d
		return true
	}
	if len(p.Identity) != len(objectID{}) {
		return false
	}
	part := &Part{At: ParsePosition(p.Position), id: objectID(p.Identity), number: p.Number}
	part.Key, part.errorOnly = p.Name, p.Name == ""
	part.complete, t.parts[part.id] = part.At.end == completed, part
	return true
}

// scope identifies the objects that a floor applies to.
func (t *Tracker) scope() objectID { return hash(t.bucket.name, t.prefix) }

// Go runs f in a goroutine. Close cancels its context and waits for it.
func (t *Tracker) Go(f func(context.Context)) { t.workers.Go(func() { f(t.ctx) }) }

// Close stops all requests. t may be nil.
func (t *Tracker) Close() {
	if t != nil {
		t.cancel()
		t.workers.Wait()
		t.bucket.Close()
	}
}

// Troubled signals that a request has failed, so that a waiting source can return and Report it.
func (t *Tracker) Troubled() <-chan struct{} { return t.troubled }

// Report sets or clears the transient error.
func (t *Tracker) Report(b *sdk.Batch) { b.Transient(*cmp.Or(t.trouble.Load(), new(string))) }

// Take returns the next object of the last listing, in key order, or nil.
func (t *Tracker) Take() *Part {
	if len(t.queue) == 0 {
		return nil
	}
	p := t.queue[0]
	t.queue[0], t.queue = nil, t.queue[1:]
	return p
}

// Begin precedes the rows of a part. The previous part must be finished.
func (t *Tracker) Begin(p *Part) {
	p.inFlight, t.inFlight = true, append(t.inFlight, p)
}

// Finish follows the rows of a part, and adds a position to b, which must not be full. If problem is
// not nil, the part was not read to its end. If problem IsUnreadable, it is resumed after a later
// listing; after any other problem it is not.
func (t *Tracker) Finish(b *sdk.Batch, p *Part, problem error) {
	p.At.end, p.At.number = completed, p.number
	if IsUnreadable(problem) {
		p.At.end = abandoned
		p.backoff.Postpone()
	}
	p.complete = p.At.end == completed
	b.Progress(p.At.put(make([]byte, PositionBytes)))
	b.CaughtUp(p.number)
	if problem == nil {
		t.clearUnread(b, p)
		return
	}
	if !t.follow {
		b.Incomplete()
	}
	t.reportUnread(b, p, problem)
}

// Acknowledge notes that all rows up to a position are durable.
func (t *Tracker) Acknowledge(at Position) {
	i := slices.IndexFunc(t.inFlight, func(p *Part) bool { return p.Has(at) })
	if i < 0 {
		return
	} else if at.end != notEnded {
		i++
	}
	for _, p := range t.inFlight[:i] {
		p.inFlight = false
	}
	t.inFlight = slices.Delete(t.inFlight, 0, i)
}

// listing is the result of listing the whole prefix.
type listing struct {
	// known has the objects that have a position; fresh has the oldest of those that need one.
	known map[objectID]Object
	fresh []*Part
	// older has the fingerprints of the objects below the floor that count as read, in order.
	older []uint64
	// olderArchived has the objects of an archive class below the floor, in the first listing after a
	// restart. They are not in older.
	olderArchived []age
	archived      ArchivedObjects
	// missing has the identities in Tracker.replayed that were not listed.
	missing map[string]bool
	// keyExists has the key of each object with a position, and whether it is listed with any ETag.
	keyExists map[string]bool
	// more means that fresh was cut off.
	more bool
	err  error
}

// Await waits for the next listing, or until ctx ends or a request fails. A listing continues in the
// background between calls. The result is io.EOF if a finite source has read everything.
func (t *Tracker) Await(ctx context.Context, b *sdk.Batch) error {
	if t.listed && !t.follow {
		return io.EOF
	}
	if t.listing == nil {
		result, known, floor, wait := make(chan listing, 1), maps.Clone(t.parts), t.floor, time.Duration(0)
		waiting := 0
		for _, p := range t.parts {
			if p.At.end == abandoned || p.errorOnly {
				waiting++
			}
		}
		t.tracked = trackedObjects + min(waiting, maxWaitingObjects)
		if t.listing = result; t.listed {
			wait = t.interval
		}
		t.Go(func(ctx context.Context) {
			var l listing
			_ = osclock.Wait(ctx, wait) // list reports the end of ctx
			l.err = t.retry(ctx, func() (err error) {
				l, err = t.list(ctx, known, floor)
				return err
			})
			result <- l
		})
	}
	select {
	case l := <-t.listing:
		if t.listing = nil; l.err != nil {
			return l.err
		}
		t.apply(b, l)
	case <-t.troubled:
	case <-ctx.Done():
	}
	return nil
}

// list holds a bounded number of objects, and eight bytes for each one below the floor. Of the parts in
// known, it reads only Key. That, t.history and t.replayed do not change while it runs.
func (t *Tracker) list(ctx context.Context, known map[objectID]*Part, floor age) (listing, error) {
	l, limit := listing{known: make(map[objectID]Object, len(known))}, max(1, t.tracked-len(known))
	trim := func() {
		if slices.SortFunc(l.fresh, byAge); len(l.fresh) > limit {
			l.fresh, l.more = slices.Delete(l.fresh, limit, len(l.fresh)), true
		}
	}
	l.missing = make(map[string]bool, len(t.replayed))
	for _, p := range t.replayed {
		if p.Name != "" && len(p.Identity) == len(objectID{}) {
			l.missing[string(p.Identity)] = true
		}
	}
	l.keyExists = make(map[string]bool, len(known))
	for _, p := range known {
		l.keyExists[p.Key] = false
	}
	for _, p := range t.replayed {
		l.keyExists[p.Name] = false
	}
	err := t.bucket.List(ctx, t.prefix, 0, func(o Object) bool {
		id := hash(t.bucket.name, o.Key, o.ETag)
		delete(l.missing, string(id[:]))
		if _, ok := l.keyExists[o.Key]; ok {
			l.keyExists[o.Key] = true
		}
		switch {
		case o.Size == 0, IsAuxiliary(o.Key, t.prefix):
		case known[id] != nil:
			l.known[id] = o
		case floor.compare(age{o.Modified, id}) >= 0 && t.history.restored && o.archiveClass:
			l.olderArchived = append(l.olderArchived, age{o.Modified, id})
		case floor.compare(age{o.Modified, id}) >= 0 && t.history.has(id):
			l.older = append(l.older, id.fingerprint())
		case o.Archived:
			l.archived.Add(o.Key)
		default:
			if l.fresh = append(l.fresh, &Part{Object: o, id: id}); len(l.fresh) > 2*limit {
				trim()
			}
		}
		return true
	})
	trim()
	slices.Sort(l.older)
	return l, err
}

// apply fills the queue from a listing, and retires the positions that are no longer needed.
func (t *Tracker) apply(b *sdk.Batch, l listing) {
	t.queue, t.listed = l.fresh, !l.more
	t.empty.Report(b, t.bucket, t.prefix, len(l.fresh)+len(l.known)+len(l.older)+len(l.olderArchived)+l.archived.Count)
	t.adoptHistory(b, t.readBeforeRestart(l))
	t.replayed.Check(b, func(p sdk.Partition) bool {
		return !l.missing[string(p.Identity)] || p.Number == sdk.Replaceable && l.keyExists[p.Name]
	})
	t.errorParts = 0
	floor := t.floor
	var done, retired []*Part
	oldestOpen := age{modified: math.MaxInt64}
	if len(l.fresh) > 0 {
		oldestOpen = l.fresh[0].age()
	}
	for id, p := range t.parts {
		o, exists := l.known[id]
		if !exists {
			if !p.inFlight {
				t.noteMissing(b, p, l.keyExists[p.Key])
				retired = append(retired, p)
			}
			continue
		}
		if p.Object = o; p.complete && !p.inFlight {
			t.removeDeparture(b, id)
			done = append(done, p)
			continue
		}
		// An object that could not be read is found by its position, so the floor may pass it.
		if p.At.end != abandoned && p.age().compare(oldestOpen) < 0 {
			oldestOpen = p.age()
		}
		switch {
		case p.inFlight:
		case p.Archived && p.At.Offset == 0:
			l.archived.Add(p.Key)
			t.clearUnread(b, p)
			retired = append(retired, p)
		case p.backoff.Skip():
		default:
			t.queue = append(t.queue, p)
		}
	}
	t.archived.Update(b, l.archived, t.bucket, t.prefix, t.follow)
	if t.ordered {
		fileorder.Sort(t.queue, func(p *Part) fileorder.File { return fileorder.File{Name: p.Key, Modified: p.Modified} })
	} else {
		slices.SortFunc(t.queue, func(a, b *Part) int { return strings.Compare(a.Key, b.Key) })
	}
	if excess := len(t.parts) - len(retired) - t.remembered; excess > 0 {
		slices.SortFunc(done, byAge)
		n, _ := slices.BinarySearchFunc(done, oldestOpen, func(p *Part, limit age) int { return p.age().compare(limit) })
		if done = done[:min(n, excess)]; len(done) > 0 {
			if newest := done[len(done)-1].age(); floor.compare(newest) < 0 {
				floor = newest
			}
			t.history.add(done)
			retired = append(retired, done...)
		}
	}
	t.storeFloor(b, floor)
	for _, p := range retired {
		b.Retire(p.number)
		delete(t.parts, p.id)
	}
	t.evictDepartures(b)
	t.announce(b)
}

// noteMissing handles an object that has a position and is no longer listed. overwritten means that
// another has its key.
func (t *Tracker) noteMissing(b *sdk.Batch, p *Part, overwritten bool) {
	t.clearUnread(b, p) // a gap or a message error accounts for the rest of it
	switch {
	case p.errorOnly:
	case !p.complete && !t.HasReturned(p):
		b.Gap("the object "+p.Key+" was deleted or replaced before it was read to its end", 0)
	case overwritten:
		b.Gap("the object "+p.Key+" was overwritten; "+fileroot.RewrittenGap, 0)
	default:
		t.addDeparture(b, p)
	}
}

// announce assigns partitions to the queued objects. Doing so before any of them is read keeps the
// watermark from passing the rows of a later one. Partitions that have no more rows must not hold it.
func (t *Tracker) announce(b *sdk.Batch) {
	for _, p := range t.queue {
		if p.number == 0 {
			t.removeUnrelatedDeparture(b, p)
			t.lastNumber++
			p.number, t.parts[p.id] = t.lastNumber, p
			b.Announce(p.number, strings.ToValidUTF8(p.Key[:min(len(p.Key), 900)], ""), p.id[:])
		}
	}
	if t.announced {
		return
	}
	t.announced = true
	for _, p := range t.parts {
		if p.complete {
			b.CaughtUp(p.number)
		}
	}
}

// storeFloor announces the floor and the digest of the history if either has changed. It must precede
// the retirement of the positions that they replace.
func (t *Tracker) storeFloor(b *sdk.Batch, floor age) {
	d := digestOf(t.history.read)
	if floor == t.floor && d == t.history.stored {
		return
	}
	if t.floor, t.history.stored = floor, d; t.floorNumber == 0 {
		t.lastNumber++
		t.floorNumber = t.lastNumber
	}
	e, scope := binary.LittleEndian, t.scope()
	identity := append(e.AppendUint64(scope[:], uint64(floor.modified)), floor.id[:]...)
	b.Announce(t.floorNumber, "", e.AppendUint64(e.AppendUint64(identity, d.count), d.sum))
}
