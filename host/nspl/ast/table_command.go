// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
)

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

// CreateSequence is `CREATE SEQUENCE [IF NOT EXISTS] Name [AS type] [options] [OWNED BY column]`.
type CreateSequence struct {
	Name        Ident
	IfNotExists bool
	// Column has the type and the Identity.
	Column TableColumn
	Owner  *OwnSequence
}

// OwnSequence is `ALTER SEQUENCE Name OWNED BY Table.Column`. Table is empty for NONE.
type OwnSequence struct {
	Name, Table Ident
	Column      SQLName
}

// RenameSequence is `ALTER SEQUENCE [IF EXISTS] Name RENAME TO To`.
type RenameSequence struct {
	Name     Ident
	IfExists bool
	To       SQLName
}

// DropSequence is `DROP SEQUENCE [IF EXISTS] Names [CASCADE]`.
type DropSequence struct {
	Names             []Ident
	IfExists, Cascade bool
}

// Comment is `COMMENT ON (TABLE | VIEW | INDEX | TYPE | FUNCTION) Name IS Text`, or the same with `COLUMN Name.Column`.
type Comment struct {
	// Kind is KindType, KindRoutine, or zero for the others.
	Kind   ident.Kind
	Name   Ident
	Column SQLName
	// Text is empty for NULL.
	Text string
}

// Maintenance is VACUUM or ANALYZE, which have no effect.
type Maintenance struct{}

// Ignored is a statement of a dump that has no effect here: a GRANT on a sequence, function or type, or an
// unsupported index that enforces nothing.
type Ignored struct {
	// Notice is the warning for the client.
	Notice string
}

func (*CreateTableAs) tableCommand()   {}
func (*ChangeTable) tableCommand()     {}
func (*RestartSequence) tableCommand() {}
func (*CreateSequence) tableCommand()  {}
func (*OwnSequence) tableCommand()     {}
func (*RenameSequence) tableCommand()  {}
func (*DropSequence) tableCommand()    {}
func (*Comment) tableCommand()         {}
func (*Maintenance) tableCommand()     {}
func (*Ignored) tableCommand()         {}

// A TableChange is one operation of a ChangeTable.
type TableChange struct {
	Action TableAction
	// Name is the column or constraint to change.
	Name SQLName
	// Optional is IF EXISTS, or IF NOT EXISTS for AddElement.
	Optional bool
	// Text is the new name, or the SQL of the type or default. It is empty for DROP DEFAULT.
	Text string
	// Default is the expression of SET DEFAULT, and Identity that of AddIdentity.
	Default  *SQLExpr
	Identity *Identity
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
	AddIdentity
	DropIdentity
	ValidateConstraint
	// SetSequenceName has no syntax of its own; see RenameSequence.
	SetSequenceName
	// AttachSequence and DetachSequence clear and set Identity.Unowned. They have no syntax; see OwnSequence.
	AttachSequence
	DetachSequence
)
