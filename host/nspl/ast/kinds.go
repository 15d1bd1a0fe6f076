// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// Kinds is the table of operator kinds, in the order of their numbers. The parser, the printer, the
// checks, the registry and DESCRIBE read it. See docs/internals/operator-kinds.md.
var Kinds = indexed([]*Kind{
	{
		Kind: ident.KindIngestor, Tree: &CreateIngestor{}, Inputs: NoRelays, Routes: BoundRoutes, Least: EntityPause,
		Clauses: []Clause{
			parallelism,
			{Words: "FROM", Field: "Source", Verbs: []Verb{SetSource, SetQuiesce}},
			{Words: "DECODE", Field: "Decode", Verbs: []Verb{SetDecode}},
			{Field: "Timestamp", Verbs: []Verb{SetTimestamp, DropTimestamp}},
			filter, routes, onGeneral,
		},
	},
	{
		Kind: ident.KindJunction, Inputs: OwnBranch, Routes: PlainRoutes,
		Clauses: []Clause{from, filter, branch, uses, routes},
	},
	{
		Kind: ident.KindDeduplicator, Tree: &CreateDeduplicator{}, Inputs: OwnBranch, Routes: PlainRoutes,
		State: SelectsRows, Origins: RepairsOrigins,
		Clauses: []Clause{
			from, filter,
			{Words: "DEDUPLICATE ON", Field: "Keys", Level: EntityPause, Resets: true, Verbs: []Verb{SetKeys}},
			maxTime, branch, uses, routes,
		},
	},
	{
		Kind: ident.KindReorderer, Tree: &CreateReorderer{}, Inputs: OwnBranch, Routes: PlainRoutes,
		State: StoresRows,
		Clauses: []Clause{
			from, filter,
			{Words: "BY", Field: "By", Level: EntityPause, Resets: true, Verbs: []Verb{SetOrder}},
			maxTime, branch, uses, routes,
		},
	},
	{
		Kind: ident.KindWindow, Tree: &CreateWindow{}, Inputs: OwnBranch, Routes: WindowRoutes,
		State: StoresRows,
		Clauses: []Clause{
			from, filter,
			{Field: "Shape", Level: EntityPause, Resets: true},
			{Field: "Timing", Verbs: []Verb{SetLateness, SetIdleTimeout, DropIdleTimeout}},
			{Words: "MAX STATE SIZE", Field: "MaxState", Optional: true, Verbs: []Verb{SetMaxState, DropMaxState}},
			branch, uses, routes,
		},
	},
	{
		Kind: ident.KindCorrelator, Tree: &CreateCorrelator{}, Inputs: OwnBranch, Routes: SetRoutes,
		State: StoresRows,
		Clauses: []Clause{
			{Words: "LEFT", Field: "Left", Rewired: EntityPause, Verbs: []Verb{SetAttached, SetDetached}},
			{Words: "RIGHT", Field: "Right", Rewired: EntityPause},
			{Words: "CORRELATE WHERE", Field: "Correlate", Level: EntityPause, Resets: true, Verbs: []Verb{SetCorrelate}},
			{Words: "MATCH", Field: "Match", Verbs: []Verb{SetMatch}},
			maxTime,
			{Words: "ON CORRELATION TIMEOUT", Field: "OnTimeout", Level: EntityPause, Verbs: []Verb{SetTimeouts}},
			branch, uses, routes,
		},
	},
	{
		Kind: ident.KindInferencer, Tree: &CreateInferencer{}, Inputs: OwnBranch, Routes: SetRoutes, Least: EntityPause,
		Clauses: []Clause{
			from, filter,
			{Words: "USING RESOURCE", Field: "ModelResource", Names: ident.KindResource},
			{Field: "ModelVersion"},
			{Words: "FILE", Field: "ModelFile"},
			{Field: "Limits"},
			{Words: "INPUTS", Field: "TensorInputs"},
			{Words: "OUTPUT SCHEMA", Field: "TensorOutputs"},
			branch, uses, routes,
		},
	},
	{
		Kind: ident.KindWASM, Tree: &CreateWASM{}, Inputs: OwnBranch, Routes: GuestRoutes,
		State: Checkpoints, Origins: MixesOrigins,
		Clauses: []Clause{
			from, filter,
			{
				Words: "USING RESOURCE", Field: "Resource", Names: ident.KindResource, Level: EntityPause,
				Verbs: []Verb{SetResource},
			},
			{Field: "Version", Level: EntityPause},
			{Words: "FILE", Field: "File", Level: EntityPause},
			{Words: "MAX FUEL", Field: "MaxFuel", Level: EntityPause, Verbs: []Verb{SetMaxFuel}},
			{Words: "MAX MEMORY", Field: "MaxMemory", Level: EntityPause, Verbs: []Verb{SetMaxMemory}},
			branch, uses, routes,
			{Field: "GuestPolicies", Level: EntityPause, Verbs: []Verb{SetRejectedState, SetGlobalError}},
		},
	},
	{
		Kind: ident.KindReingestor, Inputs: OneBranch, Routes: BoundRoutes, Least: EntityPause,
		Clauses: []Clause{from, filter, uses, routes},
	},
	{
		Kind: ident.KindGenerator, Tree: &CreateGenerator{}, Inputs: NoRelays, Routes: SetRoutes, Least: EntityPause,
		Origins: NoOrigins,
		Clauses: []Clause{
			{Words: "USING MATERIALIZED STATE", Field: "Relay", Names: ident.KindRelay, Verbs: []Verb{SetStateSource}},
			{Words: "EACH", Field: "Each", Verbs: []Verb{SetEach}},
			branch, routes,
		},
	},
	{
		Kind: ident.KindEmitter, Tree: &CreateEmitter{}, Inputs: AnyBranches,
		Clauses: []Clause{
			parallelism,
			{Field: "Inputs", Level: EntityPause, Rewired: DomainPause, Verbs: from.Verbs},
			uses,
			{
				Words: "TO", Field: "Sink", Level: EntityPause,
				Verbs: []Verb{SetSink, SetMode, SetCommit, SetClient, SetEncode, DropEncode},
			},
			{Field: "Construct", Level: EntityPause},
			{Field: "Invoke", Level: EntityPause},
			{Field: "Batch", Level: EntityPause, Verbs: []Verb{SetBatch, DropBatch}},
			{Field: "Flush", Verbs: []Verb{SetFlush}},
			{Field: "OnError", Level: EntityPause},
			onGeneral,
		},
	},
	{
		Kind: ident.KindAggregator, Tree: &CreateAggregator{}, Inputs: OwnBranch, Routes: SetRoutes,
		State: StoresRows,
		Clauses: []Clause{
			from,
			{Words: "GROUP BY", Field: "GroupBy", Optional: true, Level: EntityPause, Resets: true},
			{Words: "COMPUTE", Field: "Compute", Optional: true, Level: EntityPause, Resets: true},
			closeAt, lateness, branch, routes,
		},
	},
	{
		Kind: ident.KindJoiner, Tree: &CreateJoiner{}, Inputs: OwnBranch, Routes: SetRoutes,
		State: StoresRows,
		Clauses: []Clause{
			{Words: "LEFT", Field: "Left", Rewired: EntityPause, Verbs: []Verb{SetAttached, SetDetached}},
			{Words: "RIGHT", Field: "Right", Rewired: EntityPause},
			{Words: "TYPE", Field: "Type", Level: EntityPause, Resets: true},
			{Words: "KEY", Field: "Key", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "ON", Field: "On", Level: EntityPause, Resets: true},
			{Words: "TIMES", Field: "Times", Optional: true, Level: EntityPause, Resets: true},
			{Words: "WITHIN", Field: "Within", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "CURRENT", Field: "Current", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "ONE MATCH", Field: "OneMatch", Optional: true, Level: EntityPause, Resets: true, Added: true},
			lateness, branch, routes,
		},
	},
	{
		Kind: ident.KindRanker, Tree: &CreateRanker{}, Inputs: OwnBranch, Routes: SetRoutes,
		State: StoresRows,
		Clauses: []Clause{
			from,
			{Words: "PARTITION BY", Field: "PartitionBy", Optional: true, Level: EntityPause, Resets: true},
			{Words: "ORDER BY", Field: "OrderBy", Optional: true, Level: EntityPause, Resets: true},
			{Words: "COMPUTE", Field: "Compute", Level: EntityPause, Resets: true},
			{Words: "LIMIT", Field: "Limit", Optional: true, Level: EntityPause, Resets: true},
			{Words: "PATTERN", Field: "Pattern", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "DEFINE", Field: "Define", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "WITHIN", Field: "Within", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "OVERLAPPING", Field: "Overlapping", Optional: true, Level: EntityPause, Resets: true, Added: true},
			closeAt, lateness, branch, routes,
		},
	},
	{
		Kind: ident.KindExpander, Tree: &CreateExpander{}, Inputs: OwnBranch, Routes: SetRoutes,
		State: StoresRows,
		Clauses: []Clause{
			from,
			{Words: "UNNEST", Field: "Unnest", Optional: true, Level: EntityPause, Resets: true},
			{Words: "SERIES", Field: "Series", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "INCLUSIVE", Field: "Inclusive", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "ASSERT", Field: "Assert", Optional: true, Level: EntityPause, Resets: true, Added: true},
			branch, routes,
		},
	},
	{
		Kind: ident.KindExpirer, Tree: &CreateExpirer{}, Inputs: OwnBranch, Routes: SetRoutes,
		State: StoresRows,
		Clauses: []Clause{
			from,
			{Words: "SINCE", Field: "Since", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "UNTIL", Field: "Until", Optional: true, Level: EntityPause, Resets: true},
			branch, routes,
		},
	},
	{
		Kind: ident.KindResultTable, Tree: &CreateResultTable{}, Inputs: OwnBranch, Routes: SetRoutes,
		State: StoresRows,
		Clauses: []Clause{
			from,
			{Words: "KEY", Field: "Key", Optional: true, Level: EntityPause, Resets: true},
			{Words: "NUMBER COPIES", Field: "NumberCopies", Optional: true, Level: EntityPause, Resets: true},
			{Words: "SIGNED ZEROS", Field: "SignedZeros", Optional: true, Level: EntityPause, Resets: true, Added: true},
			{Words: "APPLY CHANGES", Field: "ApplyChanges", Optional: true, Level: EntityPause, Resets: true},
			branch, routes,
		},
	},
	{
		Kind: ident.KindPacer, Inputs: OwnBranch, Routes: PlainRoutes, State: StoresRows,
		Clauses: []Clause{from, branch, routes},
	},
	{
		Kind: ident.KindInvoker, Tree: &CreateInvoker{}, Inputs: OwnBranch, Routes: GuestRoutes, State: StoresRows,
		Clauses: []Clause{
			from,
			{Words: "USING RESOURCE", Field: "Resource", Names: ident.KindResource, Level: EntityPause},
			{Field: "Version", Level: EntityPause},
			{Words: "FILE", Field: "File", Level: EntityPause},
			{Words: "MAX FUEL", Field: "MaxFuel", Level: EntityPause},
			{Words: "MAX MEMORY", Field: "MaxMemory", Level: EntityPause},
			branch, routes,
		},
	},
})

// The clauses that several kinds have.
var (
	from = Clause{Field: "Inputs", Rewired: EntityPause, Verbs: []Verb{
		AddInput, DropInput, SetInputWhere, DropInputWhere, SetCollect, DropCollect, SetAttached, SetDetached,
	}}
	filter    = Clause{Words: "FILTER WHERE", Field: "Filter", Optional: true, Verbs: []Verb{SetFilter, DropFilter}}
	branch    = Clause{Field: "Branch", Level: EntityPause, Verbs: []Verb{SetBranched, SetUnbranched}}
	uses      = Clause{Field: "Dependencies", Level: EntityPause, Verbs: []Verb{AddDependency, DropDependency, SetAbsence}}
	maxTime   = Clause{Words: "MAX TIME", Field: "MaxTime", Verbs: []Verb{SetMaxTime}}
	routes    = Clause{Field: "Routes", Rewired: EntityPause, Verbs: []Verb{AddRoute, DropRoute, ReplaceRoute}}
	onGeneral = Clause{Field: "OnGeneral", Level: EntityPause, Verbs: []Verb{SetGeneralError}}

	closeAt  = Clause{Words: "CLOSE AT", Field: "CloseAt", Optional: true, Level: EntityPause, Resets: true}
	lateness = Clause{Words: "ALLOWED LATENESS", Field: "Lateness", Optional: true}

	parallelism = Clause{Field: "Parallelism", Level: DomainPause, Verbs: []Verb{SetParallelism}}
)

// Kind is a row of Kinds.
type Kind struct {
	ident.Kind
	// Tree gives the type of its definitions; CreateProcessor if it is left out.
	Tree   Definition
	Inputs InputRule
	Routes RouteFamily
	// State decides the results of log entries in package registry, so it must not change once the kind
	// is released.
	State   StateKind
	Origins OriginRule
	// Least is the level of any change, whatever the clause.
	Least Level
	// Clauses follow the name in this order.
	Clauses []Clause
}

// Clause is one part of the definition of an operator.
type Clause struct {
	// Words precede the value. They are empty for a type of value that has keywords of its own.
	Words string
	// Field holds the value in the tree. Its type decides how the value is parsed and printed.
	Field    string
	Optional bool
	// Names is the kind of object that an Ident refers to.
	Names ident.Kind
	// Level is the pause that a change of the clause needs; the default is Dynamic. Rewired is the least
	// pause if the clause then names other objects.
	Level, Rewired Level
	// Resets means that the state of the operator cannot be kept across a change of the clause.
	Resets bool
	// Added marks a clause that is newer than its kind. While it is omitted, it is no part of the
	// fingerprint of the state, so that state from before the clause stays valid.
	Added bool
	// Verbs are the operations of ALTER on the clause.
	Verbs []Verb

	index []int // of Field
}

// StateKind is what the operators of a kind store.
type StateKind uint8

// The kinds of state.
const (
	Stateless StateKind = iota
	// SelectsRows is keyed state that decides which input rows pass. It holds no row, so a reset has
	// nothing to emit. The machine is a stateful.Forwarder.
	SelectsRows
	// StoresRows is keyed state that absorbs input rows. Results leave through the outbox, which gives
	// them new origins, and a reset first emits what is held.
	StoresRows
	// Checkpoints are opaque snapshots of each branch, in generations that the registry tracks.
	Checkpoints
)

// Keyed reports whether package stateful runs the operators and stores their state.
func (s StateKind) Keyed() bool { return s == SelectsRows || s == StoresRows }

// StateOf returns the state of a kind of operator, and Stateless for any other kind of object.
func StateOf(kind ident.Kind) StateKind {
	if k := KindOf(kind); k != nil {
		return k.State
	}
	return Stateless
}

// OriginRule is what a kind does to origins, by which operators downstream recognize a redelivered row.
type OriginRule uint8

// The rules.
const (
	// DistinctOrigins means that each row on a route has an origin of its own: that of its input row, or
	// a new one if the kind reads no relay or stores rows.
	DistinctOrigins OriginRule = iota
	// RepairsOrigins also assigns new origins to rows that have none, or share one.
	RepairsOrigins
	// MixesOrigins means that different output rows can have one origin.
	MixesOrigins
	// NoOrigins means that the kind makes rows without origins, and never finishes.
	NoOrigins
)

// InputRule says which relays a kind reads. A kind that reads any is ATTACHED or DETACHED.
type InputRule uint8

// The rules.
const (
	NoRelays    InputRule = iota
	OwnBranch             // those of the branch that the node declares
	OneBranch             // those of any one branch, which becomes the node's
	AnyBranches           // each may have another branch
)

// RouteFamily says what stands between TO relay and ON MESSAGE ERROR.
type RouteFamily uint8

// The families.
const (
	PlainRoutes  RouteFamily = iota + 1 // INHERIT, SET, WHERE, FLUSH; rows stay in their branch
	BoundRoutes                         // the same with a branch and its key before FLUSH
	GuestRoutes                         // SET and WHERE over rows that the node made, and sends when it likes
	WindowRoutes                        // SET and WHERE; rows leave when their window closes
	SetRoutes                           // SET, WHERE and FLUSH
)

// Inherits reports whether the routes may have INHERIT.
func (f RouteFamily) Inherits() bool { return f < GuestRoutes }

// Flushes reports whether the routes have a FLUSH clause.
func (f RouteFamily) Flushes() bool { return f != GuestRoutes && f != WindowRoutes }

// Level is how much of a running domain must be quiet before a change takes effect. Greater levels include smaller ones.
type Level uint8

// The levels.
const (
	Dynamic Level = iota
	EntityPause
	DomainPause
)

// String is the level as it is printed after `quiesce level: `.
func (l Level) String() string {
	return [...]string{"DYNAMIC", "ENTITY_PAUSE", "DOMAIN_PAUSE", "?"}[l&3]
}
