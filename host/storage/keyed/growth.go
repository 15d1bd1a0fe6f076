// SPDX-License-Identifier: Apache-2.0

package keyed

import "math"

// Memory is freed and spilled only by a commit, and a change takes its size again in the delta. So a
// lane may allocate 1/allowanceShare of its allowance between two commits, within these bounds.
const (
	allowanceShare = 32
	minCommitBytes = 256 << 10
	maxCommitBytes = 32 << 20
)

// growth tracks the records that were written or loaded since the last commit.
type growth struct {
	// base is arena.bytes at that commit.
	base int64
	// start and limit are arena.allocated at that commit, and when the next one is due.
	start, limit int64
}

// resetGrowth starts the interval until the next commit.
func (s *Tables) resetGrowth() {
	s.growth.base = s.arena.bytes
	s.growth.start = s.arena.allocated
	s.UpdateCommitLimit()
}

// UpdateCommitLimit adapts CommitDue to the memory that other lanes have taken or freed meanwhile.
func (s *Tables) UpdateCommitLimit() { s.growth.limit = s.growth.start + s.commitBytes() }

// commitBytes returns how much the lane may allocate between two commits.
func (s *Tables) commitBytes() int64 {
	if s.config.Log == nil {
		return maxCommitBytes
	}
	return min(max(s.allowance()/allowanceShare, minCommitBytes), maxCommitBytes)
}

// CommitDue reports whether the lane has allocated so much since the last commit that it should commit
// before it continues. It is cheap. Records that were changed in place count half, because only their
// copies in the delta are new.
func (s *Tables) CommitDue() bool {
	return s.arena.allocated+int64(s.arena.rewrittenBytes/2) >= s.growth.limit
}

// Growth returns by how many bytes the records in memory have grown since the last commit. A record that
// was changed in place counts too, because the commit copies it.
func (s *Tables) Growth() int64 { return s.arena.bytes - s.growth.base + int64(s.arena.rewrittenBytes) }

// HasRoom reports whether the lane could double its memory without spilling.
func (s *Tables) HasRoom() bool { return s.CanGrow(2) }

// CanGrow reports whether the lane could multiply its memory by a factor without spilling.
func (s *Tables) CanGrow(factor int64) bool {
	return s.config.Log == nil || !s.spill.active && factor*s.memory() <= s.allowance()
}

// reclaimLimit returns the bytes of records that a commit may move. Chunks that were filled together
// become sparse together, and a small commit must not pay for all of them. An idle one has no limit.
func reclaimLimit(deltaBytes int) int {
	if deltaBytes == 0 {
		return math.MaxInt
	}
	return 64<<10 + 2*deltaBytes
}
