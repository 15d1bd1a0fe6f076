// SPDX-License-Identifier: Apache-2.0

// Package reingestor moves rows from one branch to another: each route keeps their key, builds a new one or drops it. Rows keep their
// acknowledgements and watermarks, and those that share the old key and the new one keep their order.
package reingestor

import (
	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/flow/lanes"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/operator/joinfilter"
	"github.com/nervix-go/nervix/host/operator/runtime"
)

// Reingestor is a running reingestor.
type Reingestor struct {
	*runtime.Base
	// JoinFilter is nil unless rows are dropped by their join keys. It must be set before any row arrives.
	JoinFilter *joinfilter.Scan
}

// exit is what a partition of incoming keys has for one route.
type exit struct {
	outlet *runtime.Outlet
	faults *runtime.Faults
	// groupKeys is nil unless the computed keys are replaced.
	groupKeys []arrow.Array
}

// New builds a reingestor without inputs attached.
func New(s runtime.Setup) *Reingestor {
	r := &Reingestor{}
	r.Base = runtime.NewBase(s, runtime.Config{Stateless: true}, r)
	return r
}

// Open implements runtime.Handler.
func (r *Reingestor) Open(l *lanes.Lane, b *runtime.Branch) {
	exits, alive := make([]exit, len(r.Routes)), r.Node().Alive(l)
	for i, plan := range r.Plan.Routes {
		exits[i].faults = r.NewFaults(i, l, b)
		if to := plan.Relay.Branch; plan.Key != nil {
			exits[i].outlet = runtime.NewKeyedOutlet(r.Routes[i], to, r.Lanes, l, b, alive)
			exits[i].groupKeys = r.groupKeys(to)
		} else {
			exits[i].outlet = runtime.NewOutlet(r.Routes[i], l, b, alive)
		}
	}
	b.State = exits
}

// Handle implements runtime.Handler.
func (r *Reingestor) Handle(l *lanes.Lane, b *runtime.Branch, input int, in *batch.Batch) {
	w := r.Benches.At(l)
	defer w.End()
	r.AllowSections(l)
	exits := b.State.([]exit)
	work, ok := r.Sift(l, input, in, func(route int) *runtime.Faults { return exits[route].faults })
	if ok && r.JoinFilter != nil {
		work.Rows = r.JoinFilter.Select(work.In.Record, work.Rows)
		ok = work.Rows == nil || runtime.Dense(work.In.Record, work.Rows) || work.CopyOut(w) != nil
	}
	if !ok {
		return
	}
	work.Begin(w)
	for i, x := range exits {
		if work.Construct(l, w, r.Plan.Routes[i].Construct, r.Routes[i], x.faults) {
			r.send(l, w, &work, i, x)
		}
	}
	work.In.Settle()
}

// send buffers what a route keeps: under new keys, under the old ones, or without any.
func (r *Reingestor) send(l *lanes.Lane, w *runtime.Workbench, work *runtime.Passing, route int, x exit) {
	plan, rows := &r.Plan.Routes[route], w.Kept(work.Rows)
	if plan.Key != nil {
		keyed, failures := w.Keys(plan.Key, rows)
		if len(failures) > 0 {
			work.Report(l, w, x.faults, failures)
		}
		piece, lin := work.Piece(w, r.Routes[route], keyed)
		if x.groupKeys != nil && piece.Len() > 0 {
			hashes := arrow.GetValues[int64](w.Key.Columns[0].Data(), 1)
			x.outlet.AddHashed(l, piece, x.groupKeys, hashes, lin, work.Now)
		} else {
			x.outlet.AddRekeyed(l, piece, w.Key.Columns, lin, work.Now)
		}
		return
	}
	piece, lin := work.Piece(w, r.Routes[route], rows)
	if plan.Relay.Branch != nil {
		piece.Groups = batch.SelectGroups(work.In.Groups, rows)
	}
	x.outlet.Add(l, piece, lin, work.Now)
}
