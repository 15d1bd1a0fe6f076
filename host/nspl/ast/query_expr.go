// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
)

// SQLExprKind determines which fields of an SQLExpr are set.
type SQLExprKind uint8

// The kinds of SQL expressions.
const (
	// SQLNull is NULL, or DEFAULT if Implied is set.
	SQLNull SQLExprKind = iota
	// SQLBool has "true" or "false" in Text.
	SQLBool
	// SQLNumber has its spelling in Text, without a sign or underscores.
	SQLNumber
	// SQLString has its content in Text.
	SQLString
	// SQLInterval is Args[0] times the unit in Text, which is singular, from "nanosecond" to "millennium".
	// If Text is empty, Args[0] is the text of the whole interval.
	SQLInterval
	// SQLColumn has the parts of a dotted name in Names.
	SQLColumn
	// SQLCast converts Args[0] to Type. Text is "cast" or "try_cast". A typed literal is a cast.
	SQLCast
	// SQLOperator applies the operator in Text to Args. It is a sign such as + or !=, or one of "negate",
	// "and", "or", "not", "is null", "is distinct from", "like", "ilike", "similar to", "glob", "between",
	// "between symmetric", "in", "index" for x[i] and (x).name, "list", "case" and "simple case". The Args
	// of CASE are its subject if it has one, pairs for WHEN and THEN, and the value of ELSE.
	SQLOperator
	// SQLCall calls the function whose lower-case name is in Text. COUNT(*) has no Args. EXTRACT is
	// date_part, and the other functions with keywords between their arguments are ordinary calls too.
	// Names is nil, or has the name of each argument, which is empty for a positional one.
	SQLCall
	// SQLSubquery uses the rows of Query. Text is "scalar", "exists" or "array".
	SQLSubquery
	// SQLAny compares Args[0] with the rows of Query or, if that is nil, with the elements of the list
	// Args[1]. Text is the comparison. IN and ALL are reduced to it.
	SQLAny
	// SQLLambda has its parameters in Names, and its body in Args[0].
	SQLLambda
	// SQLPosition is #n, with n in Text.
	SQLPosition
	// SQLStar stands for the columns that Star describes.
	SQLStar
	// SQLColumns is COLUMNS(Args[0]). The expression around it is repeated for each column.
	SQLColumns
	// SQLUnpack is *COLUMNS(..) or UNPACK(..): one argument for each repetition of Args[0].
	SQLUnpack
	// SQLParameter is $n, with n in Text. It is from 1 to 65535, without leading zeros.
	SQLParameter
)

// SQLExpr is an expression in a query.
type SQLExpr struct {
	Node
	Kind  SQLExprKind
	Text  string
	Names []SQLName
	Args  []*SQLExpr
	Query *Query
	Star  *Star
	Type  types.Type
	// TypeNames distinguishes the SQL types that share a Type. It has an element for each scalar in Type, also
	// for the keys of a map: "JSON", "UUID", "TIMESTAMP" for one without a zone, "TIMESTAMPTZ", "TIMESTAMP_S",
	// "TIMESTAMP_MS", "INTEGER", "FLOAT", "NUMERIC" for a DECIMAL without declared digits, or "".
	TypeNames []string
	Spelling  TypeSpelling `shape:"omitzero"`
	// Implied marks what the parser has supplied: the null for DEFAULT, the omitted end of a slice, and
	// the text for a range such as DAY TO MINUTE.
	Implied bool
	// NotNullTest marks the "not" of `x IS NOT NULL`, which for a row can differ from `NOT x IS NULL`.
	NotNullTest bool `shape:"omitzero"`
	// LooseUnit marks an interval whose unit is a plural, has a precision, or is no field of standard SQL. It
	// also marks a range of units whose text has other separators than standard SQL.
	LooseUnit bool `shape:"-"`

	// Callee is the function's name as written. It is empty if another form was reduced to a call.
	Callee SQLName
	// The other fields are the optional parts of a call. OrderBy also stands for WITHIN GROUP.
	Distinct, IgnoreNulls bool
	OrderBy               []SortKey
	Filter                *SQLExpr
	Over                  *Over
}

// WideNumeric is the element of SQLExpr.TypeNames for a NUMERIC of more than 38 digits. Its type has 38.
const WideNumeric = "WIDE NUMERIC"

// InternalChar is the TypeSpelling.Name of PostgreSQL's type of one byte, which is written in quotes.
const InternalChar = `"CHAR"`

// TypeSpelling has what DuckDB's dialect ignores in a scalar type, or in the elements of a list.
type TypeSpelling struct {
	// Name is "JSONB", "CHAR" for text of a fixed length, "INTERVAL DAY" and the like, a type of
	// the catalog such as "NAME" or "REGCLASS", or empty.
	Name string
	// Length is the number in VARCHAR(20) or TIMESTAMP(3), if HasLength is set.
	Length    int
	HasLength bool
	// Enum names the CreateType that was written. The stored type is then STRING.
	Enum ident.Name `shape:"omitzero"`
	// Placeholder names a type without values, such as "PG_LSN", in a cast. The stored type is then STRING.
	Placeholder string `shape:"omitzero"`
}

// CallQualifier returns the x of a call x.f(..), or "". The parser makes x the first argument, because
// in DuckDB's dialect it is a column. In PostgreSQL's it is a schema.
func (e *SQLExpr) CallQualifier() string {
	if e.Kind != SQLCall || e.Callee.Text == "" || len(e.Args) == 0 {
		return ""
	}
	first := e.Args[0]
	if first.Kind != SQLColumn || len(first.Names) != 1 || e.Callee.Span.Offset < first.Span.Offset {
		return ""
	}
	return first.Names[0].Text
}

// IsDefault reports whether e is the word DEFAULT in INSERT or UPDATE.
func (e *SQLExpr) IsDefault() bool { return e.Kind == SQLNull && e.Implied }

// IsCall reports whether e calls one of the given functions. e may be nil.
func (e *SQLExpr) IsCall(names ...string) bool {
	return e != nil && e.Kind == SQLCall && slices.Contains(names, e.Text)
}

// RowElements returns the elements of (a, b, ..), or else e alone.
func (e *SQLExpr) RowElements() []*SQLExpr {
	if e.IsCall("row") && len(e.Args) > 0 {
		return e.Args
	}
	return []*SQLExpr{e}
}

// Star is `[Of.]* [EXCLUDE (Exclude)] [REPLACE (Replace)] [RENAME (Rename)]`.
type Star struct {
	// Of is a table or a struct, or nil.
	Of *SQLExpr
	// The expressions of Exclude and Rename are columns.
	Exclude         []*SQLExpr
	Replace, Rename []SelectItem
}

// Over is `OVER ([Base] [PARTITION BY ..] [ORDER BY ..] [Frame] [WITHIN Within])` or `OVER Base`.
type Over struct {
	Node
	Base        SQLName
	PartitionBy []*SQLExpr
	OrderBy     []SortKey
	Frame       *SQLFrame
	Within      *SQLExpr `shape:"omitzero"`
}

// NamedWindow is `Name AS (Over)` in a WINDOW clause.
type NamedWindow struct {
	Name SQLName
	Over *Over
}

// SQLFrame is `Unit BETWEEN Start AND End [EXCLUDE Exclude]`.
type SQLFrame struct {
	Unit       FrameUnit
	Start, End SQLFrameBound
	Exclude    FrameExclusion
}

// SQLFrameBound is the first or last row of a frame. Offset is set for Preceding and Following.
type SQLFrameBound struct {
	Kind   BoundKind
	Offset *SQLExpr
}

// TimePrecision returns the n of a cast to timestamp(n) or time(n), and reports whether e is one.
func (e *SQLExpr) TimePrecision() (n int, ok bool) {
	if e.Spelling.HasLength && (e.Type.Scalar == types.Datetime || e.Type.Scalar == types.Time) {
		return e.Spelling.Length, true
	}
	return 0, false
}
