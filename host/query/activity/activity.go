// SPDX-License-Identifier: Apache-2.0

// Package activity tracks the sessions of a cluster and their statements, for pg_stat_activity,
// pg_cancel_backend and pg_terminate_backend.
//
// Each node has a Registry of its own sessions, and asks the others on demand. The text of a
// statement leaves its Session only after redaction.
package activity

import (
	"cmp"
	"net/netip"
	"strings"
	"sync"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/cluster/peer"
	"github.com/nervix-go/nervix/host/flow/memaccount"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/query"
)

// A process ID has the node in its upper bits, and stays positive as an int4.
const (
	serialBits = 20
	nodeMask   = 1<<(31-serialBits) - 1
)

// IssuedBy reports whether a process ID can belong to a node.
func IssuedBy(processID uint32, node ident.Node) bool {
	return processID>>serialBits == uint32(node)&nodeMask
}

// State has the values of pg_stat_activity.state.
type State string

// The states of a session.
const (
	Active              State = "active"
	Idle                State = "idle"
	InTransaction       State = "idle in transaction"
	InFailedTransaction State = "idle in transaction (aborted)"
)

// A Status describes a session at one moment. Its JSON passes between nodes.
type Status struct {
	ProcessID             uint32
	Node                  ident.Node
	User                  ident.Name
	Database, Application string
	// Client is zero if the address is unknown.
	Client netip.AddrPort
	State  State
	// Query is the redacted text of the running statement, or else of the last one.
	Query string
	// WaitsFor names the view that has delayed the running statement for some seconds, and the cause.
	WaitsFor string `json:",omitempty"`
	// WaitsForLock names the session for whose advisory lock the running statement waits.
	WaitsForLock string `json:",omitempty"`
	// MemoryBytes is what the session holds, and WaitsForMemory is set while it is queued for more.
	MemoryBytes    int64 `json:",omitempty"`
	WaitsForMemory bool  `json:",omitempty"`
	// Times are in nanoseconds since 1970, or 0 if they do not apply.
	SessionStartNS, TransactionStartNS, QueryStartNS, StateChangeNS int64
}

// A Client describes a new session.
type Client struct {
	User    ident.Name
	Address netip.AddrPort
	// Cancel interrupts the running statement, and Terminate ends the session. They must not block, and
	// may be called from any goroutine, also after the end. They are nil if that is not possible.
	Cancel, Terminate func(cause error)
	// Memory, if not nil, is an account of a connection that outlasts the entry. The entry then uses that
	// connection's session, and does not close it.
	Memory *memaccount.Account
}

// Config connects a Registry to its node.
type Config struct {
	Node ident.Node
	// Network is nil on a node without a link. Otherwise Peers returns the other nodes that are up.
	Network peer.Network
	Peers   func() []ident.Node
	// Memory has the accounts of the sessions. If it is nil, their memory is not limited.
	Memory *memaccount.Node
}

// A Registry has the sessions of one node. It is safe for concurrent use, and needs no cleanup.
type Registry struct {
	config      Config
	connections connections
	fences      fences

	mu       sync.Mutex
	sessions map[uint32]*Session // by process ID
	serial   uint32
}

// NewRegistry returns an empty registry, which serves the requests of other nodes.
func NewRegistry(config Config) *Registry {
	r := &Registry{config: config, sessions: map[uint32]*Session{}}
	if config.Network != nil {
		r.servePeers()
	}
	return r
}

// Register adds an idle session. The caller must close it.
func (r *Registry) Register(client Client) *Session {
	now := osclock.UTC().NS()
	s := &Session{registry: r, client: client, status: Status{
		Node: r.config.Node, User: client.User, Client: client.Address, State: Idle,
		SessionStartNS: now, StateChangeNS: now,
	}}
	r.mu.Lock()
	defer r.mu.Unlock()
	for s.processID == 0 || r.sessions[s.processID] != nil {
		r.serial = (r.serial + 1) % (1 << serialBits)
		s.processID = (uint32(r.config.Node)&nodeMask)<<serialBits | r.serial
	}
	r.sessions[s.processID] = s
	owner := memaccount.Client{User: client.User, ProcessID: s.processID, Cancel: client.Cancel}
	if client.Memory != nil {
		s.memory, s.leaveMemory = client.Memory.Session(), client.Memory.Describe(owner)
		return s
	}
	s.memory = r.config.Memory.OpenSession(owner)
	s.leaveMemory = s.memory.Close
	return s
}

// SetWaitingForLock sets Status.WaitsForLock of a session of this node, if that exists.
func (r *Registry) SetWaitingForLock(processID uint32, lock string) {
	r.update(processID, func(status *Status) { status.WaitsForLock = lock })
}

// SetWaiting sets Status.WaitsFor of a session of this node, if that exists.
func (r *Registry) SetWaiting(processID uint32, cause string) {
	r.update(processID, func(status *Status) { status.WaitsFor = cause })
}

func (r *Registry) update(processID uint32, change func(*Status)) {
	r.mu.Lock()
	s := r.sessions[processID]
	r.mu.Unlock()
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

// A Session is the entry of one client. It is safe for concurrent use.
type Session struct {
	registry  *Registry
	client    Client
	processID uint32
	memory    *memaccount.Account
	// leaveMemory closes memory, unless that belongs to a connection.
	leaveMemory func()

	mu     sync.Mutex
	status Status // without ProcessID and Query
	// text is a copy of up to MaxQueryBytes+1 bytes of the last statement. It is not redacted yet,
	// because few statements are ever listed.
	text []byte
}

// ProcessID identifies the session in its cluster.
func (s *Session) ProcessID() uint32 { return s.processID }

// Memory returns the account of the session, which may be nil.
func (s *Session) Memory() *memaccount.Account { return s.memory }

// Close removes the session and closes its account. It may be called again.
func (s *Session) Close() {
	s.leaveMemory()
	r := s.registry
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sessions[s.processID] == s {
		delete(r.sessions, s.processID)
	}
}

// SetDatabase records the selected database.
func (s *Session) SetDatabase(name string) {
	if s.client.Memory == nil {
		s.memory.SetDatabase(name)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Database = name
}

// SetApplication records application_name. Like PostgreSQL, it keeps only the first 63 bytes.
func (s *Session) SetApplication(name string) {
	const maxBytes = 63
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Application = strings.ToValidUTF8(name[:min(len(name), maxBytes)], "")
}

// SetActive records that a statement is being prepared or executed.
func (s *Session) SetActive(text string) {
	now := osclock.UTC().NS()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text = append(s.text[:0], text[:min(len(text), MaxQueryBytes+1)]...)
	s.status.State, s.status.QueryStartNS, s.status.StateChangeNS = Active, now, now
	s.status.TransactionStartNS = cmp.Or(s.status.TransactionStartNS, now)
}

// SetIdle records that the session waits for its client.
func (s *Session) SetIdle(transaction query.TransactionStatus) {
	now := osclock.UTC().NS()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.StateChangeNS = now
	switch transaction {
	case query.Idle:
		s.status.State, s.status.TransactionStartNS = Idle, 0
	case query.InTransaction:
		s.status.State = InTransaction
	case query.FailedTransaction:
		s.status.State = InFailedTransaction
	}
}

func (s *Session) currentStatus() Status {
	s.mu.Lock()
	status, text := s.status, string(s.text)
	s.mu.Unlock()
	status.ProcessID, status.Query = s.processID, redact(text)
	status.MemoryBytes, status.WaitsForMemory = s.memory.Held(), s.memory.Waiting()
	return status
}
