// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/relay/owner"
	"github.com/nervix-go/nervix/host/timekeeper"
)

// sampleEvery is how often rates and buffer depths are sampled, in rounds of upkeep.
const sampleEvery = 10

// edgeKey names one edge of a node: the i-th input or route.
type edgeKey struct {
	ref ident.Ref
	out bool
	i   int
}

// history is what an execution remembers of its recent past, for DESCRIBE. Sampling reads counters the data plane keeps anyway.
type history struct {
	mu     sync.Mutex
	rounds int
	at     vtime.Mono // of the last sample
	now    vtime.Logical
	edges  map[edgeKey]*edgeTraffic
	unkept int // writes that are due: one for the rows that came, one for the rates at rest
	depths map[ident.Name]*observe.Window[owner.Depths]
}

func newHistory() *history {
	return &history{depths: make(map[ident.Name]*observe.Window[owner.Depths])}
}

// sample takes one round of readings, every sampleEvery calls.
func (x *execution) sample(now vtime.Mono) {
	h := x.history
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rounds++
	if h.rounds%sampleEvery != 1 {
		return
	}
	wall, domain := h.passed(now, x.clock)
	for name, r := range x.relays {
		w := h.depths[name]
		if w == nil {
			w = &observe.Window[owner.Depths]{}
			h.depths[name] = w
		}
		w.Sample(r.Observe().Depths, now)
	}
	x.sampleEdgesLocked(wall, domain)
	if h.unkept > 0 && h.rounds/sampleEvery%keepEvery == 1 {
		h.unkept--
		x.keepTrafficLocked()
	}
}

// sampleEdgesLocked reads the counter of every edge, this long after the sample before.
func (x *execution) sampleEdgesLocked(wall, domain time.Duration) {
	for _, m := range x.components {
		c := m.Counts()
		x.history.take(m.plan.Ref, false, c.Received[:len(m.plan.Inputs)], wall, domain)
		x.history.take(m.plan.Ref, true, c.Sent[:len(m.plan.Routes)], wall, domain)
	}
}

// passed is the physical and the domain time since the sample before. A clock that cannot be read stands still.
func (h *history) passed(at vtime.Mono, clock *timekeeper.Handle) (wall, domain time.Duration) {
	now, ok := clock.Now()
	if h.rounds > 1 {
		wall = at.Sub(h.at)
		if d, err := now.Sub(h.now); ok && err == nil {
			domain = d
		}
	}
	h.at = at
	if ok {
		h.now = now
	}
	return wall, domain
}

func (h *history) take(ref ident.Ref, out bool, edges []runtime.Passed, wall, domain time.Duration) {
	for i, e := range edges {
		t := h.edges[edgeKey{ref, out, i}]
		if t.rows != e.Rows {
			t.rows, h.unkept = e.Rows, 2
		}
		t.wall.Sample(e.Rows, wall)
		t.domain.Sample(e.Rows, domain)
	}
}

// percentiles describes how full a relay's buffer was when batches were admitted, over one and fifteen minutes.
func (h *history) percentiles(relay ident.Name, current owner.Depths) describe.Percentiles {
	h.mu.Lock()
	defer h.mu.Unlock()
	w := h.depths[relay]
	if w == nil {
		return describe.Percentiles{}
	}
	var p describe.Percentiles
	now := osclock.Mono()
	fill := func(span time.Duration, p50, p90, p99 **float64) {
		before, ok := w.Since(span, now)
		if !ok {
			return
		}
		part := current.Since(before)
		if part.Count == 0 {
			return
		}
		for q, to := range map[float64]**float64{0.5: p50, 0.9: p90, 0.99: p99} {
			v := float64(part.Quantile(q))
			*to = &v
		}
	}
	fill(time.Minute, &p.P50Of1m, &p.P90Of1m, &p.P99Of1m)
	fill(15*time.Minute, &p.P50Of15m, &p.P90Of15m, &p.P99Of15m)
	return p
}
