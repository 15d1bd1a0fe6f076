// SPDX-License-Identifier: Apache-2.0

package schedule

import (
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/registry"
)

// The times of the rule that keeps a domain to one writer (ADR 0013).
const (
	// Round is the time between two reads that renew the lease, and between two probes.
	Round = 100 * time.Millisecond
	// Lease counts from the start of a good read.
	Lease = 1500 * time.Millisecond
	// Fence is how long a node waits after it applied the entry that gave it a domain by force. What it has over Lease covers one write.
	Fence = 1750 * time.Millisecond
	// Silence is how long a node may leave probes unanswered.
	Silence = time.Second
	// StartGrace takes the place of Silence for a node that was never heard, from the first lease of this process (G-050).
	StartGrace = 10 * time.Second
	// Patience is how long a domain waits for a lost node that has the only complete copy of its state, before the others are asked.
	Patience = 30 * time.Second
	// missesToLose keeps a witness that stood still from holding that time against others (G-046).
	missesToLose = 8
)

// Standing is what one node knows of another.
type Standing uint8

// The standings.
const (
	Unknown Standing = iota // it neither gets work nor loses any
	Up                      // answered within Silence
	Lost                    // left the probes of a witness with a lease unanswered for Silence
	Gone                    // lost for Patience, or no member
)

// Witness is the lease of one node and what its probes found. All times are readings of that node's clock.
type Witness struct {
	self ident.Node
	// until ends the lease; first is when it got one, since when it last began to count silence.
	until, first, since vtime.Boot
	leased              bool // at any time
	term                uint64
	peers               map[ident.Node]probed
}

type probed struct {
	heard    vtime.Boot
	answered bool // at any time
	misses   int
}

// NewWitness has no lease and has heard nobody.
func NewWitness(self ident.Node) *Witness {
	return &Witness{self: self, peers: map[ident.Node]probed{}}
}

// Read takes a linearizable read that succeeded. The ownership that it shows may be acted on before the result.
func (w *Witness) Read(started, now vtime.Boot) (until vtime.Boot) {
	until = started.Add(Lease)
	if !w.Good(now) {
		w.since = now
	}
	if !w.leased {
		w.leased, w.first, w.until = true, now, until
	}
	if w.until.Before(until) {
		w.until = until
	}
	return until
}

// Good says that the node has a lease. Only then does it answer probes, so that one which cannot work is replaced.
func (w *Witness) Good(now vtime.Boot) bool { return w.leased && now.Before(w.until) }

// Term takes the present term of the log. Silence counts anew in each, because an election holds up the leases of all.
func (w *Witness) Term(term uint64, now vtime.Boot) {
	if term != w.term {
		w.term, w.since = term, now
	}
}

// Probed takes the probe of a round.
func (w *Witness) Probed(n ident.Node) {
	p := w.peers[n]
	p.misses++
	w.peers[n] = p
}

// Heard takes an answer.
func (w *Witness) Heard(n ident.Node, now vtime.Boot) {
	w.peers[n] = probed{heard: now, answered: true}
}

// Age is the time since the last answer; 0 without one.
func (w *Witness) Age(n ident.Node, now vtime.Boot) time.Duration {
	if p := w.peers[n]; p.answered {
		return now.Sub(p.heard)
	}
	return 0
}

// Standing judges a member. A witness without a lease finds nobody lost.
func (w *Witness) Standing(n ident.Node, now vtime.Boot) Standing {
	p := w.peers[n]
	switch {
	case n == w.self, p.answered && now.Sub(p.heard) < Silence:
		return Up
	case !w.Good(now), now.Sub(w.since) < Silence, p.misses < missesToLose, !p.answered && now.Sub(w.first) < StartGrace:
		return Unknown
	case now.Sub(w.since) < Patience, p.answered && now.Sub(p.heard) < Patience:
		return Lost
	}
	return Gone
}

// Opens is when an owner may first write, or pass the domain on. applied is when its process first saw the tenure.
func Opens(o registry.Ownership, applied vtime.Boot) vtime.Boot {
	if o.Forced {
		return applied.Add(Fence)
	}
	return applied
}
