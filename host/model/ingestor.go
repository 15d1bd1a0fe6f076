// SPDX-License-Identifier: Apache-2.0

package model

import (
	"cmp"
	"time"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/bounds"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Ingestor is the plan of an ingestor.
type Ingestor struct {
	Node
	// Definition is that of Node, with its type.
	Definition *ast.CreateIngestor
	Client     *Client
	Source     Source
	Mode       SourceMode
	Quiesce    Quiesce
	// Codec decodes the payloads; its schema is the schema of the rows.
	Codec     *Codec
	Decoding  codec.Options
	Timestamp Timestamp
	// Tables has an element for each route if several captured tables share the ingestor. They replace Codec
	// for decoding.
	Tables []TableCodec
	// ReaderBounds narrows Pushdown. It is zero in a Graph. An engine that will get no further readers
	// sets it to Graph.ReaderBounds in its copy of the plan.
	ReaderBounds bounds.Condition
	// GeneralLog says whether node-wide failures are reported as runtime errors (ON GENERAL ERROR LOG).
	GeneralLog bool
}

// Source says what is read from the client.
type Source struct {
	// Kind is the connector kind, lower-case, for example `file`.
	Kind string
	// Options are the options of the connector; Shown are the same without secrets.
	Options, Shown map[string]string
	// Endless says that the source does not end by itself (FOLLOW): what the connector calls finished is one of its parts.
	Endless bool
	// Metadata has the fields of `metadata`. A connector supplies them by name and type.
	Metadata *types.Schema
	// MetadataRead says, by field of Metadata, whether an expression of the ingestor reads it.
	MetadataRead []bool
	// Terms is the source's part of the client's descriptor; nil if that is unknown.
	Terms  *descriptor.Source
	Traits descriptor.Traits
	// Instances is the number of sources that read side by side; 0 means 1.
	Instances int
	// Every is the interval of a polled source, in domain time; otherwise 0.
	Every time.Duration
}

// Parallel reports whether the source divides its partitions among instances.
func (s Source) Parallel() bool { return s.Terms != nil && s.Terms.Parallel }

// SourceMode describes how deliveries are admitted and acknowledged.
type SourceMode struct {
	// Ack says whether the source gets acknowledgements.
	Ack bool
	// Parallel admits up to Max deliveries at once; without it the next delivery waits for the outcome of the one before.
	Parallel bool
	// Max bounds the deliveries read beyond the durable position.
	Max uint64
	// Auto means that the window adapts to the load, between defaults.Window and Max.
	Auto bool
	// AckTimeout is the longest physical time a delivery may rest without progress.
	AckTimeout time.Duration
	Retry      Retry
}

// Quiesce is what a source does while its ingestor is paused.
type Quiesce struct {
	// Mode is descriptor.Suspend if empty.
	Mode descriptor.Quiesce
	// RetryAfter is the delay of descriptor.Reject.
	RetryAfter time.Duration
	// BufferBytes bounds the buffered payloads, and DropOldest selects what an overflow drops.
	BufferBytes int64
	DropOldest  bool
}

// String returns the keywords of the mode.
func (q Quiesce) String() string { return string(cmp.Or(q.Mode, descriptor.Suspend)) }

// Timestamp defines how a row gets its event time. Without a clause, it is the source's own event
// time if there is one, and else the domain time of arrival. With Now it is always the latter.
type Timestamp struct {
	Declared bool
	Now      bool
	// Paced means that the rows go to the pacer of a table, so times ahead of the clock are plausible.
	// AdmitsAll means that a paced domain rejects no row for being early or late.
	Paced, AdmitsAll bool
	// TIMESTAMP AT has one of three forms. At is a column of the codec's schema, or -1. Expr is an
	// expression over the decoded row. Set is the part of a route that computes its field SetField.
	At       int
	Expr     *expr.Program
	Set      *construct.Plan
	SetField int
	// Sensitive reports that event times must stay out of logs and error messages.
	Sensitive bool
	// Filter is the part of FILTER WHERE that tests the event time, or nil. A row that fails it does not
	// advance the watermark.
	Filter *expr.Program
}

// CapturesTables reports whether the source sends the changes of the tables in descriptor.TablesOption.
func (s *Source) CapturesTables() bool {
	return s.Traits.Captures && s.Options[descriptor.TablesOption] != ""
}
