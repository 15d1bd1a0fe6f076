// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"slices"

	"github.com/nervix-go/nervix/host/kernel/ident"
)

// CreateType is `CREATE TYPE name AS ENUM (Values)`.
//
// A column of the type stores the text of its values, so adding one changes no row. A query compares
// and sorts them by their positions in Values.
type CreateType struct {
	Create
	Values []string
}

// MaxEnumValues limits an enum, whose values are part of each expression that compares them.
const MaxEnumValues = 1000

// DefKind returns KindType.
func (*CreateType) DefKind() ident.Kind { return ident.KindType }

// References returns nil.
func (*CreateType) References() []Reference { return nil }

// AddValue is the operation of ALTER TYPE whose value is an AddedValue.
const AddValue Verb = "ADD VALUE"

// AddedValue is `[IF NOT EXISTS] Value [(BEFORE | AFTER) Neighbor]`.
type AddedValue struct {
	Value string
	// Neighbor is nil for the end of the list.
	Neighbor            *string
	IfNotExists, Before bool
}

// CreateRoutine is `CREATE [OR REPLACE] FUNCTION name (Parameters) RETURNS Result LANGUAGE sql [Volatility] [STRICT]
// RETURN Body`. The compiler replaces each call with the body.
//
// As in PostgreSQL, the names in the body are looked up when it is called, so a routine may precede those that it calls.
type CreateRoutine struct {
	Create
	Signature
	// Result has only a type.
	Result TableColumn
	// Volatility is IMMUTABLE, STABLE or VOLATILE. It only documents, because the compiler sees the body.
	Volatility string
	Strict     bool
	// Body has no subquery. It names a parameter, or writes $n. BodyText is its SQL.
	Body     *SQLExpr
	BodyText string
	// OrReplace belongs to the request, as in CreateView.
	OrReplace bool `shape:"-"`
}

// A Signature is the list of parameters of a routine.
type Signature struct {
	// Parameters have a type, and may have a name and a default. As in PostgreSQL, the type has no length or digits.
	Parameters []TableColumn
	// Text is the list with its parentheses.
	Text string
}

// Matches reports whether two lists of parameters have the same types.
func (s Signature) Matches(other Signature) bool {
	return slices.EqualFunc(s.Parameters, other.Parameters, TableColumn.HasSameType)
}

// HasSameType reports whether two columns are declared with one type, in any spelling.
func (c TableColumn) HasSameType(other TableColumn) bool {
	return c.Type.Equal(other.Type) && slices.Equal(c.TypeNames, other.TypeNames) && c.Spelling == other.Spelling
}

// DefKind returns KindRoutine.
func (*CreateRoutine) DefKind() ident.Kind { return ident.KindRoutine }

// References names the enums among the parameters and the result.
func (c *CreateRoutine) References() (list []Reference) {
	for _, column := range append(slices.Clip(c.Parameters), c.Result) {
		if enum := column.Spelling.Enum; enum != "" {
			list = append(list, Reference{Kind: ident.KindType, Name: enum, Span: column.Span})
		}
	}
	return list
}

// IsInlined reports whether a kind is TYPE or ROUTINE. Those exist only in PostgreSQL's dialect, and leave
// no trace in the operators that use them.
func IsInlined(kind ident.Kind) bool { return kind == ident.KindType || kind == ident.KindRoutine }
