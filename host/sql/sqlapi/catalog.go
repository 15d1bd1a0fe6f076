// SPDX-License-Identifier: Apache-2.0

package sqlapi

// A CatalogFunction is one overload of a function of PostgreSQL's catalog, such as pg_get_viewdef.
// The compiler converts its arguments, and the client's session computes it. It is immutable.
type CatalogFunction struct {
	// ID is what an expr.CatalogCaller gets.
	ID int
	// Parameters and Result name types as pg_type does, with [] for an array. A parameter "any" gets an
	// integer or a text. Only the first Required parameters need an argument.
	Parameters []string
	Required   int
	Result     string
	// Columns replaces Result for a function that returns rows.
	Columns []CatalogColumn
	// HasEffect is set if it changes the session or waits.
	HasEffect bool
}

// A CatalogColumn belongs to the rows of a CatalogFunction.
type CatalogColumn struct{ Name, Type string }

// The last fields of a system relation, which are not part of `*`.
const (
	// TableOIDField has the OID of the relation.
	TableOIDField = "tableoid"
	// VersionField stands for the transaction that has written the row. It is the same in all rows, and its age
	// is 0. So a client that reads only the rows that have changed reads them all.
	VersionField = "xmin"
	// RowNumberField has the position of the row.
	RowNumberField = "_row_number"
)

// The refinements of the catalog's vectors, which apply to the whole list.
const (
	Int2Vector Refinement = "int2vector"
	OIDVector  Refinement = "oidvector"
)
