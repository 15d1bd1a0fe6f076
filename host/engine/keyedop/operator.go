// SPDX-License-Identifier: Apache-2.0

package keyedop

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/flow/origin"
	"github.com/nervix-go/nervix/host/kernel/batch"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/model"
	"github.com/nervix-go/nervix/host/observe"
	"github.com/nervix-go/nervix/host/observe/describe"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/operator/stateful"
	"github.com/nervix-go/nervix/host/registry"
	"github.com/nervix-go/nervix/host/storage/keyed"
	"github.com/nervix-go/nervix/host/storage/state"
	"github.com/nervix-go/nervix/wasm/protocol"
)

// Operator is a running operator with keyed state.
type Operator struct {
	*stateful.Operator
	// MakesRows, if set, reports whether the operator emits rows that no input causes, as the write log
	// does. It must be set before the operator starts.
	MakesRows func() bool

	backend *Backend
	ref     ident.Ref
	id      keyed.ID
	clock   operator.Clock
}

var _ operator.Stateful = (*Operator)(nil)

// New builds an operator that has no inputs attached yet. It sets c.Open and c.Failed.
func (b *Backend) New(c stateful.Config, env operator.Env) *Operator {
	ref := c.Plan.Ref
	id := b.id(env.Domain, ref, env.Subtask.Index)
	d, shard := env.Domain, env.Shard
	c.Failed = env.Failed
	if b.Transient {
		counter, _ := b.unwritten.LoadOrStore(id, new(atomic.Int32))
		c.Unwritten = counter.(*atomic.Int32)
	}
	c.Open = func(ctx context.Context, partitions int) ([]keyed.Log, error) {
		if c.Unwritten != nil && c.Unwritten.Load() > 0 {
			const text = "its state was only in memory and is lost; run it again, with --data to survive such a failure"
			return nil, fault.New(fault.StateUnreadable, "keyedop.Open", ref, text, nil)
		}
		b.Reading.RLock()
		defer b.Reading.RUnlock()
		b.closeStopped(func(s *StoppedState) bool { return s.id.Ref == id.Ref })
		if err := b.Rescale(ctx, d, ref); err != nil {
			return nil, err
		}
		logs, err := b.open(ctx, d, shard, id, partitions)
		if err != nil || c.Region == nil {
			return logs, err
		}
		if err := state.PrepareGroups(ctx, logs...); err != nil {
			for _, log := range logs {
				log.Close()
			}
			return nil, err
		}
		return logs, nil
	}
	o := &Operator{Operator: stateful.New(c), backend: b, ref: ref, id: id, clock: env.Clock}
	if predecessor, ok := env.Predecessor.(*Operator); ok {
		o.Inherit(predecessor.Operator)
	}
	context.AfterFunc(env.Context, env.Clock.Notify(o.Wake))
	return o
}

// Hold implements runtime.NoNewRows and runtime.NoBackpressure.
func (o *Operator) Hold(h runtime.Hold) (release func()) {
	switch {
	case h.Level == runtime.NoNewRows && o.MakesRows != nil && o.MakesRows():
		return o.Throttle()
	case h.Level == runtime.NoNewRows:
		return o.HoldQueue()
	case h.Level == runtime.NoBackpressure:
		suspend := o.ref.Kind != ident.KindResultTable // which still has to send its published changes
		return o.BufferInput(suspend)
	}
	return func() {}
}

// Observation describes the operator and its state.
func (o *Operator) Observation(detail runtime.Detail) runtime.Observation {
	all := runtime.Observation{Retrying: o.retryReason()}
	if detail == runtime.OnlyRetrying {
		return all
	}
	state := o.Observe()
	state.Forwards = o.Forwards()
	_, state.KeysRetrying, _ = o.RunnerFailures()
	if detail.Has(runtime.WithDiskUse) {
		state.GrowthBytes, state.OutOfSpace = o.GrowthBytes(), o.OutOfSpace()
	}
	all.State, all.Failing = &state, state.Blocked != nil
	if all.Failing && state.Restored {
		all.Blocked = state.Blocked.Error()
	}
	return all
}

// retryReason returns runtime.Observation.Retrying.
func (o *Operator) retryReason() string {
	switch o.ref.Kind {
	case ident.KindResultTable: // it has stored the results that fail
	case ident.KindInvoker:
		if _, blocked, _ := o.RunnerFailures(); blocked {
			return "some of its keys wait for a retry"
		}
	default: // the results of the other kinds wait in their outboxes
		if err := o.Blocked(); err != nil {
			return err.Error()
		}
	}
	return ""
}

// Pause implements operator.Stateful. The state is durable as it is, so nothing has to be emitted.
func (o *Operator) Pause(ctx context.Context, _ model.Module) (resume func(), err error) {
	return o.Operator.Pause(ctx)
}

// Drain implements operator.Stateful. Rows in the state are acknowledged, so a drain leaves them there.
func (o *Operator) Drain() bool { return false }

// RetentionHints implements operator.Stateful. The operator never retains unacknowledged rows.
func (o *Operator) RetentionHints() (drain, timer string) { return "", "" }

// Snapshot implements operator.Stateful. Acknowledgements have waited for all that the next owner needs.
func (o *Operator) Snapshot(context.Context) {}

// Restore implements operator.Stateful. Start has restored the timers.
func (o *Operator) Restore(_, _ context.Context) {}

// PrepareReset implements operator.Stateful. No statement resets keyed state by itself.
func (o *Operator) PrepareReset(context.Context, registry.ResetScope, *batch.Key) (operator.PreparedReset, error) {
	return operator.PreparedReset{}, fault.New(fault.StateMisuse, "reset", o.ref, "its state cannot be reset", nil)
}

// CanInstall implements operator.Stateful.
func (o *Operator) CanInstall(d *registry.Domain, _ *model.Graph) bool {
	generation, _ := o.backend.generation(d, o.ref)
	return generation == o.id.Generation
}

// Install implements operator.Stateful. A new plan arrives through Reconfigure.
func (o *Operator) Install(*registry.Domain, *model.Graph) {}

// Instances implements operator.Stateful. Branches in keyed state are entries, not instances that
// another node would have to start.
func (o *Operator) Instances() int { return 0 }

// Inspect implements operator.Stateful.
func (o *Operator) Inspect(_ *registry.Domain, into *describe.Observation) {
	live := o.Observe()
	if !live.Restored {
		return
	}
	into.State = &describe.StateObservation{
		Branches: uint64(live.Branches), Keys: uint64(live.Keys), Rows: uint64(max(live.Rows, 0)), Bytes: uint64(live.Bytes),
		Late: live.Late, Partial: live.Partial, Duplicates: live.Duplicates, Conflicts: live.Conflicts,
		EventTime: live.EventTime, HeldBy: live.HeldBy, Owed: uint64(max(-live.Rows, 0)),
		ExpiryPaused: live.ExpiryPaused, TimeHeld: live.TimeHeld, HandingOver: live.Transitioning,
	}
	if live.Violation != "" {
		into.State.Violation, into.State.Violations = live.Violation, live.Rows
	}
	if live.Watermark != origin.NoTime {
		into.State.Watermark = &live.Watermark
	}
	if live.Blocked != nil {
		into.State.Blocked = live.Blocked.Error()
	}
	if last, _, ok := o.RunnerFailures(); ok {
		into.WASM = &describe.WASMObservation{Omitted: uint64(live.Branches), ReorderedTimeouts: o.ReorderedTimers()}
		if last.Err != nil {
			at := time.Unix(0, last.At.NS())
			into.WASM.Errors = []describe.WASMError{{
				At: at, Code: fault.CodeOf(last.Err), Text: last.Err.Error(), Stack: protocol.StackOf(last.Err),
			}}
		}
	}
}

// Metrics implements operator.Stateful.
func (o *Operator) Metrics() []observe.Reading {
	ref, live := o.ref, o.Observe()
	labels := []string{string(ref.Domain), ref.Kind.String(), string(ref.Name), o.backend.Node.String()}
	all := []observe.Reading{
		{Metric: observe.StateKeys, Value: float64(live.Keys), Labels: labels},
		{Metric: observe.StateBytes, Value: float64(live.Bytes), Labels: labels},
	}
	if o.Forwards() {
		all = append(all, observe.Reading{Metric: observe.DuplicatesTotal, Value: float64(live.Duplicates), Labels: labels})
	}
	if live.EventTime {
		all = append(all, observe.Reading{Metric: observe.LateTotal, Value: float64(live.Late), Labels: labels})
	}
	if now, ok := o.clock.Now(); ok && live.EventTime && live.Watermark != origin.NoTime {
		lag := (float64(now.NS()) - float64(live.Watermark)) / 1e9
		all = append(all, observe.Reading{Metric: observe.WatermarkLagSeconds, Value: lag, Labels: labels})
	}
	return all
}
