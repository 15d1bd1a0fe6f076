// SPDX-License-Identifier: Apache-2.0

package kafka

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/nervix-go/nervix/connectors/kafka/schemaregistry"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// The metadata columns, in the order of the descriptor.
const (
	_ = iota // topic, a constant
	columnPartition
	columnOffset
	columnKey
	columnTimestamp
	columnHeaders
	columnValuePrefix
)

// retryInterval separates attempts to reach the schema registry or to commit.
const retryInterval = 500 * time.Millisecond

// activity is something that can fail and recover by itself. DESCRIBE shows the failure of the first one.
type activity int

const (
	watching activity = iota
	resolving
	joining
	committing
	fetching
	activities
)

// source is one instance of a Kafka ingestor. Beside the host's calls it runs a fetcher, a watcher
// and, in a group, a committer.
type source struct {
	request sdk.SourceRequest
	log     *slog.Logger
	topic   topic  // as of Open
	group   string // empty under OFFSET BY DOMAIN
	upserts bool   // see descriptor.UpsertsOption
	// identity is stored with each partition; see origin.
	identity []byte
	// starts are the offsets of partitions that have no stored or committed one.
	starts map[int32]int64
	// ends are the offsets at which reading stops. They are nil without descriptor.BoundedOption.
	ends map[int32]int64
	// moves has the partitions whose group offset may still have to be set, as of Open.
	moves map[int32]kgo.EpochOffset
	// foreign has the partitions whose offset in a former group was committed by another program.
	foreign []int32

	// admin makes the watcher's requests. It exists before consumer, which joins its group at once.
	admin, consumer *client
	sizer           *fetchSizer
	schemas         *schemaregistry.Reader // nil without a registry
	headers, key    []byte                 // scratch space

	life    context.Context
	stop    context.CancelFunc
	workers sync.WaitGroup

	mu sync.Mutex
	// changed is notified when anything below changes.
	changed osclock.Signal
	ledger  ledger
	// moved has the assigned partitions whose group offset carries the mark of the handover.
	moved map[int32]bool
	// groupOffset is the highest offset of each partition that the group was seen to have. shared is set
	// once another consumer's commit has been reported.
	groupOffset map[int32]int64
	shared      bool
	// news means that report has something to tell, and lagDue that it includes every changed lag.
	news, lagDue bool
	// closing ends the interval between commits.
	closing      bool
	problems     [activities]string
	shownProblem string
	gaps         []gap // until they are reported
	// warnings has the reasons that DESCRIBE shows under unread, by subject, until they are reported.
	warnings map[string]string
	// failure ends this source. The host opens another.
	failure error
}

// Open implements sdk.Source.
func (s *source) Open(ctx context.Context, r sdk.SourceRequest) (opened sdk.SourceOpened, err error) {
	ctx, cancel := osclock.WithTimeout(ctx, openTimeout)
	defer cancel()
	r.Instances = max(r.Instances, 1)
	s.request, s.group = r, r.Options["group"]
	s.upserts = r.Options[descriptor.UpsertsOption] == "true"
	s.log = cmp.Or(r.Environment.Log, slog.Default()).With("topic", r.Options["topic"])
	s.life, s.stop = context.WithCancel(context.Background())
	s.news = true
	s.ledger = ledger{window: int(r.Window), commits: s.group != "", partitions: make(map[int32]*partition)}

	if s.admin, err = newClient(r.Client, r.Environment.Lease, kgo.RequestRetries(2)); err != nil {
		return opened, err
	}
	if s.schemas, err = s.newSchemaReader(); err != nil {
		return opened, err
	}
	if s.topic, err = s.admin.probe(ctx, r.Options["topic"]); err != nil {
		return opened, err
	}
	s.adoptTopicID()
	if err := s.copyFormerGroups(ctx); err != nil {
		return opened, err
	}
	if err := s.schemas.CheckLogin(ctx); err != nil {
		return opened, sdk.Definitive(err)
	}
	opened = sdk.SourceOpened{Constants: map[string]string{"topic": s.topic.name}, Partitioned: true}
	opened.AcceptsHandover = true
	if opened.Constants[descriptor.CleanupPolicy], err = s.cleanupPolicy(ctx); err != nil {
		return opened, err
	}
	if s.group != "" {
		if s.moves, err = s.pendingMoves(ctx); err != nil {
			return opened, err
		}
	}
	if opened.Changed, err = s.verify(ctx); err != nil {
		return opened, err
	}
	if s.group == "" && r.Options[descriptor.BoundedOption] == "true" {
		s.ends, err = s.listStarts(ctx, time.Time{}, true)
		if err != nil {
			return opened, err
		}
	}
	open := s.openDomain
	if s.group != "" {
		open = s.openGroup
	}
	if err := open(ctx, &opened); err != nil {
		return opened, err
	}
	if s.topicRecreated() {
		s.update(func() {
			s.addGap(0, "topic %q was deleted and created again, or the offsets are of another topic; "+
				"records of the earlier one that were not read yet are missing", s.topic.name)
		})
	}
	s.workers.Go(s.fetch)
	s.workers.Go(s.watch)
	return opened, nil
}

func (s *source) readCommitted() bool {
	return s.request.Client["isolation.level"] != "read_uncommitted"
}

func (s *source) isolation() kgo.IsolationLevel {
	if s.readCommitted() {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

func (s *source) newConsumer(more ...kgo.Opt) (err error) {
	config := s.request.Client
	s.sizer = newFetchSizer(config)
	total, perPartition := s.sizer.limits()
	s.consumer, err = newClient(config, s.request.Environment.Lease, append(more,
		kgo.FetchIsolationLevel(s.isolation()),
		kgo.KeepControlRecords(), // so that the offset passes transaction markers
		kgo.WithHooks(s.sizer),
		kgo.FetchMaxBytes(total),
		kgo.FetchMaxPartitionBytes(perPartition),
		kgo.FetchMinBytes(int32(max(integer(config, "fetch.min.bytes"), 1))),
		kgo.FetchMaxWait(cmp.Or(milliseconds(config, "fetch.max.wait.ms"), time.Second)),
		kgo.Rack(config["client.rack"]),
	)...)
	return err
}

// listEnds returns the offset after the last readable record of each partition.
func (s *source) listEnds(ctx context.Context) (kadm.ListedOffsets, error) {
	if s.readCommitted() {
		return kadm.NewClient(s.admin.Client).ListCommittedOffsets(ctx, s.topic.name)
	}
	return kadm.NewClient(s.admin.Client).ListEndOffsets(ctx, s.topic.name)
}

// notify wakes all callers of await. The caller holds mu.
func (s *source) notify() { s.changed.Notify() }

// update runs change under mu and wakes all callers of await.
func (s *source) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.notify()
}

// await waits until done holds or ctx ends, and reports whether done holds. The caller holds mu, which
// is released while waiting.
func (s *source) await(ctx context.Context, done func() bool) bool {
	for !done() {
		if ctx.Err() != nil {
			return false
		}
		changed := s.changed.Chan()
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		s.mu.Lock()
	}
	return true
}

// setProblem records how an activity ended last. The caller holds mu.
func (s *source) setProblem(a activity, err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if s.problems[a] != text {
		s.problems[a], s.news = text, true
	}
}

// fail makes the host close this source and open another, which reads the secrets again. The error is
// never definitive, because the pipeline must resume once the cause is fixed. The caller holds mu.
func (s *source) fail(err error) {
	if s.failure == nil {
		s.failure, s.news = errors.New(err.Error()), true
	}
}

var _ interface {
	sdk.Acknowledger
	sdk.Reporter
} = (*source)(nil)

// Read implements sdk.Source.
func (s *source) Read(ctx context.Context, b *sdk.Batch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.await(ctx, func() bool {
		queued := len(s.ledger.queue)
		_, ready := s.ledger.peek()
		if queued > 0 && len(s.ledger.queue) == 0 { // records of revoked partitions were dropped
			s.notify()
		}
		return ready || s.news
	})
	if s.failure != nil {
		return s.failure
	}
	s.announce(b)
	unresolved := s.fill(b)
	if unresolved != nil && b.Rows() == 0 && !s.news {
		s.resolve(ctx, unresolved)
	}
	s.report(b)
	if len(s.ledger.queue) == 0 {
		s.notify()
	}
	if s.finished() {
		return io.EOF
	}
	return nil
}

// finished reports whether a bounded source has delivered all its records. The caller holds mu.
func (s *source) finished() bool {
	for id, end := range s.ends {
		if p := s.ledger.partitions[id]; p != nil && p.delivered < end {
			return false
		}
	}
	return s.ends != nil
}

// fill adds queued records to b. It stops at a record whose schema has to be fetched, and returns it.
func (s *source) fill(b *sdk.Batch) (unresolved *kgo.Record) {
	for !b.Full() && unresolved == nil {
		r, ok := s.ledger.peek()
		if !ok {
			break
		}
		n := 0
		for ; n < len(r.records) && !b.Full(); n++ {
			if !s.append(b, r.records[n], r.serial+uint64(n), r.gap) {
				unresolved = r.records[n]
				break
			}
		}
		s.ledger.deliver(n)
	}
	return unresolved
}

// resolve fetches the schema of a record. The caller holds mu, which is released meanwhile.
func (s *source) resolve(ctx context.Context, r *kgo.Record) {
	s.mu.Unlock()
	err := s.fetchSchema(ctx, r)
	interrupted := ctx.Err() != nil
	if err != nil {
		_ = osclock.Wait(ctx, retryInterval)
	}
	s.mu.Lock()
	if errors.Is(err, schemaregistry.ErrLogin) {
		s.fail(err)
	} else if err == nil || !interrupted {
		s.setProblem(resolving, err)
	}
}

// append adds one record to b. It reports false, and adds nothing, if the record's schema is not cached.
func (s *source) append(b *sdk.Batch, r *kgo.Record, serial uint64, gap bool) bool {
	var buffer [positionBytes]byte
	at := position{r.Offset, r.LeaderEpoch, serial, r.Partition}.put(&buffer)
	limit := s.request.Environment.MaxPayload
	if gap || r.Attrs.IsControl() || s.ends != nil && r.Offset >= s.ends[r.Partition] {
		b.Progress(at)
		return true
	}
	key, cached := s.recordKey(r)
	switch {
	case !cached:
		return false
	case r.Value == nil && s.upserts:
		b.Append([]byte(descriptor.Tombstone), at)
	case r.Value == nil && s.request.Client["tombstones"] != "error":
		b.Progress(at)
		b.Skip(1)
		return true
	case r.Value == nil:
		b.AppendError(at, "the record is a tombstone; set 'tombstones' = 'skip' to skip records without a value")
	case limit > 0 && recordBytes(r) > limit:
		b.AppendError(at, fmt.Sprintf("the record has %d bytes, the limit is %d", recordBytes(r), limit))
		r = &kgo.Record{Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp}
		key = nil
	case s.schemas != nil && s.request.Format.Name == "json":
		if !s.appendEvent(b, r, at) {
			return false
		}
	case len(r.Value) > 0 && (r.Value[0] == 0 || r.Value[0] == byteOrderMark[0]) && s.request.Format.Name == "json":
		appendPrefixedJSON(b, r.Value, at)
	case s.schemas == nil && len(r.Value) > 0 && r.Value[0] == 0 && s.request.Format.Name == "protobuf":
		b.AppendInvalid(r.Value, at, "the record starts with a zero byte, like one written with a schema registry; "+
			"set schema.registry.url to read those")
	case s.schemas == nil:
		b.Append(r.Value, at)
	default:
		payload, layout, err := s.schemas.Unwrap(schemaHeader(r, schemaregistry.IDHeader), r.Value)
		if errors.Is(err, schemaregistry.ErrNotCached) {
			return false
		} else if err != nil {
			b.AppendInvalid(r.Value, at, err.Error())
			break
		}
		b.UseLayout(layout)
		appendUnwrapped(b, r.Value, payload, at)
	}
	b.SetInt64(columnPartition, int64(r.Partition))
	b.SetInt64(columnOffset, r.Offset)
	b.SetInt64(columnTimestamp, r.Timestamp.UnixNano())
	if s.upserts && !utf8.Valid(key) {
		b.SetText(columnKey, `\x`+hex.EncodeToString(key))
	} else if key != nil {
		b.SetBytes(columnKey, key) // stays null unless it is UTF-8
	}
	if len(r.Headers) > 0 && b.Wants(columnHeaders) {
		s.headers = s.headers[:0]
		for _, h := range r.Headers {
			s.headers = descriptor.AppendHeader(s.headers, h.Key, h.Value)
		}
		b.SetBytes(columnHeaders, s.headers)
	}
	return true
}

// byteOrderMark begins the values of producers that encode text as for a file, which is common in .NET.
const byteOrderMark = "\uFEFF"

// appendPrefixedJSON adds a value without its byte order mark or the prefix of a schema registry.
func appendPrefixedJSON(b *sdk.Batch, value, at []byte) {
	payload, ok := schemaregistry.TrimJSONPrefix(bytes.TrimPrefix(value, []byte(byteOrderMark)))
	if !ok {
		b.AppendInvalid(value, at, "the record has the prefix of a schema registry, but no JSON follows it; "+
			"use an Avro or Protobuf codec or DEBEZIUM, and set schema.registry.url")
		return
	}
	appendUnwrapped(b, value, payload, at)
}

// appendUnwrapped adds a payload that is the end of a record's value.
func appendUnwrapped(b *sdk.Batch, value, payload, at []byte) {
	b.Append(payload, at)
	if b.Wants(columnValuePrefix) {
		b.SetBytes(columnValuePrefix, value[:len(value)-len(payload)])
	}
}

// schemaHeader returns the header that names the schema of a record's key or value, or nil.
func schemaHeader(r *kgo.Record, name string) (value []byte) {
	for _, h := range r.Headers {
		if h.Key == name && len(h.Value) > 0 {
			value = h.Value
		}
	}
	return value
}

// Reject implements sdk.Source.
func (s *source) Reject(ctx context.Context, at []byte, b *sdk.Batch) error {
	p, valid := parsePosition(at)
	s.mu.Lock()
	r, found := s.ledger.find(p.serial)
	withdrawn := found && r.partition.released
	s.mu.Unlock()
	switch {
	case !valid || !found:
		return errors.New("the rejected record is not in flight")
	case withdrawn:
		return sdk.ErrWithdrawn
	}
	for !s.append(b, r.records[0], r.serial, r.gap) {
		if err := s.fetchSchema(ctx, r.records[0]); err != nil {
			return err
		}
	}
	return nil
}

// Acknowledge implements sdk.Acknowledger.
func (s *source) Acknowledge(_ context.Context, at []byte) error {
	p, ok := parsePosition(at)
	if !ok {
		return errors.New("the acknowledged position is not one of this source")
	}
	s.update(func() {
		s.ledger.acknowledge(p.serial)
		current := s.ledger.partitions[p.partition]
		s.news = s.news || current == nil || current.lag() == 0
	})
	return nil
}

// Close implements sdk.Source.
func (s *source) Close() error {
	if s.stop == nil {
		return nil
	}
	leave := s.group != "" && s.consumer != nil && s.request.Environment.Lease.Check() == nil && s.awaitCommits()
	s.stop()
	s.consumer.close()
	s.workers.Wait()
	if leave {
		s.leaveGroup()
	}
	s.admin.close()
	s.schemas.Close()
	return nil
}
