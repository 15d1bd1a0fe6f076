// SPDX-License-Identifier: Apache-2.0

package ingestor

import (
	"sync/atomic"

	"github.com/nervix-go/nervix/host/flow/ack"
	"github.com/nervix-go/nervix/host/kernel/vtime"
)

// stall tracks whether unacknowledged rows keep an instance from reading. Emitters that stage rows then
// commit early.
type stall struct {
	stalled   atomic.Bool // at PARALLEL MAX
	throttled atomic.Bool // at a limit of the broker or the connector
	mayDefer  atomic.Bool
	watched   atomic.Bool // an emitter that stages rows has called Stalled

	// The window counts payloads, but a source of columnar payloads applies MAX to their rows. groups lists
	// the rows in flight beyond one for each payload, oldest first, and surplus is their sum. Lane only.
	groups  []groupSurplus
	surplus int64
}

type groupSurplus struct {
	lastArrival uint64
	rows        int64
}

// Stalled implements lineage.Staller.
func (i *instance) Stalled() bool {
	i.stall.watched.Store(true)
	return i.stall.stalled.Load() || i.stall.throttled.Load()
}

// MayDefer implements lineage.Deferrer.
func (i *instance) MayDefer() bool { return i.stall.mayDefer.Load() }

// observeThrottle infers a limit below PARALLEL MAX, which a broker does not announce: rows are in
// flight, more are waiting, and none has arrived for lagTolerance.
func (i *instance) observeThrottle(now vtime.Mono) {
	quiet := !i.lag.hasLog && i.window.Unresolved() > 0 && now.Sub(i.lag.rowsAt) > lagTolerance
	i.stall.throttled.Store(quiet && i.lagExceeds(int64(i.window.Volatile())))
}

// countSurplus records the rows of a group that has been decoded.
func (i *instance) countSurplus(g *group) {
	if g.surplus > 0 && g.again == 0 {
		s := &i.stall
		s.groups = append(s.groups, groupSurplus{ack.Arrival(g.tokens[len(g.tokens)-1]), int64(g.surplus)})
		s.surplus += int64(g.surplus)
	}
}

func (i *instance) observeStall() {
	s := &i.stall
	for ; len(s.groups) > 0 && s.groups[0].lastArrival < i.window.FirstArrival(); s.groups = s.groups[1:] {
		s.surplus -= s.groups[0].rows
		i.credit.acknowledged(int(s.groups[0].rows), i.lane.Now())
	}
	payloads := int64(i.window.Volatile())
	rowsFull := i.plan.Codec.Columnar && payloads+s.surplus+groupRows > max(i.rowCredit(), i.credit.maxRows)
	s.stalled.Store(payloads >= i.rowCredit() || rowsFull)
	backlog := i.burst.behind && !i.lookahead.waiting && (len(i.queue) > 0 || !i.tracking.ended)
	// Deferred acknowledgements lower the pace, so it decides only when deferring starts.
	window, flowing := i.credit.rows.target, s.mayDefer.Load()
	if i.plan.Codec.Columnar {
		window, flowing = i.credit.maxRows, true
	}
	admitting := !i.gate.closing() && !i.awaitsGuests()
	s.mayDefer.Store(backlog && admitting && i.credit.hasRoom(payloads+s.surplus, window, flowing))
}
