// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/clock/timekeeper"
	"github.com/nervix-go/nervix/host/flow/relay/owner"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/state"
)

const (
	upkeepsPerSample = 10 // rates and buffer depths are sampled once a second
	samplesPerStore  = 5  // and stored every five seconds while they change
)

// traffic is the recent history of an execution, for DESCRIBE. It samples counters that the data
// path maintains anyway.
type traffic struct {
	// mu guards the fields below and all edges. While it is held, the Counts of each operator in the
	// current topology correspond to the inputs and routes of its plan.
	mu        sync.Mutex
	upkeeps   int
	sampledAt vtime.Mono
	domainAt  vtime.Logical
	storesDue int // one for the latest rows, and one for the rates after traffic has ceased
	depths    map[port]*depthHistory
	// elapsed is the time of the last sample. quietSamples counts those since the last of all components.
	elapsed      sampleTime
	quietSamples int
	// inletBatches counts the batches that the targets of the inlets had admitted at the last sample.
	inletBatches uint64
}

// sampleTime is the physical and the domain time since the first sample of an execution.
type sampleTime struct{ wall, domain time.Duration }

// depthHistory records how full a relay has been.
type depthHistory struct {
	observe.Window[owner.Depths]
	relay *buffer
}

// edge is the history of one input or route, across executions and changes of its operator.
type edge struct {
	name   state.Edge // with storage names
	relay  ident.Name // the current name of the relay
	stored uint64     // rows of earlier executions
	rows   uint64     // rows of this execution when it was last counted
	offset uint64     // rows minus the operator's counter, which restarts when the operator is replaced
	// lastRowNS is the time of the last count that found new rows, in nanoseconds since 1970, or 0.
	lastRowNS int64
	// wall and domain are the rates per second of physical time and of domain time.
	wall, domain observe.Rate
	sampledAt    sampleTime
}

// count brings rows up to date with the operator's counter, and reports whether they have changed.
func (e *edge) count(counter uint64) bool {
	if e.rows == e.offset+counter {
		return false
	}
	e.rows, e.lastRowNS = e.offset+counter, osclock.UTC().NS()
	return true
}

// subtaskShift is the position of the subtask in the index of a stored edge.
const subtaskShift = 16

// storedTraffic returns the history of the edges of a shard, including those that it has gained from others.
// If operators are given, it may omit the edges of the others.
func (e *Engine) storedTraffic(shard ident.ShardID, operators ...*model.Node) map[state.Edge]state.Traffic {
	wanted := make(map[ident.Name]bool)
	for _, plan := range operators {
		wanted[plan.StorageName()] = true
	}
	stored := slices.DeleteFunc(e.config.Store.GetTraffic(shard), func(t state.Traffic) bool {
		return len(wanted) > 0 && !wanted[t.Edge.Node]
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	return newestTraffic(cmp.Or(e.mu.domains[shard.Domain], &domainState{}).traffic, stored)
}

// earlierTraffic returns the history with which the edges of the changed components of next begin, unless
// they continue an edge of the previous topology. The store has such history only for the first
// topology and after a move, so other changes do not read it.
func (x *execution) earlierTraffic(next *topology, changed []*component) map[state.Edge]state.Traffic {
	e := x.engine
	if !next.unmoved {
		return e.storedTraffic(x.shard, next.plansOf(changed)...)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return cmp.Or(e.mu.domains[x.shard.Domain], &domainState{}).traffic // it is replaced, never modified
}

// newestTraffic returns a copy of old with the entries of more that have a greater or equal total.
func newestTraffic(old map[state.Edge]state.Traffic, more []state.Traffic) map[state.Edge]state.Traffic {
	all := make(map[state.Edge]state.Traffic, len(old)+len(more))
	maps.Copy(all, old)
	for _, t := range more {
		if t.Total >= all[t.Edge].Total {
			all[t.Edge] = t
		}
	}
	return all
}

// totalsBeforeMoves reads the traffic of the domains whose layout changes with next. Replication then
// deletes that of the shards which this node no longer holds. prev may be nil.
func (e *Engine) totalsBeforeMoves(prev, next *registry.State) (totals map[ident.Domain][]state.Traffic) {
	if prev == nil {
		return nil
	}
	for name, d := range next.Domains {
		if old := prev.Domains[name]; old != nil && old.LayoutChanged != d.LayoutChanged {
			if totals == nil {
				totals = make(map[ident.Domain][]state.Traffic)
			}
			for shard := range old.Shards() {
				totals[name] = append(totals[name], e.config.Store.GetTraffic(ident.ShardID{Domain: name, Shard: shard})...)
			}
		}
	}
	return totals
}

// loadEdges returns the edges of an operator with their stored history. An operator that was dropped
// and created again starts at zero. It renumbers and reuses the kept ones.
func loadEdges(
	plan *model.Node, subtask ident.Subtask, created ident.Revision, stored map[state.Edge]state.Traffic, kept keptEdges,
) (received, sent []*edge) {
	indexOf := func(i int) uint32 { return uint32(subtask.Index)<<subtaskShift | uint32(i) }
	load := func(relay *model.Relay, out bool, index int) *edge {
		name := state.Edge{
			Kind: ident.Name(plan.Ref.Kind.String()), Node: plan.StorageName(), Created: uint64(created),
			Relay: relay.StorageName(), Out: out, Index: indexOf(index),
		}
		t := stored[name]
		return &edge{name: name, relay: relay.Ref.Name, stored: t.Total, wall: loadRate(t.Wall), domain: loadRate(t.Domain)}
	}
	for i, in := range plan.Inputs {
		received = append(received, load(in.Relay, false, i))
	}
	sent = append(slices.Grow(sent, len(plan.Routes)), kept.head...)
	for i := len(kept.head); i < len(plan.Routes)-len(kept.tail); i++ {
		sent = append(sent, load(plan.Routes[i].Relay, true, i))
	}
	for _, e := range kept.tail {
		e.name.Index = indexOf(len(sent))
		sent = append(sent, e)
	}
	return received, sent
}

// keptEdges has the edges of the first and last routes of a write log that a change leaves alone. Their
// counters continue, so they pass to the next component as they are.
type keptEdges struct{ head, tail []*edge }

// keptEdgesOf returns the edges that c takes from old, its predecessor. c may be nil.
func keptEdgesOf(old, c *component) keptEdges {
	if c == nil || !continuesWriteLog(old, c) {
		return keptEdges{}
	}
	head, tail := model.CommonRoutes(old.plan.Routes, c.plan.Routes)
	return keptEdges{old.sent[:head], old.sent[len(old.sent)-tail:]}
}

func loadRate(r state.Rates) observe.Rate {
	if !r.Measured {
		return observe.Rate{}
	}
	return observe.ResumeRate(r.Now, r.Over1m, r.Over15m)
}

func storedRate(r *observe.Rate) (s state.Rates) {
	s.Now, s.Over1m, s.Over15m, s.Measured = r.Rates()
	return s
}

// eachEdge calls visit with each edge and the operator's counter for it. traffic.mu must be held.
func (c *component) eachEdge(visit func(e *edge, counter uint64)) {
	c.eachEdgeExcept(keptEdges{}, visit)
}

// eachEdgeExcept is eachEdge without the kept edges.
func (c *component) eachEdgeExcept(kept keptEdges, visit func(e *edge, counter uint64)) {
	counts := c.op.Counts()
	for i, e := range c.received {
		visit(e, counts.Received[i].Rows)
	}
	for i := len(kept.head); i < len(c.sent)-len(kept.tail); i++ {
		visit(c.sent[i], counts.Sent[i].Rows)
	}
}

// publish reconfigures operators by calling updates, and makes next the current topology. An edge
// keeps its history as long as it connects the same operator and relay. The lanes must not be running.
func (x *execution) publish(
	next *topology, change topologyChange, stored map[state.Edge]state.Traffic, updates []func(),
) {
	h := &x.traffic
	h.mu.Lock()
	defer h.mu.Unlock()
	endpoints := func(name state.Edge) state.Edge {
		name.Index >>= subtaskShift
		return name
	}
	previous := make(map[state.Edge][]*edge)
	kept := make(map[*instance]keptEdges)
	for _, c := range change.replaced {
		kept[c.instance] = keptEdgesOf(c, next.find(c.task))
		if slices.ContainsFunc(kept[c.instance].tail, func(e *edge) bool { return e.stored+e.rows > 0 }) {
			h.storesDue = 2 // they get other indexes
		}
		c.eachEdgeExcept(kept[c.instance], func(e *edge, counter uint64) {
			e.count(counter)
			if e.stored+e.rows > 0 {
				h.storesDue = 2
			}
			previous[endpoints(e.name)] = append(previous[endpoints(e.name)], e)
		})
	}
	for _, update := range updates {
		update()
	}
	for _, c := range change.changed {
		c.received, c.sent = loadEdges(c.plan, c.task.Subtask, c.created, stored, kept[c.instance])
		c.eachEdgeExcept(kept[c.instance], func(e *edge, counter uint64) {
			if old := previous[endpoints(e.name)]; len(old) > 0 {
				name, relay := e.name, e.relay
				*e, previous[endpoints(name)] = *old[0], old[1:]
				e.name, e.relay = name, relay
			}
			e.offset = e.rows - counter
		})
	}
	if h.depths == nil {
		h.depths = make(map[port]*depthHistory)
	}
	for _, p := range change.rewired {
		if p.side != home || next.relays.At(p) == nil {
			delete(h.depths, p)
			continue
		}
		h.depths[p] = cmp.Or(h.depths[p], new(depthHistory))
		h.depths[p].relay = next.relays.At(p)
	}
	x.topology.Store(next)
	x.changedAt.Store(osclock.Mono().NS())
}

// sampleTraffic is called at every upkeep. It reports whether it has sampled the idle components.
func (x *execution) sampleTraffic(now vtime.Mono) (sampledAll bool) {
	h := &x.traffic
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.upkeeps++; h.upkeeps%upkeepsPerSample != 1 {
		return false
	}
	wall, domain := h.advanceLocked(now, x.clock)
	if x.isQuietLocked() {
		x.sampleEdgesLocked(x.schedule.components, wall, domain)
		return false
	}
	h.quietSamples = 0
	for _, d := range h.depths {
		if d.Due(now) {
			d.Sample(d.relay.Depths(), now)
		}
	}
	x.sampleEdgesLocked(x.current().components, wall, domain)
	if h.storesDue > 0 && h.upkeeps/upkeepsPerSample%samplesPerStore == 1 {
		h.storesDue--
		x.storeTrafficLocked()
	}
	return true
}

// maxQuietSamples is the number of consecutive samples that may omit the idle components.
const maxQuietSamples = 9

// isQuietLocked reports whether a sample may omit the idle components. They get their rows from the others,
// or from other shards. Only the upkeep may call it.
func (x *execution) isQuietLocked() bool {
	h, t := &x.traffic, x.current()
	h.quietSamples++
	before := h.inletBatches
	h.inletBatches = 0
	for l := range t.inlets {
		h.inletBatches += t.relays.At(l.target()).Depths().Count
	}
	quiet := x.schedule.topology == t && h.inletBatches == before && h.storesDue == 0 && h.quietSamples <= maxQuietSamples
	for i := 0; quiet && i < len(x.schedule.components); i++ {
		x.schedule.components[i].eachEdge(func(e *edge, counter uint64) { quiet = quiet && e.rows == e.offset+counter })
	}
	return quiet
}

// advanceLocked returns the physical and the domain time since the previous sample. Domain time does
// not advance while its clock cannot be read.
func (h *traffic) advanceLocked(at vtime.Mono, domainClock *timekeeper.Handle) (wall, domain time.Duration) {
	now, ok := domainClock.Now()
	if h.upkeeps > 1 {
		wall = at.Sub(h.sampledAt)
		if d, err := now.Sub(h.domainAt); ok && err == nil {
			domain = d
		}
	}
	h.sampledAt = at
	if ok {
		h.domainAt = now
	}
	return wall, domain
}

// sampleEdgesLocked samples some components. wall and domain have passed since its previous call.
func (x *execution) sampleEdgesLocked(components []*component, wall, domain time.Duration) {
	before := x.traffic.elapsed
	x.traffic.elapsed = sampleTime{before.wall + wall, before.domain + domain}
	for _, c := range components {
		var rows uint64
		c.eachEdge(func(e *edge, counter uint64) {
			if omitted := before.wall - e.sampledAt.wall; omitted > 0 && e.sampledAt.wall > 0 { // it had no rows then
				e.wall.Sample(e.rows, omitted)
				e.domain.Sample(e.rows, before.domain-e.sampledAt.domain)
			}
			e.sampledAt = x.traffic.elapsed
			if e.count(counter) {
				x.traffic.storesDue = 2
			}
			rows += counter
			e.wall.Sample(e.rows, wall)
			e.domain.Sample(e.rows, domain)
		})
		c.idleSamples.Add(1)
		if rows != c.sampledRows {
			c.sampledRows = rows
			c.idleSamples.Store(0)
			c.unscheduled.Store(false)
			c.idleSample = nil
		}
		if c.role != processor || c.idleSamples.Load() < 2 {
			c.trackProgressLocked()
		}
		if c.sink != nil {
			o := c.observe().Sink
			c.sink.rate.Sample(c.sink.countWritten(o), wall)
			c.sink.lag.sample(sinkCountsOf(o), osclock.Mono())
		}
	}
}

// storeTrafficLocked stores the last sample without waiting, since no acknowledgement depends on it.
func (x *execution) storeTrafficLocked() {
	if x.engine.config.Transient || x.failed() != nil {
		return
	}
	var all []state.Traffic
	for _, c := range x.current().components {
		for _, e := range slices.Concat(c.received, c.sent) {
			all = append(all, state.Traffic{
				Edge: e.name, Total: e.stored + e.rows, Wall: storedRate(&e.wall), Domain: storedRate(&e.domain),
			})
		}
	}
	write := func() state.Ticket { return x.engine.config.Store.PutTraffic(x.shard, all) }
	x.save(state.Selection{Traffic: true}, write, func(error) {})
}

// storeFinalTraffic stores the totals of an execution whose operators have stopped, with the last sampled rates.
func (x *execution) storeFinalTraffic() {
	if x.failed() != nil || x.started == nil { // a panic may have left a lock held
		return
	}
	x.traffic.mu.Lock()
	defer x.traffic.mu.Unlock()
	x.sampleEdgesLocked(x.current().components, 0, 0)
	x.storeTrafficLocked()
}

// percentiles describes how full a relay was at each admission in the last one and fifteen minutes.
func (h *traffic) percentiles(relay port, current owner.Depths) (p describe.Percentiles) {
	h.mu.Lock()
	defer h.mu.Unlock()
	w, now := h.depths[relay], osclock.Mono()
	if w == nil {
		return p
	}
	over := func(span time.Duration) (p50, p90, p99 *float64) {
		before, ok := w.Since(span, now)
		part := current.Since(before)
		if !ok || part.Count == 0 {
			return nil, nil, nil
		}
		return new(float64(part.Quantile(0.5))), new(float64(part.Quantile(0.9))), new(float64(part.Quantile(0.99)))
	}
	p.P50Of1m, p.P90Of1m, p.P99Of1m = over(time.Minute)
	p.P50Of15m, p.P90Of15m, p.P99Of15m = over(15 * time.Minute)
	return p
}
