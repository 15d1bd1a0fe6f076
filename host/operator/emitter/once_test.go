// SPDX-License-Identifier: Apache-2.0

package emitter_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/exactlyonce"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/emitter"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// destination has what outlasts an emitter: its state, and the token and rows of its sink.
type destination struct {
	keyed.Log

	mu      sync.Mutex
	random  *rand.Rand
	entries map[string]string
	token   []byte
	written map[string]int
	order   []string // of the written rows
	// rejectOneIn is the inverse of the chance that a row is rejected. The default is 8.
	rejectOneIn int
	commitTime  time.Duration  // the default is 30 ms
	delayed     []func() error // commits whose sender has given up
	down        bool           // every write fails
	unreachable atomic.Bool    // the sink cannot be opened
}

func (d *destination) Append(delta []byte, done func(error)) {
	done(keyed.ReadDelta(delta, func(key, value []byte, deleted bool) {
		d.entries[string(key)] = string(value)
		if deleted {
			delete(d.entries, string(key))
		}
	}))
}

func (d *destination) Scan(_, _ []byte, _ bool, yield func(key, value []byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(d.entries)) {
		yield([]byte(key), []byte(d.entries[key]))
	}
	return nil
}

func (d *destination) Close() {}

// unreliableSink rejects rows, stages only a part of them, loses responses and delays commits.
type unreliableSink struct {
	*destination
	staged []string
}

var errNetwork = errors.New("the connection broke")

func (s *unreliableSink) Open(context.Context, sdk.SinkRequest) error {
	if s.unreachable.Load() {
		return errNetwork
	}
	return nil
}

func (s *unreliableSink) Close() error { return nil }

func (s *unreliableSink) Token(context.Context, []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.token, nil
}

func (s *unreliableSink) Publish(_ context.Context, p sdk.Payloads, a *sdk.Answers) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return errNetwork
	}
	for i := range p.Len() {
		if s.random.IntN(cmp.Or(s.rejectOneIn, 8)) == 0 {
			a.Rejected(p.ID(i), p.ID(i), "not now")
		} else {
			s.staged = append(s.staged, string(p.Payload(i)))
			a.Delivered(p.ID(i), p.ID(i))
		}
		switch s.random.IntN(12 * p.Len()) {
		case 0:
			return errNetwork
		case 1:
			return nil
		}
	}
	return nil
}

func (s *unreliableSink) CommitToken(_ context.Context, previous, next []byte) error {
	time.Sleep(cmp.Or(s.commitTime, 30*time.Millisecond))
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := s.staged
	s.staged = nil
	commit := func() error {
		if !bytes.Equal(s.token, previous) {
			return sdk.ErrTokenMismatch
		}
		s.token = next
		s.order = append(s.order, rows...)
		for _, row := range rows {
			s.written[row]++
		}
		return nil
	}
	if n := len(s.delayed); n > 0 && s.random.IntN(2) == 0 {
		_ = s.delayed[n-1]()
	}
	switch s.random.IntN(8) {
	case 0:
		s.delayed = append(s.delayed, commit)
		return errNetwork
	case 1:
		return errors.Join(commit(), errNetwork)
	}
	return commit()
}

// run starts an emitter on the destination.
func (d *destination) run(t *testing.T, cadence model.Commit, use func(*bench)) {
	program := emit("readings TO KAFKA k TOPIC t ENCODE JSON " + immediate + " ON MESSAGE ERROR LOG")
	runWith(t, program, func(b *bench) connector.Sinks {
		b.logs = []keyed.Log{d}
		return d.connect(b, cadence)
	}, use)
}

// connect gives the emitter MODE EXACTLY ONCE, and returns the sinks of the destination.
func (d *destination) connect(b *bench, cadence model.Commit) connector.Sinks {
	described := bundled.Kafka()
	if model.Plans[model.Emitter](b.Graph)[0].Sink.Kind != described.Kind {
		described = descriptor.File()
	}
	launcher, installed := inproc.New(nil, sdk.Connector{
		Descriptor: described, Sink: func() sdk.Sink { return &unreliableSink{destination: d} },
	})
	host := supervise.New(supervise.Options{Connectors: installed, Launcher: launcher})
	b.T.Cleanup(func() { host.Close(context.Background()) })
	model.Plans[model.Emitter](b.Graph)[0].Sink.Commit = cadence
	b.once = &emitter.OnceConfig{
		Floor:       func(origin.Stream) uint64 { return 0 },
		Routing:     func() *exactlyonce.Routing { return nil },
		Drained:     func() bool { return false },
		Failed:      func() error { return errEnd }, // every stop is a crash
		SourceLapse: func() string { return "" },
	}
	return host
}

// delivery is a batch of numbered rows.
type delivery struct {
	*nodetest.Fate
	numbers []int
}

// deliver publishes rows that are not acknowledged. Some cannot be encoded in this delivery.
func deliver(b *bench, random *rand.Rand, open []int) (d delivery) {
	table := &origin.Table{Writers: []*origin.Writer{{Stream: 1}}}
	var texts []string
	for range 1 + random.IntN(4) {
		n := open[random.IntN(min(len(open), 10))]
		text := rows(fmt.Sprint(n))[0]
		if random.IntN(10) == 0 {
			text = strings.Replace(text, "|1|", "|NaN|", 1)
		}
		d.numbers, texts = append(d.numbers, n), append(texts, text)
		table.Members = append(table.Members, origin.Member{Sequence: uint64(n)})
	}
	d.Fate = b.PublishOrigins("readings", table, texts...)
	return d
}

// acknowledge removes the rows of a settled delivery from open, and requires that they are written.
func (d *destination) acknowledge(t testing.TB, of delivery, open []int) []int {
	d.mu.Lock()
	defer d.mu.Unlock()
	for row, n := range of.numbers {
		if _, failed := of.Failed()[row]; failed {
			continue
		}
		if d.written[line(fmt.Sprint(n))] == 0 {
			t.Fatalf("row %d is acknowledged and not written", n)
		}
		open = slices.DeleteFunc(open, func(other int) bool { return other == n })
	}
	return open
}

// Five emitters in turn get all rows, in random order and with repeats. All but the last stop early.
func TestExactlyOnceWithUnreliableSink(t *testing.T) {
	const total, starts = 60, 5
	for seed := range soak.Seeds(6, 500) {
		random := rand.New(rand.NewPCG(seed, 0))
		d := &destination{random: rand.New(rand.NewPCG(seed, 1)), entries: map[string]string{}, written: map[string]int{}}
		for start := 1; start <= starts; start++ {
			d.run(t, model.Commit{Each: time.Duration(seed%2) * 70 * time.Millisecond}, func(b *bench) {
				open := random.Perm(total)
				var inFlight []delivery
				for step := 0; len(open)+len(inFlight) > 0 && (start == starts || step < 15); step++ {
					if step > 50_000 {
						b.T.Fatalf("seed %d: no progress: %+v", seed, b.e.Observe())
					}
					if len(open) > 0 && len(inFlight) < 4 {
						inFlight = append(inFlight, deliver(b, random, open))
					}
					b.pass(time.Duration(random.IntN(40)) * time.Millisecond)
					if at := slices.IndexFunc(inFlight, delivery.Settled); at >= 0 {
						open = d.acknowledge(b.T, inFlight[at], open)
						inFlight = slices.Delete(inFlight, at, at+1)
					}
				}
				if start == starts {
					b.pass(time.Second)
				}
				if o := b.e.Observe(); o.Lapse != "" || start == starts && b.e.Activity() != 0 {
					b.T.Errorf("seed %d: activity %v, %+v", seed, b.e.Activity(), o)
				}
			})
		}
		if len(d.written) != total || slices.Max(slices.Collect(maps.Values(d.written))) != 1 {
			t.Fatalf("seed %d: written %v", seed, d.written)
		}
	}
}
