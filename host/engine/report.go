// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/node/ingestor"
)

// Report is what the running executions did so far, by name.
type Report struct {
	Ingestors  []IngestorReport
	Processors []ProcessorReport
	Emitters   []EmitterReport
}

// ProcessorReport is one node between relays. Filtered counts the rows that reached none of its routes because of a WHERE before them.
type ProcessorReport struct {
	ident.Ref
	Received, Filtered uint64
	Rejected           map[string]uint64
	// Warned counts the rejected rows that ON MESSAGE ERROR WARN skipped.
	Warned uint64
	Routes []RouteReport
}

// RouteReport counts the rows that a route published, and those that its WHERE left out.
type RouteReport struct {
	Relay    ident.Name `json:"relay"`
	Sent     uint64     `json:"sent"`
	Filtered uint64     `json:"filtered"`
}

func (m placed) report() ProcessorReport {
	c := m.Counts()
	r := ProcessorReport{Ref: m.plan.Ref, Filtered: c.Filtered, Rejected: c.Rejected, Warned: c.Warned}
	for _, input := range c.Received {
		r.Received += input.Rows
	}
	for i, route := range m.plan.Routes {
		r.Routes = append(r.Routes, RouteReport{route.Relay.Ref.Name, c.Sent[i].Rows, c.RouteFiltered[i]})
	}
	return r
}

// IngestorReport is one ingestor. Read counts payloads, redeliveries left out.
type IngestorReport struct {
	Domain, Name   ident.Name
	Status         string
	Read, Filtered uint64
	// Skipped counts payloads the source itself left out, for FILE blank lines and gaps of NUL bytes.
	Skipped  uint64
	Rejected map[string]uint64
	// Warned counts the rejected rows that ON MESSAGE ERROR WARN skipped.
	Warned uint64
	// Blocked says which delivery blocks the source and why; empty when none does.
	Blocked string
	// Unread says by name what is neither read nor rejected, and why.
	Unread map[string]string
	// Incomplete says that some of that should have been read.
	Incomplete bool
	Routes     []RouteReport
}

// EmitterReport is one emitter. Emitted counts payloads the sink confirmed.
type EmitterReport struct {
	Domain, Name      ident.Name
	Emitted, Filtered uint64
	Rejected          map[string]uint64
	// Warned counts the rejected rows that ON MESSAGE ERROR WARN skipped.
	Warned uint64
}

// Refresh takes the counters of a later report and keeps the status of this one: a drain stops every source.
func (r Report) Refresh(later Report) Report {
	for i := range later.Ingestors {
		if i < len(r.Ingestors) && r.Ingestors[i].Name == later.Ingestors[i].Name {
			later.Ingestors[i].Status, later.Ingestors[i].Blocked = r.Ingestors[i].Status, r.Ingestors[i].Blocked
		}
	}
	return later
}

// Report reads every node that runs.
func (e *Engine) Report() Report {
	var r Report
	e.eachSound(func(x *execution) {
		for n, i := range x.ingestors() {
			o, plan := i.Observe(), x.graph.Ingestors[n]
			r.Ingestors = append(r.Ingestors, IngestorReport{
				Domain: x.domain, Name: plan.Ref.Name, Status: string(o.Status), Read: o.Read - o.Redelivered, Filtered: o.Filtered, Skipped: o.Skipped, Rejected: o.Rejected,
				Blocked: e.blockedText(o, plan.Source.Kind, i.PartitionName(o.BlockedAt)), Unread: i.Unread(), Incomplete: i.Incomplete(),
				Routes: placed{i, &plan.Node}.report().Routes, Warned: i.Counts().Warned,
			})
		}
		for _, m := range x.components {
			if len(m.plan.Inputs) > 0 && len(m.plan.Routes) > 0 {
				r.Processors = append(r.Processors, m.report())
			}
		}
		for n, m := range x.emitters() {
			o := m.Observe()
			r.Emitters = append(r.Emitters, EmitterReport{
				Domain: x.domain, Name: x.graph.Emitters[n].Ref.Name, Emitted: o.Emitted, Filtered: o.Filtered, Rejected: o.Rejected,
				Warned: m.Counts().Warned,
			})
		}
	})
	slices.SortFunc(r.Ingestors, func(a, b IngestorReport) int {
		return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Name, b.Name))
	})
	slices.SortStableFunc(r.Processors, func(a, b ProcessorReport) int { return cmp.Compare(a.Domain, b.Domain) })
	slices.SortFunc(r.Emitters, func(a, b EmitterReport) int {
		return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Name, b.Name))
	})
	return r
}

func (e *Engine) blockedText(o ingestor.Observation, kind, file string) string {
	if o.BlockedWhy == "" {
		return ""
	}
	fields := e.positionFields(kind)
	var place []string
	if file != "" {
		place = append(place, fmt.Sprintf("path=%q", file))
	}
	for i, n := range positionNumbers(o.BlockedAt, fields) {
		place = append(place, fmt.Sprintf("%s=%d", fields[i], n))
	}
	return fmt.Sprintf("%s attempts=%d: %s", strings.Join(place, " "), o.BlockedAttempts, o.BlockedWhy)
}

// Progress says how far the finite sources of all executions are.
type Progress struct {
	// Finite counts the ingestors whose sources end by themselves; Finished those of them that are read to their end with nothing unresolved,
	// Blocked those that are blocked. Ended counts those that are read to their end, whatever is unresolved.
	Finite, Finished, Blocked, Ended int
	// Busy says that admitted rows are on their way, in executions whose sources all end by themselves: of others more and more are.
	Busy bool
	// Moved grows with everything that is read for the first time or emitted.
	Moved uint64
	// Read is the part of that which is read.
	Read uint64
	// Failing is the error of a sink that reports one, or says that guests and sources wait for each other; else it is empty.
	Failing string
}

// Progress reads every node that runs. It must not be called on a lane.
func (e *Engine) Progress() Progress {
	var p Progress
	e.eachSound(func(x *execution) {
		endless := false
		for n, i := range x.ingestors() {
			if x.graph.Ingestors[n].Source.Endless {
				endless = true
				continue
			}
			o := i.Observe()
			p.Finite++
			p.Moved += o.Read - o.Redelivered
			p.Read += o.Read - o.Redelivered
			switch {
			case o.Status == ingestor.Finished:
				p.Ended++
				if o.Unresolved == 0 {
					p.Finished++
				}
			case o.Status == ingestor.Blocked:
				p.Blocked++
			}
		}
		for n, m := range x.emitters() {
			o := m.Observe()
			p.Moved += o.Emitted
			if o.Failing() {
				who := x.graph.Emitters[n].Ref.String() + ": "
				p.Failing = who + strings.TrimPrefix(o.Detail, who)
			}
		}
		if p.Failing == "" && !endless {
			p.Failing = x.deadlock()
		}
		p.Busy = p.Busy || !endless && !x.quiet()
	})
	return p
}

// Flush publishes what every route and emitter holds, and once nothing moves asks guests for what they hold.
func (e *Engine) Flush() {
	e.eachSound(func(x *execution) {
		x.flush()
		if x.still() {
			x.askGuests()
		}
	})
}
