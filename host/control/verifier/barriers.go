// SPDX-License-Identifier: Apache-2.0

package verifier

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/host/flow/epoch"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	pollInterval = 100 * time.Millisecond
	// stallTimeout is how long a wait tolerates an operator that fails or does not advance.
	stallTimeout = time.Minute
)

// sourceStatus is part of the description of a mirror's ingestor.
type sourceStatus struct {
	LogPosition    uint64                          `json:"log_position"`
	TransientError string                          `json:"transient_error"`
	Snapshots      []struct{ Table, State string } `json:"snapshot_tables"`
	Unread         []struct{ Path, Reason string }
}

// sinkStatus is part of the description of an emitter.
type sinkStatus struct {
	Published      uint64
	Failures       uint64                 `json:"sink_failures"`
	TransientError string                 `json:"transient_error"`
	Queued         uint64                 `json:"queued_rows"`
	Pending        struct{ Count uint64 } `json:"pending_changes"`
}

// suspendedError is the reason why a table cannot be compared for now.
type suspendedError string

func (e suspendedError) Error() string { return string(e) }

// await polls until check reports done. It fails once check has reported a problem for stallTimeout.
func (t *table) await(ctx context.Context, check func() (done bool, problem error)) error {
	deadline := osclock.After(stallTimeout)
	backoff := osclock.Backoff{Min: pollInterval / 4, Max: 5 * pollInterval}
	for {
		done, problem := check()
		switch {
		case done, problem != nil && deadline.Left() <= 0:
			return problem
		case problem == nil:
			deadline = osclock.After(stallTimeout)
		}
		if err := cmp.Or(osclock.Wait(ctx, backoff.Next()), t.checkCurrent()); err != nil {
			return err
		}
	}
}

// awaitSource waits until the table has its snapshot, and all changes before a place in the source's
// log. It returns a suspendedError if that has to wait for a person.
func (t *table) awaitSource(ctx context.Context, logPosition uint64) error {
	var reached uint64
	return t.await(ctx, func() (bool, error) {
		var status sourceStatus
		if err := t.control.Status(ctx, t.ingestor, &status); err != nil {
			return false, err
		}
		for _, unread := range status.Unread {
			if unread.Path == descriptor.SuspendedTable(t.def.Inferred.Source) {
				return true, suspendedError(unread.Reason)
			}
		}
		state := t.snapshotState(status)
		switch {
		case state == descriptor.SnapshotComplete && status.LogPosition >= logPosition:
			return true, nil
		case status.TransientError != "":
			return false, errors.New(status.TransientError)
		case state == "", status.LogPosition == reached && state != descriptor.SnapshotRunning:
			return false, errors.New("the mirror does not catch up with its source; see DESCRIBE MIRROR")
		}
		reached = status.LogPosition
		return false, nil
	})
}

// snapshotState returns descriptor.SnapshotProgress.State, or "" if the source has not reported it.
func (t *table) snapshotState(status sourceStatus) string {
	for _, s := range status.Snapshots {
		if s.Table == t.def.Inferred.Source {
			return s.State
		}
	}
	return ""
}

// awaitTarget waits until the target has taken or rejected all changes up to an epoch. It does not wait for an
// emitter that fails while its table is missing, because that keeps its queue until a repair creates the table.
func (t *table) awaitTarget(ctx context.Context, last epoch.Number) error {
	var published uint64
	isMissing := sync.OnceValue(func() bool {
		page, err := t.probe(ctx, 0, new(time.Duration))
		return err == nil && page.Incarnation == ""
	})
	return t.await(ctx, func() (bool, error) {
		// An emitter also acknowledges the rows that it queues, so its queue is checked second.
		delivered, err := t.Engine.Delivered(ctx, t.domain, t.relation.Table.Ref, last)
		if err != nil {
			return false, err
		}
		status, err := t.sinkStatus(ctx)
		switch {
		case err != nil:
			return false, err
		case delivered && status.Queued == 0, status.TransientError != "" && isMissing():
			return true, nil
		case status.TransientError != "":
			return false, errors.New(status.TransientError)
		case status.Published != published:
			published = status.Published
			t.state.progress.Add(1)
		}
		return false, nil
	})
}

func (t *table) sinkStatus(ctx context.Context) (status sinkStatus, err error) {
	err = t.control.Status(ctx, t.emitter.Ref, &status)
	return status, err
}
