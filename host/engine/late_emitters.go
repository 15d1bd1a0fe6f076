// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/registry"
)

// passedRows returns the late inputs of the emitters that a change adds, as far as this shard has sent
// them rows. It leaves out the emitters that the leader has marked in d. The lanes must not run meanwhile.
func (d *diff) passedRows(committed *registry.Domain) (passed []model.LateInput) {
	if d.from.domain == nil {
		return nil
	}
	for ref, a := range d.actions {
		if a != add || ref.Kind != ident.KindEmitter {
			continue
		}
		emitter := committed.MarkObject(keyOf(ref))
		if slices.ContainsFunc(committed.Marks, func(m loss.Mark) bool { return m.Origin == emitter }) {
			continue
		}
		for _, late := range model.LateInputs(d.from.graph.Catalog(), d.to.Catalog(), d.to.Catalog().Find(ref)) {
			if d.hasSentTo(late.Input.Name) {
				passed = append(passed, late)
			}
		}
	}
	return passed
}

// hasSentTo reports whether an operator that outlasts the change has sent rows to a relay.
func (d *diff) hasSentTo(relay ident.Name) bool {
	for _, c := range d.from.running(d.from.whole.Writers(relay)) {
		if d.actions[c.ref].stops() {
			continue
		}
		sent := c.op.Counts().Sent
		for i, route := range c.plan.Routes {
			if route.Relay.Ref.Name == relay && sent[i].Rows > 0 {
				return true
			}
		}
	}
	return false
}

// markLateEmitters marks the emitters of some results of passedRows. They must be in the current topology.
func (x *execution) markLateEmitters(passed []model.LateInput) {
	if x.engine.config.Simulation != nil || x.engine.config.CommitMarks == nil {
		return
	}
	for _, late := range passed {
		(&lossRecorder{x: x}).Record(late.Emitter, late.Mark(), func() {})
	}
}
