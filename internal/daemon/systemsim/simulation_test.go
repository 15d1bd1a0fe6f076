// SPDX-License-Identifier: Apache-2.0

package systemsim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nervix-go/nervix/host/cluster/clustertest"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/internal/soak"
	"github.com/nervix-go/nervix/test/kit/require"
)

var (
	firstSeed = flag.Uint64("seed", soak.Seed(0), "the first seed")
	seedCount = flag.Int("seeds", 0, "the number of seeds; 0 selects the default")
	showTrace = flag.Bool("trace-all", false, "log the traces of passing runs too")
	debugLog  = flag.Bool("debug", false, "add the debug logs of the nodes to the trace")
)

const (
	// hangTimeout is the real time after which a run is taken to hang. Virtual time stops while a goroutine
	// spins or waits for a mutex, so no bound of progress can expire then.
	hangTimeout = 5 * time.Minute
)

func TestMain(m *testing.M) {
	// A second thread would mostly spin, because little happens at the same virtual instant.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	// The variable keeps each node from pacing the collector for its own state.
	if os.Getenv("GOGC") == "" {
		_ = os.Setenv("GOGC", "400")
		debug.SetGCPercent(400)
	}
	os.Exit(m.Run())
}

// simulation is one run. Its methods are for the goroutine of the test, unless they lock mu.
type simulation struct {
	*clustertest.Cluster
	*clustertest.Trace
	t           *testing.T
	dir         string
	identity    ident.Reference
	lanes       int
	lagLimits   lag.Limits
	pairTime    time.Duration
	spillBytes  int
	drawsStages bool
	// sortsLoads makes every view sort its load. stateMemory is daemon.Options.StateMemory.
	sortsLoads  bool
	stateMemory int64
	// pointInterval is daemon.Options.RestorePointInterval for the nodes that start from now on.
	pointInterval atomic.Int64
	// rng draws all that the seed fixes. The number of draws must not depend on what the nodes do.
	rng   *rand.Rand
	names int // counts generated names
	// diskWasFull is set until the leader must have learned that the disks have room again.
	diskWasFull bool
	// mergingView reads the CHANGES of a view that lags. It is rightly marked if that merges commits.
	mergingView string
	// focus is the sink that this round prefers, or nil.
	focus *sink
	// submitted is the statement whose outcome no check has awaited yet, or nil.
	submitted *statement
	losses    plannedLosses
	processes [clustertest.MaxNodes + 1]atomic.Pointer[process]

	// The remaining fields are guarded by mu. It may be locked under the mutex of the Cluster, so its
	// holder must not call that.
	mu clustertest.Monitor
	model
	sinks       []*sink // including those of dropped emitters
	sourceFault connectorFault
	// withheld is the first row that the source does not deliver, and unreadable one that keeps failing, or 0.
	withheld, unreadable int
	running              *statement
	// requested counts the transactions that the writer is to commit.
	requested int
	// overwrites has those that replace all rows, by their number.
	overwrites map[int]overwrite
	// points is nil unless the run checks its restore points.
	points *pointModel
	// producers and readers count the running goroutines of traffic and read.
	producers, readers int
	// logEntries and deletes count the commits of the log, and the deletes in all sinks.
	logEntries, deletes int
	// loadSteps counts the steps of sorted loads.
	loadSteps int
}

// simulate starts the nodes with the empty tables events and orders, runs a script, and checks that
// everything converges. The options are called before the nodes start.
func simulate(t *testing.T, nodes int, seed uint64, script func(*simulation), options ...func(*simulation)) {
	if testing.Short() {
		t.Skip("a run takes about a second")
	}
	dir := t.TempDir()
	var current atomic.Pointer[clustertest.Trace]
	watchdog := time.AfterFunc(hangTimeout, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("%s hangs:\n%s", t.Name(), current.Load()))
	})
	defer watchdog.Stop()

	now := time.Now()
	synctest.Test(t, func(t *testing.T) {
		// Virtual time begins in 2000, where osclock.Mono would be negative and so before its zero value.
		time.Sleep(time.Until(now.Truncate(time.Second).Add(time.Second)))
		s := newSimulation(t, dir, nodes, seed)
		current.Store(s.Trace)
		for _, option := range options {
			option(s)
		}
		defer func() {
			if violation := s.Violation(); violation != "" {
				t.Errorf("seed %d: %s\n%s", seed, violation, s.Trace)
				t.Logf("repeat with: go test ./internal/daemon/systemsim -run '%s$' -count 20 -failfast -seed %d", t.Name(), seed)
			} else if *showTrace {
				t.Log(s.Trace)
			}
		}()
		s.repairNodes()
		s.awaitNodes()
		for _, text := range []string{
			"CREATE DATABASE " + domain,
			"CREATE TABLE events (id BIGINT NOT NULL, k BIGINT NOT NULL, amount BIGINT NOT NULL) " +
				"FROM FILE 'events' FOLLOW DECODE JSON",
			"CREATE TABLE orders (id BIGINT PRIMARY KEY, k BIGINT NOT NULL, amount BIGINT NOT NULL)",
		} {
			s.execute(&statement{text: text})
		}
		writerRandom := s.forkRandom()
		s.Work.Go(func() { s.runWriter(writerRandom) })
		script(s)
		s.converge()
	})
}

func newSimulation(t *testing.T, dir string, nodes int, seed uint64) *simulation {
	s := &simulation{t: t, dir: dir, Trace: clustertest.NewTrace(), rng: rand.New(rand.NewPCG(seed, 0))}
	s.model = model{events: &relation{name: "events"}, orders: &relation{name: "orders"}, snapshots: [][]row{nil}}
	s.continued, s.overwrites = map[int]bool{}, map[int]overwrite{}
	s.identity, s.lanes = s.newReference(), 1+s.rng.IntN(2)
	if seed%2 == 1 { // every join that finds a few pairs falls behind
		s.lagLimits.PerEpoch = 1
	}
	if seed%6 == 3 { // rankings still do, and some epochs wait until they have caught up
		s.lagLimits.PerEpoch = 48
	}
	s.drawsStages = seed%4 < 2
	if seed%3 == 2 { // every transaction with several rows is staged, with one row in each part
		s.spillBytes = 200
	}
	require.NoError(t, os.Mkdir(s.fileRoot(), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(s.fileRoot(), "events"), nil, 0o600)) // only its existence is checked

	t.Cleanup(func() { time.Sleep(time.Hour) }) // lets the timers of the closed nodes expire
	s.Cluster = clustertest.New(t, clustertest.Config{
		Seed: seed, Voters: nodes, Trace: s.Trace, Committed: s.committed,
		Name: s.identity.String(), Users: []registry.User{{Name: datadir.AdminUser, PHC: "unused"}},
	})
	return s
}

// committed adds changes of ownership to the trace.
func (s *simulation) committed(prev, next *registry.State) {
	s.mu.Update(func() { s.logEntries++ })
	s.checkLosses(prev.Domains[domain], next.Domains[domain])
	s.trackPoints(next.Domains[domain])
	for shard := range next.Shards() {
		old, existed := prev.Shard(shard.ID)
		if !existed || old.OwnerEpoch != shard.OwnerEpoch {
			s.Logf("  revision %d: %v owns shard %d (failover: %t)", next.Revision, shard.Owner(), shard.ID.Shard, shard.Forced)
		}
		if existed && shard.ID.Shard == 0 && old.Domain.Model != shard.Domain.Model {
			s.Logf("  revision %d changes the definitions", next.Revision)
		}
	}
}

func (s *simulation) fileRoot() string { return filepath.Join(s.dir, "files") }

func (s *simulation) newReference() ident.Reference {
	var random [10]byte
	for i := range random {
		random[i] = byte(rand.Int())
	}
	return ident.NewReference(time.Now().UnixMilli(), random)
}

// stopIfFailed ends the test after a violation.
func (s *simulation) stopIfFailed() {
	if s.Violation() != "" {
		s.t.FailNow()
	}
}

// view returns the view with a name.
func (s *simulation) view(name string) *relation {
	stored := s.storedRelations()
	return stored[slices.IndexFunc(stored, func(r *relation) bool { return r.name == name })]
}

// sink returns the sink of an emitter.
func (s *simulation) sink(emitter string) *sink {
	return clustertest.Locked(&s.mu, func() *sink {
		return s.sinks[slices.IndexFunc(s.sinks, func(k *sink) bool { return k.name == emitter })]
	})
}

// attachedSinks returns the sinks of the emitters that no statement has begun to drop.
func (s *simulation) attachedSinks() []*sink {
	return slices.DeleteFunc(slices.Clone(s.sinks), func(k *sink) bool { return k.dropped != nil })
}

// forkRandom returns a generator for another goroutine.
func (s *simulation) forkRandom() *rand.Rand { return rand.New(rand.NewPCG(s.rng.Uint64(), 0)) }

func (s *simulation) anyNode() ident.Node { return pick(s.rng, s.Nodes) }

func pick[T any](rng *rand.Rand, list []T) T { return list[rng.IntN(len(list))] }

func upTo(rng *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(limit)))
}
