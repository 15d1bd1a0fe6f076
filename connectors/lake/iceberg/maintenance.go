// SPDX-License-Identifier: Apache-2.0

package iceberg

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/nervix-go/nervix/host/clock/osclock"
)

const (
	// maintenanceProperty is true for a table that the sink compacts and expires. CREATE IF MISSING sets it.
	maintenanceProperty = "nervix.maintenance"
	// compactionOnly, as the value of that property, leaves the expiry and all deleting to a service.
	compactionOnly = "compaction"
	// idleMaintenance is the interval of maintenance without commits.
	idleMaintenance = 10 * time.Minute
	// maintenanceBackoff follows a failure, so that it does not delay every commit.
	maintenanceBackoff = time.Minute
	// During a backlog, compaction would copy rows that the next commits replace. After a bulk commit it
	// therefore waits for a pause of bulkPause, or for maxBulkCommits of them.
	bulkPause      = 5 * time.Second
	maxBulkCommits = 32
)

// isMaintained reports whether the sink expires the snapshots of t, and may delete its files.
func isMaintained(t *table.Table) bool {
	return t.Metadata().Version() == 2 && t.Properties().GetBool(maintenanceProperty, false)
}

// isCompacted reports whether the sink compacts t.
func isCompacted(t *table.Table) bool {
	return isMaintained(t) || t.Metadata().Version() == 2 && t.Properties()[maintenanceProperty] == compactionOnly
}

// maintainer is the goroutine that maintains the table after each commit. Rows are staged meanwhile, but the
// next commit waits for the table's lock, which also guards sink.contents.
type maintainer struct {
	due     chan bool // the value is true after a bulk commit
	finish  func()    // makes it return once nothing is due
	cancel  context.CancelFunc
	stopped chan struct{}
}

// requestMaintenance starts the maintainer if the table needs one, and wakes it.
func (s *sink) requestMaintenance(t *table.Table, bulk bool) {
	if !isCompacted(t) {
		return
	}
	if s.maintainer == nil {
		ctx, cancel := context.WithCancel(context.Background())
		finishing := make(chan struct{})
		s.maintainer = &maintainer{
			due: make(chan bool, 1), finish: sync.OnceFunc(func() { close(finishing) }),
			cancel: cancel, stopped: make(chan struct{}),
		}
		go s.runMaintainer(ctx, finishing)
	}
	select {
	case s.maintainer.due <- bulk:
	default:
	}
}

func (s *sink) runMaintainer(ctx context.Context, finishing <-chan struct{}) {
	m := s.maintainer
	defer close(m.stopped)
	idle := osclock.NewAlarm(idleMaintenance)
	defer idle.Stop()
	skipped := 0 // commits since the last maintenance
	for due := m.due; ; {
		select {
		case bulk := <-due:
			if (bulk || skipped > 0) && skipped < maxBulkCommits {
				skipped++
				if bulk {
					idle.Reset(bulkPause)
				}
				continue
			}
		case <-idle.C():
		case <-finishing:
			if len(due) > 0 {
				continue
			}
			if skipped == 0 {
				return
			}
		}
		skipped = 0
		err := s.maintain(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil, errors.Is(err, errConflict):
			if err == nil {
				s.report(maintenanceFails, nil)
			}
			due = m.due
			idle.Reset(idleMaintenance)
		default:
			s.report(maintenanceFails, err)
			due = nil
			idle.Reset(maintenanceBackoff)
		}
	}
}

// drainTimeout bounds the maintenance that a stop waits for.
const drainTimeout = 5 * time.Second

// Drain implements sdk.Drainer. Without it, a table that only short runs write would never be maintained.
func (s *sink) Drain(ctx context.Context) error {
	if m := s.maintainer; m != nil {
		ctx, cancel := osclock.WithTimeout(ctx, drainTimeout)
		defer cancel()
		m.finish()
		select {
		case <-m.stopped:
		case <-ctx.Done():
		}
	}
	return nil
}

func (s *sink) stopMaintainer() {
	if m := s.maintainer; m != nil {
		m.cancel()
		m.finish()
		<-m.stopped
	}
}

// maintain compacts until nothing is due, and expires snapshots. A waiting commit goes between the
// steps. A failure of either does not prevent the other.
func (s *sink) maintain(ctx context.Context) error {
	var expiryErr error
	for {
		t, again, compactionErr := s.compactionStep(ctx)
		if t != nil && isMaintained(t) && expiryErr == nil {
			expiryErr = s.expire(ctx, t)
		}
		if again {
			continue
		}
		// A conflict is not reported, so it must not hide the other error.
		if errors.Is(compactionErr, errConflict) {
			return cmp.Or(expiryErr, compactionErr)
		}
		if errors.Is(expiryErr, errConflict) {
			return cmp.Or(compactionErr, expiryErr)
		}
		return errors.Join(compactionErr, expiryErr)
	}
}

// compactionStep makes at most one compaction, and reports whether another may be due. It returns
// the table as it was before, even if the compaction fails.
func (s *sink) compactionStep(ctx context.Context) (t *table.Table, again bool, err error) {
	unlock, err := s.lockTable(ctx)
	if err != nil {
		return nil, false, err
	}
	defer unlock()
	t, err = s.reload(ctx)
	if err != nil {
		return t, false, err
	}
	if !isCompacted(t) {
		s.report(filesLeftAlone, nil)
		return t, false, nil
	}
	again, err = s.compact(ctx, t)
	return t, again, err
}

// deleteUncommitted deletes new files that no snapshot will refer to, if the sink may delete files of t.
func (s *sink) deleteUncommitted(ctx context.Context, t *table.Table, paths []string) {
	if !isMaintained(t) {
		return
	}
	if err := s.storage.delete(ctx, paths); err != nil {
		s.report(orphansRemain, err)
	}
}

func (s *sink) warn(message string, cause error) {
	s.log.Warn(message, "table", strings.Join(s.identifier, "."), "error", cause)
}
