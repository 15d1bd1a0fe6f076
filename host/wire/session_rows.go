// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// FeatureRows in a greeting means that the node serves row streams: subscriptions, producers and
// consumers. Each is one bidirectional stream. The client sends RowsOpen first, and closes by
// ending or resetting the stream. The node responds with RowsOpened or RowsEnded.
const FeatureRows = "rows"

// StoredTypes as RowsOpen.NewestType asks a subscription for every type as it is stored. Other clients get
// a DATETIME for each DATE.
const StoredTypes types.Scalar = 255

// FeatureTypes in a greeting means that the node accepts RowsOpen.NewestType.
const FeatureTypes = "types"

// FeatureSQL in a greeting means that the node serves streams of the kind RowsQuery, and commands that
// have parameters or write to tables.
const FeatureSQL = "sql"

// RowsComplete is the code of the RowsEnded that follows the last row of a query, or the commit of an
// appender.
const RowsComplete = "complete"

// Limits of row streams.
const (
	// MaxRowStreams is the number of streams of each RowsKind that a session may have.
	MaxRowStreams = 32
	// MaxBatchRows is the number of rows in one Arrow message.
	MaxBatchRows = 65_536
	// MaxRowsMessage is the size in bytes of one Arrow message.
	MaxRowsMessage = 4 << 20
	// MaxGroupsBytes is the size of the Groups of one frame.
	MaxGroupsBytes = 4 << 20
	// RowsFrameLimit is the size of a frame without its Arrow message. Pass it to ReadFrame.
	RowsFrameLimit = MaxGroupsBytes + 64<<10
	// MaxRejectReason is the size in bytes of RowsAnswer.Reason.
	MaxRejectReason = 1024
)

// RowsCost returns the credit that a frame uses. A sender may send a frame whenever its remaining
// credit is positive. It can therefore overdraw by one frame, and no frame is too large to send.
func RowsCost(messageBytes uint32, groups Groups) int64 {
	return 256 + int64(messageBytes) + int64(len(groups))
}

// RowsKind is the purpose of a row stream.
type RowsKind uint8

// The kinds of row stream.
const (
	RowsSubscription RowsKind = 1
	RowsProducer     RowsKind = 2
	RowsConsumer     RowsKind = 3
	RowsQuery        RowsKind = 4
	RowsAppender     RowsKind = 5
)

func (k RowsKind) String() string {
	return word(int(k), "", "subscription", "producer", "consumer", "query", "appender")
}

// Plural returns the name of several streams of this kind.
func (k RowsKind) Plural() string {
	return word(int(k), "", "subscriptions", "producers", "consumers", "queries", "appenders")
}

// SendsRows reports whether rows flow from the client to the node. Such a stream needs no credit.
func (k RowsKind) SendsRows() bool { return k == RowsProducer || k == RowsAppender }

// Withholds reports whether streams of this kind withhold the values of sensitive fields.
func (k RowsKind) Withholds() bool { return k == RowsSubscription || k == RowsQuery }

// RowsClientBody is one of RowsOpen, RowsGrant, RowsBatch, RowsAnswer and RowsCommit.
type RowsClientBody interface{ rowsClientBody() }

// RowsServerBody is one of RowsOpened, RowsData, RowsOutcome, RowsDelivery, RowsAnswered, RowsWarnings,
// Waiting and RowsEnded.
type RowsServerBody interface{ rowsServerBody() }

// RowsOpen is the first frame of a row stream.
type RowsOpen struct {
	Kind   RowsKind
	Domain string
	// Text is a CREATE SUBSCRIPTION statement, a query, or the name of an ingestor, emitter or table.
	Text string
	// Credit is the initial credit of a subscription, query or consumer; see RowsCost.
	Credit uint32
	// NewestType is the last of types.All that the client can decode. Zero stands for VEC, and for a
	// client that rejects the external names of fields.
	NewestType types.Scalar
	// AcceptsWarnings asks for RowsOpened.Warnings and RowsWarnings. It needs FeatureWarnings.
	AcceptsWarnings bool

	// The remaining fields apply to a query. Parameters is as in CommandRequest.
	Parameters string
	// Transaction is the reference of the open transaction, whose writes the query sees, or empty.
	Transaction string
	// Eventual and Stale are set after SET consistency with that value.
	Eventual, Stale bool
}

// RowsGrant returns the credit of frames that the application has read.
type RowsGrant struct{ Bytes uint32 }

// RowsBatch precedes the Arrow message of a producer or appender. IDs increase, possibly with gaps.
type RowsBatch struct {
	MessageBytes uint32
	ID           uint64
}

// RowsVerb is a consumer's response to a delivery.
type RowsVerb uint8

// The responses.
const (
	VerbAck    RowsVerb = 1
	VerbNack   RowsVerb = 2
	VerbReject RowsVerb = 3
)

// RowsAnswer responds to one attempt of the deliveries First to First+Count-1.
type RowsAnswer struct {
	Verb           RowsVerb
	First          uint64
	Count, Attempt uint32
	// Reason is set for VerbReject only.
	Reason string
}

// RowsOpened accepts a stream. Its Arrow messages have the schema RowsSchema(kind, Fields).
type RowsOpened struct {
	// Fields are those of the relay, ingestor or emitter. KeyFields are those of a subscribed
	// relay's branch.
	Fields, KeyFields []types.Field
	// Relay is the relay of a subscription.
	Relay string
	// Generation identifies the START that a producer or consumer belongs to.
	Generation uint64
	// Window and Credit limit the number and the RowsCost of a producer's batches that have no
	// outcome yet. Both are positive for a producer. For an appender, Credit limits the RowsCost of all batches.
	Window, Credit uint32
	// Warnings concern the tables and views that a query or subscription reads.
	Warnings []fault.Warning
}

// RowsData carries rows of a subscription or query. It has no Arrow message if it only reports a loss.
type RowsData struct {
	MessageBytes uint32
	Groups       Groups
	// Lost is the number of rows that were skipped before these, or -1 if it is unknown.
	Lost int64
	// Why is the optional reason for the loss.
	Why string
}

// RowsResult is the outcome of a producer's batch.
type RowsResult uint8

// The outcomes.
const (
	RowsDone    RowsResult = 1 // every derived row is acknowledged
	RowsRefused RowsResult = 2 // no row entered the graph
	RowsFailed  RowsResult = 3 // the rows entered the graph and were not all acknowledged
	RowsUnknown RowsResult = 4 // the connection or the owner was lost
)

// RowsOutcome reports the outcome of a batch, once. Code and Text are empty for RowsDone.
type RowsOutcome struct {
	Result     RowsResult
	ID         uint64
	Code, Text string
}

// RowsDelivery carries one attempt of one or more deliveries. Group i is the delivery with the
// number First+i. Without groups, all rows are the delivery First.
type RowsDelivery struct {
	MessageBytes uint32
	// First and Attempt count from 1. A delivery keeps its number in every attempt.
	First   uint64
	Attempt uint32
	// Epoch identifies the run of the emitter within which delivery numbers are unique.
	Epoch  string
	Relay  string
	Groups Groups
	// TimeNS is the domain time of the deliveries. LeftNS is the time until the attempt expires.
	TimeNS, LeftNS int64
}

// RowsAnswered confirms a RowsAnswer, or part of its range. Stale means that it had no effect.
type RowsAnswered struct {
	First          uint64
	Count, Attempt uint32
	Stale          bool
}

// RowsEnded is the last frame. As the first frame it rejects the stream. Deliveries are stale
// afterwards. Batches without an outcome are unknown, except after the codes domain.stopped,
// object.changed and object.removed without Retry: those promise that the node admitted none of them.
type RowsEnded struct {
	Code, Text, Hint string
	// Retry asks the client to open the stream again, for example because the owner moved.
	Retry bool
}

func (RowsOpen) rowsClientBody()     {}
func (RowsGrant) rowsClientBody()    {}
func (RowsBatch) rowsClientBody()    {}
func (RowsAnswer) rowsClientBody()   {}
func (RowsOpened) rowsServerBody()   {}
func (RowsData) rowsServerBody()     {}
func (RowsOutcome) rowsServerBody()  {}
func (RowsDelivery) rowsServerBody() {}
func (RowsAnswered) rowsServerBody() {}
func (RowsEnded) rowsServerBody()    {}

// WithheldKey is the Arrow field metadata that marks a withheld column with the value "true".
const WithheldKey = "nervix.withheld"

// RowsSchema returns the Arrow schema of the messages of a stream. A subscription or query withholds
// sensitive fields: their columns are nullable and contain only nulls.
func RowsSchema(kind RowsKind, fields []types.Field) *arrow.Schema {
	columns := types.NewSchema("", fields).Arrow().Fields()
	for i, f := range fields {
		if f.Sensitive && kind.Withholds() {
			columns[i].Nullable = true
			columns[i].Metadata = arrow.NewMetadata([]string{WithheldKey}, []string{"true"})
		}
	}
	return arrow.NewSchema(columns, nil)
}

// Groups divides the rows of a message into runs of one branch each. It is empty for an unbranched
// relay. Decoded Groups are well-formed and share memory with their frame.
type Groups []byte

// Append adds a run of at least one row. key is a JSON object in which sensitive fields are
// "<masked>", or empty if the key is withheld.
func (g Groups) Append(rows int, key string) Groups {
	g = binary.AppendUvarint(g, uint64(rows))
	g = binary.AppendUvarint(g, uint64(len(key)))
	return append(g, key...)
}

// Next returns the first run and the remaining ones. rows is 0 if g is empty or malformed.
func (g Groups) Next() (rows int, key []byte, rest Groups) {
	count, n := binary.Uvarint(g)
	if n <= 0 || count > MaxBatchRows {
		return 0, nil, nil
	}
	size, m := binary.Uvarint(g[n:])
	if m <= 0 || size > uint64(len(g)-n-m) {
		return 0, nil, nil
	}
	g = g[n+m:]
	return int(count), g[:size], g[size:]
}

func (g Groups) valid() bool {
	for total := 0; len(g) > 0; {
		rows, key, rest := g.Next()
		if total += rows; rows == 0 || total > MaxBatchRows || !utf8.Valid(key) {
			return false
		}
		g = rest
	}
	return true
}
