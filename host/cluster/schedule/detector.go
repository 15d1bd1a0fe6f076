// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

const (
	// startGrace is how long after its first lease a process waits for nodes that it has never heard,
	// so that a node that starts late keeps its shards.
	startGrace = 10 * time.Second
	// goneAfter is how long a shard waits for a lost node that has the only complete copy of its state.
	goneAfter = 30 * time.Second
)

// Status is a failure detector's verdict on a node.
type Status uint8

// The verdicts.
const (
	Unknown Status = iota // neither gains nor loses shards
	Up                    // answered within the failure timeout
	Lost                  // silent for the failure timeout, while the observer had a lease
	Gone                  // silent for goneAfter, or not a member
)

// FailureDetector tracks one node's lease and the answers to its probes; Timing describes the
// protocol. All times are readings of that node's boot clock. It is not safe for concurrent use.
type FailureDetector struct {
	self     ident.Node
	timing   Timing         // of the newest read
	revision ident.Revision // of the newest read

	everLeased  bool
	firstLease  vtime.Boot
	leasedSince vtime.Boot // start of the current uninterrupted lease
	leasedUntil vtime.Boot

	term      uint64
	termStart vtime.Boot
	peers     map[ident.Node]probeHistory
}

type probeHistory struct {
	everAnswered bool
	lastAnswer   vtime.Boot
	// probing is the sum of the probe intervals since lastAnswer. Unlike elapsed time, it does not
	// grow while this process is frozen.
	probing time.Duration
	// leasedProbing is the part of probing in which this node had a lease.
	leasedProbing time.Duration
}

// NewFailureDetector returns a detector that has no lease and has heard no node.
func NewFailureDetector(self ident.Node) *FailureDetector {
	return &FailureDetector{self: self, timing: TimingFor(registry.DefaultFailureTimeout), peers: map[ident.Node]probeHistory{}}
}

// Read records a linearizable read that returned s. It returns the end of the lease for the
// ownership epochs in s.
func (d *FailureDetector) Read(s *registry.State, started, now vtime.Boot) (until vtime.Boot) {
	timing := TimingOf(s)
	if s.Revision >= d.revision {
		d.timing, d.revision = timing, s.Revision
	}
	until = started.Add(timing.Lease)
	if !d.HasLease(now) {
		d.leasedSince = now
	}
	if !d.everLeased {
		d.everLeased, d.firstLease, d.leasedUntil = true, now, until
	}
	if d.leasedUntil.Before(until) {
		d.leasedUntil = until
	}
	return until
}

// HasLease reports whether the node has a lease. A node without one must not answer probes: it
// cannot write, so its shards should fail over.
func (d *FailureDetector) HasLease(now vtime.Boot) bool {
	return d.everLeased && now.Before(d.leasedUntil)
}

// Term records the current Raft term.
func (d *FailureDetector) Term(term uint64, now vtime.Boot) {
	if term != d.term {
		d.term, d.termStart = term, now
	}
}

// Probed records the probe of one probe interval.
func (d *FailureDetector) Probed(n ident.Node, now vtime.Boot) {
	p := d.peers[n]
	p.probing += d.timing.ProbeInterval
	if d.HasLease(now) {
		p.leasedProbing += d.timing.ProbeInterval
	}
	d.peers[n] = p
}

// Heard records an answer.
func (d *FailureDetector) Heard(n ident.Node, now vtime.Boot) {
	d.peers[n] = probeHistory{everAnswered: true, lastAnswer: now}
}

// Age returns the time since a node's last answer, or 0 if it never answered.
func (d *FailureDetector) Age(n ident.Node, now vtime.Boot) time.Duration {
	if p := d.peers[n]; p.everAnswered {
		return now.Sub(p.lastAnswer)
	}
	return 0
}

// Status returns the verdict on a member.
func (d *FailureDetector) Status(n ident.Node, now vtime.Boot) Status {
	p, timeout := d.peers[n], d.timing.Timeout
	switch {
	case n == d.self, p.everAnswered && now.Sub(p.lastAnswer) < timeout:
		return Up
	case !d.HasLease(now), now.Sub(d.leasedSince) < timeout:
		// Whatever cost this node its lease may have silenced healthy nodes too.
		return Unknown
	case now.Sub(d.termStart) < 4*d.timing.RenewInterval:
		// A node that could not reach the old leader gets time to renew with the new one. The
		// timeout itself runs on through the election, so losing the leader costs no extra time.
		return Unknown
	case p.probing < timeout*8/10, !p.everAnswered && now.Sub(d.firstLease) < startGrace:
		return Unknown
	case p.leasedProbing >= goneAfter:
		// An overloaded node may never keep its lease for goneAfter without a break.
		return Gone
	case now.Sub(d.leasedSince) < goneAfter, p.everAnswered && now.Sub(p.lastAnswer) < goneAfter:
		return Lost
	}
	return Gone
}
