// SPDX-License-Identifier: Apache-2.0

package ast

import (
	"github.com/nervix-go/nervix/host/kernel/ident"
	"github.com/nervix-go/nervix/plugins/descriptor"
)

// NamespaceOption is the NAMESPACE of a mirror's target. It precedes the name of each table.
const NamespaceOption = "namespace"

// CreateMirror is `CREATE MIRROR name [INCLUDING TYPES] FROM Source [TABLES (globs)] [EXCEPT (globs)]
// [TO Target] [VERIFY EVERY duration]`. Its members are a table for each selected table of the source and,
// if there is a target, an emitter for each.
type CreateMirror struct {
	Create
	IncludingTypes bool `shape:"omitzero"`
	Source         Connection
	Tables, Except []Text
	// Target is nil if TO is omitted.
	Target *Connection
	// VerifyEvery is nil if the clause is omitted.
	VerifyEvery *Duration `shape:"omitzero"`
}

// MirrorState is what a mirror has recorded. It is stored as JSON, and is immutable.
type MirrorState struct {
	// Creator is the user with whose privileges the mirror is refreshed automatically.
	Creator ident.Name `json:"creator,omitempty"`
	// Pending lists the changes of the source that wait for ALTER MIRROR .. REFRESH.
	Pending []TableReason `json:"pending,omitempty"`
	// Skipped lists the selected tables that are not followed.
	Skipped []TableReason `json:"skipped,omitempty"`
	// Verified has when each member table was last verified, in Unix nanoseconds.
	Verified map[ident.Name]int64 `json:"verified,omitempty"`
}

// TableReason explains the state of a table of a mirror's source.
type TableReason struct {
	Table  string `json:"table"`
	Reason string `json:"reason"`
}

// DefKind returns KindMirror.
func (*CreateMirror) DefKind() ident.Kind { return ident.KindMirror }

// References names the clients.
func (c *CreateMirror) References() []Reference {
	if c.Target == nil {
		return c.Source.references()
	}
	return append(c.Source.references(), c.Target.references()...)
}

// MirroredColumn returns what a mirror has recorded for column i of its table. It is zero in any
// other table. c may be nil.
func (c *CreateTable) MirroredColumn(i int) descriptor.SourceColumn {
	if c == nil || c.MemberOf == "" || c.Inferred == nil || i < 0 || i >= len(c.Inferred.Columns) {
		return descriptor.SourceColumn{}
	}
	return c.Inferred.Columns[i]
}

// MirrorsKeyless reports whether a mirror has added the key RowIDField. c may be nil.
func (c *CreateTable) MirrorsKeyless() bool {
	return c != nil && c.MemberOf != "" && c.Inferred != nil && c.Inferred.Keyless
}

// AddedByMirror reports whether the source lacks column i, so that SELECT * omits it. c may be nil.
func (c *CreateTable) AddedByMirror(i int) bool {
	column := c.MirroredColumn(i)
	return column.CopyOf != "" || c.MirrorsKeyless() && column.Name == string(RowIDField)
}

// RefreshMirror is `ALTER MIRROR name REFRESH`. Only Name is part of the text.
type RefreshMirror struct {
	Node
	Name Ident
	// Automatic leaves pending the changes that would reset a view, or that need a new target.
	Automatic bool
	// Obstacle, if not empty, leaves all changes pending, and is recorded as the reason.
	Obstacle string
	// UnfitValues names the member tables that have had a value which its column cannot hold.
	UnfitValues []ident.Name
	// Occupied has, by member table, a new column in which its target has values already.
	Occupied map[ident.Name]string
	// Filled has the replacements that may be swapped in, by member table.
	Filled map[ident.Name]descriptor.Replacement

	// With either field below, the statement does nothing else. Resnapshot names a member table whose
	// rows are read again, and Verified is added to MirrorState.Verified.
	Resnapshot ident.Name
	Verified   map[ident.Name]int64
}

func (*RefreshMirror) statement() {}

// VerifyMirror is `VERIFY MIRROR name [REPAIR] [FORMAT JSON]`.
type VerifyMirror struct {
	Node
	Name   Ident
	Repair bool
	Format Format
}

func (*VerifyMirror) statement() {}

func (s *VerifyMirror) traits(t *Traits) {
	t.Format = &s.Format
	t.Data = s.Format == FormatText
}
