// SPDX-License-Identifier: Apache-2.0

package sqlapi

import (
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/nervix-go/nervix/host/expr"
	"github.com/nervix-go/nervix/host/kernel/fault"
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/nspl/ast"
)

// AdHoc is the part of an Environment for a query that runs once, over stored rows.
type AdHoc struct {
	// Domain is for messages. It is empty if none is selected.
	Domain ident.Domain
	// Relation returns nil unless the query can read the rows of a name.
	Relation func(name ident.Name) *Relation
	// Parameters describes $1, $2 and so on. The compiler fills in the types that are zero.
	Parameters []Parameter
	// Postgres selects the names of columns and the error codes of the PostgreSQL port.
	Postgres bool
	// ParseLiteral reads PostgreSQL's input syntax, and returns the index of a further argument with that
	// value. It must be set if Postgres is.
	ParseLiteral func(t types.Type, text string) (argument int, err error)
	// NumericText allows results with the refinement of that name.
	NumericText bool
	// ForWrite computes the sensitive results too.
	ForWrite bool
	// Subscription puts all conditions on a relation into StoredScan.Filter.
	Subscription bool
	// Shielded applies ast.Query.WithoutPushdown to the views that are computed for the query.
	Shielded bool
	// Session is called if the query depends on its client. It is nil without one.
	Session func() Session
	// CatalogFunction returns the overloads of a function of the catalog, or nil if there is none of that
	// name. It is nil without a client.
	CatalogFunction func(name string) []*CatalogFunction
	// OnlyCatalog is set for a query that reads nothing but definitions. Such a query can call functions
	// with effects. Session is nil for it, because those can change the session while it runs.
	OnlyCatalog bool
	// UnrolledRounds is how many rounds with rows a recursion can have inside a subquery of such a query. One
	// with more fails when it runs.
	UnrolledRounds int
	// Intermediate means that another plan reads the result, so that a regclass stays a number.
	Intermediate bool
}

// Session has the results of current_user, current_database() and pg_backend_pid().
type Session struct {
	// Setting returns the value of a run-time parameter, or an error if there is none. It is nil if the query
	// is only checked.
	Setting func(name string) (string, error)

	// Role is the user, unless SET ROLE has chosen another.
	User, Role, Database string
	ProcessID            uint32
	// SearchPath has the schemas in that setting that exist.
	SearchPath []string
}

// A Signal is the name of a function that interrupts a session.
type Signal string

// The signals.
const (
	CancelBackend    Signal = "pg_cancel_backend"
	TerminateBackend Signal = "pg_terminate_backend"
)

// AssignmentCast is the Text of an ast.SQLCast whose value is written to a column.
const AssignmentCast = "assign"

// KeyAssignmentCast replaces AssignmentCast in PostgreSQL's dialect for a column that satisfies IsBareNumericKey.
// It never rounds.
const KeyAssignmentCast = "assign key"

// ExcludedPrefix starts the names of the fields that hold the proposed row of ON CONFLICT. Another plan
// computes them, so they count as values of the statement's parameters, if it has any.
const ExcludedPrefix = "_excluded_"

// AnyDecimal is the first choice for a number of unknown precision. The caller must compile the statement
// again if an argument does not fit.
var AnyDecimal = types.DecimalOf(38, 15)

// A Parameter is a placeholder such as $1.
type Parameter struct {
	Type       types.Type
	Refinement Refinement
	// Fallback is the type that the argument has by itself, which applies where the context has none. The
	// default is STRING. A list of the zero type stands for a JSON array that no list can hold.
	Fallback types.Type
	// MayBeBytes means that the argument is text, unless its context takes bytes. The compiler clears it
	// when the context has decided.
	MayBeBytes bool
	// Literal is set by the compiler if the plan depends on the value, as on the fraction of a quantile. The plan
	// can then run only if it was compiled with Value, an array of length 1.
	Literal bool
	Value   arrow.Array
}

// A Relation has rows that a query can read.
type Relation struct {
	Schema *types.Schema
	// Key has the indexes of the fields by which rows are looked up. Unique means that they identify a row.
	Key    []int
	Unique bool
	// Indexes has the fields of each index.
	Indexes [][]int
	// Supplied means that the caller has the rows, and can apply no conditions to them.
	Supplied bool
	// FromSource is set for a supplied table whose rows are read from its source, and for a view
	// that stores no rows, which is replaced by its query.
	FromSource bool
	// Layout has the logical types of a supplied relation. It may be nil.
	Layout *ast.Layout
	// System is set for a supplied relation of the catalog, whose name may start with its schema.
	System bool
	// Point is set for a relation of a restore point, whose name is an ast.FromItem.PointLabel.
	Point *PointDefinitions
}

// PointDefinitions describes a relation as it was defined at a restore point.
type PointDefinitions struct {
	// Name is that of a table or view in Environment, which has the definitions of that time.
	Name        ident.Name
	Environment Environment
}

// Orders reports whether the key or an index starts with a field, or has only fixed fields before it.
func (r *Relation) Orders(field int, fixed func(field int) bool) bool {
	orders := func(fields []int) bool {
		at := slices.Index(fields, field)
		return at >= 0 && !slices.ContainsFunc(fields[:at], func(earlier int) bool { return !fixed(earlier) })
	}
	return orders(r.Key) || slices.ContainsFunc(r.Indexes, orders)
}

// AdHocPlan is a compiled query that runs once.
type AdHocPlan struct {
	// Root computes the rows, to which the caller applies Order, Offset and Limit.
	Root    *Stage
	Columns []ResultColumn
	// Layout has the logical types of the columns, under the names of ResultField.
	Layout *ast.Layout
	Order  []StageOrder
	// InOrder means that the rows of Root have a meaningful order, although Order is empty.
	InOrder bool
	// Limit and Offset are nil, or BIGINT constants that are not null.
	Limit, Offset *Value
	// Stages lists each stage once.
	Stages []*Stage
	// Definitions has the operators of the stages, with their relays and schemas.
	Definitions []ast.Definition
	// Warning is zero unless the query uses a column whose type is not that of its source.
	Warning fault.Warning
}

// An Explainer returns the plan of a query as a tree. measure may be nil. Otherwise it returns the
// note for a step, given the stages that compute it in the order in which rows pass them.
type Explainer func(measure func([]*Stage) string) string

// A ResultColumn is a selected column.
type ResultColumn struct {
	Name       string
	Type       types.Type
	Sensitive  bool
	Refinement Refinement
	// Field is an index into the fields of AdHocPlan.Root, or None if the column is masked.
	Field int
	// Signal, if not empty, means that the field is a process ID of type I64. The caller sends the signal
	// for each final row, and the column shows whether it was delivered.
	Signal Signal
	Origin Origin
}

// An Origin is the column of a table that a result shows unchanged. It is zero for other results.
type Origin struct {
	Table ident.Name
	// Position counts from 1.
	Position int
	// Length is ast.TableColumn.TextLength in PostgreSQL's dialect, and otherwise 0.
	Length int
	// Precision is the n of timestamp(n) or time(n) in that dialect, if HasPrecision is set.
	Precision    int
	HasPrecision bool
}

// ResultField names the field for the selected column with an index.
func ResultField(index int) ident.Name { return ident.Name("_" + strconv.Itoa(index)) }

// None is an index that refers to nothing.
const None = -1

// StageOrder is a key of ORDER BY. Field is an index into the fields of AdHocPlan.Root.
type StageOrder struct {
	Field                  int
	Descending, NullsFirst bool
}

// StageKind is what a stage does.
type StageKind uint8

// The kinds of stages.
const (
	// StageScan reads a relation.
	StageScan StageKind = iota
	// StageOneRow has one row, of which no field is read.
	StageOneRow
	// StageProject computes Values for the rows that satisfy Where.
	StageProject
	// StageUnion has the rows of all its inputs.
	StageUnion
	// StageLimit has any Limit rows of its input.
	StageLimit
	// StageOperator has the final results of Operator.
	StageOperator
)

// A Stage computes rows from those of its inputs. Several stages can have the same input.
type Stage struct {
	Kind   StageKind
	Schema *types.Schema
	Inputs []*Stage

	Scan *StoredScan
	// Where may be nil.
	Where  *Value
	Values []*Value
	Limit  int64
	// Retracts means that the operator may take back results while it gets input. SQL is what it computes.
	Operator ast.Definition
	Retracts bool
	SQL      string
}

// A Value is a compiled expression.
type Value struct {
	// Program is nil if the value is just the input field with the index Field.
	Program *expr.Program
	Field   int
	// Widened means that Program only converts that field from I32 to I64.
	Widened bool
	// Argument is None unless the value is just the argument with that index.
	Argument int
	// Label and Span identify the value in an error.
	Label string
	Span  fault.Span
}

// StoredScan selects the rows of a relation that satisfy all its conditions.
type StoredScan struct {
	Name     ident.Name
	Relation *Relation
	// Fields are those of the stage.
	Fields []ident.Name
	// Precondition is nil, or a constant without which there are no rows.
	Precondition *Value
	Constraints  []Constraint
	// Filter is nil, or a condition over the fields of the relation. Arguments lists those that it reads.
	Filter    ast.Expr
	Arguments []int
	// Extremes, if not nil, means that the reader needs only a row for each of them, and accepts any row more than
	// once. It requires that Filter is nil.
	Extremes []Extreme
}

// An Extreme is the least or the greatest value of a field, apart from null.
type Extreme struct {
	Field    ident.Name
	Greatest bool
}

// A Constraint compares a field of a relation with constants of its type.
type Constraint struct {
	Field int
	// Op is ast.OpEq, with any of Values, or an inequality, with the only one. A list stands for its elements.
	Op     ast.Op
	Values []*Value
	// Redundant means that the query also tests the condition, so that the constraint only saves work. It is
	// set if there can be several values. A null then does not bound an inequality.
	Redundant bool
}

// CheckedPattern names the function of the catalog that returns a regular expression, given its flags. For an invalid
// one it fails with fault.QueryOption, which the clients of release 0.6 get in a query of the catalog.
const CheckedPattern = "_checked_pattern"

// RejectValue names the function of the catalog that fails for a value of an unsupported type. It takes the name
// of the type, or null if the value is null, and then returns null.
const RejectValue = "_reject_value"
