// SPDX-License-Identifier: Apache-2.0

// Package session implements query.Sessions. It decides who executes a statement, checks privileges,
// and keeps the settings, transaction and cursors of each client.
//
//	SET, BEGIN, FETCH and the like     this package
//	queries of only the catalog        package exec, over pgcatalog
//	other queries, and SUBSCRIBE       package exec
//	writes to tables                   package write
//	everything else                    the control plane
//
// Clients of the native protocol and the HTTP API keep their transactions in the control plane.
// Service.Command and Service.Stream run their queries and writes.
//
// The package starts no goroutines.
package session

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"sync"

	"github.com/nervix-go/nervix/host/audit"
	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/query"
	"github.com/nervix-go/nervix/host/query/activity"
	"github.com/nervix-go/nervix/host/query/advisory"
	"github.com/nervix-go/nervix/host/query/exec"
	"github.com/nervix-go/nervix/host/query/write"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/restorepoint"
)

// Control is the control plane. See control.Frontend for the methods.
type Control interface {
	State() *registry.State
	ConfirmedState(context.Context) (*registry.State, error)
	Execute(context.Context, control.Request) control.Outcome
	Permit(ctx context.Context, user ident.Name, right ident.Right, domain ident.Domain) error
	EndSession(ctx context.Context, user ident.Name, transaction ident.Reference, clean bool) error
}

// Config connects a Service to its node. All fields are required.
type Config struct {
	Control Control
	// Watch calls f with the committed state and with newer ones. f must not block.
	Watch    func(f func(*registry.State)) (stop func())
	Graph    func(*registry.Domain) (*model.Graph, error)
	Executor *exec.Executor
	Store    query.Store
	WriteLog write.Log
	// Points and PointRows are nil on a node that keeps no restore points.
	Points    restorepoint.Service
	PointRows query.Points
	Logger    *slog.Logger
	Audit     *audit.Log
	// Running ends when the node begins to stop.
	Running context.Context
	// SpillBytes, if not zero, replaces write.DefaultSpillBytes.
	SpillBytes int
	// DefaultDialect applies while no domain is selected. It may be empty.
	DefaultDialect ast.Dialect
	// SourceFailures returns the reason for each ingestor of the cluster whose source is down, without I/O.
	SourceFailures func() map[ident.Ref]string
	// Activity lists the sessions. The service registers the running statements of native clients.
	Activity *activity.Registry
	Locks    *advisory.Table
	// List returns the status of the relations, sources or sinks of a domain, from their owners.
	List func(context.Context, *registry.Domain, describe.Listing) ([]describe.Summary, error)
}

// A Service has the sessions of one node. It is safe for concurrent use.
type Service struct {
	config Config
	// writers maps the ident.Reference of each native transaction with writes to its *writer.
	writers     sync.Map
	nativeReads nativeReads
	// graphLocks maps an ident.Domain to the *sync.Mutex under which one session builds its new graph.
	graphLocks sync.Map
	// marks maps an ident.Domain to its *domainMarks.
	marks sync.Map
	// abandoned has the ident.Name of each staged table that a session has failed to drop.
	abandoned sync.Map
}

// NewService returns a service. Its node must call CleanUp regularly.
func NewService(config Config) *Service { return &Service{config: config} }

// defaultDatabase stands for no domain, unless one has this name.
const defaultDatabase = "postgres"

// session implements query.Session.
type session struct {
	*Service
	options query.SessionOptions
	// serial distinguishes the user from a later one of the same name.
	serial      uint64
	accessCache accessCache
	// domain is empty if none is selected.
	domain ident.Domain
	// latest is the last result of currentRevision.
	latest revision
	// dialect is that of a domain whose stored text is dialectText.
	dialect     ast.Dialect
	dialectText string
	// warned records which of dialectDifferences the client has been warned of.
	warned [len(dialectDifferences)]bool
	// named has the statements of PREPARE.
	named map[string]*namedStatement
	// preparedZone is the zone of the literals of a statement while it is compiled, or empty for the current one.
	preparedZone   string
	settings       *settings
	settingsMemory settingsMemory
	txn            transaction
	cursors        map[string]*cursor
	// drawn has the result of currval, by write.Transaction.SequenceID.
	drawn map[string]int64
	// lastDrawn begins with the key in drawn of the result of lastval. The IDs of that sequence's copies follow.
	lastDrawn []string
	// definedSinceDrawn is set if the session may have dropped that sequence.
	definedSinceDrawn bool
	// declared counts the cursors that were ever declared.
	declared int
	// lastSavepoint counts the savepoints that were ever created.
	lastSavepoint int
	// ownerTag is part of the names of its temporary and staged objects, and ownsObjects is set once it
	// may have any. stagedTables counts the latter.
	ownerTag     string
	ownsObjects  bool
	stagedTables int
	// retypedTables has the tables of which warnOfSourceTypes has warned.
	retypedTables []string
	// epochWarnings has those of the last statement.
	epochWarnings []epochWarning
	lateViews     lateViews
	// onWait is reportWait, which is allocated only once.
	onWait func(cause string)
	// isAdministrator is what markAdministrator has last told the session's account.
	isAdministrator bool
	// locks is nil until the session takes an advisory lock.
	locks *advisory.Session
	slot  connectionSlot
	// isInternal means that no client has sent its statements. They can use the objects of any session.
	isInternal bool
}

// A revision is a domain with the graph of its definitions. Both are nil without a domain.
type revision struct {
	domain *registry.Domain
	graph  *model.Graph
}

// Open implements query.Sessions.
func (v *Service) Open(ctx context.Context, options query.SessionOptions) (_ query.Session, err error) {
	defer func() { v.auditLogin(ctx, options.User, options.Database, err) }()
	// Permit also waits for the changes that other nodes have acknowledged.
	if err := v.config.Control.Permit(ctx, options.User, ident.RightLogin, ""); err != nil {
		return nil, err
	}
	state := v.config.Control.State()
	s := v.newSession(options, ident.Domain(strings.ToLower(options.Database)))
	if s.domain == defaultDatabase && state.Domains[s.domain] == nil {
		s.domain = ""
	}
	if s.domain != "" {
		if _, err := s.currentRevision(ctx, ident.RightConnect); err != nil {
			return nil, err
		}
	}
	if err := s.applyLoginSettings(); err != nil {
		return nil, err
	}
	if err := s.checkRole(ctx); err != nil {
		return nil, err
	}
	if err := s.slot.take(ctx, v, options.User, s.domain); err != nil {
		return nil, err
	}
	s.ownerTag = ownerTagOf(v.config.Activity.Local(options.ProcessID))
	s.reportDatabase()
	s.markAdministrator(ctx)
	return s, nil
}

// database returns the name by which clients of PostgreSQL know the selected domain.
func (s *session) database() string { return cmp.Or(string(s.domain), defaultDatabase) }

func (s *session) reportDatabase() {
	if s.options.DatabaseChanged != nil {
		s.options.DatabaseChanged(s.database())
	}
}

// newSession returns a session without settings.
func (v *Service) newSession(options query.SessionOptions, domain ident.Domain) *session {
	return &session{
		Service: v, options: options, domain: domain, serial: v.config.Control.State().Users[options.User].Serial,
	}
}

// newInternalSession returns a session for statements that no client has sent.
func (v *Service) newInternalSession(user ident.Name, domain ident.Domain) *session {
	s := v.newSession(query.SessionOptions{User: user}, domain)
	s.settings, s.txn.settings = defaultSettings, defaultSettings
	s.isInternal = true
	return s
}

// Status implements query.Session.
func (s *session) Status() query.TransactionStatus {
	switch {
	case !s.txn.explicit:
		return query.Idle
	case s.txn.failed:
		return query.FailedTransaction
	}
	return query.InTransaction
}

// Fail implements query.Session. On the other ports, a failed statement leaves its transaction usable.
func (s *session) Fail() {
	if s.options.Postgres {
		s.txn.failed = true
		s.releaseAbortedLocks()
		s.releaseAbortedTableLocks()
	}
}

// Sync implements query.Session.
func (s *session) Sync(ctx context.Context) error {
	defer s.chargeSettings(ctx)
	switch {
	case s.txn.explicit:
		return nil
	case s.txn.failed:
		s.rollback()
		return nil
	}
	limit := timeLimit(s.settings.timeout)
	ctx, stop := limit.start(ctx)
	defer stop()
	return s.commit(ctx)
}

// Close implements query.Session.
func (s *session) Close() {
	s.options.SettingChanged, s.options.Notice = nil, nil
	s.rollback()
	s.closeCursors(0)
	s.locks.UnlockAll()
	s.slot.release(s.Service)
	s.dropOwned(ast.TemporaryPrefix)
}

// holds reports whether the current role has a privilege.
func (s *session) holds(state *registry.State, right ident.Right, domain ident.Domain) bool {
	return s.principal().holds(state, right, domain)
}

// authorize checks a privilege on the selected domain.
//
// It asks the leader only before a denial. A REVOKE or a change of definitions is acknowledged after every
// reachable node has applied it, so the local state is enough to allow a statement.
func (s *session) authorize(ctx context.Context, right ident.Right) error {
	plane := s.config.Control
	if s.holds(plane.State(), right, s.domain) {
		return nil
	}
	if err := plane.Permit(ctx, s.role(), right, s.domain); err != nil {
		return err
	}
	if state := plane.State(); !s.holds(state, ident.RightLogin, "") {
		return s.principal().errEnded(state)
	}
	return nil
}

// currentRevision checks a privilege, and returns the definitions against which statements are planned.
func (s *session) currentRevision(ctx context.Context, right ident.Right) (revision, error) {
	if s.domain == "" {
		return revision{}, s.errNoDomain()
	}
	if err := s.authorize(ctx, right); err != nil {
		return revision{}, err
	}
	if s.txn.snapshot != nil {
		return s.txn.revision, nil
	}
	d, known := s.config.Control.State().Domains[s.domain], s.latest.domain
	if d == nil {
		return revision{}, query.NewError(fault.DomainUnknown, "there is no domain "+string(s.domain),
			"LIST DOMAINS shows the domains, and CREATE DATABASE adds one")
	}
	if known == nil || known.Name != d.Name || known.Created != d.Created || known.Model != d.Model {
		graph, err := s.graphOf(d)
		if err != nil {
			return revision{}, err
		}
		s.latest.graph = graph
	}
	s.latest.domain = d
	return s.latest, nil
}

func (v *Service) graphOf(d *registry.Domain) (*model.Graph, error) {
	entry, _ := v.graphLocks.LoadOrStore(d.Name, new(sync.Mutex))
	lock := entry.(*sync.Mutex)
	lock.Lock()
	defer lock.Unlock()
	return v.config.Graph(d)
}

func (s *session) errNoDomain() error {
	if !s.options.Postgres {
		return query.NewError(fault.DomainUnselected, "no domain is selected", fault.Lookup(fault.DomainUnselected).Hint)
	}
	return query.NewError(fault.DomainUnselected, "the database postgres cannot hold tables or views",
		`run CREATE DATABASE shop, and connect to it with \c shop`)
}

// notice sends a message that is no error. code may be empty.
func (s *session) notice(code fault.Code, message string) {
	level := s.settings.value("client_min_messages")
	isWarning := code != "" && code != fault.PointTaken
	if s.options.Notice != nil && level != "error" && (level != "warning" || isWarning) {
		s.options.Notice(fault.Diagnostic{Stage: fault.StageApply, Code: code, Message: message})
	}
}
