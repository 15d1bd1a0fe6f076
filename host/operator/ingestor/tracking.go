// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/zeebo/xxh3"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/lineage"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/upstream"
)

// Records stores the records of an upstream.Source atomically with the ingestor's positions. Saving a
// position through Positions deletes its record.
type Records interface {
	// LoadRecords returns the records by partition number; 0 is that of an unpartitioned source.
	LoadRecords() (map[uint32][]byte, error)
	// SaveRecord is Positions.Save with a record.
	SaveRecord(identity, position, record []byte, durable func(error))
	// SaveRecords is Positions.SavePartitions with records. A record whose partition is not among the
	// changed ones is stored without a position.
	SaveRecords(changed []connector.Partition, retired []uint32, records map[uint32][]byte, durable func(error))
}

// tracking is the state that gives rows their origins and publishes event times. Only the lane uses it.
type tracking struct {
	// Reader is nil unless a stateful operator is downstream.
	*upstream.Reader
	source  *upstream.Source
	records Records
	// status is how the source was opened, and ended whether it has finished. Both are kept while
	// tracking is off, because it can begin in the middle of an epoch.
	status connector.SourceStatus
	ended  bool
	// buffers has the outlets that use handles. An outlet that had rows when tracking began is added when
	// it is empty.
	buffers map[*runtime.Route]*upstream.Buffer
	tokens  []uint64 // scratch space
}

// TrackingConfig describes an ingestor to package upstream.
func TrackingConfig(p *model.Ingestor) upstream.Config {
	return upstream.Config{
		Name: string(p.Ref.Name), Partition: p.Source.Options["path"],
		Instances: p.Source.Instances, Finite: !p.Source.Endless, NoAck: !p.Mode.Ack,
		Shared: p.Parallelism > 1, Claims: p.Parallelism > 1 && !p.Source.Parallel(), Columnar: p.Codec.Columnar,
		Clocked: p.Timestamp.Now || !p.Timestamp.Declared && eventTimeColumn(p) < 0,
		Paced:   p.Timestamp.Paced,
		Rotates: p.Source.Traits.SharesFiles && p.Source.Endless && !p.Codec.Columnar,
		Options: xxh3.HashString(fmt.Sprint(p.Source.Kind, p.Source.Options)),
		Codec: xxh3.HashString(fmt.Sprint(p.Codec.Format, p.Codec.Content, p.Codec.RowSchema().Fingerprint(),
			p.Client.Config["max_line_bytes"])),
	}
}

// Track assigns origins to the ingestor's rows from now on, and publishes their event times to source. It
// must be called once at most, before Start or while the lanes are stopped.
func (in *Ingestor) Track(source *upstream.Source, records Records) error {
	stored, err := records.LoadRecords()
	if err == nil {
		err = source.Load(stored)
	}
	if err != nil {
		return fault.New(fault.NodeFailed, "ingestor.Track", in.config.Plan.Ref, "the stored positions cannot be used", err)
	}
	for _, i := range in.instances {
		i.beginTracking(source, records)
	}
	return nil
}

func (i *instance) beginTracking(source *upstream.Source, records Records) {
	t := &i.tracking
	t.Reader, t.source, t.records = source.Reader(i.number), source, records
	t.buffers, t.Untracked = make(map[*runtime.Route]*upstream.Buffer), i.window.Volatile() > 0
	t.Retired = func(p upstream.Position) {
		if i.aligned() {
			i.gate.aligner.retire(p)
		}
	}
	i.verifier.Store(t.Reader)
	t.Pause(i.intake != connector.Reading)
	if i.epoch == 0 {
		return
	}
	status := t.status
	status.Restarted, status.Changed, status.Partitions = false, nil, i.partitions.list()
	i.trackOpened(status)
	// What the source has caught up with is shown once the rows before it are taken, so this comes first.
	i.partitions.shown.Lock()
	caughtUp := slices.Collect(maps.Keys(i.partitions.shown.caughtUp))
	i.partitions.shown.Unlock()
	t.Notice(connector.Notice{CaughtUp: caughtUp}, i.domainTime())
	i.reachNotice(caughtUp, nil)
	for n := range i.queue {
		i.scan(&i.queue[n])
		t.Notice(connector.Notice{CaughtUp: i.queue[n].caughtUp}, i.domainTime())
	}
	if t.ended {
		t.Finished()
	}
	i.lane.Post(lanes.Func(func(*lanes.Lane) { i.save() }))
}

// verify implements connector.SourcePlan.Verify.
func (i *instance) verify() []connector.Partition {
	if r := i.verifier.Load(); r != nil {
		return r.Verify(i.owns)
	}
	return nil
}

// domainTime returns origin.NoTime while the clock cannot be read.
func (i *instance) domainTime() int64 {
	snapshot, err := i.config.Clock.Snapshot()
	if err != nil {
		return origin.NoTime
	}
	return snapshot.Now.NS()
}

// trackState follows a change of the source's state, after the instance has.
func (i *instance) trackState(s connector.SourceStatus) {
	t := &i.tracking
	switch {
	case s.State == connector.Open:
		t.status, t.ended = s, false
		if t.status.Partitions = nil; t.Reader != nil {
			i.trackOpened(s)
		}
	case s.State == connector.Finished && !i.plan.Source.Endless:
		if t.ended = true; t.Reader != nil {
			t.Finished()
		}
	}
}

func (i *instance) trackOpened(s connector.SourceStatus) {
	i.continueStreams(s)
	i.warnChanged(i.tracking.Opened(s, i.column(s.Sequence) >= 0, i.owns, i.domainTime()))
}

func (i *instance) warnChanged(partitions int) {
	if partitions > 0 {
		i.markMissed(connector.Gap{Reason: sourceChanged})
		i.config.Log.Warn("the source has changed or was rewound; stateful operators may count some of its rows twice, "+
			"or miss some",
			"ingestor", i.plan.Ref.Name, "domain", i.plan.Ref.Domain, "partitions", partitions,
			"hint", "to compute the results again, use a new data directory; RESET INGESTOR rebuilds the views of a table")
	}
}

// column returns the index of a metadata column in source batches, or -1.
func (i *instance) column(name string) int {
	if schema := i.plan.Source.Metadata; schema != nil {
		if c, ok := schema.Index(identName(name)); ok {
			return connector.SourceMetadata + c
		}
	}
	return -1
}

// scan registers a queued batch. A last row that may be unfinished is left to ready.
func (i *instance) scan(in *queued) {
	rows := int(in.batch.NumRows())
	positions := in.batch.Column(connector.SourcePosition).(*array.Binary)
	numbers := func(name string) (column *array.Int64) {
		if c := i.column(name); c >= 0 {
			column, _ = in.batch.Column(c).(*array.Int64)
		}
		return column
	}
	in.tracked = &upstream.Batch{
		Offsets: numbers(i.tracking.status.Sequence), Positions: positions, Progress: in.progress,
		Continued: in.continued, Gated: i.gate.state != nil, Snapshot: len(i.gate.loading.snapshots) > 0,
	}
	if lines := numbers(i.plan.Source.Traits.LineColumn); lines != nil && lines.NullN() == 0 {
		in.tracked.Lines = lines
	}
	for row := in.next; row < rows && i.window.Awaits(); row++ {
		if _, again := i.window.Awaited(positions.Value(row)); again {
			in.tracked.Again = append(in.tracked.Again, uint32(row))
		}
	}
	if in.tracked.Skip(in.next); in.unfinished {
		rows--
	}
	i.warnChanged(i.tracking.Scan(in.tracked, rows))
}

// ready reports whether the rows of the first queued batch may be processed. If not, a write is in
// flight whose end schedules them.
func (i *instance) ready(in *queued) bool {
	if in.tracked == nil {
		return true
	}
	i.warnChanged(i.tracking.ScanLast(in.tracked, int(in.batch.NumRows())))
	i.save()
	return i.tracking.Ready(in.tracked)
}

// saveTracked hands a write to the store together with its records.
func (i *instance) saveTracked(w write) {
	t := &i.tracking
	t.source.Saving.Lock()
	if i.partitions.active && !i.external {
		w.tracked = t.Take(slices.Collect(maps.Keys(i.partitions.dirty)))
		for number := range w.tracked.Records {
			if _, known := i.partitions.all[number]; known {
				i.partitions.dirty[number] = true
			}
		}
	} else if i.external {
		if w.marks && !i.partitions.active {
			t.IncludeOverall() // the identity is stored with a record
		}
		w.tracked = t.Take(nil)
	} else {
		w.tracked = t.Take([]uint32{0})
	}
	if i.partitions.active {
		w.partitions = i.partitions.take()
	}
	records := w.tracked.Records
	durable := func(err error) { i.lane.Post(lanes.Func(func(l *lanes.Lane) { i.saved(l, w, err) })) }
	switch {
	case i.external && len(records) == 0:
		t.source.Saving.Unlock()
		i.copyLater(w.partitions.changed)
		i.saved(i.lane, w, nil)
		return
	case i.copier.enabled:
		i.copyNow(w.partitions.changed, records, durable)
	case i.external && i.partitions.active:
		t.records.SaveRecords(nil, nil, records, durable)
	case i.external:
		t.records.SaveRecord(w.identity, nil, records[0], durable)
	case i.partitions.active:
		t.records.SaveRecords(w.partitions.changed, w.partitions.retired, records, durable)
	default:
		t.records.SaveRecord(w.identity, w.position, records[0], durable)
	}
	t.source.Saving.Unlock()
}

// handles returns what an outlet gets in place of the tokens of some rows, overwriting them.
func (i *instance) handles(
	r *runtime.Route, outlet *runtime.Outlet, tokens []uint64, stamps []upstream.Stamp, rows []uint32,
) []uint64 {
	t := &i.tracking
	if t.Reader == nil {
		return tokens
	}
	b := t.buffers[r]
	if b == nil {
		if outlet.Flush(i.lane); outlet.Buffered() > 0 {
			return tokens
		}
		b = t.NewBuffer()
		t.buffers[r] = b
	}
	b.Add(tokens, stamps, rows, i.group.now.NS())
	return tokens
}

// track makes the block of a batch that a route has flushed.
func (i *instance) track(r *runtime.Route, deliveries []uint64) lineage.Lineage {
	b := ack.NewBlock(i, deliveries, i.lane.Now().NS())
	if buffer := i.tracking.buffers[r]; buffer != nil {
		b.SetOrigins(buffer.Flush(deliveries))
	}
	i.window.Begin(b)
	return lineage.Of(b, len(deliveries))
}

// tokensOf returns the token of each row of a message. The slice is valid until the next call.
func (g *group) tokensOf(m *message) []uint64 {
	t := &g.i.tracking
	t.tokens = g.appendTokens(t.tokens[:0], m.rows)
	return t.tokens
}

// failAll fails the deliveries of a group that could not be decoded.
func (g *group) failAll(l *lanes.Lane, reason error) {
	for _, token := range g.tokens {
		if g.i.window.Fail(token, reason, false, l.Now()); g.i.tracking.Reader != nil {
			g.i.tracking.Undecoded(token)
		}
	}
}
