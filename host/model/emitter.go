// SPDX-License-Identifier: Apache-2.0

package model

import (
	"time"

	"github.com/nervix-go/nervix/host/codec"
	"github.com/nervix-go/nervix/host/codec/jsoncodec"
	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/model/retired"
	"github.com/nervix-go/nervix/host/nspl/ast"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// Emitter is the plan of an emitter.
type Emitter struct {
	Node
	// Definition is that of Node, with its type.
	Definition *ast.CreateEmitter
	// NonFinite is set if it reads a table or view of SQL; see codec.AllowNonFinite.
	NonFinite bool
	Client    *Client
	Sink      Sink
	Retry     Retry
	// Codec encodes the rows that Construct builds. Both are nil if the sink takes no payload; Where
	// is then the WHERE of the construction, if there is one.
	Codec     *Codec
	Construct *construct.Plan
	Where     *expr.Program
	// Values computes the columns of Sink.Values.
	Values []Computed
	// Partitioning is nil without PARTITION BY. Its directories are the last column of Sink.Values.
	Partitioning *Partitioning
	// Changes is nil unless the input is an updating view.
	Changes *Changes
	// Snapshot is nil unless the emitter has started from the stored rows of an append-only view.
	Snapshot *Snapshot
	// Retired is nil unless the emitter only writes what is left from before a change.
	Retired *retired.Record
	// Predecessor names a retired emitter that must finish before this one opens its sink, or is empty.
	Predecessor ident.Name
	// Headers are the calls of write_header, in order.
	Headers []Header
	// CheckHeaders, if not nil, validates the number and the bytes of a row's headers. Of those whose
	// names differ only in case, the last one counts.
	CheckHeaders func(count, bytes int) error
	Batch        Batch
	Flush        Flush
	Linger       Linger
	Policy       Policy
	// GeneralLog says whether node-wide failures are reported as runtime errors (ON GENERAL ERROR LOG).
	GeneralLog bool
}

// Output returns the schema of the constructed rows. It has no fields if the sink takes no payload.
func (e *Emitter) Output() *types.Schema {
	if e.Codec == nil {
		return noOutput
	}
	return e.Codec.Schema
}

var noOutput = types.NewSchema("output", nil)

// Sink holds what a sink is opened with. A change to it replaces the sink session.
type Sink struct {
	// Kind is the connector kind, lower-case, for example `file`.
	Kind string
	// Options are the options of the connector; Shown are the same without secrets.
	Options, Shown map[string]string
	Mode           descriptor.Mode
	// ExactlyOnce is set for MODE EXACTLY ONCE. Mode is then the connector's default.
	ExactlyOnce bool
	// Window is zero unless Mode is ACK PARALLEL or ACK SEQUENTIAL. So is AckTimeout, without ExactlyOnce.
	Window     int64
	AckTimeout time.Duration
	// Format is zero if the sink takes no payload.
	Format codec.Format
	// Values are the keys and types of VALUES, in written order.
	Values []types.Field
	// Headers is true if the emitter calls write_header.
	Headers bool
	// Commit is the cadence of a sink that stages payloads.
	Commit Commit
	Traits descriptor.Traits
	// Target is nil without CREATE IF MISSING.
	Target *descriptor.TargetTable
	// TargetID changes whenever the sink may create its table again. Emitters store it.
	TargetID string
}

// Commit describes when staged payloads are committed: after Each of domain time, or as soon as
// MaxBytes are staged. A zero Each commits every flush, and a zero MaxBytes is no bound.
type Commit struct {
	Each     time.Duration
	MaxBytes int64
	// Implied means that Each stands in for a commit at every flush. The rows of a stalled source
	// then wait only for the emitter's Linger, and not for StalledCommit.
	Implied bool
}

// StalledCommit returns how long a sink keeps a number of staged rows while their source is stalled, in
// physical time. Waiting longer would add none of its rows to the commit. Few rows wait longer, which
// bounds the rate of small files.
func StalledCommit(rows uint64) time.Duration {
	if rows < 1000 {
		return time.Second
	}
	return 100 * time.Millisecond
}

// Batch is the BATCH clause, or zero. It bounds the containers into which payloads are packed, or
// the attempts of a sink that takes no payload.
type Batch struct {
	MaxMessages int
	MaxBytes    int64
}

// Computed is an expression whose value goes to the sink beside the payload.
type Computed struct {
	// Program is nil for the literal NULL.
	Program *expr.Program
	// JSON, if not nil, makes the sink get the JSON text of each result. It encodes a row whose only
	// field has the name JSONField.
	JSON *jsoncodec.Plan
	// Check, if not nil, validates each value, which is a STRING. Its errors do not quote the value.
	Check func(string) error
	// Operation, Index and Fields fill the error record of a row that fails. Label precedes the reason.
	Operation string
	Index     int
	Fields    []string
	Label     string
}

// JSONField names the field of Computed.JSON.
const JSONField = "v"

// Header is one call of write_header.
type Header struct{ Name, Value Computed }
