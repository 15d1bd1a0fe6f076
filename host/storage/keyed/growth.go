// SPDX-License-Identifier: Apache-2.0

package keyed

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
func (s *Tables) UpdateCommitLimit() {
	room := int64(maxCommitBytes)
	if s.config.Log != nil {
		room = min(max(s.allowance()/allowanceShare, minCommitBytes), room)
	}
	s.growth.limit = s.growth.start + room
}

// CommitDue reports whether the lane has allocated so much since the last commit that it should commit
// before it continues. It is cheap.
func (s *Tables) CommitDue() bool {
	return s.arena.allocated+int64(s.arena.rewrittenBytes) >= s.growth.limit
}

// Growth returns by how many bytes the records in memory have grown since the last commit. A record that
// was changed in place counts too, because the commit copies it.
func (s *Tables) Growth() int64 { return s.arena.bytes - s.growth.base + int64(s.arena.rewrittenBytes) }
