// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"crypto/rand"

	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
)

// newProcessor builds a WASM processor.
func (x *execution) newProcessor(plan *model.WASM, d *registry.Domain) (*wasmproc.Processor, error) {
	e := x.engine
	targets := make([]wasmproc.Target, len(plan.Routes))
	for i := range plan.Routes {
		targets[i] = wasmproc.Target{Relay: x.target(plan.Routes[i].Relay), Error: x.target(plan.Routes[i].Policy.Relay)}
	}
	saves := &guestCheckpoints{Checkpoints: x.checkpoints(), x: x}
	x.saves = append(x.saves, saves)
	p, err := wasmproc.New(wasmproc.Config{
		Plan: plan, Targets: targets, Modules: e.config.Modules, Checkpoints: saves,
		DomainCreated: uint64(d.Created), Created: uint64(d.Definitions.At(registry.Key{Kind: ident.KindWASM, Name: plan.Ref.Name}).Created),
		Schemas: plan.Schemas(), Lifetimes: d.Lifetimes(plan.Ref.Name), Resets: guestResets{x},
		DomainType: d.Pace.String(), Clock: x.clock, Now: x.clock.Now, Lanes: x.exec, Benches: x.benches, Alloc: x.alloc,
		Random: func(b []byte) { _, _ = rand.Read(b) }, Log: e.config.Log,
	})
	if e.config.Standby != nil {
		saves.roster = e.config.Standby.Roster(d, plan.Ref, p)
	}
	return p, err
}

func (x *execution) guest(name ident.Name) *wasmproc.Processor {
	if x == nil {
		return nil
	}
	for n, plan := range x.graph.WASMs {
		if plan.Ref.Name == name {
			return x.guests[n]
		}
	}
	return nil
}

func (in inspection) guest(plan *model.WASM) describe.WASMObservation {
	var seen describe.WASMObservation
	p := in.x.guest(plan.Ref.Name)
	seen.Lifetimes = lifetimes(in.d.Lifetimes(plan.Ref.Name), p)
	if p == nil {
		seen.Received, seen.Sent = in.e.PastEdges(in.graph, in.d, plan.Ref)
		return seen
	}
	o := p.Observe()
	seen.Rejected, seen.Restarts, seen.Recycled, seen.Omitted = o.Rejected, o.Lost, o.Recycled, uint64(o.Omitted)
	seen.Rows = describe.WASMRows{Given: o.Rows.Given, Acked: o.Rows.Acked, Nacked: o.Rows.Nacked, Failed: o.Rows.Failed}
	for i := range plan.Inputs {
		seen.Received = append(seen.Received, in.edge(edgeKey{plan.Ref, false, i}, o.Received[i].Rows))
	}
	for i, sent := range o.Sent {
		seen.Sent = append(seen.Sent, in.edge(edgeKey{plan.Ref, true, i}, sent.Rows))
	}
	carried := in.d.Lifetimes(plan.Ref.Name).Carried
	for _, b := range o.Details {
		seen.Branches = append(seen.Branches, describe.WASMBranch{
			Fingerprint: b.Fingerprint, Generation: ident.Generation(max(b.Generation, carried)), Instance: b.Instance, Callbacks: b.Callbacks,
			Fuel: b.FuelUsed, Memory: b.MemoryBytes, Held: b.HeldRows, Committed: b.Committed, Latest: b.Latest, Stage: b.Stage.String(),
			Required: b.Replicas, Known: b.Stage != wasmproc.StageLocallyDurable, Uncaptured: b.Stage == wasmproc.StageFailed && b.Latest == 0,
		})
	}
	in.x.replication(plan.Ref.Name, &seen)
	for _, err := range o.Errors {
		seen.Errors = append(seen.Errors, describe.WASMError{At: err.At, Code: err.Code, Text: err.Message, Module: err.Module, FirstRow: err.FirstRow})
	}
	return seen
}
