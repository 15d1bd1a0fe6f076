// SPDX-License-Identifier: Apache-2.0

package picture

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// Sample is the JSON of DESCRIBE for one node, or the reason why there is none. JSON is
// decoded once, and must not change after the first use.
type Sample struct {
	JSON        []byte
	Unavailable string

	decoded *described
}

// Saturated reports whether the sample shows a full relay, or a source at its limit of deliveries.
func (s *Sample) Saturated(n Node) bool {
	t := newNodeTraffic(n, s.decode(), true)
	return t.full() || t.unacknowledged > 0
}

func (s *Sample) decode() *described {
	if s.decoded == nil {
		s.decoded = new(described)
		_ = json.Unmarshal(s.JSON, s.decoded) // a member of an unexpected type leaves the others intact
	}
	return s.decoded
}

// Traffic is the state of a graph at one moment. Its JSON is part of the HTTP API.
type Traffic struct {
	Nodes    map[string]*NodeTraffic `json:"nodes"`
	Edges    map[string]Flow         `json:"edges"`
	Blockers []Blocker               `json:"blockers"`
}

// Flow counts rows. Rate is per second of wall time.
type Flow struct {
	Rate  float64 `json:"rate"`
	Total uint64  `json:"total"`
}

func (f *Flow) add(other Flow) { f.Rate, f.Total = f.Rate+other.Rate, f.Total+other.Total }

// NodeTraffic is the state of a relay or operator.
type NodeTraffic struct {
	Kind   string     `json:"kind"`
	Name   ident.Name `json:"name"`
	Status string     `json:"status"`
	Owner  string     `json:"owner"`
	In     Flow       `json:"in"`
	// Out of a relay is what its fastest reader has received.
	Out Flow `json:"out"`
	// Written has the rows that the sink of an emitter has accepted since its domain last started here.
	Written *Flow `json:"written,omitempty"`
	// Buffered and Capacity count the batches of a relay's fullest buffer.
	Buffered   *uint64     `json:"buffered,omitempty"`
	Capacity   *uint64     `json:"capacity,omitempty"`
	Lag        *uint64     `json:"lag,omitempty"`
	Partitions []Partition `json:"partitions,omitempty"`
	Watermark  *Watermark  `json:"watermark,omitempty"`
	Rejected   uint64      `json:"rejected"`
	Errors     []string    `json:"errors"`
	Reason     string      `json:"reason,omitempty"`
	// Consistency is set for a table or view that stores its rows.
	Consistency string `json:"consistency,omitempty"`
	// Pending is nil unless an emitter has pending changes.
	Pending *PendingChanges `json:"pending_changes,omitempty"`
	// PartOf is the ID of the table or view whose figures include these.
	PartOf string `json:"part_of,omitempty"`

	kind ident.Kind
	// unacknowledged is set if a source has as many deliveries in flight as its mode allows.
	unacknowledged uint64
}

// PendingChanges counts the changes that an emitter keeps retrying, and explains the latest failure.
type PendingChanges struct {
	Count  uint64 `json:"count"`
	Reason string `json:"reason"`
}

// Partition is the lag of one partition of a source, or nil if that is unknown.
type Partition struct {
	Partition string  `json:"partition"`
	Lag       *uint64 `json:"lag"`
}

// Watermark is the event time of an operator, and the partition or input that holds it back.
type Watermark struct {
	Time   *string `json:"time"`
	HeldBy *string `json:"held_by"`
}

// Blocker is a node that slows down or stops the nodes in Waiting.
type Blocker struct {
	Node    string   `json:"node"`
	Cause   string   `json:"cause"`
	Reason  string   `json:"reason"`
	Waiting []string `json:"waiting"`
}

const (
	maxPartitions = 32
	maxErrors     = 5
	// maxBlockers and maxWaiting keep the response linear in the size of the graph.
	maxBlockers = 100
	maxWaiting  = 100
)

// described has the members of DESCRIBE that Traffic uses, for all kinds.
type described struct {
	Owner, Status, Detail, Mode string
	Window                      any // a number for an ingestor
	Starved, Consistency        string
	Written                     *Flow
	TransientError              string `json:"transient_error"`
	// Blocked is an object for a source, and a string for an operator with keyed state.
	Blocked                      json.RawMessage
	Unresolved, Rejected, Warned uint64
	LastWarning                  string                     `json:"last_warning"`
	PendingChanges               *PendingChanges            `json:"pending_changes"`
	LastErrors                   []struct{ Message string } `json:"last_errors"`
	Lag, Capacity, Consumers     *uint64
	Deliveries                   struct{ Waiting uint64 }
	Partitions                   []Partition
	Watermark                    *Watermark
	Dependencies                 []struct {
		Relay   string
		Waiting uint64
	}
	Metrics struct {
		Incoming []traffic                   `json:"incoming_edges"`
		Outgoing []traffic                   `json:"outgoing_edges"`
		Buffers  []struct{ Buffered uint64 } `json:"relay_buffers"`
	}
}

// obstacle returns why the node makes no progress, or "".
func (d *described) obstacle() string {
	var state string
	var source struct{ Reason string }
	_, _ = json.Unmarshal(d.Blocked, &state), json.Unmarshal(d.Blocked, &source) // at most one applies
	detail := d.Detail
	if d.Consumers != nil && !strings.EqualFold(d.Status, "error") {
		detail = "" // a healthy emitter TO CLIENT also has one while deliveries are in flight
	}
	if why := cmp.Or(state, source.Reason, detail, d.TransientError); why != "" {
		return why
	}
	if d.Consumers != nil && *d.Consumers == 0 && d.Deliveries.Waiting > 0 {
		return "no consumer is connected"
	}
	for _, one := range d.Dependencies {
		if one.Waiting > 0 {
			return fmt.Sprintf("%d rows wait for an entry in the materialized state of relay %s", one.Waiting, one.Relay)
		}
	}
	return ""
}

func newNodeTraffic(n Node, d *described, running bool) *NodeTraffic {
	t := &NodeTraffic{
		Kind: n.Kind, Name: n.Name, Status: "running", Owner: d.Owner, Lag: d.Lag, Watermark: d.Watermark,
		Rejected: max(d.Rejected, d.Warned), Errors: []string{}, Reason: d.obstacle(), kind: n.Ref.Kind,
		Written: d.Written, PartOf: n.PartOf, Pending: d.PendingChanges, Consistency: d.Consistency,
	}
	switch {
	case t.Reason != "":
		t.Status = "blocked"
	case !running:
		t.Status = "stopped"
	case d.Starved != "":
		t.Status, t.Reason = "starved", d.Starved
	case d.Status == "stopped" || d.Status == "finished" || d.Status == "quiesced":
		t.Status = d.Status
	}
	if n.Ref.Kind == ident.KindRelay {
		t.Buffered, t.Capacity = new(uint64), d.Capacity
		for _, b := range d.Metrics.Buffers {
			*t.Buffered = max(*t.Buffered, b.Buffered)
		}
	}
	lag := func(p Partition) uint64 { return *cmp.Or(p.Lag, new(uint64)) }
	slices.SortStableFunc(d.Partitions, func(a, b Partition) int { return cmp.Compare(lag(b), lag(a)) })
	t.Partitions = d.Partitions[:min(len(d.Partitions), maxPartitions)]
	for _, e := range d.LastErrors[:min(len(d.LastErrors), maxErrors)] {
		t.Errors = append(t.Errors, e.Message)
	}
	if d.LastWarning != "" {
		t.Errors = append(t.Errors, d.LastWarning)
	}
	// Acknowledgements arrive in batches, so a source at its limit is rarely exactly there.
	limit, _ := strconv.ParseUint(strings.TrimPrefix(d.Mode, "ACK PARALLEL MAX "), 10, 64)
	if window, ok := d.Window.(float64); ok {
		limit = uint64(window)
	}
	if limit > 0 && d.Unresolved >= limit-limit/10 {
		t.unacknowledged = d.Unresolved
	}
	return t
}

// label names a node in a message. A generated one is named by its table or view.
func (t *NodeTraffic) label() string {
	if t.PartOf != "" {
		return t.Kind + " of " + strings.Replace(t.PartOf, "/", " ", 1)
	}
	return t.Kind + " " + string(t.Name)
}

func (t *NodeTraffic) full() bool { return t.Capacity != nil && *t.Buffered >= *t.Capacity }

// Traffic returns the state of g, given one sample for each element of g.Nodes. running is whether
// the domain is started.
func (g Graph) Traffic(samples []Sample, running bool) Traffic {
	t := Traffic{Nodes: map[string]*NodeTraffic{}, Edges: map[string]Flow{}}
	count := func(from, to string, e traffic) {
		flow := t.Edges[EdgeID(from, to)]
		flow.add(Flow{e.Rate, e.Total})
		t.Edges[EdgeID(from, to)] = flow
	}
	for i, n := range g.Nodes {
		d := samples[i].decode()
		t.Nodes[n.ID] = newNodeTraffic(n, d, running)
		if why := samples[i].Unavailable; why != "" {
			t.Nodes[n.ID].Status, t.Nodes[n.ID].Reason = "unknown", why
		}
		for _, e := range d.Metrics.Incoming {
			count(NodeID(ident.KindRelay, e.Relay), n.ID, e)
		}
		for _, e := range d.Metrics.Outgoing {
			count(n.ID, NodeID(ident.KindRelay, e.Relay), e)
		}
	}
	a := analysis{Traffic: t, up: map[string][]string{}, down: map[string][]string{}}
	flows := make(map[string]Flow, len(g.Edges))
	for _, e := range g.Edges {
		if e.Kind == EdgeState {
			continue
		}
		flow, from := t.Edges[e.ID], t.Nodes[e.From]
		flows[e.ID] = flow
		t.Nodes[e.To].In.add(flow)
		if from.kind != ident.KindRelay {
			from.Out.add(flow)
		} else if flow.Total >= from.Out.Total {
			from.Out = flow
		}
		a.up[e.To], a.down[e.From] = append(a.up[e.To], e.From), append(a.down[e.From], e.To)
	}
	t.Edges, t.Blockers = flows, a.blockers(g)
	t.addRelations(g)
	return t
}

// analysis finds the nodes that hold up a graph.
type analysis struct {
	Traffic
	up, down map[string][]string
	found    []Blocker
	// explained has each blocker and everything upstream of one.
	explained map[string]bool
}

// blockers looks for causes from the most to the least specific. A node upstream of a cause is
// explained by it, and is not blamed for backpressure itself.
func (a *analysis) blockers(g Graph) []Blocker {
	a.found, a.explained = []Blocker{}, map[string]bool{}
	unavailable := map[string]bool{}
	for _, n := range g.Nodes {
		if t := a.Nodes[n.ID]; t.Status == "blocked" {
			a.blame(n.ID, "error", t.Reason)
		}
	}
	for _, n := range g.Nodes {
		if t := a.Nodes[n.ID]; t.Status == "unknown" && !unavailable[t.Reason] {
			unavailable[t.Reason] = true
			a.blame(n.ID, "unavailable", t.Reason)
		}
	}
	for _, n := range g.Nodes {
		if a.Nodes[n.ID].full() && !a.explained[n.ID] {
			a.blameReaders(n.ID)
		}
	}
	for _, n := range g.Nodes {
		if a.Nodes[n.ID].unacknowledged > 0 && !a.explained[n.ID] && len(a.found) < maxBlockers {
			a.blameSinks(n.ID)
		}
	}
	return a.found
}

// blameReaders blames the readers of a full relay that are furthest behind, unless one waits for a
// full relay itself.
func (a *analysis) blameReaders(relay string) {
	t, readers := a.Nodes[relay], a.down[relay]
	reason := fmt.Sprintf("%s is full (%d of %d batches)", t.label(), *t.Buffered, *t.Capacity)
	if len(readers) == 0 {
		a.blame(relay, "backpressure", reason+" and has no reader; a subscription without DROPPING may be slow")
		return
	}
	received := func(reader string) uint64 { return a.Edges[EdgeID(relay, reader)].Total }
	least := received(readers[0])
	for _, reader := range readers {
		if slices.ContainsFunc(a.down[reader], func(id string) bool { return a.Nodes[id].full() }) {
			return
		}
		least = min(least, received(reader))
	}
	for _, reader := range readers {
		if received(reader) == least && !a.explained[reader] {
			a.blame(reader, "backpressure", "it does not keep up: its input "+reason)
		}
	}
}

// blameSinks blames the sink that a source at its limit waits for, or the source if it has several.
func (a *analysis) blameSinks(source string) {
	t := a.Nodes[source]
	sinks := slices.DeleteFunc(reach(a.down, source), func(id string) bool { return a.Nodes[id].kind != ident.KindEmitter })
	limit := fmt.Sprintf("has %d unacknowledged deliveries and is at the limit of its MODE", t.unacknowledged)
	if len(sinks) == 1 {
		a.blame(sinks[0], "backpressure", fmt.Sprintf("%s waits for it: it %s", t.label(), limit))
	} else {
		a.blame(source, "backpressure", "it "+limit+"; it waits for its sinks and for checkpoints")
	}
}

func (a *analysis) blame(id, cause, reason string) {
	if len(a.found) == maxBlockers {
		return
	}
	waiting := reach(a.up, id)
	a.explained[id] = true
	for _, up := range waiting {
		a.explained[up] = true
		t := a.Nodes[up]
		stalled := t.full() || t.unacknowledged > 0 ||
			slices.ContainsFunc(a.down[up], func(id string) bool { return a.Nodes[id].full() })
		if t.Status == "running" && stalled {
			t.Status = "backpressured"
		}
	}
	a.found = append(a.found, Blocker{id, cause, reason, waiting[:min(len(waiting), maxWaiting)]})
}

// reach returns the nodes that edges lead to from start, nearest first.
func reach(edges map[string][]string, start string) []string {
	list, seen := []string{start}, map[string]bool{start: true}
	for i := 0; i < len(list); i++ {
		for _, id := range edges[list[i]] {
			if !seen[id] {
				seen[id], list = true, append(list, id)
			}
		}
	}
	return list[1:]
}
