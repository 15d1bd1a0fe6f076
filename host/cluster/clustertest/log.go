// SPDX-License-Identifier: Apache-2.0

package clustertest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
)

// Log is one process's replica of the log. Its methods and errors are those of dragon.Log. A process
// that is cut off keeps believing in the last leader that it knew.
type Log struct {
	p *Process
	c *Cluster

	// Only follow writes applied and known.
	applied atomic.Pointer[registry.State]
	known   atomic.Pointer[leadership]

	watchMu  sync.Mutex // held while watchers run
	watchers map[*func(*registry.State)]bool
}

// leadership is what a process believes about the leader.
type leadership struct {
	leader ident.Node
	term   uint64
	ended  chan struct{}
}

func newLog(p *Process, applied *registry.State) *Log {
	l := &Log{p: p, c: p.c, watchers: map[*func(*registry.State)]bool{}}
	l.applied.Store(applied)
	l.known.Store(&leadership{ended: make(chan struct{})})
	return l
}

func (l *Log) connectedLocked() bool {
	return l.p.Alive() && l.c.reachesLocked(l.p.ID, l.c.leader) && l.c.hasQuorumLocked(l.c.leader)
}

// follow learns of new leaders and applies committed states, until the process dies.
func (l *Log) follow() {
	c, ctx := l.c, l.p.ctx
	var next *registry.State
	behind := func() bool {
		if !l.connectedLocked() {
			return false
		}
		if old := l.known.Load(); old.term != c.term {
			l.known.Store(&leadership{c.leader, c.term, make(chan struct{})})
			close(old.ended)
		}
		next = c.committed
		return next != l.State()
	}
	for c.mu.Await(ctx, behind) == nil && l.p.Pause(ctx, NetworkDelay) == nil {
		l.watchMu.Lock()
		l.applied.Store(next)
		for f := range l.watchers {
			(*f)(next)
		}
		l.watchMu.Unlock()
		c.mu.Update(func() {}) // wakes awaitApplied
	}
}

// State returns the newest state that this process has applied.
func (l *Log) State() *registry.State { return l.applied.Load() }

// Leadership returns the known leader and its term, and a channel that is closed when they change.
func (l *Log) Leadership() (ident.Node, uint64, <-chan struct{}) {
	known := l.known.Load()
	return known.leader, known.term, known.ended
}

// Leader reports whether a leader is known.
func (l *Log) Leader() bool { return l.LeaderID() != 0 }

// LeaderID returns the known leader, or 0.
func (l *Log) LeaderID() ident.Node { return l.known.Load().leader }

// Term returns the term of the known leader, or 0.
func (l *Log) Term() uint64 { return l.known.Load().term }

// Watch calls f with the current state and with newer ones.
func (l *Log) Watch(f func(*registry.State)) (stop func()) {
	l.watchMu.Lock()
	defer l.watchMu.Unlock()
	l.watchers[&f] = true
	f(l.State())
	return func() {
		l.watchMu.Lock()
		defer l.watchMu.Unlock()
		delete(l.watchers, &f)
	}
}

// Resign fails. It is needed only for clock skew and graceful shutdown, which are not simulated.
func (l *Log) Resign(context.Context, ident.Node) error { return errors.ErrUnsupported }

// Close does nothing, because the log ends with its process.
func (l *Log) Close() error { return nil }

// WaitLeader waits until everything committed is applied.
func (l *Log) WaitLeader(ctx context.Context) error {
	_, err := l.Read(ctx)
	return err
}

// Read returns the committed state. It delays its response, so the result can be outdated when the
// caller sees it.
func (l *Log) Read(ctx context.Context) (*registry.State, error) {
	var read *registry.State
	err := l.c.mu.Await(ctx, func() bool {
		read = l.c.committed
		return l.connectedLocked()
	})
	if err == nil {
		err = l.awaitApplied(ctx, read.Revision)
	}
	if err == nil {
		err = l.p.Pause(ctx, NetworkDelay)
	}
	if err != nil {
		return nil, logError(fault.ControlUnavailable, err)
	}
	return read, nil
}

func (l *Log) awaitApplied(ctx context.Context, r ident.Revision) error {
	return l.c.mu.Await(ctx, func() bool { return l.State().Revision >= r })
}

// Propose commits an entry under any leader, and returns its result once this process has applied it.
func (l *Log) Propose(ctx context.Context, entry []byte) (registry.Result, error) {
	if err := l.c.mu.Await(ctx, l.connectedLocked); err != nil {
		return registry.Result{}, logError(fault.ControlUnavailable, err)
	}
	return l.replicate(ctx, &proposal{entry: entry})
}

// ProposeIn is Propose for the leader of a term. The entry is lost unless it commits in that term or
// at the start of the next.
func (l *Log) ProposeIn(ctx context.Context, term uint64, entry []byte) (registry.Result, error) {
	c, p := l.c, &proposal{entry: entry}
	if err := c.mu.Await(ctx, l.connectedLocked); err != nil {
		return registry.Result{}, logError(fault.ControlUnavailable, err)
	}
	leads := Locked(&c.mu, func() bool {
		leads := c.leader == l.p.ID && c.term == term
		if leads {
			c.appended = append(c.appended, p)
		}
		return leads
	})
	if !leads {
		return registry.Result{}, logError(fault.ControlUnavailable, errNotLeader)
	}
	return l.replicate(ctx, p)
}

var errNotLeader = errors.New("not the leader in that term")

// replicate commits a proposal after a delay, whatever happens to ctx or the proposer, unless the end
// of its term decides it first.
func (l *Log) replicate(ctx context.Context, p *proposal) (registry.Result, error) {
	c := l.c
	c.Work.Go(func() {
		_ = osclock.Wait(c.t.Context(), c.Delay(l.p.ID, CommitDelay))
		if c.mu.Await(c.t.Context(), func() bool { return c.hasQuorumLocked(c.leader) }) != nil {
			return
		}
		c.mu.Update(func() {
			if !p.decided {
				c.commitLocked(p)
			}
		})
	})
	err := c.mu.Await(ctx, func() bool { return p.decided })
	if err == nil && p.revision == 0 {
		err = errNotLeader
	}
	if err == nil {
		err = l.awaitApplied(ctx, p.revision)
	}
	if err != nil {
		return registry.Result{}, logError(fault.ControlUncertain, err)
	}
	return p.result, nil
}

func logError(code fault.Code, cause error) error {
	return fault.New(code, "clustertest.Log", ident.Ref{}, "", cause)
}
