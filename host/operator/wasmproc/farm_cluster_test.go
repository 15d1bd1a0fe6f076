// SPDX-License-Identifier: Apache-2.0

package wasmproc_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer/peertest"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// clusterFarm is three nodes with real stores and replication. Engine and control plane of the farm
// run on the owner, and the test is the leader.
type clusterFarm struct {
	*farm
	mesh       *peertest.Mesh
	members    [4]*member // from 1
	clockReads atomic.Int64
	clockless  atomic.Bool  // the standbys cannot read it
	validated  atomic.Int64 // restores on trial until the recovery ended; later ones only measure their cost
}

type member struct {
	store   *state.Store
	standby *standby.Standby
	trials  *fakes // the modules of its standby
}

// onClusterFarm begins with n1 as the owner and no replica.
func onClusterFarm(t *testing.T, use func(f *clusterFarm), edits ...string) {
	t.Helper()
	onLimitedFarm(t, standby.Config{}, use, edits...)
}

// onLimitedFarm is onClusterFarm with the given Budget and RestoreLimit.
func onLimitedFarm(t *testing.T, limits standby.Config, use func(f *clusterFarm), edits ...string) {
	t.Helper()
	onFarm(t, func(plain *farm) {
		f := &clusterFarm{farm: plain, mesh: peertest.New(plain.t)}
		f.close()
		for id := ident.Node(1); id <= 3; id++ {
			f.commit(&registry.NodeStarted{Node: registry.Node{ID: id, Incarnation: 1, Logical: id.String() + ".node"}})
			f.members[id] = f.newMember(id, limits)
		}
		f.join = func(c *engine.Config) {
			c.Node = f.domain().Owner()
			m := f.members[c.Node]
			c.Store, c.Kinds.WASM.Checkpoints, c.Standby = m.store, nil, m.standby
			c.Prepare, c.CommitMarks = m.standby.Prepare, f.commitMarks
		}
		f.open()
		f.pass(time.Second)
		use(f)
	}, edits...)
}

func (f *clusterFarm) newMember(id ident.Node, limits standby.Config) *member {
	store, err := state.Open("state", state.Options{Node: id, FS: vfs.NewMem()})
	f.must(err)
	m, log := &member{store: store, trials: &fakes{script: f.script()}}, slog.New(slog.NewTextHandler(&f.logs, nil))
	copies := replica.New(replica.Config{Node: id, Store: store, Network: f.mesh.Start(id), Proposer: f, Log: log})
	m.standby = standby.New(standby.Config{
		Node: id, Copies: copies, Store: store, Clocks: f, Proposer: f, Log: log,
		Budget: limits.Budget, RestoreLimit: limits.RestoreLimit,
		Catalog: wasmproc.Recovery{Modules: m.trials, Graph: f.engine.Graph},
	})
	stop := f.log.Watch(m.standby.Follow)
	f.t.Cleanup(func() {
		stop()
		m.standby.Close()
		copies.Close()
		f.must(store.Close())
		f.is("guests and modules left", m.trials.left()+m.modules(), "0")
	})
	return m
}

func (f *clusterFarm) Now(*registry.Domain) (vtime.Logical, bool) {
	f.clockReads.Add(1)
	return vtime.Logical{}, !f.clockless.Load()
}

const trialBudget = 100 * time.Millisecond

func (m *member) modules() int {
	m.trials.mu.Lock()
	defer m.trials.mu.Unlock()
	return m.trials.acquired - m.trials.released
}

func (m *member) restores() int { return strings.Count(fmt.Sprint(m.trials.calls()), "load_state") }

func (f *clusterFarm) Propose(ctx context.Context, b registry.Body) error {
	if _, ends := b.(*registry.EndRecovery); ends {
		f.validated.Store(int64(f.members[f.domain().Owner()].restores()))
	}
	_, err := f.log.Propose(ctx, stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: b}))
	return err
}

func (f *clusterFarm) commitMarks(ctx context.Context, marks *registry.UpdateMarks) (ident.Revision, error) {
	result, err := f.log.Propose(ctx, stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: marks}))
	return result.Revision, err
}

func (f *clusterFarm) commit(b registry.Body) { f.must(f.Propose(f.t.Context(), b)) }

func (f *clusterFarm) domain() *registry.Domain { return f.log.State().Domains["farm"] }

func (f *clusterFarm) assign(owner, successor ident.Node, replicas ...ident.Node) {
	d := f.domain()
	f.commit(&registry.Reassign{Domain: d.Name, Base: d.Ownership.Changed, Generation: d.Generation, Owner: owner, Replicas: replicas, Successor: successor})
	f.pass(time.Second)
}

// loseOwner lets n2 take the domain from n1, and compares the resets that it records.
func (f *clusterFarm) loseOwner(resets string) {
	f.t.Helper()
	f.replaceOwner()
	f.recovered(resets)
}

func (f *clusterFarm) replaceOwner() {
	f.mesh.Cut(1)
	f.close()
	f.mesh.Heal(2)
	f.assign(2, 0, 3)
	f.open()
}

func (f *clusterFarm) recovered(resets string) {
	f.t.Helper()
	f.pass(3 * time.Second)
	f.is("recovered", f.domain().Ownership.Recovered, "[{...watch... ["+resets+"] ...}]")
	if resets == "" {
		f.shows("name=watch outcome=recovered resets=-")
	} else {
		f.shows("name=watch outcome=reset resets=" + resets)
	}
}

// shows wants a line of the cluster's status to end so.
func (f *clusterFarm) shows(want string) {
	f.t.Helper()
	f.is("status", f.do("SHOW CLUSTER STATUS").Text, "..."+want+"\n...")
}

func TestGuestsGoOnWithoutTheirOwner(t *testing.T) {
	// req: W-136, W-138, H-033
	// req: W-006 half: the replica has compiled beforehand; compilations during the takeover are not counted
	// req: W-135 half: the generation; the single publication is proved in host/registry
	onClusterFarm(t, func(f *clusterFarm) {
		f.flow("idle", "idle1")
		f.pass(6 * time.Minute)
		f.assign(1, 0, 2)
		f.flow("a b b", "a1 b1 b2")
		f.do(resetA)
		f.flow("a", "a1")
		f.is("the replica has deleted as the owner has", f.members[2].store.CheckpointBytes() == f.members[1].store.CheckpointBytes(), "true")
		f.is("compiled modules", []int{f.members[2].modules(), f.members[3].modules()}, "[1 0]")
		f.loseOwner("")
		f.is("live branches restored", f.validated.Load(), "2")
		f.flow("a b idle", "a2 b3 idle2")
		f.describes(`"generation":3..."generation":3..."generation":3..."checkpoint":"REPLICA_CONFIRMED","required_replicas":1,"confirmed_replicas":1`)
		changed := f.domain().Ownership.Changed
		f.restart()
		f.pass(2 * time.Second)
		f.flow("a", "a3")
		f.is("published again", f.domain().Ownership.Changed != changed, "false")
		f.flow("b.ask", "ask1")
		f.describes(`"generation":4`)
	})
}

func TestLostTimeoutsMarkTheEmitter(t *testing.T) {
	const mark = "...1 missed change...WASM PROCESSOR watch: a stop, restart, move or failover has lost pending " +
		"timeouts of its guests..."
	failOver := func(f *clusterFarm) { f.loseOwner("") }
	rename := func(f *clusterFarm) { f.do("ALTER RELAY alarms RENAME TO alerts") }
	wait := func(f *clusterFarm) { f.pass(15 * time.Second) }
	restart := func(f *clusterFarm) { f.restart() }
	stopAndStart := func(f *clusterFarm) { f.do("STOP"); f.do("START") }
	acknowledge := func(f *clusterFarm) { f.do("ACKNOWLEDGE EMITTER sink") }
	dropReplica := func(f *clusterFarm) { f.assign(1, 0) }
	leaveCluster := func(f *clusterFarm) {
		f.join = func(c *engine.Config) { c.CommitMarks = f.commitMarks }
		f.restart()
		f.add("a.wait")
	}
	restartAtOnce := func(f *clusterFarm) { // before the periodic update of the record
		f.add("a.wait")
		f.pass(10*time.Second + 20*time.Millisecond)
		f.add("b.wait")
		f.pass(20 * time.Millisecond)
		f.restart()
	}
	type steps = []func(*clusterFarm)
	for name, c := range map[string]struct {
		rows   string
		steps  steps
		marked bool
	}{
		"failover":               {"a.wait b.wait c", steps{failOver}, true},
		"restart":                {"a.wait b.wait c", steps{restart}, true},
		"rename, then failover":  {"a.wait b.wait", steps{rename, failOver}, true},
		"no replica":             {"a.wait", steps{dropReplica, restart}, true},
		"single node":            {"", steps{leaveCluster, restart}, true},
		"single node, expired":   {"", steps{leaveCluster, wait, restart}, false},
		"restart at once":        {"", steps{restartAtOnce}, true},
		"second restart":         {"a.wait", steps{restart, acknowledge, restart}, false},
		"rename":                 {"a.wait", steps{rename}, false},
		"STOP":                   {"a.wait", steps{stopAndStart}, true},
		"restart, then STOP":     {"a.wait", steps{restart, acknowledge, stopAndStart}, false},
		"STOP without a timeout": {"a", steps{stopAndStart}, false},
		"no timeout":             {"a", steps{failOver}, false},
		"it has expired":         {"a.wait", steps{wait, failOver}, false},
		"init requests one":      {"timed.wait", steps{failOver}, false},
		"it is for a held row":   {"a.linger", steps{failOver}, false},
	} {
		t.Run(name, func(t *testing.T) {
			onClusterFarm(t, func(f *clusterFarm) {
				f.assign(1, 0, 2)
				for row := range strings.FieldsSeq(c.rows) {
					f.add(row)
				}
				for _, step := range c.steps {
					f.pass(time.Second)
					step(f)
				}
				f.pass(time.Second)
				text := f.do("DESCRIBE EMITTER sink").Text
				if c.marked {
					f.is("DESCRIBE", text, mark)
				} else {
					f.is("marked", strings.Contains(text, "incomplete"), "false")
				}
			})
		})
	}
}

func TestASilentReplica(t *testing.T) {
	// req: W-201
	// req: W-198 half: the status; the replica is replaced only after a wait has failed
	// req: W-203 half: a late replica; the other stages are in checkpoint_test.go
	onClusterFarm(t, func(f *clusterFarm) {
		f.assign(1, 0, 2)
		f.flow("a", "a1")
		f.mesh.Cut(2)
		f.flow("a", "a2")
		f.pass(8 * time.Second)
		f.describes(`"committed_revision":1,"latest_revision":2,"checkpoint":"LOCALLY_DURABLE","required_replicas":1,"confirmed_replicas":0`)
		f.pass(time.Second) // just past the ten of a checkpoint
		f.describes(`state replication...replica n2 has not confirmed it`)
		f.pass(time.Minute)
		f.describes(`"checkpoint":"FAILED"...state replication...replica n2 has not confirmed it`)
		f.is("acknowledgements", len(f.source.Acks()), "1")
		f.flow("", "")
		f.assign(1, 0, 3)
		f.shows("name=watch owner=n1 replicas=n3")
		f.flow("", "a2")
		f.is("acknowledgements", len(f.source.Acks()), "2")
	})
}

func TestAnOwnerIsLostBeforeAnyReplicaWasFilled(t *testing.T) {
	// req: W-136, W-225, H-034
	onClusterFarm(t, func(f *clusterFarm) {
		f.flow("a a", "a1 a2")
		f.replaceOwner()
		f.pass(time.Minute)
		f.is("it waits for the only copy", f.domain().Ownership.Recovering, "true")
		f.commit(&registry.DropNode{Node: 1, Incarnation: f.log.State().Nodes[1].Incarnation})
		f.pass(5 * time.Second)
		f.recovered("wasm_processor:missing_checkpoint")
		f.came()
		f.flow("a", "a3") // the source began anew too
	})
}

func TestAConflictResetsOneBranch(t *testing.T) {
	// req: H-034
	onClusterFarm(t, func(f *clusterFarm) {
		f.assign(1, 0, 2, 3)
		f.flow("a b b", "a1 b1 b2")
		records, err := f.members[3].store.ListRecords(state.Scope{ShardID: ident.ShardID{Domain: "farm"}}, nil)
		f.must(err)
		for _, r := range records {
			if key, _ := r.StateKey(); r.Stamp.Revision == 2 {
				f.members[3].store.CopyRecord(state.NewRecord(key, r.Stamp.OwnerEpoch, operator.Checkpoint{State: []byte("7"), Revision: 2}), f.must)
			}
		}
		f.loseOwner("wasm_processor:conflict")
		f.flow("a b", "a2 b1")
	})
}

// laborious restores with this much processor time.
func laborious(d time.Duration) func(*guest, []byte) int32 {
	return func(*guest, []byte) int32 {
		for spent := osclock.ThreadTime(); spent() < d; {
		}
		time.Sleep(time.Second) // the clock of the bubble stood still meanwhile
		return 0
	}
}

func TestAPreparationThatFailsResetsEveryBranch(t *testing.T) {
	// req: W-176 half: owner loss resets without a verdict; TestOnlyAVerdictDiscardsState shows that other faults do not
	// req: W-137 half: one policy for rejected state, and a budget of the test's own
	for _, load := range []func(*guest, []byte) int32{func(*guest, []byte) int32 { return -8 }, laborious(2 * trialBudget)} {
		onLimitedFarm(t, standby.Config{RestoreLimit: trialBudget}, func(f *clusterFarm) {
			f.members[2].trials.script.load = load
			f.assign(1, 0, 2)
			f.flow("a b", "a1 b1")
			f.loseOwner("wasm_processor:missing_checkpoint")
			f.flow("a b", "a1 b1")
		})
	}
}

func TestAPreparationThatIsHeldUpResetsNothing(t *testing.T) {
	// req: H-032 half: a missing preparation is no reset; neither fingerprint nor failed activation
	onLimitedFarm(t, standby.Config{Budget: trialBudget, RestoreLimit: trialBudget}, func(f *clusterFarm) {
		trials := f.members[2].trials
		trials.script.load, trials.refuse = laborious(0), fault.New(fault.WasmCompileTimeout, "", ident.Ref{}, "", nil)
		f.assign(1, 0, 2)
		f.flow("a", "a1")
		time.AfterFunc(1500*time.Millisecond, func() {
			trials.mu.Lock()
			defer trials.mu.Unlock()
			trials.refuse = nil
		})
		f.loseOwner("")
		f.flow("a", "a2")
	})
}

func TestOnlyARecoveryBudgetBoundsTheSumOfRestores(t *testing.T) {
	// req: W-137 half: the total budget; the failure of one restore is tested above
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, c := range []struct {
		budget         time.Duration
		resets, counts string
	}{
		{0, "", "a2 b2 c2 d2 e2"},
		{3 * trialBudget, "wasm_processor:missing_checkpoint", "a1 b1 c1 d1 e1"},
	} {
		onLimitedFarm(t, standby.Config{Budget: c.budget, RestoreLimit: 4 * trialBudget}, func(f *clusterFarm) {
			f.members[2].trials.script.load = laborious(trialBudget * 3 / 2)
			f.assign(1, 0, 2)
			f.flow("a b c d e", "a1 b1 c1 d1 e1")
			f.replaceOwner()
			f.pass(5 * time.Second)
			f.recovered(c.resets)
			f.is("the failover waited for every branch", f.validated.Load() == 5, "false")
			f.flow("a b c d e", c.counts)
		})
	}
}

func TestTheWarningAboutHalfTheBudget(t *testing.T) {
	for want, limits := range map[string]standby.Config{
		"1 live branches takes about...--recovery-budget": {Budget: trialBudget},
		"one branch takes about...resets all":             {RestoreLimit: trialBudget},
	} {
		onLimitedFarm(t, limits, func(f *clusterFarm) {
			f.members[1].trials.script.load = laborious(trialBudget * 6 / 10)
			f.assign(1, 0, 2)
			f.flow("a", "a1")
			f.pass(time.Second)
			f.describes(`"takeover_warning":"restoring ` + want)
			f.is("log", f.logs.String(), "...slow to restore...")
			f.pass(6 * time.Minute)
			f.is("without branches", strings.Contains(f.do("DESCRIBE WASM PROCESSOR watch").Text, "takeover"), "false")
		})
	}
}

// timingOut is a module whose every instance exceeds the wall-time limit of a call.
type timingOut struct{ protocol.Module }

func (m timingOut) Acquire(context.Context, protocol.Pin) (protocol.Module, error) { return m, nil }

func (timingOut) Instantiate(protocol.Limits, vtime.Logical) (protocol.Guest, error) {
	return nil, &protocol.Failure{Cause: fault.New(fault.WasmTime, "", ident.Ref{}, "", nil)}
}

func TestACallTimeoutDoesNotMakeStateUnrestorable(t *testing.T) {
	onClusterFarm(t, func(f *clusterFarm) {
		operators, err := wasmproc.Recovery{Modules: timingOut{}, Graph: f.engine.Graph}.Operators(f.domain())
		f.must(err)
		restorer, err := operators[0].Load(f.t.Context())
		f.must(err)
		err = restorer.Restore(nil, operator.Checkpoint{State: []byte("1"), Revision: 1}, vtime.Logical{})
		if _, final := errors.AsType[*operator.UnrestorableError](err); final || !fault.Has(err, fault.WasmTime) {
			f.t.Errorf("Restore returned %T: %v", err, err)
		}
	})
}

func TestTheSuccessorProvesThatGuestsRestore(t *testing.T) {
	// req: H-022, W-134
	onClusterFarm(t, func(f *clusterFarm) {
		f.assign(1, 2, 2)
		f.flow("a", "a1")
		f.loadCode.Store(-8)
		f.is("proof", f.members[2].standby.Prove(f.t.Context(), f.domain(), 0), "...watch...restor...")
		f.loadCode.Store(0)
		f.must(f.members[2].standby.Prove(f.t.Context(), f.domain(), 0))
		f.close()
		f.commit(&registry.EndMove{Domain: "farm", Move: f.domain().Ownership.Move})
		f.open()
		f.flow("a", "a2")
		f.describes(`n2..."generation":1,`)
	})
}

func TestAStoppedDomainMovesWithoutGuestOrClock(t *testing.T) {
	// req: C-077, H-022
	onClusterFarm(t, func(f *clusterFarm) {
		f.assign(1, 0, 2)
		f.flow("a", "a1")
		f.do("STOP")
		f.clockReads.Store(0)
		f.must(f.members[2].standby.Prove(f.t.Context(), f.domain(), 0))
		f.loseOwner("")
		f.is("calls and clock reads", fmt.Sprint(f.members[2].trials.calls(), f.clockReads.Load()), "[] 0")
		f.do("START")
		f.flow("a", "a2")
	})
	onClusterFarm(t, func(f *clusterFarm) { // nor does a running one lose state for want of a clock
		f.assign(1, 0, 2)
		f.flow("a", "a1")
		f.clockless.Store(true)
		f.loseOwner("")
		f.flow("a", "a2")
	})
}
