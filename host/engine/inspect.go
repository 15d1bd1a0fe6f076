// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"

	"github.com/nervix-go/nervix/host/control"
	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/emitter"
	"github.com/nervix-go/nervix/host/node/ingestor"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/registry"
)

// Inspect answers SHOW INGESTORS, SHOW CLUSTER STATUS and DESCRIBE from the committed state and what runs here. It implements
// control.Inspector. What does not run is described by its definition and its stored totals.
func (e *Engine) Inspect(_ context.Context, s *registry.State, domain ident.Domain, stmt ast.Statement) (control.Inspection, error) {
	if show, ok := stmt.(*ast.ShowClusterStatus); ok {
		return render(describe.Cluster(e.clusterStatus(s)), show.Format), nil
	}
	d := domainOf(s, domain)
	if d == nil {
		return control.Inspection{}, fault.New(fault.DomainUnknown, "engine.Inspect", ident.Ref{Kind: ident.KindDomain, Name: domain}, "there is no such domain", nil)
	}
	graph, err := e.Graph(d)
	if err != nil {
		return control.Inspection{}, err
	}
	in := inspection{e: e, d: d, graph: graph}
	if x := e.execution(domain); x != nil && d.Status == registry.Running && x.generation == d.Generation && x.failed() == nil {
		in.x = x // not one that still drains while the domain changes
		var out control.Inspection
		returned := false
		x.guarded(func() {
			out, err = in.answer(stmt)
			returned = true
		})
		if !returned {
			return out, x.failed()
		}
		return out, err
	}
	return in.answer(stmt)
}

func (in inspection) answer(stmt ast.Statement) (control.Inspection, error) {
	switch stmt := stmt.(type) {
	case *ast.ShowIngestors:
		return render(describe.Ingestors(in.ingestors()), stmt.Format), nil
	case *ast.Describe:
		return in.describe(stmt)
	default:
		return control.Inspection{}, fault.New(fault.NodeFailed, "engine.Inspect", ident.Ref{}, "this statement inspects nothing", nil)
	}
}

func render(i describe.Inspection, format ast.Format) control.Inspection {
	out := control.Inspection{Text: i.Text()}
	if format == ast.FormatJSON {
		out.JSON = i.JSON()
	}
	return out
}

// renderOperator renders the description of an operator together with the rows that it skipped.
func (in inspection) renderOperator(node *model.Node, i describe.Inspection, format ast.Format) control.Inspection {
	if c := running[component](in.x, node.Ref); c != nil {
		counts := c.Counts()
		i = i.WithWarnings(counts.Warned, counts.LastWarning)
	}
	return render(i, format)
}

// inspection reads one domain.
type inspection struct {
	e     *Engine
	d     *registry.Domain
	graph *model.Graph
	x     *execution // nil when the domain does not run here
}

func (in inspection) placement(ref ident.Ref) describe.Placement { return Placement(in.d, ref) }

// Placement is where the schedule has a runtime node; zero for one that it does not name.
func Placement(d *registry.Domain, ref ident.Ref) (at describe.Placement) {
	key := registry.Key{Kind: ref.Kind, Name: ref.Name}
	if owner, ok := d.Schedule.Get(key); ok {
		at.Owner = owner.String()
	}
	for _, node := range d.Replicas.At(key) {
		at.Replicas = append(at.Replicas, node.String())
	}
	return at
}

func (in inspection) describe(stmt *ast.Describe) (control.Inspection, error) {
	name := stmt.Name.Name
	if plan := in.graph.Relay(name); plan != nil && stmt.Kind == ident.KindRelay {
		return in.relay(plan, stmt)
	}
	if plan := in.graph.Node(stmt.Kind, name); plan != nil {
		return kinds[stmt.Kind].describe(in, plan, stmt.Format), nil
	}
	message := stmt.Kind.String() + " " + string(name) + " does not exist in domain " + string(in.d.Name)
	return control.Inspection{}, fault.Diagnostics{fault.At(fault.StageResolve, fault.ResolveUnknown, stmt.Name.Span, message, "")}
}

// describeGuest describes a WASM processor. One that the schedule does not name has no state to tell of: its data is null (W-221).
func (in inspection) describeGuest(node *model.Node, format ast.Format) control.Inspection {
	plan, at := in.graph.WASM(node.Ref.Name), in.placement(node.Ref)
	out := in.renderOperator(node, describe.WASM(plan, at, in.guest(plan)), format)
	if at.Owner == "" && out.JSON != nil {
		out.JSON = []byte("null")
	}
	return out
}

func (in inspection) relay(plan *model.Relay, stmt *ast.Describe) (control.Inspection, error) {
	at := in.placement(plan.Ref)
	seen := in.relayObservation(plan)
	if stmt.Bindings == nil {
		return render(describe.Relay(plan, at, seen), stmt.Format), nil
	}
	key, diagnostics := plan.Key(stmt.Bindings, stmt.Name.Span)
	if len(diagnostics) > 0 {
		return control.Inspection{}, diagnostics
	}
	branch := describe.BranchObservation{Key: key.Fingerprint()}
	if in.x != nil && in.x.relays[plan.Ref.Name].Exists(key.Text) {
		branch.Exists = true
		branch.Buffer = seen
	}
	return render(describe.RelayBranch(plan, at, branch), stmt.Format), nil
}

func (in inspection) relayObservation(plan *model.Relay) *describe.RelayObservation {
	if in.x == nil {
		return nil
	}
	o := in.x.relays[plan.Ref.Name].Observe()
	return &describe.RelayObservation{Node: in.e.NodeName(), Buffered: o.Depth, Branches: uint64(o.Branches),
		Wall: in.x.history.percentiles(plan.Ref.Name, o.Depths), Domain: in.x.history.percentiles(plan.Ref.Name, o.Depths),
	}
}

func (in inspection) ingestor(plan *model.Ingestor) describe.IngestorObservation {
	i := running[*ingestor.Ingestor](in.x, plan.Ref)
	if i == nil {
		seen := describe.IngestorObservation{Quiesce: describe.QuiesceNone}
		if err := in.e.Failure(in.d.Name); err != nil {
			seen.TransientError = err.Error()
		}
		return seen
	}
	o := i.Observe()
	fields := in.e.positionFields(plan.Source.Kind)
	seen := describe.IngestorObservation{
		Status: describe.IngestorStatus(o.Status), Ready: o.Ready, Position: in.e.position(o.Position, plan.Source.Kind),
		Unresolved: uint64(o.Unresolved), Rejected: o.Rejected, Skipped: o.Skipped, Quiesce: describe.QuiesceNone, TransientError: o.Transient,
	}
	if o.BlockedWhy != "" {
		seen.Blocked = &describe.Blocked{Attempt: uint64(o.BlockedAttempts), Reason: o.BlockedWhy}
		for i, n := range positionNumbers(o.BlockedAt, fields) {
			seen.Blocked.At = append(seen.Blocked.At, describe.PositionField{Name: fields[i], Value: n})
		}
	}
	in.files(plan, o.BlockedAt, &seen)
	return seen
}

func (in inspection) describeIngestor(node *model.Node, format ast.Format) control.Inspection {
	plan := in.graph.Ingestor(node.Ref.Name)
	seen := in.ingestor(plan)
	_, seen.Sent = in.edges(node)
	return in.renderOperator(node, describe.Ingestor(plan, in.placement(node.Ref), seen), format)
}

func (in inspection) describeProcessor(node *model.Node, format ast.Format) control.Inspection {
	received, sent := in.edges(node)
	return in.renderOperator(node, describe.Processor(node, in.placement(node.Ref), describe.Traffic{Received: received, Sent: sent}), format)
}

func (in inspection) describeEmitter(node *model.Node, format ast.Format) control.Inspection {
	var seen describe.EmitterObservation
	if m := running[*emitter.Emitter](in.x, node.Ref); m != nil {
		o := m.Observe()
		seen = describe.EmitterObservation{
			Status: describe.EmitterStatus(o.Status), Detail: o.Detail, TransientError: o.Transient, ReconnectBackoff: o.Backoff, Published: o.Emitted,
		}
	}
	seen.Received, _ = in.edges(node)
	return in.renderOperator(node, describe.Emitter(in.graph.Emitter(node.Ref.Name), in.placement(node.Ref), seen), format)
}

func (in inspection) ingestors() []describe.IngestorEntry {
	out := make([]describe.IngestorEntry, 0, len(in.graph.Ingestors))
	for _, plan := range in.graph.Ingestors {
		entry := describe.IngestorEntry{Name: plan.Ref.Name, Owner: in.placement(plan.Ref).Owner}
		if i := running[*ingestor.Ingestor](in.x, plan.Ref); i != nil {
			o := i.Observe()
			entry.Status, entry.Unresolved = describe.IngestorStatus(o.Status), uint64(o.Unresolved)
		}
		out = append(out, entry)
	}
	return out
}

// positionFields names the numbers of a connector's positions.
func (e *Engine) positionFields(kind string) []string {
	if e.config.PositionFields == nil {
		return nil
	}
	return e.config.PositionFields(kind)
}

// position renders a durable position; the fields that tell where a delivery begins are the connector's own business.
func (e *Engine) position(position []byte, kind string) []describe.PositionField {
	fields := e.positionFields(kind)
	numbers := positionNumbers(position, fields)
	var out []describe.PositionField
	for i, n := range numbers {
		if fields[i] != "start" {
			out = append(out, describe.PositionField{Name: fields[i], Value: n})
		}
	}
	return out
}

// ListDomains renders LIST DOMAINS.
func ListDomains(s *registry.State) control.Inspection {
	var list describe.DomainList
	for _, name := range s.DomainNames() {
		list = append(list, domainStatus(s.Domains[name]))
	}
	return control.Inspection{Text: list.Text(), JSON: list.JSON()}
}

func domainStatus(d *registry.Domain) describe.DomainStatus {
	out := describe.DomainStatus{Name: d.Name, Pace: d.Pace.String(), Status: d.Status.String(), Generation: d.Generation, Waiting: d.Ownership.Waiting}
	out.FailedStarts = d.FailedStarts
	if d.Pace == registry.Paced {
		out.Cadence = &d.Pacing
	}
	return out
}

func (e *Engine) clusterStatus(s *registry.State) (out describe.ClusterStatus) {
	if e.config.Members != nil {
		e.config.Members(s, &out)
	}
	for _, name := range s.DomainNames() {
		d := s.Domains[name]
		out.Domains = append(out.Domains, domainStatus(d))
		for key := range d.Schedule.All() {
			out.Scheduled = append(out.Scheduled, describe.Scheduled{Ref: key.In(name), At: Placement(d, key.In(name))})
		}
		for _, r := range d.Ownership.Recovered {
			one := describe.Recovery{Ref: r.Key.In(name), Outcome: "recovered", Resets: r.Resets}
			if len(r.Resets) > 0 {
				one.Outcome = "reset"
			}
			out.Recoveries = append(out.Recoveries, one)
		}
	}
	return out
}
