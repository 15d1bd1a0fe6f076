// SPDX-License-Identifier: Apache-2.0

package connector

import (
	"encoding/binary"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Limits of a partitioned source.
const (
	// MaxPartitions is how many partitions it may have at a time.
	MaxPartitions = 100_000
	// MaxPartitionBytes bounds name and identity of one partition together.
	MaxPartitionBytes = 1000
)

// Partition is one of several things that a source reads side by side, each with a position of its own: for FILE a file of a pattern. Its
// slices are never changed in place.
type Partition struct {
	// Number is 1 or more.
	Number uint32
	// Name is for people; it may hold any bytes.
	Name string
	// Identity and Position belong to the connector. Position is empty until a delivery has settled.
	Identity, Position []byte
}

// PartitionOf gives the number that a position of a partitioned source ends with; 0 if it is too short for one.
func PartitionOf(position []byte) uint32 {
	if len(position) < 4 {
		return 0
	}
	return binary.LittleEndian.Uint32(position[len(position)-4:])
}

// PartitionRun returns the partition of the position in row from, and the first row before to that has another
// one, or else to.
func PartitionRun(positions *array.Binary, from, to int) (number uint32, end int) {
	number = PartitionOf(positions.Value(from))
	offsets, values := positions.ValueOffsets(), positions.ValueBytes()
	base := offsets[0]
	for end = from + 1; end < to; end++ {
		if PartitionOf(values[offsets[end]-base:offsets[end+1]-base]) != number {
			break
		}
	}
	return number, end
}

// Notice is what a source says beside its rows.
type Notice struct {
	// Skipped counts the payloads that the source left out in this epoch so far.
	Skipped uint64
	// Unfinished says that the last row of the next batch may be only the beginning of a payload: it is a delivery only if it is a whole document.
	Unfinished bool
	// Partitions begin, or have another name or identity; their Position means nothing. Retired ones are forgotten afterwards.
	Partitions []Partition
	Retired    []uint32
	// Unread says by name why something is left out; an empty reason takes that back.
	Unread map[string]string
	// Harmless lists the names in Unread that leave out no complete record.
	Harmless []string
	// Incomplete says that a finite source leaves out something that it should have read. It holds for the epoch.
	Incomplete bool
	// Gaps lists the lost input that the source has found since the last notice.
	Gaps []Gap
	// Identity, if not empty, replaces that of a source that stores its own positions.
	Identity []byte

	// Layouts describes the next batch, in ascending order of rows. Without any, its new rows have the
	// codec's own layout, and redelivered rows that of their first delivery.
	Layouts []LayoutRun
	// Progress lists the rows of the next batch that carry only a position, in ascending order.
	Progress []uint32
	// Continued has pairs (from, to) that delimit the rows of the next batch after which their transaction
	// continues.
	Continued []uint32
	// Loading and Loaded have the numbers of the tables whose snapshot is running, or has ended.
	Loading, Loaded []uint32
	// Withdrawn lists rejected positions that will not be redelivered.
	Withdrawn [][]byte
	// CaughtUp lists the partitions that have no rows after those delivered so far, until their next row.
	// Here and in Lag, a source without partitions uses the number 0.
	CaughtUp []uint32
	// Lag updates the number of unacknowledged records of some partitions.
	Lag map[uint32]int64
	// Transient, if not nil, replaces the failure from which the source is recovering; it may be empty.
	Transient *string
	// Polled is set when the requested poll has ended. With Reopen, the source asks for a new session
	// before the next one.
	Polled, Reopen bool
	// Buffered, Dropped and Refused count payloads that arrived during a pause, since the last notice.
	Buffered, Dropped, Refused uint64
	// Backlog is nil unless it has changed.
	Backlog *Backlog
	// Capture is nil unless the source reports an update. It is never modified.
	Capture *descriptor.CaptureStatus
	// Claims is a request for SourcePlan.Share, which the session has passed on. It is usually nil.
	Claims *Claims
}

// Gap is input that a source should have read and can no longer read.
type Gap struct {
	Reason string
	// Records is the number of missing records, or 0 if it is unknown.
	Records uint64
	Cause   GapCause
	// Table is the number of the captured table that has lost input, from 1. It is 0 if the gap
	// concerns the whole source.
	Table int
}

// GapCause is why a source has a gap.
type GapCause uint8

// The causes of a gap.
const (
	// GapLost means that records were removed before they were read.
	GapLost GapCause = iota
	// GapRewritten means that a file or object has changed after it was read.
	GapRewritten
	// GapBeforeReplay means that records were already gone when the replay for a view began.
	GapBeforeReplay
)

// GapEvents is implemented by SourceEvents that take the gaps found by failed attempts to open the
// source. Each attempt repeats its gap.
type GapEvents interface {
	SourceGap(Gap)
}

// Backlog is what a source has buffered during a pause and not sent yet.
type Backlog struct{ Payloads, Bytes uint64 }

// LayoutRun is the layout of the rows of a batch from Row on; see codec.LayoutDecoder. Layout is never
// modified, and is nil for the codec's own.
type LayoutRun struct {
	Row    int
	Layout []byte
}

// NoticeEvents is implemented by SourceEvents that take notices.
type NoticeEvents interface {
	// SourceNotice comes in order with the batches of its epoch.
	SourceNotice(epoch uint64, n Notice)
}

// BackoffEvents is implemented by SourceEvents that show when a lost source is opened again.
type BackoffEvents interface {
	// SourceBackoff reports the delay before the next attempt. It holds until the state Open.
	SourceBackoff(delay time.Duration)
}
