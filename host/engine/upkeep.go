// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// upkeepInterval is how often waiting rows are reported as alive and expired branches are evicted.
const upkeepInterval = 100 * time.Millisecond

func (x *execution) upkeep() {
	if x.lease.Lapsed() {
		x.leaseExpired()
		return
	}
	if err := x.alloc.Err(); err != nil {
		x.fail(err, "the domain is stopped because it exceeds the memory budget")
		return
	}
	now, t := osclock.Mono(), x.current()
	x.schedule.follow(t) // first, so that a change does not cause a sample of all components
	sampledAll := x.sampleTraffic(now)
	components, relays := x.schedule.next(t, sampledAll)
	x.tickHub(relays, now)
	x.epochs.Tick()
	x.epochs.checkOverflow(relays, now)
	for _, r := range relays.All() {
		r.Touch(now.NS())
		r.Scan()
	}
	outlets, _ := x.linkEnds()
	for _, out := range outlets {
		out.Tick(now)
	}
	for _, c := range components {
		c.op.Touch(now.NS())
		c.followPressure(x.alloc.Tight())
		if n := c.node(); n != nil {
			n.Scan()
		}
	}
}

// In a graph of at least minScheduledComponents, the upkeep visits the idle parts of views only once in
// upkeepsPerIdleVisit rounds. It notices within upkeepsPerSample rounds that they have work again. Rows never
// wait for that; it only delays the detection of stalls.
const (
	minScheduledComponents = 64
	upkeepsPerIdleVisit    = 600
)

// upkeepSchedule chooses what each round of the upkeep visits. Only that goroutine uses it.
type upkeepSchedule struct {
	topology *topology
	rounds   int
	// components and relays have those that were not idle at the last check.
	components []*component
	relays     buffers
}

// next returns the parts of the current topology to visit in a round. sampledAll means that other
// components may be idle now.
func (s *upkeepSchedule) next(t *topology, sampledAll bool) ([]*component, buffers) {
	s.rounds++
	if len(t.components) < minScheduledComponents {
		*s = upkeepSchedule{}
		return t.components, t.relays
	}
	s.follow(t)
	if sampledAll || s.topology != t {
		s.findActive(t)
	}
	if s.rounds%upkeepsPerIdleVisit == 0 {
		return t.components, t.relays
	}
	return s.components, s.relays
}

func (s *upkeepSchedule) findActive(t *topology) {
	s.topology = t
	s.components = nil
	for _, c := range t.components {
		idle := c.idle()
		c.unscheduled.Store(idle)
		if !idle {
			s.components = append(s.components, c)
		}
	}
	s.relays = buffers{}
	for p, r := range t.relays.All() {
		if !r.Idle() {
			s.relays.Set(p, r)
		}
	}
}

// follow switches to a later topology if that is possible without checking the idle components again. The
// changed components count as active. A new relay counts as idle, and the next sample of all components
// notices its rows.
func (s *upkeepSchedule) follow(t *topology) {
	if s.topology == nil || s.topology == t || !t.unmoved {
		return
	}
	_, changed := model.Difference(s.topology.components, t.components)
	s.topology = t
	s.components = slices.DeleteFunc(s.components, func(c *component) bool { return t.find(c.task) != c })
	for _, c := range changed {
		c.unscheduled.Store(false)
		s.components = append(s.components, c)
	}
	for p, old := range s.relays.All() {
		if b := t.relays.At(p); b == nil {
			s.relays.Delete(p)
		} else if b != old {
			s.relays.Set(p, b)
		}
	}
}

// idle reports whether a component is part of a view, has had no rows for two samples, and waits for nothing
// but input.
func (c *component) idle() bool {
	if c.role != processor || c.idleSamples.Load() < 2 || !ast.IsGenerated(c.plan.Definition) {
		return false
	}
	if s := c.stateful(); s != nil {
		return s.Idle()
	}
	return c.op.Activity() == 0
}

// omits reports whether the upkeep currently omits a component of the topology.
func (t *topology) omits(c *component) bool {
	return len(t.components) >= minScheduledComponents && c.unscheduled.Load()
}
