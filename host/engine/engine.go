// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/clock/timekeeper"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/engine/barrier"
	"github.com/nervix-go/nervix/host/engine/epochpin"
	"github.com/nervix-go/nervix/host/engine/graphcache"
	"github.com/nervix-go/nervix/host/engine/losslog"
	"github.com/nervix-go/nervix/host/engine/sourcepos"
	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/flow/lag"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/flow/recycler"
	"github.com/nervix-go/nervix/host/flow/relay/tap"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/connector"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/query/store"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

const (
	// stopDrain is how long STOP waits for rows in flight, unless a sink is slow but working. The
	// remaining rows fail and stay unacknowledged at their source.
	stopDrain = 5 * time.Second
	// closeTimeout is the least time that connectors get to close, and the most during shutdown.
	closeTimeout = 3 * time.Second
	// Failed builds, preparations and starts are retried with exponential backoff in this range.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// Config configures an Engine.
type Config struct {
	Node    ident.Node
	Sources connector.Sources
	Sinks   connector.Sinks
	Store   *state.Store
	Log     *slog.Logger
	// CommitMarks commits a command and returns its revision. If it is nil, nothing is marked as incomplete.
	CommitMarks func(context.Context, *registry.UpdateMarks) (ident.Revision, error)
	// Kinds configures individual kinds of operators.
	Kinds KindConfig
	// Clocks provides domain time. If it is nil, the engine creates its own.
	Clocks *timekeeper.Keeper
	// Transient is set if Store is discarded with the process. Operator state then stays in memory,
	// and traffic totals are not stored.
	Transient bool
	// Outdated, if set, is called once for each domain that is running when the process starts. If it
	// returns true, that generation of the domain is not resumed.
	Outdated func(*registry.Domain) bool
	// PositionFields returns the names of the numbers in a connector's positions, or nil.
	PositionFields func(kind string) []string
	// Sequenced reports whether the sources of a connector number their records. It may be nil.
	Sequenced func(kind string) bool
	// LoadHashMaps makes the hash maps of a graph readable. It is not called for a graph without any.
	LoadHashMaps func(*registry.Domain, *model.Graph) error
	// Lanes is the number of lanes of each execution. The default is GOMAXPROCS.
	Lanes int
	// LagLimits determines when a view falls behind its tables. The default is lag.DefaultLimits.
	LagLimits lag.Limits
	// SimulatedPairTime and SimulatedLoadStep are those of stateful.Config.
	SimulatedPairTime time.Duration
	SimulatedLoadStep func()
	// RowBudget is the number of bytes of rows above which the node stops buffering. The default is
	// budget.DefaultRows.
	RowBudget int64
	// Memory counts the commits that other nodes forward. It may be nil.
	Memory *memaccount.Node
	// DrainTimeout limits how long a slow sink may delay STOP. The default is five seconds.
	DrainTimeout time.Duration
	// Simulation is set if Clocks advance only in calls of StepClock.
	Simulation *Simulation

	// Leased is set if the node has peers. A shard then runs only under a lease that Renew extends.
	Leased bool
	// ConfirmedState does a linearizable read. It is nil on a node without peers.
	ConfirmedState func(context.Context) (*registry.State, error)
	// Network reaches the other owners of split domains, and Propose commits a command. Both are nil on a
	// node without peers.
	Network peer.Network
	Propose func(context.Context, registry.Body) error
	// Standby replicates what executions store. It is nil on a node without peers.
	Standby *standby.Standby
	// Prepare, if set, makes the stored state of a shard usable on its owner and ends its recovery. It
	// is called once per ownership epoch and process, even for a stopped domain, and again after an
	// error. ctx ends with the epoch.
	Prepare func(ctx context.Context, d *registry.Domain, shard ident.Shard) error
	// AnnounceRestart, if set, returns a state that has the outcome of every change with CorrectsSinks for
	// which an earlier execution of the domain was paused. It is called again after an error.
	AnnounceRestart func(ctx context.Context, domain ident.Domain) (*registry.State, error)
}

// Engine runs the shards of one node. It is safe for concurrent use.
type Engine struct {
	readersFixed atomic.Bool // see FixReaders
	// orderedTables is the argument of OrderTables, until an execution takes it.
	orderedTables  atomic.Pointer[map[ident.Name]joinfilter.Input]
	epochsDeferred atomic.Bool // see DeferEpochs

	config Config
	kinds  map[ident.Kind]kind
	budget *budget.Budget
	halts  chan operator.Halt
	resets resetQueue
	taps   tap.Registry
	losses *losslog.Writer

	claimer   atomic.Pointer[claimer]
	graphs    *graphcache.Cache
	positions *sourcepos.Store
	arrivals  *barrier.Arrivals
	queries   *store.Store
	pins      *epochpin.Client

	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	reconciling sync.WaitGroup // reconcilers, their preparations, the writer of losses and the releases of pins
	supervising sync.WaitGroup // one goroutine per execution

	sinkUnclosed atomic.Bool
	// upgrading is set while the members may run different releases.
	upgrading atomic.Bool
	// discarding is set by DiscardState.
	discarding atomic.Bool

	mu struct {
		sync.Mutex
		shards   map[ident.ShardID]*reconciler
		domains  map[ident.Domain]*domainState
		failures map[ident.Domain]error
		cluster  string
		revision ident.Revision // the newest one passed to Install
		changed  osclock.Signal // notified whenever a condition of await may have changed

		// Events that a new reconciler has to be told about.
		read      *registry.State
		readUntil vtime.Boot
		retired   bool
	}
}

var _ operator.Runtime = (*Engine)(nil)

// New returns an engine that runs nothing until Install is called. The caller must call Close.
func New(c Config) *Engine {
	if c.Clocks == nil {
		c.Clocks = timekeeper.New(timekeeper.Config{})
	}
	c.DrainTimeout = cmp.Or(c.DrainTimeout, stopDrain)
	c.Log = graphcache.NewViewLog(c.Log)
	var adapt func(*model.Graph)
	if c.Simulation != nil {
		adapt = c.Simulation.Adapt
	}
	e := &Engine{
		config: c, halts: make(chan operator.Halt),
		graphs:    graphcache.New(c.Log, c.Kinds.Functions, adapt),
		positions: sourcepos.NewStore(c.Node, c.Store, c.Standby),
		budget:    budget.New(cmp.Or(c.RowBudget, budget.DefaultRows), &recycler.Allocator{}),
	}
	e.taps.Crowded = func() bool { return e.budget.Held() > e.budget.Limit()/4*5 }
	e.kinds = newKinds(c)
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.resets.wake = make(chan struct{}, 1)
	e.mu.shards = make(map[ident.ShardID]*reconciler)
	e.mu.failures = make(map[ident.Domain]error)
	e.mu.domains = make(map[ident.Domain]*domainState)
	e.losses = losslog.New(losslog.Config{Commit: e.commitMarks, Transient: c.Transient})
	if c.CommitMarks != nil {
		e.reconciling.Go(func() { e.losses.Run(e.ctx) })
	}
	e.arrivals = barrier.NewArrivals(e.ctx, c.Node, c.Network)
	e.queries = store.New(storeEngine{e}, c.Node, c.Network)
	e.pins = epochpin.NewClient(epochpin.Config{
		Node: c.Node, Network: c.Network, Local: e.answerPin, Committed: e.committed, Timeout: loadWait,
	})
	if c.Network != nil {
		e.reconciling.Go(func() { e.pins.SendReleases(e.ctx) })
		e.servePeers()
	}
	return e
}

// Budget returns the memory budget that all executions share.
func (e *Engine) Budget() *budget.Budget { return e.budget }

// Graph returns the validated graph of a committed domain.
func (e *Engine) Graph(d *registry.Domain) (*model.Graph, error) { return e.graphs.Graph(d) }

// InUserTerms is model.InUserTerms for all domains.
func (e *Engine) InUserTerms(message string) string { return e.graphs.InUserTerms(message) }

// Positions returns the positions of the sources on this node.
func (e *Engine) Positions() *sourcepos.Store { return e.positions }

// NodeName returns the name of this node in inspections and metrics.
func (e *Engine) NodeName() string { return e.config.Node.String() }

// Retire prevents new executions from starting. Running ones continue.
func (e *Engine) Retire() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.mu.retired = true
	for _, r := range e.mu.shards {
		r.machine.Retire()
	}
	e.broadcastLocked()
}

// Drain closes all sources, waits for the rows in flight and closes the sinks, until ctx ends. It
// returns the domains that still have rows.
func (e *Engine) Drain(ctx context.Context) (incomplete []ident.Domain) {
	return e.DrainUntil(ctx, ctx)
}

// DrainUntil is Drain with separate deadlines for the rows and the sinks. A caller that gives up on a
// broken sink can thus let the others finish what they have accepted.
func (e *Engine) DrainUntil(rows, sinks context.Context) (incomplete []ident.Domain) {
	all := e.executions()
	drained := make([]bool, len(all))
	var wg sync.WaitGroup
	for i, x := range all { // concurrently, so that a stalled sink does not use up the time of other domains
		wg.Go(func() {
			drained[i] = x.drain(rows, func(o *runtime.SinkObservation) bool { return o.CanQueue })
			if sinks.Err() == nil && !x.ended() {
				_ = x.stopComponents(sinks, x.current().withRole(sink)) // logged, and reported by SinkUnclosed
			}
		})
	}
	wg.Wait()
	for i, x := range all {
		if !drained[i] && !e.relocated(x) && !slices.Contains(incomplete, x.shard.Domain) {
			incomplete = append(incomplete, x.shard.Domain)
		}
	}
	return incomplete
}

// relocated reports whether a relocation has taken an execution's shard from this node. It has drained
// the execution, which may still be closing.
func (e *Engine) relocated(x *execution) bool {
	d := e.committed(x.shard.Domain)
	if d == nil {
		return false
	}
	o := d.Shard(x.shard.Shard)
	return o == nil || o.Owner() != e.config.Node && !o.Forced
}

// Outstanding describes where the rows are that a drain of the domain has left.
func (e *Engine) Outstanding(domain ident.Domain) string {
	var all []string
	for _, x := range e.executionsOf(domain) {
		all = append(all, x.outstanding())
	}
	return cmp.Or(strings.Join(all, "; "), (*execution)(nil).outstanding())
}

// SinkUnclosed reports whether any sink has failed to close, so that its output may be incomplete.
// The log has the reason.
func (e *Engine) SinkUnclosed() bool { return e.sinkUnclosed.Load() }

// Close stops every execution without a drain. Rows in flight stay unacknowledged at their source.
func (e *Engine) Close(ctx context.Context) error {
	e.cancel()
	stopped := waitFor(ctx, e.reconciling.Wait)
	var interrupted error
	for b := range e.backends { // before waiting for the lanes, which wait for calls into user code
		interrupted = errors.Join(interrupted, b.Interrupt(ctx))
	}
	if err := cmp.Or(stopped, errors.Join(interrupted, waitFor(ctx, e.supervising.Wait))); err != nil {
		return fmt.Errorf("operators did not stop in time: %w", err)
	}
	return nil
}

// backends yields the backend of each stateful kind.
func (e *Engine) backends(yield func(operator.Backend) bool) {
	for _, k := range e.kinds {
		if k.backend != nil && !yield(k.backend) {
			return
		}
	}
}

func (e *Engine) executions() (all []*execution) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.mu.shards {
		if r.execution != nil {
			all = append(all, r.execution)
		}
	}
	return all
}

// await waits until cond returns true. cond is called with e.mu held.
func (e *Engine) await(ctx context.Context, cond func() bool) error {
	for {
		e.mu.Lock()
		done, changed := cond(), e.mu.changed.Chan()
		e.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-e.ctx.Done():
			return fault.New(fault.ControlClosed, "engine", ident.Ref{}, "", nil)
		}
	}
}

func (e *Engine) broadcastLocked() { e.mu.changed.Notify() }

func domainRef(name ident.Domain) ident.Ref { return ident.Ref{Kind: ident.KindDomain, Name: name} }

func keyOf(ref ident.Ref) registry.Key { return registry.Key{Kind: ref.Kind, Name: ref.Name} }

func errNotRunning(domain ident.Domain) error {
	return fault.New(fault.DomainStopped, "engine", domainRef(domain), "it does not run here", nil)
}
