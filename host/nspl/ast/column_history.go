// SPDX-License-Identifier: Apache-2.0

package ast

import "encoding/json"

// A ColumnHistory lets a writable table gain and lose columns without a rewrite of its rows. It is
// stored as JSON, and is immutable.
//
// Each such change starts a new layout. A row keeps the layout in which it was written, and is converted
// whenever it is read. For example:
//
//	layout 0   CREATE TABLE t (id int, note text)    id, note
//	layout 1   ADD seen boolean DEFAULT false        id, note, seen
//	layout 2   DROP note                             id, seen
//	layout 3   ADD note text                         id, seen, note
//
// The row (1, 'a') of layout 0 now reads as (1, false, NULL). The second note is another column than
// the first, because columns are identified by their numbers, which are indexes into Columns.
type ColumnHistory struct {
	// Layout is that of new rows.
	Layout int `json:"layout,omitempty"`
	// Revision counts the AlterColumns operations. Each invalidates the uncommitted writes to the table.
	Revision int `json:"revision,omitempty"`
	// Columns has every column that the table has declared, oldest first.
	Columns []ColumnRecord `json:"columns"`
}

// A ColumnRecord is an element of ColumnHistory.Columns.
type ColumnRecord struct {
	// Added is the first layout with the column. Dropped is the first one without it, or 0.
	Added   int `json:"added,omitempty"`
	Dropped int `json:"dropped,omitempty"`
	// Fill is what the rows of earlier layouts have in the column.
	Fill ColumnFill `json:"fill,omitzero"`
	// Encoding is the rowcodec.Encoding of a dropped column.
	Encoding json.RawMessage `json:"encoding,omitempty"`
	// WasNullable is set once NOT NULL is added. Views still take the column for nullable, and so keep their plans.
	WasNullable bool `json:"was_nullable,omitempty"`
}

// A ColumnFill is the value that existing rows get in a new column. The zero value is null.
type ColumnFill struct {
	// SQL is the default that has given the value, and Encoded the value in the format of package rowcodec.
	SQL     string `json:"sql,omitempty"`
	Encoded []byte `json:"encoded,omitempty"`
}

// In reports whether the rows of a layout have the column.
func (r ColumnRecord) In(layout int) bool {
	return r.Added <= layout && (r.Dropped == 0 || layout < r.Dropped)
}

// Numbers returns the number of each present column, by its position in the table.
func (h ColumnHistory) Numbers() (numbers []int) {
	for number, record := range h.Columns {
		if record.Dropped == 0 {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// HasHistory reports whether Compiled.History is set. c may be nil.
func (c *CreateTable) HasHistory() bool {
	return c != nil && c.Compiled != nil && c.Compiled.History != nil
}

// History returns Compiled.History. If that is nil, all columns belong to layout 0.
func (c *CreateTable) History() ColumnHistory {
	if c.HasHistory() {
		return *c.Compiled.History
	}
	return ColumnHistory{Columns: make([]ColumnRecord, len(c.DeclaredColumns()))}
}

// Revision returns ColumnHistory.Revision.
func (c *CreateTable) Revision() int {
	if !c.HasHistory() {
		return 0
	}
	return c.Compiled.History.Revision
}

// ColumnNumber returns the number of the declared column at a position. Dropping other columns keeps it.
func (c *CreateTable) ColumnNumber(position int) int {
	if !c.HasHistory() {
		return position
	}
	return c.Compiled.History.Numbers()[position]
}

// FormerlyNullable returns the positions of the columns with ColumnRecord.WasNullable.
func (c *CreateTable) FormerlyNullable() (positions []int) {
	if !c.HasHistory() {
		return nil
	}
	for position, number := range c.Compiled.History.Numbers() {
		if c.Compiled.History.Columns[number].WasNullable {
			positions = append(positions, position)
		}
	}
	return positions
}

// AlterColumns replaces the columns and constraints of a writable table, and keeps its rows. The control plane
// does not read those, so only a session that has checked them may send it. Its value is a Redefinition.
const AlterColumns Verb = "ALTER COLUMNS"

// A Redefinition is `Elements FROM (source, ...)`, with a source for each column. That is its former
// position from 1, NULL, or both parts of a fill in hexadecimal. This keeps one column, and adds one:
//
//	ALTER COLUMNS (id int, n smallint DEFAULT 7) FROM (1, '37' AS '0700')
type Redefinition struct {
	// Elements is the new CreateTable.Text.
	Elements SQLText
	// Kept has the former positions, from 0, of the first columns. Added has the fills of the others.
	Kept  []int
	Added []ColumnFill
}

// Redefines reports whether stmt is an ALTER with AlterColumns.
func Redefines(stmt Statement) bool {
	if alter, ok := stmt.(*Alter); ok {
		for _, op := range alter.Ops {
			if op.Verb == AlterColumns {
				return true
			}
		}
	}
	return false
}
