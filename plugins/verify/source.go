// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// The source gets fedRecords, and acknowledges a third of them before each of two restarts.
	fedRecords = 300
	// wideWindow also leaves room for records that the system held before the run.
	wideWindow   = 1 << 20
	narrowWindow = 7
)

// source stands in for an ingestor.
type source struct {
	*subject
	session   connector.SourceSession
	inbox     inbox
	status    connector.SourceStatus // of the current epoch; zero between epochs
	trouble   string
	pending   []delivery // unacknowledged, in order of arrival
	acked     map[int]bool
	fed       int // records so far
	reports   reports
	sequences sequences

	// What a node would store. The session reads partitions from its own goroutine.
	identity, position []byte
	mu                 sync.Mutex
	partitions         map[uint32]connector.Partition
}

// delivery is one row of a source.
type delivery struct {
	payload  string
	position []byte
	sequence int64 // 0 if the source declares none
	records  []int // the records of this run in the payload
}

func (s *source) checks() []check {
	return slices.Concat([]check{
		{"source.read", "every record is delivered, each at a position of its own", "P-016", s.checkRead},
		{"source.reject", "a rejected record is redelivered unchanged", "P-023", s.checkReject},
		{"source.resume", "after a restart, unacknowledged records are redelivered", "P-010", s.checkResume},
		{"source.position", "after a restart, acknowledged records are not", "P-010", s.checkPosition},
		{"source.crash", "after SIGKILL, unacknowledged records are redelivered", "P-007", s.checkCrash},
		{"source.window", "reading continues with few unacknowledged records", "P-016", s.checkWindow},
	}, s.traitChecks(), s.faultChecks())
}

func (s *source) checkRead(ctx context.Context) error {
	s.acked, s.partitions = map[int]bool{}, map[uint32]connector.Partition{}
	s.declareTable()
	if err := s.takePosition(ctx); err != nil {
		return err
	}
	if err := s.feed(ctx, fedRecords); err != nil {
		return err
	}
	if err := s.reopen(ctx, wideWindow); err != nil {
		return err
	}
	if err := s.receiveRest(ctx, false); err != nil {
		return err
	}
	s.reports = reports{} // the first start may find the gaps of earlier runs
	positions := map[string]bool{}
	for _, d := range s.pending {
		if positions[string(d.position)] {
			return fmt.Errorf("two rows have the position %x", d.position)
		}
		positions[string(d.position)] = true
	}
	return nil
}

// declareTable turns the option "table" of a capture into descriptor.TablesOption, as the SQL compiler would for
// a table whose only column is the key "id".
func (s *source) declareTable() {
	name := s.Source[descriptor.TableOption]
	if !s.traits().Captures || name == "" || s.Source[descriptor.TablesOption] != "" {
		return
	}
	key := descriptor.CapturedColumn{Name: "id", Field: "id", Member: "id", Form: descriptor.FormText, Key: true, Required: true}
	tables, _ := json.Marshal([]descriptor.CapturedTable{ // none of its types can fail
		{ID: s.id, Source: name, Snapshot: true, Columns: []descriptor.CapturedColumn{key}},
	})
	s.Source = maps.Clone(s.Source)
	delete(s.Source, descriptor.TableOption)
	delete(s.Source, descriptor.SnapshotOption)
	s.Source[descriptor.TablesOption] = string(tables)
}

// takePosition opens a source that follows tables, because it may start at the end of their log.
func (s *source) takePosition(ctx context.Context) error {
	if s.Source[descriptor.TablesOption] == "" {
		return nil
	}
	err := s.reopen(ctx, wideWindow)
	for err == nil && s.status.Epoch == 0 {
		err = s.receive(ctx)
	}
	return err
}

func (s *source) checkReject(ctx context.Context) error {
	if s.status.Fails {
		return notApplicable("the sender of this source retries")
	} else if s.descriptor.Source.Polled {
		return notApplicable("a poll cannot be repeated")
	}
	known, epoch := len(s.pending), s.status.Epoch
	want := s.pending[slices.IndexFunc(s.pending, func(d delivery) bool { return len(d.records) > 0 })]
	s.session.Reject(epoch, want.position)
	for {
		if err := s.receive(ctx); err != nil && !errors.Is(err, errFinished) {
			return err
		} else if s.status.Epoch != epoch {
			return fmt.Errorf("the source failed instead: %s", s.trouble)
		}
		for i, d := range s.pending[known:] {
			if !bytes.Equal(d.position, want.position) {
				continue
			} else if d.payload != want.payload {
				return errors.New("it has another payload")
			}
			s.pending = slices.Delete(s.pending, known+i, known+i+1)
			return nil
		}
	}
}

func (s *source) checkResume(ctx context.Context) error {
	s.acknowledge(fedRecords / 3)
	if err := s.reopen(ctx, wideWindow); err != nil {
		return err
	}
	return s.receiveRest(ctx, false)
}

func (s *source) checkPosition(context.Context) error {
	if s.descriptor.Source.Polled {
		return notApplicable("a poll cannot be repeated")
	} else if s.status.Restarted {
		return notApplicable("the source reports that it starts over: " + s.status.Detail)
	}
	// What follows the last unacknowledged record is new input, such as the output of a command that ran
	// again. Whether any has arrived yet is a matter of timing.
	seen := maps.Clone(s.acked)
	for _, d := range s.pending {
		if len(seen) >= fedRecords {
			break
		}
		redelivered := slices.ContainsFunc(d.records, func(n int) bool { return s.acked[n] })
		if redelivered && s.resumesAtCheckpoint() {
			return notApplicable("the source resumes at its last checkpoint, and does not number its records")
		}
		if redelivered {
			return fmt.Errorf("record %d was redelivered", d.records[0])
		}
		for _, n := range d.records {
			seen[n] = true
		}
	}
	return nil
}

// resumesAtCheckpoint reports whether the source keeps its place in a partition without a name, and has no
// numbers by which to skip the records after that place. An sdk.Reader with ReplayVaries is such a source,
// and so is one that captures tables.
func (s *source) resumesAtCheckpoint() bool {
	unnamed := func(p connector.Partition) bool { return p.Name == "" }
	skips := s.descriptor.Source.Sequence != "" && !(s.traits().Captures && s.traits().KeyDeletes)
	return !skips && slices.ContainsFunc(s.status.Partitions, unnamed)
}

func (s *source) checkCrash(ctx context.Context) error {
	s.acknowledge(2 * fedRecords / 3)
	if err := s.signal(syscall.SIGKILL); err != nil {
		return err
	}
	for epoch := s.status.Epoch; s.status.Epoch <= epoch; {
		if err := s.receive(ctx); err != nil && !errors.Is(err, errFinished) {
			return err
		}
	}
	return s.receiveRest(ctx, false)
}

func (s *source) checkWindow(ctx context.Context) error {
	if err := s.reopen(ctx, narrowWindow); err != nil {
		return err
	}
	if err := s.receiveRest(ctx, true); err != nil {
		return err
	}
	return s.close(ctx)
}

// reopen closes the session, if any, and opens one at the stored position.
func (s *source) reopen(ctx context.Context, window int64) (err error) {
	if err := s.close(ctx); err != nil {
		return err
	}
	s.inbox, s.status, s.pending, s.trouble = newInbox(), connector.SourceStatus{}, nil, ""
	s.session, err = s.host.OpenSource(ctx, connector.SourcePlan{
		Ingestor: ident.Ref{Domain: "verify", Kind: ident.KindIngestor, Name: "source"}, ID: s.id,
		Kind: s.Kind, Client: s.Client, Options: s.Source, Format: lineFormat, Mode: descriptor.AckParallel,
		Identity: s.identity, Position: s.position, Partitions: s.storedPartitions,
		CreditBatches: 4, CreditBytes: 4 << 20, CreditRows: window,
	}, sourceEvents{s.inbox, s.sequenceColumn()})
	return err
}

// sequenceColumn returns the index of the declared sequence among the metadata, or -1.
func (s *source) sequenceColumn() int {
	terms := s.descriptor.Source
	return slices.IndexFunc(terms.Metadata, func(c descriptor.Column) bool { return c.Name == terms.Sequence })
}

func (s *source) close(ctx context.Context) error {
	session := s.session
	if s.session = nil; session == nil {
		return nil
	}
	close(s.inbox.closed)
	return session.Close(ctx)
}

func (s *source) storedPartitions(context.Context) (all []connector.Partition, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, number := range slices.Sorted(maps.Keys(s.partitions)) {
		all = append(all, s.partitions[number])
	}
	return all, nil
}

// receiveRest waits until every record is acknowledged or pending. If eager is set, it acknowledges
// rows as they arrive, and the source must stay open.
func (s *source) receiveRest(ctx context.Context, eager bool) error {
	for {
		seen := s.arrived()
		if eager {
			s.acknowledge(s.fed + 1)
		}
		if len(seen) >= s.fed {
			return nil
		}
		if err := s.receive(ctx); err != nil {
			return fmt.Errorf("%d of %d records did not arrive: %w", s.fed-len(seen), s.fed, err)
		} else if eager && s.status.Epoch > 1 {
			return fmt.Errorf("the source had to be reopened: %s", s.trouble)
		}
	}
}

// arrived returns the records that are acknowledged or pending.
func (s *source) arrived() map[int]bool {
	seen := maps.Clone(s.acked)
	for _, d := range s.pending {
		for _, n := range d.records {
			seen[n] = true
		}
	}
	return seen
}

// acknowledge stores and acknowledges pending rows, in order, until total records are acknowledged.
func (s *source) acknowledge(total int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := 0
	for ; rows < len(s.pending) && len(s.acked) < total; rows++ {
		d := s.pending[rows]
		for _, n := range d.records {
			s.acked[n] = true
		}
		if p, ok := s.partitions[connector.PartitionOf(d.position)]; ok && !s.status.StoresPositions {
			p.Position = d.position
			s.partitions[p.Number] = p
		} else if !s.status.StoresPositions {
			s.identity, s.position = s.status.Identity, d.position
		}
	}
	if rows > 0 {
		s.session.Acknowledge(s.status.Epoch, s.pending[rows-1].position)
		s.session.Grant(s.status.Epoch, 0, 0, int64(rows))
		s.pending = s.pending[rows:]
	}
}

var errFinished = errors.New("the source reported its end")

// receive handles one event of the session.
func (s *source) receive(ctx context.Context) error {
	event, err := s.inbox.take(ctx, s.trouble)
	switch e := event.(type) {
	case batchEvent:
		s.pending = append(s.pending, e.rows...)
		for i := len(s.pending) - len(e.rows); i < len(s.pending); i++ {
			s.pending[i].records = s.numbers(s.pending[i].payload)
			s.noteSequence(s.pending[i])
		}
		s.session.Grant(e.epoch, 1, e.bytes, 0)
	case connector.Notice:
		if e.Transient != nil {
			s.trouble = *e.Transient
		}
		if e.Polled && e.Transient != nil && *e.Transient != "" {
			return fmt.Errorf("the poll failed: %s", s.trouble)
		}
		s.announce(e)
		s.reports.notice(e)
	case connector.SourceStatus:
		return s.changeState(e)
	}
	return err
}

func (s *source) announce(n connector.Notice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range n.Partitions {
		p.Position = s.partitions[p.Number].Position
		s.partitions[p.Number] = p
	}
	for _, number := range n.Retired {
		delete(s.partitions, number)
	}
}

func (s *source) changeState(status connector.SourceStatus) error {
	switch status.State {
	case connector.Open:
		s.status = status
		s.sequences.beginEpoch()
		s.reports.loss = s.reports.loss || status.Restarted && status.Detail != ""
		if status.StoresPositions && !status.Partitioned {
			s.identity = status.Identity
		}
		s.mu.Lock()
		clear(s.partitions)
		for _, p := range status.Partitions {
			s.partitions[p.Number] = p
		}
		s.mu.Unlock()
		if control, ok := s.session.(connector.SourceControl); ok && s.descriptor.Source.Polled {
			control.Poll(status.Epoch, vtime.LogicalFromNS(osclock.UTC().NS()))
		}
	case connector.Lost:
		s.status, s.pending, s.trouble = connector.SourceStatus{}, nil, status.Detail
	case connector.Failed:
		return errors.New(status.Detail)
	case connector.Finished:
		return errFinished
	}
	return nil
}

type batchEvent struct {
	epoch uint64
	bytes int64
	rows  []delivery
}

// sourceEvents implements connector.SourceEvents, connector.NoticeEvents and connector.GapEvents.
type sourceEvents struct {
	inbox
	sequenceColumn int
}

func (e sourceEvents) SourceState(s connector.SourceStatus)      { e.put(s) }
func (e sourceEvents) SourceNotice(_ uint64, n connector.Notice) { e.put(n) }

func (e sourceEvents) SourceGap(g connector.Gap) { e.put(connector.Notice{Gaps: []connector.Gap{g}}) }

func (e sourceEvents) SourceBatch(epoch uint64, batch arrow.RecordBatch, size int64) {
	defer batch.Release()
	payloads := batch.Column(connector.SourcePayload).(*array.Binary)
	positions := batch.Column(connector.SourcePosition).(*array.Binary)
	rows := make([]delivery, payloads.Len())
	for i := range rows {
		rows[i] = delivery{payload: string(payloads.Value(i)), position: bytes.Clone(positions.Value(i))}
	}
	if e.sequenceColumn >= 0 {
		if numbers, ok := batch.Column(connector.SourceMetadata + e.sequenceColumn).(*array.Int64); ok {
			for i := range rows {
				rows[i].sequence = numbers.Value(i)
			}
		}
	}
	e.put(batchEvent{epoch, size, rows})
}
