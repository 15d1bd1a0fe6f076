// SPDX-License-Identifier: Apache-2.0

package wasmop

import (
	"bytes"
	"context"
	"sync/atomic"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/kernel/loss"
	"github.com/nervix-go/nervix/host/operator"
	"github.com/nervix-go/nervix/host/operator/runtime"
	"github.com/nervix-go/nervix/host/storage/state"
)

const (
	// timeoutRecordInterval is the least time between two updates of a timeoutRecord.
	timeoutRecordInterval = 100 * time.Millisecond
	// timeoutRecordDeadline bounds one update, which may wait for a replica or the leader.
	timeoutRecordDeadline = 5 * time.Second
	// lastTimeoutRecordDeadline bounds the update that a stop waits for.
	lastTimeoutRecordDeadline = time.Second
)

// A timeoutRecord stores whether any guest of a subtask awaits a timeout, so that the next run can mark the loss.
//
// It is a checkpoint beside those of the branches, and so is replicated and deleted with them. It holds the
// byte 1 while a guest waits, and is otherwise empty. A run that begins with such a record marks the views
// and emitters downstream before it overwrites it.
//
// No acknowledgement waits for the record, so a crash can lose the changes of one timeoutRecordInterval.
type timeoutRecord struct {
	op     *Operator
	losses runtime.LossRecorder
	// checked is set once the record of the earlier run has been read, and any loss marked. A live change
	// passes it on, because that hands the timeouts over or warns of their loss.
	checked atomic.Bool
	lock    chan struct{} // a cancellable mutex for update
}

// run keeps the record current until ctx ends.
func (r *timeoutRecord) run(ctx context.Context) {
	retry(ctx, r.update)
	for range osclock.Ticks(ctx, timeoutRecordInterval) {
		select {
		case <-r.op.AwaitedChanged():
			retry(ctx, r.update)
		case <-ctx.Done():
			return
		}
	}
}

// finish makes a last attempt to update the record, unless that would first have to mark a loss.
func (r *timeoutRecord) finish(ctx context.Context) {
	if !r.checked.Load() {
		return
	}
	ctx, cancel := osclock.WithTimeout(ctx, lastTimeoutRecordDeadline)
	defer cancel()
	_ = r.update(ctx) // a failure acts like a crash
}

// update writes the record if it has changed. It leaves that of an ended processor to the next run.
func (r *timeoutRecord) update(ctx context.Context) error {
	ctx, cancel := osclock.WithTimeout(ctx, timeoutRecordDeadline)
	defer cancel()
	select {
	case r.lock <- struct{}{}:
		defer func() { <-r.lock }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	env := &r.op.env
	slot := r.op.store.Checkpoints.Open(r.op.StateKey(state.TimeoutRecordBranch(env.Subtask)))
	defer slot.Close()
	stored, err := loadCheckpoint(ctx, slot)
	if err != nil && !state.IsCorrupt(err) { // a corrupt record counts as empty
		return err
	}
	if !r.checked.Load() && len(stored.State) > 0 {
		if err := r.markLoss(ctx, stored.Revision); err != nil {
			return err
		}
	}
	r.checked.Store(true)

	var next []byte
	awaits, ended := r.op.AwaitsTimeouts()
	if awaits {
		next = []byte{1}
	}
	if ended || env.Failed() != nil || bytes.Equal(stored.State, next) {
		return nil
	}
	return storeCheckpoint(ctx, slot, next)
}

// markLoss returns once the marks are durable. Calls with the same id count as one loss.
func (r *timeoutRecord) markLoss(ctx context.Context, id uint64) error {
	const cause = "a stop, restart, move or failover has lost pending timeouts of its guests"
	update := loss.Update{
		Op: loss.Add, Event: loss.Event{Kind: loss.MissedChange, Count: 1, Cause: cause}, IDs: []uint64{id},
	}
	durable := make(chan error, 1)
	if !r.losses.Record(r.op.ref, update, func() { durable <- nil }) {
		return nil
	}
	return await(ctx, durable)
}

func loadCheckpoint(ctx context.Context, slot operator.Slot) (operator.Checkpoint, error) {
	var loaded operator.Checkpoint
	done := make(chan error, 1)
	cached, pending, err := slot.Load(func(c operator.Checkpoint, err error) {
		loaded = c
		done <- err
	})
	if !pending {
		return cached, err
	}
	if err := await(ctx, done); err != nil {
		return operator.Checkpoint{}, err // the callback may still write loaded
	}
	return loaded, nil
}

func storeCheckpoint(ctx context.Context, slot operator.Slot, value []byte) error {
	if err := slot.Begin(); err != nil {
		return err
	}
	slot.Capture(value)
	done := make(chan error, 1)
	pending, err := slot.Persist(func(err error) { done <- err })
	if pending {
		err = await(ctx, done)
	}
	if err != nil {
		slot.Abort()
		return err
	}
	slot.Commit()
	return nil
}

func await(ctx context.Context, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
