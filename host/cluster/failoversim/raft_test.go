// SPDX-License-Identifier: Apache-2.0

package failoversim

import (
	"context"
	"errors"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

var errNotLeader = errors.New("not the leader in that term")

func encode(b registry.Body) []byte {
	return stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: b})
}

func (c *cluster) commit(entry []byte) (res registry.Result) {
	c.update(func() { res = c.commitLocked(entry) })
	return res
}

func (c *cluster) commitLocked(entry []byte) registry.Result {
	next, res, err := stored.Apply(c.committed, c.committed.Revision+1, entry)
	if err != nil {
		c.checker.failf("invalid log entry: %v", err)
		return res
	}
	c.checker.committed(c.committed, next)
	c.committed = next
	return res
}

func (c *cluster) hasQuorumLocked(n ident.Node) bool {
	votes := 0
	for _, other := range c.voters {
		if c.reachesLocked(n, other) {
			votes++
		}
	}
	return votes > len(c.voters)/2
}

// elect lets one random node try to replace a leader that has lost its quorum.
func (c *cluster) elect() {
	c.update(func() {
		if n := c.voters[c.jitter.IntN(len(c.voters))]; !c.hasQuorumLocked(c.leader) && c.hasQuorumLocked(n) {
			c.leader, c.term = n, c.term+1
			c.checker.logf("%v is the leader", n)
		}
	})
}

// raftLog is one process's replica of the log. It implements lease.Log and owners.Log.
type raftLog struct {
	p *process
	c *cluster

	// The remaining fields are guarded by c.mu.
	applied *registry.State
	leader  ident.Node
	term    uint64
	watcher func(*registry.State)
}

func (l *raftLog) connectedLocked() bool {
	return l.p.alive() && l.c.reachesLocked(l.p.id, l.c.leader) && l.c.hasQuorumLocked(l.c.leader)
}

// follow applies committed states until the process dies.
func (l *raftLog) follow() {
	var next *registry.State
	behind := func() bool {
		if !l.connectedLocked() {
			return false
		}
		next, l.leader, l.term = l.c.committed, l.c.leader, l.c.term
		return next != l.applied
	}
	for l.c.await(l.p.ctx, behind) == nil && l.p.pause(l.p.ctx, networkDelay) == nil {
		l.c.update(func() {
			l.applied = next
			if l.watcher != nil {
				l.watcher(next)
			}
		})
	}
}

func (l *raftLog) State() *registry.State {
	return locked(l.c, func() *registry.State { return l.applied })
}

func (l *raftLog) Term() uint64 { return locked(l.c, func() uint64 { return l.term }) }

func (l *raftLog) Leadership() (ident.Node, uint64, <-chan struct{}) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	return l.leader, l.term, l.c.changed
}

// Watch supports one watcher.
func (l *raftLog) Watch(f func(*registry.State)) (stop func()) {
	l.c.update(func() { l.watcher = f; f(l.applied) })
	return func() { l.c.update(func() { l.watcher = nil }) }
}

// Resign is needed only for clock skew and graceful shutdown, which are not simulated.
func (l *raftLog) Resign(context.Context, ident.Node) error { return errors.ErrUnsupported }

// Read delays its response, so the result can be outdated when the caller sees it.
func (l *raftLog) Read(ctx context.Context) (read *registry.State, err error) {
	if err := l.c.await(ctx, func() bool { read = l.c.committed; return l.connectedLocked() }); err != nil {
		return nil, err
	}
	if err := l.awaitApplied(ctx, read.Revision); err != nil {
		return nil, err
	}
	return read, l.p.pause(ctx, networkDelay)
}

func (l *raftLog) awaitApplied(ctx context.Context, r ident.Revision) error {
	return l.c.await(ctx, func() bool { return l.applied.Revision >= r })
}

func (l *raftLog) Propose(ctx context.Context, entry []byte) (registry.Result, error) {
	return l.propose(ctx, entry, func() bool { return true })
}

func (l *raftLog) ProposeIn(ctx context.Context, term uint64, entry []byte) (registry.Result, error) {
	return l.propose(ctx, entry, func() bool { return l.c.leader == l.p.id && l.c.term == term })
}

// propose sends an entry to the leader. From then on it commits if validLocked allows it, whatever
// happens to ctx or the proposer.
func (l *raftLog) propose(ctx context.Context, entry []byte, validLocked func() bool) (registry.Result, error) {
	c := l.c
	if err := c.await(ctx, l.connectedLocked); err != nil {
		return registry.Result{}, err
	}
	var res registry.Result
	var revision ident.Revision
	var decided bool
	c.work.Go(func() {
		time.Sleep(c.delay(l.p.id, commitDelay))
		if c.await(c.t.Context(), func() bool { return c.hasQuorumLocked(c.leader) }) != nil {
			return
		}
		c.update(func() {
			decided = true
			if validLocked() {
				res = c.commitLocked(entry)
				revision = c.committed.Revision
			}
		})
	})
	if err := c.await(ctx, func() bool { return decided }); err != nil {
		return registry.Result{}, err
	}
	if revision == 0 {
		return res, errNotLeader
	}
	return res, l.awaitApplied(ctx, revision)
}
