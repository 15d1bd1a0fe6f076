// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Calls of some milliseconds run about one a core: more at a time would finish no sooner. A call that is not back after overdue may loop, and
// nobody waits for it any longer; it goes on beside the others, on a thread of its own (ADR 0006).
const (
	overdue = 20 * time.Millisecond
	// lookEvery is how often a line that stands looks for calls that became overdue.
	lookEvery = overdue / 4
	// mostCalls bounds the long calls of a processor, overdue or not, so that it cannot take every spare thread of the node.
	mostCalls = 64
)

// After a restart or failover, all branches are restored at once. A thread for each would starve
// lease renewal, and losing the lease restarts every restore. Restores therefore have tighter bounds.
const (
	restoreOverdue = 500 * time.Millisecond
	mostRestores   = 16
)

// standing says in which line a branch waits.
type standing uint8

const (
	regular standing = iota
	// runaway is a branch whose last work used up its fuel or time. Its input comes again and will most likely do the same, so all of these
	// together get half of the cores.
	runaway
	// restoring is a regular branch between reading its checkpoint and having an instance.
	restoring
	standings
)

// standingAfter judges a piece of work by its failure, which may be nil.
func standingAfter(f *protocol.Failure) standing {
	if f != nil {
		if code := fault.CodeOf(f.Cause); code == fault.WasmFuel || code == fault.WasmTime {
			return runaway
		}
	}
	return regular
}

// line bounds the long calls of the branches of one standing, and keeps those that wait for their turn or for the module.
type line struct {
	gate         lanes.Gate
	recent, most int // bounds: of the calls that are not overdue, and of all
	overdue      time.Duration

	queued  atomic.Int64 // len(waiting)
	mu      sync.Mutex
	waiting []*state
}

func (p *Processor) openLines(cores int) {
	p.lines[regular].recent, p.lines[regular].most = max(2, cores), max(mostCalls, 2*cores)
	p.lines[runaway].recent, p.lines[runaway].most = max(1, cores/2), max(1, cores/2)
	p.lines[restoring].recent, p.lines[restoring].most = cores, max(mostRestores, 2*cores)
	p.lines[regular].overdue, p.lines[restoring].overdue = overdue, restoreOverdue
}

// gate counts the long calls of the branch.
func (s *state) gate() *lanes.Gate { return &s.p.lines[s.turn.standing].gate }

// ready says whether a branch of a standing may begin guest work.
func (p *Processor) ready(of standing) bool {
	n := &p.lines[of]
	away := n.gate.Away()
	return p.module.Load() != nil && (away < n.recent || away < n.most && n.gate.Recent(n.overdue) < n.recent)
}

// enqueue makes a branch wait until ready: register first, then look again.
func (p *Processor) enqueue(l *lanes.Lane, s *state) {
	n := &p.lines[s.turn.standing]
	n.mu.Lock()
	if !s.turn.waiting[s.turn.standing] {
		s.turn.waiting[s.turn.standing] = true
		n.waiting = append(n.waiting, s)
		n.queued.Add(1)
	}
	n.mu.Unlock()
	p.look(l)
}

// look moves the lines, and comes back while branches wait: no event tells that a call has become overdue.
func (p *Processor) look(l *lanes.Lane) {
	p.passOn()
	if p.lines[regular].queued.Load()+p.lines[restoring].queued.Load() > 0 && p.module.Load() != nil {
		l.Arm(&p.kit(l).look, lookEvery, lanes.Func(p.look))
	}
}

// passOn lets the branch of each line go on that waits longest, if there may be one more. Each one that goes on calls it again.
func (p *Processor) passOn() {
	for of := range standings {
		n := &p.lines[of]
		if n.queued.Load() == 0 || !p.ready(of) {
			continue
		}
		n.mu.Lock()
		var s *state
		if len(n.waiting) > 0 {
			s, n.waiting[0] = n.waiting[0], nil
			s.turn.waiting[of] = false
			n.waiting = n.waiting[1:]
			n.queued.Add(-1)
		}
		n.mu.Unlock()
		if s != nil {
			s.lane.Post(s)
		}
	}
}
