// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"
	"time"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// The types in this file are stored as JSON beside the text of a definition. They are immutable.

// Object names a definition of the same domain.
type Object struct {
	Kind ident.Kind `json:"kind"`
	Name ident.Name `json:"name"`
}

// In returns the reference to the object in a domain.
func (o Object) In(domain ident.Domain) ident.Ref {
	return ident.Ref{Domain: domain, Kind: o.Kind, Name: o.Name}
}

// String returns the kind and the name, as in "VIEW totals".
func (o Object) String() string { return o.Kind.String() + " " + string(o.Name) }

// Generated describes a definition that was compiled from a table or view.
type Generated struct {
	Owner Object `json:"owner"`
	// Pending marks a part that only Compiled.Pending needs. Retired marks one that is dropped once the
	// emitters and readers of a changed view have moved to its new generation.
	Pending bool `json:"pending,omitempty"`
	Retired bool `json:"retired,omitempty"`
	// Handover is set in a result table that has taken over the emitters of an earlier generation.
	Handover *Handover `json:"handover,omitempty"`
	// Call is set in the operator that calls a table function: an invoker or, in an older view, a WASM processor.
	Call *FunctionCall `json:"call,omitempty"`
	// Parallel reports that the definition has the PARALLELISM of its view.
	Parallel bool `json:"parallel,omitempty"`
	// Expressions has the SQL text of an operator's output fields. The empty name stands for its condition.
	Expressions map[ident.Name]string `json:"expressions,omitempty"`
	// Feed is set in a result table or aggregator of a view whose rows other views have read.
	Feed *Feed `json:"feed,omitempty"`
	// Letters is nil unless the definition is a letter store.
	Letters *LetterStore `json:"letters,omitempty"`
	// WriteLog marks the write log. It feeds all writable tables, and Owner is any one of them.
	WriteLog bool `json:"write_log,omitempty"`
	// OnError is the policy that a pending operator has after the switch, and therefore follows already.
	OnError *PendingPolicy `json:"on_error,omitempty"`
	// Table is the storage name of the table that a view's ingestor replays. Earlier releases left it empty.
	Table ident.Name `json:"table,omitempty"`
	// OriginalName is set in a relay, branch or schema that was copied from a restore point. The restored state
	// mentions the original by that storage name, so it stands for the copy there too.
	OriginalName ident.Name `json:"original_name,omitempty"`
	// JSONFields lists the STRING fields that an ingestor with DECODE JSON sets to the text of any JSON value.
	JSONFields []ident.Name `json:"json_fields,omitempty"`
	// Layout and Message are those of Create.Inferred, in an ingestor with DECODE AVRO or PROTOBUF.
	Layout  []byte `json:"layout,omitempty"`
	Message string `json:"message,omitempty"`
}

// Compiled records how a table or view was compiled.
type Compiled struct {
	// Generation starts at 1, and increases whenever the rows so far no longer count.
	Generation int `json:"generation"`
	ViewChanges
	// FirstRead is the start of the domain, counted from 1, in which a table first has a reader, or 0.
	FirstRead uint64 `json:"first_read,omitempty"`
	// Serial identifies the change that began this generation of a table with a key, or of a view that reads
	// stored rows. Unlike Generation, it is higher after a drop. LastSerial, in some such table, is the highest
	// so far.
	Serial     int `json:"serial,omitempty"`
	LastSerial int `json:"last_serial,omitempty"`
	// History is set for a writable table once ALTER TABLE has changed it without a copy.
	History *ColumnHistory `json:"history,omitempty"`
	// Timing is set for a table. It is in none of the generated definitions, so changing it keeps state.
	Timing TableTiming `json:"timing,omitzero"`

	// Uses lists the tables, views, relays, hash maps, types and functions of a view, also through the views
	// that store no rows. For a table, it lists the types and routines.
	// Shared lists the views whose stored rows a view reads.
	Uses   []Object `json:"uses,omitempty"`
	Shared []Object `json:"shared,omitempty"`
	// Retained lists the operators whose state a view has kept through changes of its query, and
	// FirstGeneration is then the generation of the oldest. Partial has the SQL of the aggregates that were
	// added later, and lack earlier rows.
	Retained        []Retained `json:"retained,omitempty"`
	FirstGeneration int        `json:"first_generation,omitempty"`
	Partial         []string   `json:"partial,omitempty"`
	// Replayed lists the tables that a view reads with its own ingestors, and Missed the tables and
	// relays whose earlier rows it lacks.
	Replayed []Object `json:"replayed,omitempty"`
	Missed   []Object `json:"missed,omitempty"`
	// Expired means that a view has had a RETENTION since it began to store its rows, so that a new
	// reader may not get them all.
	Expired bool `json:"expired,omitempty"`
	// PreAggregated lists the tables whose subtasks aggregate their own rows for a view.
	PreAggregated []ident.Name `json:"pre_aggregated,omitempty"`
	// Updating reports whether a view can retract rows. Key then lists the fields that identify a row.
	Updating bool         `json:"updating,omitempty"`
	Key      []ident.Name `json:"key,omitempty"`
	// Computed is set for a view that is not maintained, but computed when it is read: either it is declared NOT
	// MATERIALIZED, or its query cannot follow changes. For example:
	//
	//	CREATE VIEW ages AS SELECT id, now() - opened AS age FROM tickets
	//
	// It has no operators and no state, only a schema and an idle relay. Each query or view that reads it
	// contains a copy of its query, so all its inputs must store their rows or be computed too. It has no
	// changes to send to an emitter or a subscription.
	Computed bool `json:"computed,omitempty"`
	// Dates lists the fields of a view that are a DATE in SQL.
	Dates []ident.Name `json:"dates,omitempty"`
	// Layout is nil if the relay was compiled by a release that did not record it.
	Layout *Layout `json:"layout,omitempty"`
}

// HasOnlyConstants reports whether all rows of a view come from VALUES and the like, in its own query or in those
// of other views that store no rows.
func (c *Compiled) HasOnlyConstants() bool {
	isStream := func(used Object) bool {
		return used.Kind == ident.KindTable || used.Kind == ident.KindRelay || used.Kind == ident.KindFunction
	}
	return c.Layout != nil && c.Layout.Constant && len(c.Shared) == 0 && !slices.ContainsFunc(c.Uses, isStream)
}

// IsComputed reports whether def, which may be nil, is a view that is computed when it is read.
func IsComputed(def Definition) bool {
	return def != nil && def.Head().Compiled != nil && def.Head().Compiled.Computed
}

// Feed describes the route on which an operator sends its stored rows, and then their changes, to views. Its
// relay has the name of the operator and WeightedSuffix.
type Feed struct {
	// LastSerial is the highest serial that a reader has had.
	LastSerial int `json:"last_serial"`
	// Times has the fields from which a stored row gets its event time.
	Times map[ident.Name]EventTime `json:"times,omitempty"`
	// Emitters has the serial of each emitter WITH SNAPSHOT, by its storage name.
	Emitters map[ident.Name]int `json:"emitters,omitempty"`
}

// Retained describes an operator that computes the result of a query, or its last aggregation.
type Retained struct {
	Operator Object `json:"operator"`
	// Statement is the CREATE VIEW that the operator was compiled from. Layout, Missed, Lost and Partial are
	// what was recorded for that. Statement is empty once no new query may be computed from the operator.
	Statement string   `json:"statement"`
	Layout    *Layout  `json:"layout,omitempty"`
	Missed    []Object `json:"missed,omitempty"`
	Lost      string   `json:"lost,omitempty"`
	Partial   []string `json:"partial,omitempty"`
	// AddedCalls is set if the operator computes only the aggregates that the statement has added. It has
	// their positions among those of the last aggregation, and Partial has only them.
	AddedCalls []int `json:"added_calls,omitempty"`
}

// Layout has what a query must know about the relay of a table or view, besides its schema and key.
type Layout struct {
	// Dialect is the version of the rules by which the compiler chose the types of the fields, and
	// resolved the names of a view; see CorrectedDialect and RoundingDialect.
	Dialect int `json:"dialect"`
	// Logical has the SQL type of the fields for which the schema does not tell it, such as JSON. The key of
	// a struct's member is that of the struct, a dot and its index.
	Logical map[string]string `json:"logical,omitempty"`
	// Enums has the type of the fields that hold the labels of an enum. It is set only for the inputs and the
	// result of a query that runs once.
	Enums map[ident.Name]ident.Name `json:"-" shape:"-"`
	// Times has the fields that bound the event time. Lateness is the delay of the watermark in nanoseconds.
	Times    map[ident.Name]EventTime `json:"times,omitempty"`
	Lateness int64                    `json:"lateness,omitempty"`
	// ProcessingTimes lists the fields that hold the time at which their row was read.
	ProcessingTimes []ident.Name `json:"processing_times,omitempty"`
	// Constant means that some rows come from the query itself, as with VALUES, and are emitted only once.
	Constant bool `json:"constant,omitempty"`
	// KeyedRecords means that a table FROM PLUGIN was compiled for descriptor.Traits.KeyedRecords. It is
	// recorded because the client can later get a descriptor with other traits.
	KeyedRecords bool `json:"keyed_records,omitempty"`
}

// The values of Layout.Dialect that only PostgreSQL's dialect has. Each includes the rules of the one before.
const (
	// CorrectedDialect resolves the names of a view as PostgreSQL does.
	CorrectedDialect = 2
	// RoundingDialect rounds a product of numerics to 22 decimal places if it might not fit its type. It also
	// converts text and dates to a WIDE_DATETIME.
	RoundingDialect = 3
)

// HasExactProducts reports whether a table or view was compiled by the rules before RoundingDialect.
// Rounding would change its types and values, so it keeps those rules whenever it is compiled again.
// c is nil for a statement that has not been compiled.
func (c *Compiled) HasExactProducts() bool {
	return c != nil && (c.Layout == nil || c.Layout.Dialect < RoundingDialect)
}

// IsUncorrected reports whether a view was compiled by the rules before CorrectedDialect, which ignore
// the case of names and leave the columns of USING in place. DuckDB's dialect has no other rules.
func (v *CreateView) IsUncorrected() bool {
	return v.Compiled != nil && (v.Compiled.Layout == nil || v.Compiled.Layout.Dialect < CorrectedDialect)
}

// StoredQuery returns a shallow copy of the query, which the compiler binds by the rules that the
// view was created with. It thus agrees with the stored plan.
func (v *CreateView) StoredQuery() *Query {
	q := *v.Query
	q.Stored = true
	q.Uncorrected = v.IsUncorrected()
	q.ExactProducts = v.Compiled.HasExactProducts()
	return &q
}

// EventTime is the stored form of plan.EventTime.
type EventTime struct {
	Offset int64       `json:"offset,omitempty"`
	Exact  bool        `json:"exact,omitempty"`
	Window int         `json:"window,omitempty"`
	Local  LocalWindow `json:"local,omitzero"`
}

// LocalWindow describes windows whose Step and Size are nanoseconds on the clock of a time zone.
type LocalWindow struct {
	Zone string `json:"zone"`
	Step int64  `json:"step"`
	Size int64  `json:"size"`
}

// TableTiming relates the event time of a table to the domain clock.
type TableTiming struct {
	// IdleTimeout is 0 if the WATERMARK has no IDLE TIMEOUT.
	IdleTimeout time.Duration `json:"idle_timeout,omitempty"`
	// Lead is how far the WATERMARK column is computed to be ahead, as a local time east of Greenwich is.
	Lead time.Duration `json:"lead,omitempty"`
}

// IsSQL reports whether a kind is TABLE or VIEW.
func IsSQL(kind ident.Kind) bool { return kind == ident.KindTable || kind == ident.KindView }

// OwnerOf returns the table or view that def was compiled from, or the zero value. def may be nil.
func OwnerOf(def Definition) Object {
	if def == nil || def.Head().Generated == nil {
		return Object{}
	}
	return def.Head().Generated.Owner
}

// OriginalNameOf returns Generated.OriginalName, or "". def may be nil.
func OriginalNameOf(def Definition) ident.Name {
	if !IsGenerated(def) {
		return ""
	}
	return def.Head().Generated.OriginalName
}

// IsGenerated reports whether def, which may be nil, belongs to a table or view.
func IsGenerated(def Definition) bool { return OwnerOf(def) != Object{} }

// IsPrivate reports whether def is generated and hidden from users. The relay, schema and ingestor that
// have the name of their owner are not.
func IsPrivate(def Definition) bool { return IsGenerated(def) && OwnerOf(def).Name != def.DefName() }

// If one of these is the only key field of a generated branch, the reingestor replaces its value.
const (
	// GroupKeyField is set to a hash, whose low byte selects the key group of the row.
	GroupKeyField ident.Name = "_group"
	// LocalKeyField keeps the row in its subtask.
	LocalKeyField ident.Name = "_local"
)

// LastEndField is an input field of the window processor or aggregator that computes the steps of a
// CUMULATE. It has the event time at which the last window of the row closes.
const LastEndField ident.Name = "_last_end"

// InSchema reports whether a schema can qualify the names of a kind: TABLE, VIEW or INDEX.
func InSchema(kind ident.Kind) bool { return IsSQL(kind) || kind == ident.KindIndex }
