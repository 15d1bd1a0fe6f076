// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"math/bits"
	"slices"

	"github.com/nervix-go/nervix/host/kernel/types"
	"github.com/nervix-go/nervix/host/sql/sqlapi"
)

// Type is the type of a column or expression.
type Type struct {
	types.Type
	// Logical refines the type or, in a list or map, the type of its innermost elements.
	Logical Logical
	// Bounds belongs to the outermost list.
	Bounds Bounds
	// memberTypes refines the members, if those innermost elements are structs. It may be nil.
	memberTypes []Type
	// IntegerKeys marks a map whose keys are the texts of integers, as in the result of histogram.
	IntegerKeys bool
	// Optional means that the value may be null.
	Optional  bool
	Sensitive bool
}

// Logical distinguishes SQL types that are stored alike.
type Logical uint8

// The logical types.
const (
	// Plain is the stored type itself.
	Plain Logical = iota
	// Untyped is a NULL, a string literal or an empty list that takes its type from where it is used.
	Untyped
	// LocalTime is a DATETIME that is known to be a wall-clock time and not an instant.
	LocalTime
	// JSON is a STRING that holds valid JSON.
	JSON
	// UUID is a STRING that holds a UUID in its canonical form.
	UUID
	// Instant is a DATETIME that is known to be a TIMESTAMPTZ. Its text ends in +00.
	Instant
	// JSONB is a STRING that holds JSON as PostgreSQL prints a jsonb. Only that dialect has it.
	JSONB
	// PaddedNumeric is a DECIMAL for whose values PostgreSQL would show other trailing zeros. Only
	// that dialect has it.
	PaddedNumeric
	// Char is a STRING of the type char(n), with its trailing spaces. Only that dialect has it.
	Char
)

var refinements = map[Logical]sqlapi.Refinement{
	LocalTime: "timestamp", JSON: "json", JSONB: "jsonb", UUID: "uuid", Char: "bpchar",
}

// Refinement returns what clients of PostgreSQL's dialect need to know beside the stored type.
func (t Type) Refinement() sqlapi.Refinement {
	switch {
	case t.Bounds == Vector && t.Logical == OID:
		return sqlapi.OIDVector
	case t.Bounds == Vector:
		return sqlapi.Int2Vector
	}
	return refinements[t.Logical]
}

// TypeOf returns the type of a scalar that is neither optional nor sensitive.
func TypeOf(s types.Scalar) Type { return Type{Type: types.Of(s)} }

// OrNull returns t with Optional set.
func (t Type) OrNull() Type {
	t.Optional = true
	return t
}

// A Column is defined by one node, and is identified by its address.
type Column struct {
	// ID numbers the columns of a Context from 0, in the order of their creation.
	ID int
	// Name is for people. It need not be unique.
	Name string
	Type Type
	// FromParameter means that the values are computed from a parameter of the statement. Only binding
	// maintains and uses it.
	FromParameter bool
}

// NewColumn returns a column that no node defines yet. Its values will be computed from sources.
func (c *Context) NewColumn(name string, t Type, sources ...*Expr) *Column {
	column := &Column{ID: len(c.columns), Name: name, Type: t}
	column.FromParameter = slices.ContainsFunc(sources, c.FromParameter)
	c.columns = append(c.columns, column)
	return column
}

// FromParameter reports whether e reads a parameter of the statement, directly or through columns.
func (c *Context) FromParameter(e *Expr) bool {
	return c.ParameterCount > 0 && e.Contains(func(part *Expr) bool {
		return part.Op == OpArgument && int(part.Int) < c.ParameterCount || part.Op == OpColumn && part.Column.FromParameter
	})
}

// A Definition gives a column its value.
type Definition struct {
	Column *Column
	Value  *Expr
}

// Define returns the definition of a new column that holds a value.
func (c *Context) Define(name string, value *Expr) Definition {
	return Definition{c.NewColumn(name, value.Type, value), value}
}

// Nullable prepares a side of an outer join. It computes the values in new optional columns, so that
// even a constant is null in a padded row.
func (c *Context) Nullable(side Node, values []*Expr) (Node, []*Column) {
	project := &Project{Place: Place{side.Where()}, Input: side}
	columns := make([]*Column, len(values))
	for i, value := range values {
		columns[i] = c.NewColumn(value.ColumnName(), value.Type.OrNull(), value)
		project.Columns = append(project.Columns, Definition{columns[i], value})
	}
	return project, columns
}

// A ColumnSet is an immutable set of the columns of one Context. The zero value is empty.
type ColumnSet struct{ words []uint64 }

// SetOf returns the set of some columns.
func SetOf(columns ...*Column) ColumnSet { return ColumnSet{}.With(columns...) }

// With returns s and further columns.
func (s ColumnSet) With(columns ...*Column) ColumnSet {
	words := slices.Clone(s.words)
	for _, column := range columns {
		if missing := column.ID/64 + 1 - len(words); missing > 0 {
			words = append(words, make([]uint64, missing)...)
		}
		words[column.ID/64] |= 1 << (column.ID % 64)
	}
	return ColumnSet{words}
}

// WithReads returns s and the columns that some expressions read. It skips nil expressions.
func (s ColumnSet) WithReads(exprs ...*Expr) ColumnSet {
	var columns []*Column
	for _, e := range exprs {
		e.Contains(func(part *Expr) bool {
			if part.Op == OpColumn {
				columns = append(columns, part.Column)
			}
			return false
		})
	}
	return s.With(columns...)
}

// Reads returns the columns that some expressions read.
func Reads(exprs ...*Expr) ColumnSet { return ColumnSet{}.WithReads(exprs...) }

// Has reports whether a column, which may be nil, is in s.
func (s ColumnSet) Has(column *Column) bool {
	return column != nil && s.word(column.ID/64)>>(column.ID%64)&1 != 0
}

// Empty reports whether s has no column.
func (s ColumnSet) Empty() bool {
	return !slices.ContainsFunc(s.words, func(word uint64) bool { return word != 0 })
}

// Covers reports whether e reads no column outside s.
func (s ColumnSet) Covers(e *Expr) bool {
	return !e.Contains(func(part *Expr) bool { return part.Op == OpColumn && !s.Has(part.Column) })
}

// ReadBy reports whether e reads a column of s.
func (s ColumnSet) ReadBy(e *Expr) bool {
	return e.Contains(func(part *Expr) bool { return part.Op == OpColumn && s.Has(part.Column) })
}

// Union returns the columns that are in s or in other.
func (s ColumnSet) Union(other ColumnSet) ColumnSet {
	return s.combine(other, func(a, b uint64) uint64 { return a | b })
}

// Intersect returns the columns that are in both sets.
func (s ColumnSet) Intersect(other ColumnSet) ColumnSet {
	return s.combine(other, func(a, b uint64) uint64 { return a & b })
}

// Minus returns the columns of s that are not in other.
func (s ColumnSet) Minus(other ColumnSet) ColumnSet {
	return s.combine(other, func(a, b uint64) uint64 { return a &^ b })
}

func (s ColumnSet) combine(other ColumnSet, op func(a, b uint64) uint64) ColumnSet {
	words := make([]uint64, max(len(s.words), len(other.words)))
	for i := range words {
		words[i] = op(s.word(i), other.word(i))
	}
	return ColumnSet{words}
}

func (s ColumnSet) word(i int) uint64 {
	if i >= len(s.words) {
		return 0
	}
	return s.words[i]
}

// List returns the columns of a set in the order of their creation.
func (c *Context) List(s ColumnSet) (columns []*Column) {
	for i, word := range s.words {
		for ; word != 0; word &= word - 1 {
			columns = append(columns, c.columns[64*i+bits.TrailingZeros64(word)])
		}
	}
	return columns
}
