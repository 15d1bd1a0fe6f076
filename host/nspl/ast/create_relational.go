// SPDX-License-Identifier: Apache-2.0

package ast

// This file has the operators to which SQL compiles. Their operands are expressions, so that they are
// walked and renamed like any other, but the model accepts only input fields. Omitted clauses are nil.

// CreateAggregator is `CREATE AGGREGATOR name inputs [GROUP BY GroupBy] [COMPUTE Compute]
// [CLOSE AT CloseAt ALLOWED LATENESS Lateness] branch routes`.
type CreateAggregator struct {
	CreateProcessor
	GroupBy  []Expr
	Compute  Calls
	CloseAt  Expr
	Lateness *Duration
}

// Calls is the list after COMPUTE.
type Calls []Expr

// DistinctFunction wraps an aggregate in Calls that sees each value once: `distinct(sum(f))`.
const DistinctFunction = "distinct"

// CreateRanker is `CREATE RANKER name inputs [PARTITION BY PartitionBy] [ORDER BY OrderBy] COMPUTE Compute
// [LIMIT Limit] [PATTERN Pattern DEFINE Define] [WITHIN Within] [OVERLAPPING]
// [CLOSE AT CloseAt ALLOWED LATENESS Lateness] branch routes`.
type CreateRanker struct {
	CreateProcessor
	PartitionBy []Expr
	OrderBy     []OrderKey
	Compute     Calls
	Limit       *Uint
	Pattern     Expr
	Define      []Expr
	Within      *Duration
	Overlapping bool
	CloseAt     Expr
	Lateness    *Duration
}

// OrderKey is `Field [DESC] [NULLS FIRST]`.
type OrderKey struct {
	Field      Expr
	Descending bool
	NullsFirst bool
}

// CreateJoiner is `CREATE JOINER name LEFT inputs RIGHT inputs TYPE Type [KEY Key] ON On
// [TIMES Times] [WITHIN Within] [CURRENT] [ONE MATCH] [ALLOWED LATENESS Lateness] branch routes`.
// The embedded Inputs are unused.
type CreateJoiner struct {
	CreateProcessor
	Left, Right Inputs
	Type        JoinType
	// Key compares a left field with a right field, by = or IS NOT DISTINCT FROM.
	Key               []Expr
	On                Expr
	Times             *JoinTimes
	Within            *Duration `shape:"omitzero"`
	Current, OneMatch bool
	Lateness          *Duration
}

// JoinTimes is `Left, Right (FROM Low TO High | ASOF [STRICT] [FORWARD])`.
type JoinTimes struct {
	Node
	// Left and Right are a field of each side, with ScopeLeft and ScopeRight.
	Left, Right *Path
	// Low and High are the inclusive bounds of Right minus Left, in nanoseconds.
	Low, High             int64
	AsOf, Strict, Forward bool
}

// CreateExpander is `CREATE EXPANDER name [inputs] [UNNEST Unnest] [SERIES Series] [INCLUSIVE]
// [ASSERT Assert] branch routes`.
type CreateExpander struct {
	CreateProcessor
	Unnest Expr
	// Series has the start, the stop and the step.
	Series    []Expr
	Inclusive bool
	// Assert has a BOOL field and the message for the rows in which it is not true.
	Assert []Expr
}

// OrdinalField names the position of an item in the results of an expander, counted from 1.
const OrdinalField = "_ordinal"

// CreateExpirer is `CREATE EXPIRER name inputs [SINCE Since] [UNTIL Until] branch routes`.
type CreateExpirer struct {
	CreateProcessor
	Since Expr `shape:"omitzero"`
	Until Expr
}

// CreateResultTable is `CREATE RESULT TABLE name inputs [KEY Key] [NUMBER COPIES] [SIGNED ZEROS]
// [APPLY CHANGES] branch routes`.
type CreateResultTable struct {
	CreateProcessor
	Key          []Expr
	NumberCopies bool
	SignedZeros  bool `shape:"omitzero"`
	ApplyChanges bool
}

// References returns the objects that the definition names.
func (c *CreateAggregator) References() []Reference { return nodeReferences(c) }

// References returns the objects that the definition names.
func (c *CreateRanker) References() []Reference { return nodeReferences(c) }

// References returns the objects that the definition names.
func (c *CreateJoiner) References() []Reference { return nodeReferences(c) }

// References returns the objects that the definition names.
func (c *CreateExpander) References() []Reference { return nodeReferences(c) }

// References returns the objects that the definition names.
func (c *CreateExpirer) References() []Reference { return nodeReferences(c) }

// References returns the objects that the definition names.
func (c *CreateResultTable) References() []Reference { return nodeReferences(c) }
