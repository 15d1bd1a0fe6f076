// SPDX-License-Identifier: Apache-2.0

package ast

// FrameUnit is what the offsets of a window frame count.
type FrameUnit uint8

// The units of frames.
const (
	FrameRange FrameUnit = iota
	FrameRows
	FrameGroups
)

// String returns the keyword.
func (u FrameUnit) String() string { return [...]string{"RANGE", "ROWS", "GROUPS"}[u] }

// BoundKind is the kind of the first or last row of a window frame.
type BoundKind uint8

// The kinds of bounds, in the order of their rows.
const (
	UnboundedPreceding BoundKind = iota
	Preceding
	CurrentRow
	Following
	UnboundedFollowing
)

// String returns the keywords.
func (k BoundKind) String() string {
	return [...]string{"UNBOUNDED PRECEDING", "PRECEDING", "CURRENT ROW", "FOLLOWING", "UNBOUNDED FOLLOWING"}[k]
}

// FrameExclusion is the EXCLUDE clause of a window frame.
type FrameExclusion uint8

// The rows that a frame can exclude.
const (
	ExcludeNoOthers FrameExclusion = iota
	ExcludeCurrentRow
	ExcludeGroup
	ExcludeTies
)

// String returns the keywords after EXCLUDE.
func (e FrameExclusion) String() string {
	return [...]string{"NO OTHERS", "CURRENT ROW", "GROUP", "TIES"}[e]
}

// Function returns the name by which a call of a ranker spells the unit.
func (u FrameUnit) Function() string { return [...]string{"range", "rows", "groups"}[u] }

// Function returns the name by which a call of a ranker spells the kind.
func (k BoundKind) Function() string {
	return [...]string{"partition_start", "preceding", "current_row", "following", "partition_end"}[k]
}

// Function returns the name by which a call of a ranker spells the exclusion.
func (e FrameExclusion) Function() string {
	return [...]string{"exclude_no_others", "exclude_current_row", "exclude_group", "exclude_ties"}[e]
}
