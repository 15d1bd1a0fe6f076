// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"fmt"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/lanes"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/node/wasmproc/held"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// load reads the committed checkpoint before an instance is made.
func (s *state) load() (next event, more bool) {
	s.follow()
	s.epoch++
	mine := s.epoch
	saved, pending, err := s.slot.Load(func(saved Saved, err error) {
		s.lane.Post(lanes.Func(func(l *lanes.Lane) {
			if s.epoch == mine && s.m.phase == loading {
				s.advance(l, s.loaded(l, saved, err))
			}
		}))
	})
	if pending {
		return event{}, false
	}
	return s.loaded(s.lane, saved, err), true
}

func (s *state) loaded(l *lanes.Lane, saved Saved, err error) event {
	e := event{kind: evLoaded, now: l.Now()}
	if err != nil {
		s.fail(failureOf(err, protocol.StageStateRestore), s.figures.committed.Load())
		if s.failure.Stage == protocol.StagePersistence { // the store would refuse the checkpoint
			s.p.unsaved.persistence.Add(1)
		}
		e.outcome = faulty
		return e
	}
	s.saved = saved
	put(&s.figures.committed, saved.Revision)
	if saved.Revision > 0 && Stage(s.figures.stage.Load()) == StageEmpty {
		put(&s.figures.latest, saved.Revision)
		s.figures.stage.Store(uint32(StageLocallyDurable)) // restored, not taken here (gaps 1.7.18)
	}
	return e
}

// persist hands over what the guest saved and waits until it is durable, no longer than the deadline (W-201).
func (s *state) persist(l *lanes.Lane) (next event, more bool) {
	put(&s.figures.latest, s.slot.Capture(s.dump))
	put(&s.figures.replicas, uint64(s.slot.Replicas()))
	if s.stored == nil {
		s.expect()
	}
	pending, err := s.slot.Persist(s.stored)
	if !pending {
		return s.persisted(err), true
	}
	s.figures.stage.Store(uint32(StageCaptured))
	l.Arm(&s.deadline, storeDeadline, lanes.Func(func(l *lanes.Lane) {
		late := fault.New(fault.WasmCheckpoint, "wasmproc.persist", s.p.plan.Ref, fmt.Sprintf("the checkpoint was not durable within %s", storeDeadline), s.slot.Unconfirmed())
		s.advance(l, s.persisted(late))
	}))
	return event{}, false
}

// expect makes the function that is told the end of a checkpoint. It is made anew after a checkpoint was given up, so that what comes late says nothing.
func (s *state) expect() {
	mine := s.givenUp
	s.stored = func(err error) {
		s.lane.Post(lanes.Func(func(l *lanes.Lane) {
			if s.givenUp == mine && s.m.phase == storing {
				l.Disarm(&s.deadline)
				s.advance(l, s.persisted(err))
			}
		}))
	}
}

func (s *state) persisted(err error) event {
	if err != nil {
		s.fail(s.p.notDurable(err), s.figures.latest.Load())
		s.figures.stage.Store(uint32(StageFailed))
		return event{kind: evStored, outcome: faulty}
	}
	return event{kind: evStored, memory: s.figures.memory.Load(), bound: s.ledger.Live() > 0 || len(s.timeouts.heap) > 0}
}

// notDurable counts a checkpoint that failed after its capture, and gives the failure its stage.
func (p *Processor) notDurable(err error) *protocol.Failure {
	stage, count := protocol.StagePersistence, &p.unsaved.persistence
	if fault.Has(err, fault.StateNotOwner) {
		stage, count = protocol.StageAuthority, &p.unsaved.authority
	} else if fault.Has(err, fault.StateReplication) {
		stage, count = protocol.StageReplication, &p.unsaved.replication
	}
	count.Add(1)
	return failureOf(err, stage)
}

// abort gives the checkpoint up.
func (s *state) abort(l *lanes.Lane) {
	l.Disarm(&s.deadline)
	s.givenUp++
	s.stored = nil
	s.slot.Abort()
}

// reset asks for a new lifetime. The instance is gone already.
func (s *state) reset() (next event, more bool) {
	s.epoch++
	mine := s.epoch
	pending, err := s.p.config.Resets.Request(s.where(), s.verdict, func(err error) {
		s.lane.Post(lanes.Func(func(l *lanes.Lane) {
			if s.epoch == mine && s.m.phase == resetting {
				s.advance(l, s.wasReset(err))
			}
		}))
	})
	if pending {
		return event{}, false
	}
	return s.wasReset(err), true
}

// wasReset takes up the end of a reset. The failure of a guest's own has no stage; the report names processor, domain and branch.
func (s *state) wasReset(err error) event {
	if err == nil {
		return event{kind: evReset}
	}
	if s.verdict != "" {
		s.unreset = s.p.diagnostic(&protocol.Failure{Stage: protocol.StageRecovery, Cause: err}, s.print, 0)
		return event{kind: evReset, outcome: faulty}
	}
	branch := "unbranched"
	if s.print != "" {
		branch = "branch " + s.print
	}
	s.unreset = within(fmt.Sprintf("wasm processor '%s' of domain '%s' could not reset its state (%s)", s.p.plan.Ref.Name, s.p.plan.Ref.Domain, branch), err)
	return event{kind: evReset, outcome: faulty}
}

// drop discards the instance with its tokens and timeouts.
func (s *state) drop(l *lanes.Lane) {
	s.clean()
	s.forget(l)
	if s.guest == nil {
		return
	}
	s.guest.Close()
	s.guest = nil
	s.token = s.ledger.Next()
	s.ledger = nil
	s.p.instances.Add(^uint64(0))
	if s.reason == nil {
		s.p.lost.Add(1)
	}
	put(&s.figures.memory, 0)
	put(&s.figures.held, 0)
}

// classCallback counts rows that ON GLOBAL ERROR IGNORE accepted though the guest did not decide over them.
const classCallback = "callback"

// settle decides over inputs without the guest.
func (s *state) settle(do effects) {
	switch {
	case do&doNackWork != 0:
		s.endWork(func(in *held.Input) { s.p.rows.nacked.Add(uint64(in.Fail(s.why()))) })
	case do&doAcceptWork != 0:
		s.endWork(func(in *held.Input) {
			s.ignored(in.Open())
			in.Succeed()
		})
	}
	if do&(doNackAll|doHoldAll) != 0 {
		s.writeOff(do)
	}
}

// writeOff ends all inputs of the branch, and all tokens but those of spares.
func (s *state) writeOff(do effects) {
	var spares held.Inputs
	if do&doSpare != 0 {
		spares = s.inputs.Spares(s.current, s.p.spareRoom())
	}
	if do&doNackAll != 0 {
		s.failAll()
	} else {
		for _, in := range s.inputs {
			in.Ignore()
			s.done = append(s.done, in)
		}
	}
	if s.inputs = spares; s.ledger != nil {
		s.ledger.WriteOff(func(first uint64) bool { return spares.Find(first) != nil })
	}
}

// spareRoom is the bytes of spares that a branch keeps over a further failure: a guest that has forgotten them never names them.
func (p *Processor) spareRoom() int64 {
	if runtime.Tight(p.config.Alloc) {
		return 0
	}
	return int64(p.terms.Load().memory)
}

// endWork ends the inputs of the callback: before they have tokens, or with an instance that goes.
func (s *state) endWork(end func(*held.Input)) {
	if s.fresh != nil {
		in := held.InputOf(s.fresh, 0)
		end(&in)
		s.fresh = nil
	}
	if s.current == nil {
		return
	}
	var in *held.Input
	if s.inputs, in = s.inputs.Remove(s.current.First); in != nil {
		end(in)
	}
	s.current = nil
}

// failAll acknowledges everything negatively that the branch has and no checkpoint covers.
func (s *state) failAll() {
	if s.fresh == nil && len(s.inputs) == 0 && len(s.done) == 0 {
		return
	}
	reason, rows := s.why(), 0
	if s.fresh != nil {
		rows += s.fresh.Rows()
		s.fresh.Fail(reason)
		s.fresh = nil
	}
	for _, in := range append(s.inputs, s.done...) {
		rows += in.Fail(reason)
	}
	s.p.rows.nacked.Add(uint64(rows))
	clear(s.inputs)
	clear(s.done)
	s.inputs, s.done, s.covers, s.current = s.inputs[:0], s.done[:0], s.covers[:0], nil
}

// release lets what the committed checkpoint covers succeed.
func (s *state) release() {
	kit := s.p.kit(s.lane)
	for i, in := range s.done {
		if in.Dropped > 0 {
			s.ignored(in.Dropped)
		}
		in.Succeed()
		s.done[i] = nil
		kit.putIntake(in)
	}
	s.done = s.done[:0]
	for i, in := range s.covers {
		in.Cover()
		s.covers[i] = nil
	}
	s.covers = s.covers[:0]
}

// note tells what the callback decided of a batch.
func (s *state) note(first uint64, fates []protocol.Fate) {
	live := false
	for _, f := range fates {
		if f == protocol.FateLive {
			live = true
			break
		}
	}
	if !live {
		return // the batch leaves as a whole
	}
	in := s.inputs.Find(first)
	in.Decided = nil
	for row, f := range fates {
		if f != protocol.FateLive && f != protocol.FatePast {
			in.Decided = append(in.Decided, uint32(row))
		}
	}
	if len(in.Decided) > 0 {
		s.covers = append(s.covers, in)
	}
}

// leaves is told a batch without live tokens: its columns go, its success waits for the checkpoint.
func (s *state) leaves(first uint64) {
	var in *held.Input
	if s.inputs, in = s.inputs.Remove(first); in != nil {
		in.Drop()
		s.done = append(s.done, in)
	}
}
