// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"slices"

	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/exactlyonce"
	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/keyed"
)

// epochState returns the newest state of the operator's group, or nil if it is in none.
func (o *Operator) epochState() *epoch.State {
	if o.config.Epochs == nil {
		return nil
	}
	return o.config.Epochs.State()
}

// ViewEpoch is View for reading a result table at a published epoch, or at Current. loaded is also false while
// the table has not heard of that epoch, and if it has expired because it is no longer pinned.
func (o *Operator) ViewEpoch(part int, n epoch.Number, f func(keyed.State)) (loaded, expired bool) {
	o.View(part, func(tables keyed.State) {
		// No step runs meanwhile, and the earlier ones have kept at least what the newest state pins.
		state := o.epochState()
		switch {
		case n == Current:
			loaded = true
		case state != nil && state.Phase != epoch.Unknown && n <= state.Epoch:
			loaded = n == state.Epoch || slices.Contains(state.Views[o.built.Ref.Name].Pinned, n)
			expired = !loaded
		}
		if loaded {
			f(tables)
		}
	})
	return loaded, expired
}

// inspectPass sets the fields of a status that depend on passes.
func (u *unit) inspectPass(s *status) {
	parcels := len(u.outbox.parcels)
	if d := u.pass; d != nil {
		s.backfilling, s.firstUnsent = !d.backfilled, d.queue.earliest[unsentKeys]
		u.inspectHandover(s)
		parcels -= d.undeleted[inPass] + d.undeleted[beforePass] + d.undeleted[immediate]
	}
	s.feeding = parcels > 0
}

// hasUnsent reports whether a result table has a backfill or published changes to send.
func (o *Operator) hasUnsent(s status) bool {
	if o.withdrawing() {
		return false
	}
	if s.backfilling || s.firstUnsent == Current {
		return s.backfilling
	}
	state := o.epochState()
	return state == nil || s.firstUnsent <= min(state.Views[o.built.Ref.Name].Published, epoch.Number(o.lastPass.Load()))
}

// PassProgress returns how far each unit of a result table is with its pass. It must not be called on a lane.
func (o *Operator) PassProgress() []exactlyonce.PassProgress {
	all := make([]exactlyonce.PassProgress, len(o.units))
	for i, u := range o.units {
		all[i].Sending = true
		u.lane.Call(func(*lanes.Lane) {
			if u.state != nil && !u.stepping && !u.broken && !o.closing.Load() {
				all[i] = u.passProgress()
			}
		})
	}
	return all
}

// SplitPass counts the pass in flight, if there is one, as not atomic. The units learn of that before any later
// acknowledgement.
func (o *Operator) SplitPass() {
	for _, u := range o.units {
		u.post(func(*lanes.Lane) {
			if d := u.pass; d.unacknowledged[inPass] > 0 {
				d.split = max(d.split, d.view.Pass)
			}
		})
	}
}

func (u *unit) passProgress() (p exactlyonce.PassProgress) {
	state, d := u.op.epochState(), u.pass
	if state == nil || state.Phase == epoch.Unknown {
		p.Sending = state != nil
		return p
	}
	u.currentMachine() // a new one may have a backfill
	pass := state.Views[u.op.built.Ref.Name].Pass
	p.Pass, p.InFlight = uint64(pass), d.unacknowledged[inPass] > 0

	// A backfill that waits for acknowledgements is no part of the pass.
	if d.queue.due(unsentKeys, pass) || !d.backfilled && !u.awaitsSink() {
		p.Paused = u.awaitsSink() || u.op.withdrawing()
		p.Suspended = !p.Paused && u.stopped()
		p.Sending = !p.Paused && !p.Suspended
	}

	// A change has paused the route. Either it is about to end, or it could not wait for the pass.
	if isPaused(u.op.Routes[0].Target) && (p.Sending || u.holdsChanges()) {
		p.Sending, p.Suspended = false, true
		return p
	}
	for _, parcel := range u.outbox.parcels {
		if parcel.class == inPass || parcel.class == beforePass || parcel.class == immediate && p.Paused {
			p.AddRows(u.writerOf(parcel).Stream, parcel.numbers)
		}
	}
	return p
}

// isPaused reports whether a change has paused the route into a relay.
func isPaused(target runtime.Target) bool {
	if subtasks, ok := target.(runtime.Scatter); ok {
		return slices.ContainsFunc(subtasks, isPaused)
	}
	route, ok := target.(interface{ Paused() bool })
	return ok && route.Paused()
}

// holdsChanges reports whether the outbox has changes that their relay has not admitted.
func (u *unit) holdsChanges() bool {
	ordered := func(p *parcel) bool { return p.class != unordered }
	return !u.exits[0].outlet.Empty() || u.outbox.retries > 0 ||
		slices.ContainsFunc(u.gathering.added, ordered) || slices.ContainsFunc(u.committing.added, ordered)
}

// HoldPasses stops the passes of a result table until AllowPasses, and returns the last that may have begun.
func (o *Operator) HoldPasses() epoch.Number {
	o.lastPass.Store(0) // units read the state first, so none can miss both
	if state := o.epochState(); state != nil {
		return state.Views[o.built.Ref.Name].Pass
	}
	return 0
}

// AllowPasses lets a result table send the passes up to last. Current allows all.
func (o *Operator) AllowPasses(last epoch.Number) {
	o.lastPass.Store(uint64(last))
	o.Wake()
}

// PassesSent reports whether the relay of a result table has the backfill and the allowed passes, as far as they
// fit in the outbox. It must not be called on a lane.
func (o *Operator) PassesSent() bool {
	sent := true
	for _, u := range o.units {
		u.lane.Call(func(*lanes.Lane) {
			d := u.pass
			switch {
			case u.stepping:
				sent = false
			case u.state != nil && !o.withdrawing():
				more := !d.backfilled || d.queue.due(unsentKeys, epoch.Number(o.lastPass.Load()))
				sent = sent && (more && d.full() || !more && !u.holdsChanges())
			}
		})
	}
	return sent
}

// Published returns the last published epoch of a result table, or 0.
func (o *Operator) Published() epoch.Number {
	if state := o.epochState(); state != nil {
		return state.Views[o.built.Ref.Name].Published
	}
	return 0
}

// Delivered reports whether the emitters of a result table have acknowledged its rows up to a published
// epoch. It must not be called on a lane.
func (o *Operator) Delivered(last epoch.Number) bool {
	delivered := true
	for _, u := range o.units {
		u.lane.Call(func(*lanes.Lane) {
			if u.state != nil && last > 0 {
				d := u.pass
				idle := !u.stepping && d.bytes == 0 && !d.queue.due(unsentKeys, last)
				delivered = delivered && d.backfilled && (d.passed >= last || idle)
			}
		})
	}
	return delivered
}
