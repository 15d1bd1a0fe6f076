// SPDX-License-Identifier: Apache-2.0

package connector

import (
	"context"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/vtime"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

const (
	// MaxPositionBytes is the longest position of one delivery. It holds a cursor of 64 KiB and a header.
	MaxPositionBytes = 65 << 10
	// MaxReleasedPositionBytes is the longest position that nodes of release 0.6 can read.
	MaxReleasedPositionBytes = 64
)

// SourcePlan is everything a source needs, decided once per committed revision. It names no relay, branch or schedule.
type SourcePlan struct {
	// Ingestor is for logs and status only.
	Ingestor ident.Ref
	// Kind is the connector kind, `file`.
	Kind string
	// Client and Options are the CONFIG of the client and the options of the source, checked against the descriptor.
	Client  map[string]string
	Options map[string]string
	// Framing is the framing.Kind of the ingestor's codec, and Format the rest of its description.
	Framing string
	Format  codec.Format
	// Paths has the JSON pointers of the values that the codec reads, or nothing if the source is not told.
	Paths []string
	// ID identifies the ingestor among all clusters.
	ID string
	// Instance, from 0, is the number of this source among the ingestor's Instances; 0 of these means 1.
	Instance, Instances int
	// Share is nil unless several subtasks divide the partitions by claims.
	Share *Share
	// Mode, AckTimeout and Quiesce are the ingestor's clauses, for the connector's information.
	Mode       descriptor.Mode
	AckTimeout time.Duration
	Quiesce    Quiesce
	Start      Start
	// Handover is nil unless the source has to continue at the host's positions.
	Handover *Handover
	// Ordered means that the rows go to a table with a key, in which a later one replaces an earlier one.
	Ordered bool
	// Changes means that such a table also applies deletes and the bounds of snapshots; see package changecodec.
	Changes bool
	// HasRead means that the ingestor has delivered rows in an earlier run.
	HasRead bool
	// History, if not nil, returns what was read earlier of a table that this ingestor reads again.
	// The session calls it before each epoch.
	History func() []Partition
	// Verify, if not nil, returns positions that the source must compare with its content. The session
	// calls it before each epoch and reports the outcome in SourceStatus.Changed.
	Verify func() []Partition
	// Metadata is the metadata columns that batches shall have, in this order; the connector's own are found by name and type. Nil: those
	// of the descriptor, in its order.
	Metadata []MetadataColumn
	// Identity and Position are the durable position to resume after; both empty to start anew.
	Identity []byte
	Position []byte
	// Partitions gives where a partitioned source resumes, in order of number, with every event so far taken into account. The session calls it
	// before each epoch; it may wait until ctx ends. Nil: there are none.
	Partitions func(ctx context.Context) ([]Partition, error)
	// CreditBatches and CreditBytes are the standing credit: what may be under way to the host at once.
	CreditBatches int
	CreditBytes   int64
	// CreditRows bounds the deliveries beyond the durable position (PARALLEL MAX n); rows sent again after Reject use none of it.
	CreditRows int64
	// MaxCreditRows, if greater, is what grants may raise CreditRows to.
	MaxCreditRows int64
	// Lease bounds the work of the session; nil: nothing does.
	Lease *Lease
}

// Quiesce is what a source does while it is paused.
type Quiesce struct {
	Mode        descriptor.Quiesce
	RetryAfter  time.Duration
	BufferBytes int64
	DropOldest  bool
}

// Handover asks a source to continue at the host's positions, even if it keeps its own elsewhere.
type Handover struct {
	// ID is not 0, and differs for each handover in any cluster. The source moves each partition once.
	ID uint64
	// Rewound means that a partition without a position starts at its oldest record.
	Rewound bool
	// FormerGroups names the consumer groups that the source has left.
	FormerGroups []string
	// Partitions returns what all subtasks have stored, so a number can repeat. The session calls it
	// before each epoch, and tries again after an error.
	Partitions func(ctx context.Context) ([]Partition, error)
}

// Start is where a source that can seek by time begins if it has no position.
type Start struct {
	// At is nil if that is left to the source.
	At *vtime.Logical
	// Seek is nonzero after START AT, and differs for each such statement.
	Seek uint64
}

// MetadataColumn is one fact about a delivery that the receiver of a source asks for.
type MetadataColumn struct {
	Name string
	// Type is spelled as in a descriptor.Column.
	Type string
	// Required refuses a connector that lacks the column. Without it the column of such a connector is null in every row.
	Required bool
	// Unused allows a column that is not Required to be null in every row, so that it need not be sent.
	Unused bool
}

// Sources opens sources.
type Sources interface {
	// OpenSource begins a session and returns once its first attempt has an outcome. After an error
	// there is no session and no event follows. The causes are a permanent rejection (missing file,
	// bad option), a connector that cannot be started (a changed or missing binary, another protocol,
	// an exit before the handshake) or that dies on every attempt, and ctx being done. A failed start
	// fails the statement. The caller may call again. A temporary rejection, and every later loss, is
	// reported as Lost and retried by the session with backoff.
	OpenSource(ctx context.Context, plan SourcePlan, events SourceEvents) (SourceSession, error)
}

// Column indexes of a source batch. Columns from SourceMetadata on are those of SourcePlan.Metadata.
const (
	SourcePayload  = 0 // Binary, one payload a row
	SourcePosition = 1 // Binary, at most MaxPositionBytes
	SourceError    = 2 // Utf8, null for a good row; else the row is an undecodable delivery and this says why (a line above the limit)
	SourceMetadata = 3
)

// SourceEvents receives what a source reports.
type SourceEvents interface {
	// SourceBatch hands over a verified record batch of one epoch; the receiver releases it. It consumes one batch and its bytes of credit.
	SourceBatch(epoch uint64, batch arrow.RecordBatch, bytes int64)
	// SourceState reports a change.
	SourceState(s SourceStatus)
}

// SourceStatus is one observation of a source.
type SourceStatus struct {
	State State
	Epoch uint64
	// Identity names what the epoch reads (for a file: device, inode, hash). Set with Open.
	Identity []byte
	// Restarted says, with Open, that the given identity or position did not fit and reading began anew; Detail says why.
	Restarted bool
	// Detail is the reason of Lost or Failed, without payload and secrets.
	Detail string
	// Skipped counts payloads the source itself left out in this epoch (for a file: empty lines).
	Skipped uint64
	// Partitioned says, with Open, that the source has a position for each partition; Partitions replaces all that were known.
	Partitioned bool
	Partitions  []Partition
	// StoresPositions is set, with Open, if the host must not store positions. It acknowledges rows
	// as soon as they are processed, and keeps the session open until it has acknowledged the last.
	StoresPositions bool
	// AcceptsHandover is set, with Open, if the source honors SourcePlan.Handover. With StoresPositions, the
	// host then keeps copies of its positions.
	AcceptsHandover bool
	// Fails is set, with Open, if failed deliveries go to SourceControl.Fail instead of Reject.
	Fails bool
	// Changed lists, with Open, the numbers of the SourcePlan.Verify entries that no longer name the same
	// record. A source that cannot tell changes them all.
	Changed []uint32
	// Sequence names, with Open, the metadata column that identifies a record within its partition across
	// restarts. It is empty if the source has none, or cannot verify positions.
	Sequence string
}

// SourceSession is an open source.
type SourceSession interface {
	// Grant returns credit: batches and bytes the host has taken up, and rows whose position has become durable.
	Grant(epoch uint64, batches int, bytes, rows int64)
	// Acknowledge tells that every delivery up to and including position is settled and durable; sources with a protocol
	// acknowledgement use it, others ignore it.
	Acknowledge(epoch uint64, position []byte)
	// Reject asks for the delivery at the position again, after the host's own backoff.
	Reject(epoch uint64, position []byte)
	// Close ends the session and waits until the connector let go of the source, bounded by ctx. No event follows it.
	Close(ctx context.Context) error
}

// Intake controls whether a source is to deliver new rows. Redeliveries continue in every state.
type Intake uint8

// The states of intake.
const (
	Reading Intake = iota
	// Held stops reading.
	Held
	// Paused stops reading and applies the quiesce mode.
	Paused
)

// SourceControl is implemented by a SourceSession that supports sources of network services. Its calls
// keep their order with Acknowledge.
type SourceControl interface {
	// SetIntake applies to this epoch and later ones. A source may ignore it and rely on its credit.
	SetIntake(Intake)
	// Fail reports deliveries that were not processed and will not be requested again.
	Fail(epoch uint64, failures []Failure)
	// Poll asks a polled source for the data of an instant. Notice.Polled or the end of the epoch follows.
	Poll(epoch uint64, scheduled vtime.Logical)
}

// Failure explains why a delivery was not processed.
type Failure struct {
	Position []byte
	// Invalid means that a row was at fault, so that sending it again cannot help.
	Invalid bool
	Reason  string
}

// Replaceable is the Number of an entry of SourcePlan.History whose place another partition with the
// same name may take.
const Replaceable = 1
