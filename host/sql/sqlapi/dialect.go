// SPDX-License-Identifier: Apache-2.0

package sqlapi

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// A Dialect decides what SQL means. The zero value is DuckDB's dialect.
type Dialect struct {
	// Postgres is set in a database of PostgreSQL's dialect, on every port.
	Postgres bool
	// Uncorrected is ast.Query.Uncorrected for the statement or view that is being bound.
	Uncorrected bool
	// ExactProducts is ast.Compiled.HasExactProducts for the table or view that is being bound.
	ExactProducts bool
	// Zone is the session's time zone as a result of pgfunc.FindZone. It is empty for UTC, and in
	// DuckDB's dialect.
	Zone string
	// LiteralZone, if not empty, replaces Zone for literals. A statement keeps the one in which it was prepared.
	LiteralZone string
	// ISOIntervals is the session's IntervalStyle iso_8601.
	ISOIntervals bool

	// These settings of the session are not implemented. What they would change is rejected instead.

	// OtherDateOrder means that DateStyle has the order DMY or YMD. See sqltime.DependsOnDateOrder.
	OtherDateOrder bool
	// LocalNumbers means that lc_numeric may not write numbers as 1,234.5.
	LocalNumbers bool
	// LocalTimes means that lc_time may not have English names of months and days.
	LocalTimes bool
}

// PostgresNames reports whether names are resolved as in PostgreSQL.
func (d Dialect) PostgresNames() bool { return d.Postgres && !d.Uncorrected }

// WideTimestamps reports whether text, dates and parameters are converted to a WIDE_DATETIME. A view with
// exact products is older than that type, and must agree with its stored plan.
func (d Dialect) WideTimestamps() bool { return d.Postgres && !d.ExactProducts }

// A Refinement names the type of a value, or of its elements, where several types of PostgreSQL
// share a stored one: "timestamp", "json", "jsonb", "uuid", "bpchar", or a type of the catalog such as
// "name". It is empty for text and timestamptz, and in DuckDB's dialect.
type Refinement string

// NumericText refines a STRING result that holds a numeric, which can thus have more than 38 digits.
const NumericText Refinement = "numeric"

// RefinementIn returns the refinement that a layout, which may be nil, records for a field.
func RefinementIn(layout *ast.Layout, field ident.Name) Refinement {
	if layout == nil {
		return ""
	}
	switch name := layout.Logical[string(field)]; name {
	case "local":
		return "timestamp"
	case "json", "jsonb", "uuid", "bpchar", "name", "oid":
		return Refinement(name)
	}
	return ""
}
