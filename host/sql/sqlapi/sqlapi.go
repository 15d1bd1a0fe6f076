// SPDX-License-Identifier: Apache-2.0

// Package sqlapi declares the inputs and outputs of the SQL compiler. Package model imports it instead
// of the compiler, so that an edit of the compiler does not rebuild and retest every operator.
package sqlapi

import (
	"iter"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// Compiler holds the functions of package sql with the same names. sql.Compiler returns it.
type Compiler struct {
	CompileTable   func(t *ast.CreateTable, env Environment) (*Plan, fault.Diagnostics)
	CompileCapture func(tables []*ast.CreateTable, env Environment) ([]ast.Definition, fault.Diagnostics)
	CompileView    func(v *ast.CreateView, env Environment) (plan *Plan, warnings, errs fault.Diagnostics)
	CompileScan    func(q *ast.Query, schema *types.Schema) (*Scan, fault.Diagnostics)
}

// Environment is what the compiler knows about the domain. Only Catalog is required.
type Environment struct {
	Catalog Catalog
	Dialect Dialect
	// Generation is part of the names of private definitions, as the 1 in totals__1_3.
	Generation int
	// Serial is the ast.Compiled.Serial of a view.
	Serial int
	// Replay reports whether the view needs its own ingestor for a table, because the table's ingestor has
	// already read some rows.
	Replay func(table ident.Name) bool
	// ResultTable returns the operator that stores the rows of a view, or nil. If it is nil itself, the
	// plans of such views are copied. HasRun reports whether such a view may have rows already.
	ResultTable func(view ident.Name) ast.Definition
	HasRun      func(view ident.Name) bool
	// Keep, if set, makes the compiler compute the view from existing operators, or fail.
	Keep *Keep
	// PreAggregates reports whether the subtasks of a table should aggregate their own rows. It may be nil.
	PreAggregates func(*ast.CreateTable) bool
	// Endless reports whether the sources of a relay may never finish.
	Endless func(relay ident.Name) bool
	// TableBytes returns the size of a table's files, or 0 if that is unknown. It may be nil.
	TableBytes func(table ident.Name) int64
	// DistinctValues estimates the number of values in a column of a table's files, or returns 0. It may be nil.
	DistinctValues func(table ident.Name, column string) int64
	// Paced means that the domain is paced, so the rows of tables wait for its clock.
	Paced bool
	// Statistics, if not nil, caches what the compiler finds out about files and stored rows. With the same
	// entries, a view gets the same plan although those have changed.
	Statistics map[string]int64
	// Sorted means that the caller sorts the final rows by Plan.Order, so that ORDER BY needs no LIMIT.
	Sorted bool
	// Bare means that the view stands for a query without a name, whose columns may share a name.
	Bare bool
	// Retained is the stored schema of a table without an ast.Layout that is compiled again, or nil. Its
	// fields keep their types, on which stored rows and the stored plans of views depend.
	Retained *ast.CreateSchema
	// NarrowColumns has the names of the columns of a table that must remain a DATETIME, because their
	// stored values are.
	NarrowColumns []string
	// FormerFields is nil unless the plan is only to be compared with one from before a change of columns.
	FormerFields FormerFields
	// AdHoc is set for a query that runs once. It then uses only Catalog, Dialect and Extend of the other fields.
	AdHoc *AdHoc
	// Extend adds the domain's user functions and hash maps to a scope.
	Extend func(expr.Scope) expr.Scope
}

// FormerFields maps a table and the name of one of its fields to the field whose names a plan uses instead.
// The query itself uses the present names.
type FormerFields map[ident.Name]map[ident.Name]ast.FieldDecl

// Plan is a compiled view. That of a table has only Definitions, Layout, and the types and routines in Reads.
type Plan struct {
	// Definitions implement the view. Their defaults are not filled in. They include a relay with the
	// view's name, and its schema.
	Definitions []ast.Definition
	// Columns are the selected columns, without _op and _copy.
	Columns []Column
	// Timing is set for a table.
	Timing ast.TableTiming
	// Dates lists the fields that are a DATE.
	Dates []ident.Name
	// Updating reports whether the view can retract rows. Key then lists the fields that identify a row.
	Updating bool
	Key      []ident.Name
	// Computed is ast.Compiled.Computed.
	Computed bool
	// Hashed is ast.Compiled.Hashed.
	Hashed []ident.Name
	// Order is that of the rows, if Environment.Sorted is set.
	Order []SortField
	// Limit is the outermost LIMIT if Environment.Sorted is set and there is no Order, and otherwise nil.
	// The caller applies it, so that it can stop after the first rows.
	Limit *ast.Uint
	// Reads lists the tables, views and relays that the query depends on, also through the views
	// that store no rows.
	Reads []ident.Ref
	// Kept is the answer to Environment.Keep.
	Kept Kept
	// PreAggregated lists the tables for which the plan follows Environment.PreAggregates.
	PreAggregated []ident.Name
	// Parallel lists the branches that have the PARALLELISM of the view.
	Parallel []ident.Name
	// Layout describes the relay to the queries that read it.
	Layout *ast.Layout
	// Explain returns the plan as a tree in the terms of the query.
	Explain func() string
	// Expressions has the SQL text of what the generated operators compute, by operator and output field.
	// The empty field stands for the operator's condition.
	Expressions map[ident.Name]map[ident.Name]string
}

// Keep offers the state of a view to its new query.
type Keep struct {
	// Catalog has the operators.
	Catalog Catalog
	// Operators are in the order of preference.
	Operators []ast.Retained
	// AddAggregates allows another aggregator for the aggregates that none of them has.
	AddAggregates bool
}

// Kept describes how a plan uses Keep.
type Kept struct {
	// Read has indexes into Keep.Operators.
	Read []int
	// Added is the new aggregator, if AddedCalls is not empty; see ast.Retained.
	Added      ast.Object
	AddedCalls []int
	// AddedSQL has the text of those calls.
	AddedSQL []string
	// Partial is ast.Compiled.Partial.
	Partial []string
	// MayLack describes to users the rows that the old operators skip, but a rebuild would not. It is usually empty.
	MayLack string
}

// Column is a column of a view.
type Column struct {
	// Name is its spelling in SQL and in output, and Field its name in the relay.
	Name  string
	Field ident.Name
	// Hidden marks a column that exists only for Plan.Order.
	Hidden bool
}

// SortField is one key of ORDER BY.
type SortField struct {
	Field      ident.Name
	Descending bool
	NullsFirst bool
}

// Catalog holds the definitions of a domain.
type Catalog interface {
	// Find returns a definition, or nil.
	Find(ident.Ref) ast.Definition
	// OfKind yields the definitions of a kind.
	OfKind(ident.Kind) iter.Seq[ast.Definition]
}

// Scan is a compiled query over the stored rows of a view. Its programs read those rows as their input.
type Scan struct {
	// Values has a program for each of the Columns.
	Columns []Column
	Values  []*expr.Program
	// Where and Limit are nil if omitted. Order refers to Columns.
	Where *expr.Program
	Order []SortField
	Limit *ast.Uint
	// Offset is the number of rows to skip before those that Limit counts.
	Offset uint64
}

// DecodesChanges reports whether the codec of a table with a key must be extended to yield deletes, in the
// fields descriptor.ChangeOp and descriptor.ChangeOmitted.
func DecodesChanges(t *ast.CreateTable) bool {
	return ReadsKeyedRecords(t) || t.Decode.Format == ast.InlineDebezium
}

// ReadsKeyedRecords reports whether the source of a compiled table with a key has record keys, tombstones
// and partitions.
func ReadsKeyedRecords(t *ast.CreateTable) bool {
	return t.Source.Form.Traits().KeyedRecords ||
		t.Compiled != nil && t.Compiled.Layout != nil && t.Compiled.Layout.KeyedRecords
}
