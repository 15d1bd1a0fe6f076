// SPDX-License-Identifier: Apache-2.0

package describe

import (
	"cmp"
	"maps"
	"time"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Usage has the measurements of a running operator that only listings show.
type Usage struct {
	// CPUTime is the running time of its tasks since it started on its node.
	CPUTime time.Duration
	// LastSentNS has the time at which it last sent a row to each relay, in nanoseconds since 1970.
	LastSentNS map[string]int64 `json:",omitempty"`
	// Unwritten counts the rows that an emitter has yet to write, and SinkLag is the age of the oldest.
	Unwritten uint64        `json:",omitempty"`
	SinkLag   time.Duration `json:",omitempty"`
}

func mergeUsage(a, b Usage) Usage {
	lastSent := map[string]int64{}
	maps.Copy(lastSent, a.LastSentNS)
	for relay, ns := range b.LastSentNS {
		lastSent[relay] = max(lastSent[relay], ns)
	}
	return Usage{
		CPUTime: a.CPUTime + b.CPUTime, LastSentNS: lastSent,
		Unwritten: a.Unwritten + b.Unwritten, SinkLag: max(a.SinkLag, b.SinkLag),
	}
}

// A Listing selects the objects of a domain to summarize. It is the name of their system relation.
type Listing string

// The listings.
const (
	ListRelations Listing = "relations"
	ListSources   Listing = "sources"
	ListSinks     Listing = "sinks"
)

// A Summary is the status of a table, view, source or sink. A measurement is nil if it is unknown or
// does not apply. Its JSON passes between nodes.
type Summary struct {
	Name ident.Name
	Kind ident.Kind
	// Status is one word. Detail explains it or is empty, and has no values of rows.
	Status, Detail string
	// Incomplete means that a table, view or emitter is marked.
	Incomplete bool `json:",omitempty"`
	// Rows counts those that a relation stores, or that a source has delivered.
	Rows       *uint64 `json:",omitempty"`
	StateBytes *uint64 `json:",omitempty"`
	// Backlog counts the records that wait at a source, or the rows that wait for a sink.
	Backlog *uint64 `json:",omitempty"`
	// Lag is for how long changes have waited for the next epoch of a relation, or for a sink.
	Lag     *time.Duration `json:",omitempty"`
	CPUTime *time.Duration `json:",omitempty"`
	// LastRecordNS is when a source last delivered a row, in nanoseconds since 1970, or 0.
	LastRecordNS int64 `json:",omitempty"`
}

const discardedDetail = generations.DiscardedReason + "; " + generations.DiscardedHint

// SummarizeStopped returns the status of a table or view in a stopped domain. incomplete may be nil.
func SummarizeStopped(graph *model.Graph, ref ident.Ref, incomplete *loss.Report) Summary {
	s := Summary{Name: ref.Name, Kind: ref.Kind, Status: "stopped", Incomplete: incomplete != nil}
	if generations.IsDiscarded(graph.Catalog().Find(ref)) { // START does not repair it
		s.Status, s.Detail = "failed", discardedDetail
	}
	return s
}

// SummarizeRelation returns the status and measurements of a table or view in a running domain.
// parts has the operators of all its generations. pending and incomplete may be nil.
func SummarizeRelation(
	graph *model.Graph, ref ident.Ref, parts []Part, around Surroundings, pending *PendingChange,
	incomplete *loss.Report,
) Summary {
	s := Summary{Name: ref.Name, Kind: ref.Kind, Incomplete: incomplete != nil}
	var failure string
	var epochs *epoch.Status
	var sourceStatus, holdDetail string
	var hasEarlyRows bool
	var stateBytes uint64
	var cpuTime time.Duration
	stored := graph.ResultTableOf(ref.Name)

	// All generations have a cost, but only the current one decides the status.
	for _, p := range parts {
		state, source := orZero(p.Seen.State), orZero(p.Seen.Ingestor)
		stateBytes += state.Bytes
		cpuTime += orZero(p.Seen.Usage).CPUTime
		if ast.IsPending(p.Plan.Definition) || ast.IsRetired(p.Plan.Definition) {
			continue
		}
		failure = cmp.Or(failure, source.Failure(), state.Blocked)
		holdDetail = cmp.Or(holdDetail, source.HoldDetail)
		epochs = mergeOptional(epochs, p.Seen.Epoch, mergeEpochs)
		switch {
		case stored != nil && p.Plan.Ref == stored.Ref && p.Seen.State != nil:
			s.Rows = new(state.Rows - min(state.Owed, state.Rows))
		case model.PlanOf[model.Ingestor](p.Plan) != nil && ref.Kind == ident.KindTable:
			sourceStatus = statusWord(source.Status)
		case p.Plan.Ref.Kind == ident.KindPacer && state.Rows > 0:
			hasEarlyRows = true
		}
	}
	s.StateBytes, s.CPUTime = &stateBytes, &cpuTime
	if epochs != nil {
		s.Lag = new(epochs.Age)
	}

	failure = cmp.Or(failure, around.detail())
	holdDetail = cmp.Or(holdDetail, around.SourceHeld)
	s.Status, s.Detail = string(StatusRunning), epochDetail(epochs)
	switch {
	case pending == nil && generations.IsDiscarded(graph.Catalog().Find(ref)):
		s.Status, s.Detail = "failed", discardedDetail
	case failure != "":
		s.Status, s.Detail = string(StatusBlocked), failure
	case holdDetail != "":
		s.Status, s.Detail = string(StatusHeld), holdDetail
	case orZero(epochs).Lagging:
		s.Status = "lagging"
	case orZero(epochs).Consistency == epoch.Loading:
		s.Status = "loading"
	case pending != nil:
		s.Status, s.Detail = "rebuilding", cmp.Or(pending.Lost, pending.Waiting)
	case incomplete != nil:
		s.Status, s.Detail = "incomplete", incomplete.Text()
	case sourceStatus != "" && !hasEarlyRows:
		s.Status = sourceStatus
	}
	return s
}

// Failure returns why a source delivers no rows, or "".
func (o IngestorObservation) Failure() string {
	return cmp.Or(orZero(o.Blocked).Reason, o.TransientError)
}

// SummarizeSource returns the status of a source from the ingestors that read it. A table has several
// if views replay it. If relay is not empty, only the rows that were sent to it count.
func SummarizeSource(ref ident.Ref, readers []Observation, relay ident.Name) Summary {
	s := Summary{Name: ref.Name, Kind: ref.Kind}
	var records uint64
	var holdDetail string
	status := StatusIdle
	for _, seen := range readers {
		source := orZero(seen.Ingestor)
		if own := cmp.Or(source.Status, StatusStopped); own.urgency() > status.urgency() {
			status = own
		}
		s.Detail = cmp.Or(s.Detail, source.Failure())
		holdDetail = cmp.Or(holdDetail, source.HoldDetail)
		s.Backlog = mergeOptional(s.Backlog, source.Lag, func(a, b uint64) uint64 { return max(a, b) })
		var sent uint64
		for _, edge := range seen.Traffic.Sent {
			if relay == "" || edge.Relay == string(relay) {
				sent += edge.Total
				s.LastRecordNS = max(s.LastRecordNS, orZero(seen.Usage).LastSentNS[edge.Relay])
			}
		}
		records = max(records, sent) // each reader gets the same records
	}
	if s.Detail != "" {
		status = StatusBlocked
	}
	s.Detail = cmp.Or(s.Detail, holdDetail)
	s.Status, s.Rows = string(status), &records
	return s
}

// SummarizeSink returns the status of an emitter.
func SummarizeSink(ref ident.Ref, seen Observation) Summary {
	sink, drift := orZero(seen.Emitter), orZero(seen.SinkDrift)
	s := Summary{
		Name: ref.Name, Kind: ref.Kind, Status: string(StatusRunning),
		Detail: cmp.Or(sink.TransientError, sink.Detail), Backlog: new(drift.Pending + drift.Queued),
	}
	switch {
	case sink.Status == "":
		s.Status = string(StatusStopped)
	case sink.Status == EmitterHeld:
		s.Status = string(StatusHeld)
	case sink.Status == EmitterError || s.Detail != "":
		s.Status = string(StatusBlocked)
	}
	if drift.Pending > 0 {
		s.Detail = cmp.Or(s.Detail, drift.Reason)
	}
	if usage := seen.Usage; usage != nil {
		s.Lag, s.Backlog = new(usage.SinkLag), new(max(*s.Backlog, usage.Unwritten))
	}
	return s
}
