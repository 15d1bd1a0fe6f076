// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// SQLName is a name in SQL. Text is lower-case unless the name was quoted, and empty if it was omitted.
type SQLName struct {
	Text string
	Span fault.Span
}

// Query is `[WITH ..] select [UNION ALL select ..] [ORDER BY ..] [LIMIT n]`.
type Query struct {
	Node
	With []NamedQuery
	// Selects has the operands of UNION ALL, or one element. A query in parentheses is represented as
	// `SELECT * FROM (query)`, and `a UNION b` as `SELECT DISTINCT * FROM (a UNION ALL b)`.
	Selects []*Select
	OrderBy []SortKey
	// Limit is nil if omitted.
	Limit *Uint
	// Text is set for the outermost query only.
	Text SQLText
}

// NamedQuery is `Name [(Columns)] AS (Query)` in a WITH clause.
type NamedQuery struct {
	Name    SQLName
	Columns []SQLName
	Query   *Query
}

// Select is one SELECT. Omitted clauses are nil.
type Select struct {
	Node
	Distinct bool
	// DistinctOn has the keys of DISTINCT ON, for which Distinct is false.
	DistinctOn []*SQLExpr
	Items      []SelectItem
	From       *FromItem
	Where      *SQLExpr
	GroupBy    []*SQLExpr
	GroupByAll bool
	Having     *SQLExpr
	Qualify    *SQLExpr
}

// SelectItem is `Expr [AS Alias]` or, if Expr is nil, `[Table.]* [EXCLUDE (Exclude)] [REPLACE (Replace)]`.
type SelectItem struct {
	Node
	Expr    *SQLExpr
	Alias   SQLName
	Table   SQLName
	Exclude []SQLName
	Replace []SelectItem
}

// SortKey is `Expr [ASC | DESC] [NULLS FIRST | NULLS LAST]`. Expr is nil for ORDER BY ALL.
type SortKey struct {
	Expr       *SQLExpr
	Descending bool
	NullsFirst bool
}

// FromItem is an operand of FROM with `[AS Alias [(Columns)]]`. Exactly one of the other fields is set.
type FromItem struct {
	Node
	// Name is a table, view, relay, hash map or named query.
	Name SQLName
	// Path is a quoted path. It must be replaced with a table before the query is compiled.
	Path   *Text
	Query  *Query
	Join   *Join
	Window *WindowTable
	// Unnest is the argument of UNNEST.
	Unnest *SQLExpr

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

// Join is `Left [ASOF] Type JOIN Right (ON On | USING (Using))`. A comma and CROSS JOIN are inner joins
// without a condition.
type Join struct {
	Type        JoinType
	AsOf        bool
	Left, Right *FromItem
	On          *SQLExpr
	Using       []SQLName
}

// WindowTable is a call of TUMBLE, HOP or SESSION in FROM.
type WindowTable struct {
	// Function is "tumble", "hop" or "session".
	Function    string
	Input       *FromItem
	PartitionBy []*SQLExpr
	Time        *SQLExpr
	// Intervals has the size; the slide and the size; or the gap.
	Intervals []*SQLExpr
}

// SQLExprKind determines which fields of an SQLExpr are set.
type SQLExprKind uint8

// The kinds of SQL expressions.
const (
	// SQLNull is NULL.
	SQLNull SQLExprKind = iota
	// SQLBool has "true" or "false" in Text.
	SQLBool
	// SQLNumber has its spelling in Text, without a sign or underscores.
	SQLNumber
	// SQLString has its content in Text.
	SQLString
	// SQLInterval is Args[0] times the unit in Text, which is singular, from "nanosecond" to "year". An
	// interval of several units is a sum.
	SQLInterval
	// SQLColumn has the parts of a dotted name in Names.
	SQLColumn
	// SQLCast converts Args[0] to Type. Text is "cast" or "try_cast". A typed literal is a cast, and a
	// cast to DATE is the function date applied to a cast to DATETIME.
	SQLCast
	// SQLOperator applies the operator in Text to Args. The operators are + - * / // % || = != < <= > >=,
	// "negate", "and", "or", "not", "is null", "is distinct from", "like", "ilike", "between", "in",
	// "at time zone", "index" for x[i] and (x).name, "list", and "case", whose Args are pairs of a
	// condition and a value, followed by the value of ELSE. Other forms are reduced to these.
	SQLOperator
	// SQLCall calls the function whose lower-case name is in Text. COUNT(*) has no Args. EXTRACT is
	// date_part, and the other functions with keywords between their arguments are ordinary calls too.
	SQLCall
)

// SQLExpr is an expression in a query. Package sql translates it to an Expr.
type SQLExpr struct {
	Node
	Kind  SQLExprKind
	Text  string
	Names []SQLName
	Args  []*SQLExpr
	Type  types.Type
	// WithoutZone marks a cast to TIMESTAMP, and Date one to DATE. Both have the Type of TIMESTAMPTZ.
	WithoutZone, Date bool

	// Distinct, Filter and Over are the optional parts of a call.
	Distinct bool
	Filter   *SQLExpr
	Over     *Over
}

// Over is `OVER ([PARTITION BY ..] [ORDER BY ..] [ROWS BETWEEN Preceding PRECEDING AND CURRENT ROW])`.
type Over struct {
	Node
	PartitionBy []*SQLExpr
	OrderBy     []SortKey
	// Preceding is nil if there is no frame.
	Preceding *Uint
}
