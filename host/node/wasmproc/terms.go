// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
)

// Lifetimes is what one committed revision says about the saved state of a processor. It is immutable; a branch is named by its fingerprint.
type Lifetimes interface {
	// Epoch is that of StateKey.
	Epoch() uint64
	// Origin is the generation in which the current state of a branch began.
	Origin(branch string) uint64
	// Spent says that this lifetime has had its one attempt of ON REJECTED STATE RESET.
	Spent(branch string) bool
}

// firstLifetimes are those of a processor that was never reset or bound anew: every branch is in generation 1 (W-133).
type firstLifetimes struct{}

func (firstLifetimes) Epoch() uint64        { return 0 }
func (firstLifetimes) Origin(string) uint64 { return 1 }
func (firstLifetimes) Spent(string) bool    { return false }

// settings are the parts of a plan that may change while its processor runs.
type settings struct {
	module             model.Module
	fuel, memory       uint64
	log, resetRejected bool
}

// terms are what the newest installed revision says about a processor. They are immutable.
type terms struct {
	settings
	lifetimes Lifetimes
}

// lifetime is the part of a StateKey that changes.
type lifetime struct{ epoch, generation uint64 }

// Follow tells the processor a committed revision. Of the plan it takes module, limits and policies. The branches that a difference concerns
// must be paused; they take it up when they resume.
func (p *Processor) Follow(plan *model.WASM, l Lifetimes) {
	p.terms.Store(&terms{settings{plan.Module, plan.MaxFuel, plan.MaxMemory, plan.GlobalLog, plan.ResetRejected}, l})
}

// Paused says that a Pause has the turn of the processor.
func (p *Processor) Paused() bool { return len(p.turn) > 0 }

// current is the committed lifetime of a branch.
func (p *Processor) current(branch string) lifetime {
	l := p.terms.Load().lifetimes
	return lifetime{l.Epoch(), l.Origin(branch)}
}

func (p *Processor) placeOf(branch string, in lifetime) StateKey {
	return StateKey{
		Domain: p.plan.Ref.Domain, Processor: p.plan.Ref.Name, DomainCreated: p.config.DomainCreated, Created: p.config.Created, Epoch: in.epoch,
		Schemas: p.config.Schemas, Branch: branch, Generation: in.generation,
	}
}

// StateKey is where the current state of the branch with this fingerprint is kept.
func (p *Processor) StateKey(branch string) StateKey { return p.placeOf(branch, p.current(branch)) }

// where names the state that the branch works with.
func (s *state) where() StateKey { return s.p.placeOf(s.print, s.storage.lifetime) }

// follow brings a branch without an instance to the committed terms.
func (s *state) follow() {
	t := s.p.terms.Load()
	s.m.log, s.m.recycling.rules = t.log, s.p.config.Recycling.rules(t.memory)
	now := s.p.current(s.print)
	if now == s.storage.lifetime {
		return
	}
	if s.storage.slot != nil {
		s.storage.slot.Close()
	}
	s.storage.lifetime = now
	s.storage.slot = s.p.config.Checkpoints.Open(s.where())
	put(&s.figures.committed, 0)
	put(&s.figures.latest, 0)
	s.figures.stage.Store(uint32(StageEmpty))
	put(&s.figures.generation, now.generation)
}

// beginCheckpoint turns an instance away whose lifetime has ended, before anything of it is saved (W-155).
func (s *state) beginCheckpoint() error {
	if s.p.current(s.print) != s.storage.lifetime {
		return fault.New(fault.WasmCheckpoint, "wasmproc.save", ident.Ref{}, fmt.Sprintf("generation %d of the state is no longer the committed one", s.storage.lifetime.generation), nil)
	}
	return s.storage.slot.Begin()
}
