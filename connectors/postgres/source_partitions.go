// SPDX-License-Identifier: Apache-2.0

package postgres

import (
	"cmp"
	"context"
	"slices"

	"github.com/nervix-go/nervix/connectors/database/capture"
	"github.com/nervix-go/nervix/plugins/descriptor"
	"github.com/nervix-go/nervix/plugins/sdk"
)

// takesSnapshot reports whether a source creates its slot if that is missing. s may be nil.
func (s *snapshots) takesSnapshot(r sdk.SourceRequest) bool {
	return s != nil && (r.Options[descriptor.SnapshotOption] == "true" ||
		slices.ContainsFunc(s.tables, func(t *trackedSource) bool { return t.Snapshot }))
}

// resumePartitions is slot.resume for a source with partitions. It sets s.Ledger and s.Gap.
func (s *source) resumePartitions(
	ctx context.Context, r sdk.SourceRequest, tables *snapshots,
) (position, sdk.SourceOpened, error) {
	resumed, furthest := capture.StreamPositions(r)
	tables.resumedAt = resumed.Serial
	s.Ledger = capture.NewLedger(tables.keyed, furthest.Serial, &tables.obstacle)
	single := sdk.SourceRequest{Identity: r.Identity, Position: r.Position}
	for _, p := range r.Partitions {
		if at := capture.ParsePartitionPosition(p.Position); at.Partition == capture.StreamPartition {
			single.Identity, single.Position = p.Identity, at.LastCommit.Append(at.Position.Append(nil))
		}
	}
	for _, p := range r.Verify {
		if at := capture.ParsePartitionPosition(p.Position); at.Partition == capture.StreamPartition {
			p.Position = at.LastCommit.Append(at.Position.Append(nil))
			single.Verify = append(single.Verify, p)
		}
	}
	at, opened, gap := s.slot.resume(single)
	tables.stream.history.last = lastCommit(single, opened, at)
	s.Gap = gap
	stored := r.Partitions
	if opened.Restarted || tables.keyed && len(opened.Changed) > 0 { // only new snapshots can make up for that
		stored = nil
		if tables.keyed {
			s.Gap = cmp.Or(gap, opened.Detail, "the server's log no longer has some changes that were read")
		}
	}
	kept, err := tables.open(ctx, r, stored)
	if err != nil {
		return at, opened, err
	}
	for _, t := range tables.tables {
		s.Ledger.Progress = append(s.Ledger.Progress, t.progress())
	}
	tables.stream.replayUntil = replayEnd(at, furthest, s.slot.end)
	start := capture.PartitionPosition{
		Position: at, Serial: tables.resumedAt, Partition: capture.StreamPartition, Lagging: tables.stream.replayUntil != 0,
		LastCommit: tables.stream.history.last,
	}
	changes := sdk.Partition{
		Number: capture.StreamPartition, Name: s.slot.name, Identity: opened.Identity,
		Position: start.Append(nil),
	}
	opened.Partitioned, opened.Identity, opened.Partitions = true, nil, append([]sdk.Partition{changes}, kept...)
	return at, opened, nil
}

// replayEnd returns stream.replayUntil for a session that resumes at a position. furthest is the last
// position that an earlier session delivered, and logEnd is the end of the server's log.
func replayEnd(at position, furthest capture.PartitionPosition, logEnd uint64) uint64 {
	switch {
	case furthest.Lagging:
		return logEnd
	case furthest.Continued || furthest.Change > 0: // release 0.4 never sets Continued
		return furthest.LSN + 1 // its transaction commits later
	case furthest.LSN > at.LSN:
		return furthest.LSN
	}
	return 0
}
