// SPDX-License-Identifier: Apache-2.0

package wasmproc

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/wasmproc/inputs"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// state is one branch. It drives the branch's machine, and only its lane may access it.
type state struct {
	p             *Processor
	b             *runtime.Branch
	lane          *lanes.Lane
	print         string // fingerprint, empty when unbranched
	place, listed int    // in the lane's lists
	closed        bool

	m        machine
	turn     turn
	instance instance
	pending  inputs.Pending
	storage  storage
	trouble  trouble
	binding  []byte // what the latest input read as relay_state

	senders []*sender
	faults  []*runtime.Faults
	metrics metrics
}

// trouble holds the causes that error reports and negative acknowledgements cite.
type trouble struct {
	failure  *protocol.Failure // the newest; it stays until an instance works again
	revision uint64            // of the saved state that failure is about
	unreset  error             // a reset that failed
	reason   error             // of negative acknowledgements without a failure: the end of the branch, a reset
	verdict  protocol.Stage    // of the refusal that a reset was asked for; empty when the guest asked
}

// Fingerprint names a branch in diagnostics: all 32 bytes of the digest that batch.Key.Fingerprint
// shows half of.
func Fingerprint(key *batch.Key) string {
	if key == nil {
		return ""
	}
	sum := sha256.Sum256([]byte(string(key.Branch) + "\x00" + key.Text))
	return hex.EncodeToString(sum[:])
}

func errEvicted(ref ident.Ref) error {
	return fault.New(fault.WasmEvicted, "wasmproc.Evicted", ref,
		"the branch was evicted by its TTL or instance limit while its guest held the input", nil)
}

// advance steps the machine and performs its effects until one is asynchronous or the work is done.
func (s *state) advance(l *lanes.Lane, e event) {
	for more := true; more; {
		s.markFailedTimeout(e)
		e, more = s.perform(l, s.m.step(e))
	}
	if s.turn.finished {
		s.turn.finished = false
		s.finish(l)
	}
}

// perform executes effects in order. If the last one completes at once, it returns the resulting
// event.
func (s *state) perform(l *lanes.Lane, do effects) (next event, more bool) {
	if do&doReport != 0 {
		s.report()
	}
	if do&doDispatch != 0 {
		s.dispatch(l)
	}
	if do&(doNackWork|doAcceptWork|doNackAll|doHoldAll) != 0 {
		s.settle(do)
	}
	if do&doCommit != 0 {
		s.storage.slot.Commit()
		put(&s.metrics.committed, s.metrics.latest.Load())
		s.metrics.stage.Store(uint32(StageReplicaConfirmed))
	}
	if do&doRelease != 0 {
		s.pending.Release(s.ignored)
	}
	if do&doAbort != 0 {
		s.abort(l)
	}
	if do&doDrop != 0 {
		s.drop(l)
	}
	if do&doFinish != 0 {
		s.turn.finished = true
	}
	switch {
	case do&doReset != 0:
		return s.reset()
	case do&doLoad != 0:
		return s.load()
	case do&doCreate != 0:
		return s.create(l), true
	case do&doRun != 0:
		return s.run(l), true
	case do&doSave != 0:
		return s.save(l), true
	case do&doPersist != 0:
		return s.persist(l)
	case do&doRenew != 0:
		return s.recycle(l), true
	default:
		return event{}, false
	}
}

// report reports the current failure.
func (s *state) report() {
	if s.trouble.unreset != nil {
		s.p.report(s.trouble.unreset, 0)
		s.trouble.unreset = nil
		return
	}
	s.p.report(s.p.diagnostic(s.trouble.failure, s.print, s.trouble.revision), s.pending.FirstRow)
}

// fail notes a failure for reports and negative acknowledgements. revision is that of the saved state
// concerned, or 0.
func (s *state) fail(f *protocol.Failure, revision uint64) {
	s.trouble.failure, s.trouble.revision = f, revision
}

// why is the reason of negative acknowledgements.
func (s *state) why() error {
	switch {
	case s.trouble.reason != nil:
		return s.trouble.reason
	case s.trouble.failure != nil:
		return s.p.diagnostic(s.trouble.failure, s.print, s.trouble.revision)
	default:
		return fault.New(fault.WasmReset, "wasmproc", s.p.plan.Ref, "the guest asked for a reset of its state", nil)
	}
}

// list puts the branch among those whose inputs are reported alive; unlist takes it out when it has none.
func (s *state) list() { s.p.kit(s.lane).list(s) }

func (s *state) unlist() {
	if !s.pending.Undecided() {
		s.p.kit(s.lane).unlist(s)
	}
}

// end ends the branch: what it holds fails with reason. While a guest call runs it ends when the call
// returns.
func (s *state) end(l *lanes.Lane, reason error) {
	if s.closed || s.trouble.reason != nil {
		return
	}
	s.trouble.reason = reason
	s.advance(l, event{kind: evEnd})
	if s.m.phase == ended && !s.closed {
		s.close(l)
	}
}

// close releases the resources of a branch whose machine has ended.
func (s *state) close(l *lanes.Lane) {
	s.closed = true
	s.stopped()
	s.pending.FailQueue(s.trouble.reason)
	for _, x := range s.senders {
		if x != nil {
			x.drop(s.trouble.reason)
		}
	}
	s.unlist()
	s.storage.slot.Close()
	if s.turn.blocked == 0 {
		s.unhold(l)
	}
	p := s.p
	for high := p.handles.Load(); s.instance.handle-1 > high && !p.handles.CompareAndSwap(high, s.instance.handle-1); high = p.handles.Load() {
	}
	p.kit(l).discharge(s)
	p.live.remove(s)
	p.leave()
}

// classCallback counts rows that ON GLOBAL ERROR IGNORE accepted though the guest did not decide over them.
const classCallback = "callback"

// settle acknowledges or fails inputs that the guest has not decided.
func (s *state) settle(do effects) {
	if do&(doNackWork|doAcceptWork) != 0 {
		if in := s.pending.Withdraw(); in != nil && do&doNackWork != 0 {
			s.p.rows.nacked.Add(uint64(in.Fail(s.why())))
		} else if in != nil {
			s.ignored(in.Open())
			in.Succeed()
		}
	}
	if do&(doNackAll|doHoldAll) == 0 {
		return
	}
	var spares inputs.Retained
	if do&doSpare != 0 {
		spares = s.pending.Retained.Spares(s.pending.Current, s.p.spareRoom())
	}
	if do&doNackAll != 0 {
		s.p.rows.nacked.Add(uint64(s.pending.FailAll(s.why(), spares)))
	} else {
		s.pending.IgnoreAll(spares)
	}
}

// spareRoom limits the bytes of spares that survive another failure. A guest that has forgotten them
// never releases them.
func (p *Processor) spareRoom() int64 {
	if runtime.Tight(p.config.Alloc) {
		return 0
	}
	return int64(p.installed.Load().memory)
}
