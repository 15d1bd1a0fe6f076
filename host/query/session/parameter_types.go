// SPDX-License-Identifier: Apache-2.0

package session

import (
	"bytes"

	"github.com/nervix-go/nervix/host/kernel/decimal"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// preferStated returns the type that the client has stated, if the compiler had to guess. inferred is its
// choice. A type that the statement really calls for stays, so a double still matches a REAL column.
func (a jsonArgument) preferStated(inferred types.Type) types.Type {
	guessedNumber := inferred.LeafType().Equal(sqlapi.AnyDecimal)
	switch {
	case a.stated == types.F64 && guessedNumber:
		return withLeaf(inferred, types.Of(types.F64))
	case a.stated == types.Decimal && guessedNumber && inferred.IsScalar():
		return literalDecimal(a.value)
	case isTime(a.stated) && a.value[0] == '"' && !canStandFor(a.stated, inferred.Scalar):
		return types.Of(a.stated) // as in `ts - $1`, which takes a timestamp or an interval
	}
	return inferred
}

func isTime(s types.Scalar) bool { return s.Temporal() || s == types.Datetime }

// canStandFor reports whether the text of a time of the stated type keeps its meaning as another type.
func canStandFor(stated, other types.Scalar) bool {
	onCalendar := func(s types.Scalar) bool { return s == types.Date || s.Timestamp() }
	return other == stated || other == types.String || onCalendar(stated) && onCalendar(other)
}

// withLeaf replaces the type at the bottom of nested lists.
func withLeaf(t, leaf types.Type) types.Type {
	if t.IsList() {
		return types.ListOf(withLeaf(t.Item(), leaf))
	}
	return leaf
}

// literalDecimal returns the DECIMAL with the digits of a JSON number, or AnyDecimal if there is none.
func literalDecimal(number []byte) types.Type {
	whole, fraction, _ := bytes.Cut(bytes.TrimLeft(number, "-0"), []byte("."))
	precision := len(whole) + len(fraction)
	if precision > decimal.MaxPrecision || bytes.ContainsAny(number, `eE"`) {
		return sqlapi.AnyDecimal
	}
	return types.DecimalOf(max(precision, 1), len(fraction))
}
