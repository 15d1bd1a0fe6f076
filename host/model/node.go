// SPDX-License-Identifier: Apache-2.0

package model

import (
	"time"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/expr/construct"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Node is the plan of an operator. Kinds that need more embed it.
type Node struct {
	Ref         ident.Ref
	Fingerprint Fingerprint
	// Definition is what the plan was made from.
	Definition ast.Definition
	Attached   bool
	Inputs     []Input
	// Parallelism is the number of subtasks, at least 1.
	Parallelism int
	// InputSchema is that of the rows it works on: the one schema of all inputs, or what is decoded.
	InputSchema *types.Schema
	// Filter is nil when every row is taken.
	Filter *expr.Program
	// Branch is that of all inputs and error relays; nil when they are unbranched or may differ.
	Branch *Branch
	Routes []Route
	// Dependencies are the materialized relays that it reads, in order of resolution.
	Dependencies []Dependency
	// Keys are the compiled expressions of the key clause, such as DEDUPLICATE ON, if the kind has keyed
	// state and its plan is a plain Node.
	Keys []*expr.Program
	// State identifies the format and meaning of the keyed state, and is stored with it. It is zero
	// for kinds without keyed state. State that was stored under another value is reset, unless
	// Conversions lead from that to this one.
	State       Fingerprint
	Conversions []StateConversion
	layout      stateLayout
	// CallsGuests reports whether the operator reads relays and calls a WASM function.
	CallsGuests bool
	// SlowCalls is CallsGuests, or that a part of a view has an expression for which expr.IsCostly holds.
	SlowCalls bool

	storedAs ident.Name // empty if it equals the name
	whole    wholePlan
}

// wholePlan is a *Node, or a pointer to a struct that embeds one.
type wholePlan interface{ node() *Node }

func (n *Node) node() *Node { return n }

// Input is one relay a node reads, with its source predicate.
type Input struct {
	Relay *Relay
	// Where is nil when every row is taken.
	Where   *expr.Program
	Collect Collect
	Side    Side
}

// Flush says when the buffered rows of a route leave: at a size or a deadline of domain time, or, when Immediate, after a physical window
// of 100 microseconds.
type Flush struct {
	Immediate bool
	Each      time.Duration
	MaxBytes  int64
}

// PolicyKind describes what happens to a failed row.
type PolicyKind uint8

// The policies.
const (
	PolicyIgnore PolicyKind = iota
	PolicyLog
	PolicySendTo
	PolicyWarn
)

// Policy is a message-error policy.
type Policy struct {
	Kind PolicyKind
	// Relay and Record are set for PolicySendTo: where the error record goes and what builds it.
	Relay  *Relay
	Record *construct.Plan
	// State has the fields of relay_state that Record can read, or is nil.
	State *types.Schema
	// Left and Right are the sides that Record can read in a correlator, and nil elsewhere.
	Left, Right *types.Schema
	// Letters replaces Record if Relay leads to a letter store.
	Letters *LetterSender
}

// Route is one way out of a node. Routes are independent of each other; several may name one relay.
type Route struct {
	// Index counts the routes of the node from 0 in written order.
	Index     int
	Relay     *Relay
	Construct *construct.Plan
	Flush     Flush
	Policy    Policy
	// Key builds the key of the relay's branch; nil where rows keep their key, or the relay is unbranched.
	Key *construct.Plan
	// TimeWhere is the part of an ingestor route's WHERE that tests the event time, or nil.
	TimeWhere *expr.Program
	// Side is set on the routes that carry a correlator's expired rows. They follow the written routes.
	Side Side
	// Addressed is set on a route that gets only the results which name it.
	Addressed bool
}

// Retry is the backoff of repeated attempts; it doubles from Backoff to MaxBackoff.
type Retry struct {
	Backoff    time.Duration
	MaxBackoff time.Duration
}
