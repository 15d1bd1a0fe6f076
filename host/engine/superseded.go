// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/registry"
)

// freeGuestState frees the checkpoints of a domain that a revision makes unreachable.
func (e *Engine) freeGuestState(before *registry.Domain, next *registry.State) {
	if before == nil {
		return
	}
	name, x, sweep := before.Name, e.execution(before.Name), before.Ownership.Recovering
	for _, key := range before.ChangedProcessors(next.Domains[name]) {
		old, now, p := before.Lifetimes(key.Name), next.Lifetimes(name, key.Name), x.guest(key.Name)
		switch {
		case now == nil || now.Epoch() != old.Epoch():
			sweep = true
		case now.Highest == old.Highest:
		case resetOfOne(old, now) && !e.owns(before): // the owner has its replicas delete it
		case resetOfOne(old, now) && p != nil:
			place := p.StateKey(now.Reset.Branch) // a reset of one branch costs the same among any number of them
			place.Generation = old.Origin(place.Branch)
			x.checkpoints().Delete(place)
		default:
			sweep = true
		}
	}
	if sweep {
		e.config.Checkpoints.Forget(func(p wasmproc.StateKey) bool { return p.Domain == name && superseded(next, p) })
	}
}

// resetOfOne says that nothing but the reset of one branch lies between two lifetimes.
func resetOfOne(old, now *registry.Lifetimes) bool {
	r := now.Reset
	return now.Highest == old.Highest+1 && r != nil && r.Generation == now.Highest && r.Scope != registry.ScopeAll
}

// superseded says that neither s nor any later state leads to a place. Places that come to be after s are not superseded.
func superseded(s *registry.State, p wasmproc.StateKey) bool {
	if d := s.Domains[p.Domain]; p.Epoch > uint64(s.Revision) || d != nil && d.Ownership.Recovering {
		return false
	}
	l := s.Lifetimes(p.Domain, p.Processor)
	return l == nil || p.Epoch < l.Epoch() || p.Generation < l.Origin(p.Branch)
}
