// SPDX-License-Identifier: Apache-2.0

package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/test/kit/require"
	"github.com/nervix-go/nervix/wasm/engine"
	"github.com/nervix-go/nervix/wasm/engine/watguest"
)

const graph = `
CREATE SCHEMA day (location STRING, date DATETIME, temp_max F64);
CREATE SCHEMA trend (location STRING, date DATETIME, temp_max F64, days I64, mean F64);
CREATE SCHEMA place (location STRING);
CREATE BRANCH by_place SCHEMA place TTL 1h;
CREATE RELAY days SCHEMA day BRANCHED BY by_place CAPACITY 64;
CREATE RELAY others SCHEMA day BRANCHED BY by_place CAPACITY 64;
CREATE RELAY third SCHEMA day BRANCHED BY by_place CAPACITY 64;
CREATE RELAY trends SCHEMA trend BRANCHED BY by_place CAPACITY 64;
CREATE RELAY nothing SCHEMA day BRANCHED BY by_place CAPACITY 64;
CREATE RESOURCE guests;
CREATE WASM PROCESSOR counts FROM days USING RESOURCE guests VERSION 1 FILE 'counter' MAX FUEL 100000000 MAX MEMORY 4MiB BRANCHED BY by_place
  TO trends ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG;
CREATE WASM PROCESSOR loops FROM others USING RESOURCE guests VERSION 1 FILE 'loop' MAX FUEL 18446744073709551615 MAX MEMORY 4MiB BRANCHED BY by_place
  TO nothing ON MESSAGE ERROR LOG ON GLOBAL ERROR IGNORE;
`

// bench runs the processors of the graph on one lane, over the engine.
type bench struct {
	*nodetest.World
	e      *engine.Engine
	counts *wasmproc.Processor
	loops  *wasmproc.Processor
}

func start(t testing.TB) *bench {
	counter, err := os.ReadFile("../guest/testdata/c_counter.wasm")
	require.NoError(t, err)
	b := &bench{World: nodetest.New(t, graph, 1), e: open(t, engine.Limits{OperationTime: 10 * time.Minute})}
	modules := engine.NewModules(b.e, files{
		"counter": counter, "loop": wat(t, watguest.With("nervix_process_batch", "(loop $l (br $l)) unreachable")),
	}.read)
	for _, plan := range model.Plans[model.WASM](b.Graph) {
		config := wasmproc.Config{Plan: plan, Modules: modules, Created: 1, DomainType: "unpaced"}
		p := b.run(config, plan.Inputs[0].Relay.Ref.Name, plan.Attached)
		if plan.Ref.Name == "counts" {
			b.counts = p
		} else {
			b.loops = p
		}
	}
	return b
}

// run completes a configuration, and starts its processor as a reader of the given relay.
func (b *bench) run(c wasmproc.Config, relay ident.Name, attached bool) *wasmproc.Processor {
	c.Targets, c.Checkpoints = b.Targets(&c.Plan.Node), wasmproc.NewMemory()
	c.Clock, c.Now, c.Random = b.Clock, b.Clock.Now, func(p []byte) { clear(p) }
	c.Lanes, c.Benches, c.Alloc, c.Log = b.Exec, b.Benches, b.Heap, b.Log
	p, err := wasmproc.New(c)
	require.NoError(b.T, err)
	input := p.Node().Input(0)
	input.Connect(b.Relays[relay].Attach(input, attached))
	require.NoError(b.T, p.Start(context.Background()))
	return p
}

// end ends what runs: first politely and for no time at all, then the engine stops the guests that
// are in a call.
func (b *bench) end() {
	for _, p := range []*wasmproc.Processor{b.counts, b.loops} {
		p.Node().Close(errEnd)
		p.Node().Abandon(errEnd)
		_ = p.End(canceled(), errEnd)
	}
	shut(b.T, b.e)
	for _, p := range []*wasmproc.Processor{b.counts, b.loops} {
		ctx, cancel := osclock.WithTimeout(context.Background(), time.Minute)
		if err := p.End(ctx, errEnd); err != nil {
			b.T.Error(err)
		}
		cancel()
	}
	b.Close()
}

var errEnd = errors.New("the test is over")

func canceled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// wait waits until cond holds.
func (b *bench) wait(what string, cond func() bool) {
	b.T.Helper()
	for range 60_000 {
		if cond() {
			return
		}
		_ = osclock.Wait(context.Background(), time.Millisecond)
	}
	b.T.Fatalf("%s did not come about", what)
}

func day(place string, n int, temp float64) string {
	return fmt.Sprintf("%s|2020-01-%02d 00:00:00Z|%v", place, n, temp)
}

// A guest in C counts per branch, refuses a row, and goes on from its checkpoint in a new instance.
func TestCounterGuest(t *testing.T) {
	// req: W-003, W-007, W-021, W-093, W-116, W-117
	b := start(t)
	defer b.end()
	trends := b.Reader("trends")
	say := func(place string, rows ...string) *nodetest.Fate {
		f := b.Publish("days", []string{place}, nil, rows...)
		b.wait("an end of "+rows[0], f.Settled)
		return f
	}
	say("oslo", day("oslo", 1, 2), day("oslo", 2, 4))
	say("rome", day("rome", 1, 20))
	if f := say("oslo", day("oslo", 3, 99), day("oslo", 3, 6)); len(f.Failed()) != 1 || !strings.Contains(f.Failed()[0], "no place on earth") {
		t.Fatalf("%v", f.Failed())
	}
	var got []string
	for _, r := range trends.Rows() {
		parts := strings.Split(r, "|")
		got = append(got, parts[0]+" "+parts[3]+" "+parts[4])
	}
	if want := "oslo 1 2, oslo 2 3, rome 1 20, oslo 3 4"; strings.Join(got, ", ") != want {
		t.Fatalf("%q, want %s", got, want)
	}
	o := b.counts.Observe()
	if o.Branches != 2 || o.ErrorsTotal != 0 || o.Instances != 2 || o.Details[0].FuelUsed == 0 || o.Details[0].MemoryBytes == 0 {
		t.Fatalf("%+v", o)
	}
}

// A guest that loops without end holds up nobody: on the one lane there is, other branches and
// other processors go on; and it ends with its engine.
func TestEndlessGuestHoldsUpNobody(t *testing.T) {
	// req: W-302
	b := start(t)
	b.Reader("trends")
	f := b.Publish("others", []string{"x"}, nil, day("x", 1, 1))
	b.wait("a long call", func() bool { return b.loops.Observe().LongCalls == 1 })
	for i := range 50 {
		g := b.Publish("days", []string{fmt.Sprint("place", i%5)}, nil, day("oslo", 1, 2))
		b.wait("an end of the others", g.Settled)
		if len(g.Failed()) > 0 {
			t.Fatal(g.Failed())
		}
	}
	if f.Settled() || b.loops.Observe().LongCalls != 1 {
		t.Error("the endless call has ended")
	}
	b.end()
	if failed := f.Failed(); !f.Settled() || len(failed) != 1 { // not accepted, though ON GLOBAL ERROR IGNORE
		t.Fatalf("settled %v, failed %v", f.Settled(), failed)
	}
}

// Traps and new instances, again and again: the node goes on, nothing piles up.
func TestTrapAndRecreate(t *testing.T) {
	// req: A04, W-020
	trap := watguest.With("nervix_process_batch", "unreachable")
	b := start(t)
	defer b.end()
	modules := engine.NewModules(b.e, files{"counter": wat(t, trap)}.read)
	plan := model.Plans[model.WASM](b.Graph)[0]
	p := b.run(wasmproc.Config{Plan: plan, Modules: modules, Created: 2}, "third", false)
	for i := range 300 {
		b.Publish("third", []string{"x"}, nil, day("x", 1, 1))
		b.wait("a trap", func() bool { return p.Observe().ErrorsTotal == uint64(i+1) })
	}
	b.wait("the end of the last instance", func() bool { // it is told before
		o := p.Observe()
		return o.Made == 300 && o.Lost == 300 && o.Instances == 0
	})
	p.Node().Close(errEnd)
	p.Node().Abandon(errEnd)
	require.NoError(t, p.End(context.Background(), errEnd))
}
