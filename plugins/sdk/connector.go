// SPDX-License-Identifier: Apache-2.0

package sdk

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Connector defines a kind of connector: its descriptor and the constructors of its sources and
// sinks.
type Connector struct {
	Descriptor descriptor.Descriptor
	// Source and Sink return a new value each time the host opens a source or sink. Each is nil if
	// the descriptor does not declare that side.
	Source func() Source
	Sink   func() Sink
	// Describe lists the tables of a source for LIKE SOURCE and mirrors. It is nil unless the descriptor has
	// the trait Describes. It may be called concurrently, and must not change the source.
	Describe func(ctx context.Context, r DescribeRequest) (descriptor.Catalog, error)
	// Checksum reads a page of a table for VERIFY MIRROR. It is nil unless the descriptor has the
	// trait Checksums. It may be called concurrently, and must not change the table.
	Checksum func(ctx context.Context, r ChecksumRequest) (descriptor.ChecksumPage, error)
}

// Environment holds the settings that the host passes to every source and sink.
type Environment struct {
	// FileRoot is the absolute path of the directory below which the connector may access files. If
	// it is empty, the connector may access none.
	FileRoot string
	// Private lists the absolute paths of the node's own directories and files. The connector must
	// not access them, even below FileRoot. Package fileroot enforces both fields.
	Private []string
	// MaxPayload is the maximum size of a payload in bytes.
	MaxPayload int
	// Log writes to the host's log, at the host's level. Records name the ingestor or emitter.
	Log *slog.Logger
	// Lease reports whether this source or sink may still work. It is nil on a standalone node.
	Lease *Lease
}

// SourceRequest holds the settings with which a [Source] is opened. Client and Options have been
// validated against the descriptor and include its defaults.
type SourceRequest struct {
	Client, Options map[string]string
	// Identity and Position specify where to resume. Both are empty if there is no stored position.
	Identity, Position []byte
	Environment        Environment
	// Partitions specifies where a partitioned source resumes. It is sorted by Number.
	Partitions []Partition
	// Framing names how the codec delimits records; empty means lines. A source of byte streams
	// can pass it to a textstream.Scanner as the Kind of its splitter.
	Framing string
	// Format describes the ingestor's codec.
	Format Format
	// ID identifies the ingestor, and is unique across clusters. It is the same on every node and
	// after restarts. Name is the ingestor's unqualified name. Nodes of release 0.2 do not set ID,
	// Name, Mode or the fields after Mode.
	ID, Name string
	// Instance is the index of this source, starting at 0, among the Instances of its ingestor. See
	// [SourceRequest.Owns].
	Instance, Instances int
	// Mode is the ingestor's mode. Window is the maximum number of unacknowledged rows of this
	// instance, and AckTimeout is how long they may make no progress. Both are 0 under NO_ACK.
	Mode       descriptor.Mode
	Window     int64
	AckTimeout time.Duration
	// Quiesce specifies what a [Pauser] does while it is paused.
	Quiesce Quiesce
	// Start describes the point in time at which the domain started.
	Start Start
	// Verify lists the furthest positions whose rows have changed an operator's state; Number is 0 if
	// the source has no partitions. See SourceOpened.Changed.
	Verify []Partition
	// Share is set if the source must ask which partitions to read.
	Share Share
	// Handover applies only to sources that set SourceOpened.AcceptsHandover.
	Handover Handover
	// Paths has the JSON pointers (RFC 6901) of the values that the codec reads. It is empty if they
	// are unknown, or if the descriptor lacks WantsPaths.
	Paths []string
	// Upgrading, if not nil, reports whether a node of the previous release may open this source next, so
	// that the source must store only what its previous version understands. Any goroutine may call it.
	// The result is updated about once a second for a [Reporter], and is otherwise that of Open.
	Upgrading func() bool
	// HasRead means that the ingestor has delivered rows in an earlier run, even if no position is left.
	// It is set only if the descriptor has the trait Handover, or for the tables of a replication slot.
	HasRead bool
	// History is empty unless the ingestor is about to read a table again, for a view or after a reset.
	History History
	// Ordered means that a record replaces the earlier ones with its key, in the order of delivery. A source
	// whose partitions are files should then read them one after another, beginning with the earliest.
	Ordered bool
	// Changes means that the rows go to a table that accepts descriptor.DeletePrefix,
	// descriptor.BeginSnapshot and descriptor.EndSnapshot.
	Changes bool
	// Metadata names the metadata columns that the ingestor uses; see [Batch.Wants].
	Metadata []string
}

// Owns reports whether this instance should read a partition. Partitions and Verify list the
// partitions of all instances. Unless a source sets StoresPositions, it may return and announce
// only those that it owns.
func (r SourceRequest) Owns(partition uint32) bool {
	return descriptor.InstanceOf(partition, r.Instances) == r.Instance
}

// Format describes the payloads that a codec reads or writes.
type Format struct {
	// Name is "json", "csv", "text", "avro" or "protobuf". It is empty for a sink without payloads.
	Name string
	// Framing names how records are delimited in a byte stream; see SourceRequest.Framing.
	Framing string
	// Layout is the codec's own layout: the CSV header line without its newline, the Avro schema as
	// JSON, or a Protobuf FileDescriptorSet with dependencies first. Other formats have none.
	Layout []byte
	// Message is the full name of the Protobuf message.
	Message string
}

// SourceOpened describes an open source.
type SourceOpened struct {
	// Identity identifies the input, so that a later Open can check whether Position still refers
	// to it.
	Identity []byte
	// Restarted reports that the requested position no longer applies, so the source reads from the
	// beginning. Detail gives the reason. An unbounded source leaves Detail empty when it just
	// moves on to the next part of its input, which needs no warning. A replayable source that starts
	// without a position may set Detail alone, to say that older records exist or existed and are not read.
	Restarted bool
	Detail    string
	// Constants holds, by name, the text metadata columns that have one value for as long as the
	// source is open. The source does not set them for each row.
	Constants map[string]string
	// Partitioned reports that the source has a position for each [Partition] instead of a single
	// position. Partitions then replaces all partitions that the host has stored.
	Partitioned bool
	Partitions  []Partition
	// StoresPositions means that the external system keeps the positions, or that there are none. The
	// host then stores only the Identity of a source without partitions, and calls Acknowledge as soon
	// as rows are acknowledged downstream. On a clean stop, the last Acknowledge precedes Close.
	StoresPositions bool
	// Changed lists the entries of SourceRequest.Verify, by Number, whose position no longer names the
	// same record, because the content was replaced or truncated.
	Changed []uint32
	// AcceptsHandover means that a partitioned source honors SourceRequest.Handover. With StoresPositions,
	// the host then keeps a copy of each partition's last acknowledged position.
	AcceptsHandover bool
}

// Source reads the payloads of an ingestor from an external system. For most systems a [Reader] is enough.
type Source interface {
	// Open connects to the external system. ctx bounds only this call.
	Open(ctx context.Context, r SourceRequest) (SourceOpened, error)
	// Read adds rows to b. It may block until the first row is available, and may return before b
	// is full. It must not add rows once [Batch.Full] reports true, because the host's flow control
	// counts rows. While it adds nothing and skips nothing, calls back off to one in 32 ms, unless the
	// descriptor sets Source.Blocking.
	//
	// Read returns io.EOF when all input has been delivered. An unbounded source (FOLLOW) returns
	// io.EOF at the end of one part of its input, to be reopened after that part's last position.
	// When ctx ends, Read must return promptly, and its error is ignored. In all these cases the
	// rows already added to b are delivered.
	Read(ctx context.Context, b *Batch) error
	// Reject redelivers the row at position by adding it to b with the same payload, position and
	// metadata. If it returns an error, the host closes the source and reopens it at the last
	// durable position.
	Reject(ctx context.Context, position []byte, b *Batch) error
	// Close releases the source's resources. It is called once, even if Open failed.
	Close() error
}

// Acknowledger is implemented by sources whose protocol has acknowledgements.
type Acknowledger interface {
	// Acknowledge reports that all rows up to and including position have been processed and that
	// this is durable.
	Acknowledge(ctx context.Context, position []byte) error
}

type definitive struct{ error }

func (d definitive) Unwrap() error { return d.error }

// Definitive wraps an error that a retry with the same input cannot fix, such as a missing file or
// an invalid option.
func Definitive(err error) error { return definitive{err} }

// IsDefinitive reports whether err is or wraps an error returned by [Definitive].
func IsDefinitive(err error) bool {
	var d definitive
	return errors.As(err, &d)
}
