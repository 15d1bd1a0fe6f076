// SPDX-License-Identifier: Apache-2.0

package supervise

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

const (
	// DefaultProcesses is the default of Options.Processes.
	DefaultProcesses = 32
	// idleTimeout is how long a process is kept without a session.
	idleTimeout = time.Minute
)

// pool assigns the sessions of a host to processes. It is safe for concurrent use.
//
// Each domain gets its own process of a kind, so that a crash or a kill affects no other domain. When a
// kind has Options.Processes of those, further domains share one more. A process is in one of three states:
//
//   - current: it takes the new sessions of its domains.
//   - outdated: it was running an older build when a session was opened. It keeps its own sessions, and
//     another process takes the new ones.
//   - retired: it is stopping, because it has had no session for idleTimeout, or is outdated and has none.
//
// For example, after a new build is installed, STOP and START of a domain retire its process and start
// the new build, while the other domains keep the old one.
type pool struct {
	options   *Options
	directory *directory

	mu       sync.Mutex
	members  []*member
	restarts map[string]int // by kind, of the processes that are no longer members
	closed   bool
}

// member is a process of a pool. Its other fields are guarded by pool.mu.
type member struct {
	*process
	domains map[ident.Domain]bool // that it takes sessions of; empty unless it is current
	holds   int                   // callers that are about to attach a session
}

// acquire returns the process for a new session, or nil if the pool is closed. The process is not retired
// until the caller calls release, which it does after attaching the session.
func (pl *pool) acquire(c Installed, domain ident.Domain) (_ *process, release func()) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if pl.closed {
		return nil, nil
	}
	if c.shared() {
		domain = ""
	} else {
		pl.markOutdatedLocked(c, domain)
	}
	m := pl.findLocked(c.Descriptor.Kind, domain)
	if m == nil {
		m = pl.assignLocked(c, domain)
	}
	m.holds++
	return m.process, func() {
		pl.mu.Lock()
		defer pl.mu.Unlock()
		m.holds--
		m.armIdle()
	}
}

// findLocked returns the current process of a domain, or nil. The empty domain has the shared process.
func (pl *pool) findLocked(kind string, domain ident.Domain) *member {
	for _, m := range pl.members {
		if m.kind == kind && m.domains[domain] {
			return m
		}
	}
	return nil
}

// markOutdatedLocked keeps new sessions from the processes that a domain could use, if those run another
// build than c.
func (pl *pool) markOutdatedLocked(c Installed, domain ident.Domain) {
	for _, user := range []ident.Domain{domain, ""} {
		if m := pl.findLocked(c.Descriptor.Kind, user); m != nil && m.runsOtherThan(c) {
			clear(m.domains)
			m.setIdleTimeout(0)
		}
	}
}

// assignLocked finds or creates a process for a domain that has none.
func (pl *pool) assignLocked(c Installed, domain ident.Domain) *member {
	kind, owner := c.Descriptor.Kind, domain
	dedicated := 0
	for _, m := range pl.members {
		if m.kind == kind && m.domain != "" && len(m.domains) > 0 {
			dedicated++
		}
	}
	if dedicated >= pl.options.Processes {
		owner = ""
	}
	m := pl.findLocked(kind, owner)
	if m == nil {
		m = &member{process: newProcess(kind, owner, pl.directory, pl.options), domains: map[ident.Domain]bool{owner: true}}
		pl.members = append(pl.members, m)
		go func() {
			defer close(m.done)
			m.run(func() bool { return !c.shared() && pl.retire(m) })
			pl.remove(m)
		}()
	}
	m.domains[domain] = true
	return m
}

// retire takes a process out of use, and reports whether it did. It does not if somebody needs the process.
func (pl *pool) retire(m *member) bool {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if m.holds > 0 || m.wanted() {
		return false
	}
	clear(m.domains)
	return true
}

// remove forgets a process that has stopped. A closed pool keeps its processes for their status.
func (pl *pool) remove(m *member) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	if !pl.closed {
		pl.restarts[m.kind] += m.status().Restarts
		pl.members = slices.DeleteFunc(pl.members, func(other *member) bool { return other == m })
	}
}

// status returns the status of each process, and the restarts of all earlier ones by kind.
func (pl *pool) status() (all []Status, earlier map[string]int) {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	for _, m := range pl.members {
		all = append(all, m.status())
	}
	return all, maps.Clone(pl.restarts)
}

// close refuses further sessions and returns the processes, which the caller stops.
func (pl *pool) close() []*member {
	pl.mu.Lock()
	defer pl.mu.Unlock()
	pl.closed = true
	return slices.Clone(pl.members)
}
