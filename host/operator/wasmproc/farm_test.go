// SPDX-License-Identifier: Apache-2.0

package wasmproc_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/memlog"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/observe/inspect"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

const (
	farmPolicies = " ON MESSAGE ERROR LOG ON GENERAL ERROR LOG"
	farmWatch    = "CREATE WASM PROCESSOR watch FROM readings USING RESOURCE guests VERSION 1 FILE 'a.wasm' MAX FUEL 1000 MAX MEMORY 2MiB BRANCHED BY by_bed " +
		"TO alarms ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG"
	farmText = `BEGIN;
CREATE SCHEMA reading (act STRING, bed STRING);
CREATE SCHEMA alarm (act STRING, level I64);
CREATE SCHEMA bed_key (bed STRING);
CREATE WIRE JSON SCHEMA reading MODE STRICT (act STRING, bed STRING);
CREATE WIRE JSON SCHEMA alarm MODE STRICT (act STRING, level INTEGER);
CREATE CODEC reading FROM WIRE JSON SCHEMA reading TO SCHEMA reading;
CREATE CODEC alarm FROM WIRE JSON SCHEMA alarm TO SCHEMA alarm;
CREATE BRANCH by_bed SCHEMA bed_key TTL 5m;
CREATE RELAY readings SCHEMA reading BRANCHED BY by_bed CAPACITY 4;
CREATE RELAY alarms SCHEMA alarm BRANCHED BY by_bed CAPACITY 4;
CREATE CLIENT files TYPE FILE CONFIG { 'root' = '/data' };
CREATE INGESTOR probes FROM FILE files PATH 'in' FOLLOW MODE ACK PARALLEL MAX 1000 ACK TIMEOUT 5s RETRY POLICY BACKOFF 100ms MAX 200ms ON QUIESCE SUSPEND
  DECODE USING reading TO readings INHERIT ALL BRANCHED BY by_bed SET bed = message.bed FLUSH IMMEDIATE` + farmPolicies + `;
CREATE EMITTER sink FROM alarms TO FILE files PATH 'out' MODE ACK RETRY POLICY BACKOFF 100ms MAX 1s ENCODE USING alarm INHERIT ALL FLUSH IMMEDIATE` +
		farmPolicies + ";" + farmWatch + "; START; COMMIT"

	resetFor = "RESET WASM PROCESSOR watch STATE IN DOMAIN farm FOR "
	resetA   = resetFor + "BRANCH VALUES { bed = 'a' }"
	resetAll = resetFor + "ALL BRANCHES"
	alter    = "ALTER WASM PROCESSOR watch "
)

// farm is a node in a bubble: the real control plane and engine around counting fake guests. Log,
// checkpoints and positions outlive a restart.
type farm struct {
	t       *testing.T
	log     *memlog.Log
	memory  *wasmproc.Memory
	store   *testStore
	durable operator.Checkpoints // in place of store
	disk    *state.Store
	fakes   *fakes
	source  *nodetest.Source
	sink    *nodetest.Sink
	logs    nodetest.Logs
	engine  *engine.Engine
	control *control.Control
	leased  bool
	starts  ident.Incarnation
	read    int // attempts of the sink
	traced  int // calls of guests

	join func(*engine.Config) // makes it a node of a cluster

	// What guests do wrong: the answers of init, and of load for all but a fresh state. trapped makes
	// load trap.
	initCode, loadCode atomic.Int32
	// fuse counts down the steps to a kill; dead says that nothing is stored any more.
	fuse atomic.Int64
	dead atomic.Bool
}

const trapped = 1

// onFarm runs a test on a started farm. edits are pairs of old and new text of its definitions.
func onFarm(t *testing.T, use func(f *farm), edits ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &farm{t: t, log: memlog.New(), memory: wasmproc.NewMemory(), source: nodetest.NewSource(nodetest.NewHeap()), sink: &nodetest.Sink{}}
		f.store, f.fakes = &testStore{Checkpoints: f.memory}, &fakes{script: f.script()}
		var err error
		f.disk, err = state.Open("state", state.Options{Node: 1, FS: vfs.NewMem()})
		f.must(err)
		defer f.disk.Close()
		f.open()
		defer f.close()
		edit := strings.NewReplacer(edits...).Replace
		f.do(edit("CREATE DOMAIN farm"))
		f.do("CREATE RESOURCE guests")
		for range 2 {
			u := control.UploadRequest{Reference: reference(), User: "ann", Domain: "farm", Resource: "guests"}
			admitted, err := f.control.AdmitUpload(t.Context(), u)
			f.must(err)
			f.must(f.control.CompleteUpload(t.Context(), u, control.UploadedVersion{Version: admitted.Version}))
		}
		f.do(edit(farmText))
		use(f)
	})
}

// script counts rows. `ask` wants a reset unless the guest is fresh, `wait` a timeout, `keep` stays
// past a flush once, `hold` until the flush. `linger` is both `wait` and `hold`, and `refuse` is a message error.
func (f *farm) script() script {
	s, plain := counting(), counting()
	var kept atomic.Bool
	s.init = func(g *guest) int32 {
		f.step()
		if strings.Contains(g.key(), "barren") {
			return -1
		}
		if strings.Contains(g.key(), "timed") {
			g.after(int64(20 * time.Second))
		}
		return f.initCode.Load()
	}
	s.load = func(g *guest, saved []byte) int32 {
		if code := f.loadCode.Load(); code == trapped {
			g.trap("unreachable executed")
		} else if code != 0 && string(saved) != "0" {
			return code
		}
		return plain.load(g, saved)
	}
	s.batch = func(g *guest, in *given) int32 {
		switch act := in.text(0, 0); {
		case g.copies():
			g.kept = append(g.kept, keptRow{token: in.tokens[0]})
			return 0
		case act == "ask":
			g.reset = g.counter > 0
		case act == "clear":
			g.counter = -1 // this row makes it 0
		case act == "wait":
			g.after(int64(10 * time.Second))
		case act == "refuse":
			g.emit(envelope().generated([]string{}, []int64{}).to("alarms", "gen0", "gen1").failed("no such bed", in.tokens[0]).message())
			return 0
		case act == "linger":
			g.after(int64(10 * time.Second))
			g.kept = append(g.kept, keptRow{token: in.tokens[0]})
			return 0
		case act == "slow":
			time.Sleep(70 * time.Second)
		case act == "keep" && !kept.Swap(true):
			return 0
		}
		return plain.batch(g, in)
	}
	s.timeout = func(g *guest, _ int64) int32 {
		if strings.Contains(g.key(), "ticking") {
			g.after(int64(10 * time.Second))
		}
		if strings.Contains(g.key(), "trapping") {
			g.trap("unreachable executed")
		}
		if strings.Contains(g.key(), "failing") {
			return -1
		}
		return 0
	}
	s.flush = func(g *guest) int32 {
		f.step()
		for _, k := range g.kept {
			if g.copies() {
				g.emit(envelope().to("copies", "in0", "in1").rows(k.token).message())
				continue
			}
			g.emit(envelope().generated([]string{"flushed"}, []int64{int64(g.counter)}).to("alarms", "gen0", "gen1").rows(k.token).message())
		}
		g.kept = nil
		return 0
	}
	return s
}

// copies says that the guest writes to the relay copies; on a farm it then holds every row until its flush.
func (g *guest) copies() bool { return g.init.Outputs[0].Name == "copies" }

func (f *farm) open() {
	f.starts++
	logger := slog.New(slog.NewTextHandler(&f.logs, nil))
	config := engine.Config{
		Leased: f.leased,
		Node:   1, Sources: f.source, Sinks: f.sink, Store: f.disk, Log: logger, Lanes: 2,
	}
	config.Kinds.WASM.Modules = f.fakes
	config.Kinds.WASM.Checkpoints = mortalStore{cmp.Or[operator.Checkpoints](f.durable, f.store), f}
	if f.join != nil {
		f.join(&config)
	}
	f.engine = engine.New(config)
	var err error
	f.control, err = control.Open(f.t.Context(), control.Config{
		Users: []registry.User{{Name: "ann", PHC: "$h"}},
		Log:   mortalLog{f.log, f}, Checker: control.ModelChecker{}, Installer: f.engine, Inspector: inspect.New(f.engine), Runtime: f.engine, Cluster: "c",
		Node: registry.Node{ID: config.Node, Incarnation: f.starts, Logical: "n1.node"}, Logger: logger,
	})
	f.must(err)
}

func (f *farm) close() {
	f.control.Close()
	f.must(f.engine.Close(context.Background()))
	synctest.Wait()
	if f.fakes.left() != 0 || f.fakes.acquired != f.fakes.released {
		f.t.Errorf("%d guests and %d modules are left", f.fakes.left(), f.fakes.acquired-f.fakes.released)
	}
}

func (f *farm) restart() {
	f.close()
	f.fuse.Store(0)
	f.dead.Store(false)
	f.open()
	f.pass(time.Second)
}

func (f *farm) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *farm) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func reference() ident.Reference {
	var random [10]byte
	_, _ = rand.Read(random[:])
	return ident.NewReference(time.Now().UnixMilli(), random)
}

func (f *farm) send(ref ident.Reference, text string) control.Outcome {
	return <-f.begin(ref, text)
}

// begin sends a request and does not wait for it.
func (f *farm) begin(ref ident.Reference, text string) <-chan control.Outcome {
	out, c := make(chan control.Outcome, 1), f.control
	go func() {
		out <- c.Execute(context.Background(), control.Request{Reference: ref, User: "ann", Domain: "farm", Text: text})
	}()
	return out
}

func (f *farm) do(text string) control.Outcome {
	f.t.Helper()
	out := f.send(reference(), text)
	if out.Disposition != control.Completed {
		f.t.Fatalf("%s: %v: %v", text, out.Disposition, out.Diagnostics)
	}
	synctest.Wait()
	return out
}

func (f *farm) refused(text string, code fault.Code) {
	f.t.Helper()
	out := f.send(reference(), text)
	if out.Disposition != control.Failed || !slices.ContainsFunc(out.Diagnostics, func(d fault.Diagnostic) bool { return d.Code == code }) {
		f.t.Fatalf("%s: %v: %v; want %s", text, out.Disposition, out.Diagnostics, code)
	}
}

// add gives the source a row, `bed` or `bed.act`.
func (f *farm) add(row string) {
	bed, act, _ := strings.Cut(row, ".")
	f.source.Add(fmt.Sprintf(`{"act":%q,"bed":%q}`, cmp.Or(act, bed), bed))
}

// came is what the sink got since it was last asked: act and count of each row.
func (f *farm) came() (rows []string) {
	for _, a := range f.sink.Attempts()[f.read:] {
		f.read++
		for _, payload := range a.Payloads {
			var row struct {
				Act   string
				Level int
			}
			f.must(json.Unmarshal([]byte(payload), &row))
			rows = append(rows, row.Act+strconv.Itoa(row.Level))
		}
	}
	return rows
}

// flow feeds rows one by one and compares what came out.
func (f *farm) flow(rows, want string) {
	f.t.Helper()
	for row := range strings.FieldsSeq(rows) {
		f.add(row)
		f.pass(50 * time.Millisecond)
	}
	f.pass(time.Second)
	f.is("rows", strings.Join(f.came(), " "), want)
}

// calls are those of guests since it was last asked.
func (f *farm) calls() string {
	all := f.fakes.calls()[f.traced:]
	f.traced += len(all)
	return strings.ReplaceAll(strings.Join(all, " "), "nervix_", "")
}

// is compares a value, as it prints, with a pattern of like.
func (f *farm) is(what string, got any, want string) {
	f.t.Helper()
	if !like(fmt.Sprint(got), want) {
		f.t.Fatalf("%s: got\n  %v\nwant\n  %s\n%s", what, got, want, f.logs.String())
	}
}

// describes wants a pattern somewhere in the text or the data of DESCRIBE.
func (f *farm) describes(want string) {
	f.t.Helper()
	out := f.do("DESCRIBE WASM PROCESSOR watch FORMAT JSON")
	f.is("DESCRIBE", out.Text+string(out.JSON), "..."+want+"...")
}

func (f *farm) lifetimes() *registry.Lifetimes { return f.log.State().Lifetimes("farm", "watch") }
