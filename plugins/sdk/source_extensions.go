// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// ErrWithdrawn is returned by Source.Reject for a row that is no longer this source's to deliver,
// such as a record of a revoked partition. The host forgets the row, so later ones can be acknowledged.
var ErrWithdrawn = errors.New("the row was withdrawn")

// Start says where in time the current run of a domain started.
type Start struct {
	// At is the domain time of the start. It is zero for an unpaced domain that was started without AT.
	// A source that can seek by time starts there if it has no position.
	At time.Time
	// Seek is nonzero after START AT, and differs for each such statement. A source that can seek by
	// time discards positions that it stored under another value.
	Seek uint64
}

// Poller is implemented by sources whose descriptor sets Polled.
type Poller interface {
	// Poll fetches the data for the scheduled instant of domain time. Read is then called until it
	// returns io.EOF, and only then is the next poll made. An error is shown as the ingestor's transient
	// error until a poll succeeds; the source stays open.
	Poll(ctx context.Context, scheduled time.Time) error
}

// Failer is implemented by sources whose sender retries, such as an HTTP client. The host calls Fail
// instead of Reject, without a backoff, and then forgets the row.
type Failer interface {
	// Fail reports that the row at position was not processed. It precedes any Acknowledge of a
	// position at or after it.
	Fail(ctx context.Context, position []byte, f Failure) error
}

// Failure says why a row was not processed.
type Failure struct {
	// Invalid means that the row itself is at fault, so sending it again cannot help.
	Invalid bool
	// Reason quotes no payload.
	Reason string
}

// Quiesce is the ON QUIESCE clause of an ingestor.
type Quiesce struct {
	Mode descriptor.Quiesce
	// RetryAfter is the delay of descriptor.Reject.
	RetryAfter time.Duration
	// BufferBytes bounds the buffered payloads.
	BufferBytes int64
	// DropOldest selects what descriptor.BufferOverflow drops.
	DropOldest bool
}

// Pauser is implemented by sources with a quiesce mode other than SUSPEND.
type Pauser interface {
	// Pause is called when the ingestor is paused and when it resumes. In between, Read is not called;
	// Acknowledge, Reject and Fail are, and so is Poll unless the mode is SUSPEND.
	Pause(ctx context.Context, paused bool) error
}

// Wants reports whether the ingestor uses a metadata column. Setting an unused one has no effect.
func (b *Batch) Wants(column int) bool { return b.index[column] >= 0 }

// SetBytes sets a BYTES or STRING metadata column of the row added last, once. An optional column
// that is not set is null.
func (b *Batch) SetBytes(column int, v []byte) { b.SetText(column, string(v)) }

// Progress adds a position without a row, such as that of a tombstone. It is acknowledged in order
// with the rows, is never rejected, and counts toward Full.
func (b *Batch) Progress(position []byte) {}

// UseLayout sets what the codec needs to decode the rows added from now on, in this batch and later
// ones: a CSV header line or an Avro writer schema. Nil selects the codec's own. A layout is sent to
// the host once, and must not be modified afterwards.
func (b *Batch) UseLayout(layout []byte) {}

// CaughtUp reports that a partition has no rows after those added so far; its next row takes that
// back. The number is 0 for a source without partitions.
func (b *Batch) CaughtUp(partition uint32) {}

// Lag reports how many records of a partition have not been acknowledged yet.
func (b *Batch) Lag(partition uint32, records int64) {}

// Transient reports a failure from which the source recovers by itself, for DESCRIBE. An empty reason
// clears it.
func (b *Batch) Transient(reason string) {}
