// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// The metadata columns of the scripted connector.
const (
	columnPartition = iota
	columnOffset
	columnKey
	columnTime
	columnHeaders
)

// step is one call of Read.
type step func(*sdk.Batch) error

// script is an SDK connector whose sources do what a test says, and record what the host asks of them.
// It runs behind the real protocol.
type script struct {
	*node
	terms    descriptor.Descriptor
	launcher *inproc.Launcher
	steps    [4]chan step // by instance

	// Set before the domain starts.
	fails  bool
	open   func(context.Context, sdk.SourceRequest) (sdk.SourceOpened, error)
	reject func(offset int64, b *sdk.Batch) error
	poll   func(ctx context.Context, due time.Time) error
	report step

	mu       sync.Mutex
	calls    []string
	requests []sdk.SourceRequest
}

// scripted runs a test in virtual time. The connector stores its own positions unless open is replaced.
func scripted(t *testing.T, use func(s *script)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &script{node: start(t)}
		s.open = func(context.Context, sdk.SourceRequest) (sdk.SourceOpened, error) {
			return sdk.SourceOpened{StoresPositions: true}, nil
		}
		for i := range s.steps {
			s.steps[i] = make(chan step, 64)
		}
		s.terms = descriptor.Descriptor{Kind: "script", Protocol: descriptor.Range{Min: 1, Max: 1}, Source: &descriptor.Source{
			Options: []descriptor.Option{
				{Name: descriptor.Instances, Type: descriptor.TypeUint}, {Name: descriptor.Every, Type: descriptor.TypeDuration},
			},
			Metadata: []descriptor.Column{
				{Name: "partition", Type: "I32"}, {Name: "offset", Type: "I64"}, {Name: "key", Type: "STRING OPTIONAL"},
				{Name: "time", Type: "DATETIME"}, descriptor.Headers,
			},
			Modes:   []descriptor.Mode{descriptor.AckParallel, descriptor.NoAckSequential},
			Quiesce: []descriptor.Quiesce{descriptor.Suspend, descriptor.Reject, descriptor.BufferOverflow},
		}}
		launcher, installed := inproc.New(nil, sdk.Connector{Descriptor: s.terms, Source: func() sdk.Source {
			if s.fails {
				return failingSource{&scriptedSource{script: s}}
			}
			return &scriptedSource{script: s}
		}})
		host := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
		s.launcher, s.e.config.Sources = launcher, host
		defer host.Close(context.Background())
		defer s.close()
		use(s)
	})
}

const scriptedMode = "MODE ACK PARALLEL MAX 10000 ACK TIMEOUT 30s RETRY POLICY BACKOFF 100ms MAX 1s ON QUIESCE SUSPEND"

// pipeline returns a program that copies rows from the scripted connector to the sink.
func pipeline(options, clauses string) string {
	return `CREATE SCHEMA row (n I64, s STRING OPTIONAL);
		CREATE RELAY rows SCHEMA row UNBRANCHED CAPACITY 4;
		CREATE CLIENT server TYPE PLUGIN 'script' CONFIG {};
		CREATE INGESTOR reader FROM PLUGIN server OPTIONS {` + options + `} ` + clauses + `;
		CREATE EMITTER writer FROM rows TO FILE 'out' ENCODE JSON;`
}

func (s *script) withTerms(m *registry.MutateModels) *registry.MutateModels {
	for i, p := range m.Puts {
		if p.Key.Kind == ident.KindClient {
			m.Puts[i].Descriptor = s.terms.Stored()
		}
	}
	return m
}

func (s *script) create(text string) {
	s.t.Helper()
	s.define("")
	s.must(s.apply(s.withTerms(s.puts(text, false))))
}

func (s *script) run(text string) {
	s.t.Helper()
	s.create(text)
	s.must(s.startDomain(false))
	pass(time.Millisecond)
}

// pause begins a change of the running domain. finish commits it and resumes.
func (s *script) pause(text string) (finish func()) {
	s.t.Helper()
	change, m := s.plan(model.LevelEntityPause, text)
	resume, err := s.e.Quiesce(context.Background(), change)
	s.must(err)
	pass(time.Millisecond)
	return func() {
		s.mutate(m)
		resume()
		pass(time.Millisecond)
	}
}

// read makes an instance's next Read do f, and waits for the consequences.
func (s *script) read(instance int, f func(*sdk.Batch)) {
	s.steps[instance] <- func(b *sdk.Batch) error { f(b); return nil }
	pass(10 * time.Millisecond)
}

func (s *script) record(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls = append(s.calls, fmt.Sprintf(format, args...))
}

// called compares the calls since it was last called.
func (s *script) called(want ...string) {
	s.t.Helper()
	if got := s.takeCalls(); !slices.Equal(got, want) {
		s.t.Fatalf("the source saw %q, want %q\n%s", got, want, s.logs)
	}
}

func (s *script) takeCalls() (calls []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	calls, s.calls = s.calls, nil
	return calls
}

// request returns the newest request of an instance.
func (s *script) request(instance int) (last sdk.SourceRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.requests {
		if r.Instance == instance {
			last = r
		}
	}
	return last
}

func (s *script) wrote(want ...string) {
	s.t.Helper()
	got := s.emitted()
	for i := range got {
		got[i] = strings.TrimSpace(got[i])
	}
	if !slices.Equal(got, want) {
		s.t.Fatalf("the sink got %q, want %q\n%s", got, want, s.logs)
	}
}

// at returns the position of an offset in a partition.
func at(offset int64, partition uint32) []byte {
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(make([]byte, 0, 20), uint64(offset))[:16], partition)
}

func offsetOf(position []byte) int64 { return int64(binary.LittleEndian.Uint64(position)) }

func numbered(n int64) string { return fmt.Sprintf(`{"n":%d}`, n) }

// rowsAt appends a good row for each offset.
func rowsAt(partition uint32, offsets ...int64) func(*sdk.Batch) {
	return func(b *sdk.Batch) {
		for _, offset := range offsets {
			b.Append([]byte(numbered(offset)), at(offset, partition))
		}
	}
}

type scriptedSource struct {
	*script
	instance int
}

func (s *scriptedSource) Open(ctx context.Context, r sdk.SourceRequest) (sdk.SourceOpened, error) {
	s.mu.Lock()
	s.instance, s.requests = r.Instance, append(s.requests, r)
	s.mu.Unlock()
	s.record("open")
	return s.script.open(ctx, r)
}

func (s *scriptedSource) Read(ctx context.Context, b *sdk.Batch) error {
	select {
	case f := <-s.steps[s.instance]:
		return f(b)
	case <-ctx.Done():
		return nil
	}
}

func (s *scriptedSource) Reject(_ context.Context, position []byte, b *sdk.Batch) error {
	s.record("reject %d", offsetOf(position))
	return s.reject(offsetOf(position), b)
}

func (s *scriptedSource) Acknowledge(_ context.Context, position []byte) error {
	s.record("ack %d", offsetOf(position))
	return nil
}

func (s *scriptedSource) Pause(_ context.Context, paused bool) error {
	s.record("pause %t", paused)
	return nil
}

func (s *scriptedSource) Poll(ctx context.Context, due time.Time) error { return s.poll(ctx, due) }

func (s *scriptedSource) Report(b *sdk.Batch) error {
	if s.report == nil {
		return nil
	}
	return s.report(b)
}

func (s *scriptedSource) Close() error {
	s.record("close")
	return nil
}

type failingSource struct{ *scriptedSource }

func (s failingSource) Fail(_ context.Context, position []byte, f sdk.Failure) error {
	s.record("fail %d invalid=%t", offsetOf(position), f.Invalid)
	return nil
}
