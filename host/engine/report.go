// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/sqlparts"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// Report counts the work of the running operators, ordered by domain and name.
type Report struct {
	Ingestors  []IngestorReport
	Processors []ProcessorReport
	Emitters   []EmitterReport
}

// IngestorReport counts the work of one ingestor.
type IngestorReport struct {
	Domain, Name ident.Name
	// Table is the table that a generated ingestor reads, and View the view that replays it, if any.
	Table, View ident.Name
	Status      string
	// Read counts payloads without redeliveries, and Filtered the rows that FILTER WHERE dropped.
	Read, Filtered uint64
	// Skipped counts the payloads that the source omitted, such as blank lines.
	Skipped uint64
	// Future counts the rows whose event time was far ahead of the clock.
	Future uint64
	Gaps   runtime.Gaps
	// Rejected counts failed rows by class, and Warned those that ON MESSAGE ERROR WARN skipped.
	Rejected map[string]uint64
	Warned   uint64
	// Blocked describes which delivery blocks the source and why. It is empty if none does.
	Blocked string
	// Unread maps the name of each input that was neither read nor rejected to the reason. Incomplete
	// is set if any of them should have been read.
	Unread     map[string]string
	Incomplete bool
	Routes     []RouteReport
}

// ProcessorReport counts the work of an operator between relays, or of all those of a view.
type ProcessorReport struct {
	ident.Ref
	// Filtered counts the received rows that a predicate dropped before the routes.
	Received, Filtered uint64
	// Rejected counts failed rows by class, and Warned those that ON MESSAGE ERROR WARN skipped.
	Rejected map[string]uint64
	Warned   uint64
	Routes   []RouteReport
	// State is nil unless the operator has keyed state.
	State *StateReport
}

// StateReport counts the work of an operator with keyed state.
type StateReport struct {
	// Late is nil unless the operator is a window or has a watermark, and Duplicates unless it drops duplicates.
	Late, Duplicates *uint64
	// Held is the number of rows that its state stands for.
	Held uint64
}

func stateReport(c *component) *StateReport {
	live := c.observe().State
	if live == nil {
		return nil
	}
	r := &StateReport{Held: uint64(max(live.Rows, 0))}
	if live.Forwards {
		r.Duplicates = &live.Duplicates
	} else if c.ref.Kind == ident.KindWindow || live.EventTime {
		r.Late = &live.Late
	}
	return r
}

// RouteReport counts the rows that a route sent and those that its WHERE dropped.
type RouteReport struct {
	Relay    ident.Name `json:"relay"`
	Sent     uint64     `json:"sent"`
	Filtered uint64     `json:"filtered"`
}

// EmitterReport counts the work of one emitter.
type EmitterReport struct {
	Domain, Name ident.Name
	// Emitted counts the payloads that the sink confirmed.
	Emitted, Filtered uint64
	// Failing is set while the sink has an error.
	Failing bool
	// Pending describes the changes of an updating view that could not be written.
	Pending runtime.PendingChanges
	// MayRepeat is set after a drain that left rows unacknowledged which the sink may have written.
	MayRepeat bool
	// Rejected counts failed rows by class, and Warned those that ON MESSAGE ERROR WARN skipped.
	Rejected map[string]uint64
	Warned   uint64
}

// Refresh returns the counters of a later report with the source statuses of r. It is meant for the
// reports before and after a drain, which stops every source.
func (r Report) Refresh(later Report) Report {
	for i := range later.Ingestors {
		if i < len(r.Ingestors) && r.Ingestors[i].Name == later.Ingestors[i].Name {
			later.Ingestors[i].Status, later.Ingestors[i].Blocked = r.Ingestors[i].Status, r.Ingestors[i].Blocked
		}
	}
	return later
}

// Report returns the counters of all running operators.
func (e *Engine) Report() (r Report) {
	e.eachHealthy(func(x *execution) { x.addTo(&r) })
	slices.SortStableFunc(r.Ingestors, func(a, b IngestorReport) int { return cmp.Compare(a.Domain, b.Domain) })
	slices.SortStableFunc(r.Processors, func(a, b ProcessorReport) int { return cmp.Compare(a.Domain, b.Domain) })
	slices.SortStableFunc(r.Emitters, func(a, b EmitterReport) int { return cmp.Compare(a.Domain, b.Domain) })
	return r
}

func (x *execution) addTo(r *Report) {
	t, counts := x.counts()
	for _, c := range t.ofKind(ident.KindIngestor) {
		o := c.op.Observation(runtime.WithUnread).Source
		r.Ingestors = append(r.Ingestors, IngestorReport{
			Domain: c.ref.Domain, Name: c.ref.Name, Status: string(o.Status), Read: o.Read - o.Redelivered,
			Filtered: o.Filtered, Skipped: o.Skipped, Rejected: o.Rejected, Warned: counts[c].Warned,
			Blocked: blockedText(o, x.engine.positionFields(t.graph.Ingestor(c.ref.Name))),
			Unread:  o.Unread, Incomplete: o.Incomplete, Future: o.Future, Routes: routeReports(c.plan, counts[c]),
			Gaps: o.Gaps,
		})
		r.Ingestors[len(r.Ingestors)-1].setOwners(t.graph)
	}
	for _, c := range t.components {
		if c.role == sink || c.ref.Kind == ident.KindIngestor {
			continue
		}
		if c.ref.Kind == ident.KindPacer && ast.OwnerOf(c.plan.Definition).Kind == ident.KindTable {
			continue // the table's ingestor reports the same rows
		}
		n := counts[c]
		if ast.IsGenerated(c.plan.Definition) {
			r.addToView(t, c, n)
			continue
		}
		received, _ := sum(n.Received)
		absences, _ := c.binders.absences()
		for _, d := range absences { // these rows never reached the operator
			received, n.Filtered = received+d.Skipped+d.Waiting, n.Filtered+d.Skipped
		}
		r.Processors = append(r.Processors, ProcessorReport{
			Ref: c.ref, Received: received, Filtered: n.Filtered, Rejected: n.Rejected, Warned: n.Warned,
			Routes: routeReports(c.plan, n), State: stateReport(c),
		})
	}
	for _, c := range t.ofKind(ident.KindEmitter) {
		n, o := counts[c], c.observe().Sink
		emitted, _ := sum(n.Sent)
		absences, _ := c.binders.absences()
		for _, d := range absences {
			n.Filtered += d.Skipped
		}
		r.Emitters = append(r.Emitters, EmitterReport{
			Domain: c.ref.Domain, Name: c.ref.Name, Emitted: emitted, Filtered: n.Filtered, Rejected: n.Rejected,
			Warned: n.Warned, Failing: o.Failing, MayRepeat: slices.Contains(x.mayRepeat(), c.ref),
			Pending: o.Pending,
		})
	}
}

func (i *IngestorReport) setOwners(graph *model.Graph) {
	def := graph.Ingestor(i.Name).Definition
	if ast.IsGenerated(def) {
		i.Table = sqlparts.TableOf(graph.Catalog(), def)
	}
	if ast.IsPrivate(def) {
		i.View, i.Routes = ast.OwnerOf(def).Name, []RouteReport{}
	}
}

// addToView adds the counters of an operator to the report of its view. Rows that pass between the
// operators of the view do not count.
func (r *Report) addToView(t *topology, c *component, n runtime.Counts) {
	owner := ast.OwnerOf(c.plan.Definition)
	ref := owner.In(c.ref.Domain)
	at := slices.IndexFunc(r.Processors, func(p ProcessorReport) bool { return p.Ref == ref })
	if at < 0 {
		at = len(r.Processors)
		r.Processors = append(r.Processors, ProcessorReport{Ref: ref, Routes: []RouteReport{{Relay: ref.Name}}})
	}
	view := &r.Processors[at]
	view.Warned += n.Warned
	view.Rejected = describe.SumCounts(view.Rejected, n.Rejected)
	isInner := func(writer *model.Node) bool {
		return roleOf(writer) != source && ast.OwnerOf(writer.Definition) == owner
	}
	for i, input := range c.plan.Inputs {
		if !slices.ContainsFunc(t.whole.Writers(input.Relay.Ref.Name), isInner) {
			view.Received += n.Received[i].Rows
		}
	}
	for _, route := range routeReports(c.plan, n) {
		if route.Relay == ref.Name {
			view.Routes[0].Sent += route.Sent
		}
	}
}

// counts returns the current topology and counters that correspond to its plans.
func (x *execution) counts() (*topology, map[*component]runtime.Counts) {
	x.traffic.mu.Lock()
	defer x.traffic.mu.Unlock()
	t, counts := x.current(), make(map[*component]runtime.Counts)
	for _, c := range t.components {
		counts[c] = c.op.Counts()
	}
	return t, counts
}

func routeReports(plan *model.Node, counts runtime.Counts) (routes []RouteReport) {
	for i, route := range plan.Routes {
		routes = append(routes, RouteReport{route.Relay.Ref.Name, counts.Sent[i].Rows, counts.RouteFiltered[i]})
	}
	return routes
}

func blockedText(o *runtime.SourceObservation, fields []string) string {
	if o.BlockedWhy == "" {
		return ""
	}
	var at []string
	if o.BlockedPartition != "" {
		at = append(at, fmt.Sprintf("path=%q", o.BlockedPartition))
	}
	for _, f := range decodePosition(o.BlockedAt, fields) {
		at = append(at, fmt.Sprintf("%s=%d", f.Name, f.Value))
	}
	return fmt.Sprintf("%s attempts=%d: %s", strings.Join(at, " "), o.BlockedAttempts, o.BlockedWhy)
}
