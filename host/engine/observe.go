// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/node/runtime"
	"github.com/nervix-go/nervix/host/observe"
)

// Readings are the values of the metrics now.
func (e *Engine) Readings() []observe.Reading {
	var out []observe.Reading
	e.eachSound(func(x *execution) {
		out = x.readings(out)
	})
	return out
}

func (x *execution) readings(out []observe.Reading) []observe.Reading {
	me := x.engine.NodeName()
	add := func(m observe.Metric, ref ident.Ref, value uint64, more ...string) {
		labels := append([]string{string(ref.Domain), ref.Kind.String(), string(ref.Name), me}, more...)
		out = append(out, observe.Reading{Metric: m, Value: float64(value), Labels: labels})
	}
	traffic := func(ref ident.Ref, direction string, rows, batches uint64) {
		add(observe.MessagesTotal, ref, rows, direction)
		add(observe.BatchesTotal, ref, batches, direction)
	}
	for _, r := range x.relays {
		o := r.Observe()
		traffic(r.Ref(), "in", o.Rows, o.Batches)
		add(observe.RelayBufferLen, r.Ref(), o.Depth)
		add(observe.BranchInstances, r.Ref(), uint64(o.Branches))
		for reason, n := range o.Evictions {
			add(observe.BranchEvictionsTotal, r.Ref(), n, string(reason))
		}
	}
	for _, m := range x.components {
		ref, c := m.plan.Ref, m.Counts()
		rows, batches := sum(c.Received)
		traffic(ref, "in", rows, batches)
		rows, batches = sum(c.Sent)
		traffic(ref, "out", rows, batches)
		for reason, n := range c.Rejected {
			add(observe.RejectedTotal, ref, n, reason)
		}
	}
	for n, p := range x.guests() {
		ref, o := p.Plan.Ref, p.Observe()
		add(observe.BranchInstances, ref, uint64(o.Branches))
		add(observe.GuestRestartsTotal, ref, o.Lost)
		add(observe.GuestErrorsTotal, ref, o.ErrorsTotal)
		out = append(out, x.saves[n].readings(ref, o.Unsaved)...)
	}
	return out
}

func sum(edges []runtime.Passed) (rows, batches uint64) {
	for _, e := range edges {
		rows += e.Rows
		batches += e.Batches
	}
	return rows, batches
}
