// SPDX-License-Identifier: Apache-2.0

package invoker

import (
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/operator/stateful"
)

// maxLag is how far, in domain time, a guest that reads the clock can be behind it without a warning.
const maxLag = time.Second

// Pacing is how the input of an invoker relates to the domain clock.
type Pacing uint8

const (
	// Unpaced input has no pacer upstream. A timeout counts from the moment of its request.
	Unpaced Pacing = iota
	// Paced input comes straight from pacers, so a row is due at its event time. Rows and timeouts reach a
	// guest in the order in which they were due, however far the invoker is behind the clock.
	Paced
	// PartlyPaced input has a pacer upstream, but it is unknown when a row was due. It is treated as Unpaced.
	PartlyPaced
)

// PacingOf returns the Pacing of an invoker in a graph.
func PacingOf(g *model.Graph, ref ident.Ref) Pacing {
	if len(g.OfKind(ident.KindPacer)) == 0 {
		return Unpaced
	}
	feed := g.Feeds().At(ref)
	for above := range feed.Above {
		switch {
		case above.Kind != ident.KindPacer:
		case len(feed.Producers) == 1 && feed.Producers[0].Kind == ident.KindPacer:
			return Paced
		default: // the rows of several pacers are not merged by time
			return PartlyPaced
		}
	}
	return Unpaced
}

// arrivalTime returns the domain time at which a row or timeout counts as having reached its guest, given
// its event time or deadline.
func (m *machine) arrivalTime(s *stateful.Step, due int64) int64 {
	if m.config.Pacing == Paced {
		return max(due, m.config.ClockStart)
	}
	return s.Now.NS()
}

// dueUntil returns the latest deadline that has been reached, and before which no row is still to come.
func (m *machine) dueUntil(c stateful.RunnerConditions) int64 {
	if m.config.Pacing != Paced {
		return c.Now.NS()
	}
	released := c.Upstream.Progress(c.Now.NS(), origin.Idleness{Released: true})
	if !released.Known {
		return origin.NoTime
	}
	return min(released.Time, c.Now.NS())
}

// warnOfLag logs once that the results of a guest with timeouts depend on the speed of a replay, if they do.
// It is called for an operation that was due at the time at.
func (m *machine) warnOfLag(readTime bool, at, now int64) {
	var reason string
	switch {
	case m.config.Pacing == PartlyPaced:
		reason = "its rows do not come straight from one table; call it on the table, or use a low rate"
	case m.config.Pacing == Paced && readTime && after(at, int64(maxLag)) < now:
		reason = "it reads the clock, which is ahead of its rows; use their event time instead, or a lower rate"
	}
	if reason != "" && m.warned.CompareAndSwap(false, true) {
		m.config.Log.Warn("the timeouts of "+m.name()+" depend on the rate of the clock and on the load, because "+reason,
			"domain", m.config.Plan.Ref.Domain)
	}
}
