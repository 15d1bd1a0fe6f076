// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"context"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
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
	markable := ast.IsGenerated(s.plan.Definition) || s.ref.Kind == ident.KindEmitter
	if markable && config.Simulation != nil {
		return config.Simulation.Losses
	}
	if !markable || config.CommitMarks == nil {
		return nil
	}
	return &lossRecorder{x: s.x}
}

// lossRecorder implements runtime.LossRecorder. An operator can outlive a generation of its table, so the
// object to mark is that of the current topology.
type lossRecorder struct {
	x *execution

	mu       sync.Mutex
	revision ident.Revision // of the definitions for which objects is valid
	objects  map[ident.Ref]loss.Object
}

// Record implements runtime.LossRecorder.
func (r *lossRecorder) Record(ref ident.Ref, u loss.Update, durable func()) (wait bool) {
	object := r.objectOf(ref)
	if object == (loss.Object{}) && ref.Kind == ident.KindEmitter && u.Kind == loss.NulledValue {
		// No error policy or counter shows this loss, so it also marks an emitter outside SQL.
		object = r.x.current().domain.MarkObject(keyOf(ref))
	}
	return object != loss.Object{} && r.x.engine.losses.Record(r.x.shard.Domain, object, u, durable)
}

func (r *lossRecorder) objectOf(ref ident.Ref) loss.Object {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.x.current()
	if r.objects == nil || r.revision != t.domain.Model {
		r.revision = t.domain.Model
		r.objects = make(map[ident.Ref]loss.Object)
	}
	object, known := r.objects[ref]
	if !known && (ref.Kind != ident.KindEmitter || model.ReadsSQL(t.graph.Catalog(), ref)) {
		object = t.domain.MarkObject(keyOf(ref))
	}
	r.objects[ref] = object
	return object
}
