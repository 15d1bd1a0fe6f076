// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/memlog"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/control/preflight"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/test/kit/require"
)

// The parts at the beginning of each test.
const (
	leader ident.Node = 1
	owner  ident.Node = 2
	asked  ident.Node = 3
)

// world is three nodes on one log in memory, in virtual time. The test elects.
type world struct {
	// checksUpgrade is the node that rejects changes of definitions, or 0.
	checksUpgrade atomic.Uint64

	t     *testing.T
	log   *memlog.Log
	mesh  *peertest.Mesh
	nodes map[ident.Node]*Node
	halts [4]chan operator.Halt // by node
	// unbuilt lets the next pause find no execution.
	unbuilt atomic.Bool

	mu        sync.Mutex
	leader    ident.Node
	term      uint64
	changed   chan struct{}
	cut       map[ident.Node]bool
	events    []string
	hooks     map[string]func(context.Context) // each runs at the next event of its name
	proposing func(stored bool)                // runs before and after each proposal of a leader
}

const (
	processor = "CREATE WASM PROCESSOR p FROM a USING RESOURCE m VERSION 1 FILE 'f' MAX FUEL 5 MAX MEMORY 64KiB UNBRANCHED TO b ON MESSAGE ERROR LOG ON GLOBAL ERROR LOG"
	alter     = "ALTER WASM PROCESSOR p SET MAX FUEL 77"
	reset     = "RESET WASM PROCESSOR p STATE IN DOMAIN d FOR UNBRANCHED"
)

// in runs a test in a world with the stopped, paced domain d, which has the processor p.
func in(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t: t, log: memlog.New(), mesh: peertest.New(t), nodes: map[ident.Node]*Node{}, leader: leader, term: 1, changed: make(chan struct{}),
			cut: map[ident.Node]bool{}, hooks: map[string]func(context.Context){},
		}
		for _, id := range []ident.Node{leader, owner, asked} {
			m := machine{w.log, w, id, make(chan struct{}, 1)}
			w.halts[id] = make(chan operator.Halt)
			n, err := Open(t.Context(), Config{Log: m, Network: w.mesh.Start(id), Liveness: m, Control: control.Config{
				Log: m, Checker: m, Installer: m, Inspector: m, Modules: m, Runtime: m, Placer: m, Halts: w.halts[id], Logger: slog.New(slog.DiscardHandler),
				Nodes: map[ast.NodeVerb]control.NodeStatement{ast.InviteNode: invite, ast.DrainNode: drain},
				CheckUpgraded: func(context.Context) error {
					if w.checksUpgrade.Load() != uint64(id) {
						return nil
					}
					return fault.New(fault.ClusterUpgradePending, "", ident.Ref{}, "", nil)
				},
				Cluster: "c", Users: []registry.User{{Name: "ann", PHC: "x"}}, Node: registry.Node{ID: id, Incarnation: 1, Logical: id.String() + ".node"},
			}})
			w.check(err)
			defer n.Close()
			w.nodes[id] = n
		}
		w.do("CREATE PACED DOMAIN d WITH PERIOD 1s SKEW 0s")
		w.do("BEGIN; CREATE RESOURCE m; CREATE SCHEMA s (x I64); CREATE RELAY a SCHEMA s UNBRANCHED; CREATE RELAY b SCHEMA s UNBRANCHED; COMMIT")
		upload := control.UploadRequest{Reference: ident.NewReference(1, [10]byte{1}), User: "ann", Domain: "d", Resource: "m"}
		_, err := w.nodes[asked].control.AdmitUpload(t.Context(), upload)
		w.check(errors.Join(err, w.nodes[asked].control.CompleteUpload(t.Context(), upload, control.UploadedVersion{Version: 1, Digest: [32]byte{1}})))
		w.do(processor)
		w.saw("n2 module")
		test(t, w)
	})
}

func invite(_ context.Context, r control.NodeRequest) (control.NodeChange, error) {
	return control.NodeChange{Text: "shown before", Secret: "secret for " + r.Valid.String()}, nil
}

func drain(_ context.Context, r control.NodeRequest) (control.NodeChange, error) {
	return control.NodeChange{Data: r.Node}, errors.New("stuck")
}

func (w *world) check(err error) {
	w.t.Helper()
	require.NoError(w.t, err)
}

func (w *world) send(r control.Request) control.Outcome {
	r.User, r.Domain = "ann", "d"
	return w.nodes[asked].control.Execute(w.t.Context(), r)
}

func (w *world) try(text string) control.Outcome { return w.send(control.Request{Text: text}) }

func (w *world) do(text string) control.Outcome {
	w.t.Helper()
	out := w.try(text)
	w.check(out.Diagnostics.Err())
	return out
}

func (w *world) domain() *registry.Domain { return w.log.State().Domains["d"] }

func (w *world) pass(d time.Duration) { _ = osclock.Wait(w.t.Context(), d) }

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *world) elect(id ident.Node) { w.change(func() { w.leader, w.term = id, w.term+1 }) }

func (w *world) lose(id ident.Node) {
	w.change(func() { w.cut[id] = true })
	w.mesh.Cut(id)
}

func (w *world) failOver(to ident.Node) {
	d := w.domain()
	body := &registry.Reassign{Domain: d.Name, Base: d.Ownership.Changed, Generation: d.Generation, Owner: to}
	if _, err := w.log.Propose(w.t.Context(), stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: body})); err != nil {
		w.t.Error(err)
	}
}

func (w *world) on(event string, f func(context.Context)) { w.change(func() { w.hooks[event] = f }) }

// taken gives the events since the last call.
func (w *world) taken() (events string) {
	w.change(func() { events, w.events = strings.Join(w.events, ", "), nil })
	return events
}

func (w *world) saw(want string) {
	w.t.Helper()
	if got := w.taken(); got != want {
		w.t.Fatalf("saw %q, want %q", got, want)
	}
}

// machine is all ports of one node.
type machine struct {
	*memlog.Log
	w    *world
	id   ident.Node
	turn chan struct{} // a processor has one pause at a time
}

func (m machine) hook(ctx context.Context, name string) {
	name = m.id.String() + " " + name
	m.w.mu.Lock()
	f := m.w.hooks[name]
	delete(m.w.hooks, name)
	m.w.mu.Unlock()
	if f != nil {
		f(ctx)
	}
}

func (m machine) event(ctx context.Context, name string) error {
	m.w.change(func() { m.w.events = append(m.w.events, m.id.String()+" "+name) })
	m.hook(ctx, name)
	return ctx.Err()
}

func (m machine) Leadership() (ident.Node, uint64, <-chan struct{}) {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if m.w.cut[m.id] || m.w.leader == 0 {
		return 0, 0, m.w.changed
	}
	return m.w.leader, m.w.term, m.w.changed
}

func (m machine) Read(ctx context.Context) (*registry.State, error) {
	for {
		known, _, changed := m.Leadership()
		if known != 0 {
			return m.State(), nil
		}
		if err := await(ctx, changed); err != nil {
			return nil, err
		}
	}
}

func (m machine) ProposeIn(ctx context.Context, term uint64, entry []byte) (res registry.Result, err error) {
	m.w.mu.Lock()
	proposing := m.w.proposing
	m.w.mu.Unlock()
	for _, done := range []bool{false, true} {
		if done {
			res, err = m.Propose(ctx, entry)
		}
		if proposing != nil {
			proposing(done)
		}
		if _, now, _ := m.Leadership(); now != term {
			return registry.Result{}, fault.New(fault.ControlUncertain, "test", ident.Ref{}, "", nil)
		}
	}
	return res, err
}

func (m machine) Health(id ident.Node) peer.Health {
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	return peer.Health{Up: id == m.id || !m.w.cut[id] && !m.w.cut[m.id], Incarnation: 1}
}

func (m machine) Changed() <-chan struct{} {
	_, _, changed := m.Leadership()
	return changed
}

// Check takes the root that is named like the node.
func (m machine) Check(_ ident.Domain, list []preflight.Use) planner.Findings {
	if root := list[0].Client.Config.Find("root"); root.Text != "/"+m.id.String() {
		return planner.At(list[0].Operation, fault.Diagnostics{fault.At(fault.StageCheck, fault.ModelOption, root.Where(), "not on "+m.id.String(), "")})
	}
	return nil
}

func (machine) FirstOwner() ident.Node              { return owner }
func (machine) Place(context.Context, ident.Domain) {}

func (m machine) Install(ctx context.Context, _, _ *registry.State) error {
	m.hook(ctx, "handed")
	return nil
}

func (m machine) Installed(ctx context.Context, _ ident.Domain, _ ident.Revision) error {
	m.hook(ctx, "installed")
	return nil
}

func (m machine) Ready(ctx context.Context, _ ident.Domain, _ ident.Generation) error {
	return m.event(ctx, "ready")
}

func (m machine) Inspect(context.Context, *registry.State, ident.Domain, ast.Statement) (control.Inspection, error) {
	return control.Inspection{Text: "from " + m.id.String()}, nil
}

func (m machine) Prepare(ctx context.Context, _ control.ModuleBinding) error {
	return m.event(ctx, "module")
}

func (m machine) Quiesce(ctx context.Context, c operator.Change) (func(), error) {
	m.hook(ctx, "drain")
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err := fault.New(fault.DomainBusy, "test", c.Objects[0].In(c.Domain), "it still holds rows", nil)
		return nil, fault.WithCause(err, fault.DrainTimedOut)
	}
	if m.w.unbuilt.Swap(false) {
		return nil, fault.New(fault.DomainStopped, "test", ident.Ref{}, "", nil)
	}
	select {
	case m.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	_ = m.event(ctx, "pause")
	return func() {
		_ = m.event(ctx, "resume")
		<-m.turn
	}, nil
}

func (m machine) PrepareReset(ctx context.Context, p ident.Ref, _ registry.ResetScope, _ *batch.Key) (operator.PreparedReset, error) {
	resume, err := m.Quiesce(ctx, operator.Change{Domain: p.Domain})
	return operator.PreparedReset{Branches: 1, Resume: resume, Persist: func(ctx context.Context) { _ = m.event(ctx, "persist") }}, err
}

func (machine) ResetRequests(ctx context.Context) []operator.ResetRequest {
	<-ctx.Done()
	return nil
}
