// SPDX-License-Identifier: Apache-2.0

package resulttable_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/exactlyonce"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/nspl/parse"
	"github.com/nervix-go/nervix/host/operator/nodetest"
	"github.com/nervix-go/nervix/host/operator/resulttable"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/operator/stateful/statefultest"
	"github.com/nervix-go/nervix/host/operator/versioned"
	"github.com/nervix-go/nervix/host/sql"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/test/kit/require"
)

var errCrash = errors.New("the test has crashed the table")

// tableKinds builds each kind of result table, with the columns k and v.
var tableKinds = map[string]func(*testing.T) (*nodetest.World, *model.ResultTable){
	"key":    func(t *testing.T) (*nodetest.World, *model.ResultTable) { return build(t, false) },
	"copies": func(t *testing.T) (*nodetest.World, *model.ResultTable) { return build(t, true) },
	"distinct": func(t *testing.T) (*nodetest.World, *model.ResultTable) {
		return buildUnweighted(t, "_op STRING,", "KEY k, v TO out SET _op = input._op,")
	},
	"append-only": func(t *testing.T) (*nodetest.World, *model.ResultTable) {
		return buildUnweighted(t, "", "TO out SET")
	},
	"changes": func(t *testing.T) (*nodetest.World, *model.ResultTable) {
		w := nodetest.New(t, "CREATE SCHEMA unused (n I64);", 2)
		t.Cleanup(w.Close)
		statement, _ := parse.Statement("CREATE TABLE t (k BIGINT PRIMARY KEY, v BIGINT) FROM FILE 'in' DECODE JSON;")
		compiled, errs := model.Check(nodetest.Domain, nil, []ast.Statement{statement}, model.CompileSQL(sql.Compiler()))
		require.Equal(t, len(errs), 0)
		w.Graph = compiled.Graph
		plan := *model.Find[model.ResultTable](w.Graph, "t"+ast.RowsSuffix)
		plan.Feed.Readers = []model.FeedReader{{Serial: 1}}
		return w, &plan
	},
}

func buildUnweighted(t *testing.T, op, clauses string) (*nodetest.World, *model.ResultTable) {
	w := nodetest.New(t, fmt.Sprintf(`CREATE SCHEMA s (k I64, v I64); CREATE SCHEMA r (%s k I64, v I64);
		CREATE SCHEMA k (bucket STRING); CREATE BRANCH b SCHEMA k TTL NONE;
		CREATE RELAY rows SCHEMA s BRANCHED BY b; CREATE RELAY out SCHEMA r BRANCHED BY b;
		CREATE RESULT TABLE t FROM rows %s k = input.k, v = input.v;`, op, clauses), 2)
	t.Cleanup(w.Close)
	return w, model.Find[model.ResultTable](w.Graph, "t")
}

// port is an epoch.Port whose state the test sets.
type port struct {
	state   atomic.Pointer[epoch.State]
	members []*member
}

type member struct {
	last atomic.Pointer[epoch.OperatorReport]
}

func (m *member) Report(r epoch.OperatorReport) { m.last.Store(&r) }
func (m *member) Resume() uint64                { return 0 }
func (p *port) State() *epoch.State             { return p.state.Load() }
func (p *port) Time(now int64) int64            { return now }

func (*port) FeedsGuests() bool { return false }

func (p *port) Role() epoch.Role {
	return epoch.Role{Level: 1, Feeds: map[ident.Name]bool{"t" + ast.WeightedSuffix: true}}
}

func (*port) JoinGate(func()) epoch.Gate { return nil }

func (p *port) Join(func()) epoch.Member {
	m := new(member)
	m.Report(epoch.OperatorReport{})
	p.members = append(p.members, m)
	return m
}

func (p *port) all(ok func(*epoch.OperatorReport) bool) bool {
	return !slices.ContainsFunc(p.members, func(m *member) bool { return !ok(m.last.Load()) })
}

// delivery counts the acknowledgements of some input.
type delivery struct{ open atomic.Int64 }

func (*delivery) BlockFailed(*ack.Block)    {}
func (d *delivery) BlockSettled(*ack.Block) { d.open.Add(-1) }

// passSimulation plays the coordinator, the source, the disks and the readers of a real result table.
type passSimulation struct {
	*rand.Rand
	t     *testing.T
	world *nodetest.World
	plan  model.ResultTable

	exec     *lanes.Executor
	disks    []*statefultest.Disk
	subtasks []*stateful.Operator
	port     port

	// state has no epoch while the table runs as in the previous release.
	state epoch.State
	view  epoch.View
	pins  []epoch.Number

	// live is the input so far, and truth what the table held in each published epoch.
	live   [][2]int
	truth  map[epoch.Number]statefultest.Bag
	writer origin.Writer
	next   uint64

	// sinks has the rows of each emitter by key. All get the same batches, and staged has those that wait
	// for an atomic commit. settled is the number of sinks that have had their backfill and a whole pass.
	sinks   []map[string]string
	settled int
	staged  []*batch.Batch
	tracker exactlyonce.PassTracker

	subscriber *subscriber
	// unread is set until the changes get their first reader.
	unread    atomic.Bool
	noCrashes bool

	mu       sync.Mutex
	inFlight []*batch.Batch
	// weighted is what a view of a table with a key has, and applied lists the origins of that.
	weighted statefultest.Bag
	applied  origin.Set
}

// Readers must see exactly their epoch, and sinks only rows of their pass, whatever crashes in between.
func TestEpochsAndPasses(t *testing.T) {
	for kind := range tableKinds {
		for seed := range soak.Seeds(4, 500) {
			t.Run(fmt.Sprint(kind, "/", seed), func(t *testing.T) {
				s := newPassSimulation(t, kind, seed)
				s.plan.AtomicPasses = seed%2 == 1
				defer s.stop()
				s.run()
			})
		}
	}
}

func newPassSimulation(t *testing.T, kind string, seed uint64) *passSimulation {
	w, plan := tableKinds[kind](t)
	return &passSimulation{
		Rand: rand.New(rand.NewPCG(seed, 2)), t: t, world: w, plan: *plan, writer: origin.Writer{Stream: 1},
		truth: map[epoch.Number]statefultest.Bag{}, weighted: statefultest.Bag{},
		disks: []*statefultest.Disk{statefultest.NewDisk(), statefultest.NewDisk(), statefultest.NewDisk()},
	}
}

func (s *passSimulation) run() {
	s.addSink()
	s.start(1)
	for range s.IntN(4) {
		s.feed(s.change(1 + s.IntN(8)))
		s.deliver()
	}
	s.state.Epoch = 1
	s.announce(epoch.Open)
	if s.IntN(2) == 0 { // the first pass must include the keys that were marked without epochs
		s.closeEpoch()
		s.crash()
	}
	for range 200 {
		switch choice := s.IntN(40); {
		case choice < 8:
			s.feed(s.change(1 + s.IntN(8)))
		case choice < 14:
			s.closeEpoch()
		case choice < 16 && s.view.Published > 0:
			s.pins = append(s.pins, s.view.Published)
		case choice < 18 && len(s.pins) > 0:
			at := s.IntN(len(s.pins))
			s.pins = slices.Delete(s.pins, at, at+1)
			s.announce(epoch.Open)
		case choice < 20:
			s.crash()
		case choice < 22:
			s.changeIndexes()
		case choice < 24:
			s.subscribe()
		default:
			s.advance()
			s.deliver()
			s.nextPass()
		}
		for _, n := range s.view.Pinned {
			s.read(n).Require(s.t, s.truth[n])
			s.readByIndex(n).Require(s.t, s.truth[n])
		}
	}
	s.until("the indexes are built", s.indexesBuilt)

	s.deleteAll()
}

// deleteAll checks that no entry remains once everything is deleted and the last reader has left.
func (s *passSimulation) deleteAll() {
	s.finishPasses()
	s.pins = append(s.pins, s.view.Published)
	if s.plan.Distinct || !s.updating() {
		return
	}
	var deletes []statefultest.Row
	for len(s.live) > 0 {
		deletes = append(deletes, s.remove(0))
	}
	s.feed(deletes)
	s.finishPasses()
	s.pins = nil
	s.announce(epoch.Open)
	s.until("the versions are dropped", func() bool {
		var entries int64
		s.eachPart(func(state keyed.State) { entries += state.(*keyed.Tables).Count(0) + indexEntries(state) })
		return entries == 0
	})
}

// updating reports whether the table sends changes, as a table with a key also does.
func (s *passSimulation) updating() bool { return s.plan.Updating() || s.plan.Changes != nil }

func (s *passSimulation) addSink() {
	if s.updating() {
		s.plan.Backfills = append(s.plan.Backfills, fmt.Sprint("reader", len(s.sinks)))
		s.sinks = append(s.sinks, map[string]string{})
	}
}

func (s *passSimulation) start(parallelism int) {
	s.exec = lanes.New(1 + s.IntN(3))
	s.subtasks, s.port.members = nil, nil
	plan := s.plan
	for _, disk := range s.disks[:parallelism] {
		op, err := statefultest.Start(s.world, stateful.Config{
			Setup: runtime.Setup{
				Plan: &plan.Node, Lanes: s.exec, Clock: new(statefultest.Clock), Epochs: &s.port,
				Targets: []runtime.Targets{{Relay: statefultest.Readers{None: &s.unread}}},
			},
			Spec: resulttable.Spec(&plan), Upstream: new(statefultest.Upstream), Open: disk.Open,
		}, s.receive)
		require.NoError(s.t, err)
		disk.Do(func(m *keyed.Memory) { m.Manual = true })
		s.subtasks = append(s.subtasks, op)
	}
}

// stop ends the table without its last commits.
func (s *passSimulation) stop() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	for _, op := range s.subtasks {
		statefultest.Stop(ended, op)
	}
	for _, b := range slices.Concat(s.inFlight, s.staged) {
		b.Fail(errCrash)
	}
	require.NoError(s.t, s.exec.Close(context.Background()))
	s.subscriber = nil
	s.inFlight, s.staged, s.tracker = nil, nil, exactlyonce.PassTracker{}
}

// crash restarts the table, sometimes with another parallelism or emitter.
func (s *passSimulation) crash() {
	s.stop()
	var logs []keyed.Log
	for _, disk := range s.disks {
		opened, _ := disk.Open(s.t.Context(), 1)
		disk.Do(func(m *keyed.Memory) { m.Manual = false })
		logs = append(logs, opened[0])
	}
	parallelism := len(s.subtasks)
	if s.plan.Changes == nil && s.IntN(3) == 0 {
		parallelism = 1 + s.IntN(len(s.disks))
		require.NoError(s.t, stateful.Rescale(s.t.Context(), logs, parallelism))
	}
	if s.IntN(8) == 0 && !s.unread.Load() {
		s.addSink()
	}
	if s.state.Epoch == 0 {
		s.start(parallelism)
		return
	}
	s.port.state.Store(new(epoch.State))
	s.start(parallelism)
	s.advance()
	s.announce(s.state.Phase)
}

// advance lets the lanes run, and makes some commits durable.
func (s *passSimulation) advance() {
	for i, op := range s.subtasks {
		statefultest.Sync(s.exec)
		s.disks[i].Do(func(m *keyed.Memory) { m.Sync(s.IntN(3)) })
		op.Flush()
	}
	statefultest.Sync(s.exec)
}

func (s *passSimulation) until(what string, ok func() bool) {
	s.t.Helper()
	for rounds := 0; !ok(); rounds++ {
		if rounds > 100_000 || s.t.Failed() {
			s.t.Fatalf("waiting until %s, in %+v", what, s.port.State())
		}
		s.advance()
	}
}

// change returns the input for some random changes.
func (s *passSimulation) change(count int) (rows []statefultest.Row) {
	for range count {
		pair := [2]int{s.IntN(9), s.IntN(4)}
		if s.plan.Distinct {
			pair[1] = s.IntN(40)
		} else if s.updating() && s.IntN(20) < len(s.live) {
			rows = append(rows, s.remove(s.IntN(len(s.live))))
			continue
		}
		if s.plan.Changes != nil {
			s.live = slices.DeleteFunc(s.live, func(old [2]int) bool { return old[0] == pair[0] })
		}
		s.live = append(s.live, pair)
		rows = append(rows, s.row(pair, 1))
	}
	if s.plan.Changes == nil {
		s.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	}
	return rows
}

func (s *passSimulation) remove(i int) statefultest.Row {
	r := s.row(s.live[i], -1)
	s.live = slices.Delete(s.live, i, i+1)
	return r
}

func (s *passSimulation) row(pair [2]int, weight int) statefultest.Row {
	r := row(pair[0], pair[1], weight)
	switch {
	case s.plan.Changes != nil:
		op := descriptor.OpUpsert
		if weight < 0 {
			op = descriptor.OpDelete
		} else if s.view.Published == 0 {
			op = descriptor.OpRead
		}
		r.Values = fmt.Sprintf("%d|%d|%d|%[4]s|%[4]s|%[4]s", pair[0], pair[1], op, nodetest.Null)
	case !s.plan.Rows.Weighted():
		r.Values = fmt.Sprintf("%d|%d", pair[0], pair[1])
	}
	r.Writer, r.Sequence = &s.writer, s.next
	s.next++
	return r
}

// feed delivers rows until they are acknowledged, while the sinks acknowledge nothing.
func (s *passSimulation) feed(rows []statefultest.Row) {
	relay, d := s.plan.Inputs[0].Relay, new(delivery)
	for i, op := range s.subtasks {
		own := slices.DeleteFunc(slices.Clone(rows), func(r statefultest.Row) bool {
			return relay.Branch != nil &&
				int(ident.SubtaskOf(s.world.Key(relay.Ref.Name, r.Key...).Group(), len(s.subtasks)).Index) != i
		})
		for _, b := range statefultest.Bundles(s.world, s.exec, relay, own, func([]int) ack.Owner { return d }) {
			d.open.Add(1)
			s.until("the table takes input", func() bool { return op.Node().Input(0).Offer(b, 0) })
		}
	}
	if s.IntN(20) == 0 && !s.noCrashes {
		s.advance()
		s.crash()
		s.feed(rows)
		return
	}
	s.until("the input is acknowledged", func() bool { return d.open.Load() == 0 })
}

// expected returns the rows of the table after all input.
func (s *passSimulation) expected() statefultest.Bag {
	want := statefultest.Bag{}
	for _, pair := range s.live {
		text := fmt.Sprintf("%d|%d", pair[0], pair[1])
		hidden := slices.ContainsFunc(s.live, func(other [2]int) bool { return other[0] == pair[0] && other[1] > pair[1] })
		if s.plan.Multiset || want[text] == 0 && (s.plan.Distinct || !hidden) {
			want.Add(text, 1)
		}
	}
	return want
}

func (s *passSimulation) announce(phase epoch.Phase) {
	pinned := append([]epoch.Number{0, s.view.Published, s.view.Pass}, s.pins...)
	slices.Sort(pinned)
	s.view.Pinned = slices.Compact(pinned)[1:]
	s.state.Round++
	s.state.Phase, s.state.Level = phase, 1
	s.state.Views = map[ident.Name]epoch.View{s.plan.Ref.Name: s.view}
	s.port.state.Store(new(s.state))
	for _, op := range s.subtasks {
		op.Wake()
	}
}

func (s *passSimulation) closeEpoch() {
	s.announce(epoch.Drain)
	s.until("the table is drained", func() bool {
		return s.port.all(func(r *epoch.OperatorReport) bool { return r.Done && r.Round == s.state.Round })
	})
	want, before := s.expected(), s.truth[s.view.Published]
	if s.plan.Changes != nil {
		s.mu.Lock()
		got := maps.Clone(s.weighted)
		s.mu.Unlock()
		got.Require(s.t, want)
	}
	unreported := s.port.all(func(r *epoch.OperatorReport) bool { return r.Table.Newest != s.state.Epoch })
	if before != nil && !maps.Equal(before, want) && unreported {
		s.t.Fatalf("no unit reports that it has stored epoch %d", s.state.Epoch)
	}
	s.truth[s.state.Epoch], s.view.Published = want, s.state.Epoch
	s.state.Epoch += epoch.Number(1 + s.IntN(2))
	s.announce(epoch.Open)
	s.followEpoch()
}

// nextPass checks the sinks and starts another pass if the last has ended. It reports whether none is needed.
func (s *passSimulation) nextPass() (idle bool) {
	if !s.port.all(func(r *epoch.OperatorReport) bool { return r.Table.Passed == s.view.Pass }) {
		return false
	}
	if s.view.Pass > 0 {
		s.settled = len(s.sinks)
		s.requireSinks()
	}
	idle = s.view.Pass == s.view.Published
	s.view.Pass = s.view.Published
	s.announce(epoch.Open)
	return idle
}

func (s *passSimulation) finishPasses() {
	s.closeEpoch()
	s.until("the last pass has ended", func() bool {
		s.deliver()
		busy := slices.ContainsFunc(s.subtasks, func(op *stateful.Operator) bool { return op.Activity() != 0 })
		return s.nextPass() && !busy
	})
	for _, sink := range s.sinks {
		bagOf(sink).Require(s.t, s.expected())
	}
}

// sendsAtOnce reports whether the sinks get rows outside passes.
func (s *passSimulation) sendsAtOnce() bool { return s.plan.Distinct && !s.plan.AtomicPasses }

// requireSinks requires the sinks to equal the epoch of the pass.
func (s *passSimulation) requireSinks() {
	s.t.Helper()
	for _, sink := range s.sinks {
		if !s.sendsAtOnce() {
			bagOf(sink).Require(s.t, s.truth[s.view.Pass])
		}
	}
}

func bagOf(sink map[string]string) statefultest.Bag {
	bag := statefultest.Bag{}
	for _, values := range sink {
		bag.Add(values, 1)
	}
	return bag
}

// receive takes a batch from a route, on any lane.
func (s *passSimulation) receive(relay *model.Relay, b *batch.Batch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if relay == s.plan.Routes[0].Relay {
		s.inFlight = append(s.inFlight, b)
		return
	}
	origins := originsOf(b)
	for i, row := range statefultest.Outputs(b) {
		fields := strings.Split(row.Values, "|")
		weight, _ := strconv.Atoi(fields[3])
		if s.applied.Add(origins[i]) {
			s.weighted.Add(fields[0]+"|"+fields[1], weight)
		}
	}
	b.Settle()
}

func originsOf(b *batch.Batch) []origin.Origin {
	var rows origin.Rows
	rows.Read(b.Lineage, b.Rows(), true)
	return rows.Origins
}

// deliver passes one of the batches in flight to the sinks, and commits if they may.
func (s *passSimulation) deliver() {
	s.mu.Lock()
	if len(s.inFlight) > 0 {
		at := s.IntN(len(s.inFlight))
		s.staged = append(s.staged, s.inFlight[at])
		s.tracker.Receive(originsOf(s.inFlight[at]))
		s.inFlight = slices.Delete(s.inFlight, at, at+1)
	}
	s.mu.Unlock()
	if len(s.staged) == 0 {
		return
	}
	if s.plan.AtomicPasses && s.decide() == exactlyonce.AwaitPass {
		return
	}
	s.commit(s.staged)
	s.staged = nil
	if s.plan.AtomicPasses && s.settled == len(s.sinks) {
		s.requireSinks()
	}
}

// holds reports whether a staged row is in one of the ranges.
func (s *passSimulation) holds(ranges []exactlyonce.RowRange) bool {
	for _, b := range s.staged {
		for _, r := range ranges {
			if slices.ContainsFunc(originsOf(b), r.Has) {
				return true
			}
		}
	}
	return false
}

// write applies a change, which has an operation, k, v and perhaps the number of a copy.
func (s *passSimulation) write(change []string) {
	for i, sink := range s.sinks {
		op, key, values := change[0], change[1], change[1]+"|"+change[2]
		if s.plan.Multiset || s.plan.Distinct {
			key = strings.Join(change[1:], "|")
		}
		switch op {
		case model.OpDelete:
			delete(sink, key)
		case model.OpInsert, model.OpUpdate:
			if s.settled > 0 && !s.sendsAtOnce() && s.truth[s.view.Pass][values] == 0 {
				s.t.Fatalf("%v is not in epoch %d: %v", change, s.view.Pass, s.truth[s.view.Pass])
			}
			sink[key] = values
		case s.plan.Backfills[i]:
			sink[key] = values
		}
	}
}

func (s *passSimulation) eachPart(f func(keyed.State)) {
	for _, op := range s.subtasks {
		for part := range op.Parts() {
			op.View(part, f)
		}
	}
}

func (s *passSimulation) read(n epoch.Number) statefultest.Bag {
	got := statefultest.Bag{}
	for _, op := range s.subtasks {
		for part := range op.Parts() {
			versioned.TableOf(op).ViewEpoch(part, n, func(state keyed.State) {
				readEpoch(s.t, &s.plan, state, n, func(v versioned.Version) { addVersion(got, v, 1) })
			})
		}
		_, expired := versioned.TableOf(op).ViewEpoch(0, n-1, func(keyed.State) {})
		require.Equal(s.t, expired, !slices.Contains(s.view.Pinned, n-1))
	}
	return got
}
