// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// instance is a branch's guest and the state that ends with it. A successor inherits only handle.
type instance struct {
	guest    protocol.Guest // nil without one
	handle   int64          // of the next timeout
	timeouts timeouts
	dirty    bool // the guest got input since its last flush
}

// create makes an instance, initializes it and restores it, unless the branch has inherited one.
func (s *state) create(l *lanes.Lane) event {
	out := fine
	guest, memory := s.attach(l)
	if guest == nil {
		guest, memory, out = s.spawn(l, s.storage.saved)
	} else if inherited, ok := guest.(interface{ SetRoutine(protocol.Routine, bool) }); ok {
		limits := s.p.limits(s.instance.handle) // the change may have renamed the processor
		inherited.SetRoutine(limits.Routine, limits.Sensitive)
	}
	if s.turn.queueClass == restoring {
		s.turn.queueClass = regular
	}
	s.trouble.verdict = s.recoverable(out)
	if out != fine {
		return event{kind: evCreated, outcome: out, reset: s.trouble.verdict != "", now: l.Now()}
	}
	s.instance.guest = guest
	s.pending.OpenLedger()
	s.p.instances.Add(1)
	return event{kind: evCreated, memory: memory}
}

// spawn creates an instance, restores it from saved and arms its timeouts. memory is its initial size
// in bytes. On failure it records the cause and returns the outcome.
func (s *state) spawn(l *lanes.Lane, saved operator.Checkpoint) (guest protocol.Guest, memory uint64, out outcome) {
	p := s.p
	message, err := p.initMessage(s.b.Key)
	if err != nil {
		s.fail(&protocol.Failure{Stage: protocol.StageInitialization, Cause: err}, 0)
		return nil, 0, faulty
	}
	limits := p.limits(s.instance.handle)
	now, module := s.turn.now, p.module.Load()
	var answer protocol.Answer
	var asked []protocol.Timeout
	s.outside(l, func() { guest, answer, asked, err = instantiate(module, limits, now, message, saved) })
	s.instance.handle = max(s.instance.handle, answer.NextHandle)
	if err != nil {
		f := failureOf(err, protocol.StageInstantiation)
		var revision uint64
		if f.Stage != protocol.StageInstantiation && len(saved.State) > 0 {
			revision = saved.Revision
		}
		s.fail(f, revision)
		return nil, 0, outcomeOf(f, lost)
	}
	_ = s.ask(now, asked) // fewer than one operation may ask for
	s.instance.timeouts.awaited.requestsInInit = len(asked) > 0
	s.started(l, answer.Memory)
	return guest, answer.Memory, fine
}

// started counts a new instance with so many bytes of memory, and arms its timeouts.
func (s *state) started(l *lanes.Lane, memory uint64) {
	s.p.made.Add(1)
	s.metrics.instance.Add(1)
	put(&s.metrics.memory, memory)
	s.arm(l)
}

func instantiate(
	module protocol.Module, limits protocol.Limits, now vtime.Logical, init protocol.Message, saved operator.Checkpoint,
) (g protocol.Guest, a protocol.Answer, asked []protocol.Timeout, err error) {
	g, err = module.Instantiate(limits, now)
	if err != nil {
		return nil, a, nil, err
	}
	g.Begin(protocol.OpInit, now)
	a, err = g.Send(init)
	if err == nil {
		asked = append(asked, a.Timeouts...)
		if len(saved.State) > 0 {
			g.Begin(protocol.OpRestore, now)
			readTime := a.ReadTime
			a, err = g.Send(protocol.Bytes(saved.State))
			a.ReadTime = readTime // it describes the operation that requested the timeouts
		}
	}
	if err != nil {
		g.Close()
		return nil, a, nil, err
	}
	return g, a, asked, nil
}

// limits are those of an instance that is made now.
func (p *Processor) limits(firstHandle int64) protocol.Limits {
	t := p.installed.Load()
	return protocol.Limits{
		Fuel: t.fuel, Memory: t.memory, FirstHandle: firstHandle, Alloc: p.config.Alloc,
		Routine:   protocol.Routine{Domain: p.plan.Ref.Domain, Kind: protocol.RoutineProcessor, Name: p.plan.Ref.Name},
		Sensitive: p.fields.sensitive,
	}
}

// initMessage is what nervix_init gets.
func (p *Processor) initMessage(key *batch.Key) (protocol.Message, error) {
	init := *p.init
	if key != nil {
		init.BranchKey = []byte(p.fields.keyText(key))
	}
	message, err := protocol.EncodeInit(&init)
	return protocol.Bytes(message), err
}

// clean notes that the guest was asked to flush, or is no more.
func (s *state) clean() {
	if s.instance.dirty {
		s.instance.dirty = false
		s.p.unflushed.Add(-1)
	}
}

// drop discards the instance with its tokens and timeouts.
func (s *state) drop(l *lanes.Lane) {
	s.clean()
	s.forget(l)
	if s.instance.guest == nil {
		return
	}
	s.instance.guest.Close()
	if s.trouble.reason == nil {
		s.p.lost.Add(1)
	}
	s.release()
}

// release lets go of a guest that is closed, or that has another owner.
func (s *state) release() {
	s.instance.guest = nil
	s.pending.CloseLedger()
	s.p.instances.Add(^uint64(0))
	put(&s.metrics.memory, 0)
	put(&s.metrics.held, 0)
}
