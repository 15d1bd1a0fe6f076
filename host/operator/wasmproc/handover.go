// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// A detachedGuest is a live instance that passes from a processor to its replacement.
//
// A change such as a rename replaces the processor, although its guests see no difference. They could be
// restored from their checkpoints, but a timeout's handle is valid only in the instance that requested
// it. An instance that waits for a timeout therefore moves:
//
//  1. The Pause flushes and saves it, so its checkpoint has its state.
//  2. End detaches it instead of closing it.
//  3. The replacement takes it in Inherit, unless its state or limits are different there.
//  4. Its branch attaches it instead of creating an instance, and arms its deadlines again.
//
// A processor closes the guests that it still has once it has ended and its Pause is resumed.
type detachedGuest struct {
	key      *batch.Key
	stateKey operator.StateKey
	settings settings // with which it was created

	guest     protocol.Guest
	handle    int64 // of the next timeout
	deadlines deadlines
	awaited   awaitedTimeout
	memory    uint64 // in bytes
	binding   []byte // see state.binding
}

// keepsInstance reports whether the instance of a paused branch is to outlive a change that allows it.
// One that still holds rows cannot, because those are redelivered.
func (s *state) keepsInstance() bool {
	return s.m.phase == idle && len(s.instance.timeouts.heap) > 0 && len(s.pending.Retained) == 0
}

// detach takes the instance from a branch that is about to end, if a replacement may need it.
func (s *state) detach(l *lanes.Lane) {
	p, pause := s.p, s.turn.pause
	if pause == nil || !pause.capture || !s.keepsInstance() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pause.Load() != pause { // it was resumed, so nobody would close the guest
		return
	}
	p.mu.detached[s.print] = detachedGuest{
		key: s.b.Key, stateKey: s.where(), settings: pause.before,
		guest: s.instance.guest, handle: s.instance.handle, deadlines: slices.Clone(s.instance.timeouts.heap),
		awaited: s.instance.timeouts.awaited, memory: s.metrics.memory.Load(), binding: s.binding,
	}
	s.forget(l)
	s.release()
}

// Inherit takes over the guests that wait for timeouts from a processor that p replaces. old must have
// ended, and its Pause must not be resumed yet. p must not have started. The caller revives the branches,
// and calls CloseDetached when p stops.
func (p *Processor) Inherit(old *Processor) {
	old.mu.Lock()
	defer old.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	now, subtask := p.installed.Load().settings, p.config.Subtask
	for branch, g := range old.mu.detached {
		held := !subtask.Parallel() || subtask.Holds(g.key.Group())
		if held && g.stateKey == p.StateKey(branch) && g.settings.sameInstances(now) {
			delete(old.mu.detached, branch)
			p.mu.detached[branch] = g
		}
	}
}

// detachedKeys returns the branches that have yet to attach their guests.
func (p *Processor) detachedKeys() (keys []*batch.Key) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range p.mu.detached {
		keys = append(keys, g.key)
	}
	return keys
}

// hasDetached reports whether a guest waits for a branch to attach it.
func (p *Processor) hasDetached(branch string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, ok := p.mu.detached[branch]
	return ok
}

// attach is spawn for an inherited guest. It returns nil if the branch has none that is still valid.
func (s *state) attach(l *lanes.Lane) (guest protocol.Guest, memory uint64) {
	p := s.p
	p.mu.Lock()
	g, ok := p.mu.detached[s.print]
	delete(p.mu.detached, s.print)
	p.mu.Unlock()
	if !ok {
		return nil, 0
	}
	if g.stateKey != s.where() || !g.settings.sameInstances(p.installed.Load().settings) { // a later change
		g.guest.Close()
		return nil, 0
	}
	if s.binding == nil { // otherwise a newer input has set it
		s.binding = g.binding
	}
	s.instance.handle = g.handle
	s.instance.timeouts.heap, s.instance.timeouts.awaited = g.deadlines, g.awaited
	p.timeouts.Add(int64(len(g.deadlines)))
	s.started(l, g.memory)
	return g.guest, g.memory
}

// CloseDetached closes the guests that no branch or replacement has taken. During a pause it does nothing,
// and Resume calls it again.
func (p *Processor) CloseDetached() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pause.Load() != nil {
		return
	}
	for _, g := range p.mu.detached {
		g.guest.Close()
	}
	clear(p.mu.detached)
}
