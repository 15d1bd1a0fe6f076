// SPDX-License-Identifier: Apache-2.0

// Package daemon is a whole node: it plugs the adapters (Raft, connectors, guests) into the host and binds its sockets. It knows no flags and
// never ends the process. Start reading at Open.
package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nervix-go/nervix/host/audit"
	"github.com/nervix-go/nervix/host/backup"
	"github.com/nervix-go/nervix/host/clock"
	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/clock/timekeeper"
	"github.com/nervix-go/nervix/host/cluster/lease"
	"github.com/nervix-go/nervix/host/cluster/link"
	"github.com/nervix-go/nervix/host/cluster/members"
	"github.com/nervix-go/nervix/host/cluster/mirror"
	"github.com/nervix-go/nervix/host/cluster/owners"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/cluster/replica"
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/control/planner"
	"github.com/nervix-go/nervix/host/control/remote"
	"github.com/nervix-go/nervix/host/control/users"
	"github.com/nervix-go/nervix/host/control/users/scram"
	"github.com/nervix-go/nervix/host/control/verifier"
	"github.com/nervix-go/nervix/host/edge/admin"
	"github.com/nervix-go/nervix/host/engine"
	"github.com/nervix-go/nervix/host/engine/wasmop"
	"github.com/nervix-go/nervix/host/flow/budget"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/heap"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/history"
	"github.com/nervix-go/nervix/host/observe/outage"
	"github.com/nervix-go/nervix/host/operator/hashmap"
	"github.com/nervix-go/nervix/host/operator/inference"
	"github.com/nervix-go/nervix/host/operator/invoker"
	"github.com/nervix-go/nervix/host/operator/udf"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/session"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
	"github.com/nervix-go/nervix/host/session/uploads"
	"github.com/nervix-go/nervix/host/storage/datadir"
	"github.com/nervix-go/nervix/host/storage/resource"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/internal/daemon/builtin"
	"github.com/nervix-go/nervix/internal/daemon/installation"
	"github.com/nervix-go/nervix/internal/daemon/member"
	"github.com/nervix-go/nervix/internal/daemon/reach"
	"github.com/nervix-go/nervix/plugins/supervise"
	guestengine "github.com/nervix-go/nervix/wasm/engine"
)

// startTimeout bounds the opening of a node: leader, replay, installation of the committed revision.
const startTimeout = 60 * time.Second

// closeTimeout bounds each closing step after the drain.
const closeTimeout = 5 * time.Second

// Options are what a node starts with.
type Options struct {
	Data       string // the data directory
	Temporary  bool   // the caller removes Data when the node ends
	Connectors string // their directory; empty for the one beside the program
	BuiltIn    builtin.Set
	FileRoot   string   // absolute, without links
	Private    []string // absolute paths that no connector may touch, beside Data and the programs
	Secrets    string   // the directory of secrets; empty for Data/secrets
	Guests     GuestOptions
	Log        *slog.Logger
	// Outdated is as in engine.Config. It is called during Open, so it gets access to the modules.
	Outdated func(*registry.Domain, planner.ModuleChecksum) bool
	// FinalDomain, if it resumes without being outdated, promises what engine.Engine.FixReaders does.
	FinalDomain ident.Domain

	// Simulation, if set, replaces the clock, the connectors and the disk. It requires Temporary.
	Simulation *Simulation
	// Environment, if set, replaces Raft, the link, the connectors and the disk. It excludes Simulation.
	Environment *Environment

	// StateMemory is the value of --state-memory in bytes; 0 selects the default.
	StateMemory int64
	// QueryMemory is the value of --query-memory in bytes; 0 selects the default.
	QueryMemory int64
	// ConnectorMemory and ConnectorProcesses are supervise.Options.MemoryLimit and Processes.
	ConnectorMemory    int64
	ConnectorProcesses int
	// DefaultDialect is the value of --default-dialect. It may be empty.
	DefaultDialect ast.Dialect
	// SkipVerification is --verify-state=false: damage is found only by reads.
	SkipVerification bool
	// DrainTimeout is how long a slow sink may delay STOP; 0 selects the engine's default.
	DrainTimeout time.Duration
	// RestorePoints selects the points to take; a Temporary node takes none. RestorePointInterval is the time
	// between timed ones; 0 selects the default.
	RestorePoints        restorepoint.Mode
	RestorePointInterval time.Duration

	// Session, HTTP and Admin are the addresses that Open binds. Without Session, the other two may
	// be empty too. Reach has the names under which clients connect to Session.
	Session, HTTP, Admin string
	Reach                reach.Names
	// HTTPS is the address of the virtual hosts with TLS; empty for none.
	HTTPS string
	// Console is the listener of the web console, which shows Version. The zero value is none.
	Console reach.Console
	Version string
	// Postgres is the listener for PostgreSQL clients. The zero value is none.
	Postgres reach.Postgres
	// Link is the address that other nodes call, LinkAdvertise how they come to it. Empty: the node is alone.
	Link, LinkAdvertise string
	// LinkSocket stands in for Link, for a network that is simulated.
	LinkSocket net.PacketConn
	// KeepAddresses notes all listeners in the data directory, not only the link.
	KeepAddresses bool
	// Join makes a directory without a node a member of this invite's cluster; it needs a link.
	Join *members.Invite
	// Worker makes the node join as a worker. It has no effect after joining.
	Worker bool
	// Seeds lets a directory without a node join or found a cluster, and lets a member admit others.
	Seeds member.Seeds
	// FailureTimeout is the value of --failure-timeout; 0 is the default.
	FailureTimeout time.Duration

	// LogFailed is called, on a goroutine of Raft, when the log can no longer be stored or applied. The reason is logged already, and the node is
	// of no more use. damaged tells that the fault lies with the data directory.
	LogFailed func(damaged bool)

	earlierRepairs int // Node.repairs before a ReopenError
}

// Node is everything that a host runs. Several may run in one process.
type Node struct {
	stopPacing     func() // ends budget.PaceCollector; set together with store
	unprotectStore func() // ends extsort.ProtectStore; set together with store
	repairs        int    // how often this process has replaced a damaged store

	options  Options
	secrets  *supervise.Secrets
	hashMaps hashmap.Cache
	lease    *lease.Holder
	owners   *owners.Controller
	network  peer.Network   // nil without a link
	liveness peer.Liveness  // nil without a link
	link     *link.Endpoint // nil without a link
	member   *member.Member // nil without a link
	sockets  *reach.Sockets // nil for a node that never listens
	health   *admin.Server  // answers while the node still waits for a quorum
	serving  atomic.Bool    // from the end of Listen
	retired  sync.Once
	// statements are filled by the parts of the cluster before the control plane opens.
	statements  map[ast.NodeVerb]control.NodeStatement
	listeners   *listeners // nil before Listen
	endpoints   endpoints
	dir         *datadir.Dir
	admin       datadir.Credentials
	store       *state.Store
	ballast     state.Ballast
	copies      *replica.Copies // nil without a link, like standby
	standby     *standby.Standby
	resources   *resource.Store
	mirror      *mirror.Mirror // nil without a link
	uploads     *uploads.Uploads
	backups     *backup.Service // nil on a temporary node
	backupsOpen chan struct{}   // closed once backups is set
	failed      failedUploads
	plugins     *supervise.Host
	guests      *guestengine.Engine
	models      *inference.Runtime
	modules     *guestengine.Modules
	idleGuests  invoker.Pool
	clocks      *timekeeper.Keeper
	ticks       *timekeeper.Production
	unwatchDisk func()
	unfence     func()
	engine      *engine.Engine
	raft        controlLog
	control     *control.Control
	sql         *session.Service
	stopCleanUp func() // ends the calls of sql.CleanUp
	activity    *activity.Registry
	audit       *audit.Log
	memory      *memaccount.Node
	// definitionBytes is the memory of definitions, queued statements and hash maps, as of a moment ago.
	definitionBytes atomic.Int64
	remote          *remote.Node // nil without a link
	remoteOpen      atomic.Bool  // the engine may read remote
	monitor         *history.Monitor
	outages         *outage.Tracker
	keeper          *revisionKeeper
	opened          atomic.Bool
	readiness       readiness
}

// Open opens the data directory and everything above it, in the order in which each part needs the one before.
func Open(ctx context.Context, o Options) (n *Node, err error) {
	if o.FailureTimeout == 0 || o.Link == "" && o.LinkSocket == nil {
		o.FailureTimeout = registry.DefaultFailureTimeout
	}
	n = &Node{options: o, repairs: o.earlierRepairs, statements: map[ast.NodeVerb]control.NodeStatement{}}
	n.audit = audit.NewLog(o.Log)
	defer func() {
		if err != nil && n.store != nil && state.IsDamage(n.store.Err()) {
			err = n.Err() // what else has failed follows from it
		}
		if err != nil {
			n.Close()
			n = nil
		}
	}()

	// 1. The data directory: lock, identity, incarnation, the first user; the log, and the link to the other nodes.
	if err = n.openFolder(ctx); err != nil {
		return n, err
	}
	reached, err := n.checkFormed()
	if err != nil {
		return n, err
	}
	first, err := n.firstUsers(reached)
	if err != nil {
		return n, err
	}
	if n.raft, err = n.openLog(); err != nil {
		return n, err
	}
	if err = n.openLink(reached); err != nil {
		return n, err
	}
	n.readiness.logOpen.Store(true)
	identity := n.dir.Identity()

	// 2. The node-local store, and the files of uploaded versions.
	rowBudget := budget.LimitProcess(o.Log)
	limitCHeap()
	if err = n.openStore(ctx); err != nil {
		return n, err
	}
	n.stopPacing = budget.PaceCollector(n.store.KeyedMemory)
	if err = n.openResources(); err != nil {
		return n, err
	}

	// 3. Connectors, and the engine on top of them.
	n.openMemory()
	if err = n.openPlugins(); err != nil {
		return n, err
	}
	if err = n.openGuests(); err != nil {
		return n, err
	}
	n.openClocks(clock.Authority{Node: identity.Node, Incarnation: n.dir.Incarnation()})
	n.hashMaps.Open, n.hashMaps.Budget = n.openHashMapFile, heap.Limit()/2
	n.engine = engine.New(o.Simulation.engine(o.Environment.engine(n.withReplicas(engine.Config{
		Node: identity.Node, Sources: n.plugins, Sinks: n.plugins, Store: n.store, Log: o.Log, Clocks: n.clocks,
		Kinds: engine.KindConfig{
			WASM: wasmop.Config{Modules: n.modules, Interrupt: n.guests.Stop}, Functions: udf.Hosts(n.modules), Models: n.models,
			IdleGuests: &n.idleGuests,
		},
		PositionFields: n.positionFields, Transient: o.Temporary, Leased: n.network != nil, RowBudget: rowBudget,
		Outdated: n.outdated, DrainTimeout: o.DrainTimeout, Sequenced: n.sequenced, LoadHashMaps: n.hashMaps.LoadAll,
		CommitMarks: n.commitMarks, Memory: n.memory,
	}))))
	n.engine.Budget().LimitKeys(budget.KeyLimit(), o.Log)

	// 4. The control plane: the committed revision is installed when Open returns, and running domains have resumed.
	ctx, cancel := n.startContext(ctx) // from here: what came before takes as long as the disk needs
	defer cancel()
	if err = n.checkReplayed(ctx, reached); err != nil {
		return n, err
	}
	n.openOwners()
	n.followFences()
	n.mirrorResources()
	n.openMonitor()
	n.openOutages()
	machine := installation.Checker{Plugins: n.plugins, FileRoot: o.FileRoot}
	err = n.openControl(ctx, control.Config{
		Log: n.raft, Checker: machine, Connectors: machine.Connectors, Installer: n.engine, Halts: n.engine.Halts(),
		StopError: stopError(n.engine), Activated: n.engine.Activated, ViewsOutOfSpace: n.engine.ViewsOutOfSpace,
		Inspector: n.newInspector(), Hasher: hasher{}, Nodes: n.statements, Placer: n.placer(),
		Protobuf: n.compileProtobuf, HashMaps: n.hashMaps.Validate, Functions: udf.Hosts(n.modules),
		ModuleChecksum: n.ModuleChecksum, Sources: n.describeSource, Letters: n.engine.ChangeLetters,
		Verifier: verifier.Node{Engine: n.engine, Connectors: n.plugins},
		Modules:  uploadChecker{n}, Runtime: n.engine, Clocks: domainTime{n.clocks}, ListDomains: n.listDomains,
		CheckDefault: session.CheckDefault,
		Cluster:      identity.Cluster.String(), Users: first, FileRoot: o.FileRoot, DefaultDialect: o.DefaultDialect,
		Node: n.announced(), Logger: o.Log, AwaitPublished: n.awaitPublished, Points: n.controlPoints(),
		PlannedLosses: o.Environment.plannedLosses(),
		Restorer:      n.restorer(),
	})
	if err != nil {
		return n, err
	}
	n.openBackups()
	n.openSQL()
	n.serveUploads()
	n.opened.Store(true)
	if err = n.finishMemberStart(ctx, reached == 0); err != nil {
		return n, err
	}
	if !o.Temporary {
		n.keeper, err = n.keepRevision()
	}
	return n, err
}

// awaitPublished implements control.Config.AwaitPublished.
func (n *Node) awaitPublished(ctx context.Context, d *registry.Domain, table ident.Name) error {
	_, release, err := n.engine.PinEpochs(ctx, d, table)
	if err == nil {
		release()
	}
	return err
}

// sequenced reports whether the sources of a connector number their records.
func (n *Node) sequenced(kind string) bool {
	d, ok := n.plugins.Descriptor(kind)
	return ok && d.Source != nil && d.Source.Sequence != ""
}

// firstUsers reads or creates the credentials of the first user, and returns the initial users of
// an empty state. A directory that has reached a revision already has its users, so no time is
// spent on hashing a password.
func (n *Node) firstUsers(reached ident.Revision) (_ []registry.User, err error) {
	var phc, verifier string
	n.admin, err = n.dir.Admin(func() (password string) {
		password, phc = users.Generate()
		if n.options.Session != "" { // otherwise nobody can log in
			verifier = scram.Hash(password, scram.GeneratedIterations)
		}
		return password
	})
	if err != nil || reached > 0 || n.dir.Identity().Node != 1 || n.options.Simulation.resumes() {
		return nil, err
	}
	if phc == "" { // the file was there, so somebody may have chosen the password
		phc, err = users.Hash(n.admin.Password)
	}
	return []registry.User{{Name: datadir.AdminUser, PHC: phc, SCRAM: verifier}}, err
}

// raftFailed reports that the control plane's log can no longer be stored or applied. While the
// node is opening, this means that the data directory is damaged, unless a system call failed.
func (n *Node) raftFailed(reason string, err error) {
	if f, ok := errors.AsType[*fault.Error](err); ok && f.Code == fault.ClusterRetired {
		n.retire(f.Detail)
		return
	}
	code, damaged := fault.ControlStorage, false
	if errno := syscall.Errno(0); !n.opened.Load() && !errors.As(err, &errno) && isWritable(n.dir.Path()) {
		code, damaged = fault.DaemonDamaged, true
		if fault.Has(err, fault.ControlFormat) {
			code = fault.ControlFormat // the directory is whole, only of another version
		}
	}
	if !n.opened.Load() || n.store.Err() == nil { // else the store has named the disk already
		n.options.Log.Error(reason, "folder", n.dir.Path(), "code", code, "error", err)
	}
	n.options.LogFailed(damaged)
}

// isWritable reports whether a new file fits in dir. The log's database reports some failed writes without
// their errno, and a full disk must not be taken for damage.
func isWritable(dir string) bool {
	file, err := os.CreateTemp(dir, "probe-*.tmp")
	if err != nil {
		return false
	}
	defer os.Remove(file.Name())
	_, err = file.Write(make([]byte, 64<<10))
	return errors.Join(err, file.Close()) == nil
}

// maxRunFolder is the longest path that leaves room for a socket's name: the system bounds the whole at 108 bytes.
const maxRunFolder = 60

// runFolder returns the directory for connector sockets. It is emptied at each start, because a
// killed host leaves sockets behind. If the path of the data directory is too long, runFolder
// returns "" and the sockets are created in the system's temporary directory.
func (n *Node) runFolder() (string, error) {
	path := filepath.Join(n.dir.Path(), "run")
	if len(path) > maxRunFolder {
		return "", nil
	}
	if err := os.RemoveAll(path); err != nil {
		return "", err
	}
	return path, os.Mkdir(path, 0o700)
}

func (n *Node) positionFields(kind string) []string {
	d, ok := n.plugins.Descriptor(kind)
	if !ok || d.Source == nil {
		return nil
	}
	return d.Source.Position
}

// Close ends everything in the opposite order.
func (n *Node) Close() error {
	var errs []error
	bounded := func(f func(context.Context) error) {
		ctx, cancel := osclock.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		errs = append(errs, f(ctx))
	}
	if n.stopCleanUp != nil { // this also limits the rollbacks for which the listeners wait
		n.stopCleanUp()
	}
	bounded(n.endpoints.close)
	if n.listeners != nil {
		n.listeners.close()
	}
	if n.monitor != nil {
		n.monitor.Close()
	}
	if n.outages != nil {
		n.outages.Close()
	}
	if n.mirror != nil {
		n.mirror.Close()
	}
	bounded(n.closeBackups)
	n.audit.Flush()
	if n.health != nil {
		bounded(n.closeHealth)
	}
	if n.uploads != nil {
		bounded(n.uploads.Wait)
	}
	if n.remote != nil {
		n.remote.Close()
	} else if n.control != nil {
		n.control.Close()
	}
	n.closeOwners()
	if n.unfence != nil {
		n.unfence()
	}
	if n.ticks != nil {
		n.ticks.Close()
	}
	if n.engine != nil {
		bounded(n.engine.Close)
	}
	bounded(n.closeReplicas)
	if n.guests != nil {
		bounded(n.guests.Close)
	}
	if n.plugins != nil {
		bounded(n.plugins.Close)
	}
	if n.readiness.unwatch != nil {
		n.readiness.unwatch()
	}
	if n.keeper != nil {
		n.keeper.stop()
	}
	if n.raft != nil {
		errs = append(errs, n.raft.Close())
	}
	if n.member != nil {
		n.member.Close()
	}
	if n.sockets != nil {
		n.sockets.Close()
	}
	if n.store != nil {
		n.stopPacing()
		n.unprotectStore()
		n.noteDamage(n.store.Err())
		errs = append(errs, n.withRemedy(n.store.Close()))
	}
	if n.dir != nil {
		errs = append(errs, n.dir.Close())
	}
	return errors.Join(errs...)
}
