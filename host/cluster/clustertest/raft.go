// SPDX-License-Identifier: Apache-2.0

package clustertest

import (
	"slices"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/registry/stored"
)

// A proposal is an entry on its way into the log.
type proposal struct {
	entry   []byte
	decided bool
	// revision is 0 unless the entry is committed.
	revision ident.Revision
	result   registry.Result
}

// Encode returns the log entry for a command.
func Encode(b registry.Body) []byte {
	return stored.EncodeCommand(&registry.Command{UTC: osclock.UTC(), Body: b})
}

// MustCommit commits a command at once, even without a quorum. The test fails if it is not applied.
func (c *Cluster) MustCommit(b registry.Body) {
	p := &proposal{entry: Encode(b)}
	c.mu.Update(func() { c.commitLocked(p) })
	if p.result.Verdict != registry.Applied {
		c.t.Fatalf("%T: %+v", b, p.result)
	}
}

// Commit commits a command at once if the leader has a quorum. The registry may reject it.
func (c *Cluster) Commit(b registry.Body) {
	c.mu.Update(func() {
		if c.hasQuorumLocked(c.leader) {
			c.commitLocked(&proposal{entry: Encode(b)})
		}
	})
}

func (c *Cluster) commitLocked(p *proposal) {
	p.decided = true
	c.appended = slices.DeleteFunc(c.appended, func(other *proposal) bool { return other == p })
	next, result, err := stored.Apply(c.committed, c.committed.Revision+1, p.entry)
	if err != nil {
		c.config.Trace.Failf("invalid log entry: %v", err)
		return
	}
	if c.config.Committed != nil {
		c.config.Committed(c.committed, next)
	}
	c.committed, p.revision, p.result = next, next.Revision, result
}

func (c *Cluster) hasQuorumLocked(n ident.Node) bool {
	votes := 0
	for _, other := range c.Voters {
		if c.reachesLocked(n, other) {
			votes++
		}
	}
	return votes > len(c.Voters)/2
}

// elect lets one random node try to replace a leader that has lost its quorum.
func (c *Cluster) elect() {
	elected := Locked(&c.mu, func() ident.Node {
		if c.hasQuorumLocked(c.leader) {
			return 0
		}
		return c.Voters[c.jitter.IntN(len(c.Voters))]
	})
	if elected != 0 {
		c.TransferLeadership(elected)
	}
}

// TransferLeadership begins a new term in which a voter leads, if that voter has a quorum.
func (c *Cluster) TransferLeadership(to ident.Node) {
	c.mu.Update(func() {
		if c.hasQuorumLocked(to) {
			c.beginTermLocked(to)
		}
	})
}

// beginTermLocked decides the proposals of the old term. As in Raft, the new leader has a prefix of
// them, and commits that before anything else.
func (c *Cluster) beginTermLocked(leader ident.Node) {
	appended := c.appended
	c.appended = nil
	kept := c.jitter.IntN(len(appended) + 1)
	for i, p := range appended {
		p.decided = true
		if i < kept {
			c.commitLocked(p)
		}
	}
	c.leader = leader
	c.term++
	c.config.Trace.Logf("%v leads in term %d", leader, c.term)
}
