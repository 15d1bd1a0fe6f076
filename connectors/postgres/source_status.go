// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/nervix-go/nervix/host/clock/osclock"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// statusInterval separates the queries for the size of the retained log.
const statusInterval = 2 * time.Second

const retainedLogQuery = `SELECT greatest(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
  ELSE pg_current_wal_lsn() END - restart_lsn, 0)::int8
FROM pg_catalog.pg_replication_slots WHERE slot_name = $1`

// watchRetainedLog updates s.retainedLog until ctx ends. It has a connection of its own, because the log
// grows fastest while the stream is blocked.
func (s *source) watchRetainedLog(ctx context.Context, side lookups, lease *sdk.Lease) {
	defer side.close()
	for lease.Check() == nil {
		size := int64(-1)
		_ = side.use(ctx, func(ctx context.Context) error { // the stream reports a server that fails
			rows, err := side.query(ctx, retainedLogQuery, s.slot.name)
			for _, row := range rows {
				size, err = strconv.ParseInt(string(row[0]), 10, 64)
			}
			return err
		})
		s.retainedLog.Store(size)
		signal(s.statusDue)
		if osclock.Wait(ctx, statusInterval) != nil {
			return
		}
	}
}

// Report implements sdk.Reporter.
func (s *source) Report(b *sdk.Batch) error {
	s.ledger.storeCheckpoints(b)
	status := descriptor.CaptureStatus{RetainedBytes: s.retainedLog.Load()}
	for i := 0; s.ledger != nil && i < len(s.ledger.progress); i++ {
		p := s.ledger.progress[i]
		if reason := s.ledger.obstacle.Load(); reason != nil && p.State == descriptor.SnapshotRunning {
			p.State, p.Detail = descriptor.SnapshotWaiting, *reason
		}
		if p.State != "" {
			status.Snapshots = append(status.Snapshots, p)
		}
	}
	if len(status.Snapshots) > descriptor.MaxSnapshots { // the complete ones are left out first
		slices.SortStableFunc(status.Snapshots, func(a, b descriptor.SnapshotProgress) int {
			return cmp.Compare(b.State, a.State)
		})
	}
	b.Capture(status)
	return nil
}

// signal wakes the receiver of a channel with room for one value.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
