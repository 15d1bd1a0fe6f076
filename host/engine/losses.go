// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/host/flow/epoch/driver"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/model/generations"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/registry"
)

// markTimeout bounds one attempt to commit marks.
const markTimeout = 5 * time.Second

// commitMarks implements losslog.Config.Commit.
func (e *Engine) commitMarks(ctx context.Context, command *registry.UpdateMarks) error {
	attempt, cancel := osclock.WithTimeout(ctx, markTimeout)
	defer cancel()
	revision, err := e.config.CommitMarks(attempt, command)
	if err != nil {
		if ctx.Err() == nil {
			e.config.Log.Warn("an incomplete table or view cannot be marked; retrying",
				"domain", command.Domain, "error", err)
		}
		return err
	}
	return e.await(ctx, func() bool { return e.mu.revision >= revision })
}

// lossRecorder returns nil for an operator whose losses never mark anything.
func (s site) lossRecorder() runtime.LossRecorder {
	config := &s.x.engine.config
	marksItself := ast.IsGenerated(s.plan.Definition) || s.ref.Kind == ident.KindEmitter
	switch {
	case config.Simulation != nil && marksItself:
		return config.Simulation.Losses
	case config.Simulation != nil, config.CommitMarks == nil:
		return nil
	case marksItself:
		return &lossRecorder{x: s.x, epochs: s.epochs}
	}
	return &lossRecorder{x: s.x, causePrefix: s.ref.Kind.String() + " " + string(s.ref.Name) + ": "}
}

// lossRecorder implements runtime.LossRecorder. An operator can outlive a generation of its table, and can
// get new readers, so the objects to mark are those of the current topology.
type lossRecorder struct {
	x *execution
	// epochs is nil for an NSPL processor.
	epochs *driver.Port
	// causePrefix names an NSPL operator in the marks of the views behind it.
	causePrefix string

	mu       sync.Mutex
	revision ident.Revision // of the definitions for which objects is valid
	objects  map[ident.Ref][]loss.Object
}

// Record implements runtime.LossRecorder.
func (r *lossRecorder) Record(ref ident.Ref, u loss.Update, durable func()) (wait bool) {
	objects := r.objectsOf(ref)
	if len(objects) == 0 && ref.Kind == ident.KindEmitter && (u.Kind == loss.NulledValue || u.Kind == loss.MissedChange) {
		// No error policy or counter shows this loss, so it also marks an emitter outside SQL.
		if object := r.x.current().domain.MarkObject(keyOf(ref)); object != (loss.Object{}) {
			objects = []loss.Object{object}
		}
	}
	if u.Kind == loss.MissedChange && hasGuestTimeouts(ref.Kind) { // likewise for lost timeouts
		objects = slices.Concat(objects, r.emittersOutsideSQL(ref))
	}
	if u.Op == loss.SetConflict { // conflicts end with their table
		objects = nil
		if d := r.x.current().domain; d.Definitions.Has(keyOf(ref)) {
			objects = []loss.Object{d.PartMarkObject(keyOf(ref))}
		}
	}
	if u.Cause != "" {
		u.Cause = r.causePrefix + u.Cause
	}
	if u.Op == loss.AddWeights && len(objects) == 1 {
		u.NextEpoch = r.nextEpoch(ref)
	}
	// pending counts the updates to wait for, and this call. So durable runs only if the result is true.
	var pending atomic.Int32
	pending.Store(1)
	committed := func() {
		if pending.Add(-1) == 0 {
			durable()
		}
	}
	ids := u.IDs
	for _, object := range objects {
		u.IDs = slices.Clone(ids)
		pending.Add(1)
		if !r.x.engine.losses.Record(r.x.shard.Domain, object, u, committed) {
			pending.Add(-1)
		}
	}
	return pending.Add(-1) > 0
}

// emittersOutsideSQL returns the emitters downstream of an operator that model.LossTargets omits.
func (r *lossRecorder) emittersOutsideSQL(operator ident.Ref) (objects []loss.Object) {
	t := r.x.current()
	definitions := t.graph.Catalog()
	for _, ref := range definitions.AllDownstream(operator) {
		if ref.Kind == ident.KindEmitter && !model.ReadsSQL(definitions, ref) {
			objects = append(objects, t.domain.MarkObject(keyOf(ref)))
		}
	}
	return objects
}

// WasReported implements stateful.MarkReader.
func (r *lossRecorder) WasReported(table ident.Ref, subtask uint64) bool {
	d := r.x.current().domain
	if !d.Definitions.Has(keyOf(table)) {
		return false
	}
	return r.x.engine.losses.WasReported(r.x.shard.Domain, d.PartMarkObject(keyOf(table)), subtask)
}

// nextEpoch returns loss.Update.NextEpoch for the rows that an operator has skipped.
func (r *lossRecorder) nextEpoch(ref ident.Ref) (next uint64) {
	if r.epochs == nil {
		return 0
	}
	t, state := r.x.current(), r.epochs.State()
	plan := t.whole.ByRef(ref)
	if plan == nil || state == nil || state.Phase == epoch.Unknown {
		return 0
	}
	definitions := t.graph.Catalog()
	view := definitions.Declared(ref)
	for _, reader := range t.whole.Downstream([]*model.Node{plan}) {
		if reader.Ref.Kind == ident.KindResultTable && definitions.Declared(reader.Ref) == view {
			next = max(next, uint64(state.View(reader.Ref.Name).Published)+1)
		}
	}
	return next
}

func (r *lossRecorder) objectsOf(ref ident.Ref) []loss.Object {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.x.current()
	if r.objects == nil || r.revision != t.domain.Model {
		r.revision = t.domain.Model
		r.objects = make(map[ident.Ref][]loss.Object)
	}
	objects, known := r.objects[ref]
	if known {
		return objects
	}
	if part, ok := generations.MarkedPart(t.graph.Catalog(), ref); ok {
		r.objects[ref] = []loss.Object{t.domain.PartMarkObject(keyOf(part))}
		return r.objects[ref]
	}
	for _, target := range model.LossTargets(t.graph.Catalog(), ref) {
		if object := t.domain.MarkObject(keyOf(target)); object != (loss.Object{}) {
			objects = append(objects, object)
		}
	}
	r.objects[ref] = objects
	return objects
}
