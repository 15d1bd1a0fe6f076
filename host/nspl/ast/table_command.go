// SPDX-License-Identifier: Apache-2.0

package ast

// A TableCommand is a statement of PostgreSQL's dialect that a session executes as several definitions
// and writes. It is never stored.
type TableCommand interface{ tableCommand() }

// CreateTableAs is `CREATE TABLE [IF NOT EXISTS] Name [(Columns)] AS Query [WITH [NO] DATA]`.
type CreateTableAs struct {
	Interactive         Interactive
	Name                Ident
	Columns             []SQLName
	Query               *Query
	IfNotExists, NoData bool
}

// ChangeTable is an ALTER TABLE that changes columns or constraints, or CREATE UNIQUE INDEX.
type ChangeTable struct {
	Name     Ident
	IfExists bool
	Changes  []TableChange
}

// RestartSequence is `ALTER SEQUENCE Name RESTART [[WITH] Next]`, or the same after
// `ALTER TABLE Name ALTER Column`.
type RestartSequence struct {
	Name   Ident
	Column SQLName
	Next   *int64
}

// Comment is `COMMENT ON (TABLE | VIEW | INDEX) Name IS Text`, or the same with `COLUMN Name.Column`.
type Comment struct {
	Name   Ident
	Column SQLName
	// Text is empty for NULL.
	Text string
}

// Maintenance is VACUUM or ANALYZE, which have no effect.
type Maintenance struct{}

func (*CreateTableAs) tableCommand()   {}
func (*ChangeTable) tableCommand()     {}
func (*RestartSequence) tableCommand() {}
func (*Comment) tableCommand()         {}
func (*Maintenance) tableCommand()     {}

// A TableChange is one operation of a ChangeTable.
type TableChange struct {
	Action TableAction
	// Name is the column or constraint to change.
	Name SQLName
	// Optional is IF EXISTS, or IF NOT EXISTS for AddElement.
	Optional bool
	// Text is the new name, or the SQL of the type or default. It is empty for DROP DEFAULT.
	Text string
	// Using is the SQL that computes the values of a new type, or empty.
	Using string
	// Added has the column and constraints of AddElement.
	Added CreateTable
}

// TableAction is what a TableChange does.
type TableAction uint8

// The actions.
const (
	AddElement TableAction = iota
	DropConstraint
	DropColumn
	RenameColumn
	SetColumnType
	SetColumnDefault
	RenameConstraint
	SetNotNull
	DropNotNull
)
