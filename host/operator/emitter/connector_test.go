// SPDX-License-Identifier: Apache-2.0

package emitter_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/plugins/conformance"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/descriptor/bundled"
	"github.com/nervix-go/nervix/plugins/inproc"
	"github.com/nervix-go/nervix/plugins/sdk"
	"github.com/nervix-go/nervix/plugins/supervise"
)

// The tests in this file run an emitter against an sdk.Sink, through the supervisor and the wire.

const clients = `
CREATE CLIENT k TYPE KAFKA CONFIG {'bootstrap.servers' = 'broker.invalid:9092'};
CREATE CLIENT h TYPE HTTP CONFIG {'endpoint' = 'http://web.invalid', 'timeout_ms' = 90000};
CREATE CLIENT p TYPE POSTGRES CONFIG {'addr' = 'postgres://u@db.invalid/d?sslmode=disable'};
CREATE SCHEMA why (ref STRING, bed STRING, code STRING, op STRING, at U32 OPTIONAL, fields VEC<STRING>);
CREATE RELAY whys SCHEMA why UNBRANCHED CAPACITY 16;
`

const sendWhy = ` ON MESSAGE ERROR SEND TO whys SET ref = error.reference, bed = input.bed, code = error.code,
  op = error.operation, at = error.operation_index, fields = error.fields`

func emit(clauses string) string { return base + clients + "CREATE EMITTER sink FROM " + clauses + ";" }

// fake serves every bundled kind. It logs each call, with a row as its payload, values and headers.
type fake struct {
	// respond answers a call of Publish; nil delivers everything.
	respond func(ctx context.Context, call int, p sdk.Payloads, a *sdk.Answers) error
	// commit, if not nil, makes the sink an sdk.Stager with this cadence.
	commit  func(call int) error
	cadence model.Commit

	host     *supervise.Host
	launcher *inproc.Launcher

	mu                 sync.Mutex
	request            sdk.SinkRequest
	calls              []string
	publishes, commits int
}

type fakeSink struct {
	*fake
	values int
}

func (f *fake) log(call string, count *int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, call)
	*count++
	return *count
}

func (s *fakeSink) Open(_ context.Context, r sdk.SinkRequest) error {
	s.log("open", new(int))
	s.mu.Lock()
	defer s.mu.Unlock()
	r.Client, r.Options, r.Environment = nil, nil, sdk.Environment{}
	s.request, s.values = r, len(r.Values)
	return nil
}

func (s *fakeSink) Publish(ctx context.Context, p sdk.Payloads, a *sdk.Answers) error {
	rows := make([]string, p.Len())
	for i := range rows {
		rows[i] = string(p.Payload(i))
		for c := range s.values {
			rows[i] += "|" + p.Value(c).ValueStr(i)
		}
		for name, value := range descriptor.EachHeader(p.Headers(i)) {
			rows[i] += fmt.Sprintf("|%s=%s", name, value)
		}
	}
	if call := s.log(strings.Join(rows, " "), &s.publishes); s.respond != nil {
		return s.respond(ctx, call, p, a)
	}
	a.AllDelivered(p)
	return nil
}

func (s *fakeSink) Close() error { return nil }

type fakeStager struct{ *fakeSink }

func (s fakeStager) Commit(context.Context) error { return s.commit(s.log("commit", &s.commits)) }

func (f *fake) run(t *testing.T, text string, use func(b *bench)) {
	t.Helper()
	runWith(t, text, func(b *bench) connector.Sinks {
		var connectors []sdk.Connector
		for _, d := range slices.Concat(bundled.Drivers(), bundled.Lake()) {
			connectors = append(connectors, sdk.Connector{Descriptor: d, Sink: func() sdk.Sink {
				if f.commit != nil {
					return fakeStager{&fakeSink{fake: f}}
				}
				return &fakeSink{fake: f}
			}})
		}
		var installed map[string]supervise.Installed
		f.launcher, installed = inproc.New(nil, connectors...)
		f.host = supervise.New(supervise.Options{Connectors: installed, Launcher: f.launcher})
		b.T.Cleanup(func() { f.host.Close(context.Background()) })
		model.Plans[model.Emitter](b.Graph)[0].Sink.Commit = f.cadence
		return f.host
	}, func(b *bench) {
		b.pass(time.Millisecond)
		f.want(b, "open")
		use(b)
	})
}

// want compares the calls since the last comparison.
func (f *fake) want(b *bench, want ...string) {
	b.T.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.calls, want) {
		b.T.Fatalf("calls\n  %s\nwant\n  %s", strings.Join(f.calls, "\n  "), strings.Join(want, "\n  "))
	}
	f.calls = nil
}

// errorRecords returns the rows of the relay whys without their references, and the references.
func errorRecords(r *nodetest.Reader) (records string, references []string) {
	for _, seen := range r.Seen() {
		for _, row := range seen.Rows {
			ref, rest, _ := strings.Cut(row, "|")
			records, references = records+rest+"\n", append(references, ref)
		}
	}
	return records, references
}

func wantRecords(b *bench, r *nodetest.Reader, want ...string) (references []string) {
	b.T.Helper()
	got, references := errorRecords(r)
	if got != strings.Join(want, "\n")+"\n" {
		b.T.Fatalf("error records\n%swant\n%s", got, strings.Join(want, "\n"))
	}
	return references
}

func TestSinkRequest(t *testing.T) {
	for clauses, want := range map[string]sdk.SinkRequest{
		"KAFKA k TOPIC 't' MODE ACK PARALLEL MAX 7 ACK TIMEOUT 3s ENCODE JSON": {
			Format: sdk.Format{Name: "json"}, Mode: descriptor.AckParallel, Window: 7, AckTimeout: 3 * time.Second,
		},
		"KAFKA k TOPIC 't' MODE ACK SEQUENTIAL ACK TIMEOUT 1s ENCODE CSV": {
			Format: sdk.Format{Name: "csv", Layout: []byte("bed,wet,n")}, Mode: descriptor.AckSequential, Window: 1, AckTimeout: time.Second,
		},
		"POSTGRES p INSERT TO TABLE 't' VALUES {'N' = n, 'headers' = NULL, 'w' = wet}": {
			Mode:   descriptor.Ack,
			Values: []descriptor.Column{{Name: "N", Type: "I64 OPTIONAL"}, {Name: "headers", Type: "STRING OPTIONAL"}, {Name: "w", Type: "F64"}},
		},
	} {
		f := &fake{}
		f.run(t, emit("readings TO "+clauses), func(b *bench) {
			want.ID, want.Format.Framing = "c/d/sink", f.request.Format.Framing
			want.Warnings = f.request.Warnings
			if !reflect.DeepEqual(f.request, want) {
				b.T.Errorf("%s:\n%+v\nwant\n%+v", clauses, f.request, want)
			}
		})
	}
}

func TestValuesAndHeadersReadTheFinishedRecord(t *testing.T) {
	f := &fake{}
	f.run(t, emit(`readings TO KAFKA k TOPIC 't' VALUES {'key' = concat(bed, input.bed)} ENCODE JSON
INHERIT ALL EXCEPT n SET bed = upper(bed) WHERE wet > 0.0
INVOKE write_header('h', 'x'), write_header('h', (6 / coalesce(input.n, 1)) AS STRING)`+sendWhy), func(b *bench) {
		whys := b.Reader("whys")
		// The second row is filtered before its header could fail.
		first, second := b.put("a|1|2", "b|0|0", "c|1|0"), b.put("d|1|3")
		b.pass(time.Millisecond)
		f.want(b, line("A")+"|Aa|h=x|h=3 "+line("D")+"|Dd|h=x|h=2")
		wantRecords(b, whys, `c|evaluation|invoke|1|["input.n"]`)
		first.Want(b.T, true)
		second.Want(b.T, true)
	})
}

func TestFirstFailingFieldOfARequestRejectsItsRow(t *testing.T) {
	f := &fake{}
	f.run(t, emit(`readings TO HTTP h METHOD CASE WHEN bed = 'm' THEN 'TRACE' ELSE 'GET' END
PATH concat(CASE WHEN wet > 0.0 THEN '/' ELSE '' END, bed) WITHOUT BODY WHERE 10 / n > 0
INVOKE write_header('X-A', concat(CASE WHEN n = 2 THEN ' ' ELSE '' END, bed)), write_header('x-a', 'later'),
  write_header('X-Long', repeat('x', coalesce(n, 0) * 10000))`+sendWhy), func(b *bench) {
		whys := b.Reader("whys")
		b.put("w|1|0", "m|0|2", "p|0|2", "h|1|2", "big|1|4", "filtered|0|20", "ok|1|1")
		b.pass(time.Millisecond)
		f.want(b, "|GET|/ok|X-A=ok|x-a=later|X-Long="+strings.Repeat("x", 10000))
		wantRecords(b, whys, `w|evaluation|route_where|(null)|["input.n"]`,
			`m|validation|publish|(null)|["input.bed","method"]`,
			`p|validation|publish|(null)|["input.bed","input.wet","path"]`,
			`h|validation|invoke|0|["input.bed","input.n"]`,
			`big|validation|invoke|2|["input.n"]`)
	})
}

// req: C-121, C-123, P-041
func TestRetriesRepeatThePreparedRequest(t *testing.T) {
	f := &fake{respond: func(_ context.Context, call int, p sdk.Payloads, a *sdk.Answers) error {
		switch call {
		case 1:
			return errors.New("busy")
		case 2:
			return sdk.Reopen(errors.New("the login failed"))
		}
		a.AllDelivered(p)
		return nil
	}}
	const clauses = "readings TO HTTP h METHOD 'POST' PATH concat('/', uuid_v4()) MODE ACK RETRY POLICY BACKOFF 1s MAX 1s ENCODE JSON " +
		"INVOKE write_header('At', now() AS STRING)"
	f.run(t, emit(clauses), func(b *bench) {
		fate := b.put(rows("a")...)
		b.pass(time.Millisecond)
		first := f.calls[0]
		next := model.Plans[model.Emitter](nodetest.Graph(b.T, emit(strings.Replace(clauses, "'POST'", "'PUT'", 1))))[0]
		b.e.Node().Home().Call(func(*lanes.Lane) { b.e.Reconfigure(next) })
		b.pass(1500 * time.Millisecond)
		if o := b.e.Observe(); o.Status != "ERROR" || o.Detail != "the login failed" {
			b.T.Errorf("after reopening: %+v", o)
		}
		b.pass(time.Second)
		f.want(b, first, first, "open", first)
		fate.Want(b.T, true)
		b.put(rows("b")...)
		b.pass(time.Millisecond)
		if !strings.Contains(f.calls[0], "|PUT|") {
			b.T.Errorf("after ALTER: %s", f.calls[0])
		}
	})
}

func TestBatchBoundsTheAttemptsOfAValueSink(t *testing.T) {
	f := &fake{}
	// A STRING counts 4 bytes and its length, an I64 8 bytes.
	f.run(t, emit("readings TO POSTGRES p INSERT TO TABLE 't' VALUES {'b' = bed, 'q' = 6 / n} BATCH MAX MESSAGES 3 MAX SIZE 52B"+sendWhy), func(b *bench) {
		whys, fits := b.Reader("whys"), strings.Repeat("x", 40)
		b.put("a|1|1", "b|1|2")
		fate := b.put("c|1|3", "zero|1|0", "d|1|6", fits+"y|1|1", fits+"|1|1", "e|1|1")
		b.pass(time.Millisecond)
		f.want(b, "|a|6 |b|3 |c|2", "|d|1", "|"+fits+"|6", "|e|6")
		wantRecords(b, whys, `zero|evaluation|values|1|["input.n","postgres.q"]`, fits+"y|validation|encode|(null)|[]")
		fate.Want(b.T, true)
	})
}

func container(beds ...string) string {
	return "[" + strings.ReplaceAll(lines(beds...), " ", ",") + "]"
}

// req: P-042, P-045
func TestBatchPacksContainers(t *testing.T) {
	t.Run("halving and rejection", func(t *testing.T) {
		f := &fake{respond: func(_ context.Context, call int, p sdk.Payloads, a *sdk.Answers) error {
			if call == 1 {
				a.Rejected(p.ID(1), p.ID(1), "no")
				return errors.New("busy")
			}
			a.AllDelivered(p)
			return nil
		}}
		size := len(container("a", "b", "c"))
		f.run(t, emit(fmt.Sprintf("readings TO KAFKA k TOPIC 't' ENCODE JSON BATCH MAX MESSAGES 4 MAX SIZE %dB", size)+sendWhy), func(b *bench) {
			whys, long := b.Reader("whys"), strings.Repeat("x", size-len(container(""))+1)
			fates := []*nodetest.Fate{b.put(rows("a", "b", long, "c")...), b.put(rows("d", "e", "f", "g")...)}
			b.pass(time.Second)
			f.want(b, container("a", "b")+" "+container("c", "d")+" "+container("e", "f", "g"), container("a", "b")+" "+container("e", "f", "g"))
			refs := wantRecords(b, whys, long+"|validation|encode|(null)|[]", "c|external|publish|(null)|[]", "d|external|publish|(null)|[]")
			if refs[0] == refs[1] || refs[1] != refs[2] {
				b.T.Errorf("references %q", refs)
			}
			for _, fate := range fates {
				fate.Want(b.T, true)
			}
			if o := b.e.Observe(); o.Emitted != 7 {
				b.T.Errorf("%d rows emitted", o.Emitted)
			}
		})
	})
	t.Run("members agree", func(t *testing.T) {
		f := &fake{}
		f.run(t, emit(`beds, readings TO KAFKA k TOPIC 't' VALUES {'key' = input.n AS STRING} ENCODE JSON INHERIT ALL EXCEPT n
BATCH MAX MESSAGES 9 MAX SIZE 1KiB `+each), func(b *bench) {
			for _, put := range []struct{ relay, key, rows string }{
				{"beds", "x", "a|1|1"}, {"beds", "x", "b|1|1 c|1|2"}, {"beds", "y", "d|1|2"}, {"readings", "", "e|1|2"},
			} {
				b.Publish(ident.Name(put.relay), slices.Collect(strings.FieldsSeq(put.key)), nil, strings.Fields(put.rows)...)
				b.pass(time.Millisecond)
			}
			b.pass(time.Second)
			f.want(b, container("a", "b")+"|1 "+container("c")+"|2 "+container("d")+"|2 "+container("e")+"|2")
		})
	})
}

const toKafka = "readings TO KAFKA k TOPIC 't' ENCODE JSON"

func TestStalledSourceCausesEarlyCommit(t *testing.T) {
	f := &fake{cadence: model.Commit{Each: time.Minute}, commit: func(int) error { return nil }}
	f.run(t, emit(toKafka), func(b *bench) {
		many := b.put(slices.Repeat(rows("a"), 1000)...)
		b.pass(10 * time.Second)
		many.Want(b.T, false)
		many.Stall()
		b.pass(101 * time.Millisecond)
		many.Want(b.T, true)

		few := b.put(rows("b")...)
		few.Stall()
		b.pass(900 * time.Millisecond)
		few.Want(b.T, false)
		b.pass(200 * time.Millisecond)
		few.Want(b.T, true)
	})
}

// req: P-048, C-122
func TestStagedRowsAreAcknowledgedByTheirCommit(t *testing.T) {
	f := &fake{cadence: model.Commit{Each: time.Minute, MaxBytes: 1000}, commit: func(call int) error {
		if call == 1 {
			return errors.New("conflict")
		}
		return nil
	}}
	f.run(t, emit(toKafka), func(b *bench) {
		first := b.put(rows("a")...)
		b.pass(30 * time.Second)
		second := b.put(rows("b")...)
		b.pass(30 * time.Second)
		f.want(b, line("a"), line("b"))
		b.pass(time.Millisecond)
		f.want(b, "commit")
		first.Want(b.T, false)
		if o := b.e.Observe(); o.Status != "ERROR" || o.Emitted != 0 || !b.e.Busy() {
			b.T.Fatalf("%+v", o)
		}
		third := b.put(rows("c")...) // waits for the commit
		b.pass(time.Second)
		f.want(b, "commit", line("c"))
		first.Want(b.T, true)
		second.Want(b.T, true)
		third.Want(b.T, false)

		big := strings.Repeat("x", 1000)
		b.put(rows(big)...)
		b.pass(time.Millisecond)
		f.want(b, line(big), "commit")
		third.Want(b.T, true)

		drained := b.put(rows("d")...)
		b.pass(time.Millisecond)
		b.e.Flush()
		b.pass(0)
		f.want(b, line("d"), "commit")
		drained.Want(b.T, true)
		b.pass(2 * time.Minute)
		f.want(b)
		if b.e.Busy() {
			b.T.Error("the emitter is still busy")
		}
	})
}

// req: P-048, P-050
func TestStagedRowsOutliveTheirSink(t *testing.T) {
	f := &fake{cadence: model.Commit{Each: time.Minute}}
	f.commit = func(call int) error {
		if call == 1 {
			return sdk.Reopen(errors.New("the staged files are gone"))
		}
		return nil
	}
	f.respond = func(_ context.Context, call int, p sdk.Payloads, a *sdk.Answers) error {
		if call == 1 {
			a.Delivered(p.ID(0), p.ID(0))
			a.Rejected(p.ID(1), p.ID(1), "no")
		} else {
			a.AllDelivered(p)
		}
		return nil
	}
	var last *nodetest.Fate
	f.run(t, emit(toKafka+" ON MESSAGE ERROR LOG"), func(b *bench) {
		first := b.put(rows("a", "bad")...)
		b.pass(time.Millisecond)
		second := b.put(rows("c")...)
		b.pass(time.Millisecond)
		f.launcher.Crash("kafka")
		b.pass(10 * time.Second)
		f.want(b, lines("a", "bad"), line("c"), "open", lines("a", "c"), "commit", "open", lines("a", "c"), "commit")
		first.Want(b.T, true, 1)
		second.Want(b.T, true)
		last = b.put(rows("d")...)
		b.pass(time.Millisecond)
	})
	last.Want(t, true, 0) // torn down without a commit
}

func TestSlowAttemptIsCancelledBeforeItsProcessIsKilled(t *testing.T) {
	for _, c := range []struct {
		clauses, kind string
		timeout       time.Duration
	}{{toKafka, "kafka", time.Minute}, {"readings TO HTTP h ENCODE JSON", "http", 95 * time.Second}} {
		f := &fake{respond: func(ctx context.Context, call int, p sdk.Payloads, a *sdk.Answers) error {
			switch call {
			case 1:
				<-ctx.Done()
				return ctx.Err()
			case 3:
				time.Sleep(c.timeout + 16*time.Second)
				return ctx.Err()
			}
			a.AllDelivered(p)
			return nil
		}}
		f.run(t, emit(c.clauses), func(b *bench) {
			restarts := func() int {
				all := f.host.Status()
				return int(all[slices.IndexFunc(all, func(s supervise.Status) bool { return s.Kind == c.kind })].Restarts)
			}
			fate := b.put(rows("a")...)
			b.pass(c.timeout - time.Second)
			plan := connector.SinkPlan{Kind: c.kind, Client: model.Plans[model.Emitter](b.Graph)[0].Client.Config, Options: model.Plans[model.Emitter](b.Graph)[0].Sink.Options}
			other := conformance.OpenSink(b.T.(*testing.T), f.host, plan)
			defer other.Close()
			other.State(connector.Open)
			other.Write("another emitter")
			if o := b.e.Observe(); o.Status != "OK" {
				b.T.Fatalf("before the timeout: %+v", o)
			}
			b.pass(time.Second + time.Millisecond)
			if o := b.e.Observe(); !strings.Contains(o.Detail, "cancelled after "+c.timeout.String()) || restarts() != 0 {
				b.T.Fatalf("after the timeout: %+v, %d restarts", o, restarts())
			}
			b.pass(2 * c.timeout)
			fate.Want(b.T, true)
			if restarts() != 1 {
				b.T.Errorf("%d restarts after an attempt that ignored its cancellation", restarts())
			}
		})
	}
}

// req: P-050
func TestTeardownCancelsAWaitingSink(t *testing.T) {
	cancelled := make(chan time.Duration, 1)
	f := &fake{respond: func(ctx context.Context, _ int, _ sdk.Payloads, _ *sdk.Answers) error {
		began := time.Now()
		<-ctx.Done()
		cancelled <- time.Since(began)
		return ctx.Err()
	}}
	f.run(t, emit(toKafka), func(b *bench) {
		s := conformance.OpenSink(b.T.(*testing.T), f.host, connector.SinkPlan{
			Kind: "kafka", Client: model.Plans[model.Emitter](b.Graph)[0].Client.Config, Options: model.Plans[model.Emitter](b.Graph)[0].Sink.Options,
		})
		s.State(connector.Open)
		s.Offer("a")
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := s.Session.Close(ctx); err == nil {
			b.T.Error("Close reports no error")
		}
		b.pass(2 * time.Minute)
	})
	if after := <-cancelled; after != time.Second {
		t.Errorf("cancelled after %v", after)
	}
}

// Opening and staging succeed each time, but neither shows that the destination works.
func TestSinkThatFailsEachCommitBacksOff(t *testing.T) {
	f := &fake{commit: func(call int) error {
		if call == 8 {
			return nil
		}
		return sdk.Reopen(errors.New("refused"))
	}}
	f.run(t, emit(toKafka), func(b *bench) {
		wantLogged := func(want int) {
			b.T.Helper()
			if n := strings.Count(b.Logs.String(), "the sink is unavailable"); n != want {
				b.T.Errorf("logged %d times, want %d\n%s", n, want, b.Logs)
			}
		}
		first := b.put(rows("a")...)
		b.pass(5 * time.Second)
		first.Want(b.T, false)
		b.pass(time.Minute)
		first.Want(b.T, true)
		wantLogged(1)
		b.put(rows("b")...)
		b.pass(time.Second)
		wantLogged(2)
	})
}
