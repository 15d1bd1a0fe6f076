// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"crypto/rand"

	"github.com/nervix-go/nervix/host/describe"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
)

// newProcessor builds a WASM processor.
func (x *execution) newProcessor(s runtime.Setup) (component, error) {
	e, d, plan := x.engine, x.built, x.graph.WASM(s.Plan.Ref.Name)
	saves := &guestCheckpoints{Checkpoints: x.checkpoints(), x: x}
	x.saves = append(x.saves, saves)
	p, err := wasmproc.New(wasmproc.Config{
		Plan: plan, Targets: s.Targets, Modules: e.config.Modules, Checkpoints: saves,
		DomainCreated: uint64(d.Created), Created: uint64(d.Definitions.At(registry.Key{Kind: ident.KindWASM, Name: plan.Ref.Name}).Created),
		Schemas: plan.Schemas(), Lifetimes: d.Lifetimes(plan.Ref.Name), Resets: guestResets{x},
		DomainType: d.Pace.String(), Clock: x.clock, Now: x.clock.Now, Lanes: x.exec, Benches: x.benches, Alloc: x.alloc,
		Random: func(b []byte) { _, _ = rand.Read(b) }, Log: e.config.Log,
	})
	if err != nil {
		return nil, err
	}
	x.clock.Notify(p.Recheck)
	if e.config.Standby != nil {
		saves.roster = e.config.Standby.Track(d, plan.Ref, p)
	}
	return p, nil
}

func (x *execution) guest(name ident.Name) *wasmproc.Processor {
	return running[*wasmproc.Processor](x, ident.Ref{Kind: ident.KindWASM, Name: name})
}

func (in inspection) guest(plan *model.WASM) describe.WASMObservation {
	var seen describe.WASMObservation
	p := in.x.guest(plan.Ref.Name)
	seen.Lifetimes = lifetimes(in.d.Lifetimes(plan.Ref.Name), p)
	seen.Received, seen.Sent = in.edges(&plan.Node)
	if p == nil {
		return seen
	}
	o := p.Observe()
	seen.Rejected, seen.Restarts, seen.Recycled, seen.Omitted = o.Rejected, o.Lost, o.Recycled, uint64(o.Omitted)
	seen.Rows = describe.WASMRows{Given: o.Rows.Given, Acked: o.Rows.Acked, Nacked: o.Rows.Nacked, Failed: o.Rows.Failed}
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
