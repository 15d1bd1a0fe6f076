// SPDX-License-Identifier: Apache-2.0

package ast

import "github.com/nervix-go/nervix/host/kernel/fault"

// SQLName is a name in SQL. Text is lower-case unless the name was quoted, and empty if it was omitted.
type SQLName struct {
	Text string
	Span fault.Span
}

// Query is `[WITH ..] select [UNION select ..] [ORDER BY ..] [LIMIT n] [OFFSET n] [EMIT FINAL]`.
type Query struct {
	Node
	With []NamedQuery
	// Selects has one element, or the operands of set operations, which apply from left to right. An operand
	// that is no SELECT, such as VALUES or a query in parentheses, is represented as `SELECT * FROM (operand)`.
	Selects []*Select
	OrderBy []SortKey
	// Limit and Offset are nil if omitted.
	Limit, Offset *SQLExpr
	// Percent is `LIMIT n PERCENT`, and WithTies is `FETCH FIRST n ROWS WITH TIES`.
	Percent, WithTies bool
	// Final and Text are set for the outermost query only.
	Final bool
	Text  SQLText
	// Zone is the name in USING TIME ZONE after the outermost query, or empty.
	Zone string `shape:"omitzero"`
	// Columns has the names in `CREATE VIEW v (a, b)`, which replace those of the first results. They are
	// not part of Text.
	Columns []SQLName `shape:"omitzero"`
	// OfView marks a subquery that a session has put in place of a view. It has no syntax.
	OfView bool `shape:"omitzero"`
	// Stored, Uncorrected and ExactProducts are set by CreateView.StoredQuery. They have no syntax.
	Stored, Uncorrected, ExactProducts bool `shape:"-"`
	// Locking is nil without FOR UPDATE or FOR SHARE.
	Locking *Locking `shape:"omitzero"`
}

// Locking is `FOR (UPDATE | SHARE) [OF Of]`.
type Locking struct {
	Node
	Of []SQLName
}

// Limited reports whether q has LIMIT, FETCH or OFFSET.
func (q *Query) Limited() bool { return q.Limit != nil || q.Offset != nil }

// WithoutPushdown returns a query with the same rows, into which the compiler moves no condition of an enclosing
// query. The errors of such a condition could otherwise reveal the rows that q filters out.
func (q *Query) WithoutPushdown() *Query {
	if q.Limited() {
		return q
	}
	limited := *q
	limited.Limit = &SQLExpr{Kind: SQLNumber, Text: "1000000000000000"} // no condition can be tested before a limit
	return &limited
}

// SetOperator combines a SELECT with those before it.
type SetOperator struct {
	// Keyword is "UNION", "INTERSECT" or "EXCEPT". It is empty for the first SELECT.
	Keyword     string
	All, ByName bool
}

// NamedQuery is `Name [(Columns)] AS (Query)` in a WITH clause.
type NamedQuery struct {
	Name    SQLName
	Columns []SQLName
	Query   *Query
	// Recursive means that the clause is WITH RECURSIVE, and Query reads Name.
	Recursive bool `shape:"omitzero"`
	// ReadsLater means that the clause is WITH RECURSIVE, and Query reads a name that it defines afterwards.
	ReadsLater bool `shape:"omitzero"`
}

// Select is one SELECT. Omitted clauses are nil.
type Select struct {
	Node
	Operator SetOperator
	Distinct bool
	// DistinctOn has the keys of DISTINCT ON, for which Distinct is false.
	DistinctOn []*SQLExpr
	Items      []SelectItem
	From       *FromItem
	Where      *SQLExpr
	GroupBy    []*SQLExpr
	GroupByAll bool
	// GroupingSets has indexes into GroupBy, with ROLLUP and CUBE written out. It is nil for plain keys.
	GroupingSets [][]int
	Having       *SQLExpr
	Windows      []NamedWindow
	Qualify      *SQLExpr
}

// SelectItem is `Expr [AS Alias]`.
type SelectItem struct {
	Node
	Expr  *SQLExpr
	Alias SQLName
}

// SortKey is `Expr [ASC | DESC] [NULLS FIRST | NULLS LAST]`. Expr is nil for ORDER BY ALL.
type SortKey struct {
	Expr       *SQLExpr
	Descending bool
	NullsFirst bool
	// NullsLast is set only if it is written after DESC, where the default depends on the dialect.
	NullsLast bool `shape:"omitzero"`
}

// FromItem is an operand of FROM with `[AS Alias [(Columns)]]`. Exactly one field of the first group is set.
type FromItem struct {
	Node
	// Name is a table, view, relay, hash map or named query.
	Name SQLName
	// Path is a quoted path. It must be replaced with a table before the query is compiled.
	Path   *Text
	Query  *Query
	Join   *Join
	Window *WindowTable
	// Call is a table function, such as UNNEST or range.
	Call     *SQLExpr
	Values   [][]*SQLExpr
	Pivot    *Pivot
	Unpivot  *Unpivot
	Match    *MatchRecognize
	Function *FunctionTable `shape:"omitzero"`

	// Lateral is that keyword before a Query or Values.
	Lateral bool `shape:"omitzero"`
	// Ordinality is WITH ORDINALITY after a Call.
	Ordinality bool
	// SystemTime is the time of FOR SYSTEM_TIME AS OF, or nil.
	SystemTime *SQLExpr
	// Point is the name in AT RESTORE POINT after a Name, or nil.
	Point   *Text `shape:"omitzero"`
	Alias   SQLName
	Columns []SQLName
}

// JoinType determines which sides of a join keep their unmatched rows.
type JoinType uint8

// The types of joins.
const (
	InnerJoin JoinType = iota
	LeftJoin
	RightJoin
	FullJoin
	// SemiJoin keeps the left rows that have a match, and AntiJoin those that have none.
	SemiJoin
	AntiJoin
)

// String returns the keyword.
func (t JoinType) String() string {
	return [...]string{"INNER", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI"}[t]
}

// FiltersLeft reports whether the result has only left rows, each at most once.
func (t JoinType) FiltersLeft() bool { return t == SemiJoin || t == AntiJoin }

// KeepsLeft reports whether a left row without a match is padded with nulls.
func (t JoinType) KeepsLeft() bool { return t == LeftJoin || t == FullJoin }

// KeepsRight reports whether a right row without a match is padded with nulls.
func (t JoinType) KeepsRight() bool { return t == RightJoin || t == FullJoin }

// Join is `Left [ASOF | NATURAL] Type JOIN Right [ON On | USING (Using)] [WITHIN Within]`. A comma and
// CROSS JOIN are inner joins without a condition.
type Join struct {
	Type          JoinType
	AsOf, Natural bool
	Left, Right   *FromItem
	On            *SQLExpr
	Using         []SQLName
	Within        *SQLExpr `shape:"omitzero"`
	// Comma marks `Left, UNNEST(..)` as the left side of another join. PostgreSQL would join only the call.
	Comma bool `shape:"omitzero"`
}

// WindowTable is a call of TUMBLE, HOP, CUMULATE or SESSION in FROM.
type WindowTable struct {
	// Function is "tumble", "hop", "cumulate" or "session".
	Function    string
	Input       *FromItem
	PartitionBy []*SQLExpr
	Time        *SQLExpr
	// Intervals has the size; the slide or step, and the size; or the gap.
	Intervals []*SQLExpr
	// Alignment is the optional last argument, as written: the name of a time zone, or an offset.
	Alignment *SQLExpr `shape:"omitzero"`
}

// FunctionTable is `Name([TABLE] Input [PARTITION BY PartitionBy] [, Arguments])`, the call of a
// CreateFunction in FROM.
type FunctionTable struct {
	Name        SQLName
	Input       *FromItem
	PartitionBy []*SQLExpr
	// Changes means that the input is written CHANGES(name).
	Changes   bool               `shape:"omitzero"`
	Arguments []FunctionArgument `shape:"omitzero"`
}

// FunctionArgument is `Name => Value`.
type FunctionArgument struct {
	Name  SQLName
	Value *SQLExpr
}

// Pivot is `PIVOT Input ON On [USING Using] [GROUP BY GroupBy]`, or the same in the standard syntax.
type Pivot struct {
	Input   *FromItem
	On      []PivotColumn
	Using   []SelectItem
	GroupBy []*SQLExpr
}

// PivotColumn is `Expr IN (Values)`.
type PivotColumn struct {
	Expr   *SQLExpr
	Values []SelectItem
}

// Unpivot is `UNPIVOT Input ON On [INTO NAME Name VALUE Values]`, or the same in the standard syntax.
type Unpivot struct {
	Input        *FromItem
	On           []SelectItem
	Name         SQLName
	Values       []SQLName
	IncludeNulls bool
}

// MatchRecognize is `Input MATCH_RECOGNIZE (..)`.
type MatchRecognize struct {
	Input       *FromItem
	PartitionBy []*SQLExpr
	OrderBy     []SortKey
	Measures    []SelectItem
	// Overlapping is AFTER MATCH SKIP TO NEXT ROW.
	Overlapping bool
	Pattern     *Pattern
	Within      *SQLExpr
	// Define has the condition of each variable, whose name is the alias.
	Define []SelectItem
}
