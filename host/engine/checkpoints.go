// SPDX-License-Identifier: Apache-2.0

package engine

import (
	"github.com/nervix-go/nervix/host/cluster/standby"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/host/node/wasmproc"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/osclock"
	"github.com/nervix-go/nervix/host/registry"
)

// guestCheckpoints are the node's checkpoints as one processor sees them: timed, and closed to it once its execution has panicked.
type guestCheckpoints struct {
	wasmproc.Checkpoints
	x                     *execution
	snapshot, persistence observe.Durations
	roster                *standby.Tracker // nil without peers
}

// Open implements wasmproc.Checkpoints.
func (c *guestCheckpoints) Open(p wasmproc.StateKey) wasmproc.Slot {
	return &guestSlot{Slot: c.Checkpoints.Open(p), of: c}
}

type guestSlot struct {
	wasmproc.Slot
	of      *guestCheckpoints
	since   vtime.Mono // when the stage at hand began
	written bool
}

// Begin implements wasmproc.Slot.
func (s *guestSlot) Begin() error {
	s.since = osclock.Mono()
	return s.Slot.Begin()
}

// Persist implements wasmproc.Slot.
func (s *guestSlot) Persist(done func(error)) (pending bool, err error) {
	if err := s.of.x.failed(); err != nil {
		return false, err
	}
	now := osclock.Mono()
	s.of.snapshot.Add(now.Sub(s.since))
	s.since = now
	s.written, err = s.Slot.Persist(done)
	return s.written, err
}

// Commit implements wasmproc.Slot.
func (s *guestSlot) Commit() {
	if s.written {
		s.of.persistence.Add(osclock.Mono().Sub(s.since))
	}
	s.Slot.Commit()
}

// readings are the metrics of a processor's checkpoints.
func (c *guestCheckpoints) readings(ref ident.Ref, failed wasmproc.CheckpointFailures) []observe.Reading {
	labels := func(stage string) []string {
		return []string{string(ref.Domain), ref.Kind.String(), string(ref.Name), c.x.engine.NodeName(), stage}
	}
	all := []observe.Reading{
		{Metric: observe.CheckpointSeconds, Durations: &c.snapshot, Labels: labels("snapshot")},
		{Metric: observe.CheckpointSeconds, Durations: &c.persistence, Labels: labels("persistence")},
		{Metric: observe.CheckpointFailuresTotal, Value: float64(failed.Authority), Labels: labels("authority")},
		{Metric: observe.CheckpointFailuresTotal, Value: float64(failed.Snapshot), Labels: labels("snapshot")},
		{Metric: observe.CheckpointFailuresTotal, Value: float64(failed.Persistence), Labels: labels("persistence")},
	}
	if c.roster != nil {
		all = append(all, observe.Reading{Metric: observe.CheckpointFailuresTotal, Value: float64(failed.Replication), Labels: labels("replication")})
	}
	return all
}

// tellOfEmptyGuests names, at the start of a node, the processors that ran with a store of format 1, which holds no guest state.
func (e *Engine) tellOfEmptyGuests(s *registry.State) {
	for _, name := range s.DomainNames() {
		d := s.Domains[name]
		for _, key := range d.Keys() {
			if key.Kind == ident.KindWASM && d.Generation > 0 && e.config.Store.Format() == 1 {
				e.config.Log.Info("the data folder holds no guest state yet: guests begin EMPTY, and their state is kept from here on", "domain", name, "processor", key.Name)
			}
		}
	}
}
