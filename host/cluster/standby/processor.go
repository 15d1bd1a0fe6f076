// SPDX-License-Identifier: Apache-2.0

package standby

import (
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/state"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// processor is a WASM processor as one revision has it.
type processor struct {
	domain    *registry.Domain
	plan      *model.WASM
	lifetimes *registry.Lifetimes
	places    state.StateKey // what all its places have in common
}

// processors builds no graph of a domain that has none.
func (s *Standby) processors(d *registry.Domain) (all []processor, _ error) {
	if !hasGuests(d) {
		return nil, nil
	}
	graph, err := s.config.Graph(d)
	if err != nil {
		return nil, err
	}
	for _, plan := range graph.WASMs {
		all = append(all, processorOf(d, plan))
	}
	return all, nil
}

func hasGuests(d *registry.Domain) bool {
	for range d.OfKind(ident.KindWASM) {
		return true
	}
	return false
}

func processorOf(d *registry.Domain, plan *model.WASM) processor {
	p := processor{domain: d, plan: plan, lifetimes: d.Lifetimes(plan.Ref.Name)}
	p.places = state.StateKey{
		Domain: d.Name, Processor: plan.Ref.Name, DomainCreated: uint64(d.Created), Created: uint64(d.Definitions.At(p.key()).Created),
		Epoch: p.lifetimes.Epoch(), Schemas: plan.Schemas(),
	}
	return p
}

func (p processor) key() registry.Key {
	return registry.Key{Kind: ident.KindWASM, Name: p.plan.Ref.Name}
}

func (p processor) pin() protocol.Pin {
	m := p.plan.Module
	return protocol.Pin{Domain: p.domain.Name, Resource: m.Resource, Version: m.Version, File: m.File}
}

// place is where the current state of the branch with this fingerprint lies.
func (p processor) place(branch string) state.StateKey {
	place := p.places
	place.Branch, place.Generation = branch, p.lifetimes.Origin(branch)
	return place
}

// keyForm is nil for an unbranched processor.
func (p processor) keyForm() *batch.KeyForm {
	if p.plan.Branch == nil {
		return nil
	}
	return batch.NewKeyForm(p.plan.Branch.Ref.Name, p.plan.Branch.Schema)
}
