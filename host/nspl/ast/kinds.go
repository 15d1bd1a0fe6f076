// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/ident"

// Kinds is the table of node kinds, in the order of their numbers. Parser, printer, references, checks and quiesce levels read it.
var Kinds = indexed([]*Kind{
	{Kind: ident.KindIngestor, Tree: &CreateIngestor{}, Inputs: NoRelays, Routes: BoundRoutes, Least: EntityPause, Clauses: []Clause{
		{Words: "FROM", Field: "Source"},
		{Words: "DECODE", Field: "Decode"},
		{Field: "Timestamp"}, filter, routes, onGeneral,
	}},
	{Kind: ident.KindJunction, Inputs: OwnBranch, Routes: PlainRoutes, Clauses: []Clause{from, filter, branch, routes}},
	{Kind: ident.KindWASM, Tree: &CreateWASM{}, Inputs: OwnBranch, Routes: GuestRoutes, Clauses: []Clause{
		from, filter,
		{Words: "USING RESOURCE", Field: "Resource", Names: ident.KindResource, Level: EntityPause},
		{Field: "Version", Level: EntityPause},
		{Words: "FILE", Field: "File", Level: EntityPause},
		{Words: "MAX FUEL", Field: "MaxFuel", Level: EntityPause},
		{Words: "MAX MEMORY", Field: "MaxMemory", Level: EntityPause},
		branch, routes,
		{Field: "GuestPolicies", Level: EntityPause},
	}},
	{Kind: ident.KindReingestor, Inputs: OneBranch, Routes: BoundRoutes, Least: EntityPause, Clauses: []Clause{from, filter, routes}},
	{Kind: ident.KindEmitter, Tree: &CreateEmitter{}, Inputs: AnyBranches, Clauses: []Clause{
		{Field: "Inputs", Level: EntityPause, Rewired: DomainPause},
		{Words: "TO", Field: "Sink", Level: EntityPause},
		{Field: "Construct", Level: EntityPause},
		{Field: "Invoke", Level: EntityPause},
		{Field: "Batch", Level: EntityPause},
		{Field: "Flush", Level: Dynamic},
		{Field: "OnError", Level: EntityPause}, onGeneral,
	}},
})

// The clauses that several kinds have.
var (
	from      = Clause{Field: "Inputs", Level: Dynamic, Rewired: EntityPause}
	filter    = Clause{Words: "FILTER WHERE", Field: "Filter", Optional: true, Level: Dynamic}
	branch    = Clause{Field: "Branch", Level: EntityPause}
	routes    = Clause{Field: "Routes", Level: Dynamic, Rewired: EntityPause}
	onGeneral = Clause{Field: "OnGeneral", Level: EntityPause}
)

// Kind is a row of Kinds.
type Kind struct {
	ident.Kind
	// Tree gives the type of its definitions; CreateProcessor if it is left out.
	Tree   Definition
	Inputs InputRule
	Routes RouteFamily
	// Least is the level of any change, whatever the clause.
	Least Level
	// Clauses follow the name in this order.
	Clauses []Clause
}

// Clause is one part of the definition of a node.
type Clause struct {
	// Words stand before the value; empty for a shape that has words of its own.
	Words string
	// Field holds the value in the tree. Its type is the shape of the clause: it decides how the value is parsed and printed.
	Field    string
	Optional bool
	// Names is the kind of object that an Ident refers to.
	Names ident.Kind
	// Level is that of a change of the clause, Rewired the least of one after which it names other objects.
	Level, Rewired Level

	index []int // of Field
}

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
	PlainRoutes RouteFamily = iota + 1 // INHERIT, SET, WHERE, FLUSH; rows stay in their branch
	BoundRoutes                        // the same with a branch and its key before FLUSH
	GuestRoutes                        // SET and WHERE over rows that the node made, and sends when it likes
)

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
